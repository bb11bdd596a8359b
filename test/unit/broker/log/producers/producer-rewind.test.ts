import { describe, expect, it } from 'vitest';
import { runInTurns } from '../../../../../src/broker/log/segment/read-steps.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, closeManager, markerOf, type OpenedLog, openLog, readAll } from '../log-fixture.ts';

const BULK = 200;

function send(log: UnifiedLog, baseSequence: number, producerEpoch = 0) {
  const options = { producerId: 1, producerEpoch, baseSequence, isTransactional: true, timestamp: NOW_MS };
  return log.appendAsLeader(batchOf(options), 0);
}

/** Ends the transaction with a new producer epoch, and begins the next one. */
function sendNext(log: UnifiedLog): void {
  log.appendAsLeader(markerOf(1, 1, true), 0, { origin: 'coordinator' });
  send(log, 0, 1);
}

/** A log of 800 KB that ends with two committed batches of an open transaction. Reads count from here on. */
async function filled() {
  const opened = await openLog();
  const { log, runtime } = opened;
  for (let i = 0; i < BULK; i++) log.appendAsLeader(batchOf({ valueBytes: 4000, timestamp: NOW_MS }), 0);
  send(log, 0);
  send(log, 1);
  await runtime.settle();
  log.updateHighWatermark(BULK + 2);
  const disk = { readBytes: 0, isFull: false };
  runtime.disk.fault = (operation, _path, bytes) => {
    if (operation === 'read') disk.readBytes += bytes;
    return disk.isFull && operation === 'write' ? { code: 'ENOSPC', writtenBytes: 0 } : undefined;
  };
  return { ...opened, disk };
}

function expectOpenTransaction(log: UnifiedLog): void {
  expect([log.logEndOffset, log.lastStableOffset]).toEqual([BULK + 2, BULK]);
  expect(log.producerState.activeProducers.get(1)!.batches.map(each => each.lastOffset)).toEqual([
    BULK,
    BULK + 1,
  ]);
}

describe('uncommitted batches are undone without a replay', () => {
  it('in a truncation', async () => {
    const { log, runtime, disk } = await filled();
    sendNext(log);
    await runtime.settle();
    log.truncateTo(BULK + 2);
    expectOpenTransaction(log);
    expect(disk.readBytes).toBeGreaterThan(0);
    expect(disk.readBytes).toBeLessThan(100_000);
  });

  it('on a full disk, however many were staged', async () => {
    const { log, runtime, disk } = await filled();
    sendNext(log);
    for (let sequence = 1; sequence < 1500; sequence++) send(log, sequence, 1);
    disk.isFull = true;
    await runtime.settle();
    expect(log.isOffline).toBe(false);
    expectOpenTransaction(log);
    expect(disk.readBytes).toBeLessThan(100_000);
  });

  it('but not those that were written before a duplicate', async () => {
    const { log, runtime } = await openLog({ durability: 'fsync' });
    for (const sequence of [0, 1, 0]) send(log, sequence);
    log.writes.writeStaged();
    runtime.disk.capacityBytes = runtime.disk.usedBytes;
    send(log, 2);
    log.writes.writeStaged();
    await runtime.settle();
    expect([
      log.logEndOffset,
      log.stagedEndOffset,
      log.producerState.activeProducers.get(1)!.lastSequence,
    ]).toEqual([2, 2, 1]);
  });
});

describe('a truncation that needs a replay', () => {
  /** Begins to cut a committed marker. The reads hang until the disk is released. */
  async function begun() {
    const opened = await filled();
    const { log, runtime } = opened;
    sendNext(log);
    await runtime.settle();
    log.updateHighWatermark(BULK + 4);
    runtime.disk.hangs = () => true;
    const steps = log.truncationSteps(BULK + 2, () => true);
    const outcome = Promise.resolve(runInTurns(steps, 0)).catch(error => error.code);
    await runtime.settle();
    return { ...opened, outcome };
  }

  it('leaves the log as it is until the new state is complete', async () => {
    const { log, runtime, outcome } = await begun();
    expect([log.logEndOffset, log.lastStableOffset]).toEqual([BULK + 4, BULK + 3]);
    expect(send(log, 0, 1).duplicate).toBe(true);
    log.roll();
    runtime.disk.release();
    await runtime.settle();
    expect(await outcome).toBe(true);
    expectOpenTransaction(log);
    expect(log.producerState.snapshots.offsets).toEqual([]);
  });

  const changes: [string, (opened: OpenedLog) => unknown, number][] = [
    ['an append', ({ log }) => send(log, 1, 1), BULK + 5],
    ['another truncation and an append', ({ log }) => log.truncateTo(BULK + 3) && send(log, 0, 1), BULK + 4],
    ['a stop', opened => opened.log.close(), BULK + 4],
    [
      'retention',
      ({ log }) => log.maybeIncrementLogStartOffset(BULK + 4, 'test') && log.deleteOldSegments(),
      0,
    ],
  ];
  it.each(changes)('removes nothing after %s', async (_name, change, records) => {
    const opened = await begun();
    opened.log.roll();
    change(opened);
    opened.runtime.disk.release();
    await opened.runtime.settle();
    expect(await opened.outcome).toBe(Errors.NOT_LEADER_OR_FOLLOWER);
    await closeManager(opened);
    expect(opened.log.isOffline).toBe(false);
    expect(await readAll((await openLog({}, opened.runtime)).log)).toHaveLength(records);
  });
});
