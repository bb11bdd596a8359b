import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { MalformedError } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { RecordBatch } from '../../../../../src/common/record/record-batch.ts';
import {
  type CatalogRecord,
  catalogBatches,
  catalogPartitionOf,
  decodeCatalogRecord,
  encodeCatalogRecord,
  finishedSegmentRecords,
  partitionNamedBy,
} from '../../../../../src/broker/tiered/catalog/catalog-records.ts';
import { remoteMetadataTexts } from '../../../../../src/programs/tools/kafka/dump/remote-metadata-texts.ts';
import { ORDERS, segmentOf } from '../../../../support/tier/catalog-fixture.ts';

/* The bytes, texts and partitions below were printed by the classes of Apache Kafka 4.4.0. */

const ID = '8Jv3nKxZTm2c4WfQ0aLr9g';
const CHANGE = { partition: ORDERS, brokerId: 3, changedMs: 1_700_000_001_000 };
const CUSTOM = Buffer.from([1, 2, 3]);
const SEGMENT = {
  ...segmentOf(ORDERS, 1, { id: ID, maxTimestamp: 1_700_000_000_000 }),
  epochs: [
    { epoch: 2, startOffset: 100 },
    { epoch: 5, startOffset: 150 },
  ],
  type: 'segment',
} as const;

const PARTITION_HEX = '076f7264657273ab54a1fbdfc84a26bfcf018837346fc90000000700';
const ID_HEX = `${PARTITION_HEX}f09bf79cac594e6d9ce167d0d1a2ebf600`;
const SEGMENT_HEX =
  `010000${ID_HEX}000000000000006400000000000000c7000000030000018bcfe568000000018bcfe56be8` +
  '03000000020000000000000064000000000500000000000000960000001000';
const CHANGE_HEX = '000000030000018bcfe56be8';
const ID_TEXT = `remoteLogSegmentId=RemoteLogSegmentId{topicIdPartition=q1Sh-9_ISia_zwGINzRvyQ:orders-7, id=${ID}}`;
const SEGMENT_TEXT =
  `RemoteLogSegmentMetadata{${ID_TEXT}, startOffset=100, endOffset=199, brokerId=3, maxTimestampMs=1700000000000, ` +
  'eventTimestampMs=1700000001000, segmentLeaderEpochs={2=100, 5=150}, segmentSizeInBytes=4096';

const CASES: [CatalogRecord, hex: string, text: string][] = [
  [
    SEGMENT,
    `${SEGMENT_HEX}000001000101`,
    `${SEGMENT_TEXT}, customMetadata=Optional.empty, state=COPY_SEGMENT_STARTED, txnIdxEmpty=true}`,
  ],
  [
    { ...SEGMENT, customMetadata: CUSTOM, isTxnIndexEmpty: false },
    `${SEGMENT_HEX}040102030000`,
    `${SEGMENT_TEXT}, customMetadata=Optional[CustomMetadata{3 bytes}], state=COPY_SEGMENT_STARTED, txnIdxEmpty=false}`,
  ],
  [
    { ...CHANGE, type: 'update', id: ID, state: 1, customMetadata: CUSTOM },
    `010100${ID_HEX}${CHANGE_HEX}040102030100`,
    `RemoteLogSegmentMetadataUpdate{${ID_TEXT}, customMetadata=Optional[CustomMetadata{3 bytes}], state=COPY_SEGMENT_FINISHED, eventTimestampMs=1700000001000, brokerId=3}`,
  ],
  [
    { ...CHANGE, type: 'deletion', state: 0 },
    `010200${PARTITION_HEX}${CHANGE_HEX}0000`,
    'RemotePartitionDeleteMetadata{topicPartition=q1Sh-9_ISia_zwGINzRvyQ:orders-7, state=DELETE_PARTITION_MARKED, eventTimestampMs=1700000001000, brokerId=3}',
  ],
];

const dumped = (value: Buffer | null) =>
  remoteMetadataTexts({ offset: 9, timestamp: 0, key: null, value, headers: [], sequence: -1 }).payload;

test.each(CASES)('record %# has the bytes and the text of Apache Kafka', (record, hex, text) => {
  const value = Buffer.from(hex, 'hex');
  expect(encodeCatalogRecord(record).toString('hex')).toBe(hex);
  expect(decodeCatalogRecord(value)).toEqual(record);
  expect(dumped(value)).toBe(text);
});

test('kafka-dump-log.sh skips a record that it cannot read', () => {
  expect(dumped(Buffer.from('text'))).toMatch(/^Error at offset 9, skipping/);
  expect(dumped(null)).toMatch(/^Error at offset 9, skipping/);
});

test("a partition's records go where Apache Kafka's partitioner puts them", () => {
  const placesOf = (topicId: string) =>
    [0, 1, 2, 7, 999, 2147483647].map(partition =>
      catalogPartitionOf({ topicId, topic: 'x', partition }, 50),
    );
  expect(placesOf(ORDERS.topicId)).toEqual([42, 33, 19, 36, 34, 35]);
  expect(placesOf(ID)).toEqual([18, 10, 47, 26, 12, 23]);
});

test('a record of a later version is unreadable, and still names its partition', () => {
  const value = Buffer.from(`010001${ID_HEX}`, 'hex');
  expect(() => decodeCatalogRecord(value)).toThrow('version 1 of record type 0 is unknown');
  expect(partitionNamedBy(value)).toEqual(ORDERS);
  expect(partitionNamedBy(Buffer.from(`020000${ID_HEX}`, 'hex'))).toBeUndefined();
});

test('a name that would lead out of its folder in the store is refused', () => {
  const value = encodeCatalogRecord({ ...SEGMENT, partition: { ...ORDERS, topic: '../orders' } });
  expect(() => decodeCatalogRecord(value)).toThrow(MalformedError);
});

test('changed and cut records are decoded or refused, and nothing else is thrown', async () => {
  const changes = fc.array(fc.tuple(fc.nat(120), fc.nat(255)), { maxLength: 3 });
  await fc.assert(
    fc.property(fc.constantFrom(...CASES), changes, fc.nat(200), ([, hex], bytes, size) => {
      const value = Buffer.from(hex, 'hex').subarray(0, size);
      for (const [position, byte] of bytes) value[position] = byte;
      partitionNamedBy(value);
      try {
        decodeCatalogRecord(value);
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedError);
      }
    }),
    { numRuns: 500 },
  );
});

test('many records are split into batches that a broker applies in a short step, and a group stays together', () => {
  const groups = Array.from({ length: 4000 }, (_, number) =>
    finishedSegmentRecords(segmentOf(ORDERS, number)),
  );
  const batches = Array.from(catalogBatches(groups, 0), bytes => new RecordBatch(bytes));
  expect(batches.length).toBeGreaterThan(1);
  expect(batches.filter(({ count, sizeInBytes }) => count % 2 !== 0 || sizeInBytes > 70_000)).toEqual([]);
  expect(batches.reduce((sum, { count }) => sum + count, 0)).toBe(8000);
});
