import { isUtf8 } from 'node:buffer';
import { parseExactJson } from '../../common/schemas/exact-json.ts';
import { DEPTH_MAX } from '../../common/schemas/limits.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const ZERO = 0x30;
const COLON = 0x3a;
const OPEN_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_BRACKET = 0x5d;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
const WORDS = ['true', 'false', 'null'].map(word => Buffer.from(word));
const SHORT_ESCAPES = Buffer.from('"\\/bfnrt');
const HEX_DIGITS = Buffer.from('0123456789abcdefABCDEF');
const EXACT_DIGITS_MAX = 15;
/** In place of a position: the bytes are not JSON, or are left to the parser. */
const FAILED = -1;

interface WantedField {
  readonly name: string;
  readonly bytes: Buffer;
  /** The fields that are wanted of this field; `undefined` if all of it is wanted. */
  readonly inner: readonly WantedField[] | undefined;
}

function fieldsOf(paths: readonly (readonly string[])[]): WantedField[] {
  return Array.from(new Set(paths.map(([name]) => name!)), name => {
    const rests = paths.filter(([first]) => first === name).map(path => path.slice(1));
    const inner = rests.some(rest => rest.length === 0) ? undefined : fieldsOf(rests);
    return { name, bytes: Buffer.from(name), inner };
  });
}

/**
 * Takes some fields out of the bytes of a JSON object. It checks all of the JSON, but builds only the wanted fields,
 * which takes a fraction of the time of `JSON.parse`.
 *
 * The private methods take the position at which a token starts, and return the position behind it or {@link FAILED}.
 */
export class JsonPicker {
  private readonly wanted: readonly WantedField[];
  private bytes: Buffer = Buffer.alloc(0);
  private end = 0;
  /** Whether the last string had an escape. */
  private hasEscape = false;
  /** The bits of all bytes in strings, joined by OR. */
  private bits = 0;

  /** A path is the names that lead to a field, at least one. */
  constructor(paths: readonly (readonly string[])[]) {
    this.wanted = fieldsOf(paths);
  }

  /**
   * Returns the wanted fields with the values of `parseExactJson`. Returns `undefined` if the bytes are not a JSON
   * object in UTF-8 within the limit of nesting, or if a name that might be wanted has an escape.
   */
  pick(bytes: Buffer, start: number, end: number): Map<string, unknown> | undefined {
    if (bytes[start] !== OPEN_BRACE) return undefined;
    this.bytes = bytes;
    this.end = end;
    this.bits = 0;
    const picked = new Map<string, unknown>();
    const after = this.object(start, 1, this.wanted, picked);
    if (after === FAILED || this.spaces(after) !== end) return undefined;
    return this.bits < 0x80 || isUtf8(bytes.subarray(start, end)) ? picked : undefined;
  }

  private object(
    start: number,
    depth: number,
    wanted?: readonly WantedField[],
    picked?: Map<string, unknown>,
  ): number {
    const { bytes } = this;
    if (depth > DEPTH_MAX) return FAILED;
    let at = this.spaces(start + 1);
    if (bytes[at] === CLOSE_BRACE) return at + 1;
    for (;;) {
      const nameEnd = bytes[at] === QUOTE ? this.string(at) : FAILED;
      if (nameEnd === FAILED || (wanted !== undefined && this.hasEscape)) return FAILED;
      const field = wanted && this.fieldNamed(wanted, at + 1, nameEnd - 1);
      at = this.spaces(nameEnd);
      if (bytes[at] !== COLON) return FAILED;
      at = this.spaces(at + 1);
      at = field === undefined ? this.value(at, depth) : this.field(at, depth, field, picked!);
      if (at === FAILED) return FAILED;
      at = this.spaces(at);
      if (bytes[at] !== COMMA) return bytes[at] === CLOSE_BRACE ? at + 1 : FAILED;
      at = this.spaces(at + 1);
    }
  }

  private fieldNamed(wanted: readonly WantedField[], start: number, end: number): WantedField | undefined {
    for (const field of wanted) {
      if (field.bytes.length === end - start && this.has(field.bytes, start)) return field;
    }
    return undefined;
  }

