import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join, sep } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Renamer } from '../../../../../../src/common/runtime/node/platform/renamer.ts';

const BEFORE = { 'old/a': 'A', 'old/b': 'B', 'old/c': 'C' };
const RENAMES = [
  {
    what: 'a directory with an open file',
    from: 'old',
    to: 'new',
    after: { 'new/a': 'A', 'new/b': 'B', 'new/c': 'C' },
  },
  { what: 'a file over an open one', from: 'old/a', to: 'old/b', after: { 'old/b': 'A', 'old/c': 'C' } },
];
const LOCK = { release() {} };

let root: string;
const at = (name: string): string => join(root, 'logs', name);
const failure = (code: string): Error => Object.assign(new Error(code), { code });

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'odradek-rename-'));
  fs.mkdirSync(at('old'), { recursive: true });
  for (const [name, text] of Object.entries(BEFORE)) fs.writeFileSync(at(name), text);
});

afterEach(() => fs.rmSync(root, { recursive: true }));

/** A renamer with the rules of NTFS, as if all files were open. `onStep` runs before and after each allowed rename. */
function onNtfs(onStep = (): void => {}): Renamer {
  const renameSync = (from: string, to: string): void => {
    if (fs.statSync(from).isDirectory() || fs.existsSync(to)) throw failure('EPERM');
    onStep();
    fs.renameSync(from, to);
    onStep();
  };
  const renamer = new Renamer({ renameSync, rename: async (from, to) => renameSync(from, to) });
  renamer.under(at('.lock'), LOCK);
  return renamer;
}

/** The files with their texts, and the empty directories. */
function contents(directory = at('')): Record<string, string> {
  const entries = fs.readdirSync(directory, { recursive: true, encoding: 'utf8' }).flatMap(name => {
    const path = join(directory, name);
    if (fs.statSync(path).isFile()) return [[name.replaceAll(sep, '/'), fs.readFileSync(path, 'utf8')]];
    return fs.readdirSync(path).length === 0 ? [[name, 'empty']] : [];
  });
  return Object.fromEntries(entries);
}

describe.each(RENAMES)('the rename of $what', ({ from, to, after }) => {
  test.each(['renameSync', 'rename'] as const)('succeeds with %s', async method => {
    await onNtfs()[method](at(from), at(to));
    expect(contents()).toEqual(after);
  });

  test('is whole or undone after a crash at any step', () => {
    const crashes: string[] = [];
    onNtfs(() => {
      crashes.push(join(root, `crash-${crashes.length}`));
      fs.cpSync(at(''), crashes.at(-1)!, { recursive: true });
    }).renameSync(at(from), at(to));
    expect(crashes.length).toBeGreaterThan(3);
    for (const crash of crashes) {
      new Renamer().under(join(crash, '.lock'), LOCK);
      expect([BEFORE, after]).toContainEqual(contents(crash));
    }
  });

  test('is undone if a step fails', () => {
    let steps = 0;
    const renamer = onNtfs(() => {
      if (++steps === 3) throw failure('EIO');
    });
    expect(() => renamer.renameSync(at(from), at(to))).toThrow('EIO');
    expect(contents()).toEqual(BEFORE);
  });

  test('succeeds if a scanner holds the journal for long after the last step', () => {
    const unlink = vi.spyOn(fs, 'unlinkSync');
    onTestFinished(() => {
      unlink.mockRestore();
      syncBuiltinESMExports();
    });
    for (let refusals = 0; refusals < 8; refusals++)
      unlink.mockImplementationOnce(() => {
        throw failure('EBUSY');
      });
    syncBuiltinESMExports();
    onNtfs().renameSync(at(from), at(to));
    expect(contents()).toEqual(after);
  });

  test('keeps a moved file whose name was used again after a crash, until the operator has chosen', () => {
    const crash = join(root, 'crash');
    let steps = 0;
    onNtfs(() => {
      if (++steps === 2) fs.cpSync(at(''), crash, { recursive: true });
    }).renameSync(at(from), at(to));
    const reused = join(crash, Object.keys(BEFORE).find(name => !fs.existsSync(join(crash, name)))!);
    fs.writeFileSync(reused, '');
    const recover = () => new Renamer().under(join(crash, '.lock'), LOCK);
    expect(recover).toThrow(`'${reused}'. Move one of them`);
    fs.renameSync(reused, join(root, 'moved'));
    recover();
    expect(contents(crash)).toEqual(BEFORE);
  });

  test('outlasts a scanner that refuses a step and its undoing', () => {
    let steps = 0;
    onNtfs(() => {
      if ([3, 4].includes(++steps)) throw failure('EBUSY');
    }).renameSync(at(from), at(to));
    expect(contents()).toEqual(after);
  });
});

test('a rename that leaves the locked directory is not made in steps, and fails in the end', async () => {
  await expect(onNtfs().rename(at('old'), join(root, 'outside'))).rejects.toThrow('EPERM');
  expect(contents()).toEqual(BEFORE);
});

test.each(['', '["old","ne', '7', '["..","old"]'])('the journal %j changes nothing', text => {
  fs.writeFileSync(at('.lock.rename'), text);
  onNtfs();
  expect(contents()).toEqual(BEFORE);
});
