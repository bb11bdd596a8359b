import { min64, type Offset } from '../../../common/base/int64.ts';
import { batchesOf } from '../../../common/record/record-batch.ts';
import type { LogAppendInfo } from '../append/log-append-info.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import type { LogDirectoryState } from '../disk/log-directory-state.ts';
import { logDirectoryName } from '../format/log-file-names.ts';
import { loadLog } from '../recovery/log-loader.ts';
import { lastWriteAt } from '../segment/last-write.ts';
import { UnifiedLog, type UnifiedLogEnvironment } from '../unified-log.ts';
import { writeTopicId } from '../format/partition-metadata-file.ts';
import type { LogDirectory } from './log-directory.ts';

const CHUNK_BYTES = 1024 * 1024;

/** Logs why a closed log goes, and removes it and its renamed directory after `file.delete.delay.ms`. */
export type RemoveReplaced = (log: UnifiedLog, directory: LogDirectory, reason: string) => void;

/** The random part of the name of a future, deleted or stray directory. */
export function uniqueId({ runtime }: Pick<UnifiedLogEnvironment, 'runtime'>): string {
  return runtime.random.bytes(16).toString('hex');
}

/** Creates an empty log in the new `directory`, which will replace the given one. Throws KAFKA_STORAGE_ERROR. */
export function createSuccessor(
  environment: UnifiedLogEnvironment,
  { topicPartition, topicId, config }: UnifiedLog,
  state: LogDirectoryState,
  directory: string,
): UnifiedLog {
  const { disk } = environment;
  return state.onDiskWithRoom(() => {
    disk.makeDirectorySync(directory);
    state.names.onChanged();
    try {
      if (topicId !== undefined) writeTopicId(disk, directory, topicId);
      const empty = { isNew: true, hadCleanShutdown: true, recoveryPoint: 0, logStartOffset: 0 };
      const options = { ...empty, directory, topicPartition, topicId, config, isFuture: true };
      return new UnifiedLog(environment, state, loadLog(environment, options));
    } catch (error) {
      // Every further attempt would add another directory.
      if (isNoRoom(error)) disk.removeTreeSync(directory);
      throw error;
    }
  });
}

/**
 * Empties `successor`, which continues at `offset`. It takes the producers of the deleted batches from `current`, unless
 * that log has missed some of them. Throws KAFKA_STORAGE_ERROR.
 */
export function startCopyAt(current: UnifiedLog, successor: UnifiedLog, offset: Offset): void {
  const known = offset <= current.highWatermark ? current.producerState.activeProducers.values() : undefined;
  successor.cutter.truncateFullyAndStartAt(offset, offset, known);
}

/** Opens the closed `successor` as the log in place of `current`, after its rename. The caller gives it its producers. */
export function reopenSuccessor(
  environment: UnifiedLogEnvironment,
  current: UnifiedLog,
  successor: UnifiedLog,
  state: LogDirectoryState,
): UnifiedLog {
  const { topicPartition, config, logStartOffset } = current;
  const loaded = loadLog(environment, {
    directory: `${state.path}/${logDirectoryName(topicPartition)}`,
    topicPartition,
    isFuture: false,
    config,
    hadCleanShutdown: true,
    recoveryPoint: successor.logEndOffset,
    inheritsProducers: true,
    logStartOffset,
    remoteStart: successor.logEndOffset === current.logEndOffset && environment.hasTier ? 'given' : undefined,
  });
  const log = new UnifiedLog(environment, state, loaded);
  log.completeness.lossEpochs = current.completeness.lossEpochs;
  // The checkpoint of the new place may not have the start yet.
  log.start.savedStartOffset = min64(log.logStartOffset, log.segments.first!.baseOffset);
  return log;
}

/** Gives `log` the rest of the state that `from` has only in memory. Both have the same history and the same end. */
export function takeOver(log: UnifiedLog, from: UnifiedLog): void {
  for (const { epoch, startOffset } of from.epochEntries) {
    if (epoch > (log.latestEpoch ?? -1)) log.assignEpochStartOffset(epoch, startOffset);
  }
  log.completeness.isHighWatermarkExact = from.completeness.isHighWatermarkExact;
  log.completeness.lacksCommittedRecords = from.completeness.lacksCommittedRecords;
  log.completeness.hasAllConfirmed = from.completeness.hasAllConfirmed;
  log.updateHighWatermark(from.highWatermark);
  log.requestCompaction(from.compaction.manifest.dueOffset);
  log.compaction.manifest.tombstonesDueMs = from.compaction.manifest.tombstonesDueMs;
  if (from.readers.readLimit !== undefined) log.readers.readLimit?.takeOver(from.readers.readLimit);
}

/** The copy keeps the time of the last write, from which the default retention counts. */
function appendCopy(current: UnifiedLog, successor: UnifiedLog, records: Buffer): LogAppendInfo {
  const last = [...batchesOf(records)].at(-1);
  const lastWrite = last && lastWriteAt(current, last.lastOffset, current.environment.runtime.clock.wallMs());
  return successor.appendAsFollower(records, undefined, lastWrite);
}

/** Appends records to `successor`, which will replace `current`. Resolves with the byte count once they are written. */
export async function appendCopied(
  current: UnifiedLog,
  successor: UnifiedLog,
  parts: readonly Buffer[],
): Promise<number> {
  // Copy the bytes: the buffers may belong to the current log.
  const records = Buffer.concat(parts);
  await new Promise<void>((resolve, reject) => {
    const info = appendCopy(current, successor, records);
    successor.writes.writeStaged();
    info.onWritten(error => (error === undefined ? resolve() : reject(error)));
  });
  await successor.writes.writeBack();
  // The successor has no high watermark, and would otherwise keep all its ended transactions in memory.
  successor.producerState.onHighWatermarkUpdated(min64(current.highWatermark, successor.logEndOffset));
  return records.length;
}

/** Appends the remaining records of `current` to `successor`, if they are in memory. Returns whether both logs end alike. */
export function copyRestNow(current: UnifiedLog, successor: UnifiedLog): boolean {
  while (successor.logEndOffset < current.logEndOffset) {
    const { slices } = current.read(successor.logEndOffset, CHUNK_BYTES, 'logEnd', true);
    const parts: Buffer[] = [];
    for (const slice of slices) {
      const loaded = slice.load();
      if (loaded instanceof Promise) {
        loaded.catch(() => {});
        return false;
      }
      parts.push(loaded);
    }
    const before = successor.logEndOffset;
    appendCopy(current, successor, Buffer.concat(parts));
    successor.writes.finishAppends();
    if (successor.logEndOffset === before) return false;
  }
  return current.stagedEndOffset === successor.logEndOffset && !successor.disk.isDiskSlow;
}
