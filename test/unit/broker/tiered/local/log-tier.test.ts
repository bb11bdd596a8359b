import { describe, expect, it } from 'vitest';
import { tierOf } from '../../../../../src/broker/tiered/local/log-tier.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { ProducerSnapshotFile } from '../../../../../src/broker/log/producers/producer-snapshot-file.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import type { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import {
  type BatchOptions,
  batchOf,
  bytesOf,
  closeManager,
  DIRECTORY,
  LOG_CONFIG,
  LOG_DIR,
  markerOf,
  type OpenedLog,
  openLog,
  openManager,
} from '../../log/log-fixture.ts';
import { FakeTier } from './fake-tier.ts';

const TIERED: Partial<LogConfig> = {
  remoteStorageEnable: true,
  localRetentionBytes: 1,
  fileDeleteDelayMs: 0,
};
const EPOCHS = `${DIRECTORY}/leader-epoch-checkpoint`;
const STARTS = `${LOG_DIR}/log-start-offset-checkpoint`;
const HOUR_MS = 3_600_000;
const HISTORY = [0, 1, 2, 3].map(epoch => ({ epoch, startOffset: epoch * 2 }));
const snapshotPath = (offset: number): string => `${DIRECTORY}/${String(offset).padStart(20, '0')}.snapshot`;

function open(tier: FakeTier, config: Partial<LogConfig> = {}, disk?: MemoryDisk): Promise<OpenedLog> {
  const runtime = new ManualRuntime(disk && { disk });
  return openLog({ ...TIERED, ...config }, runtime, { hasTier: true, remoteOf: tier.of });
}

/** Four segments of two records of producer 7, each in an epoch of its own. The last one is active. */
async function filled(
  config: Partial<LogConfig> = {},
  batch: (segment: number) => BatchOptions = () => ({}),
) {
  const tier = new FakeTier();
  const opened = await open(tier, config);
  const { log, runtime } = opened;
  for (let epoch = 0; epoch < 4; epoch++) {
    if (epoch > 0) log.roll();
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: epoch * 2 };
    log.appendAsLeader(batchOf({ count: 2, timestamp: NOW_MS, ...producer, ...batch(epoch) }), epoch);
    await runtime.settle();
  }
  log.updateHighWatermark(8);
  return { ...opened, tier };
}

/** As {@link filled}, with the first three segments only in the tier. */
async function tiered(config: Partial<LogConfig> = {}, batch?: (segment: number) => BatchOptions) {
  const opened = await filled(config, batch);
  await opened.tier.copy(opened.log);
  await opened.manager.cleanupLogs();
  expect(starts(opened.log)).toEqual([0, 6]);
  return opened;
}

function starts(log: UnifiedLog) {
  return [log.logStartOffset, log.localLogStartOffset];
}

/** The base offsets of the batches that a reader gets who waits for the tier. */
async function readFrom(log: UnifiedLog, offset: number) {
  let data = log.read(offset, 10_000, 'highWatermark', true);
  while (data.pending !== undefined) {
    await data.pending;
    data = log.read(offset, 10_000, 'highWatermark', true);
  }
  return Array.from(batchesOf(await bytesOf(data)), batch => batch.baseOffset);
}

