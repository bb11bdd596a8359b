import { type Uuid, uuidToBytes } from '../../../../common/base/uuid.ts';

/*
 * Apache Kafka's assignors walk over hash tables of Java: who comes first there gets the partition that is left over.
 * To give the same members the same partitions, ours walk in the same order. Keys that share a place in the table
 * stand as they were given; in Kafka, in the order of their insertion.
 */

const LOAD_FACTOR = 0.75;
const CAPACITY_MIN = 16;

/**
 * Sorts `keys` as a `HashMap` iterates after they were inserted one by one. With `isCopy`, as a `HashSet` that was
 * constructed from a collection, which may have a larger table. `capacityMin` is the empty table's size, a power of 2.
 */
export function hashOrder<K>(
  keys: readonly K[],
  hashOf: (key: K) => number,
  isCopy = false,
  capacityMin = CAPACITY_MIN,
): K[] {
  const least = isCopy ? Math.floor(keys.length / LOAD_FACTOR) + 1 : keys.length / LOAD_FACTOR;
  let capacity = capacityMin;
  while (capacity < least) capacity *= 2;
  const placeOf = (key: K): number => {
    const hash = hashOf(key);
    return (hash ^ (hash >>> 16)) & (capacity - 1);
  };
  return keys
    .map(key => ({ key, place: placeOf(key) }))
    .sort((a, b) => a.place - b.place)
    .map(({ key }) => key);
}

/** `org.apache.kafka.common.Uuid.hashCode`. */
export function uuidHashCode(uuid: Uuid): number {
  const bytes = uuidToBytes(uuid);
  return bytes.readInt32BE(0) ^ bytes.readInt32BE(4) ^ bytes.readInt32BE(8) ^ bytes.readInt32BE(12);
}

/** `org.apache.kafka.common.Uuid.compareTo`: as two signed numbers of 64 bits. */
export function compareUuids(a: Uuid, b: Uuid): number {
  const [left, right] = [uuidToBytes(a), uuidToBytes(b)];
  for (const at of [0, 8]) {
    const [x, y] = [left.readBigInt64BE(at), right.readBigInt64BE(at)];
    if (x !== y) return x < y ? -1 : 1;
  }
  return 0;
}
