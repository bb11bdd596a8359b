import type { Uuid } from '../../base/uuid.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { METADATA, type MetadataResponse } from '../../protocol/messages/03-metadata.ts';
import { CREATE_TOPICS } from '../../protocol/messages/19-create-topics.ts';
import { DELETE_TOPICS } from '../../protocol/messages/20-delete-topics.ts';
import { CREATE_PARTITIONS } from '../../protocol/messages/37-create-partitions.ts';
import {
  DESCRIBE_TOPIC_PARTITIONS,
  type DescribeTopicPartitionsRequest,
  type DescribeTopicPartitionsResponse,
} from '../../protocol/messages/75-describe-topic-partitions.ts';
import type { Infer, Input } from '../../protocol/schema.ts';
import { type ClusterClient, failOn, REQUEST_TIMEOUT_MS, topLevel } from '../cluster/cluster-client.ts';
import type { TopicPartition } from '../cluster/topic-partition.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { type Refusals, refusalsOf, throwFirst } from './refusals.ts';

/** One partition of a {@link TopicState}. The leader and the lists are broker ids. */
export interface TopicPartitionState {
  readonly partition: number;
  /** -1 if there is none. */
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** Eligible leader replicas (KIP-966): outside the ISR, but complete. `undefined` if not reported. */
  readonly elr: readonly number[] | undefined;
  /** The ELR before an unclean shutdown took replicas out of it. */
  readonly lastKnownElr: readonly number[] | undefined;
}

