import { expect, it } from 'vitest';
import { AppendTimes } from '../../../../src/broker/delay/append-times.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';

function spanCount(times: AppendTimes): number {
  let count = 1;
  for (let end = times.from(0).endOffset; end !== undefined; end = times.from(end).endOffset) count++;
  return count;
}

it('describes a million batches of a steady clock with one span', () => {
  const runtime = new ManualRuntime();
  const times = new AppendTimes(runtime.clock);
  for (let offset = 0; offset < 1_000_000; offset++) {
    runtime.nowMs += 0.3;
    times.add(offset, runtime.clock.wallMs() - (offset % 5), true);
  }
  expect(spanCount(times)).toBe(1);
});

it('stays bounded under a clock that keeps stepping, and dates no batch before its arrival', () => {
  const runtime = new ManualRuntime();
  const [times, copy] = [new AppendTimes(runtime.clock), new AppendTimes(runtime.clock)];
  const batches = Array.from({ length: 1_000 }, (_, offset) => {
    const arrivedMs = (runtime.nowMs += 7);
    const timestamp = runtime.clock.wallMs() + runtime.random.below(7_200_000) - 3_600_000;
    for (const each of [times, copy]) each.add(offset, timestamp, true);
    return { offset, timestamp, arrivedMs };
  });
  expect(spanCount(copy)).toBe(64);
  const early = batches.filter(each => each.timestamp + times.from(each.offset).shiftMs < each.arrivedMs);
  expect(early).toEqual([]);
});
