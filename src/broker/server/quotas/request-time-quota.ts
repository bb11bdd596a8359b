import type { Clock } from '../../../common/runtime/runtime.ts';
import type { ClientQuotaManager, QuotaClient } from './client-quota-manager.ts';

/** One ms of work per ms is 100 percent. */
const PERCENT_PER_MS = 100 / 1_000;

/**
 * Applies `request_percentage`, the share of a node's time that the requests of a client may take. 100 percent is the
 * whole event loop. The measured time of a request includes decoding, the synchronous part of its handler, and encoding
 * the response.
 */
export class RequestTimeQuota {
  private readonly clock: Clock;
  private readonly manager: ClientQuotaManager;

  constructor(clock: Clock, manager: ClientQuotaManager) {
    this.clock = clock;
    this.manager = manager;
  }

  get isEnabled(): boolean {
    return this.manager.isEnabled;
  }

  /** The monotonic clock, in ms. */
  nowMs(): number {
    return this.clock.monotonicMs();
  }

  /** Records `busyMs` of work for `client`. Returns the resulting throttle time, in ms. */
  recordAndGetThrottleMs(client: QuotaClient, busyMs: number): number {
    return this.manager.recordAndGetThrottleMs(client, busyMs * PERCENT_PER_MS);
  }

  /** Records work that can lead to throttling only at the client's next request. */
  record(client: QuotaClient, busyMs: number): void {
    this.manager.record(client, busyMs * PERCENT_PER_MS);
  }
}
