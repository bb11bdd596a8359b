import type { BrokerKeyName } from '../../../common/config/keys/broker-keys.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { TopicKey } from '../../../common/config/keys/topic-keys.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { CreatableTopic } from './topic-control-manager.ts';

/** The key that sets the replication factor of each internal topic. */
export const REPLICATION_FACTOR_KEYS: ReadonlyMap<string, BrokerKeyName<'INT' | 'SHORT'>> = new Map([
  [InternalTopic.CONSUMER_OFFSETS, 'offsets.topic.replication.factor'],
  [InternalTopic.TRANSACTION_STATE, 'transaction.state.log.replication.factor'],
  [InternalTopic.SHARE_GROUP_STATE, 'share.coordinator.state.topic.replication.factor'],
]);

/** The key that sets `min.insync.replicas` of the internal topics that have their own. */
export const MIN_ISR_KEYS: ReadonlyMap<string, BrokerKeyName<'INT' | 'SHORT'>> = new Map([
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
  const isCatalog = name === InternalTopic.REMOTE_LOG_METADATA;
  const brokerKey = REPLICATION_FACTOR_KEYS.get(name);
  const key = isCatalog ? catalogKey(config, 'replication.factor') : brokerKey;
  if (key === undefined) return undefined;
  const configured = brokerKey ? config.int(brokerKey) : countOf(config.unchecked.text(key) ?? '3');
  if (config.unchecked.isSet(key)) return { key, factor: configured, isSet: true };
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
  const catalogText = (ending: string): string | null => config.unchecked.text(catalogKey(config, ending));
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
    case InternalTopic.REMOTE_LOG_METADATA:
      return topic(name, countOf(catalogText('num.partitions') ?? '50'), factor, {
        'cleanup.policy': 'delete',
        'retention.ms': catalogText('retention.ms') ?? '-1',
        'min.insync.replicas': catalogText('min.isr') ?? '2',
        'remote.storage.enable': 'false',
        // The last three are not Apache Kafka's. Local segments are deleted on the word of a record, so no power cut,
        // election or limit for all topics may take that record back.
        'flush.messages': '1',
        'unclean.leader.election.enable': 'false',
        'retention.bytes': '-1',
      });
    default:
      return undefined;
  }
}

/** The name of a key of Apache Kafka's TopicBasedRemoteLogMetadataManager. */
function catalogKey(config: KafkaConfig, ending: string): string {
  return `${config.string('remote.log.metadata.manager.impl.prefix')}remote.log.metadata.topic.${ending}`;
}

/** Returns 0 for text that is no count. The controller refuses 0, and names the setting. */
function countOf(text: string): number {
  return /^\d{1,4}$/.test(text.trim()) ? Number(text) : 0;
}

function topic(
  name: string,
  numPartitions: number,
  replicationFactor: number,
  configs: Partial<Record<TopicKey['name'], string>>,
): CreatableTopic {
  const entries = Object.entries(configs).map(([key, value]) => ({ name: key, value }));
  return { name, numPartitions, replicationFactor, assignments: [], configs: entries };
}
