import type { LimitedLogger } from '../../../common/base/logger.ts';
import { type RateWindow, SampledRate } from '../../../common/base/metrics/sampled-rate.ts';
import { TokenBucket } from '../../../common/base/metrics/token-bucket.ts';
import type { ClientQuotaKey } from '../../../common/config/keys/quota-keys.ts';
import type { ClientQuotaEntity } from '../../metadata/image/client-quotas-image.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { type ClientLimit, ClientQuotaLimits } from './client-quota-limits.ts';
import type { QuotaUsage } from './quota-usage.ts';
import { RecentMap } from '../../../common/base/recent-map.ts';

/** The client that sent a request. {@link RequestContext} has these fields. */
export interface QuotaClient {
  /** The principal, as `Type:name`. */
  readonly principal: string;
  readonly clientId: string | null;
}

export interface ClientQuotaOptions {
  readonly quota: ClientQuotaKey;
  readonly window: RateWindow;
  /** The longest throttle time, in ms. */
  readonly throttleMaxMs: number;
  /** The number of brokers that share each quota. Default: 1. */
  readonly divisor?: number;
  /** Creates the meter for one limit. Default: a rate over `window`. */
  readonly meter?: () => QuotaMeter;
}

/** Measures the usage of one limit, and computes throttle times. Times are in ms, on the monotonic clock. */
export interface QuotaMeter {
  record(value: number, nowMs: number, bound: number): void;
  /** Returns the throttle time; 0 if the usage is within the limit. */
  throttleMs(bound: number, nowMs: number): number;
  /** Returns the usage per second. */
  measure(nowMs: number): number;
}

/** The usage of one limit, by all clients that share it. */
interface Sensor {
  limit: ClientLimit;
  /** The value of {@link ClientQuotaManager.changes} when the limit was looked up. */
  limitOf: number;
  readonly meter: QuotaMeter;
  /** Counts the usage that was reserved. Unlike the meter, it remembers a debt for longer than the window. */
  reserved?: TokenBucket;
  throttledUntilMs: number;
  throttleCount: number;
}

/** The longest throttle time that fits into a response. */
export const THROTTLE_MS_MAX = 0x7fff_ffff;

/**
 * One kind of quota for users and client ids on this broker. Measures the usage of clients, and returns throttle times
 * for clients above their limit. Clients without a limit are not measured.
 */
export class ClientQuotaManager {
  private readonly clock: Clock;
  private readonly logger: LimitedLogger;
  private readonly options: ClientQuotaOptions;
  private readonly limits = new ClientQuotaLimits();
  private readonly sensors = new RecentMap<Sensor>();
  /** The number of changes of the quotas. */
  private changes = 0;

  constructor(clock: Clock, logger: LimitedLogger, options: ClientQuotaOptions) {
    this.clock = clock;
    this.logger = logger;
    this.options = options;
  }

  /** Whether there is any quota of this kind. If not, this check is the only cost for a request. */
  get isEnabled(): boolean {
    return this.limits.size > 0;
  }

  /** Sets the quota of `entity`; null removes it. */
  update(entity: ClientQuotaEntity, bound: number | null): void {
    this.limits.set(entity, bound === null ? null : bound / (this.options.divisor ?? 1));
    this.changes++;
  }

  /** Records a usage of `client`. Returns the resulting throttle time, in ms. */
  recordAndGetThrottleMs(client: QuotaClient, value: number): number {
    const nowMs = this.clock.monotonicMs();
    const sensor = this.sensorOf(client, nowMs);
    if (sensor === undefined) return 0;
    sensor.meter.record(value, nowMs, sensor.limit.bound);
    return this.throttleMs(sensor, nowMs);
  }

  /** Returns the throttle time for the earlier usage of `client`, in ms. */
  getThrottleMs(client: QuotaClient): number {
    const nowMs = this.clock.monotonicMs();
    const sensor = this.sensorOf(client, nowMs);
    return sensor === undefined ? 0 : this.throttleMs(sensor, nowMs);
  }

  /** Records a usage without throttling. A negative value takes back a usage that was recorded at the same time. */
  record(client: QuotaClient, value: number): void {
    const nowMs = this.clock.monotonicMs();
    const sensor = this.sensorOf(client, nowMs);
    sensor?.meter.record(value, nowMs, sensor.limit.bound);
  }

