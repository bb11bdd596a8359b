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

describe('a follower without leader epochs', () => {
  /** Broker 1 has written offset 1 alone, with this ISR. Now broker 2 leads, and cannot be reached yet. */
  async function deposed(isr: number[]): Promise<TestCluster> {
    const cluster = new TestCluster([1, 2]);
    await cluster.start({ replicas: [1, 2] });
    const former = cluster.broker(1);
    former.append(batch());
    await cluster.run(600);
    cluster.isLinked = () => false;
    await cluster.elect(1, isr);
    former.append(batch());
    await cluster.run(600);
    expect([former.log.logEndOffset, cluster.broker(2).log.logEndOffset]).toEqual([2, 1]);
    former.log.epochs.clear();
    await cluster.elect(2, [2]);
    return cluster;
  }

  it('drops its uncommitted records before it fetches (R1)', async () => {
    const cluster = await deposed([1, 2]);
    cluster.broker(2).append(batch(1, 99));
    cluster.isLinked = () => true;
    await cluster.run(2000);
    expect(cluster.contentOf(1)).toEqual(cluster.contentOf(2));
  });

  it('truncates to the end of a leader with a shorter log, after an unclean election', async () => {
    const cluster = await deposed([1]);
    expect(cluster.broker(1).ends).toEqual([2, 2]);
    // A follower that did not truncate would ask again forever, and no time would pass.
    let requests = 0;
    cluster.isLinked = () => requests++ < 100;
    await cluster.run(2000);
    expect(cluster.broker(1).ends).toEqual([1, 1]);
  });
});

describe('a follower whose last epoch the leader has never had', () => {
  it('drops the records of that epoch, also if both logs have the same length (R1)', async () => {
    const cluster = new TestCluster([1, 2]);
    await cluster.start({ replicas: [1, 2] });
    cluster.broker(1).append(batch());
    await cluster.run(600);
    cluster.isLinked = () => false;
    for (const id of [1, 2]) {
      await cluster.elect(id);
      cluster.broker(id).append(batch(1, id));
      await cluster.run(600);
    }
    await cluster.elect(1);
    expect(cluster.contentOf(2)).not.toEqual(cluster.contentOf(1));
    cluster.isLinked = () => true;
    await cluster.run(2000);
    expect(cluster.contentOf(2)).toEqual(cluster.contentOf(1));
  });
});
