import { expect, test } from 'vitest';
import { RecentRate } from '../../../../../src/broker/server/metrics/recent-rate.ts';

test('a rate forgets what is more than two windows ago', () => {
  const rate = new RecentRate(0);
  expect(rate.of(100, 10_000)).toBe(10);
  expect(rate.of(300, 30_000)).toBe(10);
  expect(rate.of(300, 50_000)).toBe(6);
  expect(rate.of(330, 60_000)).toBe(1);
  expect(rate.of(330, 90_000)).toBe(0);
});