describe('local retention', () => {
  it('deletes only copied segments, and keeps the log start and the epochs', async () => {
    const { log, manager, tier } = await filled();
    expect(await manager.cleanupLogs()).toBe(0);
    await tier.copy(log, 4);
    tier.isLoaded = false;
    expect(await manager.cleanupLogs()).toBe(0);
    tier.isLoaded = true;
    expect(await manager.cleanupLogs()).toBe(2);
    expect(starts(log)).toEqual([0, 4]);
    expect(log.epochEntries).toEqual(HISTORY);
    expect(await readFrom(log, 1)).toEqual([0, 2]);
    expect((await manager.describeLogDirs())[0]!.logs[0]!.sizeInBytes).toBe(
      2 * tier.segments[0]!.copy.sizeInBytes,
    );
  });

  it('leaves old timestamps to the total retention if nobody has set one', async () => {
    const config = { localRetentionBytes: -2, retentionMs: HOUR_MS, isRetentionSet: false };
    const { log, manager, runtime, tier } = await filled(config, () => ({ timestamp: 1_000 }));
    await tier.copy(log);
    await manager.cleanupLogs();
    expect([...starts(log), log.segments.size]).toEqual([0, 0, 4]);
    runtime.nowMs += 2 * HOUR_MS;
    await manager.cleanupLogs();
    expect(starts(log)).toEqual([8, 8]);
  });

  it('frees a disk that is short of space within seconds, but only of copied segments', async () => {
    const config = { localRetentionBytes: -2, fileDeleteDelayMs: 60_000 };
    const { log, manager, runtime, tier } = await filled(config, () => ({ valueBytes: 100_000 }));
    await tier.copy(log, 4);
    manager.startCleanup();
    const { usedBytes } = runtime.disk;
    runtime.disk.capacityBytes = usedBytes + 500_000;
    log.updateConfig({ ...log.config, localRetentionBytes: 1 });
    for (let second = 0; second < 6; second++) await runtime.pass(1_000);
    expect(starts(log)).toEqual([0, 4]);
    expect(runtime.disk.usedBytes).toBeLessThan(usedBytes - 390_000);
  });

  it('deletes very many copied segments in several deletions', async () => {
    const { log, manager, runtime, tier } = await filled();
    for (let count = 0; count < 130; count++) {
      log.roll();
      log.appendAsLeader(batchOf({ timestamp: NOW_MS }), 3);
      await runtime.settle();
    }
    log.updateHighWatermark(log.logEndOffset);
    await Promise.all([tier.copy(log), runtime.settle()]);
    const [first] = await Promise.all([tierOf(log).deleteCopiedSegments(), runtime.settle()]);
    const [others] = await Promise.all([manager.cleanupLogs(), runtime.settle()]);
    expect([first, others]).toEqual([64, 69]);
  });

  it('waits for the repair of corruption that may hide a marker, and so does read_committed in the tier', async () => {
    const { log, manager, runtime, tier } = await filled({}, () => ({ isTransactional: true }));
    log.appendAsLeader(markerOf(7, 0, true), 3, { origin: 'coordinator' });
    await runtime.settle();
    log.updateHighWatermark(9);
    await tier.copy(log);
    const segment = log.segments.floor(4)!;
    segment.noteUndecided(0);
    runtime.disk.corrupt(segment.log.path, 30, Buffer.from('spoilt'));
    log.corruption.suspect(segment, 0, 'start');
    await manager.cleanupLogs();
    expect(starts(log)).toEqual([0, 4]);
    expect(() => log.read(0, 10_000, 'txnCommitted', true)).toThrow('may hide the end of the transaction');
    log.roll();
    await expect(tierOf(log).openUpload(6)).rejects.toThrow('no later segment is copied');
  });

  it('waits for the repair of any corruption that a start has skipped, which may begin a transaction', async () => {
    const { log, manager, runtime, tier } = await filled();
    await tier.copy(log, 6);
    const segment = log.segments.floor(4)!;
    runtime.disk.corrupt(segment.log.path, 30, Buffer.from('spoilt'));
    log.corruption.suspect(segment, 0, 'start');
    await manager.cleanupLogs();
    expect(starts(log)).toEqual([0, 4]);
    log.roll();
    await expect(tierOf(log).openUpload(6)).rejects.toThrow('no later segment is copied');
  });

  it('keeps the producers of remote segments if a power loss undoes a part of a deletion', async () => {
    const localStarts = new Set<unknown>();
    for (let share = 0; share < 40; share++) {
      const { runtime, tier } = await tiered({}, segment => ({ producerId: segment, baseSequence: 0 }));
      runtime.die();
      runtime.disk.crash(() => share / 40);
      const { log } = await open(tier, {}, runtime.disk);
      localStarts.add(log.localLogStartOffset);
      expect([...log.producerState.activeProducers.keys()], `${share}`).toEqual(
        expect.arrayContaining([0, 1, 2]),
      );
    }
    expect([...localStarts]).toEqual(expect.arrayContaining([2, 4]));
  });

  it('follows a copy at once, but not before the broker has registered', async () => {
    const { log, manager, tier } = await filled();
    await tier.copy(log);
    await manager.cleanupTieredLog(log);
    expect(starts(log)).toEqual([0, 0]);
    manager.startCleanup();
    await manager.cleanupTieredLog(log);
    expect(starts(log)).toEqual([0, 6]);
  });

  it('lets segments with timestamps of the future go, and rolls the active one', async () => {
    const config = { localRetentionBytes: -1, localRetentionMs: 1_000 };
    const { log, manager, runtime, tier } = await filled(config, () => ({ timestamp: NOW_MS + HOUR_MS }));
    await tier.copy(log);
    await runtime.pass(1_000);
    expect(await manager.cleanupLogs()).toBe(0);
    await runtime.pass(1);
    expect(await manager.cleanupLogs()).toBe(3);
    await tier.copy(log);
    expect(await manager.cleanupLogs()).toBe(1);
    expect([...starts(log), log.sizeInBytes]).toEqual([0, 8, 0]);
  });

  it.each([true, false])(
    'keeps uncopied segments until retention.ms (catalog loaded: %s)',
    async isLoaded => {
      const { log, manager, runtime, tier } = await filled({ retentionMs: HOUR_MS, retentionBytes: 1 });
      await tier.copy(log, 2);
      await manager.cleanupLogs();
      tier.isLoaded = isLoaded;
      runtime.nowMs += HOUR_MS;
      await manager.cleanupLogs();
      expect(starts(log)).toEqual([0, 2]);
      runtime.nowMs += 1;
      await manager.cleanupLogs();
      expect(starts(log)).toEqual([8, 8]);
    },
  );

  it('does not give up the remote part for local records with old timestamps', async () => {
    const { log, manager } = await tiered({}, segment => (segment === 3 ? { timestamp: 1_000 } : {}));
    log.updateConfig({ ...log.config, retentionMs: HOUR_MS });
    await manager.cleanupLogs();
    expect(log.logStartOffset).toBe(0);
  });

  it('leaves a read that was planned before a deletion empty, and sends the next one to the tier', async () => {
    const before = await filled();
    await before.tier.copy(before.log);
    await closeManager(before);
    const { log, manager, runtime } = await open(before.tier, {}, before.runtime.disk);
    const planned = log.read(0, 10_000, 'highWatermark', true);
    expect(planned.slices[0]!.isLoaded).toBe(false);
    await manager.cleanupLogs();
    await runtime.pass(1);
    expect(await bytesOf(planned)).toHaveLength(0);
    expect(await readFrom(log, 0)).toEqual([0, 2, 4]);
  });
});

