import { isUtf8 } from 'node:buffer';

/** The result of a step, in place of a position, when the bytes do not fit. */
export const MISFIT = -1;

/** From this length on, a call of Node's own check of UTF-8 is faster than a loop. */
const LONG_TEXT_BYTES = 256;
const FIELD_CHARACTERS_MAX = 200;

/** Checks a key or value against one schema. */
export interface BytesCheck {
  /**
   * Whether the bytes of `walk` from `start` to its end fit. If not, `walk` has the field and the problem. `path` has
   * the rest of the header that has named the schema, if one has.
   */
  fits(walk: ByteWalk, start: number, path: Buffer | undefined): boolean;
}

/**
 * The state of walks over the keys and values in one buffer. Each step takes a position and returns the next one, or
 * {@link MISFIT}. No step throws, because an error costs as much as the walk over a hundred records.
 */
export class ByteWalk {
  readonly buffer: Buffer;
  /** The end of the current key or value, exclusive. */
  end = 0;
  /** The lower 32 bits of the last varint that {@link varint} has read. */
  value = 0;
  /** The work of all walks so far, in values. Values can be empty, so the bytes do not limit it. */
  steps = 0;
  /** A walk ends with a misfit when {@link steps} passes this number. */
  stepsMax = 0;
  /** The path of the field of the last misfit, as `.lines[0].sku`. */
  field = '';
  /** The rest of a sentence about that field. */
  problem = '';
  private readonly words: DataView;

  constructor(buffer: Buffer) {
    this.buffer = buffer;
    this.words = new DataView(buffer.buffer, buffer.byteOffset, buffer.length);
  }

  fail(problem: string): number {
    this.field = '';
    this.problem = problem;
    return MISFIT;
  }

  /** Like {@link fail}, as the result of a whole check. */
  refuse(problem: string, field = ''): false {
    this.fail(problem);
    this.failIn(field);
    return false;
  }

  cutOff(): number {
    return this.fail('is cut off');
  }

  /** Puts an outer part before the path of the last misfit. */
  failIn(part: string): number {
    if (this.field.length < FIELD_CHARACTERS_MAX)
      this.field = part.slice(0, FIELD_CHARACTERS_MAX) + this.field;
    else if (!this.field.startsWith('...')) this.field = `...${this.field}`;
    return MISFIT;
  }

  /** Reads a varint of at most 32 bits into {@link value}. */
  varint(at: number, end: number): number {
    const byte = at < end ? this.buffer[at]! : 0x80;
    if (byte >= 0x80) return this.longerVarint(at, end);
    this.value = byte;
    return at + 1;
  }

  /** Passes a varint of at most 64 bits. */
  varlong(start: number, end: number): number {
    const { buffer } = this;
    for (let at = start; at < end; at++) {
      const byte = buffer[at]!;
      if (at - start === 9 && byte > 1) return this.fail('has a number of more than 64 bits');
      if (byte < 0x80) return at + 1;
    }
    return this.cutOff();
  }

  /** Passes a string from `start` to `end`. Only a long string costs an allocation. */
  text(start: number, end: number): number {
    const isText =
      end - start < LONG_TEXT_BYTES
        ? this.isAscii(start, end) || isShortUtf8(this.buffer, start, end)
        : isUtf8(this.buffer.subarray(start, end));
    return isText ? end : this.fail('is not UTF-8');
  }

  isAscii(start: number, end: number): boolean {
    const { buffer, words } = this;
    let bits = 0;
    if (end - start < 4) {
      for (let at = start; at < end; at++) bits |= buffer[at]!;
    } else {
      // The last word may overlap the one before it.
      bits = words.getInt32(end - 4, true);
      for (let at = start; at < end - 4; at += 4) bits |= words.getInt32(at, true);
    }
    // This is 0x80808080 as a signed integer, which V8 needs no double for.
    return (bits & -0x7f7f7f80) === 0;
  }

  private longerVarint(start: number, end: number): number {
    let value = 0;
    for (let at = start, shift = 0; at < end; at++, shift += 7) {
      const byte = this.buffer[at]!;
      if (shift === 28 && byte > 0x0f) return this.fail('has a number of more than 32 bits');
      value |= (byte & 0x7f) << shift;
      if (byte >= 0x80) continue;
      this.value = value;
      return at + 1;
    }
    return this.cutOff();
  }
}

/** Follows the table of well-formed sequences in RFC 3629. */
function isShortUtf8(buffer: Buffer, start: number, end: number): boolean {
  for (let at = start; at < end;) {
    const first = buffer[at++]!;
    if (first < 0x80) continue;
    const next = at + (first < 0xe0 ? 1 : first < 0xf0 ? 2 : 3);
    if (first < 0xc2 || first > 0xf4 || next > end) return false;
    // These limits exclude overlong forms, surrogates, and numbers beyond Unicode.
    const second = buffer[at++]!;
    if (second < (first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80)) return false;
    if (second > (first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf)) return false;
    while (at < next) if ((buffer[at++]! & 0xc0) !== 0x80) return false;
  }
  return true;
}
