import { describe, expect, it } from 'vitest';
import { ListOffsetsTimestamp } from '../../../../src/broker/log/read/log-offset-lookup.ts';
import type { UnifiedLog } from '../../../../src/broker/log/unified-log.ts';
import type { LogConfig } from '../../../../src/common/config/topic/log-config.ts';
import { Errors, KafkaError } from '../../../../src/common/protocol/errors.ts';
import { batchesOf } from '../../../../src/common/record/record-batch.ts';
import { ManualRuntime, NOW_MS } from '../../../support/runtime/manual-runtime.ts';
import { appendKeyed, openCompacted, readKeyed } from '../log/cleaner/cleaner-fixture.ts';
import {
  type BatchOptions,
  batchOf,
  bytesOf,
  closeManager,
  markerOf,
  type OpenedLog,
  openLog,
} from '../log/log-fixture.ts';
import { FakeTier } from '../tiered/local/fake-tier.ts';

const HOUR_MS = 3_600_000;
/** The most by which a record is late on the test's clock. */
const LATE_MS = 50;
const delayed = (deliveryDelayMs: number): Partial<LogConfig> => ({
  deliveryDelayMs,
  messageTimestampType: deliveryDelayMs > 0 ? 'LogAppendTime' : 'CreateTime',
});

function commit({ log, runtime }: OpenedLog): void {
  runtime.turn();
  log.updateHighWatermark(log.logEndOffset);
}

function append(opened: OpenedLog, options: BatchOptions = {}, epoch = 0): void {
  opened.log.appendAsLeader(batchOf(options), epoch);
  commit(opened);
}

/** Moves time on in steps, so that each search ends before the next timer is due. Returns the due offset. */
async function at({ log, runtime }: OpenedLog, nowMs: number) {
  while (runtime.nowMs < nowMs)
    await runtime.pass(Math.min(nowMs - runtime.nowMs, Math.max(25, (nowMs - runtime.nowMs) / 2)));
  return log.upperBound('highWatermark');
}

function setDelay({ log }: OpenedLog, delayMs: number): void {
  log.updateConfig({ ...log.config, ...delayed(delayMs) });
}

/** The base offsets of the batches that a consumer gets. */
async function readFrom(log: UnifiedLog, offset: number) {
  let data = log.read(offset, 100_000, 'highWatermark', true);
  while (data.pending !== undefined) {
    await data.pending;
    data = log.read(offset, 100_000, 'highWatermark', true);
  }
  return Array.from(batchesOf(await bytesOf(data)), ({ baseOffset }) => baseOffset);
}

/** Closes the log, and opens it again `downMs` later. */
async function restarted(opened: OpenedLog, downMs: number, options = {}): Promise<OpenedLog> {
  const { disk, clock } = opened.runtime;
  await closeManager(opened);
  return openLog(opened.log.config, new ManualRuntime({ disk, startMs: clock.wallMs() + downMs }), options);
}

function stepClock({ runtime: { clock } }: OpenedLog, ms: number): void {
  const { wallMs } = clock;
  clock.wallMs = () => wallMs() + ms;
}

