import { describe, expect, it } from 'vitest';
import type { UnifiedLog } from '../../../../src/broker/log/unified-log.ts';
import type { LogConfig } from '../../../../src/common/config/topic/log-config.ts';
import { ManualRuntime, NOW_MS } from '../../../support/runtime/manual-runtime.ts';
import type { CrashMode } from '../../../support/runtime/memory-disk.ts';
import {
  batchOf,
  closeManager,
  DIRECTORY,
  LOG_DIR,
  markerOf,
  type OpenedLog,
  openLog,
  readAll,
} from './log-fixture.ts';
import { seeds } from '../../../support/runner/seed.ts';

const COMPACTED: Partial<LogConfig> = { cleanupPolicy: new Set(['compact']) };

/** Starts on what the crash has left. Whatever the old process still does goes to another disk. */
function afterCrash({ runtime }: OpenedLog, mode: CrashMode, config: Partial<LogConfig> = {}) {
  runtime.die();
  runtime.disk.crash(mode);
  return openLog(config, new ManualRuntime({ disk: runtime.disk.clone() }));
}

function tornBy(seed: number): CrashMode {
  const { random } = new ManualRuntime({ seed });
  return () => random.below(1_000) / 1_000;
}

async function flush({ log, runtime }: OpenedLog): Promise<void> {
  await Promise.all([log.flush(), runtime.settle()]);
}

function append(log: UnifiedLog, count: number): void {
  for (let i = 0; i < count; i++) log.appendAsLeader(batchOf({ timestamp: NOW_MS }), 0);
  log.writes.writeStaged();
}

function abort(log: UnifiedLog): void {
  const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0 };
  log.appendAsLeader(batchOf({ ...producer, isTransactional: true, timestamp: NOW_MS }), 0);
  log.appendAsLeader(markerOf(7, 0, false), 0, { origin: 'coordinator' });
}

function batchAt(offset: number): Buffer {
  const batch = batchOf();
  batch.writeBigInt64BE(BigInt(offset));
  batch.writeInt32BE(0, 12);
  return batch;
}

const offsetsOf = async (log: UnifiedLog) => (await readAll(log)).map(({ offset }) => offset);
const abortedOf = async (log: UnifiedLog) =>
  (await log.queries.collectAbortedTxns(0, log.logEndOffset)).map(txn => txn.producerId);
const marksOf = ({ runtime }: OpenedLog) => runtime.disk.paths().filter(path => path.includes('.rolled'));

describe('a log whose first segments were removed (R8)', () => {
  it.each(['adaptive', 'synchronous'] as const)(
    'stays where it was emptied, with %s writes',
    async writeMode => {
      const opened = await openLog({}, new ManualRuntime(), { writeMode });
      opened.log.truncateFullyAndStartAt(10);
      await opened.runtime.settle();
      expect((await afterCrash(opened, 'lose')).log.logEndOffset).toBe(10);
    },
  );

  it('has no recovery point above its old segments while they can come back', async () => {
    const { log, runtime } = await openLog();
    append(log, 2);
    log.truncateFullyAndStartAt(10);
    expect(log.checkpoints.recoveryPoint).toBe(0);
    await runtime.settle();
    expect(log.checkpoints.recoveryPoint).toBe(10);
  });

  it('keeps its recovery point if the new start cannot be synced', async () => {
    const { log, runtime } = await openLog();
    append(log, 2);
    runtime.disk.fault = operation => (operation === 'syncDirectory' ? { code: 'EIO' } : undefined);
    log.truncateFullyAndStartAt(10);
    await runtime.settle();
    expect([log.isOffline, log.checkpoints.recoveryPoint]).toEqual([true, 0]);
  });

  it.each([false, true])('keeps its start when the checkpoint follows; slow directory: %s', async isSlow => {
    const opened = await openLog();
    const { log, manager, runtime } = opened;
    append(log, 2);
    log.roll();
    append(log, 1);
    await flush(opened);
    log.updateHighWatermark(3);
    log.maybeIncrementLogStartOffset(2, 'DeleteRecords');
    if (isSlow) runtime.disk.hangs = path => path === DIRECTORY;
    expect(log.deleteOldSegments()).toBe(1);
    await runtime.settle();
    await Promise.all([manager.checkpointStartOffsets(new Set([LOG_DIR])), runtime.settle()]);
    expect((await afterCrash(opened, 'lose')).log.logStartOffset).toBe(2);
  });
});

