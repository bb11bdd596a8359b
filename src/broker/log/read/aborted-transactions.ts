import type { Offset } from '../../../common/base/int64.ts';
import type { AbortedTransaction } from './fetch-data-info.ts';
import type { LogEnvironment } from '../log-environment.ts';
import { replaySteps, updateProducerState } from '../log-replay.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import { runNow } from '../segment/read-steps.ts';
import type { ProducerStateManager } from '../producers/producer-state-manager.ts';
import type { AbortedTxn } from '../segment/transaction-index.ts';

/** The log whose aborted transactions are looked up. */
export interface TransactionalLog {
  readonly directory: string;
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  readonly segments: LogSegments;
  readonly producerState: ProducerStateManager;
}

/** Returns the aborted transactions that overlap [`startOffset`, `upperBound`), as needed by consumers. */
export function abortedTransactions(
  environment: LogEnvironment,
  log: TransactionalLog,
  startOffset: Offset,
  upperBound: Offset,
): AbortedTransaction[] {
  const found = collectAbortedTxns(environment, log, startOffset, upperBound);
  return found.map(({ producerId, firstOffset }) => ({ producerId, firstOffset }));
}

/**
 * Returns the aborted transactions that overlap [`startOffset`, `upperBound`), in the order of their markers. Rebuilds
 * damaged transaction indexes.
 */
export function collectAbortedTxns(
  environment: LogEnvironment,
  log: TransactionalLog,
  startOffset: Offset,
  upperBound: Offset,
): AbortedTxn[] {
  const found: AbortedTxn[] = [];
  for (const segment of log.segments.overlapping(startOffset, log.logEndOffset)) {
    const { indexes } = segment;
    if (indexes.transactions.isEmpty && !indexes.transactionsLost) continue;
    if (!indexes.transactions.index.isLoaded || !segment.log.diskState.defers) indexes.prepareNow();
    if (indexes.transactionsLost) rebuildTransactionIndex(environment, log, segment);
    if (indexes.transactions.collect(startOffset, upperBound, found)) break;
  }
  return found;
}

/**
 * On a slow disk, starts to read the transaction indexes that {@link collectAbortedTxns} would read on the event loop.
 * Returns the segment whose indexes are being read; `undefined` if none is needed.
 */
export function readTransactionIndexes(
  log: TransactionalLog,
  startOffset: Offset,
  upperBound: Offset,
): LogSegment | undefined {
  if (!log.segments.active.log.diskState.defers) return undefined;
  for (const segment of log.segments.overlapping(startOffset, log.logEndOffset)) {
    const { indexes } = segment;
    if (!indexes.transactions.index.isLoaded && !indexes.prepare()) return segment;
    if (indexes.transactions.collect(startOffset, upperBound, [])) break;
  }
  return undefined;
}

/** Rebuilds the transaction index of `segment` from the producer state at its base offset and from its batches. */
function rebuildTransactionIndex(
  _environment: LogEnvironment,
  log: TransactionalLog,
  segment: LogSegment,
): void {
  const state = runNow(log.producerState.scratchSteps(log.logStartOffset, segment.baseOffset));
  runNow(replaySteps(state, log.segments, segment.baseOffset));
  segment.indexes.transactions.index.reset();
  segment.scan(0, segment.writtenBytes, batch => {
    updateProducerState(state, batch, segment);
    return true;
  });
  segment.indexes.transactionsLost = false;
  segment.indexes.persist();
}
