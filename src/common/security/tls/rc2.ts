/** The permutation of bytes that RC2 is built on (RFC 2268). */
const PI = Buffer.from(
  'd978f9c419ddb5ed28e9fd794aa0d89dc67e37832b76538e624c6488448bfba2179a59f587b34f1361456d8d09817d32' +
    'bd8f40eb86b77b0bf09521225c6b4e8254d66593ce60b21c7356c014a78cf1dc1275ca1f3bbee4d1423dd430a33cb626' +
    '6fbf0eda4669075727f21d9bbc944303f811c7f690ef3ee706c3d52fc8661ed708e8eade8052eef784aa72ac354d6a2a' +
    '961ad2715a1549744b9fd05e0418a4ecc2e0416e0f51cbcc2491af50a1f47039997c3a8523b8b47afc02365b25559731' +
    '2d5dfa98e38a92ae05df2910676cbac9d300e6cfe19ea82c6316013f58e289a90d38341bab33ffb0bb480c5fb9b1cd2e' +
    'c5f3db47e5a59c770aa62068fe7fc1ad',
  'hex',
);

const BLOCK_BYTES = 8;
const ROTATIONS = [1, 2, 3, 5] as const;

/**
 * Decrypts RC2 in CBC mode. The certificates in PKCS12 files from before 2021 are encrypted with it, and OpenSSL 3 no
 * longer knows it. Removes the padding (PKCS#7); returns `undefined` for bad padding, which indicates a wrong key.
 */
export function decryptRc2(key: Buffer, effectiveBits: number, iv: Buffer, data: Buffer): Buffer | undefined {
  if (data.length === 0 || data.length % BLOCK_BYTES !== 0) return undefined;
  const words = expandKey(key, effectiveBits);
  const plain = Buffer.alloc(data.length);
  let previous = iv;
  for (let at = 0; at < data.length; at += BLOCK_BYTES) {
    const block = data.subarray(at, at + BLOCK_BYTES);
    decryptBlock(words, block, plain.subarray(at, at + BLOCK_BYTES));
    for (let index = 0; index < BLOCK_BYTES; index++) plain[at + index]! ^= previous[index]!;
    previous = block;
  }
  const padding = plain.at(-1)!;
  if (padding < 1 || padding > BLOCK_BYTES) return undefined;
  return plain.subarray(0, plain.length - padding);
}

function expandKey(key: Buffer, effectiveBits: number): Uint16Array {
  const bytes = Buffer.alloc(128);
  key.copy(bytes);
  for (let index = key.length; index < 128; index++) {
    bytes[index] = PI[(bytes[index - 1]! + bytes[index - key.length]!) & 0xff]!;
  }
  const effectiveBytes = Math.ceil(effectiveBits / 8);
  const mask = 0xff >> (8 * effectiveBytes - effectiveBits);
  bytes[128 - effectiveBytes] = PI[bytes[128 - effectiveBytes]! & mask]!;
  for (let index = 127 - effectiveBytes; index >= 0; index--) {
    bytes[index] = PI[bytes[index + 1]! ^ bytes[index + effectiveBytes]!]!;
  }
  return Uint16Array.from({ length: 64 }, (_, index) => bytes.readUInt16LE(2 * index));
}

function decryptBlock(words: Uint16Array, from: Buffer, to: Buffer): void {
  const r = Uint16Array.from({ length: 4 }, (_, index) => from.readUInt16LE(2 * index));
  let next = 63;
  for (let round = 15; round >= 0; round--) {
    for (let index = 3; index >= 0; index--) {
      const bits = ROTATIONS[index]!;
      const rotated = (r[index]! >>> bits) | (r[index]! << (16 - bits));
      const a = r[(index + 3) & 3]!;
      r[index] = rotated - words[next--]! - (a & r[(index + 2) & 3]!) - (~a & r[(index + 1) & 3]!);
    }
    if (round !== 5 && round !== 11) continue;
    for (let index = 3; index >= 0; index--) r[index] = r[index]! - words[r[(index + 3) & 3]! & 63]!;
  }
  for (let index = 0; index < 4; index++) to.writeUInt16LE(r[index]!, 2 * index);
}
