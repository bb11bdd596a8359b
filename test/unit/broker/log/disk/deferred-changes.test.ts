import { describe, expect, it } from 'vitest';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import type { Disk } from '../../../../../src/common/runtime/runtime.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { CLEANER_CONFIG, keyedBatch, readCommitted, readKeyed } from '../cleaner/cleaner-fixture.ts';
import { batchOf, closeManager, LOG_CONFIG, markerOf, openManager, readAll, TP } from '../log-fixture.ts';

const CONFIG: LogConfig = {
  ...LOG_CONFIG,
  segmentBytes: 300,
  indexIntervalBytes: 50,
  fileDeleteDelayMs: 500,
};
const OTHER = { topic: 'other', partition: 0 };
/** The broker's fsync of this directory never ends, so that its disk counts as slow throughout a test. */
const STUCK = '/slow/stuck';

/** Returns `target`, a disk or a file, with its synchronous calls below /slow noted in `calls`. */
function watched<Target extends object>(target: Target, calls: string[], filePath?: string): Target {
  return new Proxy(target, {
    get(_, name) {
      const member = Reflect.get(target, name);
      if (name === 'parallelOperations') return 16;
      if (name === 'readDirectory') return async (path: string) => (target as Disk).readDirectorySync(path);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]) => {
        const path = filePath ?? (args[0] as string);
        if (String(name).endsWith('Sync') && path.startsWith('/slow')) calls.push(`${String(name)} ${path}`);
        const result = member.apply(target, args);
        if (name === 'openSync') return watched(result, calls, path);
        return name === 'open' ? result.then((file: object) => watched(file, calls, path)) : result;
      };
    },
  });
}

async function openBroker(config: Partial<LogConfig> = {}, runtime = new ManualRuntime()) {
  const { disk } = runtime;
  const onLoop: string[] = [];
  const seam = new Proxy(runtime, {
    get: (_, name) => (name === 'disk' ? watched(disk, onLoop) : Reflect.get(runtime, name)),
  });
  const manager = await openManager(
    seam,
    { ...CONFIG, ...config },
    {
      logDirs: ['/fast', '/slow'],
      maxOpenFiles: 4,
      tailCacheBytes: 0,
      minFreeBytes: () => 1,
      highWatermarkCheckpointMs: 500,
      cleanerConfig: () => CLEANER_CONFIG,
    },
  );
  const create = (topicPartition = TP, logDir = '/slow') =>
    manager.getOrCreateLog(topicPartition, undefined, undefined, logDir);
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 250) await runtime.pass(250);
  };
  const slowDown = async (): Promise<void> => {
    disk.makeDirectorySync(STUCK);
    disk.hangs = path => path === STUCK;
    void manager.environment.disk.syncDirectory(STUCK);
    await pass(500);
    onLoop.length = 0;
  };
  /** Stops all I/O below /slow. Returns the function that lets it go on, slowly. */
  const freeze = (): (() => Promise<void>) => {
    disk.hangs = path => path.startsWith('/slow');
    return async () => {
      disk.release();
      await runtime.settle();
      disk.hangs = path => path === STUCK;
      void manager.environment.disk.syncDirectory(STUCK);
    };
  };
  const commit = async (log: UnifiedLog, batches: readonly Buffer[]): Promise<void> => {
    for (const batch of batches) log.appendAsLeader(batch, 0, { origin: 'coordinator' });
    await runtime.settle();
    log.updateHighWatermark(log.logEndOffset);
  };
  const close = async (): Promise<void> => {
    disk.release();
    await closeManager({ runtime, manager });
  };
  return { runtime, disk, manager, onLoop, create, pass, slowDown, freeze, commit, close };
}

const numbered = (count: number, timestamp = NOW_MS): Buffer[] =>
  Array.from({ length: count }, (_, at) => batchOf({ text: `${at}`, timestamp }));

/** Six transactions of one record each, of which every second is aborted. */
const transactions = (): Buffer[] =>
  [0, 1, 2, 3, 4, 5].flatMap(id => [
    keyedBatch([[`k${id}`, 'v']], {
      producerId: id,
      producerEpoch: 0,
      baseSequence: 0,
      isTransactional: true,
    }),
    markerOf(id, 0, id % 2 === 0),
  ]);

