import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { FETCH } from '../../../src/common/protocol/messages/01-fetch.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { JOIN_GROUP } from '../../../src/common/protocol/messages/11-join-group.ts';
import { LEAVE_GROUP } from '../../../src/common/protocol/messages/13-leave-group.ts';
import { SYNC_GROUP } from '../../../src/common/protocol/messages/14-sync-group.ts';
import { API_VERSIONS } from '../../../src/common/protocol/messages/18-api-versions.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { DELETE_TOPICS } from '../../../src/common/protocol/messages/20-delete-topics.ts';
import { INIT_PRODUCER_ID } from '../../../src/common/protocol/messages/22-init-producer-id.ts';
import { END_TXN } from '../../../src/common/protocol/messages/26-end-txn.ts';
import { CREATE_ACLS } from '../../../src/common/protocol/messages/30-create-acls.ts';
import { DELETE_ACLS } from '../../../src/common/protocol/messages/31-delete-acls.ts';
import { ALTER_CLIENT_QUOTAS } from '../../../src/common/protocol/messages/49-alter-client-quotas.ts';
import { CONSUMER_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { SHARE_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/76-share-group-heartbeat.ts';
import { SHARE_FETCH } from '../../../src/common/protocol/messages/78-share-fetch.ts';
import { SHARE_ACKNOWLEDGE } from '../../../src/common/protocol/messages/79-share-acknowledge.ts';
import {
  RecordBatchBuilder,
  type RecordBatchOptions,
} from '../../../src/common/record/record-batch-builder.ts';
import { askMetadata } from '../../support/processes/cluster-process.ts';
import { subscriptionTo } from '../../support/groups/consumer-subscription.ts';
import type { WireClient } from '../../support/wire/wire-client.ts';
import { accepted, anyOf, type ChurnConnections, KeyType } from './churn-connections.ts';
import { USER } from './soak-security.ts';

/** The topic that visitors write and read. It has one partition. */
export const VISITED = 'visited';

const SESSION_MS = 6_000;
const TIMEOUT_MS = 10_000;
const EARLIEST = -2;
const MEMBER_ID_REQUIRED = 79;
const ACCEPT = 1;
const LEAVING_EPOCH = -1;

/** The nodes forget a visitor within a minute, so that their memory is steady after the warm-up. */
export const SHORT_MEMORY: Readonly<Record<string, string>> = {
  'producer.id.expiration.ms': '20000',
  'producer.id.expiration.check.interval.ms': '5000',
  'transactional.id.expiration.ms': '20000',
  'transaction.remove.expired.transaction.cleanup.interval.ms': '5000',
  'transaction.state.log.num.partitions': '2',
  'transaction.state.log.segment.bytes': '1048576',
  'offsets.retention.minutes': '1',
  'offsets.retention.check.interval.ms': '5000',
  'offsets.topic.segment.bytes': '1048576',
  'share.coordinator.state.topic.num.partitions': '2',
  'max.incremental.fetch.session.cache.slots': '50',
};

/** One kind of client that comes, does something under new names, and goes. It rejects if the cluster refuses a step. */
export interface Visit {
  /** The pause between two visits. */
  readonly pauseMs: number;
  run(connections: ChurnConnections): Promise<unknown>;
}

export const VISITS: Readonly<Record<string, Visit>> = {
  'look at a missing topic': {
    pauseMs: 400,
    run: to => to.atWatched(client => askMetadata(client, [to.newName('missing')])),
  },
  'controller listener': { pauseMs: 1_000, run: to => to.open(to.watched.controller, askVersions) },
  'refused client': { pauseMs: 1_000, run: beRefused },
  producer: { pauseMs: 2_000, run: produceOnce },
  transaction: { pauseMs: 3_000, run: transact },
  consumer: { pauseMs: 2_000, run: abandonFetchSession },
  'classic group': { pauseMs: 3_000, run: joinClassicGroup },
  'consumer group': { pauseMs: 3_000, run: joinConsumerGroup },
  'share group': { pauseMs: 4_000, run: joinShareGroup },
  topic: { pauseMs: 5_000, run: useTopic },
  'ACL and quota': { pauseMs: 5_000, run: grantAndRevoke },
  metrics: { pauseMs: 10_000, run: scrape },
};

/** Most visitors say goodbye. The others vanish, and leave the cleaning up to the cluster. */
function isPolite(): boolean {
  return Math.random() < 0.7;
}

function askVersions(client: WireClient): Promise<unknown> {
  return client.send(API_VERSIONS, 0, {}).then(accepted);
}

async function beRefused(to: ChurnConnections): Promise<void> {
  const { security, watched } = to;
  const attempt = anyOf([
    () => to.open(watched.tls, askVersions, security.stranger),
    () => to.open(watched.tls, askVersions, security.withoutCertificate),
    () => to.open(watched.tls, client => client.logIn(anyOf([USER, to.newName('user')]), 'wrong')),
  ]);
  const [{ status }] = await Promise.allSettled([attempt()]);
  if (status === 'fulfilled') throw new Error('admitted');
}

async function write(
  client: WireClient,
  name: string,
  producer: RecordBatchOptions = {},
  transactionalId: string | null = null,
): Promise<void> {
  const record = { timestamp: Date.now(), key: null, value: randomBytes(100) };
  const records = new RecordBatchBuilder(producer).append(record).build();
  // From version 12 on, a write adds its partition to the transaction.
  const { responses } = await client.send(PRODUCE, 12, {
    transactionalId,
    acks: -1,
    timeoutMs: TIMEOUT_MS,
    topicData: [{ name, partitionData: [{ index: 0, records }] }],
  });
  accepted(responses[0]?.partitionResponses[0]);
}

async function newProducer(client: WireClient, transactionalId: string | null) {
  const request = { transactionalId, transactionTimeoutMs: TIMEOUT_MS };
  const { producerId, producerEpoch } = accepted(await client.send(INIT_PRODUCER_ID, 4, request));
  return { producerId, producerEpoch };
}

function produceOnce(to: ChurnConnections): Promise<void> {
  return to.atLeader(VISITED, async client =>
    write(client, VISITED, { ...(await newProducer(client, null)), baseSequence: 0 }),
  );
}

function transact(to: ChurnConnections): Promise<void> {
  const transactionalId = to.newName('transaction');
  return to.atCoordinator(transactionalId, KeyType.TRANSACTION, async client => {
    const producer = await newProducer(client, transactionalId);
    const batch = { ...producer, baseSequence: 0, isTransactional: true };
    await to.atLeader(VISITED, leader => write(leader, VISITED, batch, transactionalId));
    const end = { transactionalId, ...producer, committed: anyOf([true, false]) };
    if (isPolite()) accepted(await client.send(END_TXN, 5, end));
  });
}

function abandonFetchSession(to: ChurnConnections): Promise<void> {
  return to.atLeader(VISITED, async client => {
    const { topics } = await client.send(LIST_OFFSETS, 5, {
      replicaId: -1,
      topics: [{ name: VISITED, partitions: [{ partitionIndex: 0, timestamp: EARLIEST }] }],
    });
    const partition = {
      partition: 0,
      fetchOffset: accepted(topics[0]?.partitions[0]).offset,
      partitionMaxBytes: 100_000,
    };
    const fetch = { maxWaitMs: 0, minBytes: 1, topics: [{ topic: VISITED, partitions: [partition] }] };
    const { sessionId } = accepted(await client.send(FETCH, 12, { ...fetch, sessionEpoch: 0 }));
    // The connection closes while this fetch waits.
    client.write(FETCH, 12, {
      ...fetch,
      sessionId,
      sessionEpoch: 1,
      maxWaitMs: TIMEOUT_MS,
      minBytes: 1e6,
    });
    await sleep(50);
  });
}

async function commit(client: WireClient, groupId: string, memberId: string, epoch: number): Promise<void> {
  const { topics } = await client.send(OFFSET_COMMIT, 9, {
    groupId,
    memberId,
    generationIdOrMemberEpoch: epoch,
    topics: [{ name: VISITED, partitions: [{ partitionIndex: 0, committedOffset: 0 }] }],
  });
  accepted(topics[0]?.partitions[0]);
}

function joinClassicGroup(to: ChurnConnections): Promise<void> {
  const groupId = to.newName('classic');
  return to.atCoordinator(groupId, KeyType.GROUP, async client => {
    const join = (memberId: string) =>
      client.send(JOIN_GROUP, 5, {
        groupId,
        memberId,
        sessionTimeoutMs: SESSION_MS,
        rebalanceTimeoutMs: SESSION_MS,
        protocolType: 'consumer',
        protocols: [{ name: 'range', metadata: subscriptionTo(VISITED) }],
      });
    const first = await join('');
    const { memberId, generationId } = accepted(
      first.errorCode === MEMBER_ID_REQUIRED ? await join(first.memberId) : first,
    );
    accepted(await client.send(SYNC_GROUP, 3, { groupId, memberId, generationId }));
    await commit(client, groupId, memberId, generationId);
    if (isPolite()) accepted(await client.send(LEAVE_GROUP, 1, { groupId, memberId }));
  });
}

function joinConsumerGroup(to: ChurnConnections): Promise<void> {
  const member = { groupId: to.newName('consumer'), memberId: to.newName('member') };
  return to.atCoordinator(member.groupId, KeyType.GROUP, async client => {
    const beat = (more: object) =>
      client.send(CONSUMER_GROUP_HEARTBEAT, 1, { ...member, ...more }).then(accepted);
    const { memberEpoch } = await beat({
      memberEpoch: 0,
      rebalanceTimeoutMs: SESSION_MS,
      subscribedTopicNames: [VISITED],
      topicPartitions: [],
    });
    await commit(client, member.groupId, member.memberId, memberEpoch);
    if (isPolite()) await beat({ memberEpoch: LEAVING_EPOCH });
  });
}

/** Share groups never expire, so only the members are new. */
function joinShareGroup(to: ChurnConnections): Promise<void> {
  const member = { groupId: 'share', memberId: randomBytes(16).toString('base64url') };
  return to.atCoordinator(member.groupId, KeyType.GROUP, async client => {
    const beat = (more: object) =>
      client.send(SHARE_GROUP_HEARTBEAT, 1, { ...member, ...more }).then(accepted);
    await beat({ memberEpoch: 0, subscribedTopicNames: [VISITED] });
    await to.atLeader(VISITED, async (leader, { topicId }) => {
      const { responses } = await leader
        .send(SHARE_FETCH, 1, {
          ...member,
          maxWaitMs: 500,
          minBytes: 1,
          maxRecords: 100,
          batchSize: 100,
          topics: [{ topicId, partitions: [{ partitionIndex: 0 }] }],
        })
        .then(accepted);
      const acknowledgementBatches = accepted(responses[0]?.partitions[0]).acquiredRecords.map(
        ({ firstOffset, lastOffset }) => ({ firstOffset, lastOffset, acknowledgeTypes: [ACCEPT] }),
      );
      const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }];
      const last = { ...member, shareSessionEpoch: LEAVING_EPOCH, topics };
      if (isPolite()) accepted(await leader.send(SHARE_ACKNOWLEDGE, 1, last));
    });
    if (isPolite()) await beat({ memberEpoch: LEAVING_EPOCH });
  });
}

