import { MalformedError } from '../base/bytes/byte-reader.ts';
import { checkDepth, DEPTH_MAX } from './limits.ts';

const INTEGER_MIN = -(2n ** 63n);
const INTEGER_MAX = 2n ** 64n - 1n;
const STRING_OR_LONG_INTEGER = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<![-+.\deE])-?\d{16,20}(?![.\deE])/g;

type Fields = Record<string, unknown>;

/**
 * Parses JSON. An integer of up to 64 bits that a double cannot hold becomes a `bigint`. Objects may be `Map`s, as
 * if a field is named `constructor`, by which the CEL library tells types. Throws `MalformedError`.
 */
export function parseExactJson(text: string): unknown {
  const value = parse(text);
  if (isPlain(value, 0)) return value;
  // A reviver has the digits too, but takes over half a second for 1 MB of numbers.
  const quoted = text.replace(STRING_OR_LONG_INTEGER, each => (each[0] === '"' ? each : `"${each}"`));
  return exact(value, parse(quoted), 0);
}

/** Returns valid JSON on one line, with its numbers as they are written. Throws `MalformedError`. */
export function checkedJson(text: string, depthMax?: number): string {
  parseJson(text, depthMax);
  return text.replace(/[\r\n]\s*/g, '').trim();
}

/** `JSON.parse` with a limit on nesting. Throws `MalformedError`. */
export function parseJson(text: string, depthMax = DEPTH_MAX): unknown {
  // Some writers, such as those of .NET, put a byte order mark first.
  const value = parse(text.startsWith('\ufeff') ? text.slice(1) : text);
  if (text.length > 2 * depthMax) checkNesting(value, 0, depthMax);
  return value;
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

function checkNesting(value: unknown, depth: number, max: number): void {
  if (typeof value !== 'object' || value === null) return;
  checkDepth(depth + 1, max);
  for (const each of Array.isArray(value) ? value : Object.values(value)) checkNesting(each, depth + 1, max);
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