describe('a log with a delay', () => {
  it('releases each batch after the delay, whatever time its producer has given it', async () => {
    const opened = await openLog(delayed(1_000));
    const { log } = opened;
    append(opened, { timestamp: 5, count: 2 });
    await at(opened, 300);
    append(opened, { timestamp: NOW_MS + HOUR_MS });
    expect(await at(opened, 1_000)).toBe(0);
    expect(await readFrom(log, 0)).toEqual([]);
    expect(await at(opened, 1_000 + LATE_MS)).toBe(2);
    expect(await readFrom(log, 0)).toEqual([0]);
    expect(await at(opened, 1_300)).toBe(2);
    expect(await at(opened, 1_300 + LATE_MS)).toBe(3);
  });

  it('holds a due batch until it is committed', async () => {
    const opened = await openLog(delayed(100));
    opened.log.appendAsLeader(batchOf(), 0);
    expect(await at(opened, 500)).toBe(0);
    commit(opened);
    expect(await at(opened, 500 + LATE_MS)).toBe(1);
  });

  it('has one timer for all waiting batches, and none when it is idle or closed', async () => {
    const small = { segmentBytes: 2_000, indexIntervalBytes: 200 };
    const [opened, plain] = [await openLog({ ...delayed(1_000), ...small }), await openLog(small)];
    const ownTimers = async () => {
      await at(plain, opened.runtime.nowMs);
      return opened.runtime.pendingTimers - plain.runtime.pendingTimers;
    };
    for (const each of [opened, plain]) {
      for (let count = 0; count < 100; count++) {
        append(each);
        each.runtime.advance(5);
      }
      await at(each, 600);
    }
    expect(await ownTimers()).toBe(1);
    for (let nowMs = 1_000; nowMs < 1_500; nowMs += 25) {
      const dueCount = (ms: number) => Math.max(0, Math.ceil((ms - 1_000) / 5));
      const offset = await at(opened, nowMs);
      expect(offset).toBeLessThanOrEqual(dueCount(nowMs));
      expect(offset).toBeGreaterThanOrEqual(dueCount(nowMs - LATE_MS));
    }
    expect(await at(opened, 1_600)).toBe(100);
    expect(await ownTimers()).toBe(0);
    append(opened);
    await closeManager(opened);
    await closeManager(plain);
    expect(opened.runtime.pendingTimers).toBe(plain.runtime.pendingTimers);
  });

  it('keeps the times of its records over a restart', async () => {
    const before = await openLog(delayed(10_000));
    append(before);
    await at(before, 4_000);
    append(before);
    const opened = await restarted(before, 7_000);
    commit(opened);
    await opened.log.readers.readLimit!.refresh();
    expect(opened.log.upperBound('highWatermark')).toBe(1);
    expect(await at(opened, 3_000)).toBe(1);
    expect(await at(opened, 3_000 + LATE_MS)).toBe(2);
  });

  it('delays the records that take the offsets of truncated ones', async () => {
    const opened = await openLog(delayed(1_000));
    append(opened);
    append(opened);
    expect(await at(opened, 2_000)).toBe(2);
    opened.log.truncateTo(1);
    await opened.runtime.settle();
    append(opened, {}, 1);
    expect(await at(opened, 3_000)).toBe(1);
    expect(await at(opened, 3_000 + LATE_MS)).toBe(2);
  });

  it.each([-HOUR_MS, HOUR_MS])('is neither early nor late when the clock steps by %i ms', async stepMs => {
    const opened = await openLog(delayed(1_000));
    append(opened);
    await at(opened, 400);
    stepClock(opened, stepMs);
    append(opened);
    await at(opened, 800);
    stepClock(opened, -stepMs);
    append(opened);
    for (const [offset, dueMs] of [1_000, 1_400, 1_800].entries()) {
      expect(await at(opened, dueMs)).toBe(offset);
      expect(await at(opened, dueMs + LATE_MS)).toBe(offset + 1);
    }
  });

  it('gives look-ups by time only due records, and the end the epoch of the next record', async () => {
    const opened = await openLog({ ...delayed(1_000), indexIntervalBytes: 100 });
    const { log } = opened;
    for (let epoch = 0; epoch < 6; epoch++) {
      await at(opened, epoch * 100);
      append(opened, {}, epoch);
    }
    await at(opened, 1_290);
    const { LATEST, MAX_TIMESTAMP } = ListOffsetsTimestamp;
    expect(await log.fetchOffsetByTimestamp(LATEST)).toMatchObject({ offset: 3, leaderEpoch: 3 });
    expect(await log.fetchOffsetByTimestamp(MAX_TIMESTAMP)).toMatchObject({
      offset: 2,
      timestamp: NOW_MS + 200,
    });
    expect(await log.fetchOffsetByTimestamp(NOW_MS + 150)).toMatchObject({ offset: 2 });
    expect(await log.fetchOffsetByTimestamp(NOW_MS + 250)).toBeUndefined();
    expect(log.queries.legacyFetchOffsetsBefore(LATEST, 5)).toEqual([3, 0]);
    expect(await log.fetchOffsetByTimestamp(LATEST, 'logEnd')).toMatchObject({ offset: 6, leaderEpoch: 5 });
  });

  it('names an aborted transaction whose marker is not due, and holds an open one', async () => {
    const opened = await openLog(delayed(1_000), undefined, { verifiesTransactions: () => false });
    const { log } = opened;
    for (const producerId of [7, 8])
      append(opened, { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true });
    await at(opened, 900);
    log.appendAsLeader(markerOf(7, 0, false), 0, { origin: 'coordinator' });
    commit(opened);
    expect(log.upperBound('txnCommitted')).toBe(0);
    expect(await at(opened, 1_100)).toBe(2);
    expect(log.upperBound('txnCommitted')).toBe(1);
    expect(log.read(0, 1_000, 'txnCommitted', true).abortedTransactions).toEqual([
      { producerId: 7, firstOffset: 0 },
    ]);
  });

  it('does not believe the timestamp of a corrupt batch', async () => {
    const opened = await openLog(delayed(1_000));
    const { log } = opened;
    append(opened);
    const maxTimestampPosition = 35;
    log.segments.active.log.open().writeSync([Buffer.alloc(8)], maxTimestampPosition);
    expect(await at(opened, 1_000)).toBe(0);
    expect(await at(opened, 2_100)).toBe(1);
  });
});

