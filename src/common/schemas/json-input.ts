import { MalformedError } from '../base/bytes/byte-reader.ts';
import { parseTime } from '../base/text/time-text.ts';
import { checkedJson } from './exact-json.ts';
import { checkParsedSize, DEPTH_MAX } from './limits.ts';

/** JSON that is to be encoded. Numbers keep all their digits. */
export type JsonInput = null | boolean | string | JsonNumber | readonly JsonInput[] | JsonObject;
export type JsonObject = ReadonlyMap<string, JsonInput>;

const NUMBER = /^(-?\d{1,1000})(?:\.(\d{1,1000}))?(?:[eE]([+-]?\d{1,3}))?$/;
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s{}[\]:,]+/y;
const SHOWN_CHARACTERS = 40;

export class JsonNumber {
  readonly text: string;
  /** The number is `unscaled` divided by 10^`scale`. */
  readonly unscaled: bigint;
  readonly scale: number;

  /** Throws `MalformedError` for a number of over 1,000 digits. */
  constructor(text: string) {
    const [, whole, fraction = '', exponent = '0'] = NUMBER.exec(text) ?? [];
    if (whole === undefined) throw new MalformedError('it has a number with too many digits');
    this.text = text;
    this.unscaled = BigInt(whole + fraction);
    this.scale = fraction.length - Number(exponent);
  }

  /** A number, also one in quotes, as programs write long numbers. */
  static of(value: JsonInput): JsonNumber | undefined {
    if (value instanceof JsonNumber) return value;
    return typeof value === 'string' && NUMBER.test(value) ? new JsonNumber(value) : undefined;
  }

  /** The number times 10^`scale`; `undefined` if that is no integer. */
  scaled(scale: number): bigint | undefined {
    if (scale === this.scale) return this.unscaled;
    const factor = 10n ** BigInt(Math.abs(scale - this.scale));
    if (scale >= this.scale) return this.unscaled * factor;
    return this.unscaled % factor === 0n ? this.unscaled / factor : undefined;
  }
}

/** A value does not fit its schema. The message starts with the value's path, as `value.lines[0].sku`. */
export class Misfit extends MalformedError {
  static of(path: string, wanted: string, value: JsonInput): Misfit {
    return new Misfit(`${path} must be ${wanted}, not ${describe(value)}`);
  }
}

