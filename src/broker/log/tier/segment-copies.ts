import { max64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { epochsBetween, formatEpochs } from '../leader-epoch-file-cache.ts';
import type { LogEnvironment } from '../log-environment.ts';
import { collectAbortedTxns, type TransactionalLog } from '../read/aborted-transactions.ts';
import { DiskBytes } from '../segment/disk-bytes.ts';
import type { IndexFile } from '../segment/index-file.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { ClosedSegment, SegmentCopy, SegmentIndexFiles } from '../segment-copy.ts';
import { logChangedError, snapshotAt } from './boundary-snapshots.ts';
import { type UploadedLog, checkBeforeCopy } from './copy-checks.ts';

/** The log whose segments are copied. */
export type CopiedLog = UploadedLog & TransactionalLog;

/** See `UnifiedLog.closedSegments`. Throws `DiskError`. */
export function closedSegments({ segments, logEndOffset }: CopiedLog, from: Offset): ClosedSegment[] {
  const closed: ClosedSegment[] = [];
  for (const segment of segments.overlapping(from, segments.active.baseOffset)) {
    const nextOffset = segments.higher(segment.baseOffset)!.baseOffset;
    if (nextOffset > logEndOffset) break;
    if (!segment.indexes.knowsMaxTimestamp && !segment.indexes.prepare()) break;
    closed.push(describe(segment, nextOffset));
  }
  return closed;
}

function describe(segment: LogSegment, nextOffset: Offset): ClosedSegment {
  const { baseOffset, writtenBytes, indexes } = segment;
  const { timestamp } = indexes.maxTimestampSoFar();
  const maxTimestamp = timestamp >= 0 ? timestamp : Math.floor(segment.lastWrittenMs);
  return { baseOffset, nextOffset, sizeInBytes: writtenBytes, maxTimestamp };
}

/** See `UnifiedLog.openCopy`. Rejects with a `DiskError`. */
export async function openCopy(
  environment: LogEnvironment,
  log: CopiedLog,
  baseOffset: Offset,
): Promise<SegmentCopy | undefined> {
  const { life, segments } = log;
  const segment = segments.floor(baseOffset);
  const nextOffset = segments.higher(baseOffset)?.baseOffset;
  if (segment?.baseOffset !== baseOffset || nextOffset === undefined) return undefined;
  const isGone = (): boolean => log.life !== life || segment.deleted || nextOffset <= log.logStartOffset;
  if (nextOffset > log.logEndOffset || isGone()) return undefined;
  let producerSnapshot: Buffer;
  try {
    producerSnapshot = await snapshotAt(log, nextOffset);
    if (!isGone()) await checkBeforeCopy(environment, log, segment, isGone);
  } catch (error) {
    if (isGone()) return undefined;
    throw error;
  }
  if (isGone()) return undefined;
  const below = log.leaderEpochCache.entries.filter(({ startOffset }) => startOffset < nextOffset);
  const epochs = epochsBetween(below, max64(baseOffset, log.logStartOffset), nextOffset);
  const indexes = {
    ...indexesOf(environment, log, segment),
    producerSnapshot,
    leaderEpochs: formatEpochs(below),
  };
  return { ...describe(segment, nextOffset), epochs, indexes, ...holdOpen(log, segment) };
}

function indexesOf(
  environment: LogEnvironment,
  log: CopiedLog,
  { indexes, baseOffset }: LogSegment,
): Pick<SegmentIndexFiles, 'offsets' | 'times' | 'transactions'> {
  indexes.prepareNow();
  // The look-up rebuilds a damaged transaction index.
  if (indexes.transactionsLost) collectAbortedTxns(environment, log, baseOffset, baseOffset);
  indexes.prepareNow();
  indexes.addMaxTimestamp();
  return {
    offsets: bytesOf(indexes.offsets.index),
    times: bytesOf(indexes.times.index),
    transactions: indexes.transactions.isEmpty ? undefined : bytesOf(indexes.transactions.index),
  };
}

function bytesOf({ buffer, entries, entrySize }: IndexFile): Buffer {
  return Buffer.from(buffer.subarray(0, entries * entrySize));
}

/** The file stays readable until `close`, even if retention deletes the segment. */
function holdOpen(log: CopiedLog, segment: LogSegment): Pick<SegmentCopy, 'read' | 'close'> {
  const { life } = log;
  const file = segment.log.pin();
  let isOpen = true;
  return {
    async read(target, position) {
      if (!isOpen || log.life !== life) throw logChangedError();
      let count = 0;
      // The second pin keeps the file open if `close` is called during the read.
      segment.log.pin();
      try {
        count = await DiskBytes.readUpToAsync(file, target, target.length, position);
      } catch (error) {
        if (log.life === life) throw log.storageError(error);
      } finally {
        segment.log.unpin();
      }
      if (log.life !== life) throw logChangedError();
      if (count === target.length) return;
      throw new KafkaError(
        Errors.KAFKA_STORAGE_ERROR,
        `${segment.log.path} ends at ${position + count} bytes`,
      );
    },
    close() {
      if (isOpen) segment.log.unpin();
      isOpen = false;
    },
  };
}