describe('a change of the delay', () => {
  it('leaves the records visible that the topic had before, also those dated in the future', async () => {
    const opened = await openLog({ segmentBytes: 3_000, indexIntervalBytes: 200 });
    for (let count = 0; count < 60; count++) append(opened, { timestamp: NOW_MS + HOUR_MS - count });
    setDelay(opened, 1_000);
    append(opened);
    await opened.log.readers.readLimit!.refresh();
    expect(opened.log.upperBound('highWatermark')).toBe(60);
    expect(await at(opened, 1_000)).toBe(60);
    expect(await at(opened, 1_000 + LATE_MS)).toBe(61);
  });

  it('applies to the waiting records, and hides no released one', async () => {
    const opened = await openLog(delayed(1_000));
    for (const nowMs of [0, 500, 1_000]) {
      await at(opened, nowMs);
      append(opened);
    }
    await at(opened, 1_100);
    setDelay(opened, HOUR_MS);
    expect(await at(opened, 5_000)).toBe(1);
    setDelay(opened, 4_300);
    expect(await at(opened, 5_000 + LATE_MS)).toBe(2);
    let wakes = 0;
    opened.log.readers.listener = { onReadable: () => void wakes++ };
    setDelay(opened, 0);
    expect([opened.log.upperBound('highWatermark'), wakes]).toEqual([3, 1]);
  });
});

describe('waiting records', () => {
  it('outlast retention', async () => {
    const opened = await openLog({ ...delayed(1_000), retentionBytes: 1, retentionMs: 10 });
    const { log } = opened;
    for (const nowMs of [0, 500]) {
      await at(opened, nowMs);
      append(opened);
      log.roll();
    }
    await at(opened, 900);
    expect(log.deleteOldSegments()).toBe(0);
    await at(opened, 1_100);
    log.deleteOldSegments();
    expect(log.logStartOffset).toBe(1);
  });

  it('replace no visible value, and a raised delay does not hide a value that has replaced one', async () => {
    const opened = await openCompacted(delayed(10_000));
    const { log } = opened;
    const values = async () => (await readKeyed(log)).map(({ value }) => value);
    for (const [nowMs, value] of [
      [0, 'old'],
      [5_000, 'new'],
    ] as const) {
      await at(opened, nowMs);
      appendKeyed(opened, [['key', value]]);
      log.roll();
    }
    await at(opened, 14_000);
    expect([log.compaction.cleanerCheckpoint, await values()]).toEqual([1, ['old', 'new']]);
    await at(opened, 20_000);
    expect(await values()).toEqual(['new']);
    setDelay(opened, HOUR_MS);
    const next = await restarted(opened, 0);
    commit(next);
    expect(await at(next, 100)).toBe(2);
  });
});

