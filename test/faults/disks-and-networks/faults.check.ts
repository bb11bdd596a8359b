import { afterAll, beforeAll, expect, test } from 'vitest';
import { FAULTS } from './faults.ts';
import { PHASES } from './phases.ts';
import { VICTIMS } from './run-case.ts';
import { type CaseSandbox, sandboxForFaults } from './sandbox.ts';
import { SECOND_CLIENTS } from './testbed.ts';

/*
 * The promises of docs/operators/RELIABILITY.md. `QUICK=1` runs one case of each fault, which `SEED` selects. `ONLY` is a
 * regular expression for the names of the cases. With `TARGET=apache-kafka-4.4.0` the summaries say how Apache Kafka does.
 */

const SEED = Number(process.env['SEED'] ?? 7);
const ONLY = new RegExp(process.env['ONLY'] ?? '');
const LOSSES = 'the checkers find real losses';
const SETTINGS = PHASES.flatMap(({ name: phase }, row) =>
  VICTIMS.map((victim, column) => ({ phase, victim, turn: row + column })),
);
const CASES = FAULTS.flatMap(({ name: fault }, index) =>
  SETTINGS.filter((_, each) => process.env['QUICK'] !== '1' || each === (SEED + index) % SETTINGS.length).map(
    ({ phase, victim, turn }) => {
      const client = SECOND_CLIENTS[(turn + SEED) % SECOND_CLIENTS.length]!;
      return [`${fault} during ${phase} at ${victim}`, [fault, phase, victim, client]] as const;
    },
  ),
).filter(([name]) => ONLY.test(name));
const OPTIONS = { timeout: 450_000, concurrent: true };

let sandbox: CaseSandbox;

beforeAll(async () => {
  sandbox = await sandboxForFaults();
  return () => sandbox.remove();
});

const summaries: string[] = [];
afterAll(() => void process.stdout.write(`\n${summaries.sort().join('\n')}\n`));

test.for(CASES)('%s', OPTIONS, async ([name, args]) => {
  const { problems, summary } = await sandbox.run(...args);
  summaries.push(`${name}: ${summary}`);
  expect(problems.join('\n')).toBe('');
});

test.for([LOSSES].filter(name => ONLY.test(name)))('%s', OPTIONS, async () => {
  const found = (await sandbox.run('real-losses')).problems.join('\n');
  expect(found).toMatch(/^aborted records that are visible/m);
  expect(found).toMatch(/no service within 1000 ms: silent partitions \[0,1,2\]/);
  expect(found).toMatch(/^in the logs, lost records: \d+ \(\d+ at 0\//m);
  expect(found).toMatch(/^the consumer differs from the logs, .* never written: \d+ \(\d+ at 0\//m);
  expect(found).toMatch(/^in the logs, repeated records: \d+ \(\d+ at 1\//m);
  expect(found).toMatch(/-2: node 1 and node 2 have \d+ and \d+ bytes, alike up to byte/);
  expect(found).toMatch(/committed offset -1 after \d+/);
});
