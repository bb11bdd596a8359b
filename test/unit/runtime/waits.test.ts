import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { Sleepers, sleep } from '../../../src/runtime/waits.ts';
import { ManualRuntime } from '../../support/manual-runtime.ts';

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

test('waking ends the present sleeps, and no later one', async () => {
  const runtime = new ManualRuntime();
  const sleepers = new Sleepers(runtime.timers);
  const present = [sleepers.sleep(100), sleepers.sleep(200)];
  sleepers.wakeAll();
  void sleepers.sleep(100);
  await Promise.all(present);
  expect(runtime.pendingTimers).toBe(1);
});