describe('the event loop does not touch a slow log directory', () => {
  it.each(['page-cache', 'fsync'] as const)(
    'for appends, rolls, reads and checkpoints (%s)',
    async durability => {
      const { manager, disk, onLoop, create, pass, slowDown, commit, close } = await openBroker({
        durability,
      });
      const log = create();
      await slowDown();
      await commit(log, numbered(12));
      // Files of the slow directory are closed to make room for these.
      await commit(create(OTHER, '/fast'), numbered(12));
      expect((await readAll(log)).length).toBe(12);
      expect((await log.fetchOffsetByTimestamp(NOW_MS))?.offset).toBe(0);
      expect(log.queries.legacyFetchOffsetsBefore(-2, 1)).toEqual([0]);
      await pass(1_000);
      // The last answer of the disk, less the 48 bytes that were written since.
      expect((await manager.describeLogDirs())[1]).toMatchObject({ usableBytes: 500_000_000 - 48 });
      expect(disk.contentOf('/slow/replication-offset-checkpoint').toString()).toContain('orders 0 12');
      expect(onLoop).toEqual([]);
      await close();
      expect(disk.openHandles).toBe(0);
    },
  );

  it('for a partition that is created, emptied, deleted and created again', async () => {
    const { manager, disk, onLoop, create, pass, slowDown, freeze, commit } = await openBroker();
    await slowDown();
    const log = create();
    await commit(log, numbered(5));
    log.truncateFullyAndStartAt(100);
    await commit(log, numbered(5));
    const thaw = freeze();
    manager.asyncDelete(TP, { isTopicDeleted: true });
    const again = create();
    await commit(again, numbered(1));
    expect(again.logEndOffset).toBe(0);
    await thaw();
    await pass(750);
    expect(await readAll(again)).toEqual([{ offset: 0, text: '0' }]);
    expect(disk.paths().filter(path => path.includes('orders'))).toEqual([
      '/slow/orders-0/00000000000000000000.log',
    ]);
    expect(onLoop).toEqual([]);
  });

  it('for reads and retention of segments whose indexes are not in memory', async () => {
    const before = await openBroker();
    await before.commit(before.create(), transactions());
    await before.commit(before.create(OTHER), numbered(12, 1));
    await before.close();
    const { runtime, manager, onLoop, create, slowDown } = await openBroker(
      { retentionMs: 1_000_000, segmentMs: 1 },
      before.runtime,
    );
    await slowDown();
    expect((await readAll(create(OTHER), 7)).map(({ offset }) => offset)).toEqual([7, 8, 9, 10, 11]);
    expect((await readCommitted(create())).map(({ key }) => key)).toEqual(['k0', 'k2', 'k4']);
    await manager.cleanupLogs();
    await runtime.settle();
    expect([create().logStartOffset, create(OTHER).logStartOffset]).toEqual([0, 12]);
    expect(onLoop).toEqual([]);
  });

  it('for compaction', async () => {
    const before = await openBroker();
    await before.commit(before.create(), [...transactions(), ...numbered(9)]);
    await before.close();
    const config = { cleanupPolicy: new Set(['compact'] as const), minCleanableDirtyRatio: 0 };
    const { manager, onLoop, create, pass, slowDown } = await openBroker(config, before.runtime);
    await slowDown();
    manager.startCleanup();
    await pass(750);
    const keys = (await readKeyed(create())).map(({ key, offset }) => `${key}@${offset}`);
    expect(keys.slice(0, 2)).toEqual(['k2@4', 'k4@8']);
    expect(onLoop).toEqual([]);
  });

  it('for the last appends before a move, unless the move insists', async () => {
    const { runtime, onLoop, create, slowDown } = await openBroker({ durability: 'fsync' });
    const log = create();
    await slowDown();
    log.appendAsLeader(batchOf(), 0);
    log.writes.finishAppends();
    expect([log.logEndOffset, onLoop]).toEqual([0, []]);
    await runtime.settle();
    log.appendAsLeader(batchOf(), 0);
    log.writes.finishAppends(true);
    expect(log.logEndOffset).toBe(2);
  });

  it('after the first call that took long', async () => {
    const { runtime, disk, onLoop, create, commit } = await openBroker();
    const log = create();
    await commit(log, numbered(1));
    onLoop.length = 0;
    disk.fault = (_, path) => {
      // Only a call on the event loop makes the clock jump.
      if (onLoop.at(-1)?.endsWith(path) === true) runtime.nowMs += 100;
      return undefined;
    };
    await commit(log, numbered(6));
    expect(log.logEndOffset).toBe(7);
    expect(onLoop).toEqual(['openSync /slow/orders-0/00000000000000000000.index']);
  });
});