describe('the log start of a tiered log', () => {
  it.each(['clean', 'keep', 'lose'] as const)(
    'stays with the epochs and producers after a %s stop',
    async mode => {
      const before = await tiered({}, segment => (segment === 3 ? { producerId: 8, baseSequence: 0 } : {}));
      const { disk } = before.runtime;
      await before.log.flush();
      if (mode === 'clean') await closeManager(before);
      else disk.crash(mode);
      const { log } = await open(before.tier, {}, disk);
      expect([log.logStartOffset, tierOf(log).hasAllEpochs]).toEqual([0, true]);
      expect(log.highWatermark).toBeGreaterThanOrEqual(log.localLogStartOffset);
      expect(log.epochEntries).toEqual(HISTORY);
      expect(log.producerState.activeProducers.get(7)?.lastSequence).toBe(5);
    },
  );

  it('stays if the broker starts with metadata in which the topic is not tiered yet', async () => {
    const before = await tiered();
    const { disk } = before.runtime;
    await closeManager(before);
    const stale = new ManualRuntime({ disk });
    await closeManager({ runtime: stale, manager: await openManager(stale, LOG_CONFIG, { hasTier: true }) });
    const { log } = await open(before.tier, {}, disk);
    expect(starts(log)).toEqual([0, 6]);
    expect(log.epochEntries).toEqual(HISTORY);
  });

  it('moves into the remote part with DeleteRecords, and is durable when asked', async () => {
    const { log, runtime, tier } = await tiered();
    log.maybeIncrementLogStartOffset(3, 'DeleteRecords');
    expect(() => log.read(2, 100, 'highWatermark', true)).toThrow(
      expect.objectContaining({ code: Errors.OFFSET_OUT_OF_RANGE }),
    );
    await log.cutter.persistLogStartOffset();
    runtime.disk.crash('keep');
    const again = await open(tier, {}, runtime.disk);
    expect(starts(again.log)).toEqual([3, 6]);
    expect(await readFrom(again.log, 3)).toEqual([2, 4]);
  });

  it('is not reported as durable on a full disk', async () => {
    const { log, runtime } = await tiered();
    log.maybeIncrementLogStartOffset(3, 'DeleteRecords');
    runtime.disk.capacityBytes = 0;
    await expect(log.cutter.persistLogStartOffset()).rejects.toMatchObject({
      code: Errors.KAFKA_STORAGE_ERROR,
    });
  });

  it.each([
    ['the epoch file is lost', (disk: MemoryDisk) => disk.removeFileSync(EPOCHS)],
    ['the epoch file is torn', (disk: MemoryDisk) => disk.setContent(EPOCHS, Buffer.from('0\n4\n0 0\n'))],
    ['the epoch file is old', (disk: MemoryDisk) => disk.setContent(EPOCHS, Buffer.from('0\n1\n0 0\n'))],
    [
      'the epochs are cut and the checkpoint is lost',
      (disk: MemoryDisk) => {
        disk.setContent(EPOCHS, Buffer.from('0\n1\n3 6\n'));
        disk.removeFileSync(STARTS);
      },
    ],
  ])('stays low, and nothing is skipped, if %s', async (_name, corrupt) => {
    const before = await tiered();
    const { disk } = before.runtime;
    await closeManager(before);
    corrupt(disk);
    const { log, runtime } = await open(before.tier, {}, disk);
    expect([...starts(log), tierOf(log).hasAllEpochs]).toEqual([0, 6, false]);
    const refused = expect(readFrom(log, 0)).rejects.toMatchObject({ code: Errors.REPLICA_NOT_AVAILABLE });
    await runtime.pass(500);
    await refused;

    expect(await tierOf(log).restoreRemoteHistory([{ epoch: 4, startOffset: 0 }], 0)).toBe(false);
    expect(
      await tierOf(log).restoreRemoteHistory([...HISTORY.slice(0, 3), { epoch: 5, startOffset: 7 }], 0),
    ).toBe(false);
    expect(await tierOf(log).restoreRemoteHistory(HISTORY.slice(0, 3), 2)).toBe(true);
    disk.crash('lose');
    const restored = (await open(before.tier, {}, disk)).log;
    expect([...starts(restored), tierOf(restored).hasAllEpochs]).toEqual([2, 6, true]);
    expect(await readFrom(restored, 2)).toEqual([2, 4]);
  });

  it('becomes the local start when the tier is switched off, but not if the switch cannot be read', async () => {
    const { log, runtime, tier } = await tiered();
    log.updateConfig({ ...LOG_CONFIG, unreadableKeys: ['remote.storage.enable'] });
    expect(starts(log)).toEqual([0, 6]);
    log.updateConfig({ ...LOG_CONFIG, remoteDeleteOnDisable: true });
    await log.cutter.persistLogStartOffset();
    runtime.disk.crash('lose');
    expect((await open(tier, {}, runtime.disk.clone())).log.logStartOffset).toBe(6);
    log.updateConfig({ ...LOG_CONFIG, ...TIERED });
    expect([...starts(log), tierOf(log).hasAllEpochs]).toEqual([6, 6, true]);
  });

  it('stays when the log is truncated below its local start, and the log begins again there', async () => {
    const { log } = await tiered();
    log.maybeIncrementLogStartOffset(1, 'DeleteRecords');
    log.truncateTo(4);
    expect([...starts(log), log.logEndOffset, log.epochEntries]).toEqual([1, 1, 1, []]);
  });
});

