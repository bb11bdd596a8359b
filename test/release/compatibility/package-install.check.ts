import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ADDON_PATH } from '../../../src/common/base/addon.ts';
import { RELEASE } from '../../../src/common/base/version.ts';
import { freshClone, userEnvironment } from '../../support/checkout/fresh-clone.ts';
import { fetchPlatformaticKafka } from '../../support/clients/client-tools.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { fetchNpmTool } from '../../support/downloads/npm-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';

/*
 * The package as its users get it, from a fresh clone. One user has a tarball of `npm pack` with test runners and
 * TypeScript beside it. Another one has installed from a git URL with npm 12.
 */

/** All that the PATH has: a C compiler, but neither Python nor make. */
const PROGRAMS = [
  'node',
  'npm',
  'npx',
  'git',
  'sh',
  'env',
  'uname',
  'dirname',
  'basename',
  'readlink',
  'mkdir',
  'sed',
  'cc',
  'as',
  'ld',
];
/** TypeScript 5 has `moduleResolution: node10`; the project's own is newer. */
const TOOLS = ['typescript@5.9.3', 'jest@30.5.2', 'vitest@5.1.2', '@types/node@26.6.13', 'kafkajs@2.2.4'];

let root: string;
let clone: string;
let tarball: string;
let packed: string;
let fromGit: string;
let env: NodeJS.ProcessEnv;

const run = (cwd: string, file: string, ...args: string[]): Promise<CommandResult> =>
  runCommand(file, args, { cwd, env, timeoutMs: 400_000 });

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'odradek-install-'));
  const path = join(root, 'bin');
  mkdirSync(path);
  for (const name of PROGRAMS) {
    const folder = process.env['PATH']!.split(delimiter).find(each => existsSync(join(each, name)));
    symlinkSync(join(folder!, name), join(path, name));
  }
  env = { ...userEnvironment(), PATH: path };

  clone = join(root, 'clone');
  await freshClone(clone);

  [packed, fromGit] = ['packed', 'from-git'].map(name => {
    const folder = join(root, name);
    mkdirSync(folder);
    writeFileSync(join(folder, 'package.json'), '{ "name": "user", "version": "9.8.7", "private": true }');
    return folder;
  }) as [string, string];
  const install = (folder: string, ...packages: string[]): Promise<CommandResult> =>
    run(folder, 'npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', ...packages);
  const pack = async (): Promise<void> => {
    await run(clone, 'npm', 'ci', '--ignore-scripts', '--prefer-offline');
    expect(existsSync(join(clone, 'dist'))).toBe(false);
    await run(clone, 'npm', 'pack');
    tarball = join(clone, readdirSync(clone).find(name => name.endsWith('.tgz'))!);
    await install(packed, tarball, ...TOOLS);
  };
  const npm12 = [await fetchNpmTool('npm'), 'install', '--save-dev', '--prefer-offline', '--allow-git=root'];
  await Promise.all([pack(), run(fromGit, 'node', ...npm12, `git+file://${clone}`)]);
});

afterAll(() => {
  rmSync(root, { recursive: true, force: true });
});

const LIST_TOPICS = `
  const cluster = await createCluster({ brokers: 1 });
  const admin = new Kafka({ brokers: cluster.bootstrapServers.split(','), logLevel: 0 }).admin();
  await admin.connect();
  await admin.createTopics({ topics: [{ topic: 'orders' }], waitForLeaders: true });
  const topics = await admin.listTopics();
  await admin.disconnect();
  await cluster.close();
`;
/** The clone has one commit. */
const VERSION_OF_CLONE = new RegExp(`^${RELEASE}\\+1\\.g[\\da-f]{8}\n$`);
const IMPORT = `import { createCluster } from 'odradek';\nimport { Kafka } from 'kafkajs';\n`;
const REQUIRE = `const { createCluster } = require('odradek');\nconst { Kafka } = require('kafkajs');\n`;

