import { beforeEach, expect, test } from 'vitest';
import { BackupFolder, backupName, listBackups } from '../../../src/backup/backup-folder.ts';
import { encodeManifest, type PartitionEntry } from '../../../src/backup/backup-format.ts';
import { BackupSweeper } from '../../../src/backup/backup-sweeper.ts';
import { MemoryStore } from '../../support/memory-store.ts';
import { entry, imageOf, manifest, noPause, piece, TOPIC_ID, TOPIC_RECORD } from './backup-samples.ts';

const HISTORY_MS = 1_000;
const IMAGE = imageOf([TOPIC_RECORD]);
let store: MemoryStore;
let folder: BackupFolder;
let sweeper: BackupSweeper;

beforeEach(() => {
  store = new MemoryStore();
  folder = new BackupFolder(store, 'root/', backupName('cluster', TOPIC_ID));
  sweeper = new BackupSweeper(HISTORY_MS);
});

/** Writes a manifest, whose time is its round, with the objects that it names. */
async function publish(
  brokerId: number,
  round: number,
  objects: string[],
  more: Partial<PartitionEntry> = {},
) {
  const pieces = objects.map((object, index) => piece(index, index + 1, { object }));
  const metadataObject = `${brokerId}-1-9`;
  for (const name of [...objects, metadataObject]) await store.put(folder.objectKey(name), Buffer.alloc(1));
  const content = await encodeManifest(manifest([entry(pieces, more)], { metadataObject }), noPause);
  await store.put(folder.manifestKey(`${brokerId}-${round}-${round}`), content);
}

async function due(nowMs: number, image = IMAGE): Promise<string[]> {
  const keys = sweeper.due(await folder.survey(noPause), image, nowMs);
  return keys.map(key => key.split('/').slice(2).join('/')).sort();
}

async function dueLater(image = IMAGE): Promise<string[]> {
  await due(0, image);
  return due(HISTORY_MS, image);
}

test('replaced manifests and objects go when the history has passed', async () => {
  await publish(1, 1, ['1-1-0', '1-1-1']);
  await publish(1, 2, ['1-1-0']);
  expect(await due(0)).toEqual([]);
  expect(await due(HISTORY_MS - 1)).toEqual([]);
  expect(await due(HISTORY_MS)).toEqual(['manifests/1-1-1', 'objects/1-1-1']);
});

test('the objects of a round that has no manifest yet stay, however long it takes', async () => {
  await publish(1, 1, []);
  for (const name of ['1-2-0', '2-1-0']) await store.put(folder.objectKey(name), Buffer.alloc(1));
  expect(await dueLater()).toEqual([]);
});

test('of a broker that is gone, only the objects that the new leader uses stay', async () => {
  await publish(1, 1, ['1-1-0', '1-1-1']);
  await publish(2, 1, ['1-1-0', '2-1-0'], { leaderEpoch: 1 });
  expect(await dueLater()).toEqual(['objects/1-1-1']);
});

test('an object that is used again begins a new period', async () => {
  await publish(1, 1, ['1-1-0']);
  await publish(2, 1, [], { leaderEpoch: 1 });
  await due(0);
  await publish(3, 1, ['1-1-0'], { leaderEpoch: 2 });
  expect(await due(HISTORY_MS)).toEqual([]);
});

test('a topic counts as deleted only by metadata that is as new as the manifest', async () => {
  await publish(1, 1, ['1-1-0']);
  expect(await dueLater(imageOf([], 9))).toEqual([]);
  expect(await dueLater(imageOf([], 10))).toEqual(['objects/1-1-0']);
});

test('a damaged manifest is named, the one before it is read, and nothing goes', async () => {
  await publish(1, 1, ['1-1-0', '1-1-1']);
  await publish(1, 2, ['1-1-0']);
  await publish(1, 3, ['1-1-1']);
  store.damage(folder.manifestKey('1-3-3'), 20);
  const { damaged, manifests } = await folder.survey(noPause);
  expect(damaged).toEqual([expect.stringMatching(/manifests\/1-3-3 cannot be read: its checksum is wrong/)]);
  expect(manifests.map(({ object }) => object.round)).toEqual([2]);
  expect(await dueLater()).toEqual([]);
});

test('a store that fails is not taken for a damaged manifest', async () => {
  await publish(1, 1, []);
  store.fault = ({ operation }) => (operation === 'get' ? { fail: 'unavailable' } : undefined);
  await expect(folder.survey(noPause)).rejects.toThrow('unavailable');
});

test('a cluster that is formatted again with its id has another backup, and leaves the first alone', async () => {
  await publish(1, 7, ['1-1-0']);
  const first = folder.name;
  folder = new BackupFolder(store, 'root/', backupName('cluster', 'AAAAAAAAAAAAAAAAAAAAAg'));
  await publish(1, 9, []);
  expect(await dueLater(imageOf([]))).toEqual([]);
  expect(Object.fromEntries(await listBackups(store, 'root/'))).toEqual({ [first]: 7, [folder.name]: 9 });
});
