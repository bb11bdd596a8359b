import type { Logger } from '../../../common/base/logger.ts';
import type { DynamicBrokerConfig } from '../../../common/config/dynamic/dynamic-broker-config.ts';
import { isTieredTopic, unreadableTopicKeys } from '../../../common/config/topic/topic-config.ts';
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts';
import type { GrownTopic } from '../../coordinator/group/classic/topic-arrivals.ts';
import type { ShareCoordinator } from '../../coordinator/share-coordinator.ts';
import type { TransactionCoordinator } from '../../coordinator/transaction-coordinator.ts';
import type { LogManager } from '../../log/directories/log-manager.ts';
import { WHOLE_LOG } from '../../log/state/holds.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataDelta } from '../../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { MetadataPublisher } from '../../metadata/loader/metadata-publisher.ts';
import { isRetentionPaused } from '../../metadata/retention-pause.ts';
import { InternalTopic, isInternalTopic } from '../../metadata/topic-name.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import type { TopicsDelta } from '../../metadata/image/topics-delta.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import { applyDynamicConfig } from './apply-dynamic-config.ts';

export interface BrokerMetadataTargets {
  readonly nodeId: number;
  readonly logManager: LogManager;
  readonly replicaManager: ReplicaManager;
  readonly groupCoordinator: GroupCoordinator;
  readonly transactionCoordinator: TransactionCoordinator;
  readonly shareCoordinator: ShareCoordinator;
}

/**
 * Applies new metadata to this broker: its configuration and that of its logs, then the replicas that it hosts, then
 * the partitions for which it is a coordinator. Each step needs the previous one.
 */
export class BrokerMetadataPublisher implements MetadataPublisher {
  readonly name = 'broker-metadata';
  private readonly logger: Logger;
  private readonly dynamicConfig: DynamicBrokerConfig;
  private readonly targets: BrokerMetadataTargets;
  private isFirst = true;
  private wasRetentionPaused = false;

  constructor(logger: Logger, dynamicConfig: DynamicBrokerConfig, targets: BrokerMetadataTargets) {
    this.logger = logger;
    this.dynamicConfig = dynamicConfig;
    this.targets = targets;
    targets.replicaManager.onOpenedLate = partition => this.onOpenedLate(partition);
  }

  onMetadataUpdate(delta: MetadataDelta, image: MetadataImage): void {
    if (this.isFirst) this.setStrayLogsAside(image);
    // The logs were loaded with an earlier image.
    const { isFirst } = this;
    this.isFirst = false;
    if (isFirst) this.updateAllConfigs(image);
    else this.updateConfigs(delta, image);
    const switched = this.checkTopicConfigs(delta, image);
    if (delta.topics !== undefined) {
      this.updateReplicas(delta.topics, image);
      this.updateCoordinators(delta.topics, image);
      if (!isFirst) this.tellOfGrownTopics(delta.topics, image);
    }
    if (switched.length > 0 && !isFirst) this.targets.replicaManager.applyTopics(switched, []);
    if (delta.cluster !== undefined) this.targets.replicaManager.onBrokersChanged();
  }

  /** Ends all roles for good. The logs stay as they are, because no later change of their configuration arrives. */
  resignAll(): void {
    const { logManager, replicaManager } = this.targets;
    logManager.holds.push({
      stops: ['retention', 'deletedSegments', 'files', 'localCopies', 'compaction', 'tombstones'],
      reason: 'This process is no longer registered as a broker. Its log says what to do.',
      from: () => WHOLE_LOG,
    });
    const { coordinators } = this;
    for (const { topic, partition } of replicaManager.closeAll())
      coordinators.get(topic)?.onResignation(partition);
  }

