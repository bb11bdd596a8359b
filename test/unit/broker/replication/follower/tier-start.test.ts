import { describe, expect, it } from 'vitest';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf } from '../../log/log-fixture.ts';
import { type TestBroker, TOPIC, TOPIC_ID } from '../replication-fixture.ts';
import { TieredCluster } from '../tier-fixture.ts';

const PRODUCER = { producerId: 7, producerEpoch: 0 };

/**
 * Broker 1 leads, and broker 2 cannot reach it. Offsets 0 and 1 are of epoch 0 and of producer 7. Offset 2 is of epoch
 * 2, and 3 and 4 are of epoch 4. The epochs 1 and 3 have no records. Nothing is copied yet.
 */
async function leaderAhead(
  options: ConstructorParameters<typeof TieredCluster>[1] = {},
): Promise<TieredCluster> {
  const cluster = new TieredCluster([1, 2], options);
  cluster.isLinked = () => false;
  await cluster.start({ replicas: [1, 2], isr: [1] });
  for (const baseSequence of [0, 1]) await cluster.write(0, { ...PRODUCER, baseSequence });
  for (const count of [1, 2]) {
    await cluster.elect(1);
    await cluster.elect(1);
    for (let record = 0; record < count; record++) await cluster.write();
  }
  return cluster;
}

async function link(cluster: TieredCluster): Promise<void> {
  cluster.isLinked = () => true;
  await cluster.run(1_500);
}

function offsetsOf({ log }: TestBroker) {
  return [log.logStartOffset, log.localLogStartOffset, log.logEndOffset];
}

describe('a follower that lacks records which are only in the tier', () => {
  it('is told so, with the offsets that a follower of Apache Kafka needs', async () => {
    const cluster = await leaderAhead();
    await cluster.offload();
    cluster.broker(1).log.maybeIncrementLogStartOffset(1, 'DeleteRecords');
    const fetchAt = async (fetchOffset: number) => {
      const topics = [
        { topicId: TOPIC_ID, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 10_000 }] },
      ];
      const answer = await cluster
        .broker(1)
        .fetch({ replicaState: { replicaId: 2 }, sessionEpoch: -1, topics });
      return answer!.responses[0]!.partitions[0]!;
    };
    const moved = { errorCode: Errors.OFFSET_MOVED_TO_TIERED_STORAGE, highWatermark: 5, logStartOffset: 1 };
    expect(await fetchAt(3)).toMatchObject(moved);
    expect((await fetchAt(0)).errorCode).toBe(Errors.OFFSET_OUT_OF_RANGE);
    expect(cluster.tier.reads).toEqual([]);
  });

  it.each([
    [0, 2],
    [0, 3],
    [0, 4],
    [1, 3],
  ])(
    'with the log start %i starts at the local start %i, and as leader knows old producers',
    async (start, localStart) => {
      const cluster = await leaderAhead();
      const [leader, follower] = [cluster.broker(1), cluster.broker(2)];
      await cluster.tier.copy(leader.log, localStart);
      await leader.logManager.cleanupTieredLog(leader.log);
      leader.log.maybeIncrementLogStartOffset(start, 'DeleteRecords');
      await link(cluster);
      expect(offsetsOf(follower)).toEqual([start, localStart, 5]);
      expect(follower.log.epochEntries).toEqual(leader.log.epochEntries);
      expect(cluster.partitions[0]!.isr).toEqual([1, 2]);
      cluster.expectSameLogs(1, 2);

      await follower.crash();
      await follower.start();
      await cluster.elect(2, [2]);
      const repeated = follower.append(batchOf({ ...PRODUCER, baseSequence: 1, timestamp: NOW_MS }));
      await cluster.clock.settle();
      expect(repeated.result).toMatchObject({ errorCode: Errors.NONE, baseOffset: 1 });
      expect(offsetsOf(follower)).toEqual([start, localStart, 5]);
    },
  );

  it.each([
    [false, 2],
    [true, 4],
  ])('with follower.fetch.last.tiered.offset.enable=%s starts at %i', async (isEnabled, localStart) => {
    const cluster = await leaderAhead({ lines: `follower.fetch.last.tiered.offset.enable=${isEnabled}` });
    const leader = cluster.broker(1);
    await cluster.tier.copy(leader.log, 2);
    await leader.logManager.cleanupTieredLog(leader.log);
    await cluster.tier.copy(leader.log);
    await link(cluster);
    expect(offsetsOf(cluster.broker(2))).toEqual([0, localStart, 5]);
  });

  it('keeps its log while the store fails or hangs, and other partitions are fetched meanwhile', async () => {
    const cluster = await leaderAhead();
    cluster.partitions = [cluster.partitions[0]!, cluster.partitions[0]!];
    await cluster.publish();
    await cluster.offload();
    cluster.tier.beforeRequest = () => Promise.reject(new KafkaError(Errors.KAFKA_STORAGE_ERROR));
    await link(cluster);
    expect(cluster.fetches).toBeLessThan(20);
    const release = cluster.holdStore();
    await cluster.run(1_500);
    await cluster.write(1);
    const follower = cluster.broker(2);
    expect([follower.log.logEndOffset, follower.partition(1).log!.logEndOffset]).toEqual([0, 1]);
    release();
    await cluster.run(600);
    expect(offsetsOf(follower)).toEqual([0, 4, 5]);
  });

  it('leaves its log alone if it was elected while it waited for the store', async () => {
    const cluster = await leaderAhead();
    await cluster.offload();
    const release = cluster.holdStore();
    await link(cluster);
    await cluster.elect(2, [2]);
    await cluster.write();
    release();
    await cluster.clock.settle();
    expect(offsetsOf(cluster.broker(2))).toEqual([0, 0, 1]);
  });

  it('deletes its own copies, and then serves consumers from the tier', async () => {
    const cluster = await leaderAhead();
    await link(cluster);
    const follower = cluster.broker(2);
    follower.log.roll();
    await cluster.write();
    await cluster.run(600);
    await cluster.offload();
    await follower.logManager.cleanupTieredLog(follower.log);
    expect(offsetsOf(follower)).toEqual([0, 5, 6]);
    const topics = [
      { topicId: TOPIC_ID, partitions: [{ partition: 0, fetchOffset: 3, partitionMaxBytes: 10_000 }] },
    ];
    const answer = follower.fetch({ rackId: 'a', maxBytes: 10_000, sessionEpoch: -1, topics });
    await cluster.clock.settle();
    const { records } = (await answer)!.responses[0]!.partitions[0]!;
    expect(Array.from(batchesOf(records!), batch => batch.baseOffset)).toEqual([3, 4]);
  });
});

