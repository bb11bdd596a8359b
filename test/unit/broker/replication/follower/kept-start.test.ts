import { describe, expect, it } from 'vitest';
import { NOTHING_KEPT } from '../../../../../src/broker/log/state/kept-range.ts';
import { batch, TestCluster } from '../replication-fixture.ts';
import { TieredCluster } from '../tier-fixture.ts';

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

function removeByHand(cluster: TestCluster, id = 1): void {
  const { disk, log } = cluster.broker(id);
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
      expect([1, 2, 3].filter(id => cluster.broker(id).log.local.manifest.kept.exists)).toEqual([]);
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
    expect(cluster.broker(3).log.local.manifest.kept.deletedBelow).toBe(0);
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

describe.each([
  ['leader', 1, [2, 3]],
  ['follower', 2, [1, 3]],
])('an idle %s lacks its oldest segments', (_, short, others) => {
  async function shortened(): Promise<TestCluster> {
    const cluster = await filled(9);
    removeByHand(cluster, short);
    await cluster.run(1_000);
    return cluster;
  }

  it.each(['learns', 'ignores'])(
    'it loses its manifest, leads, and %s the range: nobody deletes',
    async kind => {
      const cluster = await shortened();
      const broker = cluster.broker(short);
      await broker.crash();
      for (const path of broker.disk.paths())
        if (/t-0.*(manifest|epoch)/.test(path)) broker.disk.removeFileSync(path);
      cluster.isLinked = () => false;
      await broker.start();
      await cluster.elect(short);
      const { kept } = broker.log.local.manifest;
      expect(kept.deletedBelow).toBe(0);
      // The state of a broker whose leader epochs have followed the new start.
      kept.offsets = NOTHING_KEPT;
      // Apache Kafka skips the tagged fields.
      if (kind === 'ignores') kept.learn = () => {};
      cluster.isLinked = () => true;
      await cluster.run(5_000);
      expect(others.map(id => cluster.broker(id).log.logStartOffset)).toEqual([0, 0]);
      const start = kind === 'learns' ? 6 : 7;
      broker.log.maybeIncrementLogStartOffset(start, 'DeleteRecords', 'request');
      await cluster.run(2_000);
      expect(startsOf(cluster)).toEqual([start, start, start]);
    },
  );
});

it('a leader that knows only its latest removal learns of the earlier one', async () => {
  const cluster = await filled(9);
  removeByHand(cluster);
  const { kept } = cluster.broker(1).log.local.manifest;
  kept.offsets = { keptStart: 3, keptEnd: 6 };
  kept.learn({ keptStart: 0, keptEnd: 3 });
  expect(kept.offsets).toEqual({ keptStart: 0, keptEnd: 6 });
});

it('a follower that has missed DeleteRecords deletes under a restarted leader', async () => {
  const cluster = await filled(9);
  removeByHand(cluster);
  await cluster.run(1_000);
  await cluster.broker(3).crash();
  cluster.broker(1).log.maybeIncrementLogStartOffset(4, 'DeleteRecords', 'request');
  await cluster.run(1_000);
  await cluster.broker(1).crash();
  await cluster.broker(1).start();
  await cluster.elect(1);
  await bringBack(cluster);
  expect(startsOf(cluster)).toEqual([6, 4, 4]);
});

it('a follower keeps the range under a complete leader that does not know it', async () => {
  const cluster = await filled(8);
  cluster.broker(1).log.local.manifest.kept.learn = () => {};
  const { kept } = cluster.broker(2).log.local.manifest;
  kept.learn({ keptStart: 0, keptEnd: 6 });
  await append(cluster, 1);
  expect(kept.exists).toBe(true);
});

it('a new follower stores the loss of its leader before it copies the gap', async () => {
  const cluster = await filled(0);
  await cluster.broker(3).crash();
  await cluster.elect(1, [1, 2]);
  await append(cluster, 9);
  cluster.broker(1).log.local.manifest.addLoss(6);
  const broker = cluster.broker(3);
  cluster.isLinked = () => false;
  await broker.start();
  await cluster.publish();
  const { log, disk } = broker;
  const appendAsFollower = log.appendAsFollower.bind(log);
  let stored: string | undefined;
  log.appendAsFollower = (...args) => {
    stored ??= disk.contentOf('/data/t-0/.manifest.deleted').toString();
    return appendAsFollower(...args);
  };
  cluster.isLinked = () => true;
  await cluster.run(5_000);
  expect([stored, log.logEndOffset]).toEqual([expect.stringContaining('"lostUpTo":6'), 9]);
  await broker.crash();
  await bringBack(cluster);
  expect([2, 3].map(id => cluster.broker(id).log.local.manifest.lostUpTo)).toEqual([0, 6]);
});

it('a follower stores the range as soon as its full disk has room', async () => {
  const cluster = await filled(9);
  const broker = cluster.broker(3);
  broker.disk.capacityBytes = broker.disk.usedBytes;
  removeByHand(cluster);
  await cluster.run(2_000);
  const stored = () => broker.disk.contentOf('/data/t-0/.manifest.deleted').toString();
  expect(stored()).not.toContain('keptEnd');
  broker.disk.capacityBytes = Infinity;
  await cluster.run(2_000);
  expect(stored()).toContain('"keptEnd":6');
});

it.each([
  [false, true],
  [true, true],
  [false, false],
])(
  'a follower that starts from the tier sets them aside; skipping copies: %s; later start: %s',
  async (skips, startsLater) => {
    const lines = `follower.fetch.last.tiered.offset.enable=${skips}`;
    const cluster = new TieredCluster([1, 3], { lines });
    await cluster.start({ replicas: [1, 3] });
    for (let i = 0; i < 3; i++) await cluster.write();
    await cluster.run(1_000);
    const segment = Buffer.from(cluster.broker(3).disk.contentOf(segmentPath(0)));
    await cluster.broker(3).crash();
    await cluster.elect(1, [1]);
    for (let i = 3; i < 9; i++) await cluster.write();
    // The state after a removal by hand before the upload.
    const { log } = cluster.broker(1);
    log.local.manifest.addLoss(2);
    if (startsLater) log.maybeIncrementLogStartOffset(2, 'segments were removed by hand', 'removal');
    await cluster.offload();
    await bringBack(cluster);
    expect(setAsideOf(cluster)).toEqual([segment]);
  },
);
