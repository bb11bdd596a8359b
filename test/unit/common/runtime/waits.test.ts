import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { Sleepers, sleep, within } from '../../../../src/common/runtime/waits.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';

test('a sleep ends after its delay, and leaves no listener on its signal', async () => {
  const runtime = new ManualRuntime();
  const { signal } = new AbortController();
  let hasEnded = false;
  void sleep(runtime.timers, 100, signal).then(() => (hasEnded = true));
  await runtime.pass(99);
  expect(hasEnded).toBe(false);
  await runtime.pass(1);
  expect(hasEnded).toBe(true);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

test('an abort before or during a sleep ends it, and leaves no timer', async () => {
  const runtime = new ManualRuntime();
  const stopping = new AbortController();
  const during = sleep(runtime.timers, 100, stopping.signal);
  stopping.abort();
  await Promise.all([during, sleep(runtime.timers, 100, stopping.signal)]);
  expect(runtime.pendingTimers).toBe(0);
});

test('work within its limit gives its result or its failure, and leaves no timer', async () => {
  const runtime = new ManualRuntime();
  expect(await within(runtime.timers, 100, Promise.resolve(7))).toBe(7);
  await expect(within(runtime.timers, 100, Promise.reject(new Error('broken')))).rejects.toThrow('broken');
  await runtime.pass(1);
  expect(runtime.pendingTimers).toBe(0);
});

test('work that passes its limit gives undefined, and its later failure is ignored', async () => {
  const runtime = new ManualRuntime();
  const work = sleep(runtime.timers, 200).then(() => Promise.reject(new Error('late')));
  const results: unknown[] = [];
  void within(runtime.timers, 100, work).then(result => results.push(result));
  await runtime.pass(99);
  expect(results).toEqual([]);
  await runtime.pass(1);
  expect(results).toEqual([undefined]);
  await runtime.pass(100);
});

test('waking ends the present sleeps, and no later one', async () => {
  const runtime = new ManualRuntime();
  const sleepers = new Sleepers(runtime.timers);
  const present = [sleepers.sleep(100), sleepers.sleep(200)];
  sleepers.wakeAll();
  void sleepers.sleep(100);
  await Promise.all(present);
  expect(runtime.pendingTimers).toBe(1);
});
