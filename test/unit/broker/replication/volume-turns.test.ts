import { expect, test } from 'vitest';
import { KIB, ManualPaging, MIB } from '../log/disk/paced-volume.ts';
import { batch, TestCluster, TOPIC, TOPIC_ID } from './replication-fixture.ts';

const REPLAYED = [0, 1, 2, 3, 4, 5, 6, 7];
const OTHER = 8;

/** Broker 1 leads partitions that have left the page cache, and a consumer has begun to replay most of them. */
async function replayingCluster(isr: readonly number[]) {
  const cluster = new TestCluster([1, 2], { logConfig: { segmentBytes: 16 * MIB, maxMessageBytes: MIB } });
  const leader = cluster.broker(1);
  const paging = new ManualPaging();
  Object.assign(leader.disk, { parallelOperations: 16, pagingAt: () => paging });
  cluster.hasTailCache = false;
  cluster.isLinked = () => false;
  await cluster.start(...REPLAYED.map(() => ({ replicas: [1] })), { replicas: [1, 2], isr });
  const write = async (partition: number, batches: number): Promise<void> => {
    for (let count = 0; count < batches; count++) leader.append(batch(1, 250 * KIB), 1, partition);
    await paging.drain(() => cluster.run(10));
  };
  for (const partition of REPLAYED) await write(partition, 4);
  await write(OTHER, 12);
  const fetch = (partitions: readonly number[], connectionId: string, replicaId = -1) => {
    const wanted = partitions.map(partition => ({ partition, fetchOffset: 0, partitionMaxBytes: 4 * MIB }));
    const topics = [{ topic: TOPIC, topicId: TOPIC_ID, partitions: wanted }];
    return leader.fetch({ replicaId, maxWaitMs: 0, maxBytes: 50 * MIB, topics }, 12, undefined, connectionId);
  };
  void fetch(REPLAYED, 'replay');
  await cluster.run(1);
  /** The order of the volume's next reads: `o` for the partition {@link OTHER}, and a dot for the replay. */
  const order = async (): Promise<string> =>
    (await paging.drain(() => cluster.run(1)))
      .map(({ path }) => (path.includes(`-${OTHER}/`) ? 'o' : '.'))
      .join('');
  return { fetch, order };
}

test('the connections of consumers take turns at the volume', async () => {
  const { fetch, order } = await replayingCluster([1]);
  void fetch([OTHER], 'second');
  expect(await order()).toMatch(/^\.{4}(\.o){6}\.+$/);
});

test('a follower that catches up takes turns with all consumers together', async () => {
  const { fetch, order } = await replayingCluster([1]);
  void fetch(REPLAYED.toReversed(), 'second');
  void fetch([OTHER], 'follower', 2);
  expect(await order()).toMatch(/^\.{4}(\.o){6}\.+$/);
});

test('a follower that producers wait for gets three turns of four', async () => {
  const { fetch, order } = await replayingCluster([1, 2]);
  void fetch([OTHER], 'follower', 2);
  expect(await order()).toMatch(/^\.{4}(\.ooo){2}\.+$/);
});
