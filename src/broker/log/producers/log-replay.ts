import { min64, type Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { walkSegment } from '../segment/segment-walk.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import type { ProducerStateManager } from './producer-state-manager.ts';
import type { ReadSteps } from '../segment/read-steps.ts';

/**
 * Updates the producer state with a batch of `segment`. If the batch ends an aborted transaction, adds that to the
 * segment's transaction index.
 */
export function updateProducerState(
  state: ProducerStateManager,
  batch: RecordBatch,
  segment: Pick<LogSegment, 'indexes'>,
): void {
  const completed = state.update(batch);
  if (completed === undefined) return;
  if (completed.isAborted) {
    segment.indexes.appendAbortedTxn({
      ...completed,
      lastStableOffset: state.lastStableOffsetAfter(completed),
    });
  }
  state.completeTxn(completed);
}

/**
 * Updates a scratch state, or that of a log that is being opened, with all batches from its end offset up to
 * `endOffset`. A segment ends at that offset, or has it at `cutPosition`.
 */
export function* replaySteps(
  state: ProducerStateManager,
  segments: LogSegments,
  endOffset: Offset,
  cutPosition = Infinity,
): ReadSteps<void> {
  const from = state.mapEndOffset;
  if (from >= endOffset) return;
  const last = segments.floor(endOffset);
  for (const segment of segments.overlapping(from, endOffset)) {
    if (segment.writtenBytes === 0 && !segment.hasLostEnd) continue;
    // The state is built without the corrupt batches, so it must be built again after a repair.
    segment.corruption = segment.corruption.map(each =>
      each.endOffset > from && each.firstOffset < endOffset ? { ...each, foundBy: 'start' } : each,
    );
    yield* walkSegment(segment, {
      from: segment.writtenBytes === 0 ? 0 : yield* segment.indexes.floorSteps(from),
      to: Math.min(segment.writtenBytes, segment === last ? cutPosition : Infinity),
      endOffset: min64(endOffset, segments.endOf(segment, endOffset)),
      take(batch) {
        const completed = batch.lastOffset < from ? undefined : state.update(batch);
        if (completed !== undefined) state.completeTxn(completed);
        return true;
      },
      keeps(range) {
        if (range.endOffset <= from) return true;
        segment.hasMisledReplay ||= !segment.corruption.some(each => each === range);
        segment.noteUndecided(state.firstUndecidedOffset);
        return true;
      },
    });
    if (segment.hasLostEnd) segment.noteUndecided(state.firstUndecidedOffset);
  }
  // The offsets of replayed batches may be corrupt, so they cannot guide an undo.
  state.settleAt(endOffset);
}
