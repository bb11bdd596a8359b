import { randomUuid } from '../../common/base/uuid.ts';
import { InternalTopic } from '../../broker/metadata/topic-name.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { describeTopics } from '../../common/client/admin/topics.ts';
import {
  type DescribedTransaction,
  describeProducers,
  describeTransaction,
  listTransactions,
  type ProducerState,
} from '../../common/client/admin/transactions.ts';
import { partitionKey, type TopicPartition } from '../../common/client/cluster/topic-partition.ts';
import { mirrorOf } from './copies.ts';

/**
 * A transaction that has records in a partition and has not ended there.
 * - `live`: its coordinator will end it. An abort in one partition would tear it apart.
 * - `hanging`: no coordinator will end it in this partition.
 * - `unclear`: no coordinator has reported it, but some transactions are not visible, for the given `reason`.
 * - `copied`: `mirror` has copied it. It ends with the source's marker, or with a forced promotion.
 */
export type OpenTransaction = { readonly producer: ProducerState } & (
  | { readonly kind: 'live'; readonly transaction: DescribedTransaction }
  | { readonly kind: 'hanging' }
  | { readonly kind: 'unclear'; readonly reason: string }
  | { readonly kind: 'copied'; readonly mirror: string }
);

const STATE_TOPIC = InternalTopic.TRANSACTION_STATE;

/** The open transactions of a partition, by their first offset. */
export async function openTransactions(
  client: ClusterClient,
  place: TopicPartition,
): Promise<OpenTransaction[]> {
  const open = await openProducers(client, place);
  if (open.length === 0) return [];
  const mirror = await mirrorOf(client, place.topic);
  if (mirror !== undefined) return open.map(producer => ({ kind: 'copied', producer, mirror }));
  const listed = await listTransactions(client, { producerIds: open.map(({ producerId }) => producerId) });
  const ids = new Map(listed.map(({ producerId, transactionalId }) => [producerId, transactionalId]));
  const reason = open.every(({ producerId }) => ids.has(producerId)) ? undefined : await whyHidden(client);
  const found = await Promise.all(
    open.map(async (producer): Promise<OpenTransaction> => {
      const id = ids.get(producer.producerId);
      if (id === undefined)
        return reason === undefined ? { kind: 'hanging', producer } : { kind: 'unclear', producer, reason };
      const transaction = await describeTransaction(client, id);
      const isLive = transaction.partitions.some(
        ({ topic, partition }) => topic === place.topic && partition === place.partition,
      );
      return isLive ? { kind: 'live', producer, transaction } : { kind: 'hanging', producer };
    }),
  );
  // A transaction that has ended during these requests looks like a hanging one.
  const starts = new Set((await openProducers(client, place)).map(each => each.currentTxnStartOffset));
  return found.filter(({ kind, producer }) => kind === 'live' || starts.has(producer.currentTxnStartOffset));
}

/** The producers with an open transaction in a partition, by its first offset. */
export async function openProducers(client: ClusterClient, place: TopicPartition): Promise<ProducerState[]> {
  const producers = (await describeProducers(client, [place])).get(
    partitionKey(place.topic, place.partition),
  );
  return (producers ?? [])
    .filter(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0)
    .sort((a, b) => (a.currentTxnStartOffset < b.currentTxnStartOffset ? -1 : 1));
}

/**
 * Why the list of transactions may be incomplete; `undefined` if nothing suggests that. ListTransactions silently leaves
 * out ids that the user may not describe, and ids without a running coordinator.
 */
async function whyHidden(client: ClusterClient): Promise<string | undefined> {
  try {
    const [state] = await describeTopics(client, [STATE_TOPIC]);
    if (state!.partitions.some(({ leader }) => leader < 0)) {
      return `some transactions have no coordinator now. Start the brokers that hold ${STATE_TOPIC}`;
    }
    // Only a right on all ids covers a random one.
    await describeTransaction(
      client,
      randomUuid(size => client.runtime.random.bytes(size)),
    );
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    if (DENIED.has(error.code)) {
      return `you may not see all transactions. Use a login with Describe on all transactional ids and on ${STATE_TOPIC}`;
    }
    if (!ABSENT.has(error.code)) throw error;
  }
  return undefined;
}

const DENIED: ReadonlySet<number> = new Set([
  Errors.TOPIC_AUTHORIZATION_FAILED,
  Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
]);
const ABSENT: ReadonlySet<number> = new Set([
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.TRANSACTIONAL_ID_NOT_FOUND,
]);