/** The leader and the replicas of a partition, as broker ids. */
export interface PartitionDescription extends TopicPartition {
  /** -1 if there is none. */
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

export interface TopicState {
  readonly name: string;
  readonly id: Uuid;
  readonly isInternal: boolean;
  /** Sorted by number. */
  readonly partitions: readonly TopicPartitionState[];
}

/** A topic to create. Missing settings take the cluster's defaults. */
export interface NewTopic {
  readonly name: string;
  readonly partitions?: number | undefined;
  readonly replicationFactor?: number | undefined;
  /** The replicas of each partition. It replaces `partitions` and `replicationFactor`. */
  readonly assignment?: readonly (readonly number[])[] | undefined;
  readonly configs?: ReadonlyMap<string, string>;
}

/** The most partitions in one response of DescribeTopicPartitions. */
const PAGE = 2000;
const DEFAULT = -1;

/** Lists all topics, sorted by name, without the ELR of partitions. Asks the broker at `from`, or any broker. */
export async function listTopics(client: ClusterClient, from?: HostAndPort): Promise<TopicState[]> {
  const answer = await client.askAt(
    from,
    'list the topics',
    METADATA,
    { topics: null, allowAutoTopicCreation: false },
    topLevel,
  );
  return answer.topics.map(topicOfMetadata).sort(byName);
}

/** The existing topics on which the ACLs allow `operation`, an `AclOperationCode`. It leaves no denial in the audit log. */
export async function topicsAllowing(client: ClusterClient, operation: number): Promise<Set<string>> {
  const { topics } = await client.ask(
    'ask for your permissions on topics',
    METADATA,
    version => ({
      topics: null,
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: version >= 8,
    }),
    topLevel,
  );
  const allowed = topics.filter(each => (each.topicAuthorizedOperations & (1 << operation)) !== 0);
  return new Set(allowed.map(({ name }) => name!));
}

/** Lists the partitions of all topics, sorted by topic and number. Asks the broker at `from`, or any broker. */
export async function listPartitions(
  client: ClusterClient,
  from?: HostAndPort,
): Promise<PartitionDescription[]> {
  return (await listTopics(client, from)).flatMap(({ name, partitions }) =>
    partitions.map(({ partition, leader, replicas, isr }) => ({
      topic: name,
      partition,
      leader,
      replicas,
      isr,
    })),
  );
}

/** Describes topics, with the ELR if the broker reports it. Rejects if one of the topics does not exist. */
export async function describeTopics(
  client: ClusterClient,
  names: readonly string[],
  page = PAGE,
): Promise<TopicState[]> {
  if (names.length === 0) return [];
  try {
    return await describeByPages(client, names, page);
  } catch (error) {
    if (!(error instanceof KafkaError) || error.code !== Errors.UNSUPPORTED_VERSION) throw error;
  }
  const answer = await client.metadata('describe topics', names);
  for (const { name, errorCode } of answer.topics) failOn(`describe topic ${name}`, { errorCode });
  return answer.topics.map(topicOfMetadata).sort(byName);
}

async function describeByPages(
  client: ClusterClient,
  names: readonly string[],
  page: number,
): Promise<TopicState[]> {
  const topics = new Map<string, TopicState & { readonly partitions: TopicPartitionState[] }>();
  let cursor: Input<typeof DescribeTopicPartitionsRequest>['cursor'] = null;
  do {
    const answer: DescribeTopicPartitionsResponse = await client.ask(
      'describe topics',
      DESCRIBE_TOPIC_PARTITIONS,
      { topics: [...names].sort().map(name => ({ name })), responsePartitionLimit: page, cursor },
      () => undefined,
    );
    for (const { name, topicId, isInternal, errorCode, partitions } of answer.topics) {
      failOn(`describe topic ${name}`, { errorCode });
      const topic = topics.get(name!) ?? { name: name!, id: topicId, isInternal, partitions: [] };
      topics.set(name!, topic);
      for (const each of partitions) {
        topic.partitions.push({
          partition: each.partitionIndex,
          leader: each.leaderId,
          replicas: each.replicaNodes,
          isr: each.isrNodes,
          elr: each.eligibleLeaderReplicas ?? [],
          lastKnownElr: each.lastKnownElr ?? [],
        });
      }
    }
    cursor = answer.nextCursor;
  } while (cursor !== null);
  for (const { partitions } of topics.values()) partitions.sort((a, b) => a.partition - b.partition);
  return [...topics.values()].sort(byName);
}

function topicOfMetadata(topic: Infer<typeof MetadataResponse>['topics'][number]): TopicState {
  const partitions = topic.partitions.map(each => ({
    partition: each.partitionIndex,
    leader: each.leaderId,
    replicas: each.replicaNodes,
    isr: each.isrNodes,
    elr: undefined,
    lastKnownElr: undefined,
  }));
  return {
    name: topic.name!,
    id: topic.topicId,
    isInternal: topic.isInternal,
    partitions: partitions.sort((a, b) => a.partition - b.partition),
  };
}

/** Creates topics. `validateOnly` only checks the request. Rejects with the first error. */
export async function createTopics(...args: Parameters<typeof tryCreateTopics>): Promise<void> {
  throwFirst(await tryCreateTopics(...args));
}

/** As {@link createTopics}, but returns the errors by topic. */
export async function tryCreateTopics(
  client: ClusterClient,
  topics: readonly NewTopic[],
  { validateOnly = false } = {},
): Promise<Refusals> {
  const answer = await client.ask(
    'create topics',
    CREATE_TOPICS,
    {
      topics: topics.map(({ name, partitions, replicationFactor, assignment, configs }) => ({
        name,
        numPartitions: partitions ?? DEFAULT,
        replicationFactor: replicationFactor ?? DEFAULT,
        assignments: (assignment ?? []).map((brokerIds, partitionIndex) => ({
          partitionIndex,
          brokerIds: [...brokerIds],
        })),
        configs: Array.from(configs ?? [], ([key, value]) => ({ name: key, value })),
      })),
      timeoutMs: REQUEST_TIMEOUT_MS,
      validateOnly,
    },
    () => undefined,
  );
  return refusalsOf(answer.topics, nameOf, name => `create topic ${name}`);
}

/** Adds partitions until each topic has `count`. `assignment` lists the replicas of the new partitions. */
export async function createPartitions(...args: Parameters<typeof tryCreatePartitions>): Promise<void> {
  throwFirst(await tryCreatePartitions(...args));
}

/** As {@link createPartitions}, but returns the errors by topic. */
export async function tryCreatePartitions(
  client: ClusterClient,
  topics: readonly {
    readonly name: string;
    readonly count: number;
    readonly assignment?: readonly (readonly number[])[] | undefined;
  }[],
  { validateOnly = false } = {},
): Promise<Refusals> {
  const answer = await client.ask(
    'create partitions',
    CREATE_PARTITIONS,
    {
      topics: topics.map(({ name, count, assignment }) => ({
        name,
        count,
        assignments: assignment?.map(brokerIds => ({ brokerIds: [...brokerIds] })) ?? null,
      })),
      timeoutMs: REQUEST_TIMEOUT_MS,
      validateOnly,
    },
    () => undefined,
  );
  return refusalsOf(answer.results, nameOf, name => `give topic ${name} more partitions`);
}

/** As {@link createPartitions} for one topic, but resolves to false if the topic has `count` partitions already. */
export async function growTopic(
  client: ClusterClient,
  name: string,
  count: number,
  { validateOnly = false } = {},
): Promise<boolean> {
  const refusal = (await tryCreatePartitions(client, [{ name, count }], { validateOnly })).get(name);
  if (refusal === undefined) return true;
  const { topics } = await client.metadata(`describe topic ${name}`, [name]);
  if (topics[0]?.partitions.length === count) return false;
  throw refusal;
}

export async function deleteTopics(client: ClusterClient, names: readonly string[]): Promise<void> {
  const answer = await client.ask(
    'delete topics',
    DELETE_TOPICS,
    version =>
      version >= 6
        ? { topics: names.map(name => ({ name })), timeoutMs: REQUEST_TIMEOUT_MS }
        : { topicNames: [...names], timeoutMs: REQUEST_TIMEOUT_MS },
    () => undefined,
  );
  for (const { name, errorCode, errorMessage } of answer.responses) {
    failOn(`delete topic ${name}`, { errorCode, errorMessage });
  }
}

/** Deletes the topic with the given id, and never a later topic of the same name. */
export async function deleteTopicById(
  client: ClusterClient,
  topic: Pick<TopicState, 'name' | 'id'>,
): Promise<void> {
  throwFirst(await tryDeleteTopicsById(client, [topic]));
}

/** As {@link deleteTopicById} for many topics in one request. Returns the errors by topic name. */
export async function tryDeleteTopicsById(
  client: ClusterClient,
  topics: readonly Pick<TopicState, 'name' | 'id'>[],
): Promise<Refusals> {
  const names = new Map(topics.map(({ id, name }) => [id, name]));
  const { responses } = await client.ask(
    topics.length === 1 ? `delete topic ${topics[0]!.name}` : 'delete topics',
    DELETE_TOPICS,
    version => {
      if (version < 6) throw new KafkaError(Errors.UNSUPPORTED_VERSION, 'the broker knows no topic ids');
      return { topics: topics.map(({ id }) => ({ name: null, topicId: id })), timeoutMs: REQUEST_TIMEOUT_MS };
    },
    () => undefined,
  );
  return refusalsOf(
    responses,
    ({ topicId, name }) => names.get(topicId) ?? name ?? topicId,
    name => `delete topic ${name}`,
  );
}

function nameOf({ name }: { readonly name: string }): string {
  return name;
}

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  if (a.name === b.name) return 0;
  return a.name < b.name ? -1 : 1;
}
