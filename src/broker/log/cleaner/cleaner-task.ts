import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { add64 } from '../../../common/base/int64.ts';
import { CompressionType } from '../../../common/compression/compression-type.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { inFormatV2 } from '../../../common/record/stored-batch.ts';
import type { Disk, DiskError, TaskEffects } from '../../../common/runtime/runtime.ts';
import type { RecordCursor } from '../../../common/record/record-cursor.ts';
import { UnreadableBatchError } from '../../../common/record/unreadable-batch.ts';
import { readBatches } from '../segment/batch-reader.ts';
import { isConsistent } from '../segment/batch-scanner.ts';
import { addToOffsetSum } from '../segment/offset-sum.ts';
import { runNow } from '../segment/read-steps.ts';
import { BatchFilter } from './batch-filter.ts';
import { CleanedSegment } from './cleaned-segment.ts';
import { CleanedTransactions } from './cleaned-transactions.ts';
import type {
  CleanerStep,
  CleanerStepResult,
  CopyResult,
  CopyStep,
  DoneResult,
  FinishStep,
  MapResult,
  MapStep,
  StepFailure,
  StepProgress,
  StepSource,
} from './cleaner-steps.ts';
import { LastBatches } from './last-batches.ts';
import { OffsetMap } from './offset-map.ts';

/** The name under which {@link cleanLogStep} is registered with `Executor.run`. */
export const CLEANER_TASK = 'clean-log';

/** The location from which a worker imports the task. */
export const CLEANER_TASK_LOCATION = { module: import.meta.url, export: 'cleanLogStep' } as const;

/** A segment contains invalid data. */
class CorruptSegmentError extends Error {
  readonly failure: StepFailure;

  constructor(reason: StepFailure['reason'], path: string, position: number, evidence: string) {
    super(`${path} is corrupt at ${position}: ${evidence}`);
    this.failure = { kind: 'failed', reason, position, message: this.message, code: undefined };
  }
}

/** Runs one step of a cleaning. The codecs must be loaded. */
export function cleanLogStep(step: CleanerStep, { disk }: TaskEffects): CleanerStepResult {
  try {
    switch (step.kind) {
      case 'map':
        return mapKeys(disk, step);
      case 'copy':
        return copyBatches(disk, step);
      case 'finish':
        return finishSegment(disk, step);
      case 'syncNames':
        disk.syncDirectorySync(step.directory);
        return { kind: 'done' };
    }
  } catch (error) {
    return failureOf(error);
  }
}

function failureOf(error: unknown): StepFailure {
  if (!(error instanceof Error)) throw error;
  if (error instanceof CorruptSegmentError) return error.failure;
  const { code, message } = error as DiskError;
  if (typeof code !== 'string') throw error;
  return { kind: 'failed', reason: 'disk', message, code };
}

/**
 * Passes the batches of `source` to `visit` until it returns `false` or `maxBytes` are read. Checks each batch first:
 * data must not be removed because of a corrupt batch, and a corrupt batch must not get a valid checksum by being
 * rewritten. Returns the place of the first batch that was not visited, or the end.
 */
function visitBatches(
  disk: Disk,
  source: StepSource,
  visit: (batch: RecordBatch, position: number) => boolean,
): Pick<StepProgress, 'position' | 'lowestOffset' | 'needsAborts'> {
  const { path } = source;
  let needsAborts = false;
  const file = disk.openSync(path, 'read');
  const steps = readBatches(file, {
    from: { position: source.position, offset: source.lowestOffset },
    until: source.position + Math.max(1, source.maxBytes),
    to: source.end,
    endOffset: source.nextSegmentOffset,
    readBytes: source.bufferBytes,
    take(batch, at) {
      try {
        if (!isConsistent(batch)) throw new MalformedError('the number of records contradicts the offsets');
        needsAborts = batch.baseOffset >= source.abortsEnd;
        return !needsAborts && visit(batch, at);
      } catch (error) {
        if (!(error instanceof MalformedError)) throw error;
        throw new CorruptSegmentError('malformed', path, at, error.message);
      }
    },
  });
  try {
    const { position, offset, fault } = runNow(steps);
    if (fault !== undefined) throw new CorruptSegmentError('corrupt', path, position, fault.evidence);
    return { position, lowestOffset: offset, needsAborts };
  } finally {
    file.closeSync();
  }
}

