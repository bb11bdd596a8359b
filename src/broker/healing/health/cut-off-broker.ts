import { type HealingRecorder, logHealing } from '../../../common/base/healing.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { Partition } from '../../replication/partition/partition.ts';

interface OpenConnection {
  readonly peerRole: 'unknown' | 'client' | 'node';
  /** Monotonic clock, ms. */
  readonly openedMs: number;
  destroy(): void;
}

export interface CutOffBrokerOptions {
  readonly brokerId: number;
  /** `broker.session.timeout.ms` */
  readonly sessionTimeoutMs: number;
  readonly isEnabled: () => boolean;
  readonly partitions: () => Iterable<Pick<Partition, 'remoteReplicas' | 'isInSync'>>;
  readonly connections: () => Iterable<OpenConnection>;
  readonly healing?: HealingRecorder | undefined;
}

/**
 * Sends clients away from a broker that has lost both its controller and its followers. Others may lead its partitions
 * by now, and it cannot learn of that. Its clients would stay for minutes: librdkafka does not look for another leader
 * after a timeout, and no consumer does after an empty answer. All do when their connection closes.
 *
 * The broker may also be the last one that runs. So it goes on serving those who come back.
 */
export class CutOffBroker {
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly options: CutOffBrokerOptions;
  /** Monotonic clock, ms. */
  private closedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, logger: Logger, options: CutOffBrokerOptions) {
    this.clock = clock;
    this.logger = logger;
    this.options = options;
  }

  /** To be called after each failed heartbeat, once the session with the controller has run out. */
  onSessionLost(): void {
    const { brokerId, sessionTimeoutMs, isEnabled, connections } = this.options;
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.closedMs < sessionTimeoutMs || !isEnabled() || !this.hasLostFollowers(nowMs)) return;
    // A young connection may be that of an operator's command.
    const clients = [...connections()].filter(
      ({ peerRole, openedMs }) => peerRole !== 'node' && nowMs - openedMs >= sessionTimeoutMs,
    );
    if (clients.length === 0) return;
    this.closedMs = nowMs;
    for (const connection of clients) connection.destroy();
    logHealing(
      { logger: this.logger, healing: this.options.healing },
      'handover',
      { type: 'broker', name: String(brokerId) },
      'a broker that hears neither a controller nor a follower has closed its connections, so that clients ask others',
      { brokerId, connections: clients.length, 'broker.session.timeout.ms': sessionTimeoutMs },
      'routine',
    );
  }

  /** Whether some replica could take a partition over, and none of those has fetched for a session's time. */
  private hasLostFollowers(nowMs: number): boolean {
    const { partitions, sessionTimeoutMs } = this.options;
    let hasFollowers = false;
    for (const partition of partitions()) {
      for (const replica of partition.remoteReplicas) {
        if (!partition.isInSync(replica.brokerId)) continue;
        if (replica.isFetching(nowMs, sessionTimeoutMs)) return false;
        hasFollowers = true;
      }
    }
    return hasFollowers;
  }
}
