import { expect, test } from 'vitest';
import { BulkTraffic } from '../../../../../src/common/base/metrics/bulk-traffic.ts';

/** The share of a minute in which messages of this size and period count as bulk traffic. */
function shareOf(bytes: number, periodMs: number): number {
  let nowMs = 0;
  const traffic = new BulkTraffic(() => nowMs);
  let bulkMs = 0;
  for (; nowMs < 60_000; nowMs++) {
    if (nowMs % periodMs === 0) traffic.note(bytes);
    if (traffic.isUnderWay) bulkMs++;
  }
  return bulkMs / nowMs;
}

test('a catch-up counts without a gap, also if its answers take seconds', () => {
  expect(shareOf(1_000_000, 800)).toBe(1);
  expect(shareOf(12_000_000, 4_000)).toBe(1);
});

test('live traffic in small messages does not count', () => {
  expect(shareOf(100_000, 1)).toBe(0);
});

test('a follower behind a link that loses packets excuses its leader only briefly', () => {
  expect(shareOf(1_000_000, 20_000)).toBe(0.1);
});

test('a transfer is forgotten 20 s after its last message', () => {
  expect(shareOf(1_000_000_000, 60_000)).toBeCloseTo(1 / 3);
});
