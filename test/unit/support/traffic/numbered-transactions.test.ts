import { expect, test } from 'vitest';
import {
  transactionProblems,
  type TransactionOutcome,
} from '../../../support/traffic/numbered-transactions.ts';

const OUTCOMES = new Map<number, TransactionOutcome>([
  [0, 'committed'],
  [1, 'aborted'],
  [2, 'unknown'],
  [3, 'committed'],
]);

/** `0 3|0 3` is two partitions with the numbers 0 and 3. */
const problemsOf = (shown: string) =>
  transactionProblems(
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
  ['0|0', 'lost records: 2 (3 in 0; 3 in 1)'],
  ['0 2 3|0 3', 'records that are missing from a visible transaction: 1 (2 in 1)'],
  ['0 1 3|0 1 3', 'aborted records that are visible: 2 (1 in 0; 1 in 1)'],
  ['0 3 9|0 3 9', 'records that were never written: 2 (9 in 0; 9 in 1)'],
  ['0 3 3|0 3', 'repeated records: 1 (3 in 0 repeats 3 in 0)'],
  ['3 0|0 3', 'reordered records: 1 (0 in 0 after 3 in 0)'],
])('the problem of %s is "%s"', (shown, problem) => {
  expect(problemsOf(shown)).toEqual([problem]);
});