describe('a file that is created when it is first needed', () => {
  it('keeps the aborted transactions of a clean stop', async () => {
    const opened = await openLog({ durability: 'fsync' });
    abort(opened.log);
    await opened.runtime.settle();
    await closeManager(opened);
    expect(await abortedOf((await afterCrash(opened, 'lose')).log)).toEqual([7]);
  });

  it('keeps them also if the other indexes of the segment were written before', async () => {
    const opened = await openLog();
    append(opened.log, 1);
    await flush(opened);
    abort(opened.log);
    await closeManager(opened);
    expect(await abortedOf((await afterCrash(opened, 'keep')).log)).toEqual([7]);
  });

  it('does not get back an aborted transaction that was truncated before a clean stop', async () => {
    const opened = await openLog();
    append(opened.log, 1);
    opened.log.roll();
    abort(opened.log);
    await flush(opened);
    opened.log.truncateTo(1);
    await closeManager(opened);
    const { log } = await afterCrash(opened, 'lose');
    append(log, 2);
    expect(await abortedOf(log)).toEqual([]);
  });

  it('keeps the first acknowledged record of a log that was emptied at offset 0', async () => {
    const opened = await openLog({ durability: 'fsync' });
    opened.log.truncateFullyAndStartAt(0);
    await opened.runtime.settle();
    append(opened.log, 1);
    await opened.runtime.settle();
    expect(opened.log.logEndOffset).toBe(1);
    expect((await afterCrash(opened, 'lose')).log.logEndOffset).toBe(1);
  });
});

describe('a corrupt transaction index', () => {
  it('is whole after a power failure that follows its rebuild', async () => {
    for (const seed of seeds(20)) {
      const first = await openLog();
      abort(first.log);
      first.log.roll();
      append(first.log, 1);
      await closeManager(first);
      const path = `${DIRECTORY}/00000000000000000000.txnindex`;
      const { disk } = first.runtime;
      disk.replaceFileSync(path, disk.contentOf(path).subarray(0, 5));
      const second = await afterCrash(first, 'keep');
      expect(await abortedOf(second.log)).toEqual([7]);
      expect(second.runtime.disk.contentOf(path)).toHaveLength(34);
      expect(await abortedOf((await afterCrash(second, tornBy(seed))).log)).toEqual([7]);
    }
  });
});

