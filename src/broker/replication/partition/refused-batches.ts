import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors, isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import {
  MAGIC_POSITION,
  MAGIC_V2,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/** How long a partition waits for the sequence of a refused first batch. It is far above the timeouts of clients. */
const AWAITED_MS = 900_000;
const REFUSALS_MAX = 256;
/** No topic has a longer name. */
const TOPIC_CHARACTERS_MAX = 249;
export const CLOSING =
  'a connection is closed so that its producer sends its refused batches again, in order';

interface Refusal {
  readonly sequence: number;
  /** Set if the leader's log had no batch of this producer epoch. The time is monotonic. */
  readonly asFirst?: { readonly topicId: Uuid | undefined; readonly atMs: number };
}

/**
 * The refused batches of one connection. A log takes any sequence from a producer that it does not know. So the next
 * batch in flight could overtake a refused one, and librdkafka would then report the refused one as delivered.
 *
 * A batch that is known to overtake gets OUT_OF_ORDER_SEQUENCE_NUMBER, as from a log that knows the producer. For one
 * that only may do so, the Produce handler closes the connection. On a new connection a client sends its
 * unacknowledged batches in order, so nothing has to be remembered beyond this one.
 */
export class RefusedBatches {
  /** The lowest refused sequence, by partition, producer and epoch. */
  private readonly refusals = new Map<string, Refusal>();
  private isIncomplete = false;

  /**
   * To be called for every append that has failed, even after its write: the log may still lose that batch. Returns
   * whether the caller must close the connection instead of answering.
   */
  onFailure(partition: TopicPartition, records: Buffer | null, errorCode: number): boolean {
    if (records?.[MAGIC_POSITION] !== MAGIC_V2 || records.length < RECORD_BATCH_OVERHEAD) return false;
    const batch = new RecordBatch(records);
    if (errorCode === Errors.OUT_OF_ORDER_SEQUENCE_NUMBER) {
      // On this error librdkafka begins a new epoch, in which it stores its unacknowledged batches a second time.
      const { sequence = Infinity, asFirst } = this.refusals.get(keyOf(partition, batch)) ?? {};
      return asFirst === undefined && (sequence < batch.baseSequence || this.isIncomplete);
    }
    if (!batch.hasProducerId || !isRetriable(errorCode)) return false;
    // The request has named the topic by an id that was not resolved.
    if (partition.topic === '') this.isIncomplete = true;
    else if (partition.topic.length <= TOPIC_CHARACTERS_MAX) {
      const key = keyOf(partition, batch);
      const sequence = batch.baseSequence;
      if (sequence < (this.refusals.get(key)?.sequence ?? Infinity)) this.note(key, { sequence });
    }
    // An append gets this error only from `checkFirst`.
    return errorCode === Errors.NETWORK_EXCEPTION;
  }

  /** For a refused batch whose producer epoch is new to the log, and whose records will be sent again. */
  onFirstRefused({ topicPartition, topicId, environment }: UnifiedLog, batch: RecordBatch): void {
    const key = keyOf(topicPartition, batch);
    const sequence = batch.baseSequence;
    const atMs = environment.runtime.clock.monotonicMs();
    if (sequence <= (this.refusals.get(key)?.sequence ?? Infinity))
      this.note(key, { sequence, asFirst: { topicId, atMs } });
  }

  /** For a batch whose producer epoch is new to the log. Throws if it overtakes a refused one, or may do so. */
  checkFirst({ topicPartition, topicId, environment }: UnifiedLog, batch: RecordBatch): void {
    const key = keyOf(topicPartition, batch);
    const { producerId, baseSequence: sequence } = batch;
    const { sequence: refused = Infinity, asFirst } = this.refusals.get(key) ?? {};
    const nowMs = environment.runtime.clock.monotonicMs();
    const overtakes = sequence > refused && (asFirst === undefined || asFirst.topicId === topicId);
    if (overtakes && asFirst !== undefined && nowMs - asFirst.atMs < AWAITED_MS) {
      throw new KafkaError(
        Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
        `sequence ${sequence} of producer ${producerId} may not come before ${refused}, which was refused`,
      );
    }
    if (overtakes || (this.isIncomplete && sequence > 0))
      throw new KafkaError(Errors.NETWORK_EXCEPTION, CLOSING);
    this.refusals.delete(key);
  }

  private note(key: string, refusal: Refusal): void {
    if (this.refusals.size < REFUSALS_MAX) this.refusals.set(key, refusal);
    else this.isIncomplete = true;
  }
}

function keyOf({ topic, partition }: TopicPartition, { producerId, producerEpoch }: RecordBatch): string {
  return `${topic} ${partition} ${producerId} ${producerEpoch}`;
}
