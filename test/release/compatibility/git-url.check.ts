import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { freshClone, userEnvironment } from '../../support/checkout/fresh-clone.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';

/* The package from a git URL with `--ignore-scripts`, which leaves it without dist/. */

let root: string;
let url: string;

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'odradek-git-url-'));
  await freshClone(join(root, 'repository'));
  url = `file://${root}/repository`;
});

afterAll(() => rmSync(root, { recursive: true, force: true }));

const USES = [
  'node_modules/.bin/odradek --version',
  `node --eval "require('odradek').createCluster({ brokers: 1 }).then(cluster => cluster.close())"`,
  `node --input-type=module --eval "import { createCluster } from 'odradek'; await (await createCluster({ brokers: 1 })).close()"`,
];

test.each([
  ['to install with scripts', /^ {2}npm uninstall .*/m],
  ['to make a tarball', /^ {2}git clone .*\n.*/m],
])('each use says what to do, and the advice %s works', { timeout: 900_000 }, async (name, advice) => {
  const cwd = join(root, name.replaceAll(' ', '-'));
  mkdirSync(cwd);
  writeFileSync(join(cwd, 'package.json'), '{ "name": "user", "private": true }');
  // The setting stays in force while the advice is followed.
  const env = { ...userEnvironment(), npm_config_ignore_scripts: 'true', npm_config_prefer_offline: 'true' };
  const shell = (line: string, allowedExitCodes: number[] = []): Promise<CommandResult> =>
    runCommand('sh', ['-ec', line], { cwd, env, allowedExitCodes, timeoutMs: 800_000 });

  await shell(`npm install --ignore-scripts --allow-git=root git+${url}`);
  const failures = await Promise.all(USES.map(use => shell(use, [1])));
  for (const { exitCode, stderr } of failures) {
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(advice);
    expect(stderr).not.toMatch(/^\s+at /m);
  }

  const [commands] = advice.exec(failures[0]!.stderr)!;
  await shell(commands.replace('git+URL', `git+${url}`).replace(/\bURL\b/, url));
  for (const use of USES) await shell(use);
});
