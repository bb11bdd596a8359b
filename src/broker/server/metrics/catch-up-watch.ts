import { NO_LEADER } from '../../metadata/image/partition-registration.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { Timer, Timers } from '../../../common/runtime/runtime.ts';
import type { Readiness } from './metrics-listener.ts';

const PERIOD_MS = 500;

/**
 * Whether the replicas of a broker are in sync again after its start. After they have all caught up, a replica that
 * falls behind counts only for strict readiness: a broker that serves clients stays ready.
 */
export class CatchUpWatch {
  private readonly timers: Timers;
  private readonly brokerId: number;
  private readonly replicaManager: ReplicaManager;
  private isOver = false;
  private timer: Timer | undefined;

  constructor(timers: Timers, brokerId: number, replicaManager: ReplicaManager) {
    this.timers = timers;
    this.brokerId = brokerId;
    this.replicaManager = replicaManager;
  }

  /** Starts watching. Call it when the broker has taken the roles that the metadata gives it. */
  start(): void {
    if (this.lacking('usual') > 0) this.timer = this.timers.after(PERIOD_MS, () => this.start());
  }

  close(): void {
    this.timer?.cancel();
  }

  /** Returns how many replicas keep the broker from being ready. */
  lacking(kind: Readiness): number {
    if (this.isOver && kind !== 'strict') return 0;
    let behind = 0;
    let leaderless = 0;
    for (const partition of this.replicaManager.partitions()) {
      if (!this.isBehind(partition)) continue;
      behind++;
      if (partition.leaderId === NO_LEADER) leaderless++;
    }
    this.isOver ||= behind === 0;
    return kind === 'clients' ? behind - leaderless : behind;
  }

  private isBehind(partition: Partition): boolean {
    const { brokerId } = this;
    // Skip a replica that is being moved here, which may take hours, and a replica on a failed disk, which never
    // catches up.
    if (partition.isOffline || partition.registration.addingReplicas.includes(brokerId)) return false;
    return !partition.isInSync(brokerId);
  }
}
