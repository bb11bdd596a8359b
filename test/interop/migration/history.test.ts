import { expect, test } from 'vitest';
import { History } from './history.ts';
import { unusualErrors } from './restart-errors.ts';

const LOAD = [
  ...['acked 0 0 0', 'acked 0 1 3', 'transaction 0 committed', 'transaction 1 aborted'],
  ...[
    'read classic 0 0 0',
    'read classic 0 1 3',
    'committed classic 0 1',
    'answer PRODUCE NOT_LEADER_OR_FOLLOWER',
  ],
];
const AUDIT = [
  ...['offset classic 0 2', 'stored events 0 0 k 0', 'stored events 0 1 k 3'],
  ...['stored counts 0 0 k 1', 'stored counts 0 2 k 2'],
  ...[0, 1, 2].map(partition => `stored ledger ${partition} 0 - 0`),
];

/** Judges a correct run with two audits. In the second one, the line `from` is replaced by `to`. */
function judge(from = '', ...to: string[]): string[] {
  const history = new History();
  const add = (lines: readonly string[]): void => {
    for (const line of lines) history.add(line.replaceAll(' ', '\t'));
  };
  add(LOAD);
  history.beginAudit();
  add(AUDIT);
  history.beginAudit();
  add([...AUDIT.filter(line => line !== from), ...to]);
  return [...history.problems(), ...history.unfinished(['classic']), ...unusualErrors(history)];
}

test('a correct run has no problems', () => {
  expect(judge()).toEqual([]);
});

test.each([
  ['the acknowledged events: lost records', 'stored events 0 1 k 3', []],
  ['the sequence of the events: repeated records', '', ['stored events 0 2 k 3']],
  ['the audit before: moved records', 'stored counts 0 2 k 2', ['stored counts 0 3 k 2']],
  ['the transactions: lost records: 1 (0 in 2)', 'stored ledger 2 0 - 0', []],
  ['the transactions: aborted records that are visible: 1 (1 at 0/2)', '', ['stored ledger 0 2 - 1']],
  ['has not counted exactly once', '', ['stored counts 0 4 k 2']],
  ['counts are missing', 'stored counts 0 2 k 2', []],
  ['the group classic: offsets with two different records', '', ['read classic 0 0 6']],
  ['again after their commit', '', ['read classic 0 1 3']],
  ['offsets have gone back', 'offset classic 0 2', ['offset classic 0 1']],
  ['offsets have gone back', 'offset classic 0 2', []],
  ['the group classic: lost records', '', ['stored events 0 2 k 6']],
  ['the acknowledged events: records that were never written', '', ['stored events 0 2 k 6']],
  ['PRODUCE UNKNOWN_SERVER_ERROR', '', ['answer PRODUCE UNKNOWN_SERVER_ERROR']],
  ['producer TimeoutException', '', ['exception producer TimeoutException late']],
])('finds: %s', (problem, from, to) => {
  expect(judge(from, ...to)).toContainEqual(expect.stringContaining(problem));
});
