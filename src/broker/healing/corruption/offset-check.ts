import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import {
  addToOffsetSum,
  compareOffsetSums,
  emptyOffsetSum,
  explainsMove,
  type OffsetSum,
} from '../../log/segment/offset-sum.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/**
 * Compares one read of a whole segment with the segment's {@link OffsetSum}. A difference counts when the next read
 * finds it too, and that read also locates the batch. A missing, short or outdated sum is learned from the read.
 */
export class OffsetCheck {
  private readonly log: UnifiedLog;
  private readonly segment: LogSegment;
  private readonly recorded: OffsetSum;
  /** The {@link compared} sum of the read before, if it has shown a move. */
  private readonly earlier: OffsetSum | undefined;
  private readonly found = emptyOffsetSum();
  /** The value of {@link found} where {@link recorded} ends; empty if no verified batch ends there. */
  private compared = emptyOffsetSum();
  /** The range of the batches that would explain {@link earlier}. */
  private located: LogSegment['movedRange'];

  /** Create it in the same turn as the `SegmentInspection`, so that both have the same end. */
  constructor(log: UnifiedLog, segment: LogSegment, earlier?: OffsetSum) {
    this.log = log;
    this.segment = segment;
    this.recorded = { ...segment.offsetSum };
    this.earlier = earlier;
  }

  /** Takes each verified batch. A batch that is read again counts once. */
  add(batch: RecordBatch, position: number): void {
    const { recorded, earlier, found } = this;
    if (position !== found.bytes) return;
    addToOffsetSum(found, batch, position);
    if (found.bytes === recorded.bytes) this.compared = { ...found };
    if (earlier && found.bytes <= earlier.bytes && explainsMove(recorded, earlier, batch, position))
      this.located = { position: this.located?.position ?? position, endPosition: found.bytes };
  }

  /**
   * Updates the segment after the read. Returns the check for another read, if one is needed to confirm a difference,
   * or to register a change of {@link LogSegment.movedRange}.
   */
  conclude(): OffsetCheck | undefined {
    const { log, segment, recorded, earlier, found, compared } = this;
    if (!log.manifest.mayHaveGaps) return undefined;
    const verdict = compareOffsetSums(recorded, compared);
    if (segment.movedRange !== undefined) {
      if (verdict !== 'same' || recorded.bytes < segment.movedRange.endPosition) return undefined;
      segment.movedRange = undefined;
      return new OffsetCheck(log, segment);
    }
    if (verdict === 'moved') {
      // If several batches have moved, no single one explains the difference.
      if (earlier && compareOffsetSums(earlier, compared) === 'same')
        segment.movedRange = this.located ?? { position: 0, endPosition: recorded.bytes };
      return new OffsetCheck(log, segment, compared);
    }
    if (found.bytes >= recorded.bytes && compareOffsetSums(recorded, found) === 'unrelated') {
      segment.offsetSum = found;
      log.manifest.isOwed = true;
    }
    return undefined;
  }
}
