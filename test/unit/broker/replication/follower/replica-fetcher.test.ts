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
