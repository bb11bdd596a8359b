import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { rootNotice, select } from '../../../.ci/selection.mjs';
import { STEPS, withFoundSeeds } from '../../../.ci/steps.mjs';
import { projectRoot } from '../../support/checkout/project.ts';

const namesIn = (...tiers: string[]) =>
  STEPS.filter(({ tier }) => tiers.includes(tier)).map(({ name }) => name);
const ALL = namesIn('gate', 'full');
const RELEASE = namesIn('release');

function selected(args: string[], changed: string[] = [], seed?: string) {
  const selection = select(STEPS, args, { seed, changedSince: () => changed });
  return { names: selection.steps.map(({ name }: { name: string }) => name), seed: selection.seed };
}

test('the gate always has the same steps and the same seed', () => {
  const names = [
    'install',
    'test',
    'lint',
    'slow-tests',
    'simulation',
    'released',
    'first-start',
    'first-clients',
  ];
  expect(selected([])).toEqual({ names, seed: 7 });
});

test('--list prints the selected steps with their usual times, and runs none', () => {
  const listed = execFileSync(join(projectRoot, '.ci/run'), ['stress', '--list'], {
    encoding: 'utf8',
    timeout: 60_000,
  });
  expect(listed).toMatch(/^install +(\d+ s|unknown)\nstress +(\d+ s|unknown)\n$/);
});

test('all has the gate, the full steps and a fixed seed, unless one is given', () => {
  expect(selected(['all'])).toEqual({ names: ALL, seed: 7 });
  expect(selected(['all'], [], '99').seed).toBe(99);
});

test('the containers, platforms and machines are in release, and not in all', () => {
  expect(selected(['release']).names).toEqual(['install', ...RELEASE]);
  expect(RELEASE).toEqual(expect.arrayContaining(['container', 'windows', 'first-year']));
});

test('a search has the steps that draw cases, a fresh seed and a time', () => {
  const search = (...args: string[]) =>
    select(STEPS, ['search', ...args], { seed: undefined, changedSince: () => [] });
  expect(selected(['search']).names).toEqual(
    expect.arrayContaining(['install', 'slow-tests', 'reliability', 'routine', ...namesIn('search')]),
  );
  expect(new Set([1, 2, 3].map(() => search().seed)).size).toBeGreaterThan(1);
  expect([search(), search('5')]).toMatchObject([{ searchMinutes: 60 }, { searchMinutes: 5 }]);
  expect(() => search('soon')).toThrow('takes a number of minutes');
});

test('a seed that has found a fault becomes a full step with that seed', () => {
  expect(withFoundSeeds(STEPS, { reliability: [1234] })).toMatchObject([
    { name: 'reliability-seed-1234', tier: 'full', seed: 1234 },
  ]);
  expect(() => withFoundSeeds(STEPS, { gone: [1] })).toThrow("'gone', which is no step");
});

test('the wide checks are files of the main suites, which vitest would pass over if they were renamed', () => {
  const { names } = selected(['wide']);
  const files = STEPS.filter(({ name }) => names.includes(name)).flatMap(({ checks }) => checks?.paths ?? []);
  expect(files.filter(file => !existsSync(join(projectRoot, file)))).toEqual([]);
  for (const suite of [
    'kafka-comparison',
    'clients',
    'killed-brokers',
    'mirror',
    'compatibility',
    'linux-hosts',
  ])
    expect(files.join()).toContain(`/${suite}/`);
  expect(names.filter((name: string) => [...ALL, ...RELEASE].includes(name))).toEqual(['install']);
});

test('no step may take more than 20 minutes', () => {
  expect(STEPS.filter(step => step.limitMinutes > 20)).toEqual([]);
});

test.each(['mirror', 'conformance'])('the parts of %s run one shard each', async name => {
  expect(selected([name]).names).toEqual(['install', `${name}-1`, `${name}-2`]);
  expect(selected([`${name}-2`]).names).toEqual(['install', `${name}-2`]);
  const flags: unknown[] = [];
  for (const step of STEPS.filter(({ shardOf }) => shardOf === name))
    await step.run(async (_file, args) => void flags.push(args.at(-1)), 7);
  expect(flags).toEqual(['--shard=1/2', '--shard=2/2']);
});

test('the notice names only the steps that need root', () => {
  const notice = (...names: string[]) => rootNotice(STEPS.filter(({ name }) => names.includes(name)));
  expect(notice('install', 'test', 'simulation')).toBe('');
  expect(notice('test', 'clients-1', 'clients-2').match(/^ .*/gm)).toEqual([
    '  clients installs Debian packages',
  ]);
});

test('wrong arguments are refused', () => {
  expect(() => selected(['lint', 'oracel'])).toThrow('no such step: oracel');
  expect(() => selected(['changed'])).toThrow('takes one revision');
  expect(() => selected([], [], 'seven')).toThrow("SEED is 'seven'");
});

describe('the steps for changed files', () => {
  const stepsFor = (...files: string[]) => selected(['changed', 'main'], files).names;

  test('are few for a page of the manual, or for one suite', () => {
    expect(stepsFor('docs/contributors/RAFT.md')).toEqual([
      'install',
      'test',
      'lint',
      'slow-tests',
      ...selected(['slow-tools', 'clients']).names.slice(1),
    ]);
    expect(stepsFor('test/faults/overload/groups.check.ts')).toEqual([
      'install',
      'test',
      'lint',
      'slow-tests',
      'stress',
    ]);
  });

  test('have the simulator for the log, but not for a tool', () => {
    expect(stepsFor('src/broker/log/unified-log.ts')).toEqual(
      expect.arrayContaining(['simulation', 'every-byte']),
    );
    expect(stepsFor('src/programs/tools/odradek/topic/topic-commands.ts')).not.toContain('simulation');
  });

  test.each(['package-lock.json', 'test/support/processes/broker-process.ts', 'src/new-folder/file.ts'])(
    'are all for %s, which no step claims',
    file => expect(stepsFor(file)).toEqual([...ALL, ...RELEASE]),
  );

  test('have those of a release for the packaging, but not for the broker', () => {
    expect(stepsFor('bin/build/release.mjs')).toEqual(expect.arrayContaining(RELEASE));
    expect(
      stepsFor('src/broker/log/unified-log.ts').filter((name: string) => RELEASE.includes(name)),
    ).toEqual([]);
  });

  test('are none if nothing has changed', () => expect(stepsFor()).toEqual([]));
});

test('every check belongs to exactly one step, but for the long runs of npm run conformance', () => {
  const files = readdirSync(join(projectRoot, 'test'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.check.ts'))
    .map(name => `test/${name}`);
  const stepCount = (file: string) =>
    new Set(
      STEPS.filter(
        ({ tier, checks }) =>
          tier !== 'wide' &&
          checks?.paths.some(path => file.startsWith(path)) &&
          !checks.without?.some(path => file.startsWith(path)),
      ).map(step => step.shardOf ?? step.name),
    ).size;
  expect(files.filter(file => stepCount(file) !== 1).sort()).toEqual([
    'test/interop/streams-and-connect/bank.check.ts',
    'test/interop/streams-and-connect/streams-smoke.check.ts',
  ]);
});
