import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, onTestFinished, test, vi } from 'vitest';
import { returnFreedMemory } from '../../../../../src/common/runtime/node/freed-memory.ts';
import { untilPasses } from '../../../../support/runner/until.ts';

const MIB = 1024 * 1024;

/** Fills 256 MiB, and keeps every 32nd buffer. */
function fewOfMany(): Buffer[] {
  return Array.from({ length: 8_192 }, () => Buffer.alloc(32 * 1024, 1)).filter(
    (_, index) => index % 32 === 0,
  );
}

test('freed memory between live buffers goes back to the system', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc');
  const live = fewOfMany();
  // The second collection waits until the first one has freed its buffers.
  collect();
  collect();
  const before = process.memoryUsage.rss();

  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  returnFreedMemory();
  await untilPasses(
    async () => {
      await sleep(100);
      vi.advanceTimersByTime(60_000);
      expect(before - process.memoryUsage.rss()).toBeGreaterThan(128 * MIB);
    },
    { timeout: 20_000 },
  );
  expect(live.every(buffer => buffer.at(0) === 1 && buffer.at(-1) === 1)).toBe(true);
});
