/** Decrypts RC4, which old private keys may be encrypted with, and which OpenSSL 3 no longer has. */
export function decryptRc4(key: Buffer, data: Buffer): Buffer {
  const state = Uint8Array.from({ length: 256 }, (_, index) => index);
  const swap = (a: number, b: number): void => {
    [state[a], state[b]] = [state[b]!, state[a]!];
  };
  for (let i = 0, j = 0; i < 256; i++) {
    j = (j + state[i]! + key[i % key.length]!) & 0xff;
    swap(i, j);
  }
  const plain = Buffer.from(data);
  for (let at = 0, j = 0; at < plain.length; at++) {
    const i = (at + 1) & 0xff;
    j = (j + state[i]!) & 0xff;
    swap(i, j);
    plain[at]! ^= state[(state[i]! + state[j]!) & 0xff]!;
  }
  return plain;
}
