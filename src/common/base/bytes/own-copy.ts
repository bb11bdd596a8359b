/**
 * A copy with memory of its own, for bytes that live long. `Buffer.from` and `Buffer.concat` put a small copy into a
 * block of Node's pool, and the copy keeps all 64 KiB of that block alive.
 */
export function ownCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}