  /**
   * Turns the logs that the metadata does not assign to this broker into stray replicas. `KeptFiles` deletes those of
   * deleted topics at once.
   */
  private setStrayLogsAside({ topics }: MetadataImage): void {
    const { logManager, nodeId } = this.targets;
    logManager.setDuplicatesAside(name => topics.topic(name)?.id);
    for (const log of [...logManager.allLogs, ...logManager.futures.all]) {
      const { topicPartition, topicId, isFuture } = log;
      const { hasLostTopicId } = log.completeness;
      const topic = topics.topic(topicPartition.topic);
      const isSame = topic !== undefined && (topicId === undefined ? !hasLostTopicId : topicId === topic.id);
      const partition = topic?.partitions[topicPartition.partition];
      if (isSame && partition?.replicas.includes(nodeId) === true) continue;
      // Every removal of a replica begins a leader epoch. Without one, the metadata is older than the log.
      const isMoved = isSame && partition !== undefined && partition.leaderEpoch > (log.latestEpoch ?? -1);
      // A power failure loses the topic id only before the first fsync of the records.
      const isUnsynced = hasLostTopicId && partition !== undefined && partition.replicas.length > 1;
      // A held log without a topic id is never deleted, and an empty log has no records to protect.
      const isVoid = topicId === undefined && log.logEndOffset === 0;
      const mark = isMoved ? 'spare' : isUnsynced || isVoid ? 'aside' : 'held';
      const stray = isFuture && isMoved ? undefined : mark;
      logManager.asyncDelete(topicPartition, { stray, isFuture, isTopicDeleted: !isSame });
    }
    logManager.forgetDeletions();
  }

  private updateConfigs({ configs }: MetadataDelta, image: MetadataImage): void {
    if (configs === undefined) return;
    const isBrokerChanged =
      configs.changed(ConfigResourceType.BROKER, '') !== undefined ||
      configs.changed(ConfigResourceType.BROKER, String(this.targets.nodeId)) !== undefined;
    if (isBrokerChanged) {
      this.updateAllConfigs(image);
      return;
    }
    for (const { resource } of configs.changes.values()) {
      const { type, name } = resource;
      const isTopic = type === ConfigResourceType.TOPIC && image.topics.topic(name) !== undefined;
      const config = this.dynamicConfig.logConfig(image.configs.topic(name));
      if (isTopic) this.targets.logManager.updateTopicConfig(name, config);
    }
  }

  /**
   * Warns of changed topic configurations that this broker cannot apply. Returns the topics whose tiered storage was
   * switched on or off: their replicas have to be closed or opened.
   */
  private checkTopicConfigs(delta: MetadataDelta, image: MetadataImage): TopicImage[] {
    const switched: TopicImage[] = [];
    for (const { resource } of delta.configs?.changes.values() ?? []) {
      const topic =
        resource.type === ConfigResourceType.TOPIC ? image.topics.topic(resource.name) : undefined;
      if (topic === undefined) continue;
      const own = image.configs.topic(topic.name);
      for (const [key, reason] of unreadableTopicKeys(this.dynamicConfig.current, own)) {
        // An inherited value gets one warning for all topics.
        if (!own.has(key)) continue;
        const held = key === 'delivery.delay.ms' ? ', and its records wait,' : '';
        this.logger.warn(
          `a configuration value cannot be read: the topic is neither expired nor compacted${held} until the value ` +
            "is set again with 'odradek config set topic'",
          { topic: topic.name, key, reason },
        );
      }
      if (isTieredTopic(own) === isTieredTopic(delta.image.configs.topic(topic.name))) continue;
      switched.push(topic);
      if (!isTieredTopic(own) || this.targets.logManager.hasTier) continue;
      this.logger.warn(
        'a topic has remote.storage.enable=true, and this broker has no tiered storage: it does not lead or follow the ' +
          'topic, and leaves its logs unchanged. Keep the value, give the broker remote.log.storage.system.enable=true ' +
          'and the store of the other brokers, and start it again',
        { topic: topic.name },
      );
    }
    return switched;
  }

  /** Updates the broker's configuration, which includes the defaults for all topics. */
  private updateAllConfigs(image: MetadataImage): void {
    const { nodeId, logManager } = this.targets;
    applyDynamicConfig(this.logger, this.dynamicConfig, nodeId, image);
    logManager.updateAllConfigs();
    this.reportRetentionPause(isRetentionPaused(image));
  }

