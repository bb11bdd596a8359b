import { beforeEach, expect, test } from 'vitest';
import { listBackups } from '../../../../../src/broker/backup/format/backup-folder.ts';
import { BackupKey } from '../../../../../src/broker/backup/format/backup-key.ts';
import { listRestorePoints, pinState } from '../../../../../src/broker/backup/points/restore-points.ts';
import { REPLACES_KEY } from '../../../../../src/common/config/dynamic/dynamic-broker-keys.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { listNotes } from '../../../../../src/broker/tiered/layout/deletion-notes.ts';
import { noPause } from '../backup-samples.ts';
import { DAY, HOUR, MINUTE, ORDERS_RECORDS, ROOT, SECRET, SweptCluster, World } from '../points-fixture.ts';

const STEP = 10 * MINUTE;
const OTHER_CATALOG = 'AAAAAAAAAAAAAAAAAAAAAg';
let world: World;
let first: SweptCluster;

beforeEach(() => {
  world = new World();
  first = new SweptCluster(world);
});

function restoredFrom({ folder }: SweptCluster, clusterId: string, lines = ''): SweptCluster {
  const setting = { resourceType: 4, resourceName: '', name: REPLACES_KEY, value: folder.name };
  const records = [...ORDERS_RECORDS, metadataRecord('ConfigRecord', setting)];
  return new SweptCluster(world, { clusterId, lines, records });
}

const backups = async (): Promise<string[]> =>
  [...(await listBackups(world.store, ROOT)).keys()].map(name => name.split('.')[0]!);

test('the backup from which a cluster was restored goes a history after the new one is complete', async () => {
  await first.run(HOUR, STEP);
  const second = restoredFrom(first, 'second');
  await second.run(DAY, 4 * HOUR, () => second.publish(1, [], {}, { entries: [] }));
  expect(first.names('manifests/')).toHaveLength(6);
  await second.run(HOUR, STEP);
  expect(await backups()).toEqual(['first', 'second']);
  second.restart();
  await second.run(30 * MINUTE, STEP);
  expect(first.names()).toEqual([]);
});

test('no object of any backup and no segment goes during a probation, and all that is due after it', async () => {
  await first.run(HOUR, STEP);
  const second = restoredFrom(first, 'second');
  const segment = await second.tier(0);
  await second.run(HOUR, STEP);
  await second.expire(segment);
  const before = world.store.keys();
  second.isOnProbation = true;
  await second.run(5 * HOUR, 3 * STEP);
  expect(world.store.keys()).toEqual(expect.arrayContaining(before));
  second.isOnProbation = false;
  await second.run(HOUR, STEP);
  expect([await backups(), world.has(segment)]).toEqual([['second'], false]);
});

test('a replaced backup without points, as of an earlier release, goes too', async () => {
  await first.publish(1);
  const second = restoredFrom(first, 'second');
  await second.run(HOUR, STEP);
  expect(await backups()).toEqual(['first', 'second']);
  await second.run(HOUR, STEP);
  expect(first.names()).toEqual([]);
});

test('the last state of a replaced backup stays like a daily point, with its segments', async () => {
  await first.run(HOUR, STEP);
  const segment = await first.tier(0);
  await first.publish(1);
  const lastMs = world.nowMs;
  const second = restoredFrom(first, 'second', 'backup.keep.daily=2');
  second.catalog.addFinished(segment);
  await second.expire(segment);
  await second.run(DAY, 4 * HOUR);
  const { points } = await listRestorePoints(first.folder, async () => new Set([segment.id]));
  expect([points[0], world.has(segment)]).toMatchObject([{ timeMs: lastMs, problem: undefined }, true]);
  expect(first.names('manifests/')).toHaveLength(2);
  await second.run(2 * DAY, 4 * HOUR);
  expect([first.names(), world.has(segment)]).toEqual([[], false]);
});

