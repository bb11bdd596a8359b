import { describe, expect, it } from 'vitest';
import { ManualRuntime, NOW_MS } from '../../../support/runtime/manual-runtime.ts';
import { batchOf, closeManager, LOG_CONFIG, openManager, readAll } from './log-fixture.ts';

const ON_SLOW = { topic: 'slow', partition: 0 };
const ON_FAST = { topic: 'fast', partition: 0 };

async function twoDirectories(durability: 'page-cache' | 'fsync') {
  const runtime = new ManualRuntime();
  const config = { ...LOG_CONFIG, segmentBytes: 500, durability };
  const manager = await openManager(runtime, config, { logDirs: ['/slow', '/fast'] });
  const [slow, fast] = [ON_SLOW, ON_FAST].map(topicPartition =>
    manager.getOrCreateLog(topicPartition, undefined, undefined, `/${topicPartition.topic}`),
  );
  await runtime.settle();
  return { runtime, manager, slow: slow!, fast: fast! };
}

describe('a log directory on a slow disk', () => {
  it.each(['page-cache', 'fsync'] as const)(
    'has nobody wait but its own logs when it hangs, and goes on where it was (%s)',
    async durability => {
      const { runtime, manager, slow, fast } = await twoDirectories(durability);
      const { disk } = runtime;
      disk.hangs = path => path.startsWith('/slow');
      disk.syncedOnLoop.length = 0;
      const answered = { slow: [] as number[], fast: [] as number[] };
      for (let i = 0; i < 40; i++) {
        slow.appendAsLeader(batchOf({ text: `${i}` }), 0).onWritten(error => {
          expect(error).toBeUndefined();
          answered.slow.push(i);
        });
        fast.appendAsLeader(batchOf({ text: `${i}` }), 0).onWritten(() => answered.fast.push(i));
        // Checkpoints, flushes of full segments and retention come due meanwhile.
        await runtime.pass(i < 20 ? 10 : 5_000);
        expect(answered.fast.length).toBe(i + 1);
        fast.updateHighWatermark(fast.logEndOffset);
      }
      expect(disk.contentOf('/fast/replication-offset-checkpoint').toString()).toMatch(/fast 0 \d\d\n/);
      expect(fast.checkpoints.recoveryPoint).toBeGreaterThan(30);
      expect(answered.slow.length).toBeLessThan(40);
      expect(new Set(disk.hanging.map(path => path.split('/')[1]))).toEqual(new Set(['slow']));
      expect(disk.hanging.length).toBeLessThan(disk.parallelOperations);

      disk.release();
      await runtime.pass(1_000);
      expect(answered.slow).toEqual(Array.from({ length: 40 }, (_, i) => i));
      expect((await readAll(slow)).map(({ text }) => text)).toEqual(answered.slow.map(String));
      expect(disk.syncedOnLoop).toEqual([]);
      await closeManager({ runtime, manager });
    },
  );

  it('is never waited for on the event loop, whatever is done to its logs', async () => {
    const { runtime, manager, slow } = await twoDirectories('fsync');
    const { disk } = runtime;
    disk.syncedOnLoop.length = 0;
    const append = async (count: number, epoch: number): Promise<void> => {
      for (let i = 0; i < count; i++) slow.appendAsLeader(batchOf({ timestamp: NOW_MS }), epoch);
      await runtime.settle();
    };
    await append(20, 0);
    slow.updateHighWatermark(10);
    slow.truncateTo(12);
    await append(10, 1);
    slow.updateHighWatermark(slow.logEndOffset);
    slow.maybeIncrementLogStartOffset(8, 'test');
    const saved = manager.checkpointStartOffsets(new Set(['/slow']));
    await runtime.settle();
    await saved;
    slow.deleteOldSegments();
    slow.truncateFullyAndStartAt(100);
    await append(3, 2);
    expect([slow.logStartOffset, slow.logEndOffset]).toEqual([100, 103]);
    manager.asyncDelete(ON_SLOW);
    const again = manager.getOrCreateLog(ON_SLOW, undefined, undefined, '/slow');
    again.appendAsLeader(batchOf(), 0);
    await runtime.pass(120_000);
    expect(again.logEndOffset).toBe(1);
    await closeManager({ runtime, manager });
    expect(disk.syncedOnLoop).toEqual([]);
  });

  it('gets its writes off the event loop once one took long, and on it again when it is fast', async () => {
    const { runtime, slow, fast } = await twoDirectories('page-cache');
    let writeMs = 30;
    runtime.disk.fault = (operation, path) => {
      if (operation === 'write' && path.startsWith('/slow/')) runtime.nowMs += writeMs;
      return undefined;
    };
    const isWrittenAtOnce = (log: typeof slow): boolean => {
      let isWritten = false;
      log.appendAsLeader(batchOf(), 0).onWritten(() => (isWritten = true));
      runtime.turn();
      return isWritten;
    };
    expect([isWrittenAtOnce(slow), isWrittenAtOnce(slow), isWrittenAtOnce(fast)]).toEqual([
      true,
      false,
      true,
    ]);
    await runtime.settle();
    expect(slow.logEndOffset).toBe(2);
    writeMs = 0;
    await runtime.pass(11_000);
    expect(isWrittenAtOnce(slow)).toBe(true);
  });
});
