import { Backoff } from '../../../common/base/backoff.ts';
import { addressBytes } from '../../../common/base/text/ip-address.ts';

/** The longest delay after failures, as a multiple of the first delay and in ms. Clients wait 10 s or longer. */
const GROWTH_MAX = 50;
const DELAY_MAX_MS = 5_000;
/** The failure count of an address is reset after this time without a failure. */
const QUIET_MS = 600_000;
/** The most addresses that are remembered. The one whose last failure is the oldest is forgotten first. */
const ADDRESSES_MAX = 10_000;
/** An IPv6 client can choose any address of its network of 64 bits. */
const IPV6_NETWORK_BYTES = 8;

interface Failures {
  readonly count: number;
  /** Monotonic, ms. */
  readonly lastMs: number;
}

/**
 * Counts the failed logins of each client address since its last successful one. The delay of the answer doubles with
 * each failure: 100 ms, 200 ms, 400 ms and so on, up to 5 s.
 */
export class FailedLogins {
  /** By address, or by network for IPv6; the oldest last failure first. */
  private readonly failures = new Map<string, Failures>();

  /** The number of addresses that are remembered. */
  get size(): number {
    return this.failures.size;
  }

  failed(address: string, nowMs: number): void {
    const source = sourceOf(address);
    const count = this.countOf(source, nowMs) + 1;
    this.failures.delete(source);
    this.failures.set(source, { count, lastMs: nowMs });
    if (this.failures.size <= ADDRESSES_MAX) return;
    for (const oldest of this.failures.keys()) {
      this.failures.delete(oldest);
      return;
    }
  }

  succeeded(address: string): void {
    if (this.failures.size > 0) this.failures.delete(sourceOf(address));
  }

  /** The delay of the answer to the last failure of an address, in ms. `firstMs` is the delay of a first failure. */
  delayMs(address: string, firstMs: number, nowMs: number): number {
    const count = this.countOf(sourceOf(address), nowMs);
    const maxMs = Math.min(firstMs * GROWTH_MAX, Math.max(firstMs, DELAY_MAX_MS));
    return new Backoff(firstMs, maxMs).delayMs(Math.max(0, count - 1));
  }

  private countOf(source: string, nowMs: number): number {
    const failures = this.failures.get(source);
    return failures === undefined || nowMs - failures.lastMs > QUIET_MS ? 0 : failures.count;
  }
}

function sourceOf(address: string): string {
  if (!address.includes(':')) return address;
  return addressBytes(address).subarray(0, IPV6_NETWORK_BYTES).toString('hex');
}
