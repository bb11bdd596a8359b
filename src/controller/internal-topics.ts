import type { KafkaConfig } from '../config/kafka-config.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import type { CreatableTopic } from './topic-control-manager.ts';

/** The key that sets the replication factor of each internal topic. */
const REPLICATION_FACTOR_KEYS: ReadonlyMap<string, string> = new Map([
  [InternalTopic.CONSUMER_OFFSETS, 'offsets.topic.replication.factor'],
  [InternalTopic.TRANSACTION_STATE, 'transaction.state.log.replication.factor'],
  [InternalTopic.SHARE_GROUP_STATE, 'share.coordinator.state.topic.replication.factor'],
]);

/** The key that sets `min.insync.replicas` of the internal topics that have their own. */
export const MIN_ISR_KEYS: ReadonlyMap<string, string> = new Map([
  [InternalTopic.TRANSACTION_STATE, 'transaction.state.log.min.isr'],
  [InternalTopic.SHARE_GROUP_STATE, 'share.coordinator.state.topic.min.isr'],
]);

/** Internal topics grow this long after a broker has joined, ms: more brokers usually follow when a cluster starts. */
export const GROWTH_DELAY_MS = 5_000;

/** How many replicas an internal topic gets, and why. */
export interface InternalReplicationFactor {
  readonly key: string;
  readonly factor: number;
  /** Whether the configuration sets the key. If not, the factor follows the number of brokers up to the default. */
  readonly isSet: boolean;
}

/** `undefined` for a topic that is not internal. `brokerCount`: the brokers that are registered. */
export function internalReplicationFactor(
  name: string,
  config: KafkaConfig,
  brokerCount: number,
): InternalReplicationFactor | undefined {
  const key = REPLICATION_FACTOR_KEYS.get(name);
  if (key === undefined) return undefined;
  const configured = config.int(key);
  if (config.isSet(key)) return { key, factor: configured, isSet: true };
  return { key, factor: Math.max(1, Math.min(configured, brokerCount)), isSet: false };
}

/**
 * The settings of an internal topic in a cluster with `brokerCount` brokers; `undefined` for any other topic.
 * `min.insync.replicas` needs no adjustment: a partition caps it at its replica count.
 */
export function internalTopic(
  name: string,
  config: KafkaConfig,
  brokerCount: number,
): CreatableTopic | undefined {
  const replication = internalReplicationFactor(name, config, brokerCount);
  if (replication === undefined) return undefined;
  const { factor } = replication;
  switch (name) {
    case InternalTopic.CONSUMER_OFFSETS:
      return topic(name, config.int('offsets.topic.num.partitions'), factor, {
        'compression.type': 'producer',
        'cleanup.policy': 'compact',
        'segment.bytes': String(config.int('offsets.topic.segment.bytes')),
      });
    case InternalTopic.TRANSACTION_STATE:
      return topic(name, config.int('transaction.state.log.num.partitions'), factor, {
        'unclean.leader.election.enable': 'false',
        'compression.type': 'uncompressed',
        'cleanup.policy': 'compact',
        'min.insync.replicas': String(config.int('transaction.state.log.min.isr')),
        'segment.bytes': String(config.int('transaction.state.log.segment.bytes')),
      });
    case InternalTopic.SHARE_GROUP_STATE:
      return topic(name, config.int('share.coordinator.state.topic.num.partitions'), factor, {
        'cleanup.policy': 'delete',
        'compression.type': 'producer',
        'segment.bytes': String(config.int('share.coordinator.state.topic.segment.bytes')),
        'min.insync.replicas': String(config.int('share.coordinator.state.topic.min.isr')),
        'retention.ms': '-1',
      });
    default:
      return undefined;
  }
}

function topic(
  name: string,
  numPartitions: number,
  replicationFactor: number,
  configs: Readonly<Record<string, string>>,
): CreatableTopic {
  const entries = Object.entries(configs).map(([key, value]) => ({ name: key, value }));
  return { name, numPartitions, replicationFactor, assignments: [], configs: entries };
}