describe('a follower that has diverged from an idle leader', () => {
  it('learns the log start after its truncation', async () => {
    const cluster = await leaderAhead();
    await link(cluster);
    cluster.isLinked = () => false;
    await cluster.elect(2);
    cluster.broker(1).log.maybeIncrementLogStartOffset(2, 'retention.bytes');
    await cluster.elect(1);
    await link(cluster);
    await cluster.run(600);
    expect(cluster.broker(1).partition().replica(2)!.logStartOffset).toBe(2);
  });
});

describe('a follower whose tier is switched off', () => {
  it('tells an idle leader its new log start, also if it has moved it first', async () => {
    const cluster = await leaderAhead();
    await cluster.offload();
    await link(cluster);
    for (const id of [2, 1]) {
      cluster
        .broker(id)
        .log.updateConfig({ ...cluster.logConfig, remoteStorageEnable: false, remoteDeleteOnDisable: true });
      await cluster.run(600);
    }
    expect(cluster.broker(1).partition().replica(2)!.logStartOffset).toBe(4);
  });
});

describe('a tiered replica that moves to another log directory', () => {
  it('keeps its start, epochs and producers, and copying goes on', async () => {
    const cluster = await leaderAhead({ logDirs: ['/a', '/b'] });
    await cluster.offload();
    const broker = cluster.broker(1);
    const epochs = [...broker.log.epochEntries];
    broker.replicaManager.alterReplicaLogDir({ topic: TOPIC, partition: 0 }, '/b');
    await cluster.run(200);
    await broker.crash();
    await broker.start();
    await cluster.elect(1);
    expect([broker.log.logDirectory, ...offsetsOf(broker)]).toEqual(['/b', 0, 4, 5]);
    expect(broker.log.epochEntries.slice(0, -1)).toEqual(epochs);
    expect(broker.log.producerState.activeProducers.get(7)?.lastSequence).toBe(1);
    expect(cluster.tier.reads).toEqual([]);
    await cluster.write();
    await cluster.offload();
    expect(offsetsOf(broker)).toEqual([0, 5, 6]);
  });
});
