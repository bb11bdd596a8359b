import { beforeEach, expect, test } from 'vitest';
import { listRestorePoints, pinState } from '../../../../../src/broker/backup/points/restore-points.ts';
import { noPause } from '../backup-samples.ts';
import { DAY, HOUR, MINUTE, ORDERS_RECORDS, registered, SweptCluster, World } from '../points-fixture.ts';

let world: World;
let cluster: SweptCluster;

beforeEach(() => {
  world = new World();
  cluster = new SweptCluster(world);
});

const has = (name: string): boolean => cluster.names('objects/').includes(name);
const listed = () => listRestorePoints(cluster.folder, async () => new Set());
const timesAt = async (untilMs: number): Promise<number[]> =>
  (await cluster.folder.survey(noPause, untilMs)).manifests.map(({ capturedMs }) => capturedMs).sort();
/** Two brokers, ten seconds apart. */
const publishBoth = async (): Promise<void> => {
  await cluster.publish(1);
  world.wait(10_000);
  await cluster.publish(2, ['new'], { partition: 1 });
};

test('replaced manifests and objects go when the history has passed, and not before', async () => {
  await cluster.publish(1, ['new', 'new']);
  await cluster.sweep();
  const keepFirst = () => cluster.publish(1, ['1-1-0']);
  await cluster.run(HOUR, 5 * MINUTE, keepFirst);
  expect(has('1-1-1')).toBe(true);
  await cluster.run(20 * MINUTE, 5 * MINUTE, keepFirst);
  expect(cluster.names('objects/')).toEqual(['1-1-0', '1-1-9']);
  expect(cluster.names('manifests/')).toHaveLength(14);
});

test('the objects of a round that has no manifest yet stay, however long it takes', async () => {
  await cluster.publish(1);
  for (const name of ['1-2-0', '3-1-0'])
    await world.store.put(cluster.folder.objectKey(name), Buffer.alloc(1));
  await cluster.run(3 * HOUR, 20 * MINUTE, () => cluster.publish(2, [], { partition: 1 }));
  expect([has('1-2-0'), has('3-1-0')]).toEqual([true, true]);
});

test('of a broker that is gone, only the objects that the new leader uses stay', async () => {
  await cluster.publish(1, ['new', 'new']);
  await cluster.run(2 * HOUR, 20 * MINUTE, () => cluster.publish(2, ['1-1-0'], { leaderEpoch: 1 }));
  expect([has('1-1-0'), has('1-1-1')]).toEqual([true, false]);
});

test('an object that a new leader takes up after a point has left it out stays', async () => {
  await cluster.publish(1);
  await cluster.run(5 * MINUTE, 5 * MINUTE, () => cluster.publish(1, []));
  await cluster.run(5 * MINUTE, 5 * MINUTE, () => cluster.publish(2, ['1-1-0'], { leaderEpoch: 1 }));
  await cluster.run(HOUR + 5 * MINUTE, 5 * MINUTE, () => cluster.publish(2, [], { leaderEpoch: 1 }));
  expect(has('1-1-0')).toBe(true);
});

test('the pieces of a deleted topic go, also if a broker that is gone still names them', async () => {
  await cluster.publish(2, ['new'], {}, { metadataOffset: 1_000 });
  cluster.records = [];
  await cluster.run(3 * HOUR, 20 * MINUTE);
  // Metadata that is older than the manifest does not prove the deletion.
  expect(has('2-1-0')).toBe(true);
  cluster.metadataOffset = 1_000;
  await cluster.run(3 * HOUR, 20 * MINUTE);
  expect(has('2-1-0')).toBe(false);
});

test('a corrupt manifest is named, the one before it is read, and no object goes', async () => {
  await cluster.run(HOUR, 20 * MINUTE);
  await cluster.publish(1);
  world.store.corrupt(cluster.folder.manifestKey(`1-4-${world.nowMs}`), 20);
  const { corrupt, manifests } = await cluster.folder.survey(noPause);
  expect(corrupt).toEqual([
    expect.stringMatching(/manifests\/1-4-\d+ cannot be read: its checksum is wrong/),
  ]);
  expect(manifests.map(({ object }) => object.round)).toEqual([3]);
  world.wait(DAY);
  await expect(cluster.sweep()).rejects.toThrow(/cannot be read.*remove that object/);
  expect(cluster.names('objects/')).toHaveLength(5);
});

test('a corrupt point holds the sweep up only until it is too old', async () => {
  await cluster.run(2 * HOUR, 20 * MINUTE);
  world.store.corrupt((await cluster.folder.listPoints()).points[1]!.key, 10);
  cluster.restart();
  for (let step = 0; step < 4; step++) await cluster.run(1, 20 * MINUTE).catch(() => {});
  await cluster.run(1, 20 * MINUTE);
  expect(has('1-4-0')).toBe(false);
});

test('a store that fails is not taken for a corrupt manifest', async () => {
  await cluster.publish(1);
  world.store.fault = ({ operation }) => (operation === 'get' ? { fail: 'unavailable' } : undefined);
  await expect(cluster.folder.survey(noPause)).rejects.toThrow('unavailable');
});

test('a store that takes no more objects is still swept', async () => {
  await cluster.run(HOUR);
  world.store.fault = ({ operation }) => (operation === 'put' ? { fail: 'unavailable' } : undefined);
  world.wait(2 * HOUR);
  await cluster.sweep();
  expect(cluster.names('objects/')).toEqual(['1-1-9', '1-12-0']);
});

