import { describe, expect, it } from 'vitest';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import type { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, closeManager, DIRECTORY, LOG_CONFIG, openLog, readAll } from '../log-fixture.ts';

const BATCH_BYTES = 16 * 1024;
const MIB = 1024 * 1024;
/** What may be read on the event loop for one look-up: less than 1 ms from the page cache. */
const NOW_MAX = 128 * 1024;

/** A log of one segment, with a batch of one record for each of `timestamps`. */
async function logOf(timestamps: readonly number[], valueBytes = BATCH_BYTES) {
  const config = { segmentBytes: 64 * MIB };
  const opened = await openLog(config);
  const { log, runtime } = opened;
  for (const timestamp of timestamps) {
    log.appendAsLeader(batchOf({ timestamp, valueBytes }), 0);
    runtime.turn();
  }
  log.updateHighWatermark(log.logEndOffset);
  return opened;
}

/** Counts the bytes read from now on. */
function countReads({ disk }: ManualRuntime): { bytes: number } {
  const reads = { bytes: 0 };
  disk.fault = (operation, _path, bytes) => {
    if (operation === 'read') reads.bytes += bytes;
    return undefined;
  };
  return reads;
}

const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

describe('a look-up by time', () => {
  it('begins at the entry of the time index that has the very timestamp', async () => {
    const { log, runtime } = await logOf(range(300).map(index => 1000 + index));
    const reads = countReads(runtime);
    for (const index of [1, 150, 299]) {
      reads.bytes = 0;
      expect(await log.fetchOffsetByTimestamp(1000 + index)).toMatchObject({ offset: index });
      expect(reads.bytes, `offset ${index}`).toBeLessThan(NOW_MAX);
    }
  });

  it('reads aside what no index saves it from', async () => {
    // The clock of the first producer was ahead.
    const { log, runtime } = await logOf([5000, ...range(300).map(() => 1000), 5002]);
    const reads = countReads(runtime);
    const found = log.fetchOffsetByTimestamp(5001);
    expect(reads.bytes).toBeLessThan(NOW_MAX);
    expect(await found).toEqual({ timestamp: 5002, offset: 301, leaderEpoch: 0 });
    expect(reads.bytes).toBeGreaterThan(300 * BATCH_BYTES);
  });

  it('waits without a read while eight others read aside', async () => {
    const { log, runtime } = await logOf([5000, ...range(300).map(() => 1000), 5002]);
    const running = range(8).map(() => log.fetchOffsetByTimestamp(5001));
    const reads = countReads(runtime);
    const waiting = range(20).map(() => log.fetchOffsetByTimestamp(5001));
    expect([reads.bytes, log.fetchOffsetByTimestamp(-1)]).toMatchObject([0, { offset: 302 }]);
    for (const found of [...running, ...waiting]) expect(await found).toMatchObject({ offset: 301 });
  });

  it('answers for the log as it is in the end, if it was cut meanwhile', async () => {
    const { log, runtime } = await logOf([5000, ...range(300).map(() => 1000), 5002]);
    const found = log.fetchOffsetByTimestamp(5001, 'logEnd');
    log.truncateTo(200);
    log.appendAsLeader(batchOf({ timestamp: 6000 }), 1);
    runtime.turn();
    expect(await found).toEqual({ timestamp: 6000, offset: 200, leaderEpoch: 1 });
  });

  it('goes on where a segment was deleted meanwhile, and fails when the log is', async () => {
    const { log, manager, runtime } = await logOf([5000, ...range(300).map(() => 1000)]);
    log.roll();
    log.appendAsLeader(batchOf({ timestamp: 6000 }), 0);
    runtime.turn();
    log.updateHighWatermark(302);
    const found = log.fetchOffsetByTimestamp(5001);
    log.updateConfig({ ...log.config, retentionBytes: 1 });
    expect(log.deleteOldSegments()).toBe(1);
    runtime.advance(LOG_CONFIG.fileDeleteDelayMs);
    expect(await found).toMatchObject({ offset: 301 });
    manager.asyncDelete(log.topicPartition);
    expect(() => log.fetchOffsetByTimestamp(5001)).toThrow('closed');
  });
});

describe('a large segment without its indexes', () => {
  async function withoutIndexes(): Promise<{ log: UnifiedLog; runtime: ManualRuntime }> {
    const opened = await logOf(
      range(80).map(index => 1000 + index),
      300 * 1024,
    );
    opened.log.roll();
    opened.log.appendAsLeader(batchOf({ timestamp: 9000 }), 0);
    await closeManager(opened);
    const { runtime } = opened;
    for (const suffix of ['index', 'timeindex'])
      runtime.disk.removeFileSync(`${DIRECTORY}/${'0'.repeat(20)}.${suffix}`);
    const { log } = await openLog({ segmentBytes: 64 * MIB }, runtime);
    log.updateHighWatermark(log.logEndOffset);
    return { log, runtime };
  }

  it('is read and searched while they are made anew, off the event loop', async () => {
    const { log, runtime } = await withoutIndexes();
    const reads = countReads(runtime);
    const found = log.fetchOffsetByTimestamp(1070);
    const read = readAll(log, 75);
    expect(reads.bytes).toBeLessThan(20 * MIB);
    expect(await found).toMatchObject({ offset: 70 });
    expect((await read).map(({ offset }) => offset)).toEqual([75, 76, 77, 78, 79, 80]);
    reads.bytes = 0;
    expect(await log.fetchOffsetByTimestamp(1030)).toMatchObject({ offset: 30 });
    expect(reads.bytes).toBeLessThan(2 * MIB);
  });
});
