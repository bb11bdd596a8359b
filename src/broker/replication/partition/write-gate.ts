import type { LeaderEpoch } from '../../../common/base/int64.ts';
import type { LogAppendInfo } from '../../log/append/log-append-info.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import type { RefusedBatches } from './refused-batches.ts';
import { codecOfBatch } from '../../log/append/large-batches.ts';
import type { AppendOptions, UnifiedLog } from '../../log/unified-log.ts';
import { mayUseReserve } from '../../metadata/topic-name.ts';
import { refuseIfMirrored } from './mirrored-log.ts';
import { BEING_RESTORED, isRestoring } from './restoring-log.ts';
import { Errors, errorCodeOf, isRetriable, KafkaError } from '../../../common/protocol/errors.ts';

/** The verdict on a batch's schemas. It refuses the batch by throwing `KafkaError`. */
export type Admission = (batch: RecordBatch) => void;

export interface WriteOptions extends AppendOptions {
  /** The batches that were refused earlier on the client's connection. */
  readonly refusedBatches?: RefusedBatches | undefined;
  readonly admit?: Admission | undefined;
}

/**
 * Appends records as the leader, or throws the first refusal below. The last three apply only to a batch that the log
 * has found to be new, so a duplicate stays a success.
 *
 * | refused                                  | error                                             |
 * |------------------------------------------|---------------------------------------------------|
 * | the topic is being restored              | NOT_ENOUGH_REPLICAS                               |
 * | the topic is mirrored                    | POLICY_VIOLATION                                  |
 * | the log directory is short of space      | KAFKA_STORAGE_ERROR                               |
 * | the log refuses the records              | see `UnifiedLog.appendAsLeader`                   |
 * | the batch may overtake a refused one     | see {@link RefusedBatches}                        |
 * | no memory is left for a producer's state | NOT_ENOUGH_REPLICAS                               |
 * | the records do not fit their schemas     | INVALID_RECORD; NOT_ENOUGH_REPLICAS if not known  |
 */
export function appendThroughGate(
  log: UnifiedLog,
  records: Buffer,
  leaderEpoch: LeaderEpoch,
  options: WriteOptions,
): LogAppendInfo {
  // Even a transaction marker would take the offset of a restored record.
  if (isRestoring(log)) throw new KafkaError(Errors.NOT_ENOUGH_REPLICAS, BEING_RESTORED);
  const isOfClient = (options.origin ?? 'client') === 'client';
  // A local transaction has no records here. After this code its coordinator gives the marker up, and completes.
  refuseIfMirrored(log, isOfClient ? Errors.POLICY_VIOLATION : Errors.UNSUPPORTED_FOR_MESSAGE_FORMAT);
  // Coordinators write little, and groups depend on their writes.
  if (!isOfClient) return log.appendAsLeader(records, leaderEpoch, options);
  // This precedes the check of the sequence, so that all batches in flight get the same retriable error.
  if (lacksRoom(log)) log.disk.checkSpace();
  try {
    const verdict = log.checkAppend(records, leaderEpoch, options);
    if (verdict.newBatch !== undefined) admitNew(log, verdict.newBatch, options);
    return verdict.append();
  } catch (error) {
    if (errorCodeOf(error) === Errors.MESSAGE_TOO_LARGE && codecOfBatch(records)) {
      // The Java producer only estimates the size of a compressed batch, and splits one that is too large. If that is
      // its first batch here, the next one must not overtake the parts.
      const batch = new RecordBatch(records);
      if (batch.count > 1 && isFirstOfEpoch(log, batch)) options.refusedBatches?.onFirstRefused(log, batch);
    }
    throw error;
  }
}

function admitNew(log: UnifiedLog, batch: RecordBatch, { refusedBatches, admit }: WriteOptions): void {
  const { hasProducerId } = batch;
  const entry = hasProducerId ? log.producerState.activeProducers.get(batch.producerId) : undefined;
  const isFirst = hasProducerId && entry?.producerEpoch !== batch.producerEpoch;
  if (isFirst) refusedBatches?.checkFirst(log, batch);
  try {
    if (hasProducerId) log.environment.producerBudget?.admit(batch, entry);
    admit?.(batch);
  } catch (error) {
    // A client does not send an invalid batch again. Some go on with the next sequence.
    if (isFirst && (!(error instanceof KafkaError) || isRetriable(error.code)))
      refusedBatches?.onFirstRefused(log, batch);
    throw error;
  }
}

/** Whether the batch has a producer epoch that is new to the log. The log then takes any sequence. */
function isFirstOfEpoch({ producerState }: UnifiedLog, batch: RecordBatch): boolean {
  if (!batch.hasProducerId) return false;
  return producerState.activeProducers.get(batch.producerId)?.producerEpoch !== batch.producerEpoch;
}

/** Whether the records of a client, or of a leader, must wait for disk space. */
export function lacksRoom(log: UnifiedLog): boolean {
  return log.disk.hasNoRoom || (log.isShortOfSpace && !mayUseReserve(log.topicPartition.topic));
}
