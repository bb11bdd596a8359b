import { type MemoryReference, memoryPool } from '../../../common/base/bytes/counted-memory.ts';
import type { DiskError, DiskFile } from '../../../common/runtime/runtime.ts';
import type { ReadSteps } from '../segment/read-steps.ts';

/** The size of a read. */
export const WINDOW_BYTES = 256 * 1024;

/** A part of a file in memory, for a reader that goes on after a block that the disk cannot read. */
export class FileWindow {
  private readonly file: DiskFile;
  private memory: MemoryReference | undefined;
  private start = 0;
  private end = 0;

  constructor(file: DiskFile) {
    this.file = file;
  }

  /**
   * Returns `length` bytes at `position`, valid until the next call; fewer at the end of the file, and `undefined` for
   * EIO. Reads ahead, at most to `aheadTo`.
   */
  *bytes(position: number, length: number, aheadTo: number): ReadSteps<Buffer | undefined> {
    if (this.memory === undefined || position < this.start || position + length > this.end) {
      const ahead = Math.min(WINDOW_BYTES, aheadTo - position);
      const isRead = ahead > length && (yield* this.read(position, ahead));
      if (!isRead && !(yield* this.read(position, length))) return undefined;
    }
    const at = position - this.start;
    return this.memory!.bytes.subarray(at, Math.min(at + length, this.end - this.start));
  }

  /** Returns `false` for EIO. Bytes that are in memory are not read again. */
  private *read(position: number, length: number): ReadSteps<boolean> {
    const memory = memoryPool.take(length);
    const isInside = this.memory !== undefined && position >= this.start && position < this.end;
    const kept = isInside
      ? this.memory!.bytes.copy(memory.bytes, 0, position - this.start, this.end - this.start)
      : 0;
    this.release();
    this.memory = memory;
    this.start = position;
    this.end = position + kept;
    const target = memory.bytes.subarray(kept);
    try {
      const count = yield { file: this.file, target, length: target.length, position: this.end };
      this.end += count;
      return true;
    } catch (error) {
      if ((error as DiskError).code !== 'EIO') throw error;
      return false;
    }
  }

  release(): void {
    this.memory?.release();
    this.memory = undefined;
  }
}
