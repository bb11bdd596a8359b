import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { diff64, type LeaderEpoch, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  RESTORE_BATCHES_MAX,
  RESTORE_OFFSETS_MAX,
} from '../../../common/protocol/messages/30003-restore-partition.ts';
import { batchesOf } from '../../../common/record/record-batch.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import { within } from '../../../common/runtime/waits.ts';
import type { Partition } from '../partition/partition.ts';
import { lacksRoom } from '../partition/write-gate.ts';

const REPLICATION_TIMEOUT_MS = 10_000;

/**
 * Appends the batches of a restore to a leader's log as a follower would: with their offsets and timestamps, and without
 * the topic's rules for new records. Appends nothing unless they begin at the log end, so a repeated or late call does
 * no harm. Keeps `records`. Resolves with the log end when that is committed; rejects with `KafkaError`.
 */
export async function installBatches(timers: Timers, partition: Partition, records: Buffer): Promise<Offset> {
  const log = partition.leaderLog();
  const { leaderEpoch, name } = partition;
  if (partition.isUnderMinIsr)
    throw new KafkaError(Errors.NOT_ENOUGH_REPLICAS, `${name} has too few in-sync replicas`);
  const isNext = stamp(records, leaderEpoch) === log.stagedEndOffset;
  if (isNext && lacksRoom(log)) log.local.checkSpace();
  const committed = new Promise<Offset>((resolve, reject) => {
    const appended = isNext ? log.appendAsFollower(records) : undefined;
    const end = log.stagedEndOffset;
    appended?.onWritten(error => error && reject(error));
    partition.awaitHighWatermark(end, leaderEpoch, error => (error ? reject(error) : resolve(end)));
  }).catch(error => {
    log.stopIfBroken(error);
    throw error;
  });
  const end = await within(timers, REPLICATION_TIMEOUT_MS, committed);
  if (end === undefined)
    throw new KafkaError(Errors.REQUEST_TIMED_OUT, `the followers of ${name} are behind`);
  return end;
}

/** Checks the headers, writes the leader epoch into them, and returns the first offset. The log checks the CRCs. */
function stamp(records: Buffer, leaderEpoch: LeaderEpoch): Offset | undefined {
  let first: Offset | undefined;
  let next: Offset | undefined;
  let count = 0;
  let end = 0;
  try {
    for (const batch of batchesOf(records)) {
      first ??= batch.baseOffset;
      if (batch.baseOffset !== (next ?? first) || batch.lastOffsetDelta < 0)
        throw new MalformedError('the offsets of the batches are not consecutive');
      if (batch.isTransactional || (batch.isControlBatch && batch.hasProducerId))
        throw new MalformedError('a batch belongs to a transaction');
      next = batch.nextOffset;
      if (++count > RESTORE_BATCHES_MAX || diff64(next, first) > RESTORE_OFFSETS_MAX)
        throw new MalformedError('the request has too many batches or offsets');
      batch.setPartitionLeaderEpoch(leaderEpoch);
      end = batch.end;
    }
    if (end < records.length) throw new MalformedError('the last batch is truncated');
  } catch (error) {
    throw error instanceof MalformedError ? new KafkaError(Errors.INVALID_RECORD, error.message) : error;
  }
  return first;
}
