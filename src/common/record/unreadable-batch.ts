import { MalformedError } from '../base/bytes/byte-reader.ts';
import type { Offset } from '../base/int64.ts';

/** A batch whose records cannot be read. It is plain data, so a worker can return it. */
export interface UnreadableBatch {
  readonly firstOffset: Offset;
  /** Inclusive. */
  readonly lastOffset: Offset;
  readonly reason: string;
}

/**
 * The records of a compressed batch cannot be decompressed or parsed, contradict its header, or exceed the reader's
 * limit. With `log.compressed.batch.validation=header` a producer can store such a batch. Its checksum is right and
 * every copy has the same bytes, so it is not corruption, and no repair changes it.
 */
export class UnreadableBatchError extends MalformedError {
  readonly batch: UnreadableBatch;

  constructor(batch: UnreadableBatch) {
    super(`the batch at offsets ${batch.firstOffset} to ${batch.lastOffset} cannot be read: ${batch.reason}`);
    this.batch = batch;
  }
}

/** For a `catch` block: returns the batch of an {@link UnreadableBatchError}, and throws any other error again. */
export function unreadableBatchOf(error: unknown): UnreadableBatch {
  if (error instanceof UnreadableBatchError) return error.batch;
  throw error;
}
