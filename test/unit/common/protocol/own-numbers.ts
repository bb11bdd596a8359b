/*
 * The numbers that Odradek has taken in Apache Kafka's protocol. `own-numbers.test.ts` holds the lists against the
 * sources. Nodes of different releases talk to each other, so a released number never changes and is never reused.
 */

/** Our tagged fields in Apache Kafka's messages and records. Each struct numbers its tags by itself. */
export const OWN_TAGS: Readonly<Record<string, number>> = {
  'AlterPartitionReassignmentsRequest.leavingBroker': 30_000,
  'AlterPartitionReassignmentsRequest.leavingMs': 30_001,
  'AlterPartitionReassignmentsRequest.topics.partitions.plannedFrom': 30_000,
  'AlterShareGroupOffsetsRequest.restoreMark': 30_000,
  'AssignReplicasToDirsRequest.foundLogs': 10_030,
  'BrokerHeartbeatRequest.freePercent': 10_021,
  'BrokerHeartbeatRequest.health': 10_020,
  'BrokerHeartbeatRequest.logEnds': 10_022,
  'BrokerHeartbeatRequest.metadataLimitBytes': 10_023,
  'BrokerHeartbeatResponse.advice': 10_020,
  'BrokerHeartbeatResponse.wantedLogs': 10_022,
  'BrokerRegistrationRequest.intactLogs': 10_030,
  'DefaultPrincipalData.groups': 10_000,
  'DefaultPrincipalData.neededKey': 10_001,
  'DescribeClusterRequest.withMachines': 30_000,
  'DescribeClusterResponse.brokers.machine': 30_000,
  'DescribeLogDirsRequest.withDevice': 30_003,
  'DescribeLogDirsRequest.withDirectories': 30_001,
  'DescribeLogDirsRequest.withHolds': 30_000,
  'DescribeLogDirsRequest.withKept': 30_002,
  'DescribeLogDirsRequest.withUnusedDirectories': 30_010,
  'DescribeLogDirsResponse.directories': 30_001,
  'DescribeLogDirsResponse.holdReasons': 30_000,
  'DescribeLogDirsResponse.results.device': 30_001,
  'DescribeLogDirsResponse.results.kept': 30_000,
  'DescribeLogDirsResponse.results.topics.partitions.holds': 30_000,
  'DescribeLogDirsResponse.unusedDirectories': 30_010,
  'FetchRequest.ignoresDelay': 30_000,
  'FetchRequest.incarnationId': 30_003,
  'FetchResponse.responses.partitions.cleanOffset': 30_004,
  'FetchResponse.responses.partitions.lastWrite': 30_003,
  'FetchResponse.responses.partitions.removals': 30_000,
  'ListOffsetsRequest.ignoresDelay': 30_000,
  'ListPartitionReassignmentsResponse.drainedBrokers': 30_002,
  'ListPartitionReassignmentsResponse.leavingBrokers': 30_000,
  'ListPartitionReassignmentsResponse.stoppingBrokers': 30_001,
  'OffsetCommitRequest.restoreMark': 30_000,
  'OffsetCommitRequest.topics.partitions.replacedOffset': 30_000,
  'RequestHeader.stamp': 30_000,
  'ShareSnapshotValue.progressTimestamp': 10_050,
  'TransactionLogValue.lastProducerEpoch': 10_040,
};

/** The tags that earlier releases send or read, and that no field has now, by their struct. */
export const RETIRED_TAGS: Readonly<Record<string, readonly number[]>> = {
  BrokerRegistrationRequest: [10_031],
  FetchRequest: [30_001, 30_002],
  'FetchRequest.topics.partitions': [30_001, 30_002],
  FetchResponse: [30_000],
  'FetchResponse.responses.partitions': [30_001, 30_002],
  'FetchResponse.responses.partitions.removals': [0, 1],
  'ListOffsetsResponse.topics.partitions': [30_000, 30_001],
};

/** The keys of the APIs that only Odradek has. */
export const OWN_APIS: Readonly<Record<string, number>> = {
  DescribeCauses: 30_000,
  DescribeTier: 30_001,
  DescribeHealing: 30_002,
  RestorePartition: 30_003,
  RemoveKeptFiles: 30_004,
  DescribeHealth: 30_005,
  ReadReplica: 30_006,
  AlterMirror: 30_007,
  DescribeMirrors: 30_008,
  CheckMirror: 30_009,
  UpdateMirror: 30_010,
  CommitMirrorOffsets: 30_011,
  DrainNodes: 30_012,
  ClaimVoter: 30_013,
  FindKey: 30_014,
  DescribeTraffic: 30_015,
  DescribeTopicUsage: 30_016,
};
