import type { Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { unlessFull } from '../disk/log-dir-space.ts';
import { replaySteps, updateProducerState } from '../producers/log-replay.ts';
import { isSameRange } from '../segment/corrupt-range.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { type ReadSteps, runInTurns, runNow } from '../segment/read-steps.ts';
import type { AbortedTxn, TransactionIndex } from '../segment/transaction-index.ts';
import type { LogState } from '../state/log-state.ts';

const WRITE_POLL_MS = 5;

/** The running rebuilds, which all readers of a segment share. */
const rebuilds = new WeakMap<LogSegment, Promise<void>>();

/**
 * The aborted transactions that overlap [`from`, `to`), in the order of their markers. Returns `undefined` if the log
 * has changed between two steps. Throws `DiskError`.
 */
export function* abortedSteps(log: LogState, from: Offset, to: Offset): ReadSteps<AbortedTxn[] | undefined> {
  const found: AbortedTxn[] = [];
  for (const segment of log.segments.overlapping(from, log.stagedEndOffset)) {
    if (segment.indexes.transactions.isEmpty) continue;
    const { length } = found;
    const isComplete = yield* withTransactionIndex(log, segment, index => {
      found.length = length;
      return index.collect(from, to, found);
    });
    if (isComplete === undefined) return undefined;
    if (isComplete) break;
  }
  return found;
}

/**
 * Runs `steps` on the transaction index of `segment`, and again after its rebuild if it is corrupt. Returns `undefined`
 * if the log has changed between two steps. Throws `DiskError`. Not for `runNow`.
 */
export function* withTransactionIndex<T>(
  log: LogState,
  segment: LogSegment,
  steps: (index: TransactionIndex) => ReadSteps<T>,
): ReadSteps<T | undefined> {
  const { transactions } = segment.indexes;
  const hasChanged = changeOf(log, [segment]);
  try {
    while (!hasChanged()) {
      if (transactions.isLost) yield () => sharedRebuild(log, segment);
      else {
        const result = yield* transactions.use(() => steps(transactions));
        if (result !== undefined && !hasChanged()) return result;
      }
    }
  } catch (error) {
    if (!hasChanged()) throw error;
  }
  return undefined;
}

function changeOf(log: LogState, segments: readonly LogSegment[]): () => boolean {
  const { life } = log;
  return () => log.hasChangedSince(life) || segments.some(({ deleted }) => deleted);
}

function sharedRebuild(log: LogState, segment: LogSegment): Promise<void> {
  let running = rebuilds.get(segment);
  if (running === undefined) {
    running = rebuild(log, segment).finally(() => rebuilds.delete(segment));
    rebuilds.set(segment, running);
    // The reader that has started it may not wait for it.
    running.catch(() => {});
  }
  return running;
}

/**
 * Rebuilds a lost index from the producer state at the segment's base offset and from its batches. Appends go on
 * meanwhile. Leaves the index lost if the log changes in another way.
 */
async function rebuild(log: LogState, segment: LogSegment): Promise<void> {
  const { baseOffset, stagedBytes, indexes } = segment;
  const { transactions } = indexes;
  const { version, entries } = transactions;
  const endOffset = log.segments.endOf(segment, log.stagedEndOffset);
  let isUndecided = false;
  const scratch = { indexes: indexes.scratch() };
  const replayed = [...log.segments.overlapping(0, baseOffset), segment];
  const hasChanged = changeOf(log, replayed);
  function* replay(): ReadSteps<void> {
    const state = yield* log.producerState.scratchSteps(log.logStartOffset, baseOffset);
    while (replayed.length > 1 && replayed[1]!.baseOffset <= state.mapEndOffset) replayed.shift();
    yield* replaySteps(state, log.segments, baseOffset);
    const { fault, position } = yield* segment.readSteps({
      to: stagedBytes,
      endOffset,
      take(batch) {
        updateProducerState(state, batch, scratch);
        return log.life >= 0;
      },
      passes(range) {
        if (!segment.corruption.some(each => isSameRange(each, range))) return false;
        if (range.firstOffset === range.endOffset) return true;
        // The range may have held a part of a transaction, so its repair must replay the log.
        segment.noteUndecided(state.firstUndecidedOffset);
        isUndecided ||= state.firstUndecidedOffset !== undefined;
        log.corruption.suspect(segment, range.position, 'start');
        return true;
      },
    });
    if (fault === undefined || hasChanged()) return;
    // The index would lack all later entries. Once the corruption is confirmed, the read passes over it.
    log.corruption.suspect(segment, position, 'read');
    throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `${segment.log.path} is being checked for corruption`);
  }
  try {
    while (segment.writtenBytes < stagedBytes && !hasChanged())
      await sleep(log.environment.runtime.timers, WRITE_POLL_MS);
    await runInTurns(replay(), 0);
  } catch (error) {
    if (!hasChanged()) throw error;
  }
  if (hasChanged() || transactions.version !== version) return;
  const rebuilt = scratch.indexes.transactions;
  runNow(transactions.visit(entries, transactions.entries, txn => rebuilt.append(txn)));
  log.corruption.suspectReplayed();
  unlessFull(() => transactions.replace(rebuilt));
  // The waiting reads were planned before the transaction was known to be undecided.
  if (isUndecided)
    throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `corruption in ${segment.log.path} may hide a marker`);
}
