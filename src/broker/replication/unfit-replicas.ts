import type { Uuid } from '../../common/base/uuid.ts';

export interface UnfitReplica {
  readonly topicId: Uuid;
  readonly partition: number;
  /** A short phrase for the controller's log. */
  readonly reason: string;
}

/**
 * The replicas of this broker that should not lead, for example because they are corrupt. They stay in their ISRs, and
 * the controller elects them only if no other replica can lead. The list is in memory only.
 */
export class UnfitReplicas {
  private readonly replicas = new Map<string, UnfitReplica>();

  /** Declares a replica unfit to lead, or changes the reason. */
  declare(topicId: Uuid, partition: number, reason: string): void {
    this.replicas.set(`${topicId}-${partition}`, { topicId, partition, reason });
  }

  withdraw(topicId: Uuid, partition: number): void {
    this.replicas.delete(`${topicId}-${partition}`);
  }

  all(): Iterable<UnfitReplica> {
    return this.replicas.values();
  }
}
