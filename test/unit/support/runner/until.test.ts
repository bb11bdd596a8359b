import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { lastSeen, until, untilPasses } from '../../../support/runner/until.ts';

const BRIEF = { timeout: 5, interval: 1 };

function counter(): () => number {
  let count = 0;
  return () => ++count;
}

test('until returns the first result that holds', async () => {
  expect(await until('the third look', counter(), { holds: count => count === 3 })).toBe(3);
});

test('until does not take a missing value for success', async () => {
  await expect(until('a leader', () => undefined, BRIEF)).rejects.toThrow('last seen: undefined');
});

test('until says what it waited for and what it last saw', async () => {
  const options = { ...BRIEF, holds: () => false, details: () => 'the end of the log' };
  await expect(until('a full ISR', async () => ({ isr: [1, 2] }), options)).rejects.toThrow(
    'not within 5 ms: a full ISR\nlast seen: { isr: [ 1, 2 ] }\nthe end of the log',
  );
});

test('until ends at the first error of a look', async () => {
  const next = counter();
  await expect(until('anything', () => Promise.reject(new Error(`look ${next()}`)))).rejects.toThrow(
    'look 1',
  );
});

test('untilPasses repeats an attempt that throws, and returns its result even if that is falsy', async () => {
  const next = counter();
  const attempt = () => {
    expect(next()).toBe(3);
    return 0;
  };
  expect(await untilPasses(attempt)).toBe(0);
});

test('untilPasses shows the last error', async () => {
  await expect(untilPasses(() => expect(1).toBe(2), BRIEF)).rejects.toThrow(
    'last seen: AssertionError: expected 1 to be 2',
  );
});

test('lastSeen returns a result that does not hold after the time limit', async () => {
  expect(await lastSeen(() => ['a problem'], { ...BRIEF, holds: () => false })).toEqual(['a problem']);
});

test('each kind of wait ends at a look that hangs', async () => {
  const hangs = () => new Promise<never>(() => {});
  const options = { ...BRIEF, lookTimeout: 5 };
  for (const wait of [
    () => until('a leader', hangs, options),
    () => untilPasses(hangs, options),
    () => lastSeen(hangs, options),
  ])
    await expect(wait()).rejects.toThrow('last seen: nothing, and then a look did not end');
});

test('a slow look counts, even if it ends after the time limit', async () => {
  expect(await until('a slow answer', () => sleep(20, 'late'), BRIEF)).toBe('late');
});