function useTopic(to: ChurnConnections): Promise<void> {
  const name = to.newName('topic');
  const configs = [{ name: 'file.delete.delay.ms', value: '1000' }];
  return to.atWatched(async client => {
    try {
      const request = {
        topics: [{ name, numPartitions: 2, replicationFactor: 3, configs }],
        timeoutMs: TIMEOUT_MS,
      };
      accepted((await client.send(CREATE_TOPICS, 5, request)).topics[0]);
      await sleep(1_000);
      await to.atLeader(name, leader => write(leader, name));
    } finally {
      await client.send(DELETE_TOPICS, 5, {
        topicNames: [name],
        timeoutMs: TIMEOUT_MS,
      });
    }
  });
}

function grantAndRevoke(to: ChurnConnections): Promise<void> {
  const user = to.newName('user');
  const principal = `User:${user}`;
  const entity = [{ entityType: 'user', entityName: user }];
  const [any, topic, literal, read, allow] = [1, 2, 3, 3, 3];
  const acl = {
    resourceType: topic,
    resourceName: user,
    resourcePatternType: literal,
    principal,
    host: '*',
    operation: read,
    permissionType: allow,
  };
  const filter = {
    resourceTypeFilter: any,
    resourceNameFilter: null,
    patternTypeFilter: any,
    principalFilter: principal,
    hostFilter: null,
    operation: any,
    permissionType: any,
  };
  return to.atWatched(async client => {
    accepted((await client.send(CREATE_ACLS, 3, { creations: [acl] })).results[0]);
    for (const remove of [false, true]) {
      const entries = [{ entity, ops: [{ key: 'producer_byte_rate', value: 1e6, remove }] }];
      accepted((await client.send(ALTER_CLIENT_QUOTAS, 1, { entries })).entries[0]);
    }
    accepted((await client.send(DELETE_ACLS, 3, { filters: [filter] })).filterResults[0]);
  });
}

async function scrape({ watched }: ChurnConnections): Promise<void> {
  const answer = await fetch(`http://127.0.0.1:${watched.metrics}/metrics`, {
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  await answer.arrayBuffer();
  if (!answer.ok) throw new Error(`status ${answer.status}`);
}
