import { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import type { Offset, ProducerId } from '../../../common/base/int64.ts';
import type { BatchRoom } from '../../../common/runtime/batch-room.ts';
import type { FileRange } from '../../../common/runtime/runtime.ts';
import type { VolumeUser } from '../disk/volume-user.ts';

/** Consecutive whole batches of one log, in memory or still on disk. */
export interface FetchSlice {
  /**
   * The size in bytes if the batches are in memory; else an upper bound, unless the first batch is larger than
   * requested.
   */
  readonly sizeInBytes: number;
  /** Whether the batches are in memory, so that {@link load} returns a `Buffer`. */
  readonly isLoaded: boolean;
  /**
   * Returns the batches, which must not be changed: a `Buffer` without a copy if they are in memory, else the promise
   * of one read. It rejects with a `KafkaError` (CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR). It returns no batches if the
   * first one is larger than planned, and `room` refuses the rest. A read from the volume waits for a turn of `user`.
   */
  load(user?: VolumeUser, room?: BatchRoom): Buffer | Promise<Buffer>;
  /** In place of {@link load}, for batches on disk: checks them too, but may return them as a range of their file. */
  loadForSocket?(user?: VolumeUser, room?: BatchRoom): Promise<Buffer | FileRange>;
  /**
   * Lets the pool reuse the memory of the batches. The owner of the slice calls it at most once, after its last read of
   * what {@link load} returned. A second reader makes a {@link LoadedSlice} of its own. Without the call the garbage
   * collector frees the memory.
   */
  release(): void;
}

/** Batches in memory. The slice has its own reference to that memory. */
export class LoadedSlice implements FetchSlice {
  readonly isLoaded = true;
  readonly sizeInBytes: number;
  private readonly records: MemoryReference;

  constructor(records: Buffer) {
    this.sizeInBytes = records.length;
    this.records = new MemoryReference(records);
  }

  load(): Buffer {
    return this.records.bytes;
  }

  release(): void {
    this.records.release();
  }
}

/** An aborted transaction, as returned to consumers with read_committed. */
export interface AbortedTransaction {
  readonly producerId: ProducerId;
  readonly firstOffset: Offset;
}

/** An offset, and the segment in which a read of it begins. */
export interface LogOffsetMetadata {
  readonly offset: Offset;
  readonly segmentBaseOffset: Offset;
}

/** The result of {@link UnifiedLog.read}. */
export interface FetchDataInfo {
  readonly fetchOffset: LogOffsetMetadata;
  readonly slices: readonly FetchSlice[];
  /** Set if the records were left in their file. There are no slices then. */
  readonly inFile?: FileRange;
  /** The size of all slices together, or of `inFile`. */
  readonly sizeInBytes: number;
  /**
   * Only with `txnCommitted`. For records on disk, the list is filled when they are loaded. It may
   * include transactions without any of the returned records.
   */
  readonly abortedTransactions: readonly AbortedTransaction[] | undefined;
  /** Set if the records are on their way from the tier. There are no slices: read again when it has resolved. */
  readonly pending?: Promise<void>;
  /** The records come from the tier, so a wait does not add to them. */
  readonly isRemote?: boolean;
}