describe('a copy of a segment', () => {
  it('has the bytes and the indexes of the files, and the epochs up to its end', async () => {
    const { log, runtime } = await filled();
    expect(
      tierOf(log)
        .closedSegments(2)
        .map(({ baseOffset, nextOffset }) => [baseOffset, nextOffset]),
    ).toEqual([
      [2, 4],
      [4, 6],
    ]);
    const copy = (await tierOf(log).openUpload(2))!;
    const bytes = Buffer.alloc(copy.sizeInBytes);
    await copy.read(bytes, 0);
    const file = (suffix: string) => runtime.disk.contentOf(snapshotPath(2).replace('snapshot', suffix));
    expect([bytes, copy.indexes.offsets, copy.indexes.times]).toEqual(
      ['log', 'index', 'timeindex'].map(file),
    );
    expect(copy).toMatchObject({ maxTimestamp: NOW_MS, epochs: [{ epoch: 1, startOffset: 2 }] });
    expect(copy.indexes.leaderEpochs.toString()).toBe('0\n2\n0 0\n1 2\n');
    expect(await tierOf(log).openUpload(6)).toBeUndefined();
    log.truncateTo(3);
    await expect(copy.read(bytes, 0)).rejects.toMatchObject({ code: Errors.REPLICA_NOT_AVAILABLE });
    copy.close();
  });

  it('gets a producer snapshot that is replayed if it is missing or corrupt', async () => {
    const before = await filled();
    const { disk } = before.runtime;
    const expected = Buffer.from(disk.contentOf(snapshotPath(4)));
    await closeManager(before);
    disk.removeFileSync(snapshotPath(4));
    disk.corrupt(snapshotPath(2), 12, Buffer.of(0xff));
    const { log } = await open(before.tier, {}, disk);
    const { producerSnapshot } = (await tierOf(log).openUpload(2))!.indexes;
    expect(ProducerSnapshotFile.parse(producerSnapshot)[0]!.lastSequence).toBe(3);
    expect(producerSnapshot).toEqual(expected);
  });

  it.each([70, 6])(
    'is refused if the disk has corrupted byte %i of a batch, until its records are deleted',
    async at => {
      const before = await filled();
      const { disk } = before.runtime;
      await closeManager(before);
      disk.corrupt(snapshotPath(0).replace('snapshot', 'log'), at, Buffer.of(0xff));
      const { log } = await open(before.tier, {}, disk);
      await expect(tierOf(log).openUpload(0)).rejects.toMatchObject({ code: Errors.CORRUPT_MESSAGE });
      log.maybeIncrementLogStartOffset(2, 'DeleteRecords');
      await before.tier.copy(log);
      expect(before.tier.segments.map(({ copy }) => copy.baseOffset)).toEqual([2, 4]);
    },
  );

  it('has epoch 0 for records without a leader epoch', async () => {
    const { log, runtime } = await open(new FakeTier());
    log.appendAsLeader(batchOf(), -1);
    log.appendAsLeader(batchOf(), 3);
    log.roll();
    await runtime.settle();
    expect((await tierOf(log).openUpload(0))!.epochs).toEqual([
      { epoch: 0, startOffset: 0 },
      { epoch: 3, startOffset: 1 },
    ]);
  });
});

