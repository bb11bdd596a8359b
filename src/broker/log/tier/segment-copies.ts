import { max64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import type { LogDamage } from '../damage/log-damage.ts';
import { epochsBetween, formatEpochs, type LeaderEpochFileCache } from '../leader-epoch-file-cache.ts';
import type { LogEnvironment } from '../log-environment.ts';
import { collectAbortedTxns, type TransactionalLog } from '../read/aborted-transactions.ts';
import { DiskBytes } from '../segment/disk-bytes.ts';
import type { IndexFile } from '../segment/index-file.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { runInTurns } from '../segment/read-steps.ts';
import type { ClosedSegment, SegmentCopy, SegmentIndexFiles } from '../segment-copy.ts';
import { logChangedError, type SnapshottedLog, snapshotAt } from './boundary-snapshots.ts';

/** A segment that this process has written so lately is copied without a check: its batches were checked then. */
const TRUSTED_MS = 600_000;

/** The log whose segments are copied. */
export interface CopiedLog extends SnapshottedLog, TransactionalLog {
  readonly leaderEpochCache: LeaderEpochFileCache;
  readonly damage: LogDamage;
  storageError(error: unknown): unknown;
}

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
    producerSnapshot = await snapshotAt(environment, log, nextOffset);
    const writtenMsAgo = environment.runtime.clock.wallMs() - (segment.lastStagedMs ?? 0);
    const isTrusted = writtenMsAgo <= TRUSTED_MS && segment.damage.length === 0;
    if (!isGone() && !isTrusted) await checkBatches(log, segment, nextOffset);
    if (!isGone()) await runInTurns(segment.indexes.prepareSteps(), 0);
  } catch (error) {
    if (isGone()) return undefined;
    throw error;
  }
  if (isGone()) return undefined;
  checkTransactions(log, segment);
  const below = log.leaderEpochCache.entries.filter(({ startOffset }) => startOffset < nextOffset);
  const epochs = epochsBetween(below, max64(baseOffset, log.logStartOffset), nextOffset);
  const indexes = {
    ...indexesOf(environment, log, segment),
    producerSnapshot,
    leaderEpochs: formatEpochs(below),
  };
  return { ...describe(segment, nextOffset), epochs, indexes, ...holdOpen(log, segment) };
}

/** Throws CORRUPT_MESSAGE. A damaged copy in the tier would let the other replicas delete their sound ones. */
async function checkBatches({ damage }: CopiedLog, segment: LogSegment, nextOffset: Offset): Promise<void> {
  const position = segment.damage[0]?.position ?? (await firstBadPosition(damage, segment, nextOffset));
  if (position === undefined) return;
  damage.suspect(segment, position, 'upload');
  throw new KafkaError(
    Errors.CORRUPT_MESSAGE,
    `${segment.log.path} is damaged at position ${position}, so it is not copied: let another replica lead the ` +
      'partition. If there is none, see docs/operators/TIERED-STORAGE.md',
  );
}

/** Throws CORRUPT_MESSAGE. Behind skipped bytes, the transaction indexes and producer snapshots may be wrong. */
function checkTransactions({ damage }: CopiedLog, { baseOffset }: LogSegment): void {
  const hiding = [...damage.all, ...damage.suspected].find(
    ({ segment }) =>
      segment.baseOffset <= baseOffset && !segment.deleted && damage.hasMisledTransactions(segment),
  );
  if (hiding === undefined) return;
  throw new KafkaError(
    Errors.CORRUPT_MESSAGE,
    `damage in ${hiding.segment.log.path} may hide a part of a transaction, so no later segment is copied until ` +
      'it is repaired: see odradek why healing',
  );
}

async function firstBadPosition(
  damage: LogDamage,
  segment: LogSegment,
  nextOffset: Offset,
): Promise<number | undefined> {
  const order = new OffsetOrder(segment.baseOffset);
  const { outcome, position } = await runInTurns(
    segment.scanSteps(
      0,
      segment.writtenBytes,
      (batch, _, successor) =>
        batch.isValid() &&
        order.accept(batch, successor ?? nextOffset) &&
        !damage.doubtsEpochOf(batch, segment),
    ),
    0,
  );
  const lacksEnd = order.expected < nextOffset && damage.gaps.mustReachNext(segment);
  return outcome === 'end' && !lacksEnd ? undefined : position;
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
