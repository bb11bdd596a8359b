import { INT64_MAX, type Offset } from '../../common/base/int64.ts';
import type { RecordBatch } from '../../common/record/record-batch.ts';
import { judgeSegment } from './damage/segment-check.ts';
import type { BatchVisitor } from './segment/batch-scanner.ts';
import type { LogSegment, SegmentCutPoint } from './segment/log-segment.ts';
import type { LogSegments } from './segment/log-segments.ts';
import type { ProducerStateManager } from './producers/producer-state-manager.ts';
import type { ReadSteps } from './segment/read-steps.ts';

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
 * `endOffset`. `cutPosition` is set if the segment of that offset is about to be cut there.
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
    if (segment.writtenBytes === 0) continue;
    // The state is built from damaged bytes or without them, so it must be built again after a repair.
    segment.damage = segment.damage.map(each =>
      each.endOffset > from ? { ...each, foundBy: 'start' } : each,
    );
    const end = { offset: endOffset, position: segment === last ? cutPosition : Infinity };
    yield* replaySegment(state, segment, from, end, segments.endOf(segment, INT64_MAX));
  }
  // The offsets of replayed batches may be damaged, so they cannot guide an undo.
  state.settleAt(endOffset);
}

/**
 * Updates the producer state with the batches of `segment` from `from` up to `endOffset`. Bad bytes are read twice
 * before they count: a fault that no later read finds causes no repair, so nothing would correct the state.
 */
function* replaySegment(
  state: ProducerStateManager,
  segment: LogSegment,
  from: Offset,
  { offset: endOffset, position: cutPosition }: SegmentCutPoint,
  segmentEndOffset: Offset,
): ReadSteps<void> {
  let start = yield* segment.indexes.floorSteps(from);
  let takenPosition = -1;
  /** The `takenPosition` from which the bytes were read again. */
  let rereadPosition: number | undefined;
  let isInDoubt = false;
  const onBadBytes = (): void => {
    segment.hasMisledReplay = true;
    segment.noteUndecided(state.firstUndecidedOffset);
  };
  // A scan passes over known damage.
  const noteDamageBefore = (position: number): void => {
    if (
      segment.damage.some(
        each =>
          takenPosition < each.position &&
          each.position <= position &&
          each.position < cutPosition &&
          each.endOffset > from,
      )
    )
      segment.noteUndecided(state.firstUndecidedOffset);
  };
  const visit: BatchVisitor = (batch, position, successor) => {
    if (position <= takenPosition) return true;
    noteDamageBefore(position);
    // No checksum covers a base offset.
    const isOutOfOrder = successor !== undefined && successor <= batch.baseOffset;
    const isBad = isOutOfOrder || (batch.producerId !== -1 && !batch.isValid());
    const isBeyond = batch.baseOffset >= endOffset;
    isInDoubt = (isBad || isBeyond) && rereadPosition !== takenPosition;
    if (isInDoubt) return false;
    if (isBad) onBadBytes();
    takenPosition = position;
    if (isBeyond) return isOutOfOrder;
    if (batch.lastOffset < from) return true;
    const completed = state.update(batch);
    if (completed !== undefined) state.completeTxn(completed);
    return true;
  };
  for (;;) {
    const end = Math.min(segment.writtenBytes, cutPosition);
    const { outcome, position } = yield* segment.scanSteps(start, end, visit);
    if (outcome === 'end') return noteDamageBefore(position);
    if (outcome === 'stopped' && !isInDoubt) return;
    if (rereadPosition === takenPosition) {
      onBadBytes();
      const { ranges } = yield* judgeSegment(segment, segmentEndOffset, {
        position,
        offset: segment.baseOffset,
      });
      start = ranges[0]?.endPosition ?? segment.writtenBytes;
    } else {
      // The length of the batch before may have been the wrong part.
      rereadPosition = takenPosition;
      start = Math.max(start, takenPosition);
    }
    isInDoubt = false;
  }
}
