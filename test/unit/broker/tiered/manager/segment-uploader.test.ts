import { describe, expect, test } from 'vitest';
import { tierOf } from '../../../../../src/broker/tiered/local/log-tier.ts';
import { InvariantError } from '../../../../../src/common/base/assert.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import type { CatalogRecord } from '../../../../../src/broker/tiered/catalog/catalog-records.ts';
import { SegmentState } from '../../../../../src/broker/tiered/remote-segment.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import type { StoreFault } from '../../../../support/tier/memory-store.ts';
import { batchOf, markerOf } from '../../log/log-fixture.ts';
import { BATCH_BYTES, TieredCluster, texts } from './manager-fixture.ts';

const TIMED_OUT = new KafkaError(Errors.REQUEST_TIMED_OUT, 'the catalog does not answer');
const finishes = ([record]: readonly CatalogRecord[]): boolean =>
  record?.type === 'update' && record.state === SegmentState.COPY_FINISHED;

describe('a leader', () => {
  test('copies a segment when the log rolls, without waiting for a round, and never the active one', async () => {
    const lines = 'remote.log.manager.task.interval.ms=3600000';
    const cluster = await TieredCluster.open([1, 2], { segmentBytes: 10 * BATCH_BYTES }, { lines });
    await cluster.write(1, 25);
    await cluster.clock.settle();
    expect(cluster.finished).toEqual(['0-9', '10-19']);
    expect(cluster.managers.get(1)!.totals).toMatchObject({
      copiedSegments: 2,
      copiedBytes: 20 * BATCH_BYTES,
    });
    expect(cluster.managers.get(2)!.totals.copiedSegments).toBe(0);
    expect(cluster.status(2)).toMatchObject({ remoteSegments: 2, remoteBytes: 20 * BATCH_BYTES });
  });

  test('stops its log, and tries no further copy, if a copy breaks an invariant', async () => {
    const cluster = await TieredCluster.open([1]);
    const { log } = cluster.broker(1);
    let tries = 0;
    tierOf(log).openUpload = () => Promise.reject(new InvariantError('tier', `injected ${++tries}`));
    await cluster.write(1, 10);
    log.roll();
    await cluster.rounds(5);
    expect([log.isOffline, tries, cluster.finished]).toEqual([true, 1, []]);
  });

  test('copies no segment with an open transaction', async () => {
    const cluster = await TieredCluster.open([1]);
    const { log } = cluster.broker(1);
    await cluster.writeSegments(1);
    const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };
    log.appendAsLeader(batchOf({ ...producer, timestamp: cluster.clock.clock.wallMs() }), 0);
    await cluster.writeSegments(1);
    await cluster.rounds(2);
    expect(cluster.finished).toEqual(['0-9']);
    expect(cluster.status(1)).toMatchObject({ copyLagSegments: 1, problem: undefined });
    log.appendAsLeader(markerOf(7, 0, false), 0, { origin: 'coordinator' });
    await cluster.clock.settle();
    expect(cluster.finished).toEqual(['0-9', '10-20']);
  });

  test('waits for remote.copy.lag.ms or remote.copy.lag.bytes, but not for a timestamp of the future', async () => {
    const cluster = await TieredCluster.open([1], {
      remoteCopyLagMs: 2_000,
      remoteCopyLagBytes: 20 * BATCH_BYTES,
    });
    await cluster.writeSegments(3);
    await cluster.rounds(2);
    expect(cluster.finished).toEqual(['0-9']);
    await cluster.run(2_000);
    expect(cluster.finished).toHaveLength(3);
    await cluster.write(1, 10, { timestamp: cluster.clock.clock.wallMs() + 3_600_000 });
    cluster.broker(1).log.roll();
    await cluster.rounds(1);
    expect(cluster.finished).toHaveLength(4);
  });

  test('takes a lag of -1 from the local retention', async () => {
    const lag = { remoteCopyLagMs: -1, remoteCopyLagBytes: -1 };
    const cluster = await TieredCluster.open([1], { ...lag, localRetentionMs: 1_000 });
    await cluster.writeSegments(1);
    await cluster.run(900);
    expect(cluster.finished).toEqual([]);
    await cluster.rounds(3);
    expect(cluster.finished).toEqual(['0-9']);
    expect(cluster.broker(1).log.localLogStartOffset).toBe(10);
  });

  test('keeps to the copy quota, and follows a change of it', async () => {
    const lines = `remote.log.manager.copy.max.bytes.per.second=${10 * BATCH_BYTES}`;
    const cluster = await TieredCluster.open([1], {}, { lines });
    await cluster.writeSegments(12);
    await cluster.run(2_500);
    // One window of the quota and one piece pass at once.
    expect(cluster.finished).toHaveLength(4);
    expect(cluster.managers.get(1)!.totals.copyThrottledMs).toBeGreaterThan(2_000);
    cluster.config = brokerConfig();
    await cluster.run(600);
    expect(cluster.finished).toHaveLength(12);
  });

  test('ends an upload that waits for the quota when it stops, and keeps no timer', async () => {
    const cluster = await TieredCluster.open(
      [1],
      {},
      { lines: 'remote.log.manager.copy.max.bytes.per.second=1' },
    );
    await cluster.writeSegments(2);
    await cluster.rounds(1);
    const timers = cluster.clock.pendingTimers;
    cluster.stopManager(1);
    await cluster.clock.settle();
    expect(timers - cluster.clock.pendingTimers).toBe(2);
    expect(cluster.finished).toEqual(['0-9']);
    expect(cluster.lines.messages('warn')).toEqual([]);
  });

  test('uploads no more segments at a time than the pool size, and gives each partition its turn', async () => {
    const partitions = Array.from({ length: 5 }, () => ({ replicas: [1] }));
    const lines = 'remote.log.manager.copier.thread.pool.size=2';
    const cluster = await TieredCluster.open([1], { segmentBytes: BATCH_BYTES }, { lines, partitions });
    const release = cluster.bucket.hold();
    for (let i = 0; i < 15; i++) cluster.broker(1).append(batchOf({ valueBytes: 100 }), 1, i % 5);
    await cluster.rounds(2);
    expect(cluster.bucket.count('put')).toBe(2);
    release();
    await cluster.rounds(1);
    const order = cluster.catalog.records
      .filter(({ type }) => type === 'segment')
      .map(each => each.partition.partition);
    expect(order).toHaveLength(10);
    expect(new Set(order.slice(0, 5)).size).toBe(5);
  });

  test('has one timer and makes no request for idle partitions', async () => {
    const partitions = Array.from({ length: 300 }, () => ({ replicas: [1] }));
    const cluster = await TieredCluster.open([1], {}, { partitions });
    let catchUps = 0;
    cluster.catalog.catchUp = async () => void catchUps++;
    await cluster.rounds(2);
    const timers = cluster.clock.pendingTimers;
    cluster.stopManager(1);
    expect([timers - cluster.clock.pendingTimers, catchUps, cluster.bucket.count()]).toEqual([1, 0, 0]);
  });

  test('copies nothing while the store is read-only, and says so', async () => {
    const cluster = await TieredCluster.open([1]);
    cluster.isReadOnly = true;
    await cluster.writeSegments(1);
    await cluster.rounds(2);
    expect(cluster.catalog.records).toEqual([]);
    expect(cluster.status(1).problem).toContain('has not taken it over');
    cluster.isReadOnly = false;
    await cluster.rounds(1);
    expect(cluster.finished).toEqual(['0-9']);
  });
});

