import { max64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { epochsBetween, formatEpochs } from '../../log/state/leader-epoch-file-cache.ts';
import { readUpToAsync } from '../../log/segment/disk-bytes.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import { type ReadSteps, runInTurns } from '../../log/segment/read-steps.ts';
import type { ClosedSegment, SegmentUpload, SegmentIndexFiles } from './segment-upload.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { logChangedError, snapshotAt } from './boundary-snapshots.ts';
import { checkBeforeUpload } from './upload-checks.ts';
import { readsFor } from '../../log/disk/file-in-lane.ts';

/** See `LogTier.closedSegments`. Throws `DiskError`. */
export function closedSegments({ segments, logEndOffset }: UnifiedLog, from: Offset): ClosedSegment[] {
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

/** See `LogTier.openUpload`. Rejects with a `DiskError`. */
export async function openUpload(log: UnifiedLog, baseOffset: Offset): Promise<SegmentUpload | undefined> {
  const { life, segments } = log;
  const segment = segments.floor(baseOffset);
  const nextOffset = segments.higher(baseOffset)?.baseOffset;
  if (segment?.baseOffset !== baseOffset || nextOffset === undefined) return undefined;
  const isGone = (): boolean => log.life !== life || segment.deleted || nextOffset <= log.logStartOffset;
  if (nextOffset > log.logEndOffset || isGone()) return undefined;
  let producerSnapshot: Buffer;
  let files: IndexContents | undefined;
  try {
    producerSnapshot = await snapshotAt(log, nextOffset);
    if (!isGone()) await checkBeforeUpload(log, segment, isGone);
    if (!isGone()) files = await runInTurns(indexesOf(log, segment), 0);
  } catch (error) {
    if (isGone()) return undefined;
    throw error;
  }
  if (isGone() || files === undefined) return undefined;
  const below = log.epochs.entries.filter(({ startOffset }) => startOffset < nextOffset);
  const epochs = epochsBetween(below, max64(baseOffset, log.logStartOffset), nextOffset);
  const indexes = { ...files, producerSnapshot, leaderEpochs: formatEpochs(below) };
  return { ...describe(segment, nextOffset), epochs, indexes, ...holdOpen(log, segment) };
}

type IndexContents = Pick<SegmentIndexFiles, 'offsets' | 'times' | 'transactions'>;

/** Checks each page, and rebuilds a corrupt index. Returns `undefined` if the log has changed. */
function* indexesOf(log: UnifiedLog, segment: LogSegment): ReadSteps<IndexContents | undefined> {
  const { indexes } = segment;
  const both = yield* indexes.lookUp(function* () {
    indexes.addMaxTimestamp();
    return { offsets: yield* indexes.offsets.content(), times: yield* indexes.times.content() };
  });
  const aborted = yield* log.queries.transactionIndexSteps(segment);
  indexes.forget();
  return aborted && { ...both, transactions: aborted.length === 0 ? undefined : aborted };
}

/** The file stays readable until `close`, even if retention deletes the segment. */
function holdOpen(log: UnifiedLog, segment: LogSegment): Pick<SegmentUpload, 'read' | 'close'> {
  const { life } = log;
  const file = readsFor({ kind: 'copy', name: 'tier' }, segment.log.pin());
  let isOpen = true;
  return {
    async read(target, position) {
      if (!isOpen || log.life !== life) throw logChangedError();
      let count = 0;
      // The second pin keeps the file open if `close` is called during the read.
      segment.log.pin();
      try {
        count = await readUpToAsync(file, target, target.length, position);
      } catch (error) {
        if (log.life === life) throw log.dir.storageError(error);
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
