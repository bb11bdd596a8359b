import { describe, expect, it } from 'vitest';
import { ProducerStateEntry } from '../../../../../src/broker/log/producers/producer-state-entry.ts';
import { ProducerSnapshotFile } from '../../../../../src/broker/log/producers/producer-snapshot-file.ts';
import { RefusedBatches } from '../../../../../src/broker/replication/partition/refused-batches.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { type BatchOptions, batchOf, closeManager, openLog } from '../log-fixture.ts';
import { appendThroughGate } from '../../../../../src/broker/replication/partition/write-gate.ts';

const ENTRY_BYTES = new ProducerStateEntry(0).heapBytes;
const WEEK_AGO_MS = NOW_MS - 7 * 86_400_000;
const COUNT = 4000;

const batchFrom = (producerId: number, options: BatchOptions = {}) =>
  batchOf({ producerId, producerEpoch: 0, baseSequence: 0, timestamp: NOW_MS, ...options });

function runtimeFor(entries: number): ManualRuntime {
  const runtime = new ManualRuntime();
  runtime.memory.producers.capBytes = entries * ENTRY_BYTES;
  return runtime;
}

/** A follower copies one batch of each producer. Producer 0 has an open transaction, and only 1 a recent timestamp. */
async function copied(runtime: ManualRuntime, leaderHighWatermark: number) {
  const opened = await openLog({ segmentMs: Number.MAX_SAFE_INTEGER }, runtime);
  for (let id = 0; id < COUNT; id++) {
    const options = { baseOffset: id, isTransactional: id === 0, timestamp: id === 1 ? NOW_MS : WEEK_AGO_MS };
    opened.log.appendAsFollower(batchFrom(id, options), leaderHighWatermark);
  }
  await runtime.settle();
  return opened;
}

describe('expired producers', () => {
  it.each([0, 600])(
    'do not pile up in a recovery, with %i batches above the high watermark',
    async recent => {
      const { log, manager, runtime } = await copied(new ManualRuntime(), 0);
      log.updateHighWatermark(COUNT - recent);
      await manager.checkpointHighWatermarks();
      runtime.disk.crash('keep');
      const next = new ManualRuntime({ disk: runtime.disk });
      let peakBytes = 0;
      next.disk.fault = () => {
        peakBytes = Math.max(peakBytes, next.memory.producers.usedBytes());
        return undefined;
      };
      const again = (await openLog({}, next)).log;
      expect(peakBytes / ENTRY_BYTES).toBeLessThan(recent + 500);
      expect(again.lastStableOffset).toBe(0);
      for (const id of [1, COUNT - Math.max(recent, 100), COUNT - 1])
        expect(again.appendAsLeader(batchFrom(id), 0).duplicate).toBe(true);
    },
  );

  it('do not fill the budget of a follower that catches up', async () => {
    const { log } = await copied(runtimeFor(1000), COUNT);
    expect(log.producerState.activeProducers.size).toBeLessThan(500);
    expect([0, 1, COUNT - 100].filter(id => !log.producerState.activeProducers.has(id))).toEqual([]);
  });

  it.each([
    ['is in sync, even past its budget', 1000, 0],
    ['has ample memory', 100_000, COUNT],
  ])('stay until the periodic check on a follower that %s', async (_name, entries, leaderHighWatermark) => {
    const { log } = await copied(runtimeFor(entries), leaderHighWatermark);
    expect(log.producerState.activeProducers.size).toBe(COUNT);
  });
});

describe('the budget of producer state', () => {
  it('lets new producers wait in order, and known ones go on', async () => {
    const logger = new MemoryLogger();
    const { log, runtime } = await openLog({}, runtimeFor(2), { producerIdExpirationCheckMs: 1000 }, logger);
    const refusedBatches = new RefusedBatches();
    const send = (id: number, baseSequence: number) =>
      appendThroughGate(
        log,
        batchFrom(id, { baseSequence, ...(id === 1 && { timestamp: WEEK_AGO_MS }) }),
        0,
        { refusedBatches },
      );
    send(1, 0);
    send(2, 0);
    expect(() => send(3, 0)).toThrow(expect.objectContaining({ code: Errors.NOT_ENOUGH_REPLICAS }));
    expect(logger.entries.at(-1)!.message).toContain('odradek why memory');
    expect(send(2, 1).firstOffset).toBe(2);
    expect(appendThroughGate(log, batchOf(), 0, {}).firstOffset).toBe(3);
    await runtime.pass(1000);
    expect(() => send(3, 1)).toThrow(expect.objectContaining({ code: Errors.OUT_OF_ORDER_SEQUENCE_NUMBER }));
    expect([send(3, 0).firstOffset, send(3, 1).firstOffset]).toEqual([4, 5]);
  });

  it('lets no batch overtake a refused one, however many were refused', async () => {
    const { log, runtime } = await openLog({}, runtimeFor(0));
    const refusedBatches = new RefusedBatches();
    const send = (id: number, baseSequence: number) => () =>
      appendThroughGate(log, batchFrom(id, { baseSequence }), 0, { refusedBatches });
    for (let id = 0; id < 300; id++) expect(send(id, 0)).toThrow('no memory');
    runtime.memory.producers.capBytes = Infinity;
    expect(send(0, 1)).toThrow('may not come before 0');
    expect(send(299, 1)).toThrow('a connection is closed');
    await runtime.pass(3_600_000);
    expect(send(0, 1)).toThrow('a connection is closed');
    expect(log.stagedEndOffset).toBe(0);
  });

  it('counts the entries through a stop, a snapshot of several reads, and truncations', async () => {
    const opened = await openLog();
    const { runtime } = opened;
    const counted = () => runtime.memory.producers.usedBytes() / ENTRY_BYTES;
    for (let id = 0; id < COUNT; id++) opened.log.appendAsLeader(batchFrom(id), 0);
    await closeManager(opened);
    expect(counted()).toBe(0);
    const { log } = await openLog({}, runtime);
    expect([...log.producerState.activeProducers.values()]).toEqual(
      // A snapshot has no leader epochs.
      [...opened.log.producerState.activeProducers.values()].map(each => ({ ...each, leaderEpoch: -1 })),
    );
    log.appendAsLeader(batchFrom(0, { baseSequence: 1 }), 0);
    expect(counted()).toBeGreaterThan(COUNT);
    for (const offset of [COUNT, 10]) {
      await runtime.settle();
      log.truncateTo(offset);
      expect(counted()).toBe(offset);
    }
  });
});

describe('the snapshot of many producers', () => {
  async function rolled() {
    const opened = await openLog();
    for (let id = 0; id < 5000; id++) opened.log.appendAsLeader(batchFrom(id), 0);
    opened.log.roll();
    expect(opened.log.producerState.snapshots.offsets).toEqual([]);
    return opened;
  }

  it('is written after the roll, with the state at the roll', async () => {
    const { log, runtime } = await rolled();
    log.appendAsLeader(batchFrom(4999, { baseSequence: 1 }), 0);
    while (log.checkpoints.recoveryPoint === 0) await runtime.settle();
    const entries = ProducerSnapshotFile.parse(
      runtime.disk.contentOf(log.producerState.snapshots.pathOf(5000)),
    );
    expect([entries.length, entries.at(-1)!.lastSequence]).toEqual([5000, 0]);
  });

  it('is dropped if the log is truncated meanwhile', async () => {
    const { log, runtime } = await rolled();
    log.truncateTo(4999);
    while (log.checkpoints.recoveryPoint === 0) await runtime.settle();
    expect(log.producerState.snapshots.offsets).toEqual([]);
  });
});
