import { RecordBatch } from '../../../common/record/record-batch.ts';
import type { RefusedBatches } from './refused-batches.ts';
import { codecOfBatch } from '../../log/append/large-batches.ts';
import { topicPartitionKey } from '../../log/format/topic-partition.ts';
import type { AppendOptions, UnifiedLog } from '../../log/unified-log.ts';
import { mayUseReserve } from '../../metadata/topic-name.ts';
import { BEING_RESTORED, isRestoring } from './restoring-log.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';

/** The options of an append that passes the gate. Here `admit` is only the verdict on the records' schemas. */
export interface WriteOptions extends AppendOptions {
  /** The batches that were refused earlier on the client's connection. */
  readonly refusedBatches?: RefusedBatches | undefined;
}

/**
 * The gate for the records of clients. It throws the first refusal below, and returns options with which the log
 * checks the others. The log does that last, so that a duplicate stays a success.
 *
 * | refused                                  | error                                             |
 * |------------------------------------------|---------------------------------------------------|
 * | the topic is being restored              | NOT_ENOUGH_REPLICAS                               |
 * | the log directory is short of space      | KAFKA_STORAGE_ERROR                               |
 * | the batch may overtake a refused one     | see {@link RefusedBatches}                        |
 * | no memory is left for a new producer     | NOT_ENOUGH_REPLICAS                               |
 * | the records do not fit their schemas     | INVALID_RECORD; NOT_ENOUGH_REPLICAS if not known  |
 */
export function passGate(log: UnifiedLog, options: WriteOptions): AppendOptions {
  const { origin = 'client', verificationGuard, refusedBatches } = options;
  // Even a transaction marker would take the offset of a restored record.
  if (isRestoring(log)) throw new KafkaError(Errors.NOT_ENOUGH_REPLICAS, BEING_RESTORED);
  // Coordinators write little, and groups depend on their writes.
  if (origin !== 'client') return options;
  // This precedes the check of the sequence, so that all batches in flight get the same retriable error.
  if (lacksRoom(log)) log.disk.checkSpace();
  const admit = (batch: RecordBatch): void => {
    const { hasProducerId } = batch;
    const known = hasProducerId ? log.producerState.activeProducers.get(batch.producerId) : undefined;
    const check = (): void => {
      if (hasProducerId && known === undefined)
        log.environment.producerBudget?.admit(topicPartitionKey(log.topicPartition), batch);
      options.admit?.(batch);
    };
    const isFirst = hasProducerId && known?.producerEpoch !== batch.producerEpoch;
    if (isFirst && refusedBatches !== undefined)
      refusedBatches.admitFirst(log.topicPartition, log.topicId, batch, check);
    else check();
  };
  return { origin, verificationGuard, admit };
}

/**
 * Call it when the log has refused `records`. The Java producer only estimates the size of a compressed batch, and
 * splits one that is too large. If that is its first batch here, the next one must not overtake the parts.
 */
export function noteRefusal(
  log: UnifiedLog,
  records: Buffer,
  { refusedBatches }: WriteOptions,
  error: unknown,
): void {
  if (errorCodeOf(error) !== Errors.MESSAGE_TOO_LARGE || !codecOfBatch(records)) return;
  const batch = new RecordBatch(records);
  const known = log.producerState.activeProducers.get(batch.producerId);
  if (batch.hasProducerId && batch.count > 1 && known?.producerEpoch !== batch.producerEpoch)
    refusedBatches?.onSplit(log.topicPartition, log.topicId, batch);
}

/** Whether the records of a client, or of a leader, must wait for disk space. */
export function lacksRoom(log: UnifiedLog): boolean {
  return log.disk.hasNoRoom || (log.isShortOfSpace && !mayUseReserve(log.topicPartition.topic));
}
