import type { Offset } from '../../../common/base/int64.ts';
import { batchesOf, RecordBatch } from '../../../common/record/record-batch.ts';
import type { ElectionState } from '../core/quorum-state.ts';
import type { ReplicatedLog } from '../storage/replicated-log.ts';

/** The most bytes of batches that wait for room. An idle cluster writes this much in two to three days. */
const BYTES_MAX = 32 * 1024 * 1024;
/** Batches are joined into chunks of about this size, because a buffer for each would cost several times its bytes. */
const CHUNK_BYTES = 64 * 1024;

/**
 * The part of a replica's state that is in memory only, because its disk is full. Nobody has been promised any of it.
 */
export class UnstoredTail {
  /** The election state, if it differs from the one on disk. It must be stored before the batches. */
  election: ElectionState | undefined;
  /** The batches that follow the end of the log on disk, without a gap. No chunk is empty. */
  private chunks: Buffer[] = [];

  get hasBatches(): boolean {
    return this.chunks.length > 0;
  }

  /** Copies the batches. Throws if too many are waiting. */
  add(batches: readonly Buffer[]): void {
    const { chunks } = this;
    let parts = chunks.splice(-1);
    let size = parts[0]?.length ?? 0;
    for (const batch of batches) {
      if (size >= CHUNK_BYTES) {
        chunks.push(Buffer.concat(parts));
        [parts, size] = [[], 0];
      }
      parts.push(batch);
      size += batch.length;
    }
    if (size > 0) chunks.push(Buffer.concat(parts));
    if (chunks.reduce((sum, chunk) => sum + chunk.length, 0) <= BYTES_MAX) return;
    throw new Error(
      `the disk of the metadata log is full, and ${BYTES_MAX} bytes of metadata are waiting for room: free space there`,
    );
  }

  /** Some batches, among which is the one that has `offset`; `undefined` if that batch is on disk. */
  read(offset: Offset): Buffer | undefined {
    return this.chunks.findLast(chunk => baseOffsetOf(chunk) <= offset);
  }

  /** Removes the batches from `offset` on. */
  truncateTo(offset: Offset): void {
    this.chunks = this.chunks.filter(chunk => baseOffsetOf(chunk) < offset);
    const last = this.chunks.pop();
    if (last !== undefined) this.chunks.push(last.subarray(0, positionOf(last, offset)));
  }

  /** Appends the first batches to the log. Throws the log's errors; batches that it has taken are no longer here. */
  writeSome(log: ReplicatedLog, epoch: number): void {
    const chunk = this.chunks.shift()!;
    try {
      log.appendAsFollower(chunk, epoch);
    } finally {
      const rest = chunk.subarray(positionOf(chunk, log.endOffset));
      if (rest.length > 0) this.chunks.unshift(rest);
    }
  }
}

function baseOffsetOf(chunk: Buffer): Offset {
  return new RecordBatch(chunk, 0).baseOffset;
}

/** The position of the first batch that begins at or above `offset`, or else the end. */
function positionOf(chunk: Buffer, offset: Offset): number {
  for (const batch of batchesOf(chunk)) if (batch.baseOffset >= offset) return batch.position;
  return chunk.length;
}
