import { stripVTControlCharacters } from 'node:util';

/** How many test files the report names for the time that they took. */
const SLOWEST_FILES = 10;
/** How many lines of a failed step the report repeats. */
const FAILURE_LINES = 60;
/** How many failed tests the summary names. A service may keep only the end of a log. */
const NAMED_FAILURES = 6;

/**
 * Counts the tests of a step from vitest's summary lines, such as "Tests  2 failed | 35 passed | 1 skipped (38)". A skipped
 * test counts as failed. A step without such lines counts as one test, and a step that failed has at least one failure.
 *
 * @param {string} output
 * @param {boolean} succeeded whether all commands of the step exited with 0
 */
export function countTests(output, succeeded) {
  const summaries = stripVTControlCharacters(output).match(/^ *Tests {2}.*$/gm) ?? [];
  const total = word =>
    summaries.reduce((sum, line) => sum + Number(line.match(`(\\d+) ${word}`)?.[1] ?? 0), 0);
  const skipped = total('skipped') + total('todo');
  const failed = Math.max(total('failed') + skipped, succeeded ? 0 : 1);
  return { passed: summaries.length === 0 && succeeded ? 1 : total('passed'), failed, skipped };
}

/**
 * The end of a run: the slowest files, the failures, a line for each step, and "N passed, N failed".
 *
 * @param {readonly { name: string, output: string, seconds: number, passed: number, failed: number, skipped: number, logs?: string }[]} results
 * @param {number} seed
 * @param {number} runSeconds
 */
export function report(results, seed, runSeconds) {
  const total = field => results.reduce((sum, result) => sum + result[field], 0);
  const failedSteps = results.filter(({ failed }) => failed > 0);
  const slowest = results.flatMap(fileTimes).sort((a, b) => b.seconds - a.seconds);
  const again = `SEED=${seed} .ci/run ${failedSteps.map(({ name }) => name).join(' ')}`;
  return [
    '\n=== slowest files',
    ...slowest.slice(0, SLOWEST_FILES).map(({ name, seconds }) => `${seconds} s  ${name}`),
    ...failedSteps.flatMap(({ name, output }) => [`\n=== what failed in ${name}`, ...failureLines(output)]),
    '\n=== summary',
    ...failedSteps.flatMap(failedTests).slice(0, NAMED_FAILURES),
    ...results.map(summaryLine),
    `seed ${seed}, ${runSeconds} s`,
    ...(failedSteps.length === 0 ? [] : [`To run the failed steps again with the same cases: ${again}`]),
    `${total('passed')} passed, ${total('failed')} failed\n`,
  ].join('\n');
}

/** Each failed test with the first line of its error. */
function failedTests({ output }) {
  const failures = stripVTControlCharacters(output).matchAll(/^ FAIL +(.*)(?=\n(?: FAIL .*\n)*(.*))/gm);
  return Array.from(failures, ([, name, error]) => `${name.slice(0, 180)}\n  ${error.slice(0, 160)}`);
}

function summaryLine({ name, passed, failed, skipped, seconds, logs }) {
  const note = skipped === 0 ? '' : ` (${skipped} of them did not run)`;
  return `${name}: ${passed} passed, ${failed} failed${note}, ${seconds} s${logs === undefined ? '' : `, logs in ${logs}`}`;
}

/** The time of each test file, from vitest's lines such as "✓ test/a.test.ts (3 tests) 1234ms". */
function fileTimes({ name, output }) {
  const lines = stripVTControlCharacters(output).matchAll(/(test\/\S+\.ts) \(\d+ tests?\b[^)]*\) (\d+)ms/g);
  return [...lines].map(([, file, ms]) => ({
    name: `${name}: ${file}`,
    seconds: Math.round(Number(ms) / 1000),
  }));
}

/** The files with failed or skipped tests, then vitest's first failures. Of any other output, its end. */
function failureLines(output) {
  const lines = stripVTControlCharacters(output)
    .split('\n')
    .filter(line => line.trim() !== '');
  const files = lines.filter(line => /test\/\S+\.ts \(\d+ tests? \|.*(failed|skipped|todo)/.test(line));
  const first = lines.findIndex(line => line.startsWith(' FAIL '));
  const details = first < 0 ? lines.slice(-FAILURE_LINES) : lines.slice(first, first + FAILURE_LINES);
  return [...files, ...details].map(line => line.slice(0, 200));
}
