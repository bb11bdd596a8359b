import type { Logger } from '../../../common/base/logger.ts';
import type { DynamicBrokerConfig } from '../../../common/config/dynamic/dynamic-broker-config.ts';
import type { ShareStatePersister } from '../../coordinator/share-state/share-state-persister.ts';
import type { LogManager } from '../../log/directories/log-manager.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import { FeatureName } from '../../metadata/features.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { DeadLetterQueue } from '../../share-delivery/dead-letter-queue.ts';
import { DeadLetterHolds } from '../../share-delivery/dead-letter-holds.ts';
import { type ShareDeliveryConfig, shareDeliveryConfig } from '../../share-delivery/delivery-config.ts';
import { SharePartitionManager } from '../../share-delivery/share-partition-manager.ts';
import type { BrokerToControllerChannel } from '../broker/broker-to-controller-channel.ts';
import type { LeaderChannel } from '../broker/leader-channel.ts';
import { DeadLetterChannel } from './dead-letter-channel.ts';
import { ReplicaShareLogs } from './replica-share-logs.ts';

/** The first level of `share.version` with dead-letter topics (KIP-1191). */
const DEAD_LETTERS_SINCE = 2;

export interface SharePartitionsOptions {
  readonly dynamicConfig: DynamicBrokerConfig;
  readonly metadata: () => MetadataImage;
  readonly replicaManager: ReplicaManager;
  readonly retentionHolds: LogManager['retentionHolds'];
  readonly persister: ShareStatePersister;
  readonly controllerChannel: BrokerToControllerChannel;
  /** The channel for dead letters. It is closed with the partitions. */
  readonly channel: LeaderChannel;
}

/** Creates the part of a broker that delivers records to share groups. */
export function createSharePartitions(
  runtime: Runtime,
  parentLogger: Logger,
  options: SharePartitionsOptions,
): SharePartitionManager {
  const logger = parentLogger.child('share');
  const { dynamicConfig, metadata, replicaManager, persister, channel } = options;
  const secret = runtime.random.bytes(8);
  const config = groupConfigs(dynamicConfig, metadata);
  const groups = (): string[] => {
    const { configs, topics } = metadata();
    if (topics.topic(InternalTopic.SHARE_GROUP_STATE) === undefined) return [];
    const configured = Array.from(configs.ofType(ConfigResourceType.GROUP), ({ resource }) => resource.name);
    return configured.filter(groupId => config(groupId).deadLetterTopic !== '');
  };
  const holds = new DeadLetterHolds({ runtime, logger, persister, groups });
  options.retentionHolds.firstHeld = (log, upTo) => holds.firstHeld(log, upTo);
  return new SharePartitionManager({
    runtime,
    logger,
    persister,
    logs: new ReplicaShareLogs(replicaManager),
    deadLetters: new DeadLetterQueue(
      runtime,
      logger,
      new DeadLetterChannel({
        channel,
        config: () => dynamicConfig.current,
        metadata,
        topicConfig: topic => dynamicConfig.logConfig(metadata().configs.topic(topic)),
        replicaManager,
        controllerChannel: options.controllerChannel,
      }),
    ),
    config,
    maxSessions: () => dynamicConfig.current.int('group.share.max.share.sessions'),
    keySecret: [secret.readInt32BE(0), secret.readInt32BE(4)],
  });
}

/** Returns a function for a group's configuration. Results are cached until a configuration or a feature changes. */
function groupConfigs(
  dynamicConfig: DynamicBrokerConfig,
  metadata: () => MetadataImage,
): (groupId: string) => ShareDeliveryConfig {
  let basis: readonly unknown[] = [];
  let known = new Map<string, ShareDeliveryConfig>();
  return groupId => {
    const { configs, features } = metadata();
    const { current } = dynamicConfig;
    if (basis[0] !== configs || basis[1] !== features || basis[2] !== current) {
      basis = [configs, features, current];
      known = new Map();
    }
    let config = known.get(groupId);
    if (config === undefined) {
      const hasDeadLetters = features.level(FeatureName.SHARE_VERSION) >= DEAD_LETTERS_SINCE;
      config = shareDeliveryConfig(
        current,
        configs.values(ConfigResourceType.GROUP, groupId),
        hasDeadLetters,
      );
      known.set(groupId, config);
    }
    return config;
  };
}
