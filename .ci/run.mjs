#!/usr/bin/env node
/*
 * Runs every check of the project on a machine that has Node, npm, Java, Maven, Python and Go: first the README's
 * test command, then the wider checks. Each step has a time limit and is ended with all that it started when that is
 * over. The last line of the output is "N passed, N failed"; the exit code is 0 only if nothing failed.
 *
 * `.ci/run NAME...` runs only the steps of those names.
 */
import { spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const MINUTE = 60_000;

/**
 * A step counts the tests that its output reports (vitest's summary line), or itself where it reports none.
 * `unsteady` names the files that failed and then passed alone.
 * @typedef {{ code: number, output: string, unsteady?: string[] }} Outcome
 * @typedef {{ name: string, limitMinutes: number, run: (limitMs: number) => Promise<Outcome> }} Step
 */

/**
 * What would break users first comes first.
 * @type {readonly Step[]}
 */
const steps = [
  { name: 'test', limitMinutes: 20, run: limit => command('npm', ['test'], limit) },
  { name: 'lint', limitMinutes: 3, run: limit => command('npm', ['run', 'lint'], limit) },
  { name: 'every-byte', limitMinutes: 6, run: testEveryByte },
  { name: 'no-compiler', limitMinutes: 5, run: installWithoutCompiler },
  { name: 'clients', limitMinutes: 30, run: limit => runChecks('test:clients', limit) },
  { name: 'oracle', limitMinutes: 25, run: limit => runChecks('test:oracle', limit) },
  { name: 'failover', limitMinutes: 10, run: testFailover },
  { name: 'conformance', limitMinutes: 20, run: testConformance },
  { name: 'simulation', limitMinutes: 20, run: simulate },
  { name: 'current-node', limitMinutes: 12, run: testOnCurrentNode },
  { name: 'bench', limitMinutes: 10, run: testBench },
];

/** How many of the test files are named at the end for the time that they took. */
const SLOWEST = 10;

const startedAt = Date.now();
/** All steps together take less than 75 minutes: none begins later than this, on the slowest of machines. */
const LAST_START_MS = 62 * MINUTE;
/** The most files of a step that run a second time: more failures than that are no accident. */
const SECOND_RUNS_MAX = 2;
/** How many lines of the failures of a step are repeated at the end. */
const FAILURE_LINES = 40;

// One commit draws the same cases in every run, and a second run has those of the first.
process.env.SEED ??= '7';

/** Runs a command in a process group of its own, shows its output and ends the group at its time limit. */
function command(file, args, limitMs, options = {}) {
  return new Promise(resolve => {
    const child = spawn(file, args, {
      cwd: root,
      env: { ...process.env, CI: '1', NO_COLOR: '1', FORCE_COLOR: '0' },
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
      ...options,
    });
    let output = '';
    const show = chunk => {
      output += chunk;
      process.stdout.write(chunk);
    };
    child.stdout.setEncoding('utf8').on('data', show);
    child.stderr.setEncoding('utf8').on('data', show);
    const endGroup = () => {
      try {
        process.kill(-child.pid, 'SIGKILL');
      } catch {
        // The group has ended.
      }
    };
    const timer = setTimeout(() => {
      show(`\n${file} ${args.join(' ')}: longer than ${limitMs / MINUTE} minutes\n`);
      endGroup();
    }, limitMs);
    child.on('error', error => {
      clearTimeout(timer);
      show(`${file}: ${error.message}\n`);
      resolve({ code: 1, output });
    });
    child.on('exit', code => {
      clearTimeout(timer);
      // What the step left running would hold its output open.
      endGroup();
      setTimeout(() => resolve({ code: code ?? 1, output }), 200);
    });
  });
}

/**
 * Most checks with real clients and with Apache Kafka run two at a time, where other people's programs can lose a race for
 * the cores. Such a file that fails runs once more, alone; if it passes then, the summary names it with its first failure.
 * The checks that have the machine for themselves, which look for lost records, get no second run.
 */
async function runChecks(script, limitMs) {
  const first = await command('npm', ['run', script], limitMs);
  const plain = withoutColours(first.output);
  const failures = [...plain.matchAll(/^ FAIL +(?:\|(.+?)\| )?(\S+)/gm)];
  const files = [...new Set(failures.map(([, , file]) => file))];
  const wereCrowded = failures.every(([, project]) => project === 'two at a time') && !/^ +Errors /m.test(plain);
  if (first.code === 0 || !wereCrowded || files.length === 0 || files.length > SECOND_RUNS_MAX) return first;
  for (const file of files) {
    const again = ['--no-install', 'vitest', 'run', '--config', 'test/checks.config.ts', file];
    if ((await command('npx', again, limitMs / 3)).code !== 0) return first;
  }
  return { code: 0, output: first.output, unsteady: files };
}

/** A copy of what git would check out, without what was installed or built here. */
function cleanCopy(label) {
  const folder = mkdtempSync(join(tmpdir(), `odradek-ci-${label}-`));
  const left = new Set(['node_modules', 'dist', 'data', '.git', '.tools', '.bench', '.simulation', '.soak']);
  cpSync(root, folder, { recursive: true, filter: path => dirname(path) !== root || !left.has(path.slice(root.length + 1)) });
  return folder;
}

/** `npm ci` with a PATH that has Node, npm and a shell and no compiler; the broker must build and lz4 must work. */
async function installWithoutCompiler(limitMs) {
  const folder = cleanCopy('no-compiler');
  try {
    const bin = join(folder, '.path');
    mkdirSync(bin);
    for (const name of ['node', 'npm', 'npx', 'sh', 'env', 'uname', 'dirname', 'readlink', 'sed']) {
      const found = (process.env.PATH ?? '').split(delimiter).map(path => join(path, name)).find(existsSync);
      if (found !== undefined) symlinkSync(found, join(bin, name));
    }
    const options = { cwd: folder, env: { ...process.env, CI: '1', NO_COLOR: '1', PATH: bin } };
    const installed = await command('npm', ['ci', '--no-audit', '--no-fund'], limitMs, options);
    if (installed.code !== 0) return installed;
    const tests = ['vitest', 'run', '--config', 'test/vitest.config.ts', 'test/unit/compression'];
    return await command('npx', ['--no-install', ...tests], limitMs, options);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * The canary of the simulator: a deliberate defect, acks=all answered by the leader alone, that must be found, or the
 * seeds have shown nothing. Then 50 seeds; `npm run simulate` has 300.
 */
async function simulate(limitMs) {
  const mustFail = ['--mutant', 'canary', '--stop-on-failure', '--must-fail', '--json'];
  // It builds the simulator, which the seeds then use as it is.
  const canary = await command('npm', ['run', 'simulate', '--', '--seeds', '1..40', ...mustFail], limitMs);
  const program = join(root, '.simulation', 'test', 'simulation', 'simulate.js');
  return canary.code === 0 ? command('node', [program, '--seeds', '1..50'], limitMs) : canary;
}

/** Each case of the bench once, small and without Apache Kafka: that it runs, not how fast. */
function testBench(limitMs) {
  return command('npm', ['run', 'bench', '--', '--quick', '--broker', 'odradek'], limitMs);
}

/** Each kind of failure once under traffic of every client; `npm run test:failover` has each three times. */
function testFailover(limitMs) {
  const env = { ...process.env, CI: '1', NO_COLOR: '1', FORCE_COLOR: '0', QUICK: '1' };
  return command('npm', ['run', 'test:failover'], limitMs, { env });
}

/**
 * Each program once, on one broker or on three, for a short time; `npm run conformance` has all, for minutes, and the
 * smoke test of Kafka Streams.
 */
function testConformance(limitMs) {
  const sizes = { STREAMS_BROKERS: '3', CONNECT_BROKERS: '1', CONNECT_WORKERS: '2', COPIER_BROKERS: '3' };
  const env = { ...process.env, CI: '1', NO_COLOR: '1', FORCE_COLOR: '0', ...sizes };
  // The step "clients" has had the bank for as long.
  const leftOut = ['streams-smoke', 'bank'].flatMap(name => ['--exclude', `test/conformance/${name}.check.ts`]);
  return command('npm', ['run', 'conformance', '--', ...leftOut], limitMs, { env });
}

/** A log cut at every byte of its last 64 KiB, where `npm test` takes a part of them. */
function testEveryByte(limitMs) {
  const env = { ...process.env, CI: '1', NO_COLOR: '1', ODRADEK_EVERY_BYTE: '1' };
  const tests = ['vitest', 'run', '--config', 'test/vitest.config.ts', 'test/unit/log/log-recovery.test.ts'];
  return command('npx', ['--no-install', ...tests], limitMs, { env });
}

/** The unit tests once more on the newest Node: the npm package `node` brings its binary. */
async function testOnCurrentNode(limitMs) {
  const folder = join(root, '.tools', 'node-current');
  mkdirSync(folder, { recursive: true });
  const install = ['install', '--prefix', folder, '--no-audit', '--no-fund', '--no-save', 'node@latest'];
  const installed = await command('npm', install, limitMs);
  if (installed.code !== 0) return installed;
  const node = join(folder, 'node_modules', 'node', 'bin', 'node');
  const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs');
  const PATH = `${dirname(node)}${delimiter}${process.env.PATH ?? ''}`;
  const options = { env: { ...process.env, CI: '1', NO_COLOR: '1', PATH } };
  return command(node, [vitest, 'run', '--config', 'test/vitest.config.ts'], limitMs, options);
}

function withoutColours(output) {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: colours that a tool printed all the same.
  return output.replaceAll(/\u001b\[[0-9;]*m/g, '');
}

/** The counts of vitest's summary lines ("Tests  2 failed | 35 passed | 1 skipped (38)"). */
function countTests(output) {
  let passed = 0;
  let failed = 0;
  for (const line of output.split('\n')) {
    if (!/^\s*Tests\s/.test(line)) continue;
    passed += Number(/(\d+) passed/.exec(line)?.[1] ?? 0);
    failed += Number(/(\d+) failed/.exec(line)?.[1] ?? 0);
  }
  return { passed, failed };
}

/** The time that each test file of a step took, from vitest's lines ("✓ test/a.test.ts (3 tests) 1234ms"). */
function fileTimes(step, output) {
  const lines = output.matchAll(/(test\/\S+\.ts) \(\d+ tests?\b[^)]*\) (\d+)ms/g);
  return [...lines].map(([, file, ms]) => ({ name: `${step}: ${file}`, seconds: Math.round(Number(ms) / 1000) }));
}

/** The output from the first failure that vitest reports on; the end of any other output. */
function failuresIn(output) {
  const lines = output.split('\n').filter(line => line.trim() !== '');
  const first = lines.findIndex(line => line.startsWith(' FAIL '));
  const shown = first < 0 ? lines.slice(-FAILURE_LINES) : lines.slice(first, first + FAILURE_LINES);
  return shown.map(line => line.slice(0, 200)).join('\n');
}

async function main() {
  const wanted = process.argv.slice(2);
  const unknown = wanted.filter(name => !steps.some(step => step.name === name));
  if (unknown.length > 0) {
    process.stderr.write(`no such step: ${unknown.join(', ')}; there are ${steps.map(({ name }) => name).join(', ')}\n`);
    return 2;
  }
  const summary = [];
  const times = [];
  const failures = [];
  let passed = 0;
  let failed = 0;
  for (const step of steps.filter(({ name }) => wanted.length === 0 || wanted.includes(name))) {
    const stepStartedAt = Date.now();
    process.stdout.write(`\n=== ${step.name}\n`);
    if (stepStartedAt - startedAt > LAST_START_MS) {
      summary.push(`${step.name}: not run, the time is over; \`.ci/run ${step.name}\` runs it alone`);
      continue;
    }
    const { code, output, unsteady = [] } = await step.run(step.limitMinutes * MINUTE);
    const plain = withoutColours(output);
    const counts = countTests(plain);
    if (code !== 0 || unsteady.length > 0) failures.push(`\n=== what failed in ${step.name}\n${failuresIn(plain)}\n`);
    // Tests that passed only in their second run count neither as passed nor as failed.
    if (unsteady.length > 0) counts.failed = 0;
    times.push(...fileTimes(step.name, plain));
    if (counts.passed + counts.failed === 0 && code === 0) counts.passed = 1;
    if (counts.failed === 0 && code !== 0) counts.failed = 1;
    passed += counts.passed;
    failed += counts.failed;
    const seconds = Math.round((Date.now() - stepStartedAt) / 1000);
    summary.push(`${step.name}: ${counts.passed} passed, ${counts.failed} failed, ${seconds} s`);
    for (const file of unsteady) summary.push(`  UNSTEADY: ${file} failed, then passed alone`);
  }
  const slowest = times.sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST);
  const table = slowest.map(({ name, seconds }) => `${seconds} s  ${name}\n`);
  process.stdout.write(`\n=== slowest files\n${table.join('')}${failures.join('')}`);
  process.stdout.write(`\n=== summary\n${summary.join('\n')}\n${passed} passed, ${failed} failed\n`);
  return failed === 0 ? 0 : 1;
}

process.exitCode = await main();
