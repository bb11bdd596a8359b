/** A record that waits its turn among the records with the same key. */
export interface Chained {
  /** A hash of the record's key; `undefined` if the record has no key, or if the order of keys is not kept. */
  readonly key: number | undefined;
  /** The record with the same key that must be complete first. */
  before: Chained | undefined;
  after: Chained | undefined;
}

/**
 * The incomplete records of each key, in the order of their offsets. Only the first one of a key may be handed out.
 *
 * Keys are hashes: two keys with the same hash share a chain, which delays a record and never breaks the order.
 */
export class KeyChains<Entry extends Chained> {
  /** The last record of each key. */
  private readonly ends = new Map<number, Entry>();

  /** The number of keys with incomplete records. */
  get size(): number {
    return this.ends.size;
  }

  /** Adds a record behind all records of its key. */
  append(entry: Entry): void {
    if (entry.key === undefined) return;
    const end = this.ends.get(entry.key);
    if (end !== undefined) {
      end.after = entry;
      entry.before = end;
    }
    this.ends.set(entry.key, entry);
  }

  /** Removes a record. Returns the record that this makes the first of its key, if there is one. */
  remove(entry: Entry): Entry | undefined {
    const { key } = entry;
    if (key === undefined) return undefined;
    const before = entry.before as Entry | undefined;
    const after = entry.after as Entry | undefined;
    if (before !== undefined) before.after = after;
    if (after !== undefined) after.before = before;
    else if (before !== undefined) this.ends.set(key, before);
    else if (this.ends.get(key) === entry) this.ends.delete(key);
    entry.before = undefined;
    entry.after = undefined;
    return before === undefined ? after : undefined;
  }
}
