import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  decodeManifest,
  encodeManifest,
  framed,
  unframed,
} from '../../../../../src/broker/backup/format/backup-format.ts';
import { BackupKey, backupKeyOf, WrongKeyError } from '../../../../../src/broker/backup/format/backup-key.ts';
import { isStoreReadOnly, RESTORED_FROM_KEY } from '../../../../../src/broker/backup/store-read-only.ts';
import { MalformedError } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { crc32c } from '../../../../../src/common/base/bytes/crc32c.ts';
import type { KafkaConfig } from '../../../../../src/common/config/kafka-config.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { entry, imageOf, manifest, noPause, piece, TOPIC_RECORD } from '../backup-samples.ts';

const SAMPLE = manifest([
  entry([piece(0, 5), piece(5, 9, { position: 40, crc: 0xffff_fffe })]),
  entry([], { partition: 1, logStartOffset: 2n ** 60n, baseOffset: 2n ** 60n, endOffset: 2n ** 60n }),
]);
const SECRET = 'x'.repeat(32);
const config = (name: string, value: string) =>
  metadataRecord('ConfigRecord', { resourceType: 4, resourceName: '', name, value });

function changed(bytes: Buffer, position: number, mask: number): Buffer {
  const copy = Buffer.from(bytes);
  copy[position % copy.length]! ^= mask;
  return copy;
}
const change = [fc.nat(), fc.integer({ min: 1, max: 255 })] as const;

describe('a manifest', async () => {
  const bytes = await encodeManifest(SAMPLE, noPause);

  test('is read as it was written', async () => {
    expect(await decodeManifest(bytes, noPause)).toEqual(SAMPLE);
  });

  test('is refused with any byte changed, and when it is cut', () => {
    for (let position = 0; position < bytes.length; position++) {
      expect(() => unframed(changed(bytes, position, 1))).toThrow(MalformedError);
      expect(() => unframed(bytes.subarray(0, position))).toThrow(MalformedError);
    }
  });

  test('with a right checksum over wrong bytes is refused, or names only objects of its folder', async () => {
    await fc.assert(
      fc.property(...change, async (position, mask) => {
        const result = await decodeManifest(
          framed([changed(unframed(bytes), position, mask)]),
          noPause,
        ).catch(error => error);
        if (result instanceof Error) expect(result).toBeInstanceOf(MalformedError);
        else
          for (const { pieces } of result.entries)
            for (const { object } of pieces) expect(object).toMatch(/^[\d-]+$/);
      }),
      { numRuns: 500 },
    );
  });

  test('of a later version says so', () => {
    const later = changed(bytes, 5, 1);
    later.writeUInt32BE(crc32c(later, 0, later.length - 4), later.length - 4);
    expect(() => unframed(later)).toThrow('version 1, which only a later Odradek can read');
  });

  test.each([
    ['a path as the name of an object', entry([piece(0, 5, { object: '../../x' })])],
    ['pieces that overlap', entry([piece(0, 5), piece(4, 9)])],
    ['a piece beyond its end', entry([piece(0, 5)], { endOffset: 4 })],
  ])('with %s is refused', async (_, wrong) => {
    await expect(decodeManifest(await encodeManifest(manifest([wrong]), noPause), noPause)).rejects.toThrow(
      'is invalid',
    );
  });
});

describe('the metadata', async () => {
  const key = new BackupKey(SECRET);
  const image = imageOf([TOPIC_RECORD, config('ssl.key.password', 'open sesame')]);
  const object = await key.encrypt(image, new ManualRuntime().random, noPause);

  test('shows no secret, and is read with the key', () => {
    expect(object.includes('sesame') || object.includes('orders')).toBe(false);
    expect([...new BackupKey(SECRET).decrypt(object).records()]).toEqual([...image.records()]);
  });

  test('tells a wrong key from corruption', async () => {
    expect(() => new BackupKey(`${SECRET}y`).decrypt(object)).toThrow(WrongKeyError);
    await fc.assert(
      fc.property(
        ...change,
        (at, mask) => void expect(() => key.decrypt(changed(object, at, mask))).toThrow(MalformedError),
      ),
    );
  });

  test('is refused after a change that keeps the checksum right, and when it is cut', () => {
    const body = unframed(object);
    for (let position = 8; position < body.length; position++) {
      expect(() => key.decrypt(framed([changed(body, position, 1)]))).toThrow('was changed');
      expect(() => key.decrypt(framed([body.subarray(0, position)]))).toThrow(MalformedError);
    }
  });
});

describe('the key', () => {
  const { disk, random } = new ManualRuntime();
  const keyOf = (values: Record<string, string>) => {
    const given = {
      optionalString: (name: string) => values[name] ?? null,
      absolutePath: (path: string) => path,
    };
    return backupKeyOf(disk, given as KafkaConfig);
  };

  test.each([
    ['a line end', Buffer.from(`${SECRET}\r\n`)],
    ['UTF-16', Buffer.from(`\ufeff${SECRET}\r\n`, 'utf16le')],
  ])('in a file with %s is the same as in the configuration', async (_, content) => {
    disk.replaceFileSync('/key', content);
    const object = await keyOf({ 'backup.key.file': '/key' })!.encrypt(
      imageOf([TOPIC_RECORD]),
      random,
      noPause,
    );
    expect(keyOf({ 'backup.key': SECRET })!.decrypt(object).topics.size).toBe(1);
  });

  test('in another encoding is refused with the remedy, and does not become another key', () => {
    for (const encoding of ['latin1', 'utf16le'] as const) {
      disk.replaceFileSync('/key', Buffer.from(`${SECRET}ü`, encoding));
      expect(() => keyOf({ 'backup.key.file': '/key' })).toThrow(/line 1: .*iconv/);
    }
  });

  test('is refused if it is short, missing or given twice', () => {
    expect(keyOf({})).toBeUndefined();
    expect(() => keyOf({ 'backup.key': 'short' })).toThrow(/has 5 characters.*head -c 32/);
    expect(() => keyOf({ 'backup.key.file': '/none' })).toThrow('/none cannot be read');
    expect(() => keyOf({ 'backup.key': SECRET, 'backup.key.file': '/key' })).toThrow('not both');
  });
});

test('the store is read-only before any metadata is known, and after a restore', () => {
  expect(isStoreReadOnly(MetadataImage.EMPTY)).toBe(true);
  expect(isStoreReadOnly(imageOf([config(RESTORED_FROM_KEY, 'a.b')]))).toBe(true);
  expect(isStoreReadOnly(imageOf([TOPIC_RECORD]))).toBe(false);
});
