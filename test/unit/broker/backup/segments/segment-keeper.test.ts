import { beforeEach, expect, test } from 'vitest';
import { pinState } from '../../../../../src/broker/backup/points/restore-points.ts';
import { isNoted, listNotes } from '../../../../../src/broker/tiered/layout/deletion-notes.ts';
import { DAY, HOUR, MINUTE, ORDERS, SweptCluster, World } from '../points-fixture.ts';

let world: World;
let cluster: SweptCluster;

beforeEach(() => {
  world = new World();
  cluster = new SweptCluster(world);
});

const notes = () => listNotes(world.store, '');
const STEP = 10 * MINUTE;

test('a deleted segment stays for the history, also across restarts, and then goes with its note', async () => {
  const [first, second] = [await cluster.tier(0), await cluster.tier(1)];
  await cluster.run(2 * HOUR, STEP);
  await cluster.expire(first);
  expect([isNoted(await notes(), first), isNoted(await notes(), second)]).toEqual([true, false]);
  await cluster.run(HOUR, 5 * MINUTE, async () => {
    cluster.restart();
    await cluster.publish(1);
  });
  expect(world.has(first)).toBe(true);
  await cluster.run(HOUR, STEP);
  expect([world.has(first), world.has(second), await notes()]).toEqual([false, true, []]);
});

test('a segment that came and went between two points stays for the history too', async () => {
  await cluster.run(2 * HOUR, STEP);
  const segment = await cluster.tier(0);
  await cluster.publish(1);
  await cluster.expire(segment);
  await cluster.run(HOUR, STEP);
  expect(world.has(segment)).toBe(true);
  await cluster.run(HOUR, STEP);
  expect(world.has(segment)).toBe(false);
});

test('a daily point holds its own segments, and none that came after it', async () => {
  cluster = new SweptCluster(world, { lines: 'backup.keep.daily=2' });
  const early = await cluster.tier(0);
  await cluster.run(4 * HOUR, HOUR);
  const late = await cluster.tier(1);
  await cluster.run(HOUR, HOUR);
  for (const segment of [early, late]) await cluster.expire(segment);
  await cluster.run(10 * HOUR, HOUR);
  expect([world.has(early), world.has(late)]).toEqual([true, false]);
  await cluster.run(2 * DAY, 4 * HOUR);
  expect(world.has(early)).toBe(false);
});

test('an entry that names no segments holds those of its offsets', async () => {
  const [first, second] = [await cluster.tier(0), await cluster.tier(1)];
  await cluster.publish(1, [], { segmentIds: null, logStartOffset: 100, baseOffset: 200, endOffset: 200 });
  await pinState(cluster.folder, 'old', '');
  for (const segment of [first, second]) await cluster.expire(segment);
  await cluster.run(3 * HOUR, STEP);
  expect([world.has(first), world.has(second)]).toEqual([false, true]);
});

test('a point holds the new copy of a segment that it names under another id', async () => {
  const [again, later] = [await cluster.tier(0), await cluster.tier(1)];
  await cluster.publish(1, [], { segmentIds: [ORDERS.topicId], baseOffset: 100, endOffset: 100 });
  await pinState(cluster.folder, 'old', '');
  for (const segment of [again, later]) await cluster.expire(segment);
  await cluster.run(3 * HOUR, 2 * STEP);
  expect([world.has(again), world.has(later)]).toEqual([true, false]);
});

test('the segments of a deleted topic stay until its last point has gone', async () => {
  const segment = await cluster.tier(0);
  await cluster.run(HOUR, STEP);
  const pin = await pinState(cluster.folder, 'before', '');
  cluster.records = [];
  await cluster.keeper.store.removePartition(ORDERS);
  await cluster.run(3 * HOUR, STEP);
  expect([world.has(segment), isNoted(await notes(), segment)]).toEqual([true, true]);
  await world.store.remove([pin!.key]);
  await cluster.run(STEP, STEP);
  expect([world.has(segment), await notes()]).toEqual([false, []]);
});

test('nothing goes while the backup makes no progress', async () => {
  await cluster.run(HOUR, STEP);
  const segment = await cluster.tier(0);
  await cluster.expire(segment);
  await cluster.run(DAY, 4 * HOUR, async () => {});
  expect(world.has(segment)).toBe(true);
});

test('a broker without the key keeps segments too, and frees those that an ended backup does not name', async () => {
  const keyless = new SweptCluster(world, { hasKey: false });
  const [named, later] = [await keyless.tier(0), await keyless.tier(1)];
  await cluster.run(STEP, STEP, () => cluster.publish(1, [], { segmentIds: [named.id] }));
  for (const segment of [named, later]) await keyless.expire(segment);
  await keyless.keeper.sweep();
  expect([world.has(named), world.has(later)]).toEqual([true, true]);
  world.wait(HOUR);
  await keyless.keeper.sweep();
  expect([world.has(named), world.has(later)]).toEqual([true, false]);
  await world.store.removeAll('odradek/backup/');
  await keyless.keeper.sweep();
  expect(world.store.keys()).toEqual([]);
});

test('without a backup a segment goes at once, and an idle broker asks the store once', async () => {
  cluster = new SweptCluster(world, { hasKey: false });
  await cluster.expire(await cluster.tier(0));
  expect(world.store.keys()).toEqual([]);
  const before = world.store.count();
  for (let sweep = 0; sweep < 3; sweep++) await cluster.keeper.sweep();
  expect(world.store.count()).toBe(before + 1);
});

test('an upload that has not finished goes at once, also from a full store', async () => {
  const segment = await cluster.tier(0);
  await world.store.remove(world.store.keys().filter(key => key.endsWith('.rsm-manifest')));
  world.store.fault = ({ operation }) => (operation === 'put' ? { fail: 'unavailable' } : undefined);
  await cluster.expire(segment);
  expect(world.store.keys()).toEqual([]);
});

test('a note never removes a segment that the catalog lists again', async () => {
  const segment = await cluster.tier(0);
  await cluster.expire(segment);
  await cluster.run(HOUR, STEP);
  cluster.catalog.addFinished(segment);
  await cluster.run(2 * HOUR, STEP, () => cluster.publish(1, [], { segmentIds: [] }));
  expect([world.has(segment), await notes()]).toEqual([true, []]);
});

test("a segment stays while another cluster's backup names it", async () => {
  const segment = await cluster.tier(0);
  await cluster.publish(1);
  const sibling = new SweptCluster(world, { clusterId: 'second' });
  sibling.catalog.addFinished(segment);
  await sibling.expire(segment);
  await sibling.run(DAY, HOUR);
  expect(world.has(segment)).toBe(true);
});
