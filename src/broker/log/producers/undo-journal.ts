import { add64, max64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import type { ProducerStateEntry } from './producer-state-entry.ts';

/** A journal that has twice as many changes is shortened to this number, even if they are not committed. */
const CHANGES_KEPT = 512;

/** The effect of one batch on the producer state. */
export interface ProducerChange {
  /** The last offset of the batch. */
  readonly offset: Offset;
  readonly producerId: ProducerId;
  /** `undefined` if the producer was not known. */
  readonly before: ProducerStateEntry | undefined;
}

/**
 * The latest changes of a log's producer state, so that a failed write and most truncations need no read. It always
 * covers the batches that are not written yet, and normally all that are not committed.
 */
export class UndoJournal {
  /** The lowest log end offset that the state can return to. */
  startOffset: Offset;
  private readonly changes: ProducerChange[] = [];

  constructor(startOffset: Offset) {
    this.startOffset = startOffset;
  }

  add(change: ProducerChange): void {
    this.changes.push(change);
  }

  /** Removes the changes at and above `offset`, and returns them, newest first. */
  takeFrom(offset: Offset): ProducerChange[] {
    const { changes } = this;
    return changes.splice(changes.findLastIndex(change => change.offset < offset) + 1).reverse();
  }

  /** Forgets the changes below `offset`, but not the newest `kept` ones. */
  forgetBelow(offset: Offset, kept = 0): void {
    const { changes } = this;
    let count = 0;
    while (count < changes.length - kept && changes[count]!.offset < offset) count++;
    if (count === 0) return;
    this.startOffset = max64(this.startOffset, add64(changes[count - 1]!.offset, 1));
    if (count === 1) changes.shift();
    else changes.splice(0, count);
  }

  /** Bounds the journal of a log whose high watermark stands still. */
  shorten(writtenEndOffset: Offset): void {
    if (this.changes.length >= 2 * CHANGES_KEPT) this.forgetBelow(writtenEndOffset, CHANGES_KEPT);
  }
}
