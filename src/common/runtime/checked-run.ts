/** A number if it is a safe integer. */
type Offset = number | bigint;

/** A range of a .log, and the batches that a reader wants from it. Positions are those of the file. */
export interface BatchSearch {
  /** The start of a batch, at or before the one that holds `startOffset`. */
  readonly position: number;
  readonly length: number;
  /** The lowest base offset that the batch at `position` may have. */
  readonly expected: Offset;
  /** Batches that end below this offset are skipped. */
  readonly startOffset: Offset;
  /** No batch that reaches this offset is wanted. */
  readonly maxOffset: Offset;
  readonly maxBytes: number;
  /** The first batch may exceed `maxBytes`. */
  readonly minOneBatch: boolean;
  /** The leader epochs that the batches must have, by offset. Without entries any epoch is right. */
  readonly epochs: readonly { readonly startOffset: Offset; readonly epoch: number }[];
}

/**
 * Why a run ends.
 *
 * | stop                                     | meaning                                                                |
 * |------------------------------------------|------------------------------------------------------------------------|
 * | `end`                                    | the range has no further whole batch                                   |
 * | `limit`                                  | the next batch exceeds `maxBytes` or reaches `maxOffset`               |
 * | `hidden`                                 | the run is one sound batch that reaches `maxOffset`, and is not wanted |
 * | `short`                                  | the file ends inside the range                                         |
 * | `framing`, `checksum`, `offset`, `epoch` | the next batch has this fault                                          |
 */
export const RUN_STOPS = [
  'end',
  'limit',
  'hidden',
  'short',
  'framing',
  'checksum',
  'offset',
  'epoch',
] as const;

/** The result of a {@link BatchSearch}: consecutive batches that have passed all checks. -1 stands for "none". */
export interface CheckedRun {
  readonly stop: (typeof RUN_STOPS)[number];
  /** The position behind the skipped batches. */
  readonly from: number;
  /** The position behind the run. Equal to `from` if the run is empty. */
  readonly to: number;
  /** The base offset at `from`, if the check has reached that header. */
  readonly firstOffset: Offset;
  /** The lowest base offset that the batch at `to` may have. */
  readonly nextOffset: Offset;
  /** The position of the batch that ends at `to`. */
  readonly lastPosition: number;
  /** The base offset of that batch. If it is above `lastExpected`, the batch follows a gap and is not confirmed yet. */
  readonly lastBaseOffset: Offset;
  readonly lastExpected: Offset;
  /** The position of the last skipped batch, if its checksum is wrong. */
  readonly badSkipped: number;
  /** With `end`: the size of the batch at `to`, or 0 if the range ends before its magic. */
  readonly nextBytes: number;
  /** The unchecked base offset at `to`, if the check has reached that header. */
  readonly successor: Offset;
}
