import { expect, test } from 'vitest';
import { FreeSpaceTrend } from '../../../../../src/broker/server/metrics/disk-metrics.ts';

const GB = 1e9;

test('a disk that fills evenly is full when it would be', () => {
  const trend = new FreeSpaceTrend();
  trend.add(100 * GB, 0);
  expect(trend.secondsToFull(100 * GB, 0)).toBe(Number.POSITIVE_INFINITY);
  trend.add(90 * GB, 600_000);
  expect(trend.secondsToFull(90 * GB, 600_000)).toBeCloseTo(5_400);
});

test('only the last hour counts, and a disk that gets emptier is never full', () => {
  const trend = new FreeSpaceTrend();
  for (let minute = 0; minute <= 60; minute++) trend.add((100 - minute) * GB, minute * 60_000);
  for (let minute = 61; minute <= 130; minute++) trend.add((minute - 20) * GB, minute * 60_000);
  expect(trend.secondsToFull(111 * GB, 131 * 60_000)).toBe(Number.POSITIVE_INFINITY);
});

test('the copies of a rebalance do not count as growth', () => {
  const trend = new FreeSpaceTrend();
  trend.add(100 * GB, 0);
  trend.add(80 * GB, 300_000, true);
  expect(trend.secondsToFull(80 * GB, 300_000)).toBe(Number.POSITIVE_INFINITY);
  trend.add(60 * GB, 600_000);
  expect(trend.secondsToFull(59.9 * GB, 1_200_000)).toBeCloseTo(359_400);
});
