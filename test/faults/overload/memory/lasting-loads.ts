import { Errors } from '../../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../../src/common/protocol/messages/00-produce.ts';
import { OFFSET_COMMIT } from '../../../../src/common/protocol/messages/08-offset-commit.ts';
import { JOIN_GROUP } from '../../../../src/common/protocol/messages/11-join-group.ts';
import { CREATE_TOPICS } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import { INIT_PRODUCER_ID } from '../../../../src/common/protocol/messages/22-init-producer-id.ts';
import { CREATE_ACLS } from '../../../../src/common/protocol/messages/30-create-acls.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { CONSUMER_GROUP_HEARTBEAT } from '../../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { SHARE_GROUP_HEARTBEAT } from '../../../../src/common/protocol/messages/76-share-group-heartbeat.ts';
import { STREAMS_GROUP_HEARTBEAT } from '../../../../src/common/protocol/messages/88-streams-group-heartbeat.ts';
import { subscriptionTo } from '../../../support/groups/consumer-subscription.ts';
import type { NodeProperties } from '../../../support/config/node-properties.ts';
import { untilPasses } from '../../../support/runner/until.ts';
import { check } from '../../../support/wire/pinged-client.ts';
import { batch } from '../../../support/wire/raw-batch.ts';
import type { WireClient } from '../../../support/wire/wire-client.ts';

export const TOPIC = 'clicks';
export const PARTITIONS = 50;
const HOUR_MS = 3_600_000;

/** State that clients add piece by piece. */
export interface LastingLoad {
  /** The budget that fills. */
  readonly budget: string;
  readonly refusal: number;
  /** The pieces that are asked for at once. */
  readonly depth: number;
  readonly properties?: NodeProperties;
  /** The least real memory for each counted byte. Default: 0.5. */
  readonly realShareMin?: number;
  /** Adds piece `n`, or uses it again. Resolves to the first error code of the answer. */
  add(client: WireClient, n: number): Promise<number>;
}

export const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const firstError = (entries: readonly { errorCode: number }[]): number =>
  entries.find(({ errorCode }) => errorCode !== Errors.NONE)?.errorCode ?? Errors.NONE;

async function commit(client: WireClient, groupId: string, committedMetadata = ''): Promise<number> {
  const partitions = range(10).map(partitionIndex => ({
    partitionIndex,
    committedOffset: 5,
    committedMetadata,
  }));
  const body = { groupId, generationIdOrMemberEpoch: -1, topics: [{ name: TOPIC, partitions }] };
  return firstError((await client.send(OFFSET_COMMIT, 7, body)).topics[0]!.partitions);
}

export async function produce(
  client: WireClient,
  name: string,
  partitions: number,
  records: Buffer,
): Promise<number> {
  const partitionData = range(partitions).map(index => ({ index, records }));
  const body = { transactionalId: null, acks: 1, timeoutMs: 60_000, topicData: [{ name, partitionData }] };
  return firstError((await client.send(PRODUCE, 7, body)).responses[0]!.partitionResponses);
}

export async function createTopic(
  client: WireClient,
  name: string,
  numPartitions: number,
  replicationFactor = 1,
) {
  const body = { topics: [{ name, numPartitions, replicationFactor }], timeoutMs: 100_000 };
  return firstError((await client.send(CREATE_TOPICS, 7, body)).topics);
}

const OF_GROUPS = { budget: 'groups', refusal: Errors.COORDINATOR_NOT_AVAILABLE, depth: 200 };
const OF_METADATA = { budget: 'metadata', refusal: Errors.POLICY_VIOLATION, depth: 1 };

/** Members send no heartbeats here, so they need a long session. */
const lastingSessions = (type: string): NodeProperties => ({
  [`group.${type}.session.timeout.ms`]: String(HOUR_MS),
  [`group.${type}.max.session.timeout.ms`]: String(HOUR_MS),
});
const joining = (n: number) => ({
  groupId: `group-${n}`,
  memberId: `member-${n}`.padEnd(22, '-'),
  memberEpoch: 0,
});

