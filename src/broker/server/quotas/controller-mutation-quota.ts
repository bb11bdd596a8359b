import { type RateWindow, SampledRate } from '../../../common/base/metrics/sampled-rate.ts';
import { TokenBucket } from '../../../common/base/metrics/token-bucket.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { ClientQuotaManager, QuotaClient, QuotaMeter } from './client-quota-manager.ts';

/** Decides with a token bucket. The measured rate is only for display. */
export class MutationMeter implements QuotaMeter {
  private readonly bucket: TokenBucket;
  private readonly rate: SampledRate;

  constructor(window: RateWindow) {
    this.bucket = new TokenBucket(window);
    this.rate = new SampledRate(window);
  }

  record(value: number, nowMs: number, bound: number): void {
    this.bucket.record(value, nowMs, bound);
    this.rate.record(value, nowMs);
  }

  throttleMs(bound: number, nowMs: number): number {
    return this.bucket.throttleMs(bound, nowMs);
  }

  measure(nowMs: number): number {
    return this.rate.measure(nowMs);
  }
}

/**
 * Applies `controller_mutation_rate` (KIP-599) to one request that creates or deletes partitions. The change that
 * exceeds the quota is still accepted. After that, a strict quota refuses changes until the debt is paid. A permissive
 * one accepts all changes and only returns throttle times, for clients whose request version does not know the error.
 */
export class ControllerMutationQuota {
  private readonly clock: Clock;
  private readonly manager: ClientQuotaManager;
  private readonly client: QuotaClient;
  private readonly isStrict: boolean;
  /** The end of the throttle time. Monotonic clock, ms. */
  private throttledUntilMs = 0;

  constructor(clock: Clock, manager: ClientQuotaManager, client: QuotaClient, isStrict: boolean) {
    this.clock = clock;
    this.manager = manager;
    this.client = client;
    this.isStrict = isStrict;
  }

  /** Counts `partitions` that will be created or deleted. Throws THROTTLING_QUOTA_EXCEEDED. */
  apply(partitions: number): void {
    if (!this.manager.isEnabled) return;
    const { manager, client } = this;
    const throttleMs = this.isStrict
      ? manager.getThrottleMs(client)
      : manager.recordAndGetThrottleMs(client, partitions);
    if (throttleMs > 0) this.throttledUntilMs = this.clock.monotonicMs() + throttleMs;
    if (!this.isStrict) return;
    if (throttleMs > 0) {
      const text = `the quota of changes to partitions is used up: try again in ${throttleMs} ms`;
      throw new KafkaError(Errors.THROTTLING_QUOTA_EXCEEDED, text);
    }
    manager.record(client, partitions);
  }

  /** The remaining throttle time, in ms. Part of it may have passed since {@link apply}. */
  get throttleTimeMs(): number {
    if (this.throttledUntilMs === 0) return 0;
    return Math.max(0, Math.round(this.throttledUntilMs - this.clock.monotonicMs()));
  }
}
