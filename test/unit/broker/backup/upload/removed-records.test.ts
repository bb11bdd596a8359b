import { afterEach, expect, test } from 'vitest';
import { uploadSizes } from '../../../../../src/broker/backup/upload/partition-uploader.ts';
import { type BackedUpLog, backedUpLog } from '../backed-up-log.ts';
import { BackupSite, numbered } from '../writer-fixture.ts';

const USUAL_SIZES = { ...uploadSizes };
const HISTORY = 'backup.history.ms=60000';
const PAD = '.'.repeat(200_000);

afterEach(() => void Object.assign(uploadSizes, USUAL_SIZES));

/** A log of 30 values in the backup, of which compaction then removes the first. */
async function eraseFirst(): Promise<{ scene: BackedUpLog; before: readonly string[] }> {
  const scene = await backedUpLog({
    minCleanableDirtyRatio: 1,
    deleteRetentionMs: 200_000,
    segmentBytes: 1_000_000,
  });
  for (const name of numbered(30)) scene.write([name, `${name}${PAD}`]);
  scene.start();
  await scene.pass(35);
  const before = (await scene.entry()).pieces.map(({ object }) => object);
  scene.write(['0', null]);
  scene.log.requestCompaction(scene.log.logEndOffset);
  await scene.pass(100);
  return { scene, before };
}

test('the next entry lacks a value that compaction has removed, however small its share, and later the tombstone', async () => {
  const { scene } = await eraseFirst();
  const values = async () => scene.valuesIn((await scene.entry()).pieces);
  expect(await values()).toEqual(await scene.values());
  expect((await values()).slice(-1)).toEqual([null]);
  expect((await values()).length).toBe(30);
  await scene.pass(240);
  expect((await values()).length).toBe(29);
});

test('the large pieces that a cleaning has not changed are not uploaded again', async () => {
  Object.assign(uploadSizes, { objectBytes: 900_000, sealedMinBytes: 500_000 });
  const { scene, before } = await eraseFirst();
  const { pieces } = await scene.entry();
  expect(scene.valuesIn(pieces)).toEqual(await scene.values());
  const reused = pieces.filter(({ object }) => before.includes(object));
  expect(reused.length).toBeGreaterThan(before.length / 2);
  expect(reused.map(({ object }) => object)).not.toContain(before[0]);
});

function hasText({ store }: BackupSite, text: string): boolean {
  return [...store.objects.values()].some(bytes => bytes.includes(text));
}

test.each([
  ['a shared object', USUAL_SIZES],
  ['an object of its own', { objectBytes: 1_000_000, sealedMinBytes: 1 }],
])('records that are deleted from the start of a piece leave %s of a quiet backup', async (_, sizes) => {
  Object.assign(uploadSizes, sizes);
  const site = new BackupSite();
  const first = (await site.replica(0)).lead(0).write(['personal', 'kept']);
  const second = (await site.replica(1)).lead(0).write(['neighbour']);
  site.start(1, [first, second], { properties: HISTORY });
  // The merges of this age are over.
  await site.pass(2_000, 10);
  first.log.maybeIncrementLogStartOffset(1, 'DeleteRecords', 'request');
  await site.pass(60);
  expect(hasText(site, 'personal')).toBe(true);
  await site.pass(400, 10);
  expect(hasText(site, 'personal')).toBe(false);
  expect([await site.restored(0), await site.restored(1)]).toEqual([['kept'], ['neighbour']]);
  expect([site.logged, site.errors]).toEqual([[], []]);
});
