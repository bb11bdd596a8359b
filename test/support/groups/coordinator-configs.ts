import type { GroupCoordinatorConfig } from '../../../src/broker/coordinator/group/common/group-coordinator-config.ts';
import type { ConsumerGroupConfig } from '../../../src/broker/coordinator/group/consumer/consumer-group-config.ts';
import type { ModernGroupConfig } from '../../../src/broker/coordinator/group/modern/modern-group-config.ts';
import type { ShareGroupConfig } from '../../../src/broker/coordinator/group/share/share-group-config.ts';
import type { StreamsGroupConfig } from '../../../src/broker/coordinator/group/streams/streams-group-config.ts';
import type { ShareCoordinatorConfig } from '../../../src/broker/coordinator/share-state/share-coordinator-config.ts';
import type { TransactionCoordinatorConfig } from '../../../src/broker/coordinator/transaction/transaction-coordinator-config.ts';

const INT_MAX = 0x7fff_ffff;

/** Kafka's defaults, which are the same for consumer, share and streams groups. */
const DEFAULT_GROUP_TIMINGS: Omit<ModernGroupConfig, 'maxSize'> = {
  sessionTimeoutMs: { value: 45_000, min: 45_000, max: 60_000 },
  heartbeatIntervalMs: { value: 5_000, min: 5_000, max: 15_000 },
  assignmentIntervalMs: { value: 1_000, min: 0, max: 15_000 },
};

/** The defaults. */
export const DEFAULT_GROUP_COORDINATOR_CONFIG: GroupCoordinatorConfig = {
  offsetsTopicPartitions: 50,
  offsetsTopicCompression: 0,
  offsetMetadataMaxBytes: 4096,
  offsetsRetentionMs: 7 * 24 * 60 * 60 * 1000,
  keepsOverdueOffsets: true,
  offsetsRetentionCheckIntervalMs: 10 * 60 * 1000,
  offsetCommitTimeoutMs: 5000,
  appendLingerMs: -1,
  initialRebalanceDelayMs: 3000,
  minSessionTimeoutMs: 6000,
  maxSessionTimeoutMs: 30 * 60 * 1000,
  groupMaxSize: 0x7fff_ffff,
  newMemberJoinTimeoutMs: 5 * 60 * 1000,
};

/** Kafka's defaults. */
export const DEFAULT_CONSUMER_GROUP_CONFIG: ConsumerGroupConfig = {
  assignors: ['uniform', 'range'],
  migrationPolicy: 'bidirectional',
  maxSize: INT_MAX,
  ...DEFAULT_GROUP_TIMINGS,
  patternRefreshIntervalMs: 600_000,
};

/** Kafka's defaults. */
export const DEFAULT_SHARE_GROUP_CONFIG: ShareGroupConfig = {
  maxSize: 200,
  ...DEFAULT_GROUP_TIMINGS,
  initializeRetryIntervalMs: 30_000,
};

/** Kafka's defaults. */
export const DEFAULT_STREAMS_GROUP_CONFIG: StreamsGroupConfig = {
  maxSize: INT_MAX,
  ...DEFAULT_GROUP_TIMINGS,
  initialRebalanceDelayMs: { value: 3_000, min: 0, max: INT_MAX },
  standbyReplicas: { value: 0, min: 0, max: 2 },
  warmupReplicas: { value: 0, min: 0, max: 20 },
  acceptableRecoveryLag: { value: 10_000, min: 0, max: INT_MAX },
  taskOffsetIntervalMs: { value: 60_000, min: 15_000, max: INT_MAX },
  rackAwareTags: [],
  keepsDescriptions: false,
};

/** Kafka's defaults. */
export const DEFAULT_SHARE_COORDINATOR_CONFIG: ShareCoordinatorConfig = {
  topicPartitions: 50,
  topicCompression: 0,
  updatesPerSnapshot: 500,
  pruneIntervalMs: 5 * 60 * 1000,
  coldSnapshotIntervalMs: 5 * 60 * 1000,
  writeTimeoutMs: 5000,
  appendLingerMs: -1,
};

/** Kafka's defaults. */
export const DEFAULT_TRANSACTION_COORDINATOR_CONFIG: TransactionCoordinatorConfig = {
  topicPartitions: 50,
  maxTimeoutMs: 15 * 60 * 1000,
  idExpirationMs: 7 * 24 * 60 * 60 * 1000,
  abortTimedOutIntervalMs: 10_000,
  removeExpiredIntervalMs: 60 * 60 * 1000,
  twoPhaseCommitEnabled: false,
  writeTimeoutMs: 30_000,
};
