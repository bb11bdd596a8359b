import { MalformedError } from '../base/bytes/byte-reader.ts';
import { checkDepth } from './limits.ts';

const INTEGER_MIN = -(2n ** 63n);
const INTEGER_MAX = 2n ** 64n - 1n;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;

type Fields = Record<string, unknown>;

/**
 * Parses JSON. An integer of up to 64 bits that a double cannot hold becomes a `bigint`. Objects may be `Map`s, as
 * if a field is named `constructor`, by which the CEL library tells types. Throws `MalformedError`.
 */
export function parseExactJson(text: string): unknown {
  const value = parse(text);
  return isPlain(value, 0) ? value : exact(value, parse(withQuotedIntegers(text)), 0);
}

/** Returns valid JSON on one line, with its numbers as they are written. Throws `MalformedError`. */
export function checkedJson(text: string): string {
  // Some writers, such as those of .NET, put a byte order mark first.
  const json = text.startsWith('\ufeff') ? text.slice(1) : text;
  checkNesting(parse(json), 0);
  return json.replace(/[\r\n]\s*/g, '').trim();
}

/** Replaces the escapes in JSON text by the characters that they stand for. */
export function withoutEscapes(json: string): string {
  return json.replace(/(?:\\(?:u[\da-fA-F]{4}|[^u])){1,256}/g, run => JSON.parse(`"${run}"`) as string);
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new MalformedError('it is not JSON');
  }
}

function checkNesting(value: unknown, depth: number): void {
  if (typeof value !== 'object' || value === null) return;
  checkDepth(depth + 1);
  for (const each of Array.isArray(value) ? value : Object.values(value)) checkNesting(each, depth + 1);
}

/** Whether the result of `JSON.parse` needs no correction. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER;
  if (typeof value !== 'object' || value === null) return true;
  checkDepth(depth + 1);
  if (Array.isArray(value)) return value.every(each => isPlain(each, depth + 1));
  for (const name in value) {
    const field = (value as Fields)[name];
    if (name === 'constructor' || (typeof field !== 'string' && !isPlain(field, depth + 1))) return false;
  }
  return true;
}

/** Puts every integer of 16 to 20 digits into quotes. `text` is valid JSON. */
function withQuotedIntegers(text: string): string {
  const number = /-?\d+([.eE][-+.\deE]*)?/y;
  let result = '';
  let copied = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      for (at++; text.charCodeAt(at) !== QUOTE; at++) if (text.charCodeAt(at) === BACKSLASH) at++;
    } else if (code === 0x2d || (code >= 0x30 && code <= 0x39)) {
      number.lastIndex = at;
      const [digits, fraction] = number.exec(text)!;
      if (fraction === undefined && digits.length >= 16 && digits.length <= 20) {
        result += `${text.slice(copied, at)}"${digits}"`;
        copied = at + digits.length;
      }
      at += digits.length - 1;
    }
  }
  return result + text.slice(copied);
}

/** `quoted` is the same document as `value`, with the digits of long integers as strings. */
function exact(value: unknown, quoted: unknown, depth: number): unknown {
  if (typeof value === 'number' && typeof quoted === 'string' && !Number.isSafeInteger(value)) {
    const integer = BigInt(quoted);
    return integer >= INTEGER_MIN && integer <= INTEGER_MAX ? integer : value;
  }
  if (typeof value !== 'object' || value === null) return value;
  checkDepth(depth + 1);
  if (Array.isArray(value)) return value.map((each, at) => exact(each, (quoted as unknown[])[at], depth + 1));
  const fields = new Map<string, unknown>();
  for (const name in value)
    fields.set(name, exact((value as Fields)[name], (quoted as Fields)[name], depth + 1));
  return fields;
}
