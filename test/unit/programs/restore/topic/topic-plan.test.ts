import { expect, test } from 'vitest';
import { isWhole } from '../../../../../src/programs/restore/topic/topic-plan.ts';

const report = { lost: [], doubtfulTransactions: [], overCompacted: [] };
const loss = { partition: 'orders-0', firstOffset: 7, lastOffset: null };

test('a partition whose broker was away is whole as of its last backup', () => {
  expect(isWhole({ ...report, lost: [{ ...loss, reason: 'stale' }] })).toBe(true);
});

test('a hole or a doubtful transaction is not whole', () => {
  expect(isWhole({ ...report, lost: [{ ...loss, reason: 'gap' }] })).toBe(false);
  expect(isWhole({ ...report, doubtfulTransactions: ['orders-0'] })).toBe(false);
});
