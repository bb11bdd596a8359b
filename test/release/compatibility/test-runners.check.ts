import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { userEnvironment } from '../../support/checkout/fresh-clone.ts';
import { fetchNpmTool } from '../../support/downloads/npm-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';

/* `createCluster` where tests run: under the fake timers of three test runners, in vm contexts, and in Bun and Deno. */

let project: string;

beforeAll(() => {
  project = mkdtempSync(join(tmpdir(), 'odradek-runners-'));
  cpSync(join(projectRoot, 'test/release/compatibility/programs'), project, { recursive: true });
  writeFileSync(join(project, 'package.json'), '{ "private": true }');
  // A copy, because test runners treat a linked package as a part of the project.
  const installed = join(project, 'node_modules/odradek');
  mkdirSync(installed, { recursive: true });
  for (const name of ['package.json', 'bin', 'dist', 'src/native/build']) {
    cpSync(join(projectRoot, name), join(installed, name), { recursive: true });
  }
  symlinkSync(join(projectRoot, 'node_modules'), join(installed, 'node_modules'));
  for (const name of ['kafkajs', 'vitest']) {
    symlinkSync(join(projectRoot, 'node_modules', name), join(project, 'node_modules', name));
  }
});

afterAll(() => rmSync(project, { recursive: true, force: true }));

function run(file: string, ...args: string[]): Promise<CommandResult> {
  const env = { ...userEnvironment(), DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };
  return runCommand(file, args, { cwd: project, env, timeoutMs: 200_000 });
}

/** The fakes start in 1970: a certificate with that date would have expired, and the console could not connect. */
const ALL_FAKES = `{ now: 0, toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'setImmediate',
  'clearImmediate', 'Date', 'performance', 'hrtime', 'nextTick', 'queueMicrotask'] }`;

interface Runner {
  readonly file: string;
  readonly head: string;
  readonly load: string;
  readonly fake: string;
  readonly restore: string;
  args(): Promise<string[]>;
}

const ES_HEAD = `import { failOver, OPTIONS } from './fail-over.cjs';`;

const RUNNERS: Readonly<Record<string, Runner>> = {
  'node:test': {
    file: 'node.mjs',
    head: `${ES_HEAD}\nimport { mock, test } from 'node:test';`,
    load: `await import('odradek')`,
    fake: 'mock.timers.enable()',
    restore: 'mock.timers.reset()',
    args: async () => ['--test'],
  },
  vitest: {
    file: 'vitest.test.mjs',
    head: `${ES_HEAD}\nimport { test, vi } from 'vitest';`,
    load: `await import('odradek')`,
    fake: `vi.useFakeTimers(${ALL_FAKES})`,
    restore: 'vi.useRealTimers()',
    // Only the pool of threads allows a fake nextTick.
    args: async () => ['node_modules/vitest/vitest.mjs', 'run', '--pool=threads', '--testTimeout=150000'],
  },
  Jest: {
    file: 'jest.test.js',
    head: `const { failOver, OPTIONS } = require('./fail-over.cjs');`,
    load: `require('odradek')`,
    fake: 'jest.useFakeTimers({ now: 0 })',
    restore: 'jest.useRealTimers()',
    args: async () => [await fetchNpmTool('jest'), '--testTimeout=150000', '--no-cache'],
  },
};

describe.each(Object.entries(RUNNERS))('under the fake timers of %s', (_name, runner) => {
  const start = `const cluster = await (${runner.load}).createCluster(OPTIONS)`;

  test.each([
    ['before the import', [runner.fake, start]],
    ['while it runs', [start, runner.fake]],
  ])('a cluster fails over, with fakes that are installed %s', async (_when, steps) => {
    const body = [
      ...steps,
      'await failOver(cluster)',
      'if (Date.now() !== 0) throw new Error("the fake time has moved")',
      runner.restore,
    ];
    const program = `${runner.head}\ntest('fails over', async () => {\n${body.join(';\n')};\n});`;
    writeFileSync(join(project, runner.file), program);
    const { stdout, stderr } = await run(process.execPath, ...(await runner.args()), runner.file);
    expect(stdout + stderr).toMatch(/pass 1|1 passed/);
  });
});

const VITEST = async (pool: string) => [
  'node_modules/vitest/vitest.mjs',
  'run',
  '--globals',
  `--pool=${pool}`,
];
const JEST = async () => [await fetchNpmTool('jest'), '--no-cache'];
const JEST_MODULES = async () => ['--experimental-vm-modules', ...(await JEST())];
const IMPORT = `import { createCluster } from 'odradek';\nimport { OPTIONS, useEveryPart } from './every-part.cjs';`;
const REQUIRE = `const { createCluster } = require('odradek');\nconst { OPTIONS, useEveryPart } = require('./every-part.cjs');`;

test.each([
  ['vmThreads of vitest, with import', 'threads.test.mjs', IMPORT, () => VITEST('vmThreads')],
  ['vmForks of vitest, with import', 'forks.test.mjs', IMPORT, () => VITEST('vmForks')],
  ['vmThreads of vitest, with require', 'required.test.js', REQUIRE, () => VITEST('vmThreads')],
  ['Jest, with require', 'script.test.js', REQUIRE, JEST],
  ['Jest with ES modules, with import', 'module.test.mjs', IMPORT, JEST_MODULES],
  ['Jest with ES modules, with require', 'mixed.test.js', REQUIRE, JEST_MODULES],
])('every part of a cluster works in the vm context of %s', async (_runner, file, head, args) => {
  const body = `
    let brokers;
    {
      await using cluster = await createCluster(OPTIONS);
      await useEveryPart(cluster);
      brokers = cluster.brokers;
    }
    expect(brokers.map(({ state }) => state)).toEqual(['killed']);
    await expect(createCluster({ broker: 1 })).rejects.toMatchObject({ name: 'RangeError' });`;
  writeFileSync(join(project, file), `${head}\ntest('works', async () => {${body}}, 150000);`);
  const { stdout, stderr } = await run(process.execPath, ...(await args()), file);
  expect(stdout + stderr).toMatch(/Tests:? +1 passed/);
});

test.each([
  ['bun', ['--no-install']],
  ['deno', ['run', '--allow-all', '--no-remote', '--node-modules-dir=manual']],
] as const)('a cluster in %s serves, fails over and lets the process end', async (runtime, flags) => {
  const { stdout } = await run(await fetchNpmTool(runtime), ...flags, 'use-cluster.mjs');
  expect(stdout).toBe('done\n');
});
