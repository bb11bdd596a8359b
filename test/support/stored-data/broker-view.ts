import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import { LIST_GROUPS } from '../../../src/common/protocol/messages/16-list-groups.ts';
import { DESCRIBE_CONFIGS } from '../../../src/common/protocol/messages/32-describe-configs.ts';
import { DESCRIBE_CLIENT_QUOTAS } from '../../../src/common/protocol/messages/48-describe-client-quotas.ts';
import { DESCRIBE_PRODUCERS } from '../../../src/common/protocol/messages/61-describe-producers.ts';
import { DESCRIBE_TRANSACTIONS } from '../../../src/common/protocol/messages/65-describe-transactions.ts';
import { LIST_TRANSACTIONS } from '../../../src/common/protocol/messages/66-list-transactions.ts';
import type { BrokerProcess } from '../processes/broker-process.ts';
import { readTopic } from '../clients/kcat-records.ts';
import { until } from '../runner/until.ts';
import { WireClient } from '../wire/wire-client.ts';

const TOPIC = 2;
const BROKER = 4;
const DYNAMIC_SOURCES: readonly number[] = [1, 2, 3];
const EARLIEST = -2;
const LATEST = -1;
const READ_COMMITTED = 1;
/** The answers that a coordinator or a leader gives until it has loaded its partition. */
const NOT_YET: readonly number[] = [5, 6, 14, 15, 16];
const PATIENCE_MS = 90_000;

/** Everything that clients can see of a single broker and its data. */
export interface BrokerView {
  /** `name id partitions`, the internal topics included. */
  readonly topics: string[];
  /** `resource key=value`: what was set for topics, for the broker and for all brokers. */
  readonly configs: string[];
  readonly quotas: string[];
  /** `group type topic-partition offset epoch metadata`. */
  readonly groups: string[];
  /** `id state producer epoch topics`. */
  readonly transactions: string[];
  /** By partition: first offset, end offset, last stable offset. */
  readonly offsets: string[];
  /** By partition: what the broker remembers of its producers. */
  readonly producers: string[];
  /** By topic: `partition offset timestamp key value headers` in the order of their offsets. */
  readonly committed: Record<string, string[]>;
  readonly uncommitted: Record<string, string[]>;
}