describe('the package', { timeout: 300_000 }, () => {
  test('is the same from a git URL as from npm pack, and has its own version', async () => {
    const files = (folder: string): string[] =>
      (readdirSync(join(folder, 'node_modules/odradek'), { recursive: true }) as string[])
        .filter(name => !name.includes('node_modules'))
        .sort();
    expect(files(fromGit)).toEqual(files(packed));
    expect(files(packed)).toContain('dist/programs/tools/odradek.js');
    expect(files(packed)).toContain(ADDON_PATH);
    for (const folder of [packed, fromGit]) {
      const { stdout } = await run(folder, 'npx', '--no-install', 'odradek', '--version');
      expect(stdout).toMatch(VERSION_OF_CLONE);
    }
  });

  test('installs and runs without scripts, with the versions of package-lock.json', async () => {
    const prefix = join(root, 'offline');
    const flags = ['--prefer-offline', '--ignore-scripts', '--global', '--prefix', prefix];
    await run(root, 'npm', 'install', ...flags, tarball);
    const folder = join(prefix, 'lib/node_modules/odradek');
    const read = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'));
    const locked = read(clone, 'package-lock.json').packages as Record<string, Record<string, unknown>>;
    for (const [path, { version, dev, optional }] of Object.entries(locked))
      if (!dev && !optional) expect(read(folder, path, 'package.json').version, path).toBe(version);
    const produce = 'odradek produce orders one -z snappy -b "$KAFKA_BOOTSTRAP_SERVERS"';
    const dev = ['dev', '--brokers', '1', '--topic', 'orders', '--', 'sh', '-c', `${prefix}/bin/${produce}`];
    await run(root, join(prefix, 'bin/odradek'), ...dev);
  });

  test('works for import and require, and both give the same', async () => {
    const program = `
      const required = require('odradek');
      import('odradek').then(async imported => {
        if (Object.keys(required).join() !== Object.keys(imported).join()) throw new Error('they differ');
        const cluster = await required.createCluster({ brokers: 1 });
        await cluster.close();
      });`;
    const result = await run(fromGit, 'node', '--eval', program);
    expect(result).toEqual({ exitCode: 0, stdout: '', stderr: '' });
  });

  test('works in node:test, vitest and Jest', async () => {
    const body = (check: string): string => `async () => {${LIST_TOPICS}${check}}`;
    const expected = body(`expect(topics).toEqual(['orders']);`);
    const assert = body(`assert.deepEqual(topics, ['orders']);`);
    const files = {
      'node.mjs': `${IMPORT}import test from 'node:test';\nimport assert from 'node:assert';\ntest('a', ${assert});`,
      'vitest.test.mjs': `${IMPORT}import { expect, test } from 'vitest';\ntest('a', ${expected}, 60000);`,
      'jest.test.js': `${REQUIRE}test('a', ${expected}, 60000);`,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(packed, name), text);
    await run(packed, 'node', '--test', 'node.mjs');
    await run(packed, 'npx', '--no-install', 'vitest', 'run', 'vitest.test.mjs');
    await run(packed, 'npx', '--no-install', 'jest', 'jest.test.js');
  });

  test('installs as the README says, and passes the test there', async () => {
    const folder = join(root, 'readme');
    mkdirSync(folder);
    writeFileSync(join(folder, 'package.json'), '{ "private": true }');
    const client = join(await fetchPlatformaticKafka(), '@platformatic/kafka/package.json');
    const { name, version } = JSON.parse(readFileSync(client, 'utf8'));
    const commands = snippetWith('npm pack ../odradek').replace('../odradek', clone);
    await run(folder, 'sh', '-e', '-c', commands.replace(name, `${name}@${version}`));
    writeFileSync(join(folder, 'orders.test.mjs'), snippetWith('an order is written'));
    expect((await run(folder, 'node', '--test')).stdout).toMatch(/pass 1$/m);
  });

  test('has types for every module system and resolution', async () => {
    const program = `
      import { createCluster, type Cluster, type ErrorName } from 'odradek';
      export async function use(): Promise<void> {
        await using cluster: Cluster = await createCluster({ brokers: 1 });
        const error: ErrorName = 'NOT_LEADER_OR_FOLLOWER';
        cluster.failNext('Produce', error);
        // @ts-expect-error: without types this would be right.
        cluster.clusterId.nothing();
      }`;
    const files = ['use.ts', 'use.mts', 'use.cts'];
    for (const name of files) writeFileSync(join(packed, name), program);
    const common = ['--noEmit', '--strict', '--target', 'es2022', '--types', 'node'];
    const older = 'node_modules/typescript/bin/tsc';
    const own = join(projectRoot, 'node_modules/typescript/bin/tsc');
    const strictest = ['--skipLibCheck', 'false'];
    for (const [compiler, ...options] of [
      [older, '--module', 'commonjs', '--moduleResolution', 'node10'],
      [older, '--module', 'node16'],
      [own, ...strictest, '--module', 'commonjs'],
      [own, ...strictest, '--module', 'nodenext'],
      [own, ...strictest, '--module', 'esnext', '--moduleResolution', 'bundler'],
    ] as [string, ...string[]][]) {
      expect(await run(packed, 'node', compiler, ...common, ...options, ...files)).toMatchObject({
        stdout: '',
      });
    }
  });

  test('is built once where several nodes start at once from a clone', async () => {
    rmSync(join(clone, 'dist'), { recursive: true });
    const started = [1, 2, 3].map(() => run(clone, 'node', 'bin/odradek.mjs', '--version'));
    const results = await Promise.all(started);
    expect(results.map(({ stdout }) => stdout)).toEqual(
      Array(3).fill(expect.stringMatching(VERSION_OF_CLONE)),
    );
    expect(results.map(({ stderr }) => stderr).join('')).toBe('odradek: building\n');
  });
});
