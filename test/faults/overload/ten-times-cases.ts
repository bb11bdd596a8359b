import { ZERO_UUID } from '../../../src/common/base/uuid.ts';
import type { Errors } from '../../../src/common/protocol/errors.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import {
  NAME_COUNT,
  names,
  PARTITION_COUNT,
  TOPIC_COUNT,
  type Topic,
  times,
  type Values,
} from '../../support/wire/large-requests.ts';

/** The state of the cluster that requests refer to. */
export interface Cluster {
  readonly clusterId: string;
  readonly topics: readonly Topic[];
  readonly dataDirectory: string;
  readonly directoryId: string;
  readonly brokerEpoch: number;
  /** Of the transactional id `large`. */
  readonly producer: Values;
}

/** How the request of an API differs from the one that `largeRequest` makes of its definition. */
export interface ApiCase {
  readonly values?: (cluster: Cluster) => Values;
  /** The errors that the answer may have; none if left out. */
  readonly errors?: readonly (keyof typeof Errors)[];
  /** Its lists have a few entries in a cluster of any size: listeners, features, the one partition of the quorum. */
  readonly hasShortLists?: true;
  /** It handles all its 5,000 partitions in one turn, which is allowed to be longer. */
  readonly isOneTurn?: true;
}

const TOPIC_RESOURCE = 2;
const SCRAM_SHA_256 = 1;

/** Retention would delete an older record during the check. */
const recordOfNow = () =>
  new RecordBatchBuilder({}).append({ timestamp: Date.now(), key: null, value: Buffer.from('v') }).build();
const topicResources = (more: Values) => (cluster: Cluster) => ({
  resources: cluster.topics.map(({ name }) => ({
    resourceType: TOPIC_RESOURCE,
    resourceName: name,
    ...more,
  })),
});
const retention = topicResources({ configs: [{ name: 'retention.ms', value: '86400000' }] });
const topicNames = ({ topics }: Cluster) => topics.map(({ name }) => name);
const ofTransaction = ({ producer }: Cluster) => ({ transactionalId: 'large', ...producer });
const ofBroker = ({ brokerEpoch }: Cluster) => ({ brokerId: 1, brokerEpoch });
const ofQuorum = ({ clusterId }: Cluster) => ({
  clusterId,
  topics: [{ name: '__cluster_metadata', topicName: '__cluster_metadata', partitions: [{}] }],
});
const joining = (groupId: string) => (cluster: Cluster) => ({
  groupId,
  memberId: 'member',
  memberEpoch: 0,
  instanceId: null,
  rackId: null,
  rebalanceTimeoutMs: 60_000,
  subscribedTopicNames: topicNames(cluster),
  subscribedTopicRegex: null,
  serverAssignor: null,
  topicPartitions: [],
});
const shareState = () => ({ groupId: 'state', stateEpoch: 1, leaderEpoch: 0 });
const short = (...errors: (keyof typeof Errors)[]): ApiCase => ({ hasShortLists: true, errors });

