import { expect, test } from 'vitest';
import { ZERO_UUID } from '../../../../../src/common/base/uuid.ts';
import {
  groupRecordSerde,
  type OffsetCommitRecord,
} from '../../../../../src/broker/coordinator/group/records/group-records.ts';
import { correctionsOf } from '../../../../../src/programs/restore/directories/offset-corrections.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { RecordBatch } from '../../../../../src/common/record/record-batch.ts';
import { transactionMarkerBatch } from '../../../../../src/common/record/transaction-marker.ts';
import { imageOf, NOW_MS } from '../../../broker/backup/backup-samples.ts';

const image = imageOf([]);
const serde = groupRecordSerde(() => image.features.metadataVersion);
const PRODUCER = { producerId: 5, producerEpoch: 0 };
const END = 100;

function commit(offset: number | null, { timestamp = NOW_MS, isTransactional = false } = {}): Buffer {
  const rest = {
    leaderEpoch: 4,
    metadata: '',
    commitTimestamp: timestamp,
    expireTimestamp: -1,
    topicId: ZERO_UUID,
  };
  const key = { group: 'g', topic: 'orders', partition: 0 };
  const record = serde.serialize({
    type: 'offset-commit',
    key,
    value: offset === null ? null : { offset, ...rest },
  });
  return new RecordBatchBuilder(isTransactional ? { ...PRODUCER, isTransactional } : {})
    .append({ timestamp, ...record })
    .build();
}

const end = (isCommit: boolean): Buffer =>
  transactionMarkerBatch({ ...PRODUCER, coordinatorEpoch: 0, isCommit, transactionVersion: 0 }, NOW_MS);
const late = { timestamp: NOW_MS + 1 };
const inTransaction = { ...late, isTransactional: true };

test.each<[string, Buffer[], [number, number][]]>([
  ['an offset up to the log end stays', [commit(500), commit(END)], []],
  ['an offset beyond the log end is lowered, and loses its epoch', [commit(101)], [[END, -1]]],
  ['a deleted offset does not come back', [commit(500), commit(null)], []],
  [
    'plain commits after the oldest backup are taken back',
    [commit(10), commit(20, late), commit(30, late)],
    [[10, 4]],
  ],
  ['a first commit stays even if it is late', [commit(20, late)], []],
  ['a committed transaction is not taken back', [commit(10), commit(20, inTransaction), end(true)], []],
  ['a committed transaction is lowered', [commit(500, inTransaction), end(true)], [[END, -1]]],
  ['an aborted transaction does not count', [commit(10), commit(500, inTransaction), end(false)], []],
  ['a plain commit during a transaction counts', [commit(500, inTransaction), commit(10), end(true)], []],
])('%s', (_, batches, expected) => {
  const corrections = correctionsOf('__consumer_offsets', { image, oldestMs: NOW_MS, endOf: () => END })!;
  batches.forEach((bytes, offset) => {
    const batch = new RecordBatch(bytes);
    batch.setBaseOffset(offset);
    corrections.take(batch);
  });
  const records = corrections
    .records()
    .map(({ key, value }) => serde.deserialize(key, value) as OffsetCommitRecord);
  expect(records.map(({ value }) => [value!.offset, value!.leaderEpoch])).toEqual(expected);
});
