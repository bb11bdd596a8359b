/*
 * XXH3, 64 bits, without a seed: a non-cryptographic hash. Apache Kafka keeps such hashes in its records. For inputs of
 * some KB; written for correctness, not for speed.
 */

const MASK = 0xffff_ffff_ffff_ffffn;
const LOW = 0xffff_ffffn;

const PRIME32 = [0x9e3779b1n, 0x85ebca77n, 0xc2b2ae3dn] as const;
const PRIME64 = [
  0x9e3779b185ebca87n,
  0xc2b2ae3d27d4eb4fn,
  0x165667b19e3779f9n,
  0x85ebca77c2b2ae63n,
  0x27d4eb2f165667c5n,
] as const;
const PRIME_MX1 = 0x165667919e3779f9n;
const PRIME_MX2 = 0x9fb21c651e98df25n;

const SECRET = Buffer.from(
  'b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221' +
    'b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8' +
    'a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb' +
    '170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e',
  'hex',
);

const STRIPE = 64;
/** The stripes that share a pass over the secret: it moves on by 8 bytes for each. */
const STRIPES_PER_BLOCK = (SECRET.length - STRIPE) / 8;

const u64 = (bytes: Buffer, at: number): bigint => bytes.readBigUInt64LE(at);
const u32 = (bytes: Buffer, at: number): bigint => BigInt(bytes.readUInt32LE(at));

/** The two halves of the 128-bit product, folded into one. */
function foldedProduct(a: bigint, b: bigint): bigint {
  const product = a * b;
  return (product & MASK) ^ (product >> 64n);
}

function avalanche(value: bigint): bigint {
  let hash = value ^ (value >> 37n);
  hash = (hash * PRIME_MX1) & MASK;
  return hash ^ (hash >> 32n);
}

function avalanche64(value: bigint): bigint {
  let hash = value ^ (value >> 33n);
  hash = (hash * PRIME64[1]) & MASK;
  hash ^= hash >> 29n;
  hash = (hash * PRIME64[2]) & MASK;
  return hash ^ (hash >> 32n);
}

function rotateLeft(value: bigint, bits: bigint): bigint {
  return ((value << bits) | (value >> (64n - bits))) & MASK;
}

function byteSwap(value: bigint): bigint {
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigUInt64LE(value);
  return bytes.readBigUInt64BE();
}

function mix16(input: Buffer, at: number, secretAt: number): bigint {
  return foldedProduct(
    u64(input, at) ^ u64(SECRET, secretAt),
    u64(input, at + 8) ^ u64(SECRET, secretAt + 8),
  );
}

/** The hash as an unsigned number. */
export function xxh3(input: Buffer): bigint {
  const { length } = input;
  if (length <= 16) return hashUpTo16(input);
  if (length <= 128) return hashUpTo128(input);
  if (length <= 240) return hashUpTo240(input);
  return hashLong(input);
}

function hashUpTo16(input: Buffer): bigint {
  const { length } = input;
  if (length > 8) {
    const low = u64(input, 0) ^ u64(SECRET, 24) ^ u64(SECRET, 32);
    const high = u64(input, length - 8) ^ u64(SECRET, 40) ^ u64(SECRET, 48);
    return avalanche((BigInt(length) + byteSwap(low) + high + foldedProduct(low, high)) & MASK);
  }
  if (length >= 4) {
    const combined = u32(input, length - 4) + (u32(input, 0) << 32n);
    const keyed = combined ^ u64(SECRET, 8) ^ u64(SECRET, 16);
    let hash = keyed ^ rotateLeft(keyed, 49n) ^ rotateLeft(keyed, 24n);
    hash = (hash * PRIME_MX2) & MASK;
    hash ^= (hash >> 35n) + BigInt(length);
    hash = (hash * PRIME_MX2) & MASK;
    return hash ^ (hash >> 28n);
  }
  if (length > 0) {
    const [first, middle, last] = [input[0]!, input[length >> 1]!, input[length - 1]!];
    const combined = BigInt(((first << 16) | (middle << 24) | last | (length << 8)) >>> 0);
    return avalanche64(combined ^ u32(SECRET, 0) ^ u32(SECRET, 4));
  }
  return avalanche64(u64(SECRET, 56) ^ u64(SECRET, 64));
}

function hashUpTo128(input: Buffer): bigint {
  const { length } = input;
  let hash = BigInt(length) * PRIME64[0];
  for (let i = Math.ceil(length / 32) - 1; i >= 0; i--) {
    hash += mix16(input, 16 * i, 32 * i) + mix16(input, length - 16 * (i + 1), 32 * i + 16);
  }
  return avalanche(hash & MASK);
}

function hashUpTo240(input: Buffer): bigint {
  const { length } = input;
  let hash = BigInt(length) * PRIME64[0];
  for (let i = 0; i < 8; i++) hash += mix16(input, 16 * i, 16 * i);
  hash = avalanche(hash & MASK);
  for (let i = 8; i < length >> 4; i++) hash += mix16(input, 16 * i, 16 * (i - 8) + 3);
  return avalanche((hash + mix16(input, length - 16, 136 - 17)) & MASK);
}

function hashLong(input: Buffer): bigint {
  const lanes: bigint[] = [
    PRIME32[2],
    PRIME64[0],
    PRIME64[1],
    PRIME64[2],
    PRIME64[3],
    PRIME32[1],
    PRIME64[4],
    PRIME32[0],
  ];
  const { length } = input;
  const stripes = Math.floor((length - 1) / STRIPE);
  for (let stripe = 0; stripe < stripes; stripe++) {
    const inBlock = stripe % STRIPES_PER_BLOCK;
    accumulate(lanes, input, stripe * STRIPE, inBlock * 8);
    if (inBlock === STRIPES_PER_BLOCK - 1) scramble(lanes);
  }
  accumulate(lanes, input, length - STRIPE, SECRET.length - STRIPE - 7);
  let hash = BigInt(length) * PRIME64[0];
  for (let i = 0; i < 4; i++) {
    const secretAt = 11 + 16 * i;
    hash += foldedProduct(
      lanes[2 * i]! ^ u64(SECRET, secretAt),
      lanes[2 * i + 1]! ^ u64(SECRET, secretAt + 8),
    );
  }
  return avalanche(hash & MASK);
}

function accumulate(lanes: bigint[], input: Buffer, at: number, secretAt: number): void {
  for (let i = 0; i < 8; i++) {
    const value = u64(input, at + 8 * i);
    const keyed = value ^ u64(SECRET, secretAt + 8 * i);
    lanes[i ^ 1] = (lanes[i ^ 1]! + value) & MASK;
    lanes[i] = (lanes[i]! + (keyed & LOW) * (keyed >> 32n)) & MASK;
  }
}

function scramble(lanes: bigint[]): void {
  for (let i = 0; i < 8; i++) {
    const lane = lanes[i]!;
    lanes[i] = ((lane ^ (lane >> 47n) ^ u64(SECRET, SECRET.length - STRIPE + 8 * i)) * PRIME32[0]) & MASK;
  }
}