function mapKeys(disk: Disk, { map: state, clearMap, source, transactions: before }: MapStep): MapResult {
  const map = new OffsetMap(state);
  if (clearMap) map.clear();
  const transactions = new CleanedTransactions(before);
  let isFull = false;
  const gone = visitBatches(disk, source, batch => {
    if (batch.isControlBatch) {
      transactions.onControlBatch(batch);
    } else if (
      !transactions.onDataBatch(batch) &&
      !noteKeys(map, inFormatV2(batch, CompressionType.NONE), source)
    ) {
      // Some keys of this batch are in the map already. That is safe: their records are kept, and are newer than the
      // records that they supersede.
      isFull = true;
      return false;
    }
    if (batch.lastOffset > state.latestOffset) state.latestOffset = batch.lastOffset;
    return true;
  });
  return {
    kind: 'map',
    ...gone,
    bytes: gone.position - source.position,
    transactions: transactions.state,
    entries: state.entries,
    latestOffset: state.latestOffset,
    isFull,
  };
}

/** Adds the keys of a batch to the map, except those below its first offset. Returns `false` if the map is full. */
function noteKeys(map: OffsetMap, batch: RecordBatch, { maxBatchBytes }: StepSource): boolean {
  const { baseOffset, count } = batch;
  const { firstOffset } = map.state;
  let cursor: RecordCursor;
  try {
    cursor = batch.cursor(maxBatchBytes);
  } catch (error) {
    // The second pass keeps the batch, and reports it.
    if (error instanceof UnreadableBatchError) return true;
    throw error;
  }
  const { buffer } = cursor;
  for (let index = 0; index < count; index++) {
    cursor.next();
    if (cursor.keyLength < 0) continue;
    const offset = add64(baseOffset, cursor.offsetDelta);
    if (offset >= firstOffset && !map.put(buffer, cursor.keyStart, cursor.keyLength, offset)) return false;
  }
  return true;
}

function copyBatches(disk: Disk, step: CopyStep): CopyResult {
  const { source, endOffset } = step;
  const transactions = new CleanedTransactions(step.transactions);
  const filter = new BatchFilter({
    map: new OffsetMap(step.map),
    transactions,
    lastBatches: new LastBatches(step.lastBatches),
    nowMs: step.nowMs,
    deleteRetentionMs: step.deleteRetentionMs,
    removalLimit: step.removalLimit,
    logStartOffset: step.logStartOffset,
    maxBatchBytes: source.maxBatchBytes,
  });
  const target = new CleanedSegment(disk, step.target, source.bufferBytes);
  const sourceSum = { ...step.sourceSum };
  try {
    const gone = visitBatches(disk, source, (batch, position) => {
      if (position < step.sumEnd) addToOffsetSum(sourceSum, batch, position);
      // As in Apache Kafka 4, compaction converts messages of the old formats.
      const kept = filter.filter(inFormatV2(batch), batch.nextOffset === endOffset);
      if (kept !== undefined) target.append(kept);
      for (const txn of transactions.retained.splice(0)) target.appendAbortedTxn(txn);
      return true;
    });
    const written = target.persist();
    return {
      kind: 'copy',
      ...gone,
      bytes: gone.position - source.position + written.logBytes - step.target.logBytes,
      transactions: transactions.state,
      target: written,
      sourceSum,
      recordsRead: filter.recordsRead,
      recordsKept: filter.recordsKept,
      removedEnd: filter.removedEnd,
      horizons: filter.horizons,
      unreadable: filter.unreadable,
    };
  } finally {
    target.close();
  }
}

function finishSegment(disk: Disk, { target }: FinishStep): DoneResult {
  const segment = new CleanedSegment(disk, target, 0);
  try {
    // If no record was kept, the files do not exist yet.
    segment.persist();
    segment.sync();
  } finally {
    segment.close();
  }
  disk.syncDirectorySync(target.directory);
  return { kind: 'done' };
}
