import { invariant } from '../assert.ts';
import { writeInt16BE, writeInt32BE } from './big-endian.ts';
import { type Int64, writeInt64 } from '../int64.ts';
import { type Uuid, writeUuid } from '../uuid.ts';

const TWO_32 = 0x1_0000_0000;
/** Larger byte strings are referenced, not copied, by {@link ByteWriter.chunk}. */
const REFERENCE_MIN_BYTES = 4096;
/** Up to this length a loop over the characters of a string is faster than a call into Node. */
const SHORT_STRING_LENGTH = 48;

/** Stands in the output for bytes that are not in memory. The reader of the output knows where they are. */
export interface Gap {
  readonly length: number;
}

/**
 * Writes big-endian values into a list of chunks. Small values go into a growing buffer; large byte strings (record
 * data) are kept by reference, so that a response leaves as one gathered write without a copy of its records.
 */
export class ByteWriter {
  private done: Buffer[] = [];
  /** The chunks and gaps before `done`; `undefined` if there is no gap. */
  private withGaps: (Buffer | Gap)[] | undefined;
  private doneBytes = 0;
  private readonly sizeHint: number;
  private buffer: Buffer;
  private start = 0;
  private next = 0;

  constructor(sizeHint = 256) {
    this.sizeHint = sizeHint;
    this.buffer = Buffer.allocUnsafeSlow(Math.max(16, sizeHint));
  }

  /** Bytes written so far. */
  get size(): number {
    return this.doneBytes + this.next - this.start;
  }

  /** Makes room for `size` bytes in the current buffer and returns where they start. */
  private reserve(size: number): number {
    const at = this.next;
    const end = at + size;
    if (end > this.buffer.length) return this.grow(size);
    this.next = end;
    return at;
  }

  private grow(size: number): number {
    const used = this.next - this.start;
    const larger = Buffer.allocUnsafeSlow(Math.max((used + size) * 2, this.sizeHint, 64));
    this.buffer.copy(larger, 0, this.start, this.next);
    this.buffer = larger;
    this.start = 0;
    this.next = used + size;
    return used;
  }

  int8(value: number): void {
    const at = this.reserve(1);
    this.buffer[at] = value;
  }

  bool(value: boolean): void {
    const at = this.reserve(1);
    this.buffer[at] = value ? 1 : 0;
  }

  int16(value: number): void {
    const at = this.reserve(2);
    writeInt16BE(this.buffer, value, at);
  }

  uint16(value: number): void {
    const at = this.reserve(2);
    this.buffer.writeUInt16BE(value, at);
  }

  int32(value: number): void {
    const at = this.reserve(4);
    writeInt32BE(this.buffer, value, at);
  }

  uint32(value: number): void {
    const at = this.reserve(4);
    this.buffer.writeUInt32BE(value, at);
  }

  int64(value: Int64): void {
    const at = this.reserve(8);
    writeInt64(this.buffer, at, value);
  }

  float64(value: number): void {
    const at = this.reserve(8);
    this.buffer.writeDoubleBE(value, at);
  }

  uuid(value: Uuid): void {
    const at = this.reserve(16);
    // A value that is refused adds nothing.
    this.next = at;
    writeUuid(this.buffer, at, value);
    this.next = at + 16;
  }

