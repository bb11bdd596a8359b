import { expect, test } from 'vitest';
import { Backoff } from '../../../../src/common/base/backoff.ts';

const delays = (backoff: Backoff): number[] => [0, 1, 2, 3, 5_000].map(retries => backoff.delayMs(retries));

test('delays grow by the factor, up to the limit', () => {
  expect(delays(new Backoff(20, 100))).toEqual([20, 40, 80, 100, 100]);
  expect(delays(new Backoff(100, 1_000, 3))).toEqual([100, 300, 900, 1_000, 1_000]);
});

test('a first delay of 0 stays 0 after any number of failures', () => {
  expect(delays(new Backoff(0, 100))).toEqual([0, 0, 0, 0, 0]);
});
