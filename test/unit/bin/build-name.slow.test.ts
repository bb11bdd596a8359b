import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { projectRoot } from '../../support/checkout/project.ts';

const { buildNameOf } = await import(pathToFileURL(join(projectRoot, 'bin/build/build-name.mjs')).href);

function repository() {
  const { path, remove } = temporaryFolder('build-name');
  onTestFinished(remove);
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@localhost', ...args], {
      cwd: path,
      encoding: 'utf8',
    }).trim();
  const commit = (text: string): string => {
    writeFileSync(join(path, 'package.json'), text);
    git('add', 'package.json');
    git('commit', '-qm', text);
    return git('rev-parse', 'HEAD').slice(0, 8);
  };
  git('init', '-q');
  return { path, git, commit };
}

test('a build has the number and the hash of its commit, and says if the sources differ from it', () => {
  const { path, commit } = repository();
  const first = commit('first');
  expect(buildNameOf(path, {})).toBe(`1.g${first}`);
  const second = commit('second');
  writeFileSync(join(path, 'notes.txt'), 'no source');
  expect(buildNameOf(path, {})).toBe(`2.g${second}`);
  writeFileSync(join(path, 'package.json'), 'third');
  expect(buildNameOf(path, {})).toBe(`2.g${second}.changed`);
});

test('a shallow clone does not know the number of its commit', () => {
  const { path, git, commit } = repository();
  commit('first');
  const second = commit('second');
  git('clone', '-q', '--depth=1', pathToFileURL(path).href, 'shallow');
  expect(buildNameOf(join(path, 'shallow'), {})).toBe(`0.g${second}`);
});

test("sources in another project's repository take their commit only from ODRADEK_COMMIT", () => {
  const { path, commit } = repository();
  commit('of the other project');
  const root = join(path, 'vendor');
  mkdirSync(root);
  expect(buildNameOf(root, {})).toBe('0.unknown');
  expect(buildNameOf(root, { ODRADEK_COMMIT: 'main; x' })).toBe('0.unknown');
  expect(buildNameOf(root, { ODRADEK_COMMIT: '0123456789abcdef' })).toBe('0.g01234567');
});
