import { type TopicPartition, topicPartitionKey } from '../../log/format/topic-partition.ts';
import { isInternalTopic } from '../../metadata/topic-name.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import {
  ADD_PARTITIONS_TO_TXN,
  type AddPartitionsToTxnRequest,
  type AddPartitionsToTxnResponse,
} from '../../../common/protocol/messages/24-add-partitions-to-txn.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { defineHandler } from './handler.ts';
import { partitionsByTopic } from '../../channels/leader/partitions-by-topic.ts';
import { producerErrorCode } from './producer-error-code.ts';

type RequestedTransaction = AddPartitionsToTxnRequest['transactions'][number];
type TransactionResult = AddPartitionsToTxnResponse['resultsByTransaction'][number];

/** The first version whose clients know PRODUCER_FENCED. */
const FENCED_MIN_VERSION = 2;
/** The first version that brokers send, for several transactions at once. */
const BROKER_MIN_VERSION = 4;
/** The first version in which brokers add partitions for producers of transaction version 2. */
const EPOCH_BUMP_MIN_VERSION = 5;

/**
 * AddPartitionsToTxn, v0 to v5. A producer names the partitions that it will write to (v0 to v3). A broker verifies
 * that partitions belong to a transaction, or adds the partitions that a producer has begun to write to (v4 and v5,
 * KIP-890).
 *
 * v2: PRODUCER_FENCED. v3: flexible. v4: several transactions, and verification. v5: TRANSACTION_ABORTABLE; added
 * partitions belong to a transaction of version 2.
 *
 * If one partition of a transaction does not exist, none is added: OPERATION_NOT_ATTEMPTED.
 */
export const addPartitionsToTxn = defineHandler({
  ...ADD_PARTITIONS_TO_TXN,
  authorize: ['Write TransactionalId', 'Write Topic', 'ClusterAction Cluster'],
  isExempt: ({ apiVersion }) => apiVersion >= BROKER_MIN_VERSION,
  async handle({ apiVersion }, request, broker, rights) {
    if (apiVersion >= BROKER_MIN_VERSION) {
      rights.require('ClusterAction Cluster');
      const transactionVersion = apiVersion >= EPOCH_BUMP_MIN_VERSION ? 2 : 0;
      const resultsByTransaction = await addPartitions(request.transactions, transactionVersion, broker);
      return { resultsByTransaction };
    }
    rights.require('Write TransactionalId', request.v3AndBelowTransactionalId);
    const transaction = transactionOf(request);
    const mayWrite = rights.filter('Write Topic');
    const [result] = await addPartitions(
      [transaction],
      0,
      broker,
      topic => !isInternalTopic(topic) && mayWrite?.(topic) !== false,
    );
    const { topicResults } = result!;
    for (const { resultsByPartition } of topicResults) {
      for (const each of resultsByPartition)
        each.partitionErrorCode = producerErrorCode(each.partitionErrorCode, apiVersion, FENCED_MIN_VERSION);
    }
    return { resultsByTopicV3AndBelow: topicResults };
  },
  failure(request, errorCode, _message, { apiVersion }) {
    if (apiVersion >= BROKER_MIN_VERSION) return { errorCode };
    const transaction = transactionOf(request);
    const results = topicResults(partitionsOf(transaction), () => errorCode);
    return { resultsByTopicV3AndBelow: withEmptyTopics(results, transaction) };
  },
});

function transactionOf(request: AddPartitionsToTxnRequest): RequestedTransaction {
  return {
    transactionalId: request.v3AndBelowTransactionalId,
    producerId: request.v3AndBelowProducerId,
    producerEpoch: request.v3AndBelowProducerEpoch,
    verifyOnly: false,
    topics: request.v3AndBelowTopics,
  };
}

/**
 * Handles AddPartitionsToTxn for brokers. A broker calls it directly to reach its own coordinator. `mayWrite`: whether
 * the producer may write to a topic; omitted if all topics are allowed.
 */
export function addPartitions(
  transactions: readonly RequestedTransaction[],
  transactionVersion: number,
  broker: BrokerServices,
  mayWrite?: (topic: string) => boolean,
): Promise<TransactionResult[]> {
  return Promise.all(
    transactions.map(async transaction => {
      const partitions = partitionsOf(transaction);
      const { transactionalId, verifyOnly } = transaction;
      const refused = refusalsOf(partitions, broker, mayWrite);
      const codes = refused ?? (await codesFor(transaction, partitions, transactionVersion, broker));
      const results = topicResults(partitions, at => codes[at]!);
      const isOfWhole = refused === undefined && !verifyOnly;
      return {
        transactionalId,
        topicResults: isOfWhole ? withEmptyTopics(results, transaction) : results,
      };
    }),
  );
}

/** Returns an error code for each partition if one is unknown or forbidden, or `undefined`. */
function refusalsOf(
  partitions: readonly TopicPartition[],
  broker: BrokerServices,
  mayWrite: ((topic: string) => boolean) | undefined,
): readonly number[] | undefined {
  const { topics } = broker.metadata();
  const codes = partitions.map(({ topic, partition }) => {
    if (mayWrite?.(topic) === false) return Errors.TOPIC_AUTHORIZATION_FAILED;
    return topics.partition(topic, partition) === undefined
      ? Errors.UNKNOWN_TOPIC_OR_PARTITION
      : Errors.OPERATION_NOT_ATTEMPTED;
  });
  return codes.every(code => code === Errors.OPERATION_NOT_ATTEMPTED) ? undefined : codes;
}

/** Returns one error code per partition. All partitions must exist. The synchronous half is done when this returns. */
async function codesFor(
  transaction: RequestedTransaction,
  partitions: readonly TopicPartition[],
  transactionVersion: number,
  broker: BrokerServices,
): Promise<readonly number[]> {
  const { transactionalId, producerId, producerEpoch, verifyOnly } = transaction;
  const producer = { transactionalId, producerId, producerEpoch };
  const coordinator = broker.transactionCoordinator;
  if (verifyOnly) return coordinator.verifyPartitions(producer, partitions);
  const code = await coordinator.addPartitions({ partitions, transactionVersion, ...producer });
  return partitions.map(() => code);
}

/** Removes duplicate partitions. */
function partitionsOf({ topics }: RequestedTransaction): TopicPartition[] {
  const all = new Map<string, TopicPartition>();
  for (const { name, partitions } of topics) {
    for (const partition of partitions) {
      const each = { topic: name, partition };
      all.set(topicPartitionKey(each), each);
    }
  }
  return [...all.values()];
}

function topicResults(
  partitions: readonly TopicPartition[],
  codeAt: (index: number) => number,
): TransactionResult['topicResults'] {
  const codes = new Map(partitions.map((each, at) => [topicPartitionKey(each), codeAt(at)]));
  return partitionsByTopic(partitions, (name, indexes) => ({
    name,
    resultsByPartition: indexes.map(partitionIndex => ({
      partitionIndex,
      partitionErrorCode: codes.get(topicPartitionKey({ topic: name, partition: partitionIndex }))!,
    })),
  }));
}

/**
 * Adds the topics that the request names without partitions. As in Kafka, a result for the whole transaction lists them
 * too.
 */
function withEmptyTopics(
  results: TransactionResult['topicResults'],
  { topics }: RequestedTransaction,
): TransactionResult['topicResults'] {
  const answered = new Set(results.map(({ name }) => name));
  const empty = new Set(topics.map(({ name }) => name).filter(name => !answered.has(name)));
  return [...results, ...Array.from(empty, name => ({ name, resultsByPartition: [] }))];
}
