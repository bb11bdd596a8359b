import { createHash } from 'node:crypto';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';

const SITE_LINE = /^site (\S+)$/;
/** The running time since the probation began, in ms. */
const PROBATION_LINE = /^probation (\d+)$/;

/** The content of a token: what its writer can tell the other brokers of its cluster. */
export interface Testimony {
  /** The incarnation ids of the brokers that are registered in the writer's cluster. */
  readonly members: readonly string[];
  /** How long the writer's probation has lasted, in ms; null if it has none. */
  readonly probationMs: number | null;
}

/** A hash of `Disk.siteOfSync`, and of the addresses at which the broker is known. */
export function siteMarkOf(site: string, config: KafkaConfig): string {
  const addresses = config.advertisedListeners.map(({ host, port }) => `${host}:${port}`).sort();
  return createHash('sha256')
    .update([site, ...addresses].join(' '))
    .digest('base64url');
}

/**
 * The time in which a broker that has started in a new place deletes nothing in the store. Its cluster may be a copy
 * whose original is only stopped, and no token shows that. The probation lasts for `healing.keep.ms` of running time.
 * It ends with a take-over, and is no longer than that of any other broker of the same running cluster. So only a
 * cluster whose brokers have all moved at once has to wait.
 */
export class Probation {
  private readonly clock: Clock;
  private readonly config: () => KafkaConfig;
  private readonly siteMark: string;
  /** Monotonic clock, ms. It lies before the start of this process by the time that earlier ones have served. */
  private sinceMs: number;

  /** `lines` are the stored {@link lines}. `hasRunHere`: the process that stored them had the same place. */
  constructor(
    clock: Clock,
    config: () => KafkaConfig,
    siteMark: string,
    lines: readonly string[],
    hasRunHere: boolean,
  ) {
    this.clock = clock;
    this.config = config;
    this.siteMark = siteMark;
    const stored = (pattern: RegExp) => lines.map(line => pattern.exec(line)?.[1]).find(Boolean);
    const hasStayed = hasRunHere || stored(SITE_LINE) === siteMark;
    this.sinceMs = clock.monotonicMs() - (hasStayed ? Number(stored(PROBATION_LINE) ?? Infinity) : 0);
  }

  get leftMs(): number {
    const leftMs = this.config().long('healing.keep.ms') - (this.clock.monotonicMs() - this.sinceMs);
    // A later change of the key does not bring it back.
    if (leftMs <= 0) this.end();
    return Math.max(0, Math.ceil(leftMs));
  }

  /** See {@link Testimony.probationMs}. */
  get servedMs(): number | null {
    return this.leftMs === 0 ? null : Math.floor(this.clock.monotonicMs() - this.sinceMs);
  }

  get lines(): string[] {
    const { servedMs } = this;
    return [`site ${this.siteMark}`, ...(servedMs === null ? [] : [`probation ${servedMs}`])];
  }

  /** Takes the word of a broker of the same running cluster. */
  follow({ probationMs }: Testimony): void {
    this.sinceMs = Math.min(this.sinceMs, this.clock.monotonicMs() - (probationMs ?? Infinity));
  }

  end(): void {
    this.sinceMs = Number.NEGATIVE_INFINITY;
  }
}
