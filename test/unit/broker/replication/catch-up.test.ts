import { describe, expect, it } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { batch, TestCluster } from './replication-fixture.ts';

const [BACKLOG, LIVE] = [0, 1];
const BATCHES = 20;

/** Broker 2 follows broker 1, and gets one batch of a partition in each answer. */
async function clusterOf(isr: readonly number[], liveIsr: readonly number[] = [1, 2]) {
  const cluster = new TestCluster([1, 2], { lines: 'replica.fetch.max.bytes=1500' });
  const [leader, follower] = [cluster.broker(1), cluster.broker(2)];
  const requests: { partitions: number[]; sessionEpoch: number | undefined }[] = [];
  cluster.holdsFetch = ({ topics = [], sessionEpoch }) => {
    const partitions = topics.flatMap(topic => topic.partitions!.map(({ partition }) => partition!));
    requests.push({ partitions, sessionEpoch });
    return false;
  };
  cluster.isLinked = () => false;
  await cluster.start({ replicas: [1, 2], isr }, { replicas: [1, 2], isr: liveIsr });
  const writeBacks: (() => void)[] = [];
  follower.log.writes.writeBack = () => new Promise(resolve => writeBacks.push(resolve));
  const writeBacklog = async (): Promise<void> => {
    for (let count = 0; count < BATCHES; count++) leader.append(batch(1, 1_000), 1, BACKLOG);
    await cluster.run(50);
  };
  const link = async (): Promise<void> => {
    cluster.isLinked = () => true;
    await cluster.run(2_000);
  };
  const writeAllBack = async (): Promise<void> => {
    while (writeBacks.length > 0) {
      writeBacks.shift()!();
      await cluster.run(50);
    }
    await cluster.run(2_000);
  };
  return { cluster, leader, follower, requests, writeBacks, writeBacklog, link, writeAllBack };
}

describe('a replica that catches up', () => {
  it('waits for its write-back, while producers of other partitions do not', async () => {
    const { cluster, leader, follower, requests, writeBacklog, link } = await clusterOf([1]);
    await writeBacklog();
    await link();
    expect(follower.log.logEndOffset).toBe(2);
    const live = leader.append(batch(), -1, LIVE);
    await cluster.run(50);
    expect(live.result).toMatchObject({ errorCode: Errors.NONE });
    expect(requests.filter(({ partitions }) => partitions.length > 1)).toEqual([]);
  });

  it('joins the others at the high watermark, and its fetcher ends its session', async () => {
    const { cluster, leader, follower, requests, writeBacks, writeBacklog, link, writeAllBack } =
      await clusterOf([1]);
    await writeBacklog();
    await link();
    expect(follower.replicaManager.fetchers.size).toBe(2);
    await writeAllBack();
    expect(cluster.partitions[BACKLOG]!.isr).toEqual([1, 2]);
    expect(follower.replicaManager.fetchers.size).toBe(1);
    expect(requests.filter(({ sessionEpoch }) => sessionEpoch === -1)).toHaveLength(1);
    const next = leader.append(batch(), -1, BACKLOG);
    await cluster.run(50);
    expect(next.result).toMatchObject({ errorCode: Errors.NONE, baseOffset: BATCHES });
    expect(writeBacks).toEqual([]);
    cluster.expectSameLogs(1, 2);
  });

  it('is fetched apart after it has left the ISR, and its producers no longer wait for it', async () => {
    const { cluster, leader, follower, writeBacklog, link, writeAllBack } = await clusterOf([1, 2]);
    await link();
    cluster.isLinked = () => false;
    await writeBacklog();
    const [backlog, live] = cluster.partitions;
    cluster.partitions = [{ ...backlog!, isr: [1], partitionEpoch: 1 }, live!];
    await cluster.publish();
    await link();
    expect(follower.replicaManager.fetchers.size).toBe(2);
    expect(follower.log.logEndOffset).toBeLessThan(BATCHES / 2);
    const next = leader.append(batch(), -1, BACKLOG);
    await cluster.run(50);
    expect(next.result).toMatchObject({ errorCode: Errors.NONE });
    await writeAllBack();
    expect(cluster.partitions[BACKLOG]!.isr).toEqual([1, 2]);
    cluster.expectSameLogs(1, 2);
  });

  it('stays with the others for the records that have arrived while it changed sides', async () => {
    const { cluster, follower, writeBacks, writeBacklog, link } = await clusterOf([1]);
    await writeBacklog();
    await link();
    while (follower.log.logEndOffset < BATCHES) {
      writeBacks.shift()!();
      await cluster.clock.settle();
    }
    writeBacks.length = 0;
    await writeBacklog();
    await cluster.run(2_000);
    expect(follower.log.logEndOffset).toBe(2 * BATCHES);
    expect(writeBacks).toEqual([]);
  });

  it('is not fetched by its former fetcher when a save of its log start ends after the move', async () => {
    const { cluster, leader, follower, requests, writeBacks, writeBacklog, link, writeAllBack } =
      await clusterOf([1], [1]);
    const save = Promise.withResolvers<void>();
    const { start } = follower.log;
    const saveNow = start.saveLogStartOffset.bind(start);
    let saves = 0;
    start.saveLogStartOffset = isWanted => (saves++ === 0 ? save.promise : saveNow(isWanted));
    follower.partition(LIVE).log!.writes.writeBack = follower.log.writes.writeBack;
    await writeBacklog();
    for (let count = 0; count < 3 * BATCHES; count++) leader.append(batch(1, 1_000), 1, LIVE);
    await link();
    leader.log.maybeIncrementLogStartOffset(1, 'a test');
    while (cluster.partitions[BACKLOG]!.isr.length < 2) {
      writeBacks.shift()!();
      await cluster.run(50);
    }
    expect(saves).toBeGreaterThan(0);
    requests.length = 0;
    save.resolve();
    for (const writeBack of writeBacks.splice(0)) writeBack();
    await cluster.run(50);
    expect(requests.map(({ partitions }) => partitions)).toContainEqual([LIVE]);
    expect(requests.filter(({ partitions }) => partitions.length > 1)).toEqual([]);
    await writeAllBack();
    cluster.expectSameLogs(1, 2);
  });
});
