import { max64, type Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import type { ProducerStateManager } from './producer-state-manager.ts';
import { type ReadSteps, runNow } from '../segment/read-steps.ts';

/**
 * Updates the producer state with a batch of `segment`. If the batch ends an aborted transaction, adds that to the
 * segment's transaction index.
 */
export function updateProducerState(
  state: ProducerStateManager,
  batch: RecordBatch,
  segment: LogSegment,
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

/** Updates the producer state with all batches from its end offset up to `endOffset`, on the event loop. */
export function replayProducerState(
  state: ProducerStateManager,
  segments: LogSegments,
  endOffset: Offset,
): void {
  runNow(replaySteps(state, segments, endOffset));
}

/** As {@link replayProducerState}, with a pause at each read. Only for a log that is still being opened. */
export function* replaySteps(
  state: ProducerStateManager,
  segments: LogSegments,
  endOffset: Offset,
): ReadSteps<void> {
  const from = state.mapEndOffset;
  if (from < endOffset) {
    for (const segment of segments.overlapping(from, endOffset)) {
      if (segment.writtenBytes === 0) continue;
      // The state is built from damaged bytes or without them, so it must be built again after a repair.
      segment.damage = segment.damage.map(each =>
        each.endOffset > from ? { ...each, foundBy: 'start' } : each,
      );
      let start = 0;
      if (segment.baseOffset < from) {
        yield* segment.indexes.prepareSteps();
        start = segment.floorPosition(from);
      }
      yield* segment.scanSteps(start, segment.writtenBytes, batch => {
        if (batch.baseOffset >= endOffset) return false;
        if (batch.lastOffset < from) return true;
        const completed = state.update(batch);
        if (completed !== undefined) state.completeTxn(completed);
        return true;
      });
    }
  }
  state.updateMapEndOffset(max64(from, endOffset));
}
