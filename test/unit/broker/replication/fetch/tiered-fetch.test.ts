import { describe, expect, it } from 'vitest';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import type { FetchRequest, FetchResponse } from '../../../../../src/common/protocol/messages/01-fetch.ts';
import type { Input } from '../../../../../src/common/protocol/schema.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { ReplicaShareLogs } from '../../../../../src/broker/share-delivery/replica-share-logs.ts';
import { AcknowledgeType } from '../../../../../src/broker/share-delivery/record-state.ts';
import { NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { markerOf } from '../../log/log-fixture.ts';
import { recordsOf, ShareWorld } from '../../share-delivery/share-harness.ts';
import { TOPIC, TOPIC_ID } from '../replication-fixture.ts';
import { offloadedPartitions, RECORD_BYTES, TieredCluster } from '../tier-fixture.ts';

const MIB = 1024 * 1024;

/** Sends a fetch with an offset for each partition. `answer` is set when it has come. */
async function begin(
  cluster: TieredCluster,
  offsets: readonly number[],
  fields: Input<typeof FetchRequest> = {},
  version?: number,
) {
  const partitions = offsets.map((fetchOffset, partition) => ({
    partition,
    fetchOffset,
    partitionMaxBytes: MIB,
  }));
  const topics = [{ topic: TOPIC, topicId: TOPIC_ID, partitions }];
  const fetch: { answer?: FetchResponse | undefined } = {};
  void cluster
    .broker(1)
    .fetch({ maxWaitMs: 100, minBytes: 1, maxBytes: MIB, sessionEpoch: -1, topics, ...fields }, version)
    .then(answer => {
      fetch.answer = answer;
    });
  await cluster.clock.settle();
  return fetch;
}

/** For each partition of an answer: its error code, or the base offsets of its batches. */
function contentOf({ answer }: { answer?: FetchResponse | undefined }) {
  return answer?.responses
    .flatMap(({ partitions }) => partitions)
    .map(({ errorCode, records }) => errorCode || Array.from(batchesOf(records!), batch => batch.baseOffset));
}

describe('a fetch of remote offsets', () => {
  it.each([0, 100, 10_000])(
    'waits remote.fetch.max.wait.ms for the store, with max.wait.ms=%i',
    async maxWaitMs => {
      const cluster = await offloadedPartitions(1, 'remote.fetch.max.wait.ms=300');
      const release = cluster.holdStore();
      const first = await begin(cluster, [1], { maxWaitMs });
      await cluster.clock.pass(299);
      expect(first.answer).toBeUndefined();
      await cluster.clock.pass(1);
      expect(contentOf(first)).toEqual([[]]);

      const second = await begin(cluster, [1], { maxWaitMs, minBytes: MIB });
      await cluster.clock.pass(200);
      release();
      await cluster.clock.settle();
      expect(contentOf(second)).toEqual([[1, 2]]);
      expect(cluster.tier.reads).toHaveLength(1);
    },
  );

  it('gets its records in a session that does not name the partition again', async () => {
    const cluster = await offloadedPartitions(1);
    const release = cluster.holdStore();
    const first = await begin(cluster, [0], { sessionEpoch: 0 });
    await cluster.clock.pass(500);
    const second = await begin(cluster, [], { sessionId: first.answer!.sessionId, sessionEpoch: 1 });
    release();
    await cluster.clock.settle();
    expect(contentOf(second)).toEqual([[0, 1, 2]]);
  });

  it('does not delay local partitions, and is not starved by them', async () => {
    const cluster = await offloadedPartitions(2);
    const release = cluster.holdStore();
    expect(contentOf(await begin(cluster, [0, 3]))).toEqual([[], [3]]);
    const waiting = await begin(cluster, [0, 4], { maxWaitMs: 0 });
    await cluster.write(1);
    expect(contentOf(waiting)).toEqual([[], [4]]);
    release();
    await cluster.clock.settle();
    expect(contentOf(await begin(cluster, [0, 4]))).toEqual([[0, 1, 2], [4]]);
  });

  it('gives each partition its turn within fetch.max.bytes, beside one that hangs', async () => {
    const cluster = await offloadedPartitions(5);
    cluster.holdStore(partition => partition === 0);
    const maxBytes = 1.5 * RECORD_BYTES;
    const served: number[] = [];
    let fetch = await begin(cluster, [0, 0, 0, 0, 0], { maxBytes, sessionEpoch: 0 });
    const { sessionId } = fetch.answer!;
    for (let sessionEpoch = 1; served.length < 9; sessionEpoch++) {
      const full = fetch
        .answer!.responses.flatMap(each => each.partitions)
        .filter(each => each.records!.length > 0);
      expect(full.map(({ records }) => records!.length <= maxBytes)).toEqual([true]);
      const partition = full[0]!.partitionIndex;
      served.push(partition);
      const fetchOffset = served.filter(each => each === partition).length;
      const topics = [
        { topicId: TOPIC_ID, partitions: [{ partition, fetchOffset, partitionMaxBytes: MIB }] },
      ];
      fetch = await begin(cluster, [], { maxBytes, sessionId, sessionEpoch, topics });
    }
    // The fetch that opens the session does not change the order, so the first partition has one turn more.
    expect(served.sort()).toEqual([1, 1, 1, 2, 2, 3, 3, 4, 4]);
  });

  it('holds at most 64 MiB for downloads, and starts the others when there is room', async () => {
    const cluster = await offloadedPartitions(6);
    const release = cluster.holdStore();
    const logs = cluster.partitions.map((_, partition) => cluster.broker(1).partition(partition).log!);
    const readAll = () => logs.map(log => log.read(0, 100 * MIB, 'highWatermark', true));
    readAll();
    expect(cluster.tier.reads.map(({ maxBytes }) => maxBytes / MIB)).toEqual([16, 16, 16, 16]);
    release();
    await cluster.clock.settle();
    readAll();
    await cluster.clock.settle();
    expect(readAll().map(({ slices }) => slices.length)).toEqual([3, 3, 3, 3, 3, 3]);
  });

  it('gives a large read less, if only a small one has room', async () => {
    const cluster = await offloadedPartitions(6);
    cluster.holdStore();
    for (const [partition, mib] of [16, 16, 16, 15, 16, 16].entries())
      cluster
        .broker(1)
        .partition(partition)
        .log!.read(0, mib * MIB, 'highWatermark', true);
    expect(cluster.tier.reads.map(({ maxBytes }) => maxBytes / MIB)).toEqual([16, 16, 16, 15, 1]);
  });

  it('has at most 16 MiB on their way to one connection, and leaves room for other readers', async () => {
    const cluster = await offloadedPartitions(18);
    cluster.holdStore();
    await begin(cluster, Array(18).fill(0));
    expect(cluster.tier.reads).toHaveLength(16);
    cluster.broker(1).partition(17).log!.read(0, MIB, 'highWatermark', true, 'another connection');
    expect(cluster.tier.reads.slice(15).map(({ aheadBytesMax }) => aheadBytesMax)).toEqual([
      MIB / 16,
      16 * MIB,
    ]);
  });

  it('serves the rest of a download later, without the aborted transactions that have ended before it', async () => {
    const cluster = new TieredCluster([1]);
    await cluster.start({ replicas: [1] });
    for (const [baseSequence, commits] of [false, true, false].entries()) {
      await cluster.write(0, { producerId: 7, producerEpoch: 0, baseSequence, isTransactional: true });
      cluster.broker(1).log.appendAsLeader(markerOf(7, 0, commits), 0, { origin: 'coordinator' });
    }
    await cluster.write();
    await cluster.offload();
    const read = (offset: number, maxBytes: number) => {
      const { slices, abortedTransactions } = cluster
        .broker(1)
        .log.read(offset, maxBytes, 'txnCommitted', true);
      const batches = slices.flatMap(slice => [...batchesOf(slice.load() as Buffer)]);
      return [batches.map(each => each.baseOffset), abortedTransactions?.map(each => each.firstOffset)];
    };
    read(0, MIB);
    await cluster.clock.settle();
    expect(read(0, 1)).toEqual([[0], [0, 4]]);
    expect(read(1, 1)).toEqual([[1], [0, 4]]);
    expect(read(2, MIB)).toEqual([[2, 3, 4, 5], [4]]);
    expect(cluster.tier.reads).toHaveLength(1);
  });

  it.each([
    ['the catalog is not loaded', Errors.REPLICA_NOT_AVAILABLE],
    ['the store fails', Errors.KAFKA_STORAGE_ERROR],
  ])('reports only after a pause that %s', async (_name, code) => {
    const cluster = await offloadedPartitions(1);
    cluster.tier.isLoaded = code !== Errors.REPLICA_NOT_AVAILABLE;
    cluster.tier.beforeRequest = () => Promise.reject(new KafkaError(code));
    for (let attempt = 0; attempt < 2; attempt++) {
      const fetch = await begin(cluster, [0], { maxWaitMs: 0 });
      await cluster.clock.pass(399);
      expect(fetch.answer).toBeUndefined();
      await cluster.clock.pass(1);
      expect(contentOf(fetch)).toEqual([code]);
    }
  });

  it('gets nothing over the quota, and goes on within the same wait when the quota allows it', async () => {
    const cluster = await offloadedPartitions(1);
    cluster.tier.mayRead = false;
    const fetch = await begin(cluster, [0]);
    await cluster.clock.pass(250);
    expect(cluster.tier.reads).toEqual([]);
    cluster.tier.mayRead = true;
    await cluster.clock.pass(100);
    expect(contentOf(fetch)).toEqual([[0, 1, 2]]);
  });

  it('continues at the local start after a gap in the tier', async () => {
    const cluster = await offloadedPartitions(1);
    cluster.tier.segments.splice(1);
    expect(contentOf(await begin(cluster, [1]))).toEqual([[3]]);
  });

  it('names aborted transactions for read_committed, and skips their markers for old clients', async () => {
    const cluster = new TieredCluster([1]);
    await cluster.start({ replicas: [1] });
    await cluster.write(0, { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true });
    cluster.broker(1).log.appendAsLeader(markerOf(7, 0, false), 0, { origin: 'coordinator' });
    for (let offset = 2; offset < 4; offset++) await cluster.write();
    await cluster.offload();
    const { answer } = await begin(cluster, [0], { isolationLevel: 1 });
    expect(answer!.responses[0]!.partitions[0]!.abortedTransactions).toEqual([
      { producerId: 7, firstOffset: 0 },
    ]);
    const old = (await begin(cluster, [1], {}, 3)).answer!.responses[0]!.partitions[0]!.records!;
    expect([old.readBigInt64BE(0), old[16]]).toEqual([2n, 1]);
  });
});

describe('ListOffsets of a tiered partition', () => {
  function list(cluster: TieredCluster, timestamp: number, timeoutMs = 0) {
    const partitions = cluster.partitions.map((_, partitionIndex) => ({ partitionIndex, timestamp }));
    return cluster
      .broker(1)
      .listOffsets({ replicaId: -1, timeoutMs, topics: [{ name: TOPIC, partitions }] })
      .then(({ topics }) =>
        topics[0]!.partitions.map(({ errorCode, offset }) => (errorCode ? { errorCode } : offset)),
      );
  }

  it('knows both starts, the end of the tier, and remote records by time', async () => {
    const cluster = new TieredCluster([1]);
    await cluster.start({ replicas: [1] });
    for (const afterMs of [10, 50, 20, 30]) await cluster.write(0, { timestamp: NOW_MS + afterMs });
    const special = async () => (await Promise.all([-2, -4, -5, -6].map(each => list(cluster, each)))).flat();
    expect(await special()).toEqual([0, 0, -1, 0]);
    await cluster.offload();
    expect(await special()).toEqual([0, 3, 2, 3]);
    const targets = [-3, NOW_MS, NOW_MS + 25, NOW_MS + 51];
    expect((await Promise.all(targets.map(each => list(cluster, each)))).flat()).toEqual([1, 0, 1, -1]);
    await cluster.write(0, { timestamp: NOW_MS + 60 });
    expect([await list(cluster, -3), await list(cluster, NOW_MS + 51)]).toEqual([[4], [4]]);
    cluster.tier.isLoaded = false;
    const unknown = { errorCode: Errors.REPLICA_NOT_AVAILABLE };
    expect([...(await special()), ...(await list(cluster, NOW_MS))]).toEqual([0, 3, unknown, -1, unknown]);
  });

  it.each([
    [0, 2_000],
    [700, 700],
  ])('with a timeout of %i ms ends after %i ms, for all partitions at once', async (timeoutMs, afterMs) => {
    const cluster = await offloadedPartitions(3, 'remote.list.offsets.request.timeout.ms=2000');
    cluster.holdStore(partition => partition < 2);
    let answer: unknown;
    void list(cluster, NOW_MS, timeoutMs).then(found => {
      answer = found;
    });
    await cluster.clock.pass(afterMs - 1);
    expect([answer, await list(cluster, -1)]).toEqual([undefined, [4, 4, 4]]);
    await cluster.clock.pass(1);
    expect(answer).toEqual([
      { errorCode: Errors.REQUEST_TIMED_OUT },
      { errorCode: Errors.REQUEST_TIMED_OUT },
      0,
    ]);
  });

  it('ends when the leadership moves', async () => {
    const cluster = await offloadedPartitions(1);
    cluster.holdStore();
    const answer = list(cluster, NOW_MS);
    await cluster.clock.settle();
    await cluster.elect(-1);
    expect(await answer).toEqual([{ errorCode: Errors.NOT_LEADER_OR_FOLLOWER }]);
  });
});

describe('a share group on a tiered partition', () => {
  async function shared() {
    const cluster = await offloadedPartitions(1);
    const world = new ShareWorld(cluster.clock, new ReplicaShareLogs(cluster.broker(1).replicaManager));
    return { cluster, world, member: world.member('ann') };
  }
  const offsetsOf = (records: readonly string[]) => records.map(record => Number.parseInt(record, 10));

  it('does not wait for a slow store beyond its own limit, and gets the records later', async () => {
    const { cluster, member } = await shared();
    const release = cluster.holdStore();
    const first = member.begin();
    await cluster.clock.pass(500);
    expect(first.result).toEqual([]);
    const second = member.begin({ minBytes: MIB });
    release();
    await cluster.clock.settle();
    expect(offsetsOf(recordsOf(second.result!))).toEqual([0, 1, 2]);
    expect(offsetsOf(await member.fetch())).toEqual([3]);
  });

  it('starts at a time in the tier, and copies a dead letter from there', async () => {
    const { cluster, world, member } = await shared();
    await cluster.clock.pass(1_002);
    world.config.set('share.auto.offset.reset', 'by_duration:PT1S');
    world.config.set('errors.deadletterqueue.topic.name', 'dlq.t');
    world.config.set('errors.deadletterqueue.copy.record.enable', 'true');
    world.deadLetters.topics.set('dlq.t', { partitionCount: 1, isEnabled: true, maxMessageBytes: MIB });
    expect(offsetsOf(await member.fetch())).toEqual([2]);
    await member.acknowledge(AcknowledgeType.REJECT, 2);
    await cluster.clock.settle();
    expect(world.deadLetters.records.map(({ value }) => value?.length)).toEqual([RECORD_BYTES]);
  });
});