test('a broker that restarts more often than it writes points still frees space', async () => {
  await cluster.run(90 * MINUTE, 3 * MINUTE, async () => {
    cluster.restart();
    await cluster.publish(1);
  });
  expect([has('1-5-0'), has('1-10-0')]).toEqual([false, true]);
});

test.each([365 * DAY, -365 * DAY])(
  'a clock that jumps by %d ms erases no history, and stops no sweep',
  async jumpMs => {
    await cluster.run(HOUR);
    const beforeMs = world.nowMs - 20 * MINUTE;
    world.jumpMs = jumpMs;
    await cluster.run(10 * MINUTE);
    cluster.restart();
    await cluster.run(10 * MINUTE);
    expect([await timesAt(beforeMs), has('1-8-0')]).toEqual([[beforeMs], true]);
    world.jumpMs = 0;
    await cluster.run(90 * MINUTE);
    expect(has('1-16-0')).toBe(false);
  },
);

test('a cluster that was down for a month keeps its history', async () => {
  await cluster.run(HOUR);
  world.wait(30 * DAY);
  cluster.restart();
  await cluster.run(10 * MINUTE);
  expect(has('1-3-0')).toBe(true);
});

test('one point of each day and week stays, and all of them are whole', async () => {
  cluster = new SweptCluster(world, { lines: 'backup.keep.daily=3\nbackup.keep.weekly=2' });
  await cluster.run(22 * DAY, 8 * HOUR, publishBoth);
  const { points } = await listed();
  const days = (kind: string) =>
    points
      .filter(each => each.kind === kind)
      .map(({ timeMs }) => new Date(timeMs).toISOString().slice(5, 10));
  expect([days('daily'), days('weekly')]).toEqual([
    ['12-06', '12-05'],
    ['12-04', '11-27'],
  ]);
  for (const { timeMs, problem } of points)
    expect([problem, await timesAt(timeMs)]).toEqual([undefined, [timeMs - 10_000, timeMs]]);
  expect(cluster.names('manifests/').length).toBeLessThan(16);
});

test('a time within or between kept points never mixes their manifests', async () => {
  cluster = new SweptCluster(world, { lines: 'backup.keep.daily=3' });
  await cluster.run(5 * DAY, 4 * HOUR, publishBoth);
  const [later, earlier, oldest] = (await listed()).points.filter(({ kind }) => kind === 'daily');
  for (const untilMs of [later!.timeMs - 5_000, later!.timeMs - HOUR])
    expect(await timesAt(untilMs)).toEqual([earlier!.timeMs - 10_000, earlier!.timeMs]);
  await expect(timesAt(oldest!.timeMs - 5_000)).rejects.toThrow(/goes back only to/);
});

test('a point whose manifest is missing is not offered, and no older manifest takes its place', async () => {
  cluster = new SweptCluster(world, { lines: 'backup.keep.daily=3' });
  await cluster.run(3 * DAY, 4 * HOUR, publishBoth);
  const { timeMs } = (await listed()).points.find(({ kind }) => kind === 'daily')!;
  await world.store.remove(world.store.keys().filter(key => key.endsWith(`-${timeMs}`)));
  const { manifests, corrupt } = await cluster.folder.survey(noPause, timeMs);
  expect([manifests.length, corrupt]).toEqual([1, [expect.stringMatching(/manifests\/2-.* is missing/)]]);
  expect((await listed()).points.filter(each => each.timeMs === timeMs && !each.problem)).toEqual([]);
});

test('every time of the history gives the manifests of that time', async () => {
  await cluster.run(2 * HOUR, 2 * MINUTE, publishBoth);
  const thenMs = world.nowMs - 13 * 130_000;
  expect(await timesAt(thenMs - 5_000)).toEqual([thenMs - 130_000, thenMs - 10_000]);
  expect(world.nowMs - (await listed()).everyTimeFromMs!).toBeGreaterThanOrEqual(HOUR);
});

test('the most generous settings of a registered broker count', async () => {
  cluster.records = [...ORDERS_RECORDS, registered(2)];
  await cluster.publish(2, [], { partition: 1 }, { historyMs: DAY });
  await cluster.run(12 * HOUR, HOUR);
  expect(has('1-1-0')).toBe(true);
  cluster.records = ORDERS_RECORDS;
  await cluster.run(HOUR, HOUR);
  expect(has('1-1-0')).toBe(false);
});

test('a pinned state stays until it is released', async () => {
  await cluster.run(20 * MINUTE, 20 * MINUTE, publishBoth);
  await publishBoth();
  const pin = (await pinState(cluster.folder, 'orders-0', 'a test'))!;
  await cluster.run(DAY, 4 * HOUR, publishBoth);
  expect(await pinState(cluster.folder, 'orders-0', 'again')).toEqual(pin);
  expect([await timesAt(pin.timeMs), has('1-2-0')]).toEqual([[pin.timeMs - 10_000, pin.timeMs], true]);
  await world.store.remove([pin.key]);
  await cluster.run(HOUR, HOUR);
  expect(has('1-2-0')).toBe(false);
});

test('a sweep of a week of history reads only a few manifests', async () => {
  cluster = new SweptCluster(world, { lines: `backup.history.ms=${7 * DAY}` });
  await cluster.run(8 * DAY, 3 * HOUR);
  const before = world.store.requests.length;
  await cluster.run(HOUR, HOUR);
  const count = (operation: string, part: string): number =>
    world.store.requests.slice(before).filter(each => each.operation === operation && each.key.includes(part))
      .length;
  expect([count('get', '/manifests/'), count('list', '/manifests/'), count('list', '/objects/')]).toEqual([
    3, 1, 1,
  ]);
});
