import { ZERO_UUID } from '../../../src/common/base/uuid.ts';
import { SHARE_FETCH } from '../../../src/common/protocol/messages/78-share-fetch.ts';
import type { Api } from '../../../src/common/protocol/api.ts';
import type { Message } from '../../../src/common/protocol/schema.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { subtopology } from '../../support/groups/subtopology.ts';
import {
  SHARE_GROUP,
  SHARE_GROUP_WITHOUT_MEMBERS,
  SHARE_STATE_GROUP,
  STREAMS_GROUP,
} from '../../support/authorization/authorization-groups.ts';

/** What the fields of a sample request hold, by their names. */
type Values = Readonly<Record<string, unknown>>;

/** The names that a request may use alone, so that requests at the same time do not meet. */
export interface OwnNames {
  readonly topic: string;
  readonly topicId: string;
  readonly group: string;
  readonly transactionalId: string;
}

/** One kind of request of an API, by what it asks for. */
export interface RequestKind {
  readonly name: string;
  readonly minVersion?: number;
  readonly maxVersion?: number;
  readonly values: (own: OwnNames) => Values;
  /** It lists what there is: it is sent before others add to that. */
  readonly lists?: boolean;
  /** A request that goes before it on the same connection, whatever its answer is. */
  readonly before?: {
    readonly api: Api;
    readonly version: number;
    readonly values: (own: OwnNames) => Values;
  };
}

/** One that no producer has: what is refused for it changes nothing. */
const PRODUCER_ID = 77_777;

const transactionalRecords = () =>
  new RecordBatchBuilder({
    isTransactional: true,
    producerId: PRODUCER_ID,
    producerEpoch: 0,
    baseSequence: 0,
  })
    .append({ timestamp: 1, key: null, value: Buffer.from('v') })
    .build();

const resource = (resourceType: number, resourceName: string, name: string): RequestKind => ({
  name,
  values: () => ({ resourceType, resourceName, configs: [], validateOnly: true }),
});

const RESOURCES = [
  resource(2, 'orders', 'topic'),
  resource(4, '1', 'broker'),
  resource(32, 'group', 'group'),
];

const FILTER = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
};

const TRANSACTION = {
  transactionalId: 'tx',
  v3AndBelowTransactionalId: 'tx',
  producerId: PRODUCER_ID,
  v3AndBelowProducerId: PRODUCER_ID,
};

/** A new session with the share group. */
const shareFetch = (own: OwnNames): Values => ({
  groupId: SHARE_GROUP,
  memberId: own.group,
  shareSessionEpoch: 0,
  maxWaitMs: 500,
  minBytes: 1,
  maxRecords: 10,
  batchSize: 10,
  acknowledgementBatches: [],
});

/** The state of the share group that only these requests use. */
const shareState = (groupId: string): Values => ({
  groupId,
  leaderEpoch: 0,
  stateEpoch: 0,
  startOffset: 0,
  stateBatches: [],
});

/** What every node must support to live with the cluster. */
const FEATURES = [
  'metadata.version',
  'kraft.version',
  'transaction.version',
  'group.version',
  'eligible.leader.replicas.version',
  'share.version',
  'streams.version',
].map(name => ({ name, minSupportedVersion: 0, maxSupportedVersion: 100 }));

