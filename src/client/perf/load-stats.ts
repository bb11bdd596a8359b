/** How fast records went, and how long each took. Latencies are in ms. */
export interface LoadSummary {
  readonly records: number;
  readonly recordsPerSecond: number;
  /** Megabytes of 1024 * 1024 bytes, as Kafka's tools count them. */
  readonly megabytesPerSecond: number;
  readonly averageMs: number;
  readonly maximumMs: number;
}

class Counts {
  readonly startMs: number;
  records = 0;
  bytes = 0;
  totalMs = 0;
  maximumMs = 0;

  constructor(startMs: number) {
    this.startMs = startMs;
  }

  add(latencyMs: number, records: number, bytes: number): void {
    this.records += records;
    this.bytes += bytes;
    this.totalMs += latencyMs * records;
    this.maximumMs = Math.max(this.maximumMs, latencyMs);
  }

  summary(nowMs: number): LoadSummary {
    const seconds = Math.max(1, nowMs - this.startMs) / 1000;
    return {
      records: this.records,
      recordsPerSecond: this.records / seconds,
      megabytesPerSecond: this.bytes / seconds / (1024 * 1024),
      averageMs: this.records === 0 ? 0 : this.totalMs / this.records,
      maximumMs: this.maximumMs,
    };
  }
}

/** Longer ones count as this. */
const LATENCY_MAX_MS = 600_000;

/** Counts what a load test does: as a whole, and since the last report. */
export class LoadStats {
  private readonly now: () => number;
  private readonly all: Counts;
  private window: Counts;
  /** How many records took so many whole ms. */
  private readonly histogram = new Map<number, number>();

  /** `now` gives ms that only go up. */
  constructor(now: () => number) {
    this.now = now;
    this.all = new Counts(now());
    this.window = new Counts(now());
  }

  get records(): number {
    return this.all.records;
  }

  /** `records` that took the same time. */
  add(latencyMs: number, records: number, bytes: number): void {
    this.all.add(latencyMs, records, bytes);
    this.window.add(latencyMs, records, bytes);
    const whole = Math.min(LATENCY_MAX_MS, Math.floor(latencyMs));
    this.histogram.set(whole, (this.histogram.get(whole) ?? 0) + records);
  }

  total(): LoadSummary {
    return this.all.summary(this.now());
  }

  /** What has come since the last call, if that is `periodMs` ago. */
  report(periodMs: number): LoadSummary | undefined {
    const now = this.now();
    if (now - this.window.startMs < periodMs || this.window.records === 0) return undefined;
    const summary = this.window.summary(now);
    this.window = new Counts(now);
    return summary;
  }

  /** The whole ms that this part of the records took no longer than: 0.99 for the 99th percentile. */
  percentile(part: number): number {
    let left = Math.floor(part * this.all.records);
    const latencies = [...this.histogram].sort(([a], [b]) => a - b);
    for (const [latencyMs, records] of latencies) {
      left -= records;
      if (left < 0) return latencyMs;
    }
    return latencies.at(-1)?.[0] ?? 0;
  }
}
