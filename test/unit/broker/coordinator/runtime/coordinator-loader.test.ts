import { expect, test } from 'vitest';
import { loadShard } from '../../../../../src/broker/coordinator/runtime/coordinator-loader.ts';
import { ReplicaPartitionWriter } from '../../../../../src/broker/channels/coordinators/replica-partition-writer.ts';
import { SnapshotRegistry } from '../../../../../src/common/base/collections/snapshot-registry.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { batch, TestCluster, TOPIC } from '../../replication/replication-fixture.ts';

/** Resolves with the summary, or with the error. */
function loadFrom(cluster: TestCluster, reader: ReplicaPartitionWriter, topic = TOPIC): Promise<unknown> {
  const ignore = (): void => {};
  return loadShard(
    cluster.clock.turns.loads,
    reader,
    { serialize: () => ({ key: Buffer.alloc(0), value: null }), deserialize: () => undefined },
    {
      partition: { topic, partition: 0 },
      registry: new SnapshotRegistry(),
      shard: { replay: ignore, replayEndTransactionMarker: ignore, onLoaded: ignore, onUnloaded: ignore },
      isWanted: () => true,
      onUnreadable: ignore,
      onWait: ignore,
    },
  ).catch((error: unknown) => error);
}

/** Broker 2 is elected, and starts a load, while its disk has not finished with the second of two batches. */
async function electedWithSlowDisk() {
  const cluster = new TestCluster([1, 2]);
  await cluster.start({ replicas: [1, 2], isr: [1, 2], leader: 1 });
  const broker = cluster.broker(2);
  cluster.broker(1).append(batch());
  await cluster.run(1_000);
  const disk = Promise.withResolvers<void>();
  broker.log.checkpoints.pauseAppends(disk.promise);
  cluster.broker(1).append(batch());
  await cluster.run(1_000);
  await cluster.elect(2, [2]);
  expect([broker.log.logEndOffset, broker.log.stagedEndOffset]).toEqual([1, 2]);
  const load = loadFrom(cluster, new ReplicaPartitionWriter(broker.replicaManager));
  await cluster.run(1_000);
  const release = async () => {
    disk.resolve();
    await cluster.run(1_000);
    return await load;
  };
  return { cluster, broker, release };
}

test('a load has the batches that the broker had staged as a follower', async () => {
  const { broker, release } = await electedWithSlowDisk();
  const summary = await release();
  expect(broker.ends).toEqual([2, 2]);
  expect(summary).toMatchObject({ endOffset: 2, records: 2 });
});

test('a load that waits for staged batches fails if the broker has lost the partition by then', async () => {
  const { cluster, release } = await electedWithSlowDisk();
  await cluster.elect(1, [1]);
  expect(await release()).toMatchObject({ code: Errors.NOT_LEADER_OR_FOLLOWER });
});

test.each([
  ['__consumer_offsets', [1]],
  ['__consumer_offsets', [1, 2]],
  ['__share_group_state', [1]],
  ['__transaction_state', [1]],
])('a load of %s on the replicas %j gives up corruption only when it is told to', async (topic, replicas) => {
  const cluster = new TestCluster(replicas);
  cluster.hasTailCache = false;
  await cluster.start({ replicas });
  const broker = cluster.broker(1);
  for (let count = 0; count < 3; count++) broker.append(batch());
  await cluster.run(1_000);
  const segment = broker.log.segments.active;
  broker.disk.corrupt(segment.log.path, batch().length + 30, Buffer.from('spoilt'));
  let isTold = false;
  const replica = () => broker.partition();
  const manager = Object.assign(Object.create(broker.replicaManager), {
    partition: replica,
    partitionOrThrow: replica,
  });
  let summary: unknown;
  void loadFrom(cluster, new ReplicaPartitionWriter(manager, undefined, undefined, () => isTold), topic).then(
    result => {
      summary = result;
    },
  );
  await cluster.run(20_000);
  expect(summary).toBeUndefined();
  isTold = true;
  await cluster.run(2_000);
  expect(summary).toMatchObject({ endOffset: 3, records: 2 });
});

test('a load reads a batch again that has reached it with a wrong checksum', async () => {
  const cluster = new TestCluster([1]);
  await cluster.start({ replicas: [1] });
  const broker = cluster.broker(1);
  for (let count = 0; count < 3; count++) broker.append(batch());
  await cluster.run(1_000);
  const reader = new ReplicaPartitionWriter(broker.replicaManager);
  const read = reader.read.bind(reader);
  let reads = 0;
  reader.read = async (partition, offset, maxBytes) => {
    const bytes = Buffer.from(await read(partition, offset, maxBytes));
    if (++reads <= 3) bytes[batch().length - 2]! ^= 1;
    return bytes;
  };
  const load = loadFrom(cluster, reader);
  await cluster.run(5_000);
  expect(await load).toMatchObject({ endOffset: 3, records: 3 });
  expect(reads).toBe(4);
});
