import { PRODUCE } from '../../../../src/common/protocol/messages/00-produce.ts';
import { FETCH } from '../../../../src/common/protocol/messages/01-fetch.ts';
import { LIST_OFFSETS } from '../../../../src/common/protocol/messages/02-list-offsets.ts';
import { JOIN_GROUP } from '../../../../src/common/protocol/messages/11-join-group.ts';
import { CREATE_TOPICS } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import { DELETE_TOPICS } from '../../../../src/common/protocol/messages/20-delete-topics.ts';
import { DELETE_RECORDS } from '../../../../src/common/protocol/messages/21-delete-records.ts';
import { INIT_PRODUCER_ID } from '../../../../src/common/protocol/messages/22-init-producer-id.ts';
import { CREATE_PARTITIONS } from '../../../../src/common/protocol/messages/37-create-partitions.ts';
import { ELECT_LEADERS } from '../../../../src/common/protocol/messages/43-elect-leaders.ts';
import { ALTER_PARTITION_REASSIGNMENTS } from '../../../../src/common/protocol/messages/45-alter-partition-reassignments.ts';
import { LIST_PARTITION_REASSIGNMENTS } from '../../../../src/common/protocol/messages/46-list-partition-reassignments.ts';
import { UPDATE_FEATURES } from '../../../../src/common/protocol/messages/57-update-features.ts';
import { CONSUMER_GROUP_HEARTBEAT } from '../../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { ADD_RAFT_VOTER } from '../../../../src/common/protocol/messages/80-add-raft-voter.ts';
import type { Api } from '../../../../src/common/protocol/api.ts';
import type { Input, Message } from '../../../../src/common/protocol/schema.ts';
import { untilPublished } from '../published.ts';
import { batch } from '../../../support/wire/raw-batch.ts';
import type { DifferentialCase, Session } from '../../../support/wire/session.ts';

const TIMEOUTS = [0, -1, -2_147_483_648];
const PRODUCE_VERSION = 8;

const records = () => batch({ records: [{ value: 'a' }, { value: 'b' }, { value: 'c' }] });

/** A case that sends a request with each timeout that is not positive. Each gets a topic with three records. */
function impatient<Request extends Message>(
  api: Api<Request>,
  bodyOf: (timeoutMs: number, name: string, topicId: string, session: Session) => Input<Request>,
  minVersion = 0,
): DifferentialCase {
  return {
    api: api.request,
    name: 'a timeout of 0 or less',
    minVersion,
    async run(session) {
      const client = await session.connect();
      for (const timeoutMs of TIMEOUTS) {
        const name = session.name(`t${timeoutMs}`);
        const topicId = await session.createTopic(`t${timeoutMs}`);
        const topicData = [{ name, partitionData: [{ index: 0, records: records() }] }];
        await client.send(PRODUCE, PRODUCE_VERSION, {
          acks: -1,
          timeoutMs: 5_000,
          topicData,
        });
        await session.send(String(timeoutMs), api, bodyOf(timeoutMs, name, topicId, session));
        await untilPublished(session);
      }
    },
  };
}

const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }];

export const timeoutCases: readonly DifferentialCase[] = [
  ...[1, -1].map(acks => ({
    ...impatient(
      PRODUCE,
      (timeoutMs, name, topicId, { version }) => ({
        acks,
        timeoutMs,
        topicData: [
          { ...(version < 13 ? { name } : { topicId }), partitionData: [{ index: 0, records: records() }] },
        ],
      }),
      3,
    ),
    name: `a timeout of 0 or less with acks=${acks}`,
  })),
  impatient(
    FETCH,
    (maxWaitMs, topic, topicId, { version }) => ({
      maxWaitMs,
      minBytes: 1,
      topics: [
        {
          ...(version < 13 ? { topic } : { topicId }),
          partitions: [{ partition: 0, fetchOffset: 3, partitionMaxBytes: 1_000 }],
        },
      ],
    }),
    4,
  ),
  impatient(
    LIST_OFFSETS,
    (timeoutMs, name) => ({
      replicaId: -1,
      timeoutMs,
      topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: 0 }] }],
    }),
    10,
  ),
  impatient(DELETE_RECORDS, (timeoutMs, name) => ({
    timeoutMs,
    topics: [{ name, partitions: [{ partitionIndex: 0, offset: 2 }] }],
  })),
  impatient(CREATE_TOPICS, (timeoutMs, name) => ({
    timeoutMs,
    topics: [{ name: `${name}-new`, numPartitions: 1, replicationFactor: 1 }],
  })),
  impatient(DELETE_TOPICS, (timeoutMs, name, _, { version }) => ({
    timeoutMs,
    ...(version < 6 ? { topicNames: [name] } : { topics: [{ name }] }),
  })),
  impatient(CREATE_PARTITIONS, (timeoutMs, name) => ({
    timeoutMs,
    topics: [{ name, count: 2, assignments: null }],
  })),
  impatient(ELECT_LEADERS, (timeoutMs, topic) => ({
    timeoutMs,
    topicPartitions: [{ topic, partitions: [0] }],
  })),
  impatient(ALTER_PARTITION_REASSIGNMENTS, (timeoutMs, name) => ({
    timeoutMs,
    topics: [{ name, partitions: [{ partitionIndex: 0, replicas: [1] }] }],
  })),
  impatient(LIST_PARTITION_REASSIGNMENTS, (timeoutMs, name) => ({
    timeoutMs,
    topics: [{ name, partitionIndexes: [0] }],
  })),
  // Below v2, Apache Kafka adds a message to each success, whatever the timeout is.
  impatient(
    UPDATE_FEATURES,
    timeoutMs => ({
      timeoutMs,
      featureUpdates: [{ feature: 'group.version', maxVersionLevel: 1 }],
    }),
    2,
  ),
  impatient(ADD_RAFT_VOTER, timeoutMs => ({
    timeoutMs,
    clusterId: null,
    voterId: 1,
    voterDirectoryId: 'AAAAAAAAAAAAAAAAAAAB9A',
    listeners: [],
  })),
  impatient(INIT_PRODUCER_ID, (transactionTimeoutMs, transactionalId) => ({
    transactionalId,
    transactionTimeoutMs,
  })),
  impatient(JOIN_GROUP, (sessionTimeoutMs, groupId) => ({
    groupId,
    sessionTimeoutMs,
    protocolType: 'other',
    protocols,
  })),
  {
    ...impatient(
      JOIN_GROUP,
      (rebalanceTimeoutMs, groupId) => ({
        groupId,
        sessionTimeoutMs: 10_000,
        rebalanceTimeoutMs,
        protocolType: 'other',
        protocols,
      }),
      1,
    ),
    name: 'a rebalance timeout of 0 or less',
  },
  impatient(CONSUMER_GROUP_HEARTBEAT, (rebalanceTimeoutMs, groupId) => ({
    groupId,
    memberId: 'member',
    rebalanceTimeoutMs,
    subscribedTopicNames: [],
    topicPartitions: [],
  })),
];
