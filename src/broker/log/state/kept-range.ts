import { max64, min64, type Offset } from '../../../common/base/int64.ts';
import type { LogState } from './log-state.ts';

/** A {@link KeptRange} as replicas send it in Fetch and ListOffsets. Both offsets are -1 if there is none. */
export interface Kept {
  readonly keptStart: Offset;
  readonly keptEnd: Offset;
}

/** A {@link KeptRange} in the manifest. Some earlier releases record only its start. */
export interface KeptFacts {
  readonly keptStart?: Offset | undefined;
  readonly keptEnd?: Offset | undefined;
  readonly releasedUpTo?: Offset | undefined;
}

export const NOTHING_KEPT: Kept = { keptStart: -1, keptEnd: -1 };
/** A leader has seen that no replica lacks records any more. A leader that sends no range may just not know. */
export const ALL_COMPLETE: Kept = { keptStart: -1, keptEnd: 0 };

/**
 * The offsets that some replica of a partition lacks, because an operator has removed its oldest segments by hand.
 * Any other replica may have the last copy, so only retention, DeleteRecords and the deletion of the topic delete them.
 * Leaders and followers tell each other the range, and each records it in its manifest.
 *
 * An empty range counts too: it tells the followers that its records were deleted on purpose.
 */
export class KeptRange {
  offsets: Kept;
  /** The records below it were deleted on purpose, whatever a replica tells that has not heard of it. */
  releasedUpTo: Offset;
  /** Called when this log has lost segments, so that its fetcher tells the leader. */
  onRemoval: (() => void) | undefined;
  private readonly log: LogState;
  private readonly store: () => void;

  constructor(
    log: LogState,
    { keptStart: start, keptEnd: end, releasedUpTo = 0 }: KeptFacts,
    store: () => void,
  ) {
    this.log = log;
    this.store = store;
    this.releasedUpTo = min64(releasedUpTo, log.logStartOffset);
    this.offsets =
      start === undefined ? NOTHING_KEPT : { keptStart: start, keptEnd: max64(end ?? 0, log.logStartOffset) };
  }

  get exists(): boolean {
    return this.offsets.keptStart >= 0;
  }

  /** Records were deleted on purpose only below this offset. */
  get deletedBelow(): Offset {
    const { logStartOffset } = this.log;
    return this.exists ? min64(this.offsets.keptStart, logStartOffset) : logStartOffset;
  }

  /** Whether this log has records of the range among the offsets [`from`, `to`). */
  overlaps(from: Offset, to: Offset): boolean {
    const { keptStart, keptEnd } = this.offsets;
    return max64(from, max64(keptStart, this.log.logStartOffset)) < min64(to, keptEnd);
  }

  /** Call it before the log start offset becomes `start` because records are gone that nobody has deleted. */
  addRemoval(start: Offset): void {
    this.learn({ keptStart: this.log.logStartOffset, keptEnd: start });
    this.onRemoval?.();
  }

  /** Adds the range of another replica, unless deletions have passed it here. */
  learn({ keptStart, keptEnd }: Kept): void {
    const { offsets, deletedBelow } = this;
    if (keptStart < 0 || keptEnd < deletedBelow) return;
    const start = min64(max64(keptStart, this.releasedUpTo), deletedBelow);
    if (keptEnd > offsets.keptEnd || start < deletedBelow)
      this.set({ keptStart: start, keptEnd: max64(keptEnd, offsets.keptEnd) });
  }

  /** Retention or DeleteRecords deletes the records below `offset`. `isRequest`: this leader has the request. */
  release(offset: Offset, isRequest = false): void {
    const { keptStart, keptEnd } = this.offsets;
    const isInside = this.exists && offset > keptStart;
    if (isInside || isRequest) this.releasedUpTo = max64(this.releasedUpTo, offset);
    if (isInside) this.set(offset > keptEnd ? NOTHING_KEPT : { keptStart: offset, keptEnd });
  }

  /** Call it if all replicas start where this one does. The range stays if all lack it: the tier may have it. */
  onEqualStarts(): void {
    const { keptStart, keptEnd } = this.offsets;
    if (keptStart >= this.log.logStartOffset && keptStart < keptEnd) this.set(ALL_COMPLETE);
  }

  private set(offsets: Kept): void {
    this.offsets = offsets;
    this.store();
    this.log.listener?.onLogStartOffsetIncremented?.();
  }
}