describe('changes that a slow disk has not carried out yet', () => {
  it('are not acknowledged, even if the disk turns slow between the open and the write', async () => {
    const { runtime, disk, create } = await openBroker();
    const log = create();
    disk.fault = operation => {
      if (operation === 'open') runtime.nowMs += 100;
      return undefined;
    };
    let sizeAtAnswer = 0;
    const batch = batchOf();
    log.appendAsLeader(batch, 0).onWritten(() => {
      sizeAtAnswer = disk.contentOf(log.segments.active.log.path).length;
    });
    await runtime.settle();
    expect(sizeAtAnswer).toBe(batch.length);
  });

  it('do not hide a producer snapshot or a segment from a truncation', async () => {
    const { manager, create, slowDown, freeze, commit } = await openBroker({ segmentBytes: 10_000 });
    const log = create();
    const ofProducer = (baseSequence: number) =>
      batchOf({ producerId: 1, producerEpoch: 0, baseSequence, timestamp: NOW_MS });
    await slowDown();
    await commit(log, [0, 1, 2, 3, 4, 5, 6, 7].map(ofProducer));
    const thaw = freeze();
    log.segments.active.log.close();
    log.roll();
    log.truncateTo(1);
    await thaw();
    expect(log.producerState.activeProducers.get(1)?.lastBatch?.lastOffset).toBe(0);
    await commit(log, [ofProducer(1)]);
    expect((await readAll(log)).length).toBe(2);
    expect(manager.hasOfflineLogDirs).toBe(false);
  });

  it('do not make a synchronous read take the file that is being replaced', async () => {
    const { manager, disk, slowDown, freeze } = await openBroker();
    disk.setContent('/slow/a-0/x', Buffer.from('old'));
    disk.setContent('/slow/a-0/x.cleaned', Buffer.from('new'));
    await slowDown();
    const lanes = manager.environment.disk;
    const thaw = freeze();
    lanes.renameSync('/slow/a-0/x.cleaned', '/slow/a-0/x.swap');
    lanes.renameSync('/slow/a-0/x', '/slow/a-0/x.deleted');
    lanes.renameSync('/slow/a-0/x.swap', '/slow/a-0/x');
    const file = lanes.openSync('/slow/a-0/x', 'existing');
    const read = (): string => {
      const target = Buffer.alloc(3);
      file.readSync(target, 0, 3, 0);
      return target.toString();
    };
    const seen = [read()];
    // Read again in the middle of each rename.
    const { rename } = disk;
    disk.rename = (from, to) => rename.call(disk, from, to).then(() => void seen.push(read()));
    await thaw();
    expect([...seen, read()]).toEqual(['new', 'new', 'new', 'new', 'new']);
  });

  it('take the log directory offline if one fails, and fail the appends behind them', async () => {
    const { runtime, manager, disk, create, slowDown } = await openBroker();
    await slowDown();
    disk.fault = (operation, path) =>
      operation === 'open' && path.endsWith('.index') ? { code: 'EIO' } : undefined;
    const log = create();
    const errors: unknown[] = [];
    for (const batch of numbered(5))
      log.appendAsLeader(batch, 0).onWritten(error => errors.push(error?.code));
    await runtime.settle();
    expect(errors).toEqual([56, 56, 56, 56, 56]);
    expect([manager.isOffline('/slow'), manager.isOffline('/fast')]).toEqual([true, false]);
  });

  it('leave the log directory online if the disk fills up', async () => {
    const { manager, disk, create, pass, slowDown, commit } = await openBroker();
    const log = create();
    await slowDown();
    await commit(log, numbered(3));
    disk.capacityBytes = disk.usedBytes;
    await commit(log, numbered(1));
    expect([log.logEndOffset, log.disk.hasNoRoom]).toEqual([3, true]);
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    await pass(2_000);
    await commit(log, numbered(4));
    expect((await readAll(log)).length).toBe(7);
    expect(manager.hasOfflineLogDirs).toBe(false);
  });
});

it('a clean stop on a slow disk succeeds if the manifest changes with it', async () => {
  const { runtime, manager, disk, create, slowDown, commit } = await openBroker();
  const log = create();
  await commit(log, numbered(12));
  await slowDown();
  log.compaction.manifest.replacing = [0];
  await closeManager({ runtime, manager });
  expect(disk.statSync('/slow/.kafka_cleanshutdown')).toBeDefined();
});