/** By the name of the API; `controller <name>` is for the controller's listener alone. They run in this order. */
export const CASES: Readonly<Record<string, ApiCase>> = {
  Produce: { isOneTurn: true, values: () => ({ timeoutMs: 60_000, records: recordOfNow() }) },
  Fetch: { isOneTurn: true, values: () => ({ maxBytes: 50_000_000, sessionEpoch: 0 }) },
  'controller Fetch': { ...short('INVALID_REQUEST'), values: () => ({ topics: [] }) },
  OffsetCommit: { values: () => ({ groupId: 'offsets' }) },
  OffsetFetch: { values: () => ({ groupId: 'offsets', memberId: null }) },
  JoinGroup: {
    ...short('MEMBER_ID_REQUIRED'),
    values: () => ({ groupId: 'classic', protocolType: 'consumer' }),
  },
  Heartbeat: { errors: ['UNKNOWN_MEMBER_ID'] },
  SyncGroup: {
    values: () => ({ assignments: names('member').map(memberId => ({ memberId })) }),
    errors: ['UNKNOWN_MEMBER_ID'],
  },
  LeaveGroup: {
    values: () => ({ groupId: 'classic', members: names('member').map(memberId => ({ memberId })) }),
    errors: ['UNKNOWN_MEMBER_ID'],
  },
  ListGroups: { ...short(), values: () => ({ statesFilter: [], typesFilter: [] }) },
  SaslHandshake: { errors: ['ILLEGAL_SASL_STATE'] },
  SaslAuthenticate: { errors: ['ILLEGAL_SASL_STATE'] },
  AddPartitionsToTxn: { values: ofTransaction },
  AddOffsetsToTxn: { values: ofTransaction },
  TxnOffsetCommit: { values: ofTransaction },
  DescribeTransactions: {
    values: () => ({ transactionalIds: ['large', ...names('id')] }),
    errors: ['TRANSACTIONAL_ID_NOT_FOUND'],
  },
  ListTransactions: {
    values: () => ({ stateFilters: [], producerIdFilters: times(NAME_COUNT, id => id), durationFilter: -1 }),
  },
  WriteTxnMarkers: { values: () => ({ producerId: 1_000_000, producerEpoch: 0 }) },
  EndTxn: { values: ofTransaction },
  CreateAcls: {
    values: () => ({
      creations: names('User:user').map((principal, index) => ({
        ...{
          resourceType: TOPIC_RESOURCE,
          resourceName: `topic-${index % TOPIC_COUNT}`,
          resourcePatternType: 3,
        },
        ...{ principal, host: '*', operation: 3, permissionType: 3 },
      })),
    }),
  },
  DescribeAcls: {
    values: () => ({
      ...{ resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1 },
      ...{ principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 },
    }),
  },
  DeleteAcls: {
    values: () => ({
      filters: names('User:user').map(principalFilter => ({
        ...{ resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1 },
        ...{ principalFilter, hostFilter: null, operation: 1, permissionType: 1 },
      })),
    }),
  },
  DescribeConfigs: {
    values: cluster => ({
      ...topicResources({ configurationKeys: null })(cluster),
      includeSynonyms: true,
      includeDocumentation: true,
    }),
  },
  AlterConfigs: { values: retention },
  IncrementalAlterConfigs: { values: retention },
  ListConfigResources: { ...short(), values: () => ({ resourceTypes: [] }) },
  AlterReplicaLogDirs: { isOneTurn: true, values: ({ dataDirectory }) => ({ path: dataDirectory }) },
  AlterClientQuotas: {
    values: () => ({
      entries: names('client').map(entityName => ({
        entity: [{ entityType: 'client-id', entityName }],
        ops: [{ key: 'producer_byte_rate', value: 1e9 }],
      })),
    }),
  },
  DescribeClientQuotas: { ...short(), values: () => ({ components: [] }) },
  AlterUserScramCredentials: {
    values: () => ({
      deletions: [],
      upsertions: names('user').map(name => ({
        ...{ name, mechanism: SCRAM_SHA_256, iterations: 4096 },
        ...{ salt: Buffer.alloc(16, 1), saltedPassword: Buffer.alloc(32, 2) },
      })),
    }),
  },
  DescribeUserScramCredentials: { values: () => ({ users: names('user').map(name => ({ name })) }) },
  CreateDelegationToken: short('DELEGATION_TOKEN_REQUEST_NOT_ALLOWED'),
  RenewDelegationToken: { errors: ['DELEGATION_TOKEN_REQUEST_NOT_ALLOWED'] },
  ExpireDelegationToken: { errors: ['DELEGATION_TOKEN_REQUEST_NOT_ALLOWED'] },
  DescribeDelegationToken: short('DELEGATION_TOKEN_REQUEST_NOT_ALLOWED'),
  'controller DescribeCluster': { values: () => ({ endpointType: 2 }) },
  GetTelemetrySubscriptions: { values: () => ({ clientInstanceId: ZERO_UUID }) },
  PushTelemetry: { errors: ['UNKNOWN_SUBSCRIPTION_ID'] },
  ConsumerGroupHeartbeat: { values: joining('consumers') },
  ConsumerGroupDescribe: {
    values: () => ({ groupIds: ['consumers', ...names('group')] }),
    errors: ['GROUP_ID_NOT_FOUND'],
  },
  StreamsGroupHeartbeat: {
    values: cluster => ({
      ...joining('streams')(cluster),
      processId: 'process',
      topology: {
        subtopologies: topicNames(cluster).map(name => ({ subtopologyId: name, sourceTopics: [name] })),
      },
      ...{ activeTasks: [], standbyTasks: [], warmupTasks: [], clientTags: [] },
      ...{ userEndpoint: null, taskOffsets: null, taskEndOffsets: null },
    }),
  },
  StreamsGroupDescribe: {
    values: () => ({ groupIds: ['streams', ...names('group')] }),
    errors: ['GROUP_ID_NOT_FOUND'],
  },
  StreamsGroupTopologyDescriptionUpdate: {
    values: cluster => ({
      groupId: 'streams',
      memberId: 'member',
      topologyDescription: {
        subtopologies: topicNames(cluster).map(name => ({
          subtopologyId: name,
          nodes: [{ name, nodeType: 1, sourceTopics: [name] }],
        })),
      },
    }),
    errors: ['UNSUPPORTED_VERSION'],
  },
  InitializeShareGroupState: { values: shareState },
  ReadShareGroupState: { values: shareState },
  WriteShareGroupState: { values: shareState },
  ReadShareGroupStateSummary: { values: shareState },
  DeleteShareGroupState: { values: shareState },
  AlterShareGroupOffsets: { isOneTurn: true, values: () => ({ groupId: 'reset' }) },
  DescribeShareGroupOffsets: { isOneTurn: true, values: () => ({ groupId: 'reset' }) },
  ShareFetch: {
    isOneTurn: true,
    values: () => ({
      groupId: 'reset',
      memberId: 'member',
      acknowledgementBatches: [],
      maxRecords: 500,
      batchSize: 500,
    }),
  },
  ShareAcknowledge: {
    isOneTurn: true,
    values: () => ({ groupId: 'reset', memberId: 'member', shareSessionEpoch: 1, acknowledgeTypes: [1] }),
    errors: ['INVALID_RECORD_STATE'],
  },
  DeleteShareGroupOffsets: { values: () => ({ groupId: 'reset' }) },
  ShareGroupHeartbeat: { isOneTurn: true, values: joining('shared') },
  ShareGroupDescribe: {
    values: () => ({ groupIds: ['shared', ...names('group')] }),
    errors: ['GROUP_ID_NOT_FOUND'],
  },
  ElectLeaders: { errors: ['ELECTION_NOT_NEEDED'] },
  AlterPartitionReassignments: { values: () => ({ replicas: [1] }) },
  AlterPartition: {
    values: cluster => ({ ...ofBroker(cluster), newIsrWithEpochs: [ofBroker(cluster)] }),
  },
  AssignReplicasToDirs: { values: cluster => ({ ...ofBroker(cluster), id: cluster.directoryId }) },
  AllocateProducerIds: { values: ofBroker },
  BrokerHeartbeat: short('STALE_BROKER_EPOCH'),
  BrokerRegistration: { ...short('INCONSISTENT_CLUSTER_ID'), values: () => ({ clusterId: 'other' }) },
  ControllerRegistration: short('UNSUPPORTED_VERSION'),
  UnregisterController: { errors: ['CONTROLLER_ID_NOT_REGISTERED'] },
  UnregisterBroker: { errors: ['BROKER_ID_NOT_REGISTERED'] },
  DrainNodes: { values: () => ({ nodeIds: times(NAME_COUNT, id => id), isDrained: false }) },
  UpdateFeatures: short('INVALID_UPDATE_VERSION'),
  DescribeQuorum: { ...short(), values: ofQuorum },
  Vote: { ...short('FENCED_LEADER_EPOCH'), values: ofQuorum },
  BeginQuorumEpoch: { ...short('FENCED_LEADER_EPOCH'), values: ofQuorum },
  EndQuorumEpoch: { ...short('FENCED_LEADER_EPOCH'), values: ofQuorum },
  FetchSnapshot: { ...short('FENCED_LEADER_EPOCH'), values: ofQuorum },
  AddRaftVoter: short('INVALID_REQUEST'),
  RemoveRaftVoter: { errors: ['UNSUPPORTED_VERSION'] },
  UpdateRaftVoter: short('FENCED_LEADER_EPOCH'),
  Envelope: { errors: ['PRINCIPAL_DESERIALIZATION_FAILURE'] },
  RestorePartition: {
    ...short('INVALID_TOPIC_EXCEPTION'),
    values: ({ topics }) => ({ topic: topics[0]!.name, partition: 0 }),
  },
  RemoveKeptFiles: {},
  FindKey: {
    values: ({ topics }) => ({
      topic: topics[0]!.name,
      keys: [{ bytes: Buffer.from('key') }],
      read: topics.map(({ name }) => ({ id: name, position: 1 })),
      closedPartitions: topics.map((_, index) => index),
    }),
  },
  ReadReplica: { values: ({ topics }) => ({ topicId: topics[0]!.topicId, partition: 0, offset: 0 }) },
  OffsetDelete: { values: () => ({ groupId: 'offsets' }) },
  DeleteRecords: { values: () => ({ offset: 1, timeoutMs: 60_000 }) },
  DeleteGroups: {},
  CreatePartitions: { values: () => ({ count: PARTITION_COUNT + 1, assignments: null, timeoutMs: 60_000 }) },
  DeleteTopics: {
    values: ({ topics }) => ({ topics: topics.map(({ topicId }) => ({ topicId })), timeoutMs: 60_000 }),
  },
};
