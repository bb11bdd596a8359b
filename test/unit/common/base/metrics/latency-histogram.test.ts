import { expect, test } from 'vitest';
import { LatencyHistogram } from '../../../../../src/common/base/metrics/latency-histogram.ts';

test('quantiles are right to a few percent, from microseconds to minutes', () => {
  for (const unit of [0.001, 0.02, 1, 50, 10_000]) {
    const histogram = new LatencyHistogram();
    for (let step = 1; step <= 1_000; step++) histogram.record((step / 1_000) * unit * 100);
    const [median, p99] = histogram.quantiles([0.5, 0.99], 0);
    expect(Math.abs(median! / (50 * unit) - 1), `median in ${unit} ms`).toBeLessThan(0.04);
    expect(Math.abs(p99! / (99 * unit) - 1), `p99 in ${unit} ms`).toBeLessThan(0.04);
    expect(histogram.count).toBe(1_000);
    expect(histogram.sum).toBeCloseTo(50_050 * unit, -1);
  }
});

test('what was long ago does not count, unless there is nothing newer', () => {
  const histogram = new LatencyHistogram();
  expect(histogram.quantiles([0.5], 0)).toEqual([0]);
  const median = (nowMs: number): number => Math.round(histogram.quantiles([0.5], nowMs)[0]!);
  for (let index = 0; index < 100; index++) histogram.record(400);
  expect(median(61_000)).toBeCloseTo(400, -2);
  expect(median(600_000)).toBeCloseTo(400, -2);
  for (let index = 0; index < 10; index++) histogram.record(2);
  median(700_000);
  for (let index = 0; index < 10; index++) histogram.record(2);
  expect(median(800_000)).toBe(2);
  expect(histogram.count).toBe(120);
});

test('a duration that no clock can have counts as none', () => {
  const histogram = new LatencyHistogram();
  histogram.record(-5);
  histogram.record(Number.NaN);
  histogram.record(1e300);
  expect(histogram.quantiles([0.1], 0)).toEqual([0]);
});
