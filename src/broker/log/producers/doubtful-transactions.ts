import { max64, min64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import type { Damage } from '../segment/log-segment.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import type { AbortedTxn } from '../segment/transaction-index.ts';
import { replaySteps } from './log-replay.ts';
import type { ProducerStateManager } from './producer-state-manager.ts';

/** A transaction that was open at a range that every copy has lost. Its marker may have been in that range. */
export interface DoubtfulTxn {
  readonly producerId: ProducerId;
  readonly firstOffset: Offset;
  /** The lost range is [`lostOffset`, `endOffset`). */
  readonly lostOffset: Offset;
  readonly endOffset: Offset;
  /** The snapshot behind the range shows that the transaction ended inside it. */
  readonly hasEnded: boolean;
}

interface ReplayedLog {
  readonly producerState: ProducerStateManager;
  readonly segments: LogSegments;
  readonly logStartOffset: Offset;
}

export type LostRange = Pick<Damage, 'segment' | 'position' | 'firstOffset'>;

/** The transactions that a loss in `log` puts in doubt. It reaches from the end of `before` up to `endOffset`. */
export function* doubtfulIn(
  log: ReplayedLog,
  before: ProducerStateManager,
  endOffset: Offset,
): ReadSteps<DoubtfulTxn[]> {
  if (before.firstUndecidedOffset === undefined) return [];
  const lostOffset = before.mapEndOffset;
  const after = yield* log.producerState.scratchSteps(log.logStartOffset, endOffset);
  return [...before.activeProducers.values()].flatMap(
    ({ producerId, currentTxnFirstOffset: firstOffset }) => {
      if (firstOffset === undefined) return [];
      const openFrom = after.activeProducers.get(producerId)?.currentTxnFirstOffset ?? endOffset;
      const hasEnded = after.mapEndOffset === endOffset && openFrom >= lostOffset;
      return [{ producerId, firstOffset, lostOffset, endOffset, hasEnded }];
    },
  );
}

/** A copy or a replay joins a transaction without its marker to the next one. This takes them apart again. */
export function withoutEnded(aborted: AbortedTxn, doubtful: readonly DoubtfulTxn[]): AbortedTxn {
  let { firstOffset } = aborted;
  for (const txn of doubtful)
    if (endsBetween(txn, aborted.producerId, aborted.firstOffset, aborted.lastOffset))
      firstOffset = max64(firstOffset, txn.endOffset);
  return { ...aborted, firstOffset };
}

/** Whether `txn` shows that a marker of the producer is missing between two of its batches. */
export function endsBetween(txn: DoubtfulTxn, producerId: ProducerId, from: Offset, to: Offset): boolean {
  return txn.hasEnded && txn.producerId === producerId && from < txn.lostOffset && txn.endOffset <= to;
}

/**
 * How far a log is compacted in the eyes of a cleaner or a copy that does not share its doubts. Otherwise those would
 * drop a tombstone in doubt, and keep the value before it.
 */
export function surelyCleanOffset(cleanOffset: Offset, doubtful: readonly DoubtfulTxn[] = []): Offset {
  return doubtful.reduce((lowest, { firstOffset }) => min64(lowest, firstOffset), cleanOffset);
}

/** The producers just before a lost range. A later snapshot does not show the transactions that ended inside it. */
export function* producersBefore(
  log: ReplayedLog,
  { segment, position, firstOffset }: LostRange,
): ReadSteps<ProducerStateManager> {
  const state = yield* log.producerState.scratchSteps(log.logStartOffset, segment.baseOffset);
  yield* replaySteps(state, log.segments, firstOffset, position);
  return state;
}
