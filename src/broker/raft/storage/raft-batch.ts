import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { LeaderEpoch, Offset, Timestamp } from '../../../common/base/int64.ts';
import { controlBatch } from '../../../common/record/control-records.ts';
import { batchesOf, type RecordBatch } from '../../../common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../common/record/record-batch-builder.ts';
import { type ControlRecord, controlRecordInput, decodeControlRecord } from '../control-record.ts';
import type { CommittedBatch } from '../raft-client.ts';

interface BatchPosition {
  readonly baseOffset: Offset;
  readonly epoch: LeaderEpoch;
  readonly timestamp: Timestamp;
}

/** Encodes a data batch. It is not compressed, has no producer id, and its records have no keys and no headers. */
export function encodeDataBatch(
  records: readonly Buffer[],
  { baseOffset, epoch, timestamp }: BatchPosition,
): Buffer {
  const builder = new RecordBatchBuilder({ baseOffset, partitionLeaderEpoch: epoch });
  for (const value of records) builder.append({ timestamp, key: null, value });
  return builder.build();
}

export function encodeControlBatch(
  controls: readonly ControlRecord[],
  { baseOffset, epoch, timestamp }: BatchPosition,
): Buffer {
  return controlBatch(controls.map(controlRecordInput), {
    baseOffset,
    timestamp,
    partitionLeaderEpoch: epoch,
  });
}

/** Decodes the records of a batch. Their values are views of its buffer. Throws `MalformedError`. */
export function decodeBatch(batch: RecordBatch): CommittedBatch {
  const records: Buffer[] = [];
  const controlRecords: ControlRecord[] = [];
  const isControl = batch.isControlBatch;
  for (const cursor = batch.cursor(); !cursor.done;) {
    cursor.next();
    if (isControl) controlRecords.push(decodeControlRecord(cursor.key(), cursor.value()));
    else {
      const value = cursor.value();
      if (value === null) throw new MalformedError('a metadata record has no value');
      records.push(value);
    }
  }
  return {
    baseOffset: batch.baseOffset,
    lastOffset: batch.lastOffset,
    epoch: batch.partitionLeaderEpoch,
    appendTimestamp: batch.maxTimestamp,
    sizeInBytes: batch.sizeInBytes,
    records,
    controlRecords,
  };
}

/** The complete batches of a buffer. Throws `MalformedError` for a batch that fails its CRC (S2). */
export function* validBatches(buffer: Buffer): Generator<RecordBatch> {
  for (const batch of batchesOf(buffer)) {
    if (!batch.isValid()) throw new MalformedError(`the batch at offset ${batch.baseOffset} fails its CRC`);
    yield batch;
  }
}