describe('a log that starts after a remote segment', () => {
  it('is as before, empty at the log start, or complete, whenever it is killed', async () => {
    const { tier, log: leader } = await tiered();
    const state = await tier.of(leader).stateAfter(5, 2);
    const { log, runtime } = await open(tier);
    log.appendAsLeader(batchOf(), 0);
    await runtime.settle();
    const disks: MemoryDisk[] = [];
    runtime.disk.fault = () => void disks.push(runtime.disk.clone());
    await tierOf(log).startAfter(state, 1, () => true);
    const outcomes = new Set<string>();
    for (const disk of [...disks, runtime.disk.clone()]) {
      const found = (await open(tier, {}, disk)).log;
      const epochs = found.epochEntries.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`);
      const sequence = found.producerState.activeProducers.get(7)?.lastSequence;
      outcomes.add(`${found.logStartOffset}..${found.logEndOffset} [${epochs}] ${sequence}`);
    }
    expect([...outcomes]).toEqual([
      '0..1 [0@0] undefined',
      '0..0 [] undefined',
      '0..1 [] undefined',
      '1..1 [] undefined',
      '1..6 [0@1,1@2,2@4] 5',
    ]);
  });

  it('knows a transaction that began in the tier, and records its abort', async () => {
    const before = await filled({}, () => ({ isTransactional: true }));
    await before.tier.copy(before.log, 6);
    const { log, runtime } = await open(before.tier);
    await tierOf(log).startAfter(await before.tier.of(log).stateAfter(5, 2), 0, () => true);
    expect([log.highWatermark, log.lastStableOffset]).toEqual([6, 0]);
    log.appendAsLeader(markerOf(7, 0, false), 4, { origin: 'coordinator' });
    await runtime.settle();
    expect(await log.queries.collectAbortedTxns(0, 2)).toMatchObject([
      { producerId: 7, firstOffset: 0, lastOffset: 6 },
    ]);
  });

  it('keeps records that it got as a leader meanwhile', async () => {
    const { tier, log: leader } = await tiered();
    const state = await tier.of(leader).stateAfter(5, 2);
    const { log, runtime } = await open(tier);
    const started = tierOf(log).startAfter(state, 0, () => true);
    log.appendAsLeader(batchOf(), 9);
    await expect(started).rejects.toMatchObject({ code: Errors.REPLICA_NOT_AVAILABLE });
    await runtime.settle();
    expect([log.logEndOffset, log.epochEntries]).toEqual([1, [{ epoch: 9, startOffset: 0 }]]);
  });

  it('refuses a corrupt producer snapshot before it changes anything', async () => {
    const { log } = await filled();
    const state = { nextOffset: 20, epochs: HISTORY, producerSnapshot: Buffer.alloc(56, 1) };
    await expect(tierOf(log).startAfter(state, 0, () => true)).rejects.toThrow(
      /snapshot at offset 20 in the tier is corrupt/,
    );
    expect(log.logEndOffset).toBe(8);
  });
});

it('local corruption fails a look-up by time only if the tier has no earlier record', async () => {
  const { log, runtime } = await tiered({}, segment => ({ timestamp: NOW_MS + 1_000 * segment }));
  runtime.disk.corrupt(log.segments.active.log.path, 70, Buffer.from('wrong'));
  expect(await log.fetchOffsetByTimestamp(NOW_MS + 1_000)).toMatchObject({ offset: 2 });
  await expect(log.fetchOffsetByTimestamp(NOW_MS + 3_000)).rejects.toMatchObject({
    code: Errors.CORRUPT_MESSAGE,
  });
});
