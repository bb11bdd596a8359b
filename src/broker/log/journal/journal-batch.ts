import type { Offset } from '../../../common/base/int64.ts';
import { ENTRY_HEADER_BYTES, type JournaledBatches, writeEntry } from './journal-format.ts';

const FIRST_BYTES = 16 * 1024;

/** An entry that is not on disk yet. */
export interface WaitingEntry {
  /** Its end in {@link JournalBatch.bytes}. */
  readonly end: number;
  readonly hasRecords: boolean;
  /** Called with whether the entry is on disk. It is not if the disk is full or has failed. */
  readonly onDone: (isCommitted: boolean) => void;
}

/** The entries that share the next write of a journal. They have copies of their records. */
export class JournalBatch {
  bytes = Buffer.alloc(0);
  entries: WaitingEntry[] = [];

  get length(): number {
    return this.entries.at(-1)?.end ?? 0;
  }

  /** `size`: the bytes of `batches`. */
  add(
    token: Buffer,
    endOffset: Offset,
    batches: JournaledBatches,
    size: number,
    onDone: WaitingEntry['onDone'],
  ) {
    const { length } = this;
    const needed = length + ENTRY_HEADER_BYTES + size;
    if (needed > this.bytes.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(FIRST_BYTES, 2 ** Math.ceil(Math.log2(needed))));
      this.bytes.copy(larger, 0, 0, length);
      this.bytes = larger;
    }
    const end = writeEntry(this.bytes, length, token, endOffset, batches);
    this.entries.push({ end, hasRecords: size > 0, onDone });
  }
}
