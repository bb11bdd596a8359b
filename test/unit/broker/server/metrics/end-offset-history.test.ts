import { expect, test } from 'vitest';
import { EndOffsetHistory } from '../../../../../src/broker/server/metrics/end-offset-history.ts';

test('an offset tells when its record came', () => {
  const history = new EndOffsetHistory();
  expect(history.appendedMs(0)).toBeUndefined();
  history.add(100, 1_000);
  history.add(200, 2_000);
  history.add(200, 3_000);
  history.add(200, 9_000);
  history.add(300, 10_000);
  expect(history.latest).toBe(300);
  // Before the first sample: at the latest then.
  expect(history.appendedMs(5)).toBe(1_000);
  expect(history.appendedMs(150)).toBe(1_500);
  // Nothing came until the ninth second.
  expect(history.appendedMs(200)).toBe(9_000);
  expect(history.appendedMs(250)).toBe(9_500);
  expect(history.appendedMs(300)).toBeUndefined();
});

test('it stays small, and knows the recent past best', () => {
  const history = new EndOffsetHistory();
  for (let second = 0; second < 10_000; second++) history.add(second * 10, second * 1_000);
  expect(JSON.stringify(history).length).toBeLessThan(2_000);
  expect(history.appendedMs(99_900)).toBeCloseTo(9_990_000, -4);
  expect(history.appendedMs(10)).toBeLessThan(99_900_000);
});

test('a log that was cut begins anew', () => {
  const history = new EndOffsetHistory();
  history.add(100, 1_000);
  history.add(50, 2_000);
  expect(history.appendedMs(40)).toBe(2_000);
});
