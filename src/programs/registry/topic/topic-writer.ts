import { type ClusterClient, failOn, hasCode } from '../../../common/client/cluster/cluster-client.ts';
import type { RetryTimer } from '../../../common/client/cluster/retry-timer.ts';
import type { SchemasCopy, TopicHead } from '../../../common/client/schemas/schemas-copy.ts';
import { Errors, isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import { PRODUCE } from '../../../common/protocol/messages/00-produce.ts';
import { NO_HEADERS } from '../../../common/record/record.ts';
import { RecordBatchBuilder } from '../../../common/record/record-batch-builder.ts';
import { REGISTRY_PRODUCER_ID, type TopicRecord } from '../../../common/schemas/topic/topic-records.ts';

const ATTEMPT_MS = 5_000;
const LAST_VERSION_WITH_NAMES = 12;
/** After this many refusals for the sequence, without a new batch in the topic, the writer begins a new epoch. */
const CONFLICTS_MAX = 5;
/** It has a value, so that compaction keeps it and every reader learns the epoch. */
const NOOP: TopicRecord = { key: '{"keytype":"NOOP","magic":0,"odradek":"epoch"}', value: '{}' };

const CONFLICTS: ReadonlySet<number> = new Set([
  Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
  Errors.DUPLICATE_SEQUENCE_NUMBER,
  Errors.INVALID_PRODUCER_EPOCH,
  Errors.UNKNOWN_PRODUCER_ID,
]);

/**
 * Appends a batch only if no instance of the registry has appended one since a given head. All instances write as one
 * idempotent producer, and take the sequence from the last batch that they have read. So the partition's leader stores
 * one of the batches that follow the same head, however late the others arrive.
 *
 * After `producer.id.expiration.ms` without a write, the leader stores any sequence. Readers pass over such a late
 * batch, and the registry writes its keys again, so that compaction keeps the right values. The late batch wins only if
 * compaction comes before any instance runs.
 *
 * Each batch ends with an id mark, a record with the key type NOOP that other registries pass over. It has the highest
 * ids, and the ids of the cluster and the topic, by which a restore is noticed. It also keeps compaction from removing
 * the last batch.
 */
export class TopicWriter {
  private readonly client: ClusterClient;
  private readonly copy: SchemasCopy;

  constructor(client: ClusterClient, copy: SchemasCopy) {
    this.client = client;
    this.copy = copy;
  }

  /**
   * The last of `records` is an id mark that no other batch has. Resolves to `stored` when the copy has the batch, and
   * to `overtaken` if the batch can never be stored. Rejects with `KafkaError`; after REQUEST_TIMED_OUT, the batch may
   * still be stored.
   */
  async append(
    head: TopicHead,
    records: readonly TopicRecord[],
    retry: RetryTimer,
  ): Promise<'stored' | 'overtaken'> {
    const { copy } = this;
    const batch = this.batchOf(head, records);
    let isStored = false;
    copy.onMark = value => {
      isStored ||= value === records.at(-1)!.value;
    };
    for (let conflicts = 0, attempt = 1; ; attempt++) {
      // A success proves nothing: the leader takes another instance's batch of the same length for a duplicate.
      const failure = await this.send(conflicts < CONFLICTS_MAX ? batch : this.newEpoch(head, conflicts));
      const isConflict = failure === undefined || hasCode(failure, CONFLICTS);
      const isCurrent = await copy.catchUp(ATTEMPT_MS);
      if (isStored) return 'stored';
      const { producerEpoch, sequence } = copy.head;
      if (isCurrent && (producerEpoch !== head.producerEpoch || sequence !== head.sequence))
        return 'overtaken';
      const isFinal = !isConflict && !isRetriable(failure.code);
      // A refusal says nothing about earlier attempts, and an unknown error may follow the append.
      if (isFinal && attempt === 1 && failure.code !== Errors.UNKNOWN_SERVER_ERROR) throw failure;
      if (isFinal || retry.isExpired || this.client.isClosed || copy.loss !== undefined)
        throw new KafkaError(
          Errors.REQUEST_TIMED_OUT,
          (failure ?? copy.failure)?.message ?? 'no broker has confirmed it',
        );
      if (isConflict && isCurrent) conflicts++;
      await retry.pause();
    }
  }

  /** The leader remembers a batch that the topic no longer has. A new epoch follows any head, so it changes nothing. */
  private newEpoch({ offset, producerEpoch }: TopicHead, conflicts: number): Buffer {
    const head = { offset, producerEpoch: producerEpoch + 1 + conflicts - CONFLICTS_MAX, sequence: 0 };
    return this.batchOf(head, [NOOP]);
  }

  private batchOf({ producerEpoch, sequence }: TopicHead, records: readonly TopicRecord[]): Buffer {
    const builder = new RecordBatchBuilder({
      producerId: REGISTRY_PRODUCER_ID,
      producerEpoch,
      baseSequence: sequence,
    });
    const timestamp = this.client.runtime.clock.wallMs();
    for (const { key, value } of records) {
      const bytes = value === null ? null : Buffer.from(value);
      builder.append({ key: Buffer.from(key), value: bytes, timestamp, headers: NO_HEADERS });
    }
    return builder.build();
  }

  private async send(records: Buffer): Promise<KafkaError | undefined> {
    const { topic: name } = this.copy;
    const what = `write to topic ${name}`;
    try {
      const { responses } = await this.client.send(
        what,
        (this.copy.place ?? (await this.copy.locate())).leader,
        PRODUCE,
        {
          transactionalId: null,
          acks: -1,
          timeoutMs: ATTEMPT_MS,
          topicData: [{ name, partitionData: [{ index: 0, records }] }],
        },
        { minVersion: 3, maxVersion: LAST_VERSION_WITH_NAMES, timeoutMs: ATTEMPT_MS + 1_000 },
      );
      failOn(what, responses[0]?.partitionResponses[0] ?? { errorCode: Errors.UNKNOWN_SERVER_ERROR });
      return undefined;
    } catch (error) {
      if (error instanceof KafkaError) return error;
      throw error;
    }
  }
}
