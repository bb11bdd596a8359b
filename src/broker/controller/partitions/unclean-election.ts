import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';

interface ReplicaWait {
  readonly brokerEpoch: BrokerEpoch | undefined;
  /** Monotonic clock, ms. */
  readonly sinceMs: number;
}

/**
 * The state of an unclean election from its first attempt. Apache Kafka would have elected at that moment, so a replica
 * that was a candidate since then still counts if its broker restarts.
 */
export class UncleanElection {
  /** The present and the former candidates. */
  readonly participants = new Set<number>();
  /** The replica that would have led without a comparison. */
  readonly first: number;
  readonly firstEpoch: BrokerEpoch | undefined;
  private waits = new Map<number, ReplicaWait>();

  constructor({ cluster }: MetadataImage, first: number) {
    this.first = first;
    this.firstEpoch = cluster.broker(first)?.epoch;
  }

  /** Sets the replicas to wait for. A wait begins anew only when a new process of its broker is active. */
  waitFor({ cluster }: MetadataImage, brokerIds: readonly number[], nowMs: number): void {
    const waitOf = (id: number): ReplicaWait => {
      const [wait, brokerEpoch] = [this.waits.get(id), cluster.broker(id)?.epoch];
      const goesOn = wait !== undefined && (wait.brokerEpoch === brokerEpoch || !cluster.isActive(id));
      return goesOn ? wait : { brokerEpoch, sinceMs: nowMs };
    };
    this.waits = new Map(brokerIds.map(id => [id, waitOf(id)]));
  }

  /** The replicas whose wait began after `timeMs`. */
  awaitedSince(timeMs: number): number[] {
    return [...this.waits].flatMap(([id, { sinceMs }]) => (sinceMs > timeMs ? [id] : []));
  }
}
