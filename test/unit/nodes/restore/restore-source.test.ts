import { expect, test } from 'vitest';
import { BackupFolder, backupName } from '../../../../src/backup/backup-folder.ts';
import { encodeManifest } from '../../../../src/backup/backup-format.ts';
import { BackupKey } from '../../../../src/backup/backup-key.ts';
import type { MetadataRecord } from '../../../../src/metadata/metadata-record.ts';
import { readSource } from '../../../../src/nodes/restore/restore-source.ts';
import { AivenLayout } from '../../../../src/tiered/layout/aiven-layout.ts';
import { brokerConfig } from '../../../support/broker-config.ts';
import { ManualRuntime } from '../../../support/manual-runtime.ts';
import { MemoryStore } from '../../../support/memory-store.ts';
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
} from '../../backup/backup-samples.ts';

const KEY = 'k'.repeat(32);
const SETTINGS = `remote.log.storage.system.enable=true\nremote.log.storage.url=/store\nbackup.key=${KEY}`;

/** Reads a backup in which the metadata of broker 1 is missing. Broker 2 has stored `older` a day before. */
async function readWith(older: MetadataRecord[], skipsDamaged: boolean) {
  const runtime = new ManualRuntime();
  const store = new MemoryStore();
  const folder = new BackupFolder(store, '', backupName('c', TOPIC_ID));
  const olderHead = { capturedMs: NOW_MS - 86_400_000, metadataOffset: 5, metadataObject: '2-1-0' };
  for (const [index, each] of [manifest([entry([piece(0, 5)])]), manifest([], olderHead)].entries())
    await store.put(
      folder.manifestKey(`${index + 1}-1-${each.capturedMs}`),
      await encodeManifest(each, noPause),
    );
  await store.put(
    folder.objectKey('2-1-0'),
    await new BackupKey(KEY).encrypt(imageOf(older), runtime.random, noPause),
  );
  const node = { path: 'server.properties', overrides: [], config: brokerConfig(SETTINGS) };
  return await readSource(
    { runtime, segments: new AivenLayout(store, '', 1024), root: '', node },
    { skipsDamaged },
  );
}

test("another broker's metadata replaces a missing copy, and its time is named", async () => {
  const { image, damaged } = await readWith([TOPIC_RECORD, ledBy(1)], false);
  expect(image.topics.partitionCount).toBe(1);
  expect([...damaged]).toEqual([
    expect.stringContaining('objects/1-1-9 cannot be read'),
    expect.stringMatching(/^the newest metadata that can be read is from 2023-11-13\S+$/),
  ]);
});

test('older metadata that lacks partitions of the backup is used only with --skip-damaged', async () => {
  await expect(readWith([], false)).rejects.toThrow(
    /1-1-9 cannot be read.*lacks 1 newer partitions.*--skip-damaged/s,
  );
  expect([...(await readWith([], true)).damaged].at(-1)).toContain('lacks 1 newer partitions');
});
