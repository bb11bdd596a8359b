import { randomUuid } from '../../common/base/uuid.ts';
import { InternalTopic } from '../../broker/metadata/topic-name.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { describeTopics } from '../../common/client/admin/topics.ts';
import {
  type DescribedTransaction,
  describeProducers,
  describeTransaction,
  describeTransactionsAt,
  listTransactionsAt,
  type ProducerState,
  producersAt,
} from '../../common/client/admin/transactions.ts';
import { TopicLeaders } from '../../common/client/cluster/topic-leaders.ts';
import { keyOf, partitionKey, type TopicPartition } from '../../common/client/cluster/topic-partition.ts';
import { mirrorsOf } from './copies.ts';
import { askLeaders, type Brokers, type LedPartition } from './held-partitions.ts';
import { orRefusal } from './refusals.ts';

/**
 * A transaction that has records in a partition and has not ended there.
 * - `live`: its coordinator will end it. An abort in one partition would tear it apart.
 * - `hanging`: no coordinator will end it in this partition. `id` is its producer's transactional id, if any.
 * - `unclear`: no coordinator has reported it, but some transactions are not visible, for the given `reason`.
 * - `copied`: `mirror` has copied it. It ends with the source's marker, or with a forced promotion.
 */
export type OpenTransaction = TopicPartition & { readonly producer: ProducerState } & Standing;

type Standing =
  | { readonly kind: 'live'; readonly transaction: DescribedTransaction }
  | { readonly kind: 'hanging'; readonly id: string | undefined }
  | { readonly kind: 'unclear'; readonly reason: string }
  | { readonly kind: 'copied'; readonly mirror: string };

export type HangingTransaction = Extract<OpenTransaction, { kind: 'hanging' }>;

type ProducerId = ProducerState['producerId'];

const STATE_TOPIC = InternalTopic.TRANSACTION_STATE;
/** While a coordinator moves, its ids are in no broker's list for a moment. */
const MOVE_MS = 500;

/** The open transactions of a partition, by their first offset. */
export async function openTransactions(
  client: ClusterClient,
  place: TopicPartition,
): Promise<OpenTransaction[]> {
  const leaders = new TopicLeaders(client, [place.topic]);
  const [brokers] = await Promise.all([client.brokers(), leaders.refresh()]);
  const address = leaders.leaderOf(place);
  if (address === undefined) throw leaders.noLeaderError(place);
  const { open, failures } = await openTransactionsIn(client, brokers, [{ ...place, address }]);
  if (failures.size > 0) throw [...failures.values()][0];
  return open;
}

/**
 * The open transactions of many partitions, those of each by their first offset. Each step asks all brokers at once.
 * `failures` has the partitions whose producers are unknown, by {@link partitionKey}.
 */
export async function openTransactionsIn(
  client: ClusterClient,
  brokers: Brokers,
  places: readonly LedPartition[],
): Promise<{ open: OpenTransaction[]; failures: Map<string, KafkaError> }> {
  const failures = new Map<string, KafkaError>();
  const look = async (some: readonly LedPartition[]) => {
    const answers = await askLeaders(some, (address, own) => producersAt(client, address, own));
    return some.flatMap(({ topic, partition }) => {
      const key = partitionKey(topic, partition);
      const answer = answers.get(key) ?? [];
      if (answer instanceof KafkaError) failures.set(key, answer);
      return answer instanceof KafkaError
        ? []
        : openOf(answer).map(producer => ({ topic, partition, producer }));
    });
  };
  const begun = await look(places);
  if (begun.length === 0) return { open: [], failures };
  const mirrors = await mirrorsOf(
    client,
    begun.map(({ topic }) => topic),
  );
  const own = begun.filter(({ topic }) => !mirrors.has(topic));
  const standingOf = await askCoordinators(
    client,
    brokers,
    new Set(own.map(each => each.producer.producerId)),
  );
  const found = begun.map((each): OpenTransaction => {
    const mirror = mirrors.get(each.topic);
    return {
      ...each,
      ...(mirror === undefined ? standingOf(each.producer, each) : { kind: 'copied', mirror }),
    };
  });

  // A transaction that has ended during these requests looks like a hanging one.
  const isDoubtful = ({ kind }: OpenTransaction): boolean => kind === 'hanging' || kind === 'unclear';
  const startOf = (each: (typeof begun)[number]): string =>
    `${keyOf(each)} ${each.producer.currentTxnStartOffset}`;
  const doubtful = new Set(found.filter(isDoubtful).map(keyOf));
  const starts = new Set((await look(places.filter(each => doubtful.has(keyOf(each))))).map(startOf));
  return { open: found.filter(each => !isDoubtful(each) || starts.has(startOf(each))), failures };
}

/** Returns a look-up of how the coordinators see the transaction of one of these producers in a partition. */
async function askCoordinators(
  client: ClusterClient,
  brokers: Brokers,
  producerIds: ReadonlySet<ProducerId>,
) {
  const known = new Map<ProducerId, { transaction: DescribedTransaction; keys: ReadonlySet<string> }>();
  const unknown = (): ProducerId[] => [...producerIds].filter(id => !known.has(id));
  /** Resolves to the reason why an unknown producer may yet have a coordinator. */
  const ask = async (): Promise<string | undefined> => {
    const filter = { producerIds: unknown() };
    const answered = new Set<number>();
    const asking = Array.from(brokers, async ([id, address]) => {
      const broker = { ...address, id };
      const ids = (await listTransactionsAt(client, broker, filter)).map(each => each.transactionalId);
      for (const transaction of await describeTransactionsAt(client, broker, ids))
        known.set(transaction.producerId, { transaction, keys: new Set(transaction.partitions.map(keyOf)) });
      answered.add(id);
    });
    await Promise.all(asking.map(orRefusal));
    return unknown().length === 0 ? undefined : await whyHidden(client, answered);
  };
  let reason = producerIds.size === 0 ? undefined : await ask();
  if (reason === undefined && unknown().length > 0) {
    await client.pause(MOVE_MS);
    reason = await ask();
  }
  return ({ producerId }: ProducerState, place: TopicPartition): Standing => {
    const { transaction, keys } = known.get(producerId) ?? {};
    if (transaction === undefined && reason !== undefined) return { kind: 'unclear', reason };
    return transaction !== undefined && keys?.has(keyOf(place))
      ? { kind: 'live', transaction }
      : { kind: 'hanging', id: transaction?.transactionalId };
  };
}

/** The producers with an open transaction in a partition, by its first offset. */
export async function openProducers(client: ClusterClient, place: TopicPartition): Promise<ProducerState[]> {
  return openOf((await describeProducers(client, [place])).get(keyOf(place)) ?? []);
}

function openOf(producers: readonly ProducerState[]): ProducerState[] {
  return producers
    .filter(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0)
    .sort((a, b) => (a.currentTxnStartOffset < b.currentTxnStartOffset ? -1 : 1));
}

/**
 * Why the lists of the brokers that have `answered` may be incomplete; `undefined` if nothing suggests that.
 * ListTransactions silently leaves out ids that the user may not describe, and ids without a running coordinator.
 */
async function whyHidden(client: ClusterClient, answered: ReadonlySet<number>): Promise<string | undefined> {
  try {
    const [state] = await describeTopics(client, [STATE_TOPIC]);
    if (state!.partitions.some(({ leader }) => !answered.has(leader))) {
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
    if (!ABSENT.has(error.code))
      return `the coordinators cannot be asked (${error.message}). Check the brokers`;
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
