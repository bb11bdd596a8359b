const LOAD_FACTOR = 0.75;
const DEFAULT_CAPACITY = 16;
/** A table below `SMALL_CAPACITY` grows when more keys than this share one bucket. */
const PLACE_MAX = 8;
const SMALL_CAPACITY = 64;

/** A key with the hash that Java gives it. */
interface Entry<K, V> {
  readonly key: K;
  readonly hash: number;
  readonly value: V;
}

/**
 * A map with the iteration order of a `java.util.HashMap` after the same operations. Apache Kafka's share assignor
 * depends on that order, and ours must give the same assignments.
 */
export class HashTable<K, V> {
  private readonly hashOf: (key: K) => number;
  private readonly entries = new Map<K, Entry<K, V>>();
  private places: Entry<K, V>[][];

  /** `capacity` is the minimum number of buckets, as in the constructor of `HashMap`. */
  constructor(hashOf: (key: K) => number, capacity = DEFAULT_CAPACITY) {
    this.hashOf = hashOf;
    let size = 1;
    while (size < capacity) size *= 2;
    this.places = Array.from({ length: size }, () => []);
  }

  /** A table of the size that Kafka's assignors choose for `count` keys. */
  static forCount<K, V>(hashOf: (key: K) => number, count: number): HashTable<K, V> {
    return new HashTable(hashOf, Math.floor((count + 1) / LOAD_FACTOR + 1));
  }

  get size(): number {
    return this.entries.size;
  }

  get(key: K): V | undefined {
    return this.entries.get(key)?.value;
  }

  has(key: K): boolean {
    return this.entries.has(key);
  }

  /** As `put` of a new key, which comes last in its bucket. */
  add(key: K, value: V): void {
    if (this.entries.has(key)) return;
    const place = this.insert(key, value, 'last');
    if (place.length > PLACE_MAX && this.places.length < SMALL_CAPACITY) this.grow();
    if (this.isFull) this.grow();
  }

  /** As `computeIfAbsent`: a new key comes first in its bucket. */
  getOrAdd(key: K, make: () => V): V {
    if (this.isFull) this.grow();
    const known = this.entries.get(key);
    if (known !== undefined) return known.value;
    const value = make();
    const place = this.insert(key, value, 'first');
    if (place.length > PLACE_MAX - 1 && this.places.length < SMALL_CAPACITY) this.grow();
    return value;
  }

  delete(key: K): void {
    const entry = this.entries.get(key);
    if (entry === undefined) return;
    this.entries.delete(key);
    const place = this.placeOf(entry);
    place.splice(place.indexOf(entry), 1);
  }

  /** A copy of the keys, so that the caller can change the table while it iterates. */
  keys(): K[] {
    return this.places.flatMap(place => place.map(({ key }) => key));
  }

  private get isFull(): boolean {
    return this.entries.size > this.places.length * LOAD_FACTOR;
  }

  private insert(key: K, value: V, where: 'first' | 'last'): Entry<K, V>[] {
    const hash = this.hashOf(key);
    const entry = { key, hash: hash ^ (hash >>> 16), value };
    this.entries.set(key, entry);
    const place = this.placeOf(entry);
    if (where === 'first') place.unshift(entry);
    else place.push(entry);
    return place;
  }

  private placeOf({ hash }: Entry<K, V>): Entry<K, V>[] {
    return this.places[hash & (this.places.length - 1)]!;
  }

  /** Keys that still share a bucket keep their order. */
  private grow(): void {
    const former = this.places;
    this.places = Array.from({ length: former.length * 2 }, () => []);
    for (const place of former) for (const entry of place) this.placeOf(entry).push(entry);
  }
}