/** Looks at a running broker. Waits for coordinators that are still loading. */
export async function viewOf(broker: BrokerProcess): Promise<BrokerView> {
  const client = await WireClient.open(broker.port, { patienceMs: PATIENCE_MS });
  try {
    const { topics } = await client.send(METADATA, 12, { topics: null });
    const sorted = topics
      .map(({ name, topicId, partitions }) => ({ name: name!, topicId, partitions: partitions.length }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
    const ordinary = sorted.filter(({ name }) => !name.startsWith('__'));
    const records = async (isolation: 'read_committed' | 'read_uncommitted') => {
      const found = ordinary.map(async ({ name }) => {
        const read = await readTopic(broker.bootstrap, name, PATIENCE_MS, isolation);
        return [name, read.map(record => Object.values(record).join(' '))] as const;
      });
      return Object.fromEntries(await Promise.all(found));
    };
    return {
      topics: sorted.map(({ name, topicId, partitions }) => `${name} ${String(topicId)} ${partitions}`),
      configs: await configsOf(client, ordinary),
      quotas: await quotasOf(client),
      groups: await groupsOf(client),
      transactions: await transactionsOf(client),
      offsets: await offsetsOf(client, ordinary),
      producers: await producersOf(client, ordinary),
      committed: await records('read_committed'),
      uncommitted: await records('read_uncommitted'),
    };
  } finally {
    client.close();
  }
}

interface Topic {
  readonly name: string;
  readonly partitions: number;
}

const indexes = ({ partitions }: Topic): number[] => Array.from({ length: partitions }, (_, index) => index);

async function configsOf(client: WireClient, topics: readonly Topic[]): Promise<string[]> {
  const resource = (resourceType: number, resourceName: string) => ({
    resourceType,
    resourceName,
    configurationKeys: null,
  });
  const resources = [
    ...topics.map(({ name }) => resource(TOPIC, name)),
    resource(BROKER, '1'),
    resource(BROKER, ''),
  ];
  const body = { resources, includeSynonyms: false, includeDocumentation: false };
  const { results } = await client.send(DESCRIBE_CONFIGS, 4, body);
  return results
    .flatMap(({ resourceName, configs }) =>
      configs
        .filter(({ configSource }) => DYNAMIC_SOURCES.includes(configSource))
        .map(({ name, value }) => `${resourceName} ${name}=${value}`),
    )
    .sort();
}

async function quotasOf(client: WireClient): Promise<string[]> {
  const body = { components: [], strict: false };
  const answer = await client.send(DESCRIBE_CLIENT_QUOTAS, 1, body);
  return (answer.entries ?? [])
    .map(({ entity, values }) => {
      const names = entity.map(({ entityType, entityName }) => `${entityType}=${entityName}`).sort();
      const limits = values.map(({ key, value }) => `${key}=${value}`).sort();
      return [...names, ...limits].join(' ');
    })
    .sort();
}

async function groupsOf(client: WireClient): Promise<string[]> {
  const body = { statesFilter: [], typesFilter: [] };
  const { groups } = await loaded(() => client.send(LIST_GROUPS, 5, body));
  const lines: string[] = [];
  for (const { groupId, groupType } of groups) {
    const answer = await loaded(async () => {
      const question = { groups: [{ groupId, topics: null }], requireStable: false };
      return (await client.send(OFFSET_FETCH, 8, question)).groups[0]!;
    });
    for (const { name, partitions } of answer.topics) {
      for (const { partitionIndex, committedOffset, committedLeaderEpoch, metadata } of partitions) {
        const offset = [`${name}-${partitionIndex}`, committedOffset, committedLeaderEpoch, metadata];
        lines.push([groupId, groupType, ...offset].join(' '));
      }
    }
  }
  return lines.sort();
}

async function transactionsOf(client: WireClient): Promise<string[]> {
  const body = { stateFilters: [], producerIdFilters: [] };
  const listed = await loaded(() => client.send(LIST_TRANSACTIONS, 1, body));
  const transactionalIds = listed.transactionStates.map(({ transactionalId }) => transactionalId);
  const described = await client.send(DESCRIBE_TRANSACTIONS, 0, {
    transactionalIds,
  });
  return described.transactionStates
    .map(({ transactionalId, transactionState, producerId, producerEpoch, topics }) => {
      const partitions = topics.flatMap(topic => topic.partitions.map(index => `${topic.topic}-${index}`));
      return [transactionalId, transactionState, producerId, producerEpoch, ...partitions.sort()].join(' ');
    })
    .sort();
}

async function offsetsOf(client: WireClient, topics: readonly Topic[]): Promise<string[]> {
  const ask = async (timestamp: number, isolationLevel: number) => {
    const answer = await loaded(async () => {
      const asked = topics.map(topic => ({
        name: topic.name,
        partitions: indexes(topic).map(partitionIndex => ({ partitionIndex, timestamp })),
      }));
      const body = { replicaId: -1, isolationLevel, topics: asked };
      const response = await client.send(LIST_OFFSETS, 7, body);
      const partitions = response.topics.flatMap(topic => topic.partitions);
      const errorCode = partitions.find(partition => partition.errorCode !== 0)?.errorCode ?? 0;
      return { errorCode, topics: response.topics };
    });
    return new Map(
      answer.topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex, offset }) => [`${name}-${partitionIndex}`, offset] as const),
      ),
    );
  };
  const [first, stable, end] = [
    await ask(EARLIEST, 0),
    await ask(LATEST, READ_COMMITTED),
    await ask(LATEST, 0),
  ];
  return [...first].map(([at, offset]) => [at, offset, end.get(at), stable.get(at)].join(' ')).sort();
}

async function producersOf(client: WireClient, topics: readonly Topic[]): Promise<string[]> {
  const asked = topics.map(topic => ({ name: topic.name, partitionIndexes: indexes(topic) }));
  const body = { topics: asked };
  const answer = await client.send(DESCRIBE_PRODUCERS, 0, body);
  return answer.topics
    .flatMap(({ name, partitions }) =>
      partitions.flatMap(({ partitionIndex, activeProducers }) =>
        activeProducers.map(producer => `${name}-${partitionIndex} ${Object.values(producer).join(' ')}`),
      ),
    )
    .sort();
}

async function loaded<T extends { readonly errorCode: number }>(ask: () => Promise<T>): Promise<T> {
  const answer = await until('an answer of a broker that is ready', ask, {
    timeout: PATIENCE_MS,
    interval: 50,
    holds: ({ errorCode }) => !NOT_YET.includes(errorCode),
  });
  if (answer.errorCode !== 0) throw new Error(`error ${answer.errorCode}`);
  return answer;
}
