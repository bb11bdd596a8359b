import type { ProducerId } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { NO_PRODUCER_EPOCH } from '../../../common/record/record.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { ProducerStateEntry } from './producer-state-entry.ts';

/** The error for a batch of an older epoch than that of `entry`. */
export function staleEpoch(
  batch: { readonly producerId: ProducerId; readonly producerEpoch: number },
  entry: ProducerStateEntry,
): KafkaError {
  return new KafkaError(
    Errors.INVALID_PRODUCER_EPOCH,
    `epoch ${batch.producerEpoch} of producer ${batch.producerId} is older than ${entry.producerEpoch}`,
  );
}

/** Throws OUT_OF_ORDER_SEQUENCE_NUMBER unless `batch` is the next one of its producer. */
export function validateSequence(batch: RecordBatch, entry: ProducerStateEntry): void {
  const { producerEpoch, baseSequence } = batch;
  if (producerEpoch !== entry.producerEpoch) {
    if (baseSequence === 0 || entry.producerEpoch === NO_PRODUCER_EPOCH) return;
    throw new KafkaError(
      Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
      `sequence ${baseSequence} begins epoch ${producerEpoch} of producer ${batch.producerId}, which has to begin at 0`,
    );
  }
  const last = entry.lastSequence;
  if (baseSequence === last + 1 || (baseSequence === 0 && last === 0x7fff_ffff)) return;
  throw new KafkaError(
    Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
    `sequence ${baseSequence} of producer ${batch.producerId} does not follow ${last}, the last one written`,
  );
}
