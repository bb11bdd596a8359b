import type { Offset } from '../../../common/base/int64.ts';
import type { ElectionState } from '../core/quorum-state.ts';
import type { ReplicatedLog } from '../storage/replicated-log.ts';

/** The most bytes of batches that wait for room. An idle cluster writes this much in two to three days. */
const BYTES_MAX = 32 * 1024 * 1024;
/** The bytes that are written in one turn of the event loop when there is room again. */
const STEP_BYTES = 256 * 1024;

export interface UnstoredBatch {
  readonly baseOffset: Offset;
  readonly bytes: Buffer;
}

/** The part of a replica's state that is in memory only, because its disk is full. Nobody has been promised any of it. */
export class UnstoredTail {
  /** The election state, if it differs from the one on disk. It must be stored before the batches. */
  election: ElectionState | undefined;
  /** The batches that follow the end of the log on disk, without a gap. */
  private batches: UnstoredBatch[] = [];
  private sizeInBytes = 0;

  get hasBatches(): boolean {
    return this.batches.length > 0;
  }

  /** Throws if too many batches are waiting. */
  add(batches: readonly UnstoredBatch[]): void {
    for (const { baseOffset, bytes } of batches) {
      // The bytes may be a view of a whole response.
      this.batches.push({ baseOffset, bytes: Buffer.from(bytes) });
      this.sizeInBytes += bytes.length;
    }
    if (this.sizeInBytes <= BYTES_MAX) return;
    throw new Error(
      `the disk of the metadata log is full, and ${BYTES_MAX} bytes of metadata are waiting for room: free space there`,
    );
  }

  /** Removes the batches from `offset` on. */
  truncateTo(offset: Offset): void {
    this.keep(batch => batch.baseOffset < offset);
  }

  /** Appends the first batches to the log. Throws the log's errors; batches that it has taken are no longer here. */
  writeSome(log: ReplicatedLog, epoch: number): void {
    const chunks: Buffer[] = [];
    let size = 0;
    for (const { bytes } of this.batches) {
      chunks.push(bytes);
      size += bytes.length;
      if (size >= STEP_BYTES) break;
    }
    try {
      log.appendAsFollower(Buffer.concat(chunks), epoch);
    } finally {
      const { endOffset } = log;
      this.keep(batch => batch.baseOffset >= endOffset);
    }
  }

  private keep(isKept: (batch: UnstoredBatch) => boolean): void {
    this.batches = this.batches.filter(isKept);
    this.sizeInBytes = this.batches.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }
}
