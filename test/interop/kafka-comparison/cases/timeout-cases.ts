import { ProduceRequest, ProduceResponse } from '../../../../src/common/protocol/messages/00-produce.ts';
import { FetchRequest, FetchResponse } from '../../../../src/common/protocol/messages/01-fetch.ts';
import {
  ListOffsetsRequest,
  ListOffsetsResponse,
} from '../../../../src/common/protocol/messages/02-list-offsets.ts';
import {
  JoinGroupRequest,
  JoinGroupResponse,
} from '../../../../src/common/protocol/messages/11-join-group.ts';
import {
  CreateTopicsRequest,
  CreateTopicsResponse,
} from '../../../../src/common/protocol/messages/19-create-topics.ts';
import {
  DeleteTopicsRequest,
  DeleteTopicsResponse,
} from '../../../../src/common/protocol/messages/20-delete-topics.ts';
import {
  DeleteRecordsRequest,
  DeleteRecordsResponse,
} from '../../../../src/common/protocol/messages/21-delete-records.ts';
import {
  InitProducerIdRequest,
  InitProducerIdResponse,
} from '../../../../src/common/protocol/messages/22-init-producer-id.ts';
import {
  CreatePartitionsRequest,
  CreatePartitionsResponse,
} from '../../../../src/common/protocol/messages/37-create-partitions.ts';
import {
  ElectLeadersRequest,
  ElectLeadersResponse,
} from '../../../../src/common/protocol/messages/43-elect-leaders.ts';
import {
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
} from '../../../../src/common/protocol/messages/45-alter-partition-reassignments.ts';
import {
  ListPartitionReassignmentsRequest,
  ListPartitionReassignmentsResponse,
} from '../../../../src/common/protocol/messages/46-list-partition-reassignments.ts';
import {
  UpdateFeaturesRequest,
  UpdateFeaturesResponse,
} from '../../../../src/common/protocol/messages/57-update-features.ts';
import {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
} from '../../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import {
  AddRaftVoterRequest,
  AddRaftVoterResponse,
} from '../../../../src/common/protocol/messages/80-add-raft-voter.ts';
import type { Input, Message } from '../../../../src/common/protocol/schema.ts';
import { untilPublished } from '../published.ts';
import { batch } from '../raw-batch.ts';
import type { DifferentialCase, Session } from '../session.ts';

const TIMEOUTS = [0, -1, -2_147_483_648];
const PRODUCE_VERSION = 8;

const records = () => batch({ records: [{ value: 'a' }, { value: 'b' }, { value: 'c' }] });

/** A case that sends a request with each timeout that is not positive. Each gets a topic with three records. */
function impatient<Request extends Message>(
  api: Request,
  response: Message,
  bodyOf: (timeoutMs: number, name: string, topicId: string, session: Session) => Input<Request>,
  minVersion = 0,
): DifferentialCase {
  return {
    api,
    name: 'a timeout of 0 or less',
    minVersion,
    async run(session) {
      const client = await session.connect();
      for (const timeoutMs of TIMEOUTS) {
        const name = session.name(`t${timeoutMs}`);
        const topicId = await session.createTopic(`t${timeoutMs}`);
        const topicData = [{ name, partitionData: [{ index: 0, records: records() }] }];
        await client.send(ProduceRequest, ProduceResponse, PRODUCE_VERSION, {
          acks: -1,
          timeoutMs: 5_000,
          topicData,
        });
        await session.send(String(timeoutMs), api, response, bodyOf(timeoutMs, name, topicId, session));
        await untilPublished(session);
      }
    },
  };
}

const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }];

export const timeoutCases: readonly DifferentialCase[] = [
  ...[1, -1].map(acks => ({
    ...impatient(
      ProduceRequest,
      ProduceResponse,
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
    FetchRequest,
    FetchResponse,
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
    ListOffsetsRequest,
    ListOffsetsResponse,
    (timeoutMs, name) => ({
      replicaId: -1,
      timeoutMs,
      topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: 0 }] }],
    }),
    10,
  ),
  impatient(DeleteRecordsRequest, DeleteRecordsResponse, (timeoutMs, name) => ({
    timeoutMs,
    topics: [{ name, partitions: [{ partitionIndex: 0, offset: 2 }] }],
  })),
  impatient(CreateTopicsRequest, CreateTopicsResponse, (timeoutMs, name) => ({
    timeoutMs,
    topics: [{ name: `${name}-new`, numPartitions: 1, replicationFactor: 1 }],
  })),
  impatient(DeleteTopicsRequest, DeleteTopicsResponse, (timeoutMs, name, _, { version }) => ({
    timeoutMs,
    ...(version < 6 ? { topicNames: [name] } : { topics: [{ name }] }),
  })),
  impatient(CreatePartitionsRequest, CreatePartitionsResponse, (timeoutMs, name) => ({
    timeoutMs,
    topics: [{ name, count: 2, assignments: null }],
  })),
  impatient(ElectLeadersRequest, ElectLeadersResponse, (timeoutMs, topic) => ({
    timeoutMs,
    topicPartitions: [{ topic, partitions: [0] }],
  })),
  impatient(AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, (timeoutMs, name) => ({
    timeoutMs,
    topics: [{ name, partitions: [{ partitionIndex: 0, replicas: [1] }] }],
  })),
  impatient(ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, (timeoutMs, name) => ({
    timeoutMs,
    topics: [{ name, partitionIndexes: [0] }],
  })),
  // Below v2, Apache Kafka adds a message to each success, whatever the timeout is.
  impatient(
    UpdateFeaturesRequest,
    UpdateFeaturesResponse,
    timeoutMs => ({
      timeoutMs,
      featureUpdates: [{ feature: 'group.version', maxVersionLevel: 1 }],
    }),
    2,
  ),
  impatient(AddRaftVoterRequest, AddRaftVoterResponse, timeoutMs => ({
    timeoutMs,
    clusterId: null,
    voterId: 1,
    voterDirectoryId: 'AAAAAAAAAAAAAAAAAAAB9A',
    listeners: [],
  })),
  impatient(InitProducerIdRequest, InitProducerIdResponse, (transactionTimeoutMs, transactionalId) => ({
    transactionalId,
    transactionTimeoutMs,
  })),
  impatient(JoinGroupRequest, JoinGroupResponse, (sessionTimeoutMs, groupId) => ({
    groupId,
    sessionTimeoutMs,
    protocolType: 'other',
    protocols,
  })),
  {
    ...impatient(
      JoinGroupRequest,
      JoinGroupResponse,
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
  impatient(ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, (rebalanceTimeoutMs, groupId) => ({
    groupId,
    memberId: 'member',
    rebalanceTimeoutMs,
    subscribedTopicNames: [],
    topicPartitions: [],
  })),
];
