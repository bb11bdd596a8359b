/** The highest number of entries, and of characters in all keys together. */
const ENTRIES_MAX = 20_000;
const KEY_CHARACTERS_MAX = 4 * 1024 * 1024;
/** The time after which an unused entry is removed, in ms. The same as in Kafka. */
const IDLE_MS = 3_600_000;
/** The shortest time between two moves of an entry in the order of use, in ms. It saves work for busy entries. */
const PLACE_MS = 60_000;

interface Entry<V> {
  readonly value: V;
  usedMs: number;
}

/**
 * A map of recently used entries. Clients can choose the keys (such as client ids), so its size is limited: the least
 * recently used entries are removed.
 */
export class RecentMap<V> {
  /** The entries, the least recently used first. */
  private readonly entries = new Map<string, Entry<V>>();
  private characters = 0;

  get size(): number {
    return this.entries.size;
  }

  get(key: string, nowMs: number): V | undefined {
    const entry = this.entries.get(key);
    if (entry === undefined) return undefined;
    if (nowMs - entry.usedMs > PLACE_MS) {
      entry.usedMs = nowMs;
      this.entries.delete(key);
      this.entries.set(key, entry);
    }
    return entry.value;
  }

  /** Adds an entry. `key` must not exist yet. */
  add(key: string, value: V, nowMs: number): void {
    this.entries.set(key, { value, usedMs: nowMs });
    this.characters += key.length;
    for (const [oldest, { usedMs }] of this.entries) {
      const isFull = this.entries.size > ENTRIES_MAX || this.characters > KEY_CHARACTERS_MAX;
      if (oldest === key || (!isFull && nowMs - usedMs <= IDLE_MS)) return;
      this.entries.delete(oldest);
      this.characters -= oldest.length;
    }
  }

  *values(): Iterable<V> {
    for (const { value } of this.entries.values()) yield value;
  }
}
