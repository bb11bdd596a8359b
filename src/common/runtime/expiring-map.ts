import type { Clock } from './runtime.ts';

/** A map whose entries each have a lifetime. When it is full, a new entry replaces the one that was set first. */
export class ExpiringMap<Value> {
  private readonly clock: Clock;
  private readonly sizeMax: number;
  private readonly entries = new Map<string, { readonly value: Value; readonly untilMs: number }>();

  constructor(clock: Clock, sizeMax: number) {
    this.clock = clock;
    this.sizeMax = sizeMax;
  }

  get(key: string): Value | undefined {
    const entry = this.entries.get(key);
    return entry !== undefined && entry.untilMs > this.clock.monotonicMs() ? entry.value : undefined;
  }

  set(key: string, value: Value, lifetimeMs: number): void {
    this.entries.delete(key);
    if (this.entries.size >= this.sizeMax) this.entries.delete(this.entries.keys().next().value!);
    this.entries.set(key, { value, untilMs: this.clock.monotonicMs() + lifetimeMs });
  }

  delete(key: string): void {
    this.entries.delete(key);
  }

  clear(): void {
    this.entries.clear();
  }

  /** Frees the memory of expired entries. */
  sweep(): void {
    for (const key of this.entries.keys()) if (this.get(key) === undefined) this.entries.delete(key);
  }
}