  private field(start: number, depth: number, field: WantedField, picked: Map<string, unknown>): number {
    if (field.inner !== undefined && this.bytes[start] === OPEN_BRACE) {
      const inner = new Map<string, unknown>();
      picked.set(field.name, inner);
      return this.object(start, depth + 1, field.inner, inner);
    }
    const end = this.value(start, depth);
    if (end === FAILED || end > this.end) return FAILED;
    picked.set(field.name, this.parsed(start, end));
    return end;
  }

  /** The value that was checked last. */
  private parsed(start: number, end: number): unknown {
    const { bytes } = this;
    if (bytes[start] === QUOTE && !this.hasEscape) return bytes.toString('utf8', start + 1, end - 1);
    if (end - start > EXACT_DIGITS_MAX || this.digits(start) !== end) {
      return parseExactJson(bytes.toString('utf8', start, end));
    }
    let integer = 0;
    for (let at = start; at < end; at++) integer = integer * 10 + bytes[at]! - ZERO;
    return integer;
  }

  private value(start: number, depth: number): number {
    const first = start < this.end ? this.bytes[start]! : 0;
    if (first === QUOTE) return this.string(start);
    if (first <= 0x39) return this.number(start);
    if (first === OPEN_BRACE) return this.object(start, depth + 1);
    if (first === OPEN_BRACKET) return this.array(start, depth + 1);
    for (const word of WORDS) if (this.has(word, start)) return start + word.length;
    return FAILED;
  }

  private array(start: number, depth: number): number {
    const { bytes } = this;
    if (depth > DEPTH_MAX) return FAILED;
    let at = this.spaces(start + 1);
    if (bytes[at] === CLOSE_BRACKET) return at + 1;
    for (;;) {
      at = this.value(at, depth);
      if (at === FAILED) return FAILED;
      at = this.spaces(at);
      if (bytes[at] !== COMMA) return bytes[at] === CLOSE_BRACKET ? at + 1 : FAILED;
      at = this.spaces(at + 1);
    }
  }

  private string(start: number): number {
    const { bytes, end } = this;
    let bits = 0;
    this.hasEscape = false;
    for (let at = start + 1; at < end; at++) {
      const byte = bytes[at]!;
      bits |= byte;
      if (byte > QUOTE && byte !== BACKSLASH) continue;
      if (byte === QUOTE) {
        this.bits |= bits;
        return at + 1;
      }
      if (byte < 0x20) return FAILED;
      if (byte !== BACKSLASH) continue;
      this.hasEscape = true;
      if (bytes[++at] === 0x75) {
        for (let left = 4; left > 0; left--) if (!isOneOf(HEX_DIGITS, bytes[++at])) return FAILED;
      } else if (!isOneOf(SHORT_ESCAPES, bytes[at])) return FAILED;
    }
    return FAILED;
  }

  /** `-? (0 | [1-9][0-9]*) (. [0-9]+)? ([eE] [+-]? [0-9]+)?` */
  private number(start: number): number {
    const { bytes } = this;
    let at = bytes[start] === MINUS ? start + 1 : start;
    at = bytes[at] === ZERO ? at + 1 : this.digits(at);
    if (at !== FAILED && bytes[at] === 0x2e) at = this.digits(at + 1);
    if (at === FAILED || (bytes[at] !== 0x65 && bytes[at] !== 0x45)) return at;
    return this.digits(bytes[at + 1] === MINUS || bytes[at + 1] === 0x2b ? at + 2 : at + 1);
  }

  private digits(start: number): number {
    const { bytes, end } = this;
    let at = start;
    while (at < end && bytes[at]! >= ZERO && bytes[at]! <= 0x39) at++;
    return at === start ? FAILED : at;
  }

  /** Never fails. */
  private spaces(start: number): number {
    const { bytes, end } = this;
    let at = start;
    for (; at < end; at++) {
      const byte = bytes[at]!;
      if (byte > 0x20 || (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09)) break;
    }
    return at;
  }

  private has(part: Buffer, start: number): boolean {
    for (let at = 0; at < part.length; at++) if (this.bytes[start + at] !== part[at]) return false;
    return true;
  }
}

function isOneOf(choices: Buffer, byte: number | undefined): boolean {
  for (let at = 0; at < choices.length; at++) if (choices[at] === byte) return true;
  return false;
}