  /**
   * Asks for a usage that cannot be taken back once it has happened. Returns 0 if `client` is within its limit, and
   * then {@link settle} must follow. Otherwise reserves nothing, and returns the throttle time in ms.
   */
  reserve(client: QuotaClient, estimate: number): number {
    const nowMs = this.clock.monotonicMs();
    const sensor = this.sensorOf(client, nowMs);
    if (sensor === undefined) return 0;
    const { bound } = sensor.limit;
    sensor.reserved ??= new TokenBucket(this.options.window);
    const throttleMs = this.throttleMs(sensor, nowMs, sensor.reserved.throttleMs(bound, nowMs));
    if (throttleMs === 0) sensor.reserved.record(estimate, nowMs, bound);
    return throttleMs;
  }

  /** Replaces the `estimate` of {@link reserve} by the real usage. */
  settle(client: QuotaClient, estimate: number, value: number): void {
    const nowMs = this.clock.monotonicMs();
    const sensor = this.sensorOf(client, nowMs);
    sensor?.reserved?.record(value - estimate, nowMs, sensor.limit.bound);
    sensor?.meter.record(value, nowMs, sensor.limit.bound);
  }

  /** The highest usage in one window that never leads to throttling, if `client` has used nothing before. */
  maxValueInWindow({ principal, clientId }: QuotaClient): number {
    if (!this.isEnabled) return Number.POSITIVE_INFINITY;
    const limit = this.limits.resolve(userOf(principal), clientId ?? '');
    if (limit === undefined) return Number.POSITIVE_INFINITY;
    const { samples, sampleMs } = this.options.window;
    return (limit.bound * (samples - 1) * sampleMs) / 1_000;
  }

  /** The current usage of all recently used limits, and of all throttled clients. */
  *usages(): Iterable<QuotaUsage> {
    const nowMs = this.clock.monotonicMs();
    for (const { limit, limitOf, meter, throttledUntilMs, throttleCount } of this.sensors.values()) {
      if (limitOf !== this.changes && throttledUntilMs <= nowMs) continue;
      yield {
        quota: this.options.quota,
        user: limit.user,
        clientId: limit.clientId,
        ip: undefined,
        bound: limit.bound,
        rate: meter.measure(nowMs),
        throttledForMs: Math.max(0, throttledUntilMs - nowMs),
        throttleCount,
      };
    }
  }

  private sensorOf({ principal, clientId }: QuotaClient, nowMs: number): Sensor | undefined {
    if (!this.isEnabled) return undefined;
    const limit = this.limits.resolve(userOf(principal), clientId ?? '');
    if (limit === undefined) return undefined;
    const key = keyOf(limit);
    let sensor = this.sensors.get(key, nowMs);
    if (sensor === undefined) {
      const { window, meter: makeMeter } = this.options;
      const meter = makeMeter?.() ?? new SampledRate(window);
      sensor = { limit, limitOf: this.changes, meter, throttledUntilMs: 0, throttleCount: 0 };
      this.sensors.add(key, sensor, nowMs);
    }
    sensor.limit = limit;
    sensor.limitOf = this.changes;
    return sensor;
  }

  private throttleMs(sensor: Sensor, nowMs: number, atLeastMs = 0): number {
    const throttleMs = Math.min(
      Math.max(atLeastMs, sensor.meter.throttleMs(sensor.limit.bound, nowMs)),
      this.options.throttleMaxMs,
    );
    if (throttleMs <= 0) return 0;
    sensor.throttledUntilMs = Math.max(sensor.throttledUntilMs, nowMs + throttleMs);
    sensor.throttleCount++;
    const { quota } = this.options;
    const { bound, user, clientId } = sensor.limit;
    const subject = { type: 'quota', name: user ?? clientId ?? '' } as const;
    this.logger.cause(`${quota} ${keyOf(sensor.limit)}`, subject, 'a client is held back by its quota', {
      quota,
      user,
      clientId,
      bound,
      rate: Math.round(sensor.meter.measure(nowMs)),
      throttleMs,
    });
    return throttleMs;
  }
}

/** Returns the name of a principal. It can contain colons, but the type before it cannot. */
function userOf(principal: string): string {
  return principal.slice(principal.indexOf(':') + 1);
}

/** Returns the key of a limit. The length of the user makes it unique for any combination of names. */
function keyOf({ user, clientId }: ClientLimit): string {
  if (user === undefined) return `c${clientId}`;
  return clientId === undefined ? `u${user}` : `b${user.length}:${user}${clientId}`;
}
