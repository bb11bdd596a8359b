import { ALLOCATION_BYTES, VIEW_BYTES } from './bytes/buffer-overhead.ts';

/* The sizes of V8's objects on 64 bits. A hash table is counted as two thirds full. */
const SLOT_BYTES = 8;
const OBJECT_BYTES = 24;
const ARRAY_BYTES = 48;
const STRING_BYTES = 24;
const TABLE_BYTES = 150;
/** One entry of a `Map`, a `Set` or a `PersistentMap`, without its key and value. */
export const ENTRY_BYTES = 56;

/** The sum of the memory of several holders. */
export interface MemoryAccount {
  usedBytes: number;
}

/** A text with one character beyond Latin-1 takes two bytes for each. */
export function textBytesOf(text: string): number {
  return STRING_BYTES + 2 * text.length;
}

/**
 * Estimates the memory of plain data without cycles. The time is proportional to the size. Data that several values
 * share counts for each of them, except for empty maps and sets, which are usually constants.
 */
export function heapBytesOf(value: unknown): number {
  if (typeof value === 'string') return textBytesOf(value);
  if (typeof value !== 'object' || value === null) return 0;
  if (value instanceof Uint8Array) return VIEW_BYTES + ALLOCATION_BYTES + value.length;
  let bytes = 0;
  if (Array.isArray(value)) {
    for (const each of value) bytes += SLOT_BYTES + heapBytesOf(each);
    return ARRAY_BYTES + bytes;
  }
  if (value instanceof Map) {
    for (const [key, each] of value) bytes += ENTRY_BYTES + heapBytesOf(key) + heapBytesOf(each);
    return bytes && TABLE_BYTES + bytes;
  }
  if (value instanceof Set) {
    for (const each of value) bytes += ENTRY_BYTES + heapBytesOf(each);
    return bytes && TABLE_BYTES + bytes;
  }
  for (const key in value) bytes += SLOT_BYTES + heapBytesOf((value as Record<string, unknown>)[key]);
  return OBJECT_BYTES + bytes;
}
