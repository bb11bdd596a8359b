import { MalformedError } from '../../../src/common/base/bytes/byte-reader.ts';
import type { Offset } from '../../../src/common/base/int64.ts';
import { errorName } from '../../../src/common/protocol/errors.ts';
import type { FetchResponse } from '../../../src/common/protocol/messages/01-fetch.ts';
import { batchesOf, type RecordBatch } from '../../../src/common/record/record-batch.ts';
import { committedFilter } from '../../support/records/committed-filter.ts';
import { contentOf } from './drawn-partition.ts';

export const CORRUPT_BYTES = 'corrupt bytes in a response';
export const EMPTY_RESPONSES = 'empty responses';
/** A consumer counts as stuck after this many responses in a row without a new batch. */
const EMPTY_RESPONSES_MAX = 5;

/** The records that a consumer gets from one partition. Like the Java consumer, it stops at a wrong checksum. */
export class Reading {
  /** The contents by offset. */
  readonly records = new Map<number, string>();
  readonly isCommitted: boolean;
  position: Offset;
  /** Why the consumer is not at the end of the partition; `undefined` if it is. */
  obstacle: string | undefined = 'no response';
  /** The end for its isolation level, in the last response. */
  endOffset: Offset = -1;
  private emptyResponses = 0;

  constructor(position: number, isCommitted: boolean) {
    this.position = position;
    this.isCommitted = isCommitted;
  }

  /** Returns whether there is more to fetch. */
  take(fetched: FetchResponse['responses'][number]['partitions'][number]): boolean {
    if (fetched.errorCode !== 0) return this.stop(errorName(fetched.errorCode));
    const isVisible = committedFilter(this.isCommitted ? fetched.abortedTransactions : null);
    try {
      for (const batch of batchesOf(fetched.records ?? Buffer.alloc(0))) {
        if (!batch.isValid()) return this.stop(CORRUPT_BYTES);
        this.takeBatch(batch, isVisible(batch));
      }
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      return this.stop(CORRUPT_BYTES);
    }
    this.endOffset = this.isCommitted ? fetched.lastStableOffset : fetched.highWatermark;
    if (this.position >= this.endOffset) return this.stop(undefined);
    return this.emptyResponses++ < EMPTY_RESPONSES_MAX || this.stop(EMPTY_RESPONSES);
  }

  private takeBatch(batch: RecordBatch, isVisible: boolean): void {
    if (batch.nextOffset <= this.position) return;
    for (const record of isVisible ? batch.records() : [])
      if (record.offset >= this.position) this.records.set(Number(record.offset), contentOf(record));
    this.position = batch.nextOffset;
    this.emptyResponses = 0;
  }

  private stop(obstacle: string | undefined): false {
    this.obstacle = obstacle;
    return false;
  }
}
