import {
  type BrokerState,
  type Refusal,
  refusalOf,
} from '../../../common/client/reassignment/placement-rule.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { isDrained } from '../../metadata/drain-marks.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { hasUncordonedDirectory, hostOf } from './replica-placer.ts';

/** The longest time for which one request marks a broker as leaving. */
const LEAVING_MAX_MS = 60_000;

/** A broker's state as far as the metadata tells it. Directories that have failed are not in its registration. */
export function brokerStateIn({ cluster, configs }: MetadataImage, id: number): BrokerState {
  const broker = cluster.broker(id);
  if (broker === undefined) return { id, rack: null, isUnregistered: true };
  return {
    id,
    rack: broker.rack,
    host: hostOf(broker),
    isDown: broker.fenced,
    isStopping: broker.inControlledShutdown,
    isDrained: isDrained(configs, id),
    isCordoned: !hasUncordonedDirectory(broker),
  };
}

/**
 * The brokers' states for the placement rule, with the two that only the active controller knows: a broker is unhealthy,
 * or is being decommissioned. The command renews that mark while it runs. The mark is only in memory, so that an
 * interrupted command leaves nothing behind.
 */
export class PlacementStates {
  private readonly clock: Clock;
  private readonly failing: (image: MetadataImage) => readonly number[];
  /** By broker id, when its mark ends. Monotonic clock. */
  private readonly leavingUntilMs = new Map<number, number>();

  constructor(clock: Clock, failing: (image: MetadataImage) => readonly number[]) {
    this.clock = clock;
    this.failing = failing;
  }

  /** Marks a registered broker as leaving. A time of 0 ends the mark. */
  markLeaving({ cluster }: MetadataImage, id: number, forMs: number): void {
    if (forMs <= 0 || cluster.broker(id) === undefined) this.leavingUntilMs.delete(id);
    else this.leavingUntilMs.set(id, this.clock.monotonicMs() + Math.min(forMs, LEAVING_MAX_MS));
  }

  isLeaving(id: number): boolean {
    return (this.leavingUntilMs.get(id) ?? Number.NEGATIVE_INFINITY) > this.clock.monotonicMs();
  }

  /** The states of all registered brokers. */
  all(image: MetadataImage): BrokerState[] {
    const failing = this.failing(image);
    return Array.from(image.cluster.brokers.keys(), id => ({
      ...brokerStateIn(image, id),
      isLeaving: this.isLeaving(id),
      isUnhealthy: failing.includes(id),
    }));
  }

  /** The registered brokers that the rule gives no replica, by id, with the reason. */
  refusals(image: MetadataImage): Map<number, Refusal> {
    const refusals = new Map<number, Refusal>();
    for (const state of this.all(image)) {
      const refusal = refusalOf(state);
      if (refusal !== undefined) refusals.set(state.id, refusal);
    }
    return refusals;
  }
}
