import { expect, test } from 'vitest';
import { loadShard } from '../../../../../src/broker/coordinator/runtime/coordinator-loader.ts';
import { ReplicaPartitionWriter } from '../../../../../src/broker/server/broker/partition-writer.ts';
import { SnapshotRegistry } from '../../../../../src/common/base/collections/snapshot-registry.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { batch, TestCluster, TOPIC } from '../../replication/replication-fixture.ts';

/** Broker 2 is elected, and starts a load, while its disk has not finished with the second of two batches. */
async function electedWithSlowDisk() {
  const cluster = new TestCluster([1, 2], { logConfig: { durability: 'fsync' } });
  await cluster.start({ replicas: [1, 2], isr: [1, 2], leader: 1 });
  const broker = cluster.broker(2);
  cluster.broker(1).append(batch());
  await cluster.run(1_000);
  broker.disk.hangs = path => path.endsWith('.log');
  cluster.broker(1).append(batch());
  await cluster.run(1_000);
  await cluster.elect(2, [2]);
  expect([broker.log.logEndOffset, broker.log.stagedEndOffset]).toEqual([1, 2]);
  const ignore = (): void => {};
  const load = loadShard(
    cluster.clock.turns.loads,
    new ReplicaPartitionWriter(broker.replicaManager),
    { serialize: () => ({ key: Buffer.alloc(0), value: null }), deserialize: () => undefined },
    {
      partition: { topic: TOPIC, partition: 0 },
      registry: new SnapshotRegistry(),
      shard: { replay: ignore, replayEndTransactionMarker: ignore, onLoaded: ignore, onUnloaded: ignore },
      isWanted: () => true,
      onUnreadable: ignore,
      onDamage: ignore,
    },
  ).catch((error: unknown) => error);
  await cluster.run(1_000);
  const release = async () => {
    broker.disk.hangs = undefined;
    broker.disk.release();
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