describe('an attempt that does not finish', () => {
  test('does not count as size while uploads fail for long, and is removed', async () => {
    const cluster = await TieredCluster.open([1], { retentionBytes: 45 * BATCH_BYTES });
    await cluster.writeSegments(2);
    await cluster.rounds(1);
    const faults: Record<string, StoreFault> = { put: { loseAnswer: true }, remove: { fail: 'unavailable' } };
    cluster.bucket.fault = ({ operation }) => faults[operation];
    await cluster.writeSegments(2);
    await cluster.run(6_000);
    expect(cluster.segments.length).toBeGreaterThan(6);
    expect(cluster.broker(1).log.logStartOffset).toBe(0);
    expect(cluster.status(1)).toMatchObject({
      remoteSegments: 2,
      copyLagSegments: 2,
      copyLagBytes: 20 * BATCH_BYTES,
    });
    expect(cluster.status(1).problem).toMatch(/^A segment cannot be copied.*memory:\/\/bucket/);
    expect(cluster.lines.messages('warn')).toHaveLength(2);
    cluster.bucket.fault = () => undefined;
    await cluster.run(3_000);
    expect(cluster.segments).toHaveLength(4);
    expect(cluster.finished).toEqual(['0-9', '10-19', '20-29', '30-39']);
    expect(cluster.orphans).toEqual([]);
    expect(cluster.status(1).problem).toBeUndefined();
  });

  test('is repeated for one partition at a time while the store is away', async () => {
    const partitions = Array.from({ length: 50 }, () => ({ replicas: [1] }));
    const cluster = await TieredCluster.open([1], { segmentBytes: BATCH_BYTES }, { partitions });
    cluster.bucket.fault = () => ({ fail: 'unavailable' });
    for (let i = 0; i < 100; i++) cluster.broker(1).append(batchOf({ valueBytes: 100 }), 1, i % 50);
    await cluster.run(5_000);
    expect(cluster.bucket.count('put')).toBeLessThan(20);
    cluster.bucket.fault = () => undefined;
    await cluster.run(2_500);
    expect(cluster.managers.get(1)!.totals.copiedSegments).toBe(50);
  });

  test.each(['beforeWrite', 'afterWrite'] as const)(
    'is not uploaded again or deleted if COPY_FINISHED is in doubt (%s)',
    async hook => {
      const cluster = await TieredCluster.open([1], { localRetentionMs: 0 });
      cluster.catalog[hook] = records => {
        if (finishes(records)) throw TIMED_OUT;
      };
      await cluster.writeSegments(1);
      await cluster.rounds(6);
      cluster.catalog[hook] = undefined;
      await cluster.run(1_500);
      expect(cluster.finished).toEqual(['0-9']);
      expect([cluster.bucket.count('put'), cluster.bucket.count('remove')]).toEqual([3, 0]);
      expect(await cluster.consume(1)).toEqual(texts(0, 10));
    },
  );

  test('of a dead leader is removed by the next one, after its own copy and a pause', async () => {
    const cluster = await TieredCluster.open([1, 2]);
    const release = cluster.bucket.hold(({ key }) => key.endsWith('manifest'));
    await cluster.writeSegments(1, [1, 2]);
    await cluster.rounds(1);
    await cluster.kill(1);
    release();
    await cluster.elect(2, [2]);
    await cluster.rounds(2);
    expect(cluster.segments.map(({ state }) => state)).toEqual([
      SegmentState.COPY_STARTED,
      SegmentState.COPY_FINISHED,
    ]);
    await cluster.rounds(5);
    expect(cluster.segments).toHaveLength(1);
    expect(cluster.orphans).toEqual([]);
  });

  test('of a dead leader stays while its COPY_FINISHED may arrive and nothing else has its records', async () => {
    const cluster = await TieredCluster.open([1, 2], { localRetentionMs: 0 });
    let arrive = (): void => {};
    cluster.catalog.beforeWrite = records =>
      finishes(records) ? new Promise(resolve => (arrive = resolve)) : undefined;
    await cluster.writeSegments(1, [1, 2]);
    await cluster.rounds(1);
    await cluster.kill(1);
    cluster.configure({ remoteCopyLagMs: 3_600_000, remoteCopyLagBytes: 1_000_000 });
    await cluster.elect(2, [2]);
    await cluster.rounds(10);
    arrive();
    await cluster.rounds(2);
    expect(cluster.broker(2).log.localLogStartOffset).toBe(10);
    expect(await cluster.consume(2)).toEqual(texts(0, 10));
  });

  test('leaves no object if a deposed leader ends its upload after the next one has removed it', async () => {
    const cluster = await TieredCluster.open([1, 2]);
    const release = cluster.bucket.hold(({ key }) => key.endsWith('manifest'));
    await cluster.writeSegments(1, [1, 2]);
    await cluster.rounds(1);
    cluster.bucket.fault = () => undefined;
    cluster.reachable = id => id === 2;
    await cluster.elect(2, [2]);
    await cluster.rounds(7);
    expect(cluster.segments).toHaveLength(1);
    release();
    await cluster.rounds(1);
    expect(cluster.finished).toEqual(['0-9']);
    expect(cluster.orphans).toEqual([]);
  });
});