describe('a tiered log with a delay', () => {
  const config = {
    remoteStorageEnable: true,
    localRetentionBytes: 1,
    fileDeleteDelayMs: 0,
    ...delayed(1_000),
  };

  /** Three batches, 100 ms apart and each in a segment of its own. The first two are copied. */
  async function copied() {
    const tier = new FakeTier();
    const options = { hasTier: true, remoteOf: tier.of };
    const opened = await openLog(config, undefined, options);
    for (const nowMs of [0, 100, 200]) {
      await at(opened, nowMs);
      if (nowMs > 0) opened.log.roll();
      append(opened);
    }
    await opened.runtime.settle();
    await tier.copy(opened.log);
    return { tier, options, opened };
  }

  it('copies waiting records, and keeps them on the disk', async () => {
    const { tier, opened } = await copied();
    await opened.manager.cleanupLogs();
    expect([tier.segments.length, opened.log.localLogStartOffset]).toEqual([2, 0]);
  });

  it('tells how far the copies reach while their records wait', async () => {
    const { opened } = await copied();
    const { LATEST_TIERED } = ListOffsetsTimestamp;
    expect(await opened.log.fetchOffsetByTimestamp(LATEST_TIERED)).toMatchObject({ offset: 1 });
  });

  it.each([0, 1, 6])(
    'shows the remote records from before the delay, and not the %i behind them',
    async waiting => {
      const tier = new FakeTier();
      const options = { hasTier: true, remoteOf: tier.of };
      const opened = await openLog({ ...config, ...delayed(0) }, undefined, options);
      for (let count = 0; count < 5; count++) append(opened, { timestamp: NOW_MS + HOUR_MS, count: 2 });
      setDelay(opened, 1);
      for (let count = 0; count < waiting; count++) append(opened, { count: 2 });
      opened.log.roll();
      append(opened);
      await at(opened, 100);
      await tier.copy(opened.log);
      await opened.manager.cleanupLogs();
      setDelay(opened, 5_000);
      const next = await restarted(opened, 0, options);
      commit(next);
      const end = 10 + 2 * waiting;
      expect([next.log.localLogStartOffset, await at(next, 4_000), await at(next, 5_100)]).toEqual([
        end,
        10,
        end + 1,
      ]);
    },
  );

  it('needs no tier after a start if a local record is due', async () => {
    const { tier, options, opened } = await copied();
    await at(opened, 1_150);
    await opened.manager.cleanupLogs();
    tier.isLoaded = false;
    const next = await restarted(opened, 100, options);
    commit(next);
    expect([next.log.localLogStartOffset, await at(next, LATE_MS)]).toEqual([2, 3]);
  });

  it('holds back remote records that are not due, and tells no end while the store is away', async () => {
    const { tier, options, opened } = await copied();
    await at(opened, 1_150);
    await opened.manager.cleanupLogs();
    setDelay(opened, 5_000);
    tier.beforeRequest = () => Promise.reject(new KafkaError(Errors.KAFKA_STORAGE_ERROR));
    const next = await restarted(opened, 0, options);
    commit(next);
    await expect(next.log.readers.readLimit!.refresh()).rejects.toMatchObject({
      code: Errors.OFFSET_NOT_AVAILABLE,
    });
    expect(next.log.knownVisibleEnd).toBeUndefined();
    tier.beforeRequest = () => {};
    expect(await at(next, 3_850)).toBe(0);
    expect(await readFrom(next.log, 0)).toEqual([]);
    expect(await at(next, 3_850 + LATE_MS)).toBe(1);
    expect(await readFrom(next.log, 0)).toEqual([0]);
  });
});
