import { describe, expect, it } from 'vitest';
import { batch, TestCluster } from '../replication-fixture.ts';

const BULK = 12;
const idempotent = (baseSequence: number) => batch(1, 10, { producerId: 7, producerEpoch: 0, baseSequence });

/** Broker 1 must cut a committed batch after an unclean election, and the reads of its replay hang. */
async function replaying(): Promise<TestCluster> {
  const cluster = new TestCluster([1, 2]);
  cluster.logConfig = { ...cluster.logConfig, segmentBytes: 64 * 1024 * 1024 };
  await cluster.start({ replicas: [1, 2] }, { replicas: [2, 1], leader: 2 });
  const former = cluster.broker(1);
  former.append(idempotent(0));
  for (let i = 1; i < BULK; i++) former.append(batch(1, 200_000));
  await cluster.run(600);
  cluster.isLinked = () => false;
  await cluster.elect(1, [1]);
  former.append(idempotent(1));
  await cluster.run(600);
  expect(former.ends).toEqual([BULK + 1, BULK + 1]);
  former.disk.hangs = path => path.includes('/t-0/');
  await cluster.elect(2, [2]);
  cluster.isLinked = () => true;
  await cluster.run(2000);
  expect([former.disk.hanging.length, former.log.logEndOffset]).toEqual([1, BULK + 1]);
  return cluster;
}

describe('a follower whose truncation waits for a replay', () => {
  it('fetches its other partitions meanwhile, and then cuts its log', async () => {
    const cluster = await replaying();
    const former = cluster.broker(1);
    cluster.broker(2).append(batch(), 1, 1);
    cluster.broker(2).append(batch(3), 1, 0);
    await cluster.run(600);
    expect(former.partition(1).log!.logEndOffset).toBe(1);
    former.disk.release();
    await cluster.run(2000);
    expect(cluster.contentOf(1).equals(cluster.contentOf(2))).toBe(true);
    expect(former.log.producerState.activeProducers.get(7)!.lastSequence).toBe(0);
  });

  it('keeps its records and producers if it becomes the leader', async () => {
    const cluster = await replaying();
    const former = cluster.broker(1);
    await cluster.elect(1, [1]);
    former.disk.release();
    await cluster.run(2000);
    expect([former.log.logEndOffset, former.log.producerState.activeProducers.get(7)!.lastSequence]).toEqual([
      BULK + 1,
      1,
    ]);
  });
});
