import { Errors, KafkaError } from '../../protocol/errors.ts';
import { WRITE_TXN_MARKERS } from '../../protocol/messages/27-write-txn-markers.ts';
import {
  DESCRIBE_PRODUCERS,
  type DescribeProducersResponse,
} from '../../protocol/messages/61-describe-producers.ts';
import {
  DESCRIBE_TRANSACTIONS,
  type DescribeTransactionsResponse,
} from '../../protocol/messages/65-describe-transactions.ts';
import { LIST_TRANSACTIONS } from '../../protocol/messages/66-list-transactions.ts';
import type { Infer } from '../../protocol/schema.ts';
import {
  askCoordinator,
  CoordinatorKind,
  findCoordinator,
  takeTransactionalId,
} from '../cluster/coordinator.ts';
import { TopicLeaders } from '../cluster/topic-leaders.ts';
import {
  type ClusterClient,
  failOn,
  RefusedError,
  REQUEST_TIMEOUT_MS,
  topLevel,
} from '../cluster/cluster-client.ts';
import { describeCluster, nodeAddress } from '../cluster/cluster-nodes.ts';
import { byTopic, partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { mirrorStates } from './configs.ts';

type TransactionState = Infer<typeof DescribeTransactionsResponse>['transactionStates'][number];
export type ProducerState = Infer<
  typeof DescribeProducersResponse
>['topics'][number]['partitions'][number]['activeProducers'][number];

type Broker = HostAndPort & { readonly id: number };

export interface ListedTransaction {
  readonly transactionalId: string;
  readonly producerId: number | bigint;
  readonly state: string;
  /** The id of the coordinating broker. */
  readonly coordinator: number;
}

export interface TransactionFilter {
  /** Selects transactions that have been open for longer than this. A negative value selects all. */
  readonly olderThanMs?: number | undefined;
  /** A regular expression of RE2 for transactional ids. */
  readonly pattern?: string | undefined;
  readonly producerIds?: readonly (number | bigint)[];
}

/** Lists the transactional ids, sorted by coordinator and id. */
export async function listTransactions(
  client: ClusterClient,
  filter: TransactionFilter = {},
): Promise<ListedTransaction[]> {
  const { brokers } = await describeCluster(client, { withFenced: false });
  const answers = await Promise.all(brokers.map(broker => listTransactionsAt(client, broker, filter)));
  return answers.flat().sort((a, b) => {
    if (a.coordinator !== b.coordinator) return a.coordinator - b.coordinator;
    return a.transactionalId < b.transactionalId ? -1 : 1;
  });
}

/** Lists the transactional ids that one broker coordinates. */
export async function listTransactionsAt(
  client: ClusterClient,
  broker: Broker,
  { olderThanMs, pattern, producerIds = [] }: TransactionFilter = {},
): Promise<ListedTransaction[]> {
  const { transactionStates } = await client.askAt(
    broker,
    `list the transactions of broker ${broker.id}`,
    LIST_TRANSACTIONS,
    {
      stateFilters: [],
      producerIdFilters: [...producerIds],
      ...(olderThanMs === undefined ? {} : { durationFilter: olderThanMs }),
      ...(pattern === undefined ? {} : { transactionalIdPattern: pattern }),
    },
    topLevel,
  );
  return transactionStates.map(({ transactionalId, producerId, transactionState }) => ({
    transactionalId,
    producerId,
    state: transactionState,
    coordinator: broker.id,
  }));
}

export interface DescribedTransaction extends TransactionState {
  readonly coordinator: number;
  readonly partitions: readonly TopicPartition[];
}

/** Rejects with TRANSACTIONAL_ID_NOT_FOUND if the id is unknown. */
export async function describeTransaction(client: ClusterClient, id: string): Promise<DescribedTransaction> {
  const { transactionStates } = await askCoordinator(
    client,
    id,
    `describe the transaction of ${id}`,
    DESCRIBE_TRANSACTIONS,
    { transactionalIds: [id] },
    response => response.transactionStates[0],
    { kind: CoordinatorKind.TRANSACTION },
  );
  const [state] = transactionStates;
  if (state === undefined) throw new KafkaError(Errors.TRANSACTIONAL_ID_NOT_FOUND);
  const { id: coordinator } = await findCoordinator(client, id, CoordinatorKind.TRANSACTION);
  return describedOf(state, coordinator);
}

/** Describes ids that one broker coordinates, in one request. An id that has expired is left out. */
export async function describeTransactionsAt(
  client: ClusterClient,
  broker: Broker,
  ids: readonly string[],
): Promise<DescribedTransaction[]> {
  if (ids.length === 0) return [];
  const what = `describe the transactions of broker ${broker.id}`;
  const answer = await client.send(what, broker, DESCRIBE_TRANSACTIONS, { transactionalIds: [...ids] });
  const states = answer.transactionStates.filter(
    each => each.errorCode !== Errors.TRANSACTIONAL_ID_NOT_FOUND,
  );
  for (const state of states) failOn(what, state);
  return states.map(state => describedOf(state, broker.id));
}

function describedOf(state: TransactionState, coordinator: number): DescribedTransaction {
  const partitions = state.topics.flatMap(({ topic, partitions: numbers }) =>
    numbers.map(partition => ({ topic, partition })),
  );
  return { ...state, coordinator, partitions };
}

/** The active producers of each partition, by {@link partitionKey}. Asks the leaders, or the broker `brokerId`. */
export async function describeProducers(
  client: ClusterClient,
  partitions: readonly TopicPartition[],
  brokerId?: number,
): Promise<Map<string, readonly ProducerState[]>> {
  const leaders = new TopicLeaders(client, [...new Set(partitions.map(({ topic }) => topic))]);
  await leaders.refresh();
  const { groups, leaderless } = leaders.group(partitions);
  const asked =
    brokerId === undefined ? groups : [{ leader: await running(client, brokerId), items: partitions }];
  if (brokerId === undefined && leaderless.length > 0) throw leaders.noLeaderError(leaderless[0]!);
  const found = new Map<string, readonly ProducerState[]>();
  for (const { leader, items } of asked) {
    for (const [key, answer] of await producersAt(client, leader, items)) {
      if (answer instanceof KafkaError) throw answer;
      found.set(key, answer);
    }
  }
  return found;
}

/** Asks one broker once. Each partition has its active producers or an error, by {@link partitionKey}. */
export async function producersAt(
  client: ClusterClient,
  broker: HostAndPort,
  partitions: readonly TopicPartition[],
): Promise<(readonly [string, readonly ProducerState[] | KafkaError])[]> {
  const { topics } = await client.send('describe producers', broker, DESCRIBE_PRODUCERS, {
    topics: Array.from(byTopic(partitions), ([name, each]) => ({
      name,
      partitionIndexes: each.map(({ partition }) => partition),
    })),
  });
  return topics.flatMap(({ name, partitions: answers }) =>
    answers.map(({ partitionIndex, errorCode, errorMessage, activeProducers }) => {
      const key = partitionKey(name, partitionIndex);
      if (errorCode === Errors.NONE) return [key, activeProducers] as const;
      const what = `describe the producers of ${key}`;
      return [key, new RefusedError(errorCode, what, errorMessage || undefined)] as const;
    }),
  );
}

async function running(client: ClusterClient, id: number) {
  const address = await nodeAddress(client, id);
  if (address === undefined) {
    throw new KafkaError(Errors.BROKER_NOT_AVAILABLE, `broker ${id} is not running, or does not exist`);
  }
  return address;
}

/** Aborts a producer's open transaction in one partition by writing the marker, without the coordinator. */
export async function abortInPartition(
  client: ClusterClient,
  { topic, partition }: TopicPartition,
  producer: Pick<ProducerState, 'producerId' | 'producerEpoch' | 'coordinatorEpoch'>,
): Promise<void> {
  const leaders = new TopicLeaders(client, [topic]);
  await leaders.refresh();
  const leader = leaders.leaderOf({ topic, partition });
  if (leader === undefined) throw leaders.noLeaderError({ topic, partition });
  const what = `abort the transaction in ${partitionKey(topic, partition)}`;
  const { markers } = await client.send(what, leader, WRITE_TXN_MARKERS, {
    markers: [
      {
        ...producer,
        transactionResult: false,
        topics: [{ name: topic, partitionIndexes: [partition] }],
      },
    ],
  });
  for (const { errorCode } of markers.flatMap(each => each.topics.flatMap(({ partitions }) => partitions))) {
    failOn(what, { errorCode });
  }
}

/** Aborts the open transaction of a transactional id, and fences its producer. */
export async function terminateTransaction(client: ClusterClient, id: string): Promise<void> {
  await takeTransactionalId(client, id, `end the transaction of ${id}`, REQUEST_TIMEOUT_MS);
}

/** An open transaction that no coordinator will end. It blocks `read_committed` consumers. */
export interface HangingTransaction extends TopicPartition {
  readonly producer: ProducerState;
}

const BATCH = 500;

/**
 * Finds open transactions that have been idle for more than `timeoutMs` and are unknown to their coordinator. Those in
 * the copies of a mirror are left out, because their coordinators are at the source.
 */
export async function findHanging(
  client: ClusterClient,
  partitions: readonly TopicPartition[],
  timeoutMs: number,
  brokerId?: number,
): Promise<HangingTransaction[]> {
  const now = client.runtime.clock.wallMs();
  const old: HangingTransaction[] = [];
  for (let start = 0; start < partitions.length; start += BATCH) {
    const batch = partitions.slice(start, start + BATCH);
    const producers = await describeProducers(client, batch, brokerId);
    for (const { topic, partition } of batch) {
      for (const producer of producers.get(partitionKey(topic, partition)) ?? []) {
        const isOld = now - Number(producer.lastTimestamp) > timeoutMs;
        if (producer.currentTxnStartOffset >= 0 && isOld) old.push({ topic, partition, producer });
      }
    }
  }
  if (old.length === 0) return [];
  const producerIds = [...new Set(old.map(({ producer }) => producer.producerId))];
  const listed = await listTransactions(client, { producerIds });
  const ids = new Map(listed.map(({ producerId, transactionalId }) => [String(producerId), transactionalId]));
  const written = new Map<string, ReadonlySet<string>>();
  for (const id of new Set(ids.values())) written.set(id, await partitionsBeingWritten(client, id));
  const copies = await mirrorStates(
    client,
    old.map(({ topic }) => topic),
  );
  return old.filter(({ topic, partition, producer }) => {
    if (copies.has(topic)) return false;
    const id = ids.get(String(producer.producerId));
    // If the coordinator lists the partition in the transaction, it will write the marker itself.
    return id === undefined || !written.get(id)!.has(partitionKey(topic, partition));
  });
}

async function partitionsBeingWritten(client: ClusterClient, id: string): Promise<ReadonlySet<string>> {
  try {
    const { partitions } = await describeTransaction(client, id);
    return new Set(partitions.map(({ topic, partition }) => partitionKey(topic, partition)));
  } catch (error) {
    const isUnknown = error instanceof KafkaError && error.code === Errors.TRANSACTIONAL_ID_NOT_FOUND;
    if (!isUnknown) throw error;
    return new Set();
  }
}
