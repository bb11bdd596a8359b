import { expect, test } from 'vitest';
import { BackupFolder, backupName } from '../../../../../src/broker/backup/format/backup-folder.ts';
import { encodeManifest, type Manifest } from '../../../../../src/broker/backup/format/backup-format.ts';
import { BackupKey } from '../../../../../src/broker/backup/format/backup-key.ts';
import type { MetadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { readSource } from '../../../../../src/programs/restore/source/restore-source.ts';
import { AivenLayout } from '../../../../../src/broker/tiered/layout/aiven-layout.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { MemoryStore } from '../../../../support/tier/memory-store.ts';
import {
  entry,
  imageOf,
  ledBy,
  manifest,
  NOW_MS,
  noPause,
  piece,
  TOPIC_ID,
  TOPIC_RECORD,
} from '../../../broker/backup/backup-samples.ts';

const KEY = 'k'.repeat(32);
const SETTINGS = `remote.log.storage.system.enable=true\nremote.log.storage.url=/store\nbackup.key=${KEY}`;

interface BrokerBackup {
  readonly manifest: Manifest;
  /** `undefined` if the object is missing. */
  readonly metadata: MetadataRecord[] | undefined;
  readonly key?: string;
}

/** Reads a backup of the brokers 1, 2, and so on. */
async function read(brokers: readonly BrokerBackup[], skipsDamaged = false) {
  const runtime = new ManualRuntime();
  const store = new MemoryStore();
  const folder = new BackupFolder(store, '', backupName('c', TOPIC_ID));
  for (const [index, { manifest: each, metadata, key = KEY }] of brokers.entries()) {
    await store.put(
      folder.manifestKey(`${index + 1}-1-${each.capturedMs}`),
      await encodeManifest(each, noPause),
    );
    if (metadata === undefined) continue;
    const object = await new BackupKey(key).encrypt(imageOf(metadata), runtime.random, noPause);
    await store.put(folder.objectKey(each.metadataObject), object);
  }
  const node = { path: 'server.properties', overrides: [], config: brokerConfig(SETTINGS) };
  return await readSource(
    { runtime, segments: new AivenLayout(store, '', 1024), root: '', node },
    { skipsDamaged },
  );
}

const NEWEST = manifest([entry([piece(0, 5)])]);
const OLDER = manifest([], { capturedMs: NOW_MS - 86_400_000, metadataOffset: 5, metadataObject: '2-1-0' });
const ORDERS = [TOPIC_RECORD, ledBy(1)];

/** Reads a backup in which the metadata of broker 1 is missing. Broker 2 has stored `older` a day before. */
function readWith(older: MetadataRecord[], skipsDamaged: boolean) {
  return read(
    [
      { manifest: NEWEST, metadata: undefined },
      { manifest: OLDER, metadata: older },
    ],
    skipsDamaged,
  );
}

test("another broker's metadata replaces a missing copy, and its time is named", async () => {
  const { image, corrupt } = await readWith([TOPIC_RECORD, ledBy(1)], false);
  expect(image.topics.partitionCount).toBe(1);
  expect([...corrupt]).toEqual([
    expect.stringContaining('objects/1-1-9 cannot be read'),
    expect.stringMatching(/^the newest metadata that can be read is from 2023-11-13\S+$/),
  ]);
});

test('older metadata that lacks partitions of the backup is used only with --skip-damaged', async () => {
  await expect(readWith([], false)).rejects.toThrow(
    /1-1-9 cannot be read.*lacks 1 newer partitions.*--skip-damaged/s,
  );
  const { corrupt, lost } = await readWith([], true);
  expect([...corrupt].at(-1)).toContain('lacks 1 newer partitions');
  expect(lost).toEqual([{ partition: `${TOPIC_ID}-0`, from: 0, to: undefined }]);
});

test('every copy of the metadata is tried if the brokers had different keys', async () => {
  const other = { manifest: NEWEST, metadata: ORDERS, key: 'o'.repeat(32) };
  const { image, corrupt } = await read([other, { manifest: OLDER, metadata: ORDERS }]);
  expect(image.topics.partitionCount).toBe(1);
  expect([...corrupt][0]).toContain('1-1-9 cannot be read: it was encrypted with another key');
  await expect(read([other, { manifest: OLDER, metadata: [] }])).rejects.toThrow(
    'backup.key.file of broker 1',
  );
  await expect(read([other, { ...other, manifest: OLDER }])).rejects.toThrow('the key is wrong');
});

test("a partition without an entry counts as empty only if its first leader's backup is from before it", async () => {
  const led = (leaderEpoch: number): MetadataRecord[] => {
    const record = ledBy(2);
    return [TOPIC_RECORD, { ...record, data: { ...record.data, leaderEpoch } } as MetadataRecord];
  };
  const emptyUntil = async (newest: MetadataRecord[], ofLeader: MetadataRecord[] | undefined) => {
    const leader = { manifest: { ...OLDER, capturedMs: NOW_MS - 5 }, metadata: ofLeader };
    return [...(await read([{ manifest: manifest([]), metadata: newest }, leader])).emptyUntil.values()];
  };
  expect(await emptyUntil(led(0), [])).toEqual([NOW_MS - 5]);
  expect(await emptyUntil(led(1), [])).toEqual([]);
  expect(await emptyUntil(led(0), led(0))).toEqual([]);
  expect(await emptyUntil(led(0), undefined)).toEqual([]);
});