  /** `value` is an unsigned integer below 2^32. */
  uvarint(value: number): void {
    if (value < 0x80) {
      const at = this.reserve(1);
      this.buffer[at] = value;
      return;
    }
    let rest = value >>> 0;
    while (rest >= 0x80) {
      const at = this.reserve(1);
      this.buffer[at] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    const at = this.reserve(1);
    this.buffer[at] = rest;
  }

  /** Zigzag; `value` is a signed 32-bit integer. */
  varint(value: number): void {
    this.uvarint(((value << 1) ^ (value >> 31)) >>> 0);
  }

  /** Zigzag, 64 bits. */
  varlong(value: Int64): void {
    if (typeof value === 'number' && value >= -0x4000_0000 && value < 0x4000_0000) {
      this.varint(value);
      return;
    }
    const wide = BigInt(value);
    let rest = BigInt.asUintN(64, (wide << 1n) ^ (wide >> 63n));
    while (rest >= 0x80n) {
      this.int8(Number(rest & 0x7fn) | 0x80);
      rest >>= 7n;
    }
    this.int8(Number(rest));
  }

  /** UTF-8 bytes without a length. `size` is `utf8Size(text)`. */
  utf8(text: string, size: number): void {
    const at = this.reserve(size);
    const { buffer } = this;
    if (size > SHORT_STRING_LENGTH || size !== text.length) buffer.write(text, at, size, 'utf8');
    else for (let index = 0; index < size; index++) buffer[at + index] = text.charCodeAt(index);
  }

  /** Copies `bytes`. */
  bytes(bytes: Uint8Array): void {
    const at = this.reserve(bytes.length);
    this.buffer.set(bytes, at);
  }

  /** Appends `bytes`, by reference if large. The caller must not change them afterwards. */
  chunk(bytes: Buffer): void {
    if (bytes.length < REFERENCE_MIN_BYTES) {
      this.bytes(bytes);
      return;
    }
    this.seal();
    this.done.push(bytes);
    this.doneBytes += bytes.length;
  }

  /** Appends a gap behind at least one byte. The output can then only be taken with {@link takeWithGaps}. */
  gap(gap: Gap): void {
    this.seal();
    this.withGaps ??= [];
    for (const chunk of this.done.splice(0)) this.withGaps.push(chunk);
    this.withGaps.push(gap);
    this.doneBytes += gap.length;
  }

  /** Overwrites the 4 bytes at `position` of the output, which must still be in its first chunk. */
  patchInt32(position: number, value: number): void {
    const first = (this.withGaps ?? this.done)[0] as Buffer | undefined;
    if (first !== undefined) first.writeInt32BE(value, position);
    else writeInt32BE(this.buffer, value, this.start + position);
  }

  private seal(): void {
    if (this.next > this.start) {
      this.done.push(this.buffer.subarray(this.start, this.next));
      this.doneBytes += this.next - this.start;
      this.start = this.next;
    }
  }

  /** All bytes written, in order, as few chunks. The writer may not be used afterwards. */
  chunks(): Buffer[] {
    invariant(this.withGaps === undefined, 'gaps', 'bytes that are not in memory cannot be taken');
    this.seal();
    return this.done;
  }

  /** Returns all bytes written as one buffer, and empties the writer. Later writes continue in the same memory. */
  take(): Buffer {
    const taken = this.doneBytes === 0 ? this.buffer.subarray(this.start, this.next) : this.concat();
    this.clear();
    return taken;
  }

  /** As {@link take}, in the chunks of {@link chunks}. */
  takeChunks(): Buffer[] {
    const taken = this.chunks();
    this.done = [];
    this.clear();
    return taken;
  }

  /** As {@link takeChunks}, with the arguments of {@link gap} in their places. */
  takeWithGaps<Known extends Gap>(): (Buffer | Known)[] {
    const before = this.withGaps as (Buffer | Known)[] | undefined;
    this.withGaps = undefined;
    return before === undefined ? this.takeChunks() : before.concat(this.takeChunks());
  }

  /** Forgets what was written since the last {@link take}. */
  clear(): void {
    if (this.done.length > 0) this.done = [];
    this.withGaps = undefined;
    this.doneBytes = 0;
    this.start = this.next;
    // Do not hold on to memory that one large value has needed.
    if (this.buffer.length > this.sizeHint * 4) {
      this.buffer = Buffer.allocUnsafeSlow(this.sizeHint);
      this.start = 0;
      this.next = 0;
    }
  }

  /** All bytes written as one buffer. The writer may not be used afterwards. */
  concat(): Buffer {
    const chunks = this.chunks();
    return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks, this.doneBytes);
  }
}

/** The size of `text` in UTF-8, as `Buffer.byteLength`. */
export function utf8Size(text: string): number {
  const { length } = text;
  if (length > SHORT_STRING_LENGTH) return Buffer.byteLength(text);
  let bits = 0;
  for (let index = 0; index < length; index++) bits |= text.charCodeAt(index);
  return bits < 0x80 ? length : Buffer.byteLength(text);
}

/** The size of `value` as an unsigned varint. */
export function uvarintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  if (value < 0x1000_0000) return 4;
  return 5;
}

/** The size of `value` as a zigzag varint of 32 bits. */
export function varintSize(value: number): number {
  return uvarintSize(((value << 1) ^ (value >> 31)) >>> 0);
}

/** The size of `value` as a zigzag varint of 64 bits. */
export function varlongSize(value: Int64): number {
  if (typeof value === 'number' && value >= -0x4000_0000 && value < 0x4000_0000) return varintSize(value);
  const wide = BigInt(value);
  let rest = BigInt.asUintN(64, (wide << 1n) ^ (wide >> 63n));
  if (rest < BigInt(TWO_32) && rest < 0x8_0000_0000n) return uvarintSize(Number(rest));
  let size = 1;
  while (rest >= 0x80n) {
    size++;
    rest >>= 7n;
  }
  return size;
}
