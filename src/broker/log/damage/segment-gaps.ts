import { max64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { DamagedLog } from './damaged-log.ts';

/**
 * Tells a gap at the end of a closed segment from lost batches. A segment begins where the one before ends, so such a
 * gap is a loss, unless the log may be compacted, or the gap lies below {@link end} or below the log start.
 */
export class SegmentGaps {
  /**
   * Gaps up to this offset may be in order: they come from compaction, from a leader, or from another program. It is
   * stored with the recovery point.
   */
  end: Offset;
  private readonly log: DamagedLog;
  private readonly isWatched: boolean;

  constructor(log: DamagedLog, end: Offset, isWatched: boolean) {
    this.log = log;
    this.end = end;
    this.isWatched = isWatched;
  }

  /** Whether `segment` is closed, and has lost batches if it ends below the next one. */
  mustReachNext(segment: LogSegment): boolean {
    const { log } = this;
    const next = log.segments.higher(segment.baseOffset);
    if (next === undefined || !this.isWatched || next.baseOffset <= log.logStartOffset) return false;
    // A change of the policy does not excuse a known loss.
    const last = segment.damage.at(-1);
    if (last?.position === segment.writtenBytes && last.firstOffset < last.endOffset) return true;
    return next.baseOffset > this.end && !log.mayBeCompacted;
  }

  /** To be called when the log itself leaves a gap below `offset`, at which a segment may begin. */
  allowUpTo(offset: Offset): void {
    this.end = max64(this.end, offset);
    const segment = this.log.segments.floor(sub64(offset, 1));
    if (segment !== undefined) segment.endsWithoutGap = false;
  }

  /** To be called when a check has found that `segment` ends without a gap. Lowers {@link end} to the last gap. */
  onWhole(segment: LogSegment): void {
    const { log } = this;
    if (log.mayBeCompacted) return;
    segment.endsWithoutGap = true;
    for (;;) {
      const below = log.segments.floor(sub64(this.end, 1));
      if (below?.endsWithoutGap !== true) return;
      this.end = below.baseOffset;
    }
  }
}
