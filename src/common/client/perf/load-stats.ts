/** The throughput and latency of a load test. */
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

/** The histogram caps latencies at this value. */
const LATENCY_MAX_MS = 600_000;

/** Collects the statistics of a load test, in total and since the last report. */
export class LoadStats {
  private readonly now: () => number;
  private readonly all: Counts;
  private window: Counts;
  /** The number of records for each latency in whole ms. */
  private readonly histogram = new Map<number, number>();

  /** `now` is a monotonic clock in ms. */
  constructor(now: () => number) {
    this.now = now;
    this.all = new Counts(now());
    this.window = new Counts(now());
  }

  get records(): number {
    return this.all.records;
  }

  /** Adds records that all have the same latency. */
  add(latencyMs: number, records: number, bytes: number): void {
    this.all.add(latencyMs, records, bytes);
    this.window.add(latencyMs, records, bytes);
    const whole = Math.min(LATENCY_MAX_MS, Math.floor(latencyMs));
    this.histogram.set(whole, (this.histogram.get(whole) ?? 0) + records);
  }

  total(): LoadSummary {
    return this.all.summary(this.now());
  }

  /** The summary since the last report; `undefined` if `periodMs` has not passed or there are no new records. */
  report(periodMs: number): LoadSummary | undefined {
    const now = this.now();
    if (now - this.window.startMs < periodMs || this.window.records === 0) return undefined;
    const summary = this.window.summary(now);
    this.window = new Counts(now);
    return summary;
  }

  /** A percentile of the latency in whole ms. `part` is 0.99 for the 99th percentile. */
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
