const SEED = 0x9747b28c;
const M = 0x5bd1e995;

/** The 32-bit hash of keys by which Kafka's clients choose partitions (MurmurHash2). */
export function murmur2(key: Buffer): number {
  const words = key.length >> 2;
  let hash = SEED ^ key.length;
  for (let index = 0; index < words; index++) {
    let word = Math.imul(key.readInt32LE(index * 4), M);
    word ^= word >>> 24;
    hash = Math.imul(hash, M) ^ Math.imul(word, M);
  }
  const rest = key.subarray(words * 4);
  if (rest.length > 0) {
    for (const [index, byte] of rest.entries()) hash ^= byte << (8 * index);
    hash = Math.imul(hash, M);
  }
  hash ^= hash >>> 13;
  hash = Math.imul(hash, M);
  return hash ^ (hash >>> 15);
}

/** The partition for a key. Kafka's Java producer chooses the same one. */
export function partitionForKey(key: Buffer, partitions: number): number {
  return (murmur2(key) & 0x7fff_ffff) % partitions;
}