test('a replaced backup stays while it is written, or has a pin', async () => {
  const second = restoredFrom(first, 'second');
  await second.run(4 * HOUR, STEP, () => Promise.all([first.publish(1), second.publish(1)]));
  expect(first.names('manifests/')).toHaveLength(24);
  await pinState(first.folder, 'mine', '');
  await second.run(DAY, 4 * HOUR);
  expect(first.names('manifests/')).toHaveLength(1);
});

test('the ancestors of a replaced backup go, and its siblings stay', async () => {
  await first.publish(1);
  const [second, sibling] = [restoredFrom(first, 'second'), restoredFrom(first, 'sibling')];
  await sibling.publish(1);
  await second.run(STEP, STEP);
  await restoredFrom(second, 'third').run(3 * HOUR, STEP);
  expect(await backups()).toEqual(['sibling', 'third']);
});

test('the segments that the original had deleted go, unless the restored cluster uses them', async () => {
  const [used, unused] = [await first.tier(0), await first.tier(1)];
  await first.run(STEP, STEP);
  for (const segment of [used, unused]) await first.expire(segment);
  const second = restoredFrom(first, 'second');
  second.catalog.addFinished(used);
  await second.run(3 * HOUR, STEP);
  expect([world.has(used), world.has(unused), await listNotes(world.store, '')]).toEqual([true, false, []]);
});

test("the original's note does not remove a segment that the restored cluster's catalog has lost", async () => {
  const segment = await first.tier(0);
  await first.run(STEP, STEP);
  await first.expire(segment);
  const second = restoredFrom(first, 'second');
  await second.run(4 * HOUR, 2 * STEP, () => second.publish(1, [], { baseOffset: 100, endOffset: 100 }));
  expect([first.names(), world.has(segment)]).toEqual([[], true]);
});

test("a segment that the restored cluster's catalog has lost does not go with the original's backup", async () => {
  const [used, late] = [await first.tier(0), await first.tier(1)];
  await first.run(STEP, STEP);
  const second = restoredFrom(first, 'second');
  await second.run(5 * HOUR, 2 * STEP, () => second.publish(1, [], { baseOffset: 100, endOffset: 100 }));
  expect([first.names(), world.has(used), world.has(late)]).toEqual([[], true, false]);
  expect((await listNotes(world.store, '')).map(({ backup }) => backup)).not.toContain(second.folder.name);
});

test.each(['has', 'lacks'])(
  'later segments of the original go with its backup, if the restored cluster %s the topic',
  async verb => {
    const [early, late] = [await first.tier(0), await first.tier(1)];
    await first.run(STEP, STEP);
    const metadata = await new BackupKey(SECRET).encrypt(first.image, world.runtime.random, noPause);
    await world.store.put(first.folder.objectKey('1-1-9'), metadata);
    const second = restoredFrom(first, 'second');
    if (verb === 'has') second.catalog.addFinished(early);
    else second.records = second.records.slice(ORDERS_RECORDS.length);
    await second.run(HOUR, 2 * STEP);
    expect(world.has(late)).toBe(true);
    await second.run(2 * HOUR, 2 * STEP);
    expect([world.has(early), world.has(late), await listNotes(world.store, '')]).toEqual([
      verb === 'has',
      false,
      [],
    ]);
  },
);

test('a cluster whose catalog has a new id removes its earlier backup', async () => {
  await first.run(STEP, STEP);
  const same = new SweptCluster(world, { catalogId: OTHER_CATALOG });
  same.metadataOffset = 100;
  await same.run(2 * HOUR, STEP);
  expect(first.names()).toEqual([]);
});

test('a cluster that is formatted again with its id has another backup, and leaves the first alone', async () => {
  await first.run(STEP, STEP);
  const before = first.names();
  const again = new SweptCluster(world, { catalogId: OTHER_CATALOG, records: [] });
  again.metadataOffset = 100;
  await again.run(DAY, HOUR);
  expect([first.names(), await backups()]).toEqual([before, ['first', 'first']]);
});