function describe(value: JsonInput): string {
  if (isObject(value)) return 'an object';
  if (isList(value)) return 'a list';
  const text = inputText(value);
  return text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}...` : text;
}

export function isObject(value: JsonInput | undefined): value is JsonObject {
  return value instanceof Map;
}

export function isList(value: JsonInput | undefined): value is readonly JsonInput[] {
  return Array.isArray(value);
}

/** Throws `MalformedError`. */
export function parseJsonInput(text: string, depthMax?: number): JsonInput {
  checkParsedSize(text.length);
  const json = checkedJson(text, depthMax);
  let end = 0;
  const next = (): string => {
    while (json[end] === ',' || json[end] === ':' || json.charCodeAt(end) <= 0x20) end++;
    const start = end;
    TOKEN.lastIndex = start;
    TOKEN.test(json);
    end = TOKEN.lastIndex;
    return json.slice(start, end);
  };
  const stringAt = (token: string): string => (token.includes('\\') ? JSON.parse(token) : token.slice(1, -1));
  const valueAt = (token: string): JsonInput => {
    if (token[0] === '"') return stringAt(token);
    if (token === '[') {
      const list: JsonInput[] = [];
      for (let each = next(); each !== ']'; each = next()) list.push(valueAt(each));
      return list;
    }
    if (token === '{') {
      const object = new Map<string, JsonInput>();
      for (let name = next(); name !== '}'; name = next()) object.set(stringAt(name), valueAt(next()));
      return object;
    }
    return /^[-\d]/.test(token) ? new JsonNumber(token) : JSON.parse(token);
  };
  return valueAt(next());
}

/** Like {@link parseJsonInput}, but an error may quote the text. So it is not for the contents of records. */
export function parseSchemaJson(text: string): JsonInput {
  try {
    JSON.parse(text.replace(/^\ufeff/, ''));
  } catch (error) {
    throw new MalformedError(`it is not JSON: ${(error as Error).message}`);
  }
  // An Avro record in a record takes three levels of JSON.
  return parseJsonInput(text, 3 * DEPTH_MAX);
}

/** JSON without spaces. */
export function inputText(value: JsonInput): string {
  if (value instanceof JsonNumber) return value.text;
  if (isList(value)) return `[${value.map(inputText).join(',')}]`;
  if (!isObject(value)) return JSON.stringify(value);
  return `{${Array.from(value, ([name, each]) => `${JSON.stringify(name)}:${inputText(each)}`).join(',')}}`;
}

/* The functions below read the forms that scalar-json.ts writes. They throw `Misfit`. */

export function objectOf(value: JsonInput, path: string): JsonObject {
  if (isObject(value)) return value;
  throw Misfit.of(path, 'an object', value);
}

export function listOf(value: JsonInput, path: string): readonly JsonInput[] {
  if (isList(value)) return value;
  throw Misfit.of(path, 'a list', value);
}

export function booleanOf(value: JsonInput, path: string): boolean {
  if (typeof value === 'boolean') return value;
  throw Misfit.of(path, 'true or false', value);
}

export function utf8Of(value: JsonInput, path: string): Buffer {
  if (typeof value === 'string' && !/\p{Cs}/u.test(value)) return Buffer.from(value);
  throw Misfit.of(path, typeof value === 'string' ? 'a string of whole characters' : 'a string', value);
}

export function base64Of(value: JsonInput, path: string): Buffer {
  const bytes = Buffer.from(typeof value === 'string' ? value : '', 'base64');
  if (bytes.toString('base64') === value) return bytes;
  throw Misfit.of(path, 'bytes in base64', value);
}

export function integerOf(value: JsonInput, path: string, bits: number, isSigned = true): bigint {
  const integer = JsonNumber.of(value)?.scaled(0);
  if (integer !== undefined && integer === (isSigned ? BigInt.asIntN : BigInt.asUintN)(bits, integer))
    return integer;
  throw Misfit.of(path, `an integer of ${bits} bits${isSigned ? '' : ' without a sign'}`, value);
}

/** A number of 4 or 8 bytes, little-endian. */
export function floatingOf(value: JsonInput, path: string, size: 4 | 8): Buffer {
  const isWord = value === 'NaN' || value === 'Infinity' || value === '-Infinity';
  const number = Number(value instanceof JsonNumber ? value.text : isWord ? value : undefined);
  if (!isWord && !Number.isFinite(size === 4 ? Math.fround(number) : number)) {
    throw Misfit.of(path, `a number that fits a ${size === 4 ? 'float' : 'double'}`, value);
  }
  const bytes = Buffer.alloc(size);
  if (size === 4) bytes.writeFloatLE(number);
  else bytes.writeDoubleLE(number);
  return bytes;
}

/** The count of 10^-`digits` seconds since the epoch; `undefined` if the text is no time, or is more exact. */
export function timeCount(text: string, digits: number): bigint | undefined {
  const [, whole = '', fraction = '', zone = ''] =
    /^([^.]*?)(?:(?<=:\d\d:\d\d)\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)?$/.exec(text) ?? [];
  const timeMs = parseTime(whole + zone);
  const part = new JsonNumber(`0.${fraction}0`).scaled(digits);
  if (timeMs === undefined || part === undefined) return undefined;
  return BigInt(timeMs / 1000) * 10n ** BigInt(digits) + part;
}

/** An integer in two's complement, big-endian, in as few bytes as possible but at least `size`. */
export function twosComplement(integer: bigint, size = 1): Buffer {
  const length = Math.max(size, Math.ceil(((integer < 0n ? ~integer : integer).toString(2).length + 1) / 8));
  return Buffer.from(
    BigInt.asUintN(length * 8, integer)
      .toString(16)
      .padStart(length * 2, '0'),
    'hex',
  );
}

/** Whether a number is written without a point and an exponent. Java keeps all digits of such a number. */
export function isWhole(number: JsonNumber): boolean {
  return !/[.eE]/.test(number.text);
}

/** A text that is equal for equal values. */
export function canonical(value: JsonInput): string {
  if (value instanceof JsonNumber) {
    const digits = String(value.unscaled);
    const short = digits.replace(/(?<!0)0+$/, '');
    return short === '' ? '0' : `${short}e${digits.length - short.length - value.scale}`;
  }
  if (isList(value)) return `[${value.map(canonical)}]`;
  if (!isObject(value)) return JSON.stringify(value);
  return `{${Array.from(value, ([name, each]) => JSON.stringify(name) + canonical(each)).sort()}}`;
}
