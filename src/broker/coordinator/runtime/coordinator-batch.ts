import { add64, type Offset, type ProducerId, type Timestamp } from '../../../common/base/int64.ts';
import type { CompressionType } from '../../../common/compression/compression-type.ts';
import type { VerificationGuard } from '../../log/producers/verification-guard.ts';
import { RecordBatchBuilder } from '../../../common/record/record-batch-builder.ts';
import { RECORD_BATCH_OVERHEAD } from '../../../common/record/record-batch.ts';
import type { SerializedRecord } from './coordinator-shard.ts';
import type { Completion } from './deferred-events.ts';
import type { CoordinatorAppendOptions } from './partition-writer.ts';

/** The open transaction in which records are written. */
export interface VerifiedTransaction {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  /** The result of verifying the transaction; `undefined` if no verification was needed. */
  readonly verificationGuard?: VerificationGuard | undefined;
}

/** One record batch for the log, with the operations that wait for it. */
export interface AppendableBatch {
  /** The offset of its first record. If the append fails, the state reverts to the snapshot at this offset. */
  readonly baseOffset: Offset;
  /** The offset after its last record. */
  readonly nextOffset: Offset;
  readonly appendOptions: CoordinatorAppendOptions;
  /** The operations that wait for the batch, including those that added no records to it. */
  readonly waiting: readonly Completion[];
  build(): Buffer;
}

export interface CoordinatorBatchOptions {
  readonly baseOffset: Offset;
  readonly maxBytes: number;
  readonly compression: CompressionType;
  /** The timestamp of all its records. */
  readonly timestamp: Timestamp;
  /** Left out for records outside of any transaction. */
  readonly transaction?: VerifiedTransaction | undefined;
}

/** The log does not check the coordinator's sequences, so all its transactional batches start with this one. */
const BASE_SEQUENCE = 0;

/** The records of one or more operations of a shard that go to the log as one record batch. */
export class CoordinatorBatch implements AppendableBatch {
  readonly baseOffset: Offset;
  readonly transaction: VerifiedTransaction | undefined;
  readonly appendOptions: CoordinatorAppendOptions;
  readonly waiting: Completion[] = [];
  private readonly maxBytes: number;
  private readonly builder: RecordBatchBuilder;
  readonly timestamp: Timestamp;

  constructor(options: CoordinatorBatchOptions) {
    const { baseOffset, maxBytes, compression, timestamp, transaction } = options;
    this.baseOffset = baseOffset;
    this.transaction = transaction;
    this.appendOptions = { verificationGuard: transaction?.verificationGuard };
    this.maxBytes = maxBytes;
    this.timestamp = timestamp;
    this.builder = new RecordBatchBuilder(
      transaction === undefined
        ? { compression }
        : { compression, isTransactional: true, baseSequence: BASE_SEQUENCE, ...producerOf(transaction) },
    );
  }

  get nextOffset(): Offset {
    return add64(this.baseOffset, this.builder.count);
  }

  /** Whether `records` fit, by an upper bound of their size. */
  hasRoomFor(records: readonly SerializedRecord[]): boolean {
    return this.builder.sizeInBytes + sizeBound(records) <= this.maxBytes;
  }

  append({ key, value }: SerializedRecord): void {
    this.builder.append({ timestamp: this.timestamp, key, value });
  }

  build(): Buffer {
    return this.builder.build();
  }
}

function producerOf({ producerId, producerEpoch }: VerifiedTransaction) {
  return { producerId, producerEpoch };
}

/** The most bytes that a record needs besides its key and value: lengths, deltas, attributes, header count. */
const RECORD_OVERHEAD_MAX = 32;

function sizeBound(records: readonly SerializedRecord[]): number {
  let size = 0;
  for (const { key, value } of records) size += RECORD_OVERHEAD_MAX + key.length + (value?.length ?? 0);
  return size;
}

/** Whether `records` fit into a batch of their own. */
export function fitsInBatch(records: readonly SerializedRecord[], maxBytes: number): boolean {
  return RECORD_BATCH_OVERHEAD + sizeBound(records) <= maxBytes;
}