test('a topic that once was compacted is copied and read across its holes and empty segments', async () => {
  const cluster = await TieredCluster.open([1], { remoteStorageEnable: false, localRetentionMs: 0 });
  const { log } = cluster.broker(1);
  const timestamp = cluster.clock.clock.wallMs();
  for (const [offset, rollAt] of [[3, 10], [undefined, 20], [24], [27, 30], [39, 40]]) {
    if (offset !== undefined) {
      const batch = batchOf({ text: `r${offset}`, timestamp, baseOffset: offset, partitionLeaderEpoch: 0 });
      log.appendAsFollower(batch);
    }
    await cluster.clock.settle();
    if (rollAt !== undefined) log.roll(rollAt);
  }
  await cluster.write(1, 1);
  cluster.configure({ remoteStorageEnable: true });
  await cluster.rounds(4);
  expect(log.localLogStartOffset).toBe(41);
  expect(cluster.status(1)).toMatchObject({ copyLagSegments: 0, problem: undefined });
  expect(await cluster.consume(1)).toEqual(['r3', 'r24', 'r27', 'r39', 'r40']);
  expect((await cluster.fetchAt(1, 12)).texts[0]).toBe('r24');
});

test('a store that is slower than a fetch waits serves a later fetch, with one download and no log line', async () => {
  const cluster = await TieredCluster.open([1], { localRetentionBytes: 1 });
  await cluster.writeSegments(1);
  await cluster.write(1, 1);
  await cluster.rounds(2);
  const [requests, lines] = [cluster.bucket.count(), cluster.lines.entries.length];
  cluster.bucket.fault = () => ({ delayMs: 1_200 });
  expect(await cluster.fetchAt(1, 0)).toMatchObject({ errorCode: Errors.NONE, texts: [] });
  const beforeMs = cluster.clock.nowMs;
  expect((await cluster.fetchAt(1, 10)).texts).toEqual(['r10']);
  expect(cluster.clock.nowMs).toBe(beforeMs);
  expect(await cluster.consume(1)).toEqual(texts(0, 11));
  const reads = cluster.bucket.requests.slice(requests).filter(({ key }) => key.endsWith('.log'));
  expect(reads).toHaveLength(1);
  expect(cluster.lines.entries.slice(lines)).toEqual([]);
});
