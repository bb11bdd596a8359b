import { parseInt64 } from '../../common/base/int64.ts';
import type { InputBytes, Long } from './api.ts';
import { ProblemError } from './problem.ts';

/**
 * Checks one value of a request, and returns it with its type. `name` is its path, for messages. Numbers and flags may
 * be strings, as they are in a query. Throws a {@link ProblemError} with the code `bad-request`.
 */
export type Reader<T> = (value: unknown, name: string) => T;

/** A reader for each field of `T`. */
export type Fields<T> = { readonly [Key in keyof Required<T>]: Reader<T[Key]> };

/** The protocol's strings have at most 32,767 bytes, and a character has up to three. */
const TEXT_MAX = 10_000;
const INT32_MAX = 0x7fff_ffff;

/** `name` is the path of a field, or else words that begin the sentence. */
export function wrong(name: string, expected: string): ProblemError {
  const error = new ProblemError('bad-request', `${name || 'The request'} must be ${expected}.`);
  if (/^[a-z]\S*$/.test(name)) error.problem.field = name;
  return error;
}

export function textUpTo(max: number): Reader<string> {
  return (value, name) => {
    if (typeof value !== 'string' || value.length > max)
      throw wrong(name, `a text of at most ${max} characters`);
    return value;
  };
}

export const text = textUpTo(TEXT_MAX);

export const topicName: Reader<string> = (value, name) => {
  if (typeof value === 'string' && /^[\w.-]{1,249}$/.test(value)) return value;
  throw wrong(name, 'the name of a topic: 1 to 249 letters, digits, dots, dashes and underscores');
};

export function integer(min: number, max = INT32_MAX): Reader<number> {
  return (value, name) => {
    const number = typeof value === 'string' && /^-?\d{1,16}$/.test(value) ? Number(value) : value;
    if (typeof number === 'number' && Number.isInteger(number) && number >= min && number <= max)
      return number;
    throw wrong(name, `a whole number from ${min} to ${max}`);
  };
}

export const offset: Reader<Long> = (value, name) => {
  const digits = Number.isSafeInteger(value) ? String(value) : value;
  if (typeof digits === 'string' && (parseInt64(digits) ?? -1) >= 0) return digits;
  throw wrong(name, 'an offset, as a string of digits');
};

export const flag: Reader<boolean> = (value, name) => {
  if (value === true || value === 'true') return true;
  if (value === false || value === 'false') return false;
  throw wrong(name, 'true or false');
};

export const inputBytes: Reader<InputBytes> = (value, name) => {
  if (value === null || typeof value === 'string') return value;
  const base64 = fieldOf(value, 'base64');
  // Node would skip other characters, and so write other bytes than were meant.
  const isBase64 = typeof base64 === 'string' && !/[^A-Za-z0-9+/]/.test(base64.replace(/==?$/, ''));
  if (isBase64) return { base64 };
  throw wrong(name, typeof base64 === 'string' ? 'valid Base64' : 'a text, null or {"base64": "..."}');
};

export function oneOf<const T extends string>(...choices: readonly T[]): Reader<T> {
  return (value, name) => {
    if (choices.includes(value as T)) return value as T;
    throw wrong(name, `one of ${choices.join(', ')}`);
  };
}

/** An empty string counts as left out, because a form sends it for an empty field. */
export function optional<T>(read: Reader<T>): Reader<T | undefined> {
  return (value, name) =>
    value === undefined || value === null || value === '' ? undefined : read(value, name);
}

/** For a field that narrows a removal. An empty value must not widen it, so it does not count as left out. */
export function ifPresent<T>(read: Reader<T>): Reader<T | undefined> {
  return (value, name) => (value === undefined ? undefined : read(value, name));
}

export function nullable<T>(read: Reader<T>): Reader<T | null> {
  return (value, name) => (value === null ? null : read(value, name));
}

export function list<T>(read: Reader<T>, min: number, max: number): Reader<T[]> {
  return (value, name) => {
    if (!Array.isArray(value) || value.length < min || value.length > max) {
      throw wrong(name, `a list of ${min} to ${max} entries`);
    }
    return value.map((each, index) => read(each, `${name}[${index}]`));
  };
}

/** An unknown field is refused: a misspelt one could widen a change from one partition to all. */
export function object<T>(fields: Fields<T>): Reader<T> {
  const readers = Object.entries(fields) as [string, Reader<unknown>][];
  return (value, name) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) throw wrong(name, 'an object');
    const unknown = Object.keys(value).find(key => !Object.hasOwn(fields, key));
    if (unknown !== undefined) {
      throw new ProblemError(
        'bad-request',
        `${name || 'The request'} has the unknown field ${unknown.slice(0, 100)}.`,
        `Its fields are: ${Object.keys(fields).join(', ') || 'none'}.`,
      );
    }
    const entries = readers.map(([key, read]) => [
      key,
      read(fieldOf(value, key), name ? `${name}.${key}` : key),
    ]);
    return Object.fromEntries(entries.filter(([, each]) => each !== undefined)) as T;
  };
}

/** Objects of several shapes, of which the field `tag` chooses one. */
export function variants<T>(tag: string, readers: Readonly<Record<string, Reader<T>>>): Reader<T> {
  const readTag = oneOf(...Object.keys(readers));
  return (value, name) => readers[readTag(fieldOf(value, tag), tag)]!(value, name);
}

export function fieldOf(value: unknown, key: string): unknown {
  const has = typeof value === 'object' && value !== null && Object.hasOwn(value, key);
  return has ? (value as Record<string, unknown>)[key] : undefined;
}

export function parseJson(json: string, name: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    throw wrong(name, 'JSON');
  }
}
