import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { compare64, type LeaderEpoch, min64, type Offset } from '../../../common/base/int64.ts';
import { CompressionType } from '../../../common/compression/compression-type.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { RESTORE_BATCHES_MAX } from '../../../common/protocol/messages/30003-restore-partition.ts';
import { ControlRecordType, decodeControlRecord } from '../../../common/record/control-records.ts';
import { FOREIGN_PRODUCER_ID_MIN } from '../../../common/record/foreign-producer.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import { NO_PRODUCER_ID } from '../../../common/record/record.ts';
import { batchesOf, type RecordBatch } from '../../../common/record/record-batch.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import { within } from '../../../common/runtime/waits.ts';
import { startOfBatchAround } from '../../log/append/replicated-records.ts';
import { isConsistent } from '../../log/segment/batch-scanner.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { Partition } from '../partition/partition.ts';
import { isRestoring } from '../partition/restoring-log.ts';
import { lacksRoom } from '../partition/write-gate.ts';

const REPLICATION_TIMEOUT_MS = 10_000;
/** Later records must find room below the largest 64-bit offset. */
export const OFFSET_MAX = 2n ** 62n;

/** The next part of another log, for a partition that is a copy of that log. */
export interface Installation {
  /** The end of the copy that the batches continue. */
  readonly fromOffset: Offset;
  /** The start of the other log. An empty copy begins there, and any other follows it as far as it is committed. */
  readonly logStartOffset: Offset;
  /** Batches of format v2 at or above `fromOffset`, perhaps with gaps. A producer needs a `foreignProducerId`. */
  readonly records: Buffer;
}

/**
 * Appends batches to a leader's log as a follower would: with their offsets, timestamps and transactions, and without
 * the topic's rules for new records. Only their leader epoch is replaced. The caller must keep other writers out.
 *
 * If the log ends at `fromOffset`, resolves with its new end when that is committed. Otherwise it changes nothing, so a
 * repeated or late call does no harm, and resolves with the present end. Keeps `records`. Rejects with `KafkaError`.
 */
export async function installBatches(
  timers: Timers,
  partition: Partition,
  { fromOffset, logStartOffset, records }: Installation,
): Promise<Offset> {
  const log = partition.leaderLog();
  const { leaderEpoch, name } = partition;
  if (partition.isUnderMinIsr)
    throw new KafkaError(Errors.NOT_ENOUGH_REPLICAS, `${name} has too few in-sync replicas`);
  if (logStartOffset > OFFSET_MAX)
    throw new KafkaError(Errors.INVALID_REQUEST, `no log starts at offset ${logStartOffset}`);
  // A crash can leave an empty log whose start lies inside the next batch.
  const around = log.logStartOffset === fromOffset ? startOfBatchAround(records, fromOffset) : undefined;
  const firstOffset = stamp(records, around ?? fromOffset, leaderEpoch);
  if (fromOffset !== log.stagedEndOffset) return log.stagedEndOffset;
  // The log start may lie inside the first batch.
  const start = min64(logStartOffset, firstOffset ?? logStartOffset);
  const mustSkip = log.logStartOffset === fromOffset && start > fromOffset;
  if ((mustSkip || firstOffset !== undefined) && lacksRoom(log)) log.disk.checkSpace();
  const followStart = () =>
    log.maybeIncrementLogStartOffset(min64(logStartOffset, log.highWatermark), 'the start of the original');
  let writeBack: Promise<void> | undefined;
  const committed = new Promise<Offset>((resolve, reject) => {
    if (mustSkip) partition.startEmptyLogAt(start);
    // After a crash, a tiered log may have its old start again, and its followers would look for records in the tier.
    followStart();
    const appended = firstOffset === undefined ? undefined : log.appendAsFollower(records);
    const end = log.stagedEndOffset;
    appended?.onWritten(error => {
      if (error !== undefined) reject(error);
      // A restore has a backlog, and takes only the turns at the volume that the live traffic leaves.
      else if (isRestoring(log)) writeBack = log.writes.writeBack();
    });
    partition.awaitHighWatermark(end, leaderEpoch, error => (error ? reject(error) : resolve(end)));
  }).catch(error => {
    log.stopIfBroken(error);
    throw error;
  });
  const end = await within(timers, REPLICATION_TIMEOUT_MS, committed);
  if (end === undefined)
    throw new KafkaError(Errors.REQUEST_TIMED_OUT, `the followers of ${name} are behind`);
  await writeBack;
  if (partition.leaderLog() === log) followStart();
  return end;
}

/**
 * Returns the producers of a log's open transactions, as many as one call of `installBatches` can end. The oldest
 * transaction comes first, so that every attempt writes the markers in the same order.
 */
export function openTransactionsOf({ producerState }: UnifiedLog) {
  return [...producerState.activeProducers.values()]
    .filter(each => each.currentTxnFirstOffset !== undefined)
    .sort((a, b) => compare64(a.currentTxnFirstOffset!, b.currentTxnFirstOffset!))
    .slice(0, RESTORE_BATCHES_MAX)
    .map(({ producerId, producerEpoch }) => ({ producerId, producerEpoch }));
}

/** Checks the batches, writes the leader epoch into them, and returns the first offset. */
function stamp(records: Buffer, fromOffset: Offset, leaderEpoch: LeaderEpoch): Offset | undefined {
  const order = new OffsetOrder(fromOffset, OFFSET_MAX);
  let first: Offset | undefined;
  let count = 0;
  let end = 0;
  try {
    for (const batch of batchesOf(records)) {
      first ??= batch.baseOffset;
      if (++count > RESTORE_BATCHES_MAX) throw new MalformedError('the request has too many batches');
      if (!batch.isValid()) throw new MalformedError(`the batch at ${batch.baseOffset} has a wrong checksum`);
      if (!isConsistent(batch) || !order.admit(batch))
        throw new MalformedError(`the offsets of the batch at ${batch.baseOffset} are out of order`);
      checkProducer(batch);
      batch.setPartitionLeaderEpoch(leaderEpoch);
      end = batch.end;
    }
    if (end < records.length) throw new MalformedError('the last batch is truncated');
  } catch (error) {
    throw error instanceof MalformedError ? new KafkaError(Errors.INVALID_RECORD, error.message) : error;
  }
  return first;
}

/** Every replica reads the markers, and a running producer must not inherit a sequence or a transaction. */
function checkProducer(batch: RecordBatch): void {
  const { isControlBatch, count, producerId } = batch;
  if ((batch.isTransactional || producerId !== NO_PRODUCER_ID) && producerId < FOREIGN_PRODUCER_ID_MIN)
    throw new MalformedError(`producer id ${producerId} may belong to a producer of this cluster`);
  if (!isControlBatch || count === 0) return;
  const [record] = count === 1 && batch.compressionType === CompressionType.NONE ? batch.records() : [];
  const type = record && decodeControlRecord(record).type;
  if (type !== ControlRecordType.COMMIT && type !== ControlRecordType.ABORT)
    throw new MalformedError('a control batch is no transaction marker');
}
