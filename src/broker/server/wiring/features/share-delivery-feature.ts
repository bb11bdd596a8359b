import type { UnifiedLog } from '../../../log/unified-log.ts';
import { ConfigResourceType } from '../../../metadata/config-resource.ts';
import { FeatureName } from '../../../metadata/features.ts';
import { InternalTopic } from '../../../metadata/topic-name.ts';
import { DeadLetterQueue } from '../../../share-delivery/dead-letter-queue.ts';
import { DeadLetterHolds } from '../../../share-delivery/dead-letter-holds.ts';
import { type ShareDeliveryConfig, shareDeliveryConfig } from '../../../share-delivery/delivery-config.ts';
import { SharePartitionManager } from '../../../share-delivery/share-partition-manager.ts';
import { DeadLetterChannel } from '../../../share-delivery/dead-letter-channel.ts';
import { ReplicaShareLogs } from '../../../share-delivery/replica-share-logs.ts';
import type { BrokerServices } from '../../services/broker-services.ts';
import type { BrokerFeature } from './broker-feature.ts';
import type { BrokerContext, LoadedBroker } from '../broker-context.ts';

/** The first level of `share.version` with the state ARCHIVING (KIP-1191). */
const ARCHIVING_SINCE = 2;

/** The delivery of records to share groups, with their dead letters. */
export class ShareDeliveryFeature implements BrokerFeature {
  partitions: SharePartitionManager | undefined;
  private readonly context: BrokerContext;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  attach({ services }: LoadedBroker): void {
    this.partitions = createPartitions(this.context, services);
  }

  close(): void {
    this.partitions?.shutdown();
  }
}

function createPartitions(context: BrokerContext, services: BrokerServices): SharePartitionManager {
  const { runtime, dynamicConfig, metadata } = context;
  const { logManager, replicaManager, controllerChannel, shareStatePersister: persister } = services;
  const logger = context.logger.child('share');
  const channel = context.openLeaderChannel('dead-letters');
  const secret = runtime.random.bytes(8);
  const config = groupConfigs(context);
  const groups = (): string[] => {
    const { configs, topics } = metadata();
    if (topics.topic(InternalTopic.SHARE_GROUP_STATE) === undefined) return [];
    const configured = Array.from(configs.ofType(ConfigResourceType.GROUP), ({ resource }) => resource.name);
    return configured.filter(groupId => {
      const { deadLetterTopic, usesDefaultTopic } = config(groupId);
      return deadLetterTopic !== '' && !usesDefaultTopic;
    });
  };
  const onCleared = (log: UnifiedLog): void => void logManager.cleanupLog(log);
  logManager.holds.push(new DeadLetterHolds({ runtime, logger, persister, groups, onCleared }));
  const topics = new DeadLetterChannel({ ...context, channel, replicaManager, controllerChannel });
  return new SharePartitionManager({
    runtime,
    logger,
    persister,
    logs: new ReplicaShareLogs(replicaManager),
    deadLetters: new DeadLetterQueue(runtime, logger, topics),
    config,
    maxSessions: () => dynamicConfig.current.int('group.share.max.share.sessions'),
    keySecret: [secret.readInt32BE(0), secret.readInt32BE(4)],
  });
}

/** Returns a function for a group's configuration. Results are cached until a configuration or a feature changes. */
function groupConfigs({ dynamicConfig, metadata }: BrokerContext): (groupId: string) => ShareDeliveryConfig {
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
      const storesArchiving = features.level(FeatureName.SHARE_VERSION) >= ARCHIVING_SINCE;
      config = shareDeliveryConfig(
        current,
        configs.values(ConfigResourceType.GROUP, groupId),
        storesArchiving,
      );
      known.set(groupId, config);
    }
    return config;
  };
}