  private reportRetentionPause(isPaused: boolean): void {
    if (isPaused === this.wasRetentionPaused) return;
    this.wasRetentionPaused = isPaused;
    if (!isPaused) this.logger.info('retention goes on');
    else {
      this.logger.warn(
        "retention is paused: no records or group offsets expire, and the disks fill, until 'odradek cluster resume-retention'",
      );
    }
  }

  private updateReplicas(delta: TopicsDelta, image: MetadataImage): void {
    const changed: TopicImage[] = [];
    for (const id of delta.changedTopics.keys()) {
      const topic = image.topics.topicById(id);
      if (topic !== undefined) changed.push(topic);
    }
    this.targets.replicaManager.applyTopics(changed, delta.deletedTopics.values());
  }

  /** Tells the group coordinator about new topics and new partitions, for consumers that wait for them. */
  private tellOfGrownTopics(delta: TopicsDelta, image: MetadataImage): void {
    const grown: GrownTopic[] = [];
    for (const id of delta.changedTopics.keys()) {
      const topic = image.topics.topicById(id);
      if (topic === undefined || isInternalTopic(topic.name)) continue;
      const before = delta.image.topicById(id)?.partitions.length ?? 0;
      const partitions = topic.partitions.length;
      if (partitions > before) grown.push({ name: topic.name, partitions, isNew: before === 0 });
    }
    if (grown.length > 0) this.targets.groupCoordinator.onTopicsGrown(grown, image.highestOffset);
  }

  /** A coordinator could not load a partition that had no log at its election. */
  private onOpenedLate({ topicPartition: { topic, partition }, isLeader, leaderEpoch }: Partition): void {
    const coordinator = isLeader ? this.coordinators.get(topic) : undefined;
    coordinator?.onResignation(partition, leaderEpoch);
    void coordinator?.onElection(partition, leaderEpoch);
  }

  /** The coordinators by the name of their topic. */
  private get coordinators() {
    const { groupCoordinator, transactionCoordinator, shareCoordinator } = this.targets;
    return new Map<string, GroupCoordinator | TransactionCoordinator | ShareCoordinator>([
      [InternalTopic.CONSUMER_OFFSETS, groupCoordinator],
      [InternalTopic.TRANSACTION_STATE, transactionCoordinator],
      [InternalTopic.SHARE_GROUP_STATE, shareCoordinator],
    ]);
  }

  private updateCoordinators(delta: TopicsDelta, image: MetadataImage): void {
    const { groupCoordinator, shareCoordinator, nodeId } = this.targets;
    const { coordinators } = this;
    const { electedLeaders, followers, deletes } = delta.localChanges(nodeId);
    for (const { topic, topicId, partitionId, partition } of electedLeaders) {
      const coordinator = coordinators.get(topic);
      if (coordinator === undefined) continue;
      const { leaderEpoch } = partition;
      // One delta can contain several elections. Another leader may have written to the partition in between, so the
      // state in memory is only valid if the epoch has increased by one (G5).
      const old = delta.image.partitionById(topicId, partitionId);
      const goesOn = old?.leader === nodeId && old.leaderEpoch + 1 === leaderEpoch;
      if (!goesOn) coordinator.onResignation(partitionId, leaderEpoch);
      void coordinator.onElection(partitionId, leaderEpoch);
    }
    for (const { topic, partitionId, partition } of followers) {
      coordinators.get(topic)?.onResignation(partitionId, partition.leaderEpoch);
    }
    for (const { topic, partitionId } of deletes) {
      coordinators.get(topic)?.onResignation(partitionId);
    }
    const gone = [...delta.deletedTopics.values()].filter(
      topic => image.topics.topicById(topic.id) === undefined,
    );
    if (gone.length === 0) return;
    groupCoordinator.onTopicsDeleted(gone.map(({ id, name }) => ({ topicId: id, name })));
    shareCoordinator.onTopicsDeleted();
  }
}
