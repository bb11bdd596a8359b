import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';

/** The time between two looks for unused entries. */
const SWEEP_MS = 5_000;

interface Entry<Value> {
  readonly key: string;
  loading: Promise<Value>;
  /** `undefined` until the download has succeeded. */
  loaded: { readonly value: Value } | undefined;
  bytes: number;
  /** The calls of {@link DownloadCache.use} that have not got the value yet. */
  users: number;
  /** True from a prefetch until the first use. */
  isAhead: boolean;
  /** Monotonic clock. */
  usedMs: number;
}

export interface CacheRules<Value> {
  bytesMax(): number;
  /** How long an unused entry stays, in ms. Negative: no limit. */
  unusedMsMax(): number;
  sizeOf(value: Value): number;
  /** Called when a value has left the cache and nobody uses it. */
  release?(value: Value): void;
}

/**
 * Keeps downloads for a while, and drops the least recently used ones. Callers that want the same key share one
 * download. A failure is not kept.
 */
export class DownloadCache<Value> {
  /** The size of the values, and the expected size of running prefetches. */
  bytes = 0;
  /** The part of {@link bytes} that was prefetched and has not been used yet. */
  aheadBytes = 0;
  private readonly runtime: Pick<Runtime, 'clock' | 'timers'>;
  private readonly rules: CacheRules<Value>;
  /** In the order of their last use. */
  private readonly entries = new Map<string, Entry<Value>>();
  private timer: Timer | undefined;

  constructor(runtime: Pick<Runtime, 'clock' | 'timers'>, rules: CacheRules<Value>) {
    this.runtime = runtime;
    this.rules = rules;
  }

  /** Passes the value of `key` to `take`. The value may be released as soon as `take` has returned. */
  async use<Result>(
    key: string,
    download: () => Promise<Value>,
    take: (value: Value) => Result,
  ): Promise<Result> {
    const entry = this.entries.get(key) ?? this.start(key, download, 0);
    this.entries.delete(key);
    this.entries.set(key, entry);
    entry.usedMs = this.runtime.clock.monotonicMs();
    this.endAhead(entry);
    entry.users++;
    try {
      return take(await entry.loading);
    } finally {
      entry.users--;
      this.releaseIfUnused(entry);
    }
  }

  /** Starts the download of `key`, unless it is there. A failure is left for the next {@link use} to meet again. */
  prefetch(key: string, expectedBytes: number, download: () => Promise<Value>): void {
    if (this.entries.has(key)) return;
    const entry = this.start(key, download, expectedBytes);
    entry.isAhead = true;
    this.aheadBytes += expectedBytes;
    entry.loading.catch(() => {});
  }

  /** Drops the entries whose keys start with `prefix`. */
  forget(prefix: string): void {
    for (const entry of this.entries.values()) if (entry.key.startsWith(prefix)) this.drop(entry);
  }

  private start(key: string, download: () => Promise<Value>, bytes: number): Entry<Value> {
    const usedMs = this.runtime.clock.monotonicMs();
    const loading = download().then(
      value => this.onLoaded(entry, value),
      (error: unknown) => {
        this.drop(entry);
        throw error;
      },
    );
    const entry: Entry<Value> = { key, loading, loaded: undefined, bytes, users: 0, isAhead: false, usedMs };
    this.entries.set(key, entry);
    this.bytes += bytes;
    this.timer ??= this.runtime.timers.after(SWEEP_MS, () => this.sweep());
    return entry;
  }

  private onLoaded(entry: Entry<Value>, value: Value): Value {
    entry.loaded = { value };
    if (!this.has(entry)) {
      this.releaseIfUnused(entry);
      return value;
    }
    const moreBytes = this.rules.sizeOf(value) - entry.bytes;
    entry.bytes += moreBytes;
    this.bytes += moreBytes;
    if (entry.isAhead) this.aheadBytes += moreBytes;
    const bytesMax = this.rules.bytesMax();
    // Prefetched entries go last: the others have been used already.
    for (const mayBeAhead of [false, true]) {
      for (const each of this.entries.values()) {
        if (this.bytes <= bytesMax) return value;
        if (each.loaded !== undefined && (mayBeAhead || !each.isAhead)) this.drop(each);
      }
    }
    return value;
  }

  private sweep(): void {
    this.timer = undefined;
    const unusedMsMax = this.rules.unusedMsMax();
    const nowMs = this.runtime.clock.monotonicMs();
    for (const entry of this.entries.values()) {
      if (unusedMsMax < 0 || nowMs - entry.usedMs <= unusedMsMax) break;
      if (entry.loaded !== undefined) this.drop(entry);
    }
    if (this.entries.size > 0) this.timer = this.runtime.timers.after(SWEEP_MS, () => this.sweep());
  }

  private has(entry: Entry<Value>): boolean {
    return this.entries.get(entry.key) === entry;
  }

  private endAhead(entry: Entry<Value>): void {
    if (entry.isAhead) this.aheadBytes -= entry.bytes;
    entry.isAhead = false;
  }

  private drop(entry: Entry<Value>): void {
    if (!this.has(entry)) return;
    this.entries.delete(entry.key);
    this.endAhead(entry);
    this.bytes -= entry.bytes;
    this.releaseIfUnused(entry);
    if (this.entries.size > 0) return;
    this.timer?.cancel();
    this.timer = undefined;
  }

  private releaseIfUnused(entry: Entry<Value>): void {
    const { loaded } = entry;
    if (loaded === undefined || entry.users > 0 || this.has(entry)) return;
    entry.loaded = undefined;
    this.rules.release?.(loaded.value);
  }
}
