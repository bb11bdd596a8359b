import type { ShareQuota } from '../../share-delivery/share-fetch.ts';
import type { ClientQuotaManager, QuotaClient } from './client-quota-manager.ts';

/** The longest throttle time of a share group's member: in ms, and as a part of the lock duration. */
const THROTTLE_MAX_MS = 1_000;
const THROTTLE_MAX_OF_LOCK = 0.1;

/**
 * Shortens the throttle time of a member whose records are locked for `lockMs`. A throttled connection is muted, and the
 * member must acknowledge through it before the locks run out. So it is muted briefly, as often as it takes.
 */
export function shareThrottleMs(throttleMs: number, lockMs: number): number {
  return Math.min(throttleMs, THROTTLE_MAX_MS, Math.ceil(lockMs * THROTTLE_MAX_OF_LOCK));
}

/**
 * Applies `consumer_byte_rate` to one ShareFetch request. A member above its quota acquires nothing. A response with
 * records has no throttle time of this quota.
 */
export class ShareFetchQuota implements ShareQuota {
  private readonly manager: ClientQuotaManager;
  private readonly client: QuotaClient;
  private waitMs = 0;
  private hasSent = false;

  constructor(manager: ClientQuotaManager, client: QuotaClient) {
    this.manager = manager;
    this.client = client;
  }

  reserve(bytes: number): boolean {
    this.waitMs = this.manager.reserve(this.client, bytes);
    return this.waitMs === 0;
  }

  settle(reservedBytes: number, sentBytes: number): void {
    this.manager.settle(this.client, reservedBytes, sentBytes);
    this.hasSent ||= sentBytes > 0;
  }

  /** The throttle time of the response, for a group whose locks last `lockMs`. */
  throttleTimeMs(lockMs: number): number {
    return this.hasSent ? 0 : shareThrottleMs(this.waitMs, lockMs);
  }
}
