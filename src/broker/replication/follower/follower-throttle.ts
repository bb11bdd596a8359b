import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import type { ConfigurationsImage } from '../../metadata/image/configurations-image.ts';
import { isIncoming } from '../../metadata/replacement-marks.ts';
import type { Partition } from '../partition/partition.ts';
import { isThrottledReplica, type ReplicationQuota } from '../replication-quota.ts';

export interface FollowerQuotas {
  /** For the replicas in `follower.replication.throttled.replicas`. */
  readonly ofOperator: ReplicationQuota;
  /** For the replicas that automatic replacement adds. It sets none of an operator's keys, and leaves none behind. */
  readonly ofReplacement: ReplicationQuota;
}

/** Limits the rate at which a broker's replicas catch up. */
export class FollowerThrottle {
  private readonly brokerId: number;
  private readonly configs: () => ConfigurationsImage;
  private readonly quotas: FollowerQuotas;

  constructor(brokerId: number, configs: () => ConfigurationsImage, quotas: FollowerQuotas) {
    this.brokerId = brokerId;
    this.configs = configs;
    this.quotas = quotas;
  }

  /** Counts `bytes` that a replica has fetched. Returns the time until it may fetch again, in ms. */
  delayAfter(partition: Partition, config: LogConfig, bytes: number): number {
    const { brokerId, quotas } = this;
    const { topicId, topicPartition, registration } = partition;
    const isListed = isThrottledReplica(
      config.followerReplicationThrottledReplicas,
      topicPartition,
      brokerId,
    );
    const isReplacement =
      registration.addingReplicas.includes(brokerId) &&
      isIncoming(this.configs(), brokerId, topicId, topicPartition.partition);
    // An in-sync replica is not throttled, or it would drop out of the ISR.
    if (!(isListed || isReplacement) || partition.isInSync(brokerId)) return 0;
    return Math.max(
      isListed ? charge(quotas.ofOperator, bytes) : 0,
      isReplacement ? charge(quotas.ofReplacement, bytes) : 0,
    );
  }
}

function charge(quota: ReplicationQuota, bytes: number): number {
  quota.record(bytes);
  return quota.delayMs();
}
