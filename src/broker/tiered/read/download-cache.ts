import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';

/** The time between two looks for unused entries. */
const SWEEP_MS = 5_000;

interface Entry<Value> {
  readonly key: string;
  readonly loading: Promise<Value>;
  /** `undefined` until the download has succeeded. */
  bytes: number | undefined;
  /** Monotonic clock. */
  usedMs: number;
}

export interface CacheRules<Value> {
  bytesMax(): number;
  /** How long an unused entry stays, in ms. Negative: no limit. */
  unusedMsMax(): number;
  sizeOf(value: Value): number;
}

/**
 * Keeps downloads for a while, and drops the least recently used ones. Callers that want the same key share one
 * download. A failure is not kept.
 */
export class DownloadCache<Value> {
  /** The size of the values. */
  bytes = 0;
  private readonly runtime: Pick<Runtime, 'clock' | 'timers'>;
  private readonly rules: CacheRules<Value>;
  /** In the order of their last use. */
  private readonly entries = new Map<string, Entry<Value>>();
  private timer: Timer | undefined;

  constructor(runtime: Pick<Runtime, 'clock' | 'timers'>, rules: CacheRules<Value>) {
    this.runtime = runtime;
    this.rules = rules;
  }

  /** All calls with one key must download the same type. */
  get<Wanted extends Value>(key: string, download: () => Promise<Wanted>): Promise<Wanted> {
    const entry = this.entries.get(key) ?? this.start(key, download);
    this.entries.delete(key);
    this.entries.set(key, entry);
    entry.usedMs = this.runtime.clock.monotonicMs();
    return entry.loading as Promise<Wanted>;
  }

  /** Drops the entries whose keys start with `prefix`. */
  forget(prefix: string): void {
    for (const entry of this.entries.values()) if (entry.key.startsWith(prefix)) this.drop(entry);
  }

  private start(key: string, download: () => Promise<Value>): Entry<Value> {
    const loading = download().then(
      value => this.onLoaded(entry, value),
      (error: unknown) => {
        this.drop(entry);
        throw error;
      },
    );
    const entry: Entry<Value> = { key, loading, bytes: undefined, usedMs: 0 };
    this.timer ??= this.runtime.timers.after(SWEEP_MS, () => this.sweep());
    return entry;
  }

  private onLoaded(entry: Entry<Value>, value: Value): Value {
    if (!this.has(entry)) return value;
    entry.bytes = this.rules.sizeOf(value);
    this.bytes += entry.bytes;
    const bytesMax = this.rules.bytesMax();
    for (const each of this.entries.values()) {
      if (this.bytes <= bytesMax) break;
      if (each.bytes !== undefined) this.drop(each);
    }
    return value;
  }

  private sweep(): void {
    this.timer = undefined;
    const unusedMsMax = this.rules.unusedMsMax();
    const nowMs = this.runtime.clock.monotonicMs();
    for (const entry of this.entries.values()) {
      if (unusedMsMax < 0 || nowMs - entry.usedMs <= unusedMsMax) break;
      if (entry.bytes !== undefined) this.drop(entry);
    }
    if (this.entries.size > 0) this.timer = this.runtime.timers.after(SWEEP_MS, () => this.sweep());
  }

  private has(entry: Entry<Value>): boolean {
    return this.entries.get(entry.key) === entry;
  }

  private drop(entry: Entry<Value>): void {
    if (!this.has(entry)) return;
    this.entries.delete(entry.key);
    this.bytes -= entry.bytes ?? 0;
    if (this.entries.size > 0) return;
    this.timer?.cancel();
    this.timer = undefined;
  }
}