export const LASTING_LOADS = {
  'groups with 10 offsets': { ...OF_GROUPS, add: (client, n) => commit(client, `console-consumer-${n}`) },
  'groups with 40 KB of offset metadata': {
    ...OF_GROUPS,
    depth: 20,
    add: (client, n) => commit(client, `group-${n}`, `${n}`.padEnd(4_000, '€')),
  },
  'classic groups with one member': {
    ...OF_GROUPS,
    properties: { 'group.initial.rebalance.delay.ms': '0' },
    async add(client, n) {
      const body = {
        groupId: `group-${n}`,
        groupInstanceId: 'only',
        sessionTimeoutMs: HOUR_MS / 2,
        rebalanceTimeoutMs: HOUR_MS,
        protocolType: 'consumer',
        protocols: [{ name: 'range', metadata: subscriptionTo(TOPIC) }],
      };
      return (await client.send(JOIN_GROUP, 9, body)).errorCode;
    },
  },
  'consumer groups with one member and 50 partitions': {
    ...OF_GROUPS,
    properties: lastingSessions('consumer'),
    async add(client, n) {
      const body = {
        ...joining(n),
        rebalanceTimeoutMs: HOUR_MS,
        subscribedTopicNames: [TOPIC],
        topicPartitions: [],
      };
      return (await client.send(CONSUMER_GROUP_HEARTBEAT, 1, body)).errorCode;
    },
  },
  'streams groups with one member and 50 tasks': {
    ...OF_GROUPS,
    properties: { ...lastingSessions('streams'), 'group.streams.initial.rebalance.delay.ms': '0' },
    async add(client, n) {
      const topology = { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: [TOPIC] }] };
      const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] };
      const body = {
        ...joining(n),
        ...tasks,
        rebalanceTimeoutMs: HOUR_MS,
        topology,
        processId: `process-${n}`,
      };
      return (await client.send(STREAMS_GROUP_HEARTBEAT, 0, body)).errorCode;
    },
  },
  'share groups with one member and 50 partitions': {
    ...OF_GROUPS,
    depth: 20,
    properties: lastingSessions('share'),
    add: async (client, n) =>
      (await client.send(SHARE_GROUP_HEARTBEAT, 1, { ...joining(n), subscribedTopicNames: [TOPIC] }))
        .errorCode,
  },
  'transactional ids': {
    ...OF_GROUPS,
    budget: 'transactions',
    async add(client, n) {
      const body = { transactionalId: `nightly-job-${n}`, transactionTimeoutMs: 60_000 };
      return (await client.send(INIT_PRODUCER_ID, 1, body)).errorCode;
    },
  },
  'producers on 50 partitions': {
    budget: 'producers',
    refusal: Errors.NOT_ENOUGH_REPLICAS,
    depth: 20,
    add: (client, n) =>
      produce(client, TOPIC, PARTITIONS, batch({ producerId: n, producerEpoch: 0, baseSequence: 0 })),
  },
  'topics with 100 partitions': {
    ...OF_METADATA,
    async add(client, n) {
      const errorCode = await createTopic(client, `topic-${n}`, 100);
      if (errorCode !== Errors.NONE && errorCode !== Errors.TOPIC_ALREADY_EXISTS) return errorCode;
      await untilPasses(async () => check('Produce', await produce(client, `topic-${n}`, 100, batch())));
      return Errors.NONE;
    },
  },
  'thousands of ACLs': {
    ...OF_METADATA,
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    },
    async add(client, n) {
      const rule = { resourceType: 2, resourcePatternType: 3, host: '*', operation: 3, permissionType: 3 };
      const creations = range(1_000).map(i => ({
        ...rule,
        resourceName: `orders-${n}-${i}`,
        principal: `User:app-${n}`,
      }));
      return firstError((await client.send(CREATE_ACLS, 3, { creations })).results);
    },
  },
  'thousands of configured groups': {
    ...OF_METADATA,
    // All rows of the metadata count as if they had the indexes of an ACL.
    realShareMin: 0.3,
    async add(client, n) {
      const configs = [{ name: 'consumer.session.timeout.ms', configOperation: 0, value: '50000' }];
      const resources = range(1_000).map(i => ({
        resourceType: 32,
        resourceName: `group-${n}-${i}`,
        configs,
      }));
      return firstError((await client.send(INCREMENTAL_ALTER_CONFIGS, 1, { resources })).responses);
    },
  },
} satisfies Record<string, LastingLoad>;