describe('a compacted log has no hole (S4)', () => {
  /** Offsets 0 and 1 are on disk. 2 and 3 end the first segment, and are only written. 4 is in the next one. */
  async function rolled(config: Partial<LogConfig>): Promise<OpenedLog> {
    const opened = await openLog(config);
    append(opened.log, 2);
    await flush(opened);
    append(opened.log, 2);
    opened.log.roll();
    append(opened.log, 1);
    return opened;
  }

  function loseEndOfFirstSegment(opened: OpenedLog): Promise<OpenedLog> {
    const { disk } = opened.runtime;
    const path = `${DIRECTORY}/00000000000000000000.log`;
    disk.setContent(path, disk.contentOf(path).subarray(0, 2 * batchOf().length));
    return afterCrash(opened, 'keep', COMPACTED);
  }

  it.each([
    ['was compacted then', COMPACTED],
    ['is compacted since', {}],
  ])('where a rolled segment has lost its last batches, and the topic %s', async (_, config) => {
    const again = await loseEndOfFirstSegment(await rolled(config));
    expect([await offsetsOf(again.log), again.log.logEndOffset]).toEqual([[0, 1], 2]);
  });

  it('where they are lost after the next start', async () => {
    const restarted = await afterCrash(await rolled(COMPACTED), 'keep', COMPACTED);
    expect(restarted.log.logEndOffset).toBe(5);
    expect(await offsetsOf((await loseEndOfFirstSegment(restarted)).log)).toEqual([0, 1]);
  });

  it('where its process was killed between a roll and the write', async () => {
    const opened = await openLog(COMPACTED);
    append(opened.log, 1);
    opened.log.appendAsLeader(batchOf(), 0);
    opened.log.roll();
    expect((await afterCrash(opened, 'keep', COMPACTED)).log.logEndOffset).toBe(1);
  });

  it.each(['adaptive', 'synchronous'] as const)(
    'where a truncation with %s writes is cut short',
    async writeMode => {
      const opened = await openLog(COMPACTED, new ManualRuntime(), { writeMode });
      const { log, runtime } = opened;
      append(log, 4);
      log.roll();
      append(log, 1);
      await flush(opened);
      log.truncateTo(2);
      await runtime.settle();
      expect(await offsetsOf((await afterCrash(opened, 'lose', COMPACTED)).log)).toEqual([0, 1]);
    },
  );

  it('where the power fails as soon as a synchronous truncation has returned', async () => {
    const opened = await openLog(COMPACTED, new ManualRuntime(), { writeMode: 'synchronous' });
    append(opened.log, 4);
    opened.log.roll();
    append(opened.log, 1);
    await flush(opened);
    opened.log.truncateTo(2);
    expect(await offsetsOf((await afterCrash(opened, 'lose', COMPACTED)).log)).toEqual([0, 1]);
  });

  it('and keeps the gaps that it has copied from its leader', async () => {
    const opened = await openLog(COMPACTED);
    const offsets = [0, 5, 9, 2 ** 32];
    for (const offset of offsets) {
      opened.log.appendAsFollower(batchAt(offset));
      if (offset === 5) opened.log.roll();
    }
    opened.log.writes.writeStaged();
    expect(await offsetsOf((await afterCrash(opened, 'keep', COMPACTED)).log)).toEqual(offsets);
  });

  it('and keeps a segment that was truncated and rolled again', async () => {
    const opened = await rolled(COMPACTED);
    opened.log.truncateTo(3);
    await opened.runtime.settle();
    append(opened.log, 3);
    opened.log.roll();
    append(opened.log, 1);
    expect((await afterCrash(opened, 'keep', COMPACTED)).log.logEndOffset).toBe(7);
  });

  it('and keeps what it has acknowledged, whichever of its roll marks outlive a power failure', async () => {
    const config: Partial<LogConfig> = { ...COMPACTED, durability: 'fsync' };
    for (const seed of seeds(20)) {
      const opened = await openLog(config);
      const { log, runtime } = opened;
      append(log, 4);
      log.roll();
      log.truncateTo(3);
      append(log, 2);
      log.roll();
      append(log, 1);
      await runtime.settle();
      expect(log.logEndOffset).toBe(6);
      append(log, 1);
      log.roll();
      const again = await afterCrash(opened, tornBy(seed), config);
      expect((await offsetsOf(again.log)).slice(0, 6)).toEqual([0, 1, 2, 3, 4, 5]);
    }
  });

  it('and has a roll mark, which Apache Kafka removes, only until the segment is on disk', async () => {
    const opened = await rolled(COMPACTED);
    expect(marksOf(opened)).toEqual([
      `${DIRECTORY}/00000000000000000000.${4 * batchOf().length}.rolled.deleted`,
    ]);
    await opened.runtime.settle();
    expect(marksOf(await afterCrash(opened, 'lose', COMPACTED))).toEqual([]);
  });
});
