import { expect, test } from 'vitest';
import { ledgerProblems, type TransactionOutcome } from '../../../support/traffic/ledger-verdict.ts';

const OUTCOMES = new Map<number, TransactionOutcome>([
  [0, 'committed'],
  [1, 'aborted'],
  [2, 'unknown'],
  [3, 'committed'],
]);

/** `0 3|0 3` is two partitions with the numbers 0 and 3. */
const problemsOf = (shown: string) =>
  ledgerProblems(
    OUTCOMES,
    shown.split('|').map(numbers => numbers.split(' ').map(Number)),
  );

test.each(['0 3|0 3', '0 2 3|0 2 3'])(
  'a transaction with an unknown outcome may be shown or not: %s',
  shown => {
    expect(problemsOf(shown)).toEqual([]);
  },
);

test.each([
  ['0|0', 'committed transactions that are lost: 1 (3)'],
  ['0 2 3|0 3', 'transactions that are shown in some partitions only: 1 (2)'],
  ['0 1 3|0 1 3', 'aborted transactions that are shown: 1 (1)'],
  ['0 3 9|0 3 9', 'records that nobody wrote: 1 (9)'],
  ['0 3 3|0 3', 'transactions that are doubled or out of order: 1 (3)'],
  ['3 0|0 3', 'transactions that are doubled or out of order: 1 (0)'],
])('the verdict on %s is "%s"', (shown, problem) => {
  expect(problemsOf(shown)).toEqual([problem]);
});
