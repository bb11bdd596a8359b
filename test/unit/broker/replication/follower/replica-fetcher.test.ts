import { expect, test } from 'vitest';
import { batch, TestCluster, TOPIC } from '../replication-fixture.ts';

test('a follower whose log is replaced during a fetch still learns the high watermark', async () => {
  const cluster = new TestCluster([1, 2]);
  await cluster.start({ replicas: [1, 2] });
  const follower = cluster.broker(2);
  cluster.broker(1).append(batch());
  await cluster.clock.settle();
  const log = follower.replicaManager.partition(TOPIC, 0)!.log!;
  expect([log.logEndOffset, log.highWatermark]).toEqual([1, 0]);
  follower.replicaManager.onLogReplaced(log);
  await cluster.run(3_000);
  expect(log.highWatermark).toBe(1);
});

test('a follower doubts its connection only if the broker there refuses every partition', async () => {
  const cluster = new TestCluster([1, 2, 3]);
  const doubters = new Set<number>();
  const endPoint = cluster.endPoint.bind(cluster);
  // The address of the leader leads broker 2 to broker 3.
  cluster.endPoint = (from, leaderId, life) => ({
    ...endPoint(from, from.id === 2 ? 3 : leaderId, life),
    doubt: () => void doubters.add(from.id),
  });
  await cluster.start({ replicas: [1, 2, 3] });
  await cluster.run(1_000);
  doubters.clear();
  await cluster.run(3_000);
  expect([...doubters]).toEqual([2]);
});
