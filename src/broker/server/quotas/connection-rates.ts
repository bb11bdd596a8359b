import { canonicalAddress, canonicalPeer } from '../../../common/base/text/ip-address.ts';
import type { LimitedLogger } from '../../../common/base/logger.ts';
import { type RateWindow, SampledRate } from '../../../common/base/metrics/sampled-rate.ts';
import { ClientQuotaKey } from '../../../common/config/keys/quota-keys.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { QuotaUsage } from './quota-usage.ts';
import { RecentMap } from '../../../common/base/recent-map.ts';

/** The limits for new connections per second, independent of the client. */
export interface ConnectionRateLimits {
  /** `max.connection.creation.rate`; Infinity if it is not limited. */
  readonly node: number;
  /** The limit of each listener by name: its own, else that of the node. */
  readonly listeners: ReadonlyMap<string, number>;
  /**
   * The inter-broker listener, if clients have another one. Only its own limit applies to it, so that clients cannot
   * keep brokers from connecting to each other.
   */
  readonly protectedListener: string | undefined;
}

export const NO_RATE_LIMITS: ConnectionRateLimits = {
  node: Number.POSITIVE_INFINITY,
  listeners: new Map(),
  protectedListener: undefined,
};

interface IpSensor {
  readonly ip: string;
  readonly rate: SampledRate;
  throttledUntilMs: number;
  throttleCount: number;
}

/**
 * Measures and limits new connections per second: for the node, for each listener, and for each IP address
 * (`connection_creation_rate`, KIP-612). A connection is never delayed for longer than one sample.
 */
export class ConnectionRates {
  private readonly clock: Clock;
  private readonly logger: LimitedLogger;
  private readonly window: RateWindow;
  private limits: ConnectionRateLimits;
  private readonly nodeRate: SampledRate;
  private readonly listenerRates = new Map<string, SampledRate>();
  /** The limits of IP addresses, by {@link canonicalAddress} and then by the spelling that each was set with. */
  private readonly ips = new Map<string, Map<string, number>>();
  private everyIp: number | undefined;
  private readonly sensors = new RecentMap<IpSensor>();

  constructor(clock: Clock, logger: LimitedLogger, window: RateWindow, limits: ConnectionRateLimits) {
    this.clock = clock;
    this.logger = logger;
    this.window = window;
    this.limits = limits;
    this.nodeRate = new SampledRate(window);
  }

  /** Sets new limits. They also apply to connections that are waiting. */
  setLimits(limits: ConnectionRateLimits): void {
    this.limits = limits;
  }

  /** Whether any limit is set. */
  get isEnabled(): boolean {
    const { node, listeners } = this.limits;
    if (this.ips.size > 0 || this.everyIp !== undefined || Number.isFinite(node)) return true;
    for (const bound of listeners.values()) if (Number.isFinite(bound)) return true;
    return false;
  }

  /** Sets the limit of an IP address, or with `ip` null the default for all addresses. With `bound` null removes it. */
  update(ip: string | null, bound: number | null): void {
    if (ip === null) {
      this.everyIp = bound ?? undefined;
      return;
    }
    const address = canonicalAddress(ip) ?? ip;
    const bounds = this.ips.get(address) ?? new Map<string, number>();
    if (bound === null) bounds.delete(ip);
    else bounds.set(ip, bound);
    if (bounds.size === 0) this.ips.delete(address);
    else this.ips.set(address, bounds);
  }

  /** Counts a new connection to a listener. Returns the delay before it may be accepted, in ms. */
  recordAndGetDelayMs(listenerName: string): number {
    const nowMs = this.clock.monotonicMs();
    const delays = this.sharedRates(listenerName).map(([rate, bound]) => {
      rate.record(1, nowMs);
      return Number.isFinite(bound) ? rate.throttleMs(bound, nowMs) : 0;
    });
    const delayMs = Math.min(Math.max(...delays), this.window.sampleMs);
    if (delayMs > 0) {
      const fields = { listener: listenerName, delayMs };
      this.logger.info(`connections ${listenerName}`, 'connections come too fast and wait', fields);
    }
    return delayMs;
  }

  /**
   * Counts a new connection from an IP address and returns 0 if it is within the limit. Else returns the throttle time
   * in ms, and does not count the connection; it must be closed.
   */
  recordIpAndGetThrottleMs(listenerName: string, address: string): number {
    if (this.ips.size === 0 && this.everyIp === undefined) return 0;
    const ip = canonicalPeer(address);
    const bound = this.boundOf(ip);
    if (bound === undefined) return 0;
    const nowMs = this.clock.monotonicMs();
    const sensor = this.sensorOf(ip, nowMs);
    sensor.rate.record(1, nowMs);
    const throttleMs = Math.min(sensor.rate.throttleMs(bound, nowMs), this.window.sampleMs);
    if (throttleMs <= 0) return 0;
    sensor.rate.record(-1, nowMs);
    for (const [rate] of this.sharedRates(listenerName)) rate.record(-1, nowMs);
    sensor.throttledUntilMs = Math.max(sensor.throttledUntilMs, nowMs + throttleMs);
    sensor.throttleCount++;
    this.logger.info(`ip ${ip}`, 'a connection is closed by the quota of its address', {
      quota: ClientQuotaKey.CONNECTION_CREATION_RATE,
      ip,
      bound,
      throttleMs,
    });
    return throttleMs;
  }

  /** The current usage of all IP addresses that have a limit and have connected recently. */
  *usages(): Iterable<QuotaUsage> {
    const nowMs = this.clock.monotonicMs();
    for (const { ip, rate, throttledUntilMs, throttleCount } of this.sensors.values()) {
      const bound = this.boundOf(ip);
      if (bound === undefined) continue;
      yield {
        quota: ClientQuotaKey.CONNECTION_CREATION_RATE,
        user: undefined,
        clientId: undefined,
        ip,
        bound,
        rate: rate.measure(nowMs),
        throttledForMs: Math.max(0, throttledUntilMs - nowMs),
        throttleCount,
      };
    }
  }

  /** The rates that a connection to the listener counts for, with their limits. */
  private sharedRates(listenerName: string): [rate: SampledRate, bound: number][] {
    const { node, listeners, protectedListener } = this.limits;
    let own = this.listenerRates.get(listenerName);
    if (own === undefined) this.listenerRates.set(listenerName, (own = new SampledRate(this.window)));
    const ofListener: [SampledRate, number] = [own, listeners.get(listenerName) ?? Number.POSITIVE_INFINITY];
    return listenerName === protectedListener ? [ofListener] : [[this.nodeRate, node], ofListener];
  }

  private boundOf(ip: string): number | undefined {
    const bounds = this.ips.get(ip);
    return bounds === undefined ? this.everyIp : Math.min(...bounds.values());
  }

  private sensorOf(ip: string, nowMs: number): IpSensor {
    let sensor = this.sensors.get(ip, nowMs);
    if (sensor === undefined) {
      sensor = { ip, rate: new SampledRate(this.window), throttledUntilMs: 0, throttleCount: 0 };
      this.sensors.add(ip, sensor, nowMs);
    }
    return sensor;
  }
}
