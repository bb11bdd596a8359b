import { SimRandom } from '../../support/runtime/sim-random.ts';

/**
 * The value of a record: `text`, a zero, and binary padding up to `size` bytes. The padding has random bytes and then
 * zeros, which a recovery must not take for a torn write.
 */
export function paddedValue(text: string, size: number): Buffer {
  const value = Buffer.alloc(Math.max(size, text.length));
  const start = value.write(text, 'latin1') + 1;
  const random = new SimRandom(size, text);
  if (start < size) value.set(random.bytes(random.below(size - start)), start);
  return value;
}

/** A value without its padding. */
export function textOf(value: Buffer | null): string {
  if (value === null) return '';
  const end = value.indexOf(0);
  return value.toString('latin1', 0, end < 0 ? value.length : end);
}
