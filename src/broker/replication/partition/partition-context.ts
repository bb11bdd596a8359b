import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import type { ClusterImage } from '../../metadata/image/cluster-image.ts';
import type { HealthAdvice } from '../../../common/protocol/broker-health.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { AlterPartitionManager } from './alter-partition-manager.ts';

/** A partition whose ISR may change. */
export interface IsrOwner {
  checkIsr(): void;
}

/** The state and services that all partitions of a broker share. */
export interface PartitionContext {
  readonly localId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly alterPartitions: AlterPartitionManager;
  /** The brokers as the latest metadata has them. */
  cluster(): ClusterImage;
  /** Whether the cluster has or had a mirror, so that producers may come with the ids of another cluster. */
  mayShareProducerIds(): boolean;
  localBrokerEpoch(): BrokerEpoch;
  /** `replica.lag.time.max.ms` */
  replicaLagTimeMaxMs(): number;
  /** `healing.resync.wait.ms`, or 0 if `healing.resync.enable` is false. */
  resyncWaitMs(): number;
  /** The controller's latest advice; null if it hands no partitions over. */
  advice(): HealthAdvice | null;
  /** The log of the partition has stopped after a violated invariant. */
  onBroken(topicPartition: TopicPartition, error: Error): void;
  /** Schedules another ISR check for the partition. */
  checkIsrLater(partition: IsrOwner): void;
}
