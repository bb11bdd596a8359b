import type { ClientQuotaKey } from '../../../common/config/keys/quota-keys.ts';

/** The current usage of one limit. */
export interface QuotaUsage {
  readonly quota: ClientQuotaKey;
  /** The clients that share the limit: a user, a client id, a combination of both, or an IP address. */
  readonly user: string | undefined;
  readonly clientId: string | undefined;
  readonly ip: string | undefined;
  /** The limit in the unit of the quota: bytes, percent, partitions or connections per second. */
  readonly bound: number;
  readonly rate: number;
  /** The remaining throttle time, in ms; 0 if it is not throttled. */
  readonly throttledForMs: number;
  /** The number of throttled requests or connections since the limit was first used. */
  readonly throttleCount: number;
}
