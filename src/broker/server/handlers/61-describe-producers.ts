import { topicNameProblem } from '../../metadata/topic-name.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  DESCRIBE_PRODUCERS,
  type DescribeProducersRequest,
  DescribeProducersResponse,
} from '../../../common/protocol/messages/61-describe-producers.ts';
import type { Input } from '../../../common/protocol/schema.ts';
import type { ProducerStateEntry } from '../../log/producers/producer-state-entry.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { encodeList, entryMessageOf } from './encoded-lists.ts';
import { defineHandler } from './handler.ts';
import { authorizationError } from './rights.ts';

type TopicResponse = NonNullable<Input<typeof DescribeProducersResponse>['topics']>[number];
type PartitionResponse = NonNullable<TopicResponse['partitions']>[number];
type ProducerState = NonNullable<PartitionResponse['activeProducers']>[number];

const PRODUCER = entryMessageOf(DescribeProducersResponse, 'topics', 'partitions', 'activeProducers');

/**
 * DescribeProducers, v0 (KIP-664): the producers that the log of a partition remembers, with their open transactions,
 * so that an operator can find hanging transactions. Every replica answers, not only the leader.
 */
export const describeProducers = defineHandler({
  ...DESCRIBE_PRODUCERS,
  authorize: ['Read Topic'],
  async handle({ principal, apiVersion }, { topics }, broker, rights) {
    const mayRead = rights.filter('Read Topic');
    // As in Apache Kafka, only the errors of topics have a message.
    const refusalOf = (topic: string): { code: number; message: string } | undefined => {
      const problem = topicNameProblem(topic);
      if (problem !== undefined) return { code: Errors.INVALID_TOPIC_EXCEPTION, message: problem };
      if (mayRead?.(topic) === false) return authorizationError('Read Topic', principal);
      if (broker.metadata().topics.topic(topic) !== undefined) return undefined;
      return { code: Errors.UNKNOWN_TOPIC_OR_PARTITION, message: `there is no topic '${topic}'` };
    };
    const described: TopicResponse[] = [];
    for (const [name, indexes] of partitionsOf(topics)) {
      const refusal = refusalOf(name);
      const partitions = refusal === undefined ? [] : refusals(indexes, refusal.code, refusal.message);
      if (refusal === undefined)
        for (const index of indexes) partitions.push(await describe(name, index, broker, apiVersion));
      described.push({ name, partitions });
    }
    return { topics: described };
  },
  failure: ({ topics }, errorCode, errorMessage) => ({
    topics: Array.from(partitionsOf(topics), ([name, indexes]) => ({
      name,
      partitions: Array.from(indexes, partitionIndex => ({ partitionIndex, errorCode, errorMessage })),
    })),
  }),
});

/** Removes duplicate partitions, so that a short request cannot cause a very long answer. */
function partitionsOf(topics: DescribeProducersRequest['topics']): Map<string, Set<number>> {
  const partitions = new Map<string, Set<number>>();
  for (const { name, partitionIndexes } of topics) {
    const indexes = partitions.get(name) ?? new Set();
    partitions.set(name, indexes);
    for (const index of partitionIndexes) indexes.add(index);
  }
  return partitions;
}

function refusals(indexes: Iterable<number>, errorCode: number, errorMessage: string): PartitionResponse[] {
  return Array.from(indexes, partitionIndex => ({ partitionIndex, errorCode, errorMessage }));
}

async function describe(
  topic: string,
  partitionIndex: number,
  broker: BrokerServices,
  version: number,
): Promise<PartitionResponse> {
  try {
    const log = broker.replicaManager.partitionOrThrow({ topic, partition: partitionIndex }).anyLog();
    const states = statesOf([...log.producerState.activeProducers.values()]);
    const encoded = await encodeList(broker.runtime, PRODUCER, version, states);
    return { partitionIndex, errorCode: Errors.NONE, activeProducers: encoded as never };
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return { partitionIndex, errorCode: error.code };
  }
}

function* statesOf(entries: readonly ProducerStateEntry[]): Iterable<ProducerState> {
  for (const entry of entries) {
    yield {
      producerId: entry.producerId,
      producerEpoch: entry.producerEpoch,
      lastSequence: entry.lastSequence,
      lastTimestamp: entry.lastTimestamp,
      coordinatorEpoch: entry.coordinatorEpoch,
      currentTxnStartOffset: entry.currentTxnFirstOffset ?? -1,
    };
  }
}
