import { describe, expect, it } from 'vitest';
import { batch, TestCluster } from '../replication-fixture.ts';

const segmentPath = (offset: number) => `/data/t-0/${String(offset).padStart(20, '0')}.log`;
const startsOf = (cluster: TestCluster) => [1, 2, 3].map(id => cluster.broker(id).log.logStartOffset);

function setAsideOf(cluster: TestCluster): Buffer[] {
  const { disk } = cluster.broker(3);
  const names = disk.readDirectorySync('/data/t-0').map(({ name }) => name);
  return names
    .filter(name => name.startsWith('set-aside'))
    .sort()
    .map(name => Buffer.from(disk.contentOf(`/data/t-0/${name}`)));
}

async function append(cluster: TestCluster, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    cluster.broker(1).append(batch());
    await cluster.clock.settle();
  }
  await cluster.run(1_000);
}

/** Three replicas in sync, with three records in a segment. */
async function filled(count: number): Promise<TestCluster> {
  const cluster = new TestCluster([1, 2, 3], { logConfig: { segmentBytes: 3 * batch().length } });
  await cluster.start({ replicas: [1, 2, 3] });
  await append(cluster, count);
  return cluster;
}

function removeByHand(cluster: TestCluster): void {
  const { disk, log } = cluster.broker(1);
  for (const offset of [0, 3]) disk.removeFileSync(segmentPath(offset));
  log.deleteOldSegments();
}

/** Broker 3 is down with `count` of nine records, and `own` others. The leader has lost the first six. */
async function withAbsentFollower(count: number, own = 0): Promise<TestCluster> {
  const cluster = await filled(count);
  if (own > 0) cluster.broker(3).log.appendAsLeader(batch(own), 0);
  await cluster.clock.settle();
  await cluster.broker(3).crash();
  await cluster.elect(1, [1, 2]);
  await append(cluster, 9 - count);
  removeByHand(cluster);
  return cluster;
}

async function bringBack(cluster: TestCluster): Promise<void> {
  await cluster.broker(3).start();
  await cluster.publish();
  await cluster.run(3_000);
  expect(cluster.broker(3).log.logEndOffset).toBe(9);
}

describe('after the oldest segments of a leader were removed by hand', () => {
  it.each(['kept', 'lost'])(
    'a new replica leads, and nobody deletes them; its manifest was %s',
    async fate => {
      const cluster = await withAbsentFollower(0);
      await bringBack(cluster);
      await cluster.broker(3).crash();
      if (fate === 'lost') {
        const { disk } = cluster.broker(3);
        const { name } = disk.readDirectorySync('/data/t-0').find(each => each.name.includes('manifest'))!;
        disk.removeFileSync(`/data/t-0/${name}`);
        await bringBack(cluster);
      } else await cluster.broker(3).start();
      await cluster.elect(3);
      await cluster.run(3_000);
      expect(startsOf(cluster)).toEqual([6, 0, 6]);
      cluster.broker(3).log.maybeIncrementLogStartOffset(4, 'DeleteRecords', 'request');
      await cluster.run(3_000);
      expect(startsOf(cluster)).toEqual([6, 4, 6]);
      cluster.broker(3).log.maybeIncrementLogStartOffset(7, 'DeleteRecords', 'request');
      await cluster.run(3_000);
      expect(startsOf(cluster)).toEqual([7, 7, 7]);
      expect([1, 2, 3].flatMap(id => cluster.broker(id).log.local.manifest.keptStart ?? [])).toEqual([]);
    },
  );

  it.each([
    ['ends before the new start', 4, 0],
    ['ends at the new start', 6, 0],
    ['diverges at the new start', 6, 1],
  ])('a follower that %s sets its records aside', async (_, count, own) => {
    const cluster = await withAbsentFollower(count, own);
    const segments = [0, 3].map(offset => Buffer.from(cluster.broker(3).disk.contentOf(segmentPath(offset))));
    await bringBack(cluster);
    expect(setAsideOf(cluster)).toEqual(segments);
    expect(cluster.broker(3).log.local.manifest.keptStart).toBe(0);
  });

  it.each([
    [3, 1],
    [4, 0],
    [6, 0],
  ])('DeleteRecords up to %i leaves %i segments to set aside', async (offset, count) => {
    const cluster = await withAbsentFollower(4);
    cluster.broker(1).log.maybeIncrementLogStartOffset(offset, 'DeleteRecords', 'request');
    await bringBack(cluster);
    expect(setAsideOf(cluster)).toHaveLength(count);
  });

  it('a follower with a full disk keeps them until DeleteRecords', async () => {
    const cluster = await filled(8);
    const { disk } = cluster.broker(3);
    disk.capacityBytes = disk.usedBytes;
    await append(cluster, 1);
    removeByHand(cluster);
    await cluster.run(12_000);
    expect(startsOf(cluster)).toEqual([6, 0, 0]);
    cluster.broker(1).log.maybeIncrementLogStartOffset(6, 'DeleteRecords', 'request');
    await cluster.run(12_000);
    expect(startsOf(cluster)).toEqual([6, 6, 6]);
  });
});