/** The requests of an API that has not only its plain sample, by the name of the API. They leave what others need. */
const KINDS: Readonly<Record<string, readonly RequestKind[]>> = {
  Produce: [
    { name: 'plain', values: () => ({}) },
    {
      name: 'transactional',
      minVersion: 3,
      values: () => ({ transactionalId: 'tx', records: transactionalRecords() }),
    },
  ],
  Fetch: [
    { name: 'consumer', values: () => ({}) },
    {
      name: 'follower',
      values: () => ({ replicaId: 2, replicaState: { replicaId: 2, replicaEpoch: -1 } }),
    },
  ],
  Metadata: [
    {
      name: 'by name',
      values: () => ({
        topicId: ZERO_UUID,
        includeClusterAuthorizedOperations: true,
        includeTopicAuthorizedOperations: true,
      }),
    },
    { name: 'by id', minVersion: 12, values: () => ({ name: null }) },
    { name: 'all', minVersion: 1, lists: true, values: () => ({ topics: null }) },
    {
      name: 'of a new topic',
      minVersion: 13,
      values: own => ({
        name: `${own.topic}-new`,
        topicId: ZERO_UUID,
        allowAutoTopicCreation: true,
      }),
    },
  ],
  OffsetFetch: [
    { name: 'of a topic', values: () => ({}) },
    { name: 'of all topics', minVersion: 2, lists: true, values: () => ({ topics: null }) },
  ],
  FindCoordinator: [
    { name: 'of a group', values: () => ({}) },
    {
      name: 'of a transaction',
      minVersion: 1,
      values: () => ({ keyType: 1, key: 'tx', coordinatorKeys: ['tx'] }),
    },
    {
      name: 'of a share group',
      minVersion: 6,
      values: () => ({ keyType: 2, coordinatorKeys: [`group:${ZERO_UUID}:0`] }),
    },
  ],
  JoinGroup: [{ name: 'sample', values: own => ({ groupId: own.group, protocolType: 'consumer' }) }],
  ListGroups: [{ name: 'all', lists: true, values: () => ({}) }],
  DeleteGroups: [{ name: 'sample', values: own => ({ groupsNames: [own.group] }) }],
  InitProducerId: [
    { name: 'idempotent', values: () => ({}) },
    {
      name: 'transactional',
      values: own => ({ transactionalId: own.transactionalId, transactionTimeoutMs: 10_000 }),
    },
  ],
  AddPartitionsToTxn: [{ name: 'sample', values: () => TRANSACTION }],
  AddOffsetsToTxn: [{ name: 'sample', values: () => TRANSACTION }],
  EndTxn: [{ name: 'sample', values: () => TRANSACTION }],
  TxnOffsetCommit: [{ name: 'sample', values: () => TRANSACTION }],
  WriteTxnMarkers: [{ name: 'sample', values: () => ({ producerId: PRODUCER_ID, producerEpoch: 0 }) }],
  DescribeTransactions: [{ name: 'sample', values: () => ({ transactionalIds: ['tx-open'] }) }],
  DescribeCluster: [{ name: 'sample', values: () => ({ includeClusterAuthorizedOperations: true }) }],
  DescribeGroups: [{ name: 'sample', values: () => ({ includeAuthorizedOperations: true }) }],
  ListTransactions: [
    {
      name: 'all',
      lists: true,
      values: () => ({
        producerIdFilters: [],
        stateFilters: [],
        durationFilter: -1,
        transactionalIdPattern: null,
      }),
    },
  ],
  DescribeAcls: [{ name: 'all', values: () => ({ ...FILTER, principalFilter: 'User:describer' }) }],
  DeleteAcls: [{ name: 'of nobody', values: () => ({ ...FILTER, principalFilter: 'User:missing' }) }],
  CreateAcls: [
    {
      name: 'sample',
      values: () => ({
        resourceType: 2,
        resourceName: 'secret',
        resourcePatternType: 3,
        principal: 'User:somebody',
        host: '*',
        operation: 3,
        permissionType: 3,
      }),
    },
  ],
  DescribeConfigs: RESOURCES,
  AlterConfigs: RESOURCES,
  IncrementalAlterConfigs: RESOURCES,
  DescribeDelegationToken: [{ name: 'all', lists: true, values: () => ({ owners: null }) }],
  ListConfigResources: [{ name: 'all', lists: true, values: () => ({}) }],
  DescribeLogDirs: [
    { name: 'of a topic', values: () => ({}) },
    { name: 'all', lists: true, values: () => ({ topics: null }) },
  ],
  OffsetDelete: [{ name: 'sample', values: () => ({ groupId: 'group-offsets' }) }],
  DescribeClientQuotas: [{ name: 'all', values: () => ({ components: [] }) }],
  AlterClientQuotas: [
    {
      name: 'sample',
      values: () => ({
        entityType: 'user',
        entityName: 'somebody',
        key: 'producer_byte_rate',
        value: 1000,
        validateOnly: true,
      }),
    },
  ],
  DescribeTopicPartitions: [
    { name: 'by name', values: () => ({}) },
    { name: 'all', lists: true, values: () => ({ topics: [] }) },
  ],
  CreateTopics: [
    { name: 'of a topic that exists', values: () => ({}) },
    {
      name: 'of a new topic',
      minVersion: 1,
      values: own => ({ name: `${own.topic}-new`, validateOnly: true }),
    },
  ],
  DeleteTopics: [
    {
      name: 'by name',
      values: own => ({ name: own.topic, topicId: ZERO_UUID, topicNames: [own.topic] }),
    },
    { name: 'by id', minVersion: 6, values: own => ({ name: null, topicId: own.topicId }) },
  ],
  CreatePartitions: [{ name: 'sample', values: () => ({ validateOnly: true }) }],
  AlterPartitionReassignments: [{ name: 'cancelled', values: () => ({ replicas: null }) }],
  DescribeQuorum: [
    { name: 'of the metadata', values: () => ({ topicName: '__cluster_metadata' }) },
    { name: 'of another topic', values: () => ({ topicName: 'orders' }) },
  ],
  ShareGroupHeartbeat: [
    { name: 'joining', values: own => ({ memberId: own.group, groupId: own.group, memberEpoch: 0 }) },
  ],
  ShareGroupDescribe: [{ name: 'with a member', values: () => ({ groupIds: [SHARE_GROUP] }) }],
  ShareFetch: [{ name: 'of a new session', values: shareFetch }],
  ShareAcknowledge: [
    {
      name: 'in a session',
      values: own => ({ ...shareFetch(own), shareSessionEpoch: 1 }),
      before: { api: SHARE_FETCH, version: 1, values: shareFetch },
    },
  ],
  AlterShareGroupOffsets: [{ name: 'sample', values: own => ({ groupId: own.group }) }],
  DeleteShareGroupOffsets: [{ name: 'sample', values: () => ({ groupId: SHARE_GROUP_WITHOUT_MEMBERS }) }],
  InitializeShareGroupState: [{ name: 'sample', values: own => shareState(own.group) }],
  ReadShareGroupState: [{ name: 'sample', values: () => shareState(SHARE_STATE_GROUP) }],
  WriteShareGroupState: [{ name: 'sample', values: () => shareState(SHARE_STATE_GROUP) }],
  DeleteShareGroupState: [{ name: 'sample', values: own => shareState(own.group) }],
  ReadShareGroupStateSummary: [{ name: 'sample', values: () => shareState(SHARE_STATE_GROUP) }],
  StreamsGroupHeartbeat: [
    {
      name: 'joining',
      values: own => ({
        groupId: own.group,
        memberId: own.group,
        memberEpoch: 0,
        processId: own.group,
        subtopologies: [subtopology('0', ['orders'])],
        activeTasks: [],
        standbyTasks: [],
        warmupTasks: [],
        instanceId: null,
        rackId: null,
        userEndpoint: null,
        clientTags: [],
        taskOffsets: null,
        taskEndOffsets: null,
      }),
    },
  ],
  StreamsGroupDescribe: [{ name: 'with a member', values: () => ({ groupIds: [STREAMS_GROUP] }) }],
  UpdateFeatures: [{ name: 'sample', values: () => ({ feature: 'missing', validateOnly: true }) }],
  UnregisterBroker: [{ name: 'sample', values: () => ({ brokerId: 77 }) }],
  UnregisterController: [{ name: 'sample', values: () => ({ controllerId: 77 }) }],
  AddRaftVoter: [{ name: 'sample', values: () => ({ voterId: 77 }) }],
  RemoveRaftVoter: [{ name: 'sample', values: () => ({ voterId: 77 }) }],
  UpdateRaftVoter: [{ name: 'sample', values: () => ({ voterId: 77 }) }],
  // Those of nodes come from nodes that there are not, so that the cluster stays as it is.
  BrokerRegistration: [{ name: 'sample', values: () => ({ brokerId: 77, clusterId: 'another cluster' }) }],
  BrokerHeartbeat: [{ name: 'sample', values: () => ({ brokerId: 77 }) }],
  AlterPartition: [{ name: 'sample', values: () => ({ brokerId: 77 }) }],
  AllocateProducerIds: [{ name: 'sample', values: () => ({ brokerId: 77 }) }],
  AssignReplicasToDirs: [{ name: 'sample', values: () => ({ brokerId: 77 }) }],
  ControllerRegistration: [
    {
      name: 'sample',
      values: () => ({ controllerId: 78, host: 'localhost', port: 9093, features: FEATURES }),
    },
  ],
  FetchSnapshot: [{ name: 'that there is not', values: () => ({ name: '__cluster_metadata' }) }],
};

const PLAIN: readonly RequestKind[] = [{ name: 'sample', values: () => ({}) }];

/** The kinds of requests that are sent of an API at a version. */
export function requestKinds(request: Message, version: number): readonly RequestKind[] {
  return (KINDS[request.name.replace(/Request$/, '')] ?? PLAIN).filter(
    ({ minVersion = 0, maxVersion = Number.MAX_SAFE_INTEGER }) =>
      version >= minVersion && version <= maxVersion,
  );
}
