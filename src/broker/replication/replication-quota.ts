import { type RateWindow, SampledRate } from '../../common/base/metrics/sampled-rate.ts';
import type { TopicPartition } from '../log/format/topic-partition.ts';
import type { Clock } from '../../common/runtime/runtime.ts';

/**
 * Whether a topic's `leader.` or `follower.replication.throttled.replicas` lists the replica. The value is `*` or a
 * list of `partition:broker`.
 */
export function isThrottledReplica(
  throttledReplicas: readonly string[],
  { partition }: TopicPartition,
  brokerId: number,
): boolean {
  if (throttledReplicas.length === 0) return false;
  return throttledReplicas.includes('*') || throttledReplicas.includes(`${partition}:${brokerId}`);
}

/**
 * A limit in bytes a second for the replication of throttled replicas (KIP-73), over `replication.quota.window.num`
 * samples of `replication.quota.window.size.seconds`. Reads exceed the limit by at most one response, and then stop
 * until the rate has come down.
 */
export class ReplicationQuota {
  private readonly clock: Clock;
  private readonly window: RateWindow;
  private readonly bytesPerSecond: () => number;
  private readonly rate: SampledRate;

  /** `bytesPerSecond` is called on each use, since operators change the rate during a reassignment. */
  constructor(clock: Clock, window: RateWindow, bytesPerSecond: () => number) {
    this.clock = clock;
    this.window = window;
    this.bytesPerSecond = bytesPerSecond;
    this.rate = new SampledRate(window, 'elapsed');
  }

  isExceeded(): boolean {
    const bound = this.bytesPerSecond();
    return bound < Number.MAX_SAFE_INTEGER && this.rate.measure(this.clock.monotonicMs()) > bound;
  }

  /** The time until {@link isExceeded} becomes false, in ms; 0 if it already is. */
  delayMs(): number {
    const bound = this.bytesPerSecond();
    if (bound >= Number.MAX_SAFE_INTEGER) return 0;
    const delayMs = this.rate.throttleMs(bound, this.clock.monotonicMs());
    // After one full window every sample has expired, even if the limit lets nothing through.
    return Math.min(delayMs, this.window.samples * this.window.sampleMs);
  }

  record(bytes: number): void {
    this.rate.record(bytes, this.clock.monotonicMs());
  }
}
