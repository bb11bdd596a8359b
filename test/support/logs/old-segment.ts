import { closeSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { offsetPrefix } from '../../../src/broker/log/format/log-file-names.ts';
import { writeInt64 } from '../../../src/common/base/int64.ts';
import { ControlRecordType, endTransactionMarkerBatch } from '../../../src/common/record/control-records.ts';
import { RecordBatchBuilder, writeBatchHeader } from '../../../src/common/record/record-batch-builder.ts';

/** The default of `index.interval.bytes`. */
const INDEX_INTERVAL_BYTES = 4096;
const MARKER_BYTES = 78;
const WRITE_BYTES = 1 << 20;
/** Far above the ids that a new cluster gives to producers. */
const FIRST_PRODUCER_ID = 1e9;

export interface SegmentShape {
  readonly baseOffset: number;
  readonly batches: number;
  /** From {@link batchOf}. */
  readonly batch: Buffer;
  readonly aborts: number;
  timestampOf(offset: number): number;
}

/** A batch of about `bytes` with one record, which has no key and a value of zeros. */
export function batchOf(bytes: number): Buffer {
  return new RecordBatchBuilder()
    .append({ timestamp: 0, key: null, value: Buffer.alloc(bytes - 70) })
    .build();
}

/**
 * The files of one segment of an old broker, as Apache Kafka would have written them. Each batch has one offset. An
 * aborted transaction is one batch and its marker, and these pairs are spread evenly from the segment's start.
 */
export class OldSegment {
  private readonly shape: SegmentShape;
  /** The batches from one aborted transaction to the next. */
  private readonly abortPeriod: number;
  /** The position of each batch, and the length of the file. */
  private readonly positions: Int32Array;
  /** By the suffix of the file. */
  private readonly indexes: Record<string, Buffer>;

  constructor(shape: SegmentShape) {
    const { batches, batch, aborts } = shape;
    if (2 * aborts > batches) throw new Error(`${aborts} aborts do not fit a segment of ${batches} batches`);
    this.shape = shape;
    this.abortPeriod = Math.floor(batches / Math.max(1, aborts));
    this.positions = new Int32Array(batches + 1);
    for (let at = 0; at < batches; at++)
      this.positions[at + 1] = this.positions[at]! + (this.isAborted(at - 1) ? MARKER_BYTES : batch.length);
    this.indexes = { ...this.lookUpIndexes(), ...(aborts > 0 && { '.txnindex': this.transactionIndex() }) };
  }

  get bytes(): number {
    return this.positions.at(-1)!;
  }

  /** Writes the indexes, and `edgeBytes` at each end of the `.log`, with a hole between. Returns the file names. */
  write(folder: string, edgeBytes: number): string[] {
    const { baseOffset, batches, batch } = this.shape;
    const stem = offsetPrefix(baseOffset);
    const edge = Math.min(batches, Math.ceil(edgeBytes / batch.length));
    const file = openSync(join(folder, `${stem}.log`), 'w');
    try {
      this.writeBatches(file, 0, edge);
      this.writeBatches(file, Math.max(edge, batches - edge), batches);
    } finally {
      closeSync(file);
    }
    for (const [suffix, content] of Object.entries(this.indexes))
      writeFileSync(join(folder, stem + suffix), content);
    return ['.log', ...Object.keys(this.indexes)].map(suffix => stem + suffix);
  }

  private isAborted(at: number): boolean {
    return at >= 0 && at % this.abortPeriod === 0 && at / this.abortPeriod < this.shape.aborts;
  }

  private get producerId(): number {
    return FIRST_PRODUCER_ID + this.shape.baseOffset;
  }

  private writeBatches(file: number, from: number, to: number): void {
    const chunk = Buffer.allocUnsafe(WRITE_BYTES + this.shape.batch.length);
    for (let at = from; at < to;) {
      const position = this.positions[at]!;
      let length = 0;
      while (at < to && length < WRITE_BYTES) length += this.batchAt(at++).copy(chunk, length);
      if (writeSync(file, chunk, 0, length, position) < length) throw new Error('the disk is full');
    }
  }

  /** The bytes are valid until the next call. */
  private batchAt(at: number): Buffer {
    const { batch } = this.shape;
    const place = { baseOffset: this.shape.baseOffset + at, partitionLeaderEpoch: 0 };
    const timestamp = this.shape.timestampOf(place.baseOffset);
    const producer = { producerId: this.producerId, producerEpoch: 0 };
    if (this.isAborted(at - 1)) {
      const type = ControlRecordType.ABORT;
      return endTransactionMarkerBatch({ type, coordinatorEpoch: 0, timestamp, ...place, ...producer });
    }
    const options = this.isAborted(at)
      ? { isTransactional: true, baseSequence: at / this.abortPeriod, ...place, ...producer }
      : place;
    const records = { lastOffsetDelta: 0, baseTimestamp: timestamp, maxTimestamp: timestamp, count: 1 };
    writeBatchHeader(batch, options, records);
    return batch;
  }

  private lookUpIndexes(): Record<string, Buffer> {
    const { baseOffset, batches, timestampOf } = this.shape;
    const offsets = Buffer.alloc(8 * batches);
    const times = Buffer.alloc(12 * batches);
    let [offsetsEnd, timesEnd, indexed] = [0, 0, 0];
    for (let at = 0; at < batches; at++) {
      const isDue = this.positions[at]! - indexed > INDEX_INTERVAL_BYTES;
      if (isDue) {
        indexed = this.positions[at]!;
        offsetsEnd = offsets.writeInt32BE(indexed, offsets.writeInt32BE(at, offsetsEnd));
      }
      // A roll and a clean stop add an entry for the highest timestamp.
      if (isDue || at === batches - 1) {
        writeInt64(times, timesEnd, timestampOf(baseOffset + at));
        timesEnd = times.writeInt32BE(at, timesEnd + 8);
      }
    }
    return { '.index': offsets.subarray(0, offsetsEnd), '.timeindex': times.subarray(0, timesEnd) };
  }

  /** An entry has a version, the producer id, the first offset, the marker's offset and the last stable offset. */
  private transactionIndex(): Buffer {
    const { baseOffset, aborts } = this.shape;
    const entries = Buffer.alloc(34 * aborts);
    for (let abort = 0; abort < aborts; abort++) {
      const first = baseOffset + abort * this.abortPeriod;
      for (const [field, value] of [this.producerId, first, first + 1, first + 2].entries())
        writeInt64(entries, 34 * abort + 2 + 8 * field, value);
    }
    return entries;
  }
}
