import { expect, test } from 'vitest';
import { hasExpiringRecords } from '../../../../../src/programs/restore/topic/expiring-records.ts';

const UNLIMITED = { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' };

function expires(changes: Record<string, string | null | undefined>): boolean {
  const settings = Object.entries({ ...UNLIMITED, ...changes }).flatMap(([name, value]) =>
    value === undefined ? [] : [{ name, value }],
  );
  return hasExpiringRecords(settings, { firstTimestamp: 900, sizeInBytes: 100 }, 1_000);
}

test.each(['retention.ms', 'retention.bytes'])('records expire soon beyond half of %s', key => {
  expect(['-1', '200', '199'].map(value => expires({ [key]: value }))).toEqual([false, false, true]);
  expect(expires({ [key]: '1', 'cleanup.policy': 'compact' })).toBe(false);
  expect(expires({ [key]: '1', 'cleanup.policy': 'compact,delete' })).toBe(true);
});

test.each([undefined, null, 'garbled'])('a setting that is %s counts as the strictest', value => {
  expect(expires({ 'retention.ms': value })).toBe(true);
  expect(expires({ 'retention.bytes': value })).toBe(true);
  expect(expires({ 'retention.ms': '1', 'cleanup.policy': value })).toBe(true);
});
