import { type MemoryReference, memoryPool } from '../../../common/base/bytes/counted-memory.ts';
import type { DiskError, DiskFile } from '../../../common/runtime/runtime.ts';
import type { ReadSteps } from './read-steps.ts';

const EMPTY = Buffer.alloc(0);
const FIRST_READ_BYTES = 16 * 1024;
/** The size of a read. Processing its batches blocks the event loop for about a millisecond. */
export const WINDOW_BYTES = 256 * 1024;

export interface WindowOptions {
  /** No byte at or behind this position is read. */
  readonly to: number;
  /** The position at which the reader plans to stop, so that reading ahead stops there too. */
  readonly until?: number;
  /** The size of a read. By default the reads grow to {@link WINDOW_BYTES}, since most readers need few batches. */
  readonly readBytes?: number;
  /** EIO is not thrown, so that the reader can go on behind a bad block. */
  readonly passesBadBlocks?: boolean;
}

/** A part of a file in memory. Each read overwrites the bytes that were returned before. */
export class FileWindow {
  /** The bytes of the file from `start` on. */
  buffer: Buffer = EMPTY;
  start = 0;
  readonly to: number;
  private readonly file: DiskFile;
  private readonly options: WindowOptions;
  private grownBytes = FIRST_READ_BYTES;
  private memory: MemoryReference | undefined;

  constructor(file: DiskFile, options: WindowOptions) {
    this.file = file;
    this.options = options;
    this.to = options.to;
  }

  /** Whether {@link bytes} needs no read. */
  has(position: number, length: number): boolean {
    return position >= this.start && Math.min(position + length, this.to) <= this.start + this.buffer.length;
  }

  /** Returns `length` bytes at `position`; fewer at the end, and `undefined` for a bad block. */
  *bytes(position: number, length: number): ReadSteps<Buffer | undefined> {
    if (!this.has(position, length)) {
      const { to, until = to, readBytes = this.grownBytes } = this.options;
      const needed = Math.min(length, to - position);
      const ahead = Math.min(readBytes, (position < until ? Math.min(until, to) : to) - position);
      this.grownBytes = Math.min(this.grownBytes * 4, WINDOW_BYTES);
      const isRead = ahead > needed && (yield* this.read(position, ahead));
      if (!isRead && !(yield* this.read(position, needed))) return undefined;
    }
    return this.buffer.subarray(position - this.start, position - this.start + length);
  }

  /** Returns `false` for a bad block. Bytes that are in memory are not read again. */
  private *read(position: number, length: number): ReadSteps<boolean> {
    const { file, memory, start } = this;
    this.memory = memory !== undefined && memory.bytes.length >= length ? memory : memoryPool.take(length);
    const { bytes } = this.memory;
    let count = position < start ? 0 : this.buffer.subarray(position - start).copy(bytes);
    if (memory !== this.memory) memory?.release();
    try {
      const target = bytes.subarray(count, length);
      count += yield { file, target, length: target.length, position: position + count };
      return true;
    } catch (error) {
      if (!this.options.passesBadBlocks || (error as DiskError).code !== 'EIO') throw error;
      return false;
    } finally {
      this.start = position;
      this.buffer = bytes.subarray(0, count);
    }
  }

  release(): void {
    this.memory?.release();
    this.memory = undefined;
    this.buffer = EMPTY;
  }
}
