import type { Offset } from '../../../common/base/int64.ts';

const MARKS_MAX = 32;

/** Turns the ends that a source has reported into a time. Timestamps of records would not do: producers choose them. */
export class CopyLag {
  /** The ends that the copy has not reached yet, oldest first. */
  private marks: { readonly endOffset: Offset; timeMs: number }[] = [];
  private reachedMs = -1;

  /** The source had nothing beyond `endOffset` at `timeMs`. */
  note(endOffset: Offset, timeMs: number): void {
    const last = this.marks.at(-1);
    if (last?.endOffset === endOffset) last.timeMs = timeMs;
    else this.marks.push({ endOffset, timeMs });
    if (this.marks.length > MARKS_MAX) this.marks = this.marks.filter((_, index) => index % 2 === 0);
  }

  /** The latest time at which the source had only records below `copiedOffset`; -1 if none is known. */
  completeMs(copiedOffset: Offset): number {
    while (this.marks.length > 0 && this.marks[0]!.endOffset <= copiedOffset)
      this.reachedMs = this.marks.shift()!.timeMs;
    return this.reachedMs;
  }
}
