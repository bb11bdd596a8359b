import { readInt32BE, writeInt32BE } from '../../../common/base/bytes/big-endian.ts';
import { add64, diff64, type Offset } from '../../../common/base/int64.ts';
import type { LogFile } from './log-file.ts';
import { IndexFile } from './index-file.ts';
import type { IndexMemory } from './index-memory.ts';
import type { ReadSteps } from './read-steps.ts';

export const OFFSET_INDEX_ENTRY_BYTES = 8;

/** The last offset of a batch and the start position of the batch. */
export interface OffsetPosition {
  readonly offset: Offset;
  readonly position: number;
}

/**
 * Maps offsets of a segment to file positions, one entry for about every `index.interval.bytes`:
 *
 *     0 relativeOffset int32   the last offset of a batch, less the segment's base offset
 *     4 position int32         where that batch starts in the .log
 *
 * Both strictly increase. No entry is at position 0, so zeros behind the entries are padding.
 */
export class OffsetIndex extends IndexFile<OffsetPosition> {
  private readonly baseOffset: Offset;

  constructor(file: LogFile, memory: IndexMemory, baseOffset: Offset) {
    super(file, memory, OFFSET_INDEX_ENTRY_BYTES);
    this.baseOffset = baseOffset;
  }

  protected entryAt(bytes: Buffer, at: number): OffsetPosition {
    return { offset: add64(this.baseOffset, readInt32BE(bytes, at)), position: readInt32BE(bytes, at + 4) };
  }

  protected isSound(_: Buffer, at: number, view: DataView): boolean {
    const before = at - OFFSET_INDEX_ENTRY_BYTES;
    return (
      view.getInt32(at) > (at === 0 ? -1 : view.getInt32(before)) &&
      view.getInt32(at + 4) > (at === 0 ? 0 : view.getInt32(before + 4))
    );
  }

  protected isPadding(bytes: Buffer, at: number): boolean {
    return readInt32BE(bytes, at + 4) === 0;
  }

  /** Adds an entry. The caller must ensure that both values increase and that the offset fits into 31 bits. */
  append(offset: Offset, position: number): void {
    const at = this.reserve();
    writeInt32BE(this.tail.bytes, diff64(offset, this.baseOffset), at);
    writeInt32BE(this.tail.bytes, position, at + 4);
  }

  /** The number of entries whose offset is below `offset`. */
  countBelow(offset: Offset): ReadSteps<number> {
    return this.countUpTo(readInt32BE, diff64(offset, this.baseOffset) - 1);
  }
}
