import { ByteWriter } from '../../common/base/bytes/byte-writer.ts';
import type {
  AvroField,
  AvroRecord,
  AvroType,
  AvroUnion,
  Logical,
} from '../../common/schemas/avro-schema.ts';
import {
  base64Of,
  booleanOf,
  floatingOf,
  inputText,
  integerOf,
  isObject,
  type JsonInput,
  JsonNumber,
  listOf,
  Misfit,
  objectOf,
  timeCount,
  twosComplement,
  utf8Of,
} from '../../common/schemas/json-input.ts';
import { checkDepth, OutputLimit } from '../../common/schemas/limits.ts';
import { orMalformed } from '../../common/schemas/malformed.ts';
import { bytesJson, integerJson } from './avro-scalars.ts';
import { branchName, branchNamed, isTimeType, mayBeShownAs, ranked } from './avro-unions.ts';
import { doubleJson, floatJson, TYPE_MEMBER } from './scalar-json.ts';

export const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;
const DURATION_FIELDS = ['months', 'days', 'millis'];
const DIGITS: Readonly<Record<string, number>> = { millis: 3, micros: 6, nanos: 9 };

/**
 * Encodes JSON in the form that `avroJson` gives, as Confluent's serializers do. A union may also be in Avro's own
 * JSON, as `{"string":"a"}`. `path` names the value in errors. Throws `MalformedError`.
 */
export function avroBytes(type: AvroType, value: JsonInput, path: string): Buffer {
  if (type.kind === 'bytes') return bytesOf(type, value, path);
  const writer = new ByteWriter();
  new AvroEncoder(new OutputLimit(), false).write(writer, type, value, path, 0);
  return writer.concat();
}

/** Whether `json`, a string or a number that `branch` shows, is encoded as that branch. Throws `MalformedError`. */
export function isReadAs(union: AvroUnion, branch: AvroType, json: string, limit: OutputLimit): boolean {
  limit.countValue(union.branches.length / 16);
  const isPlain = !('logicalType' in branch) || branch.logicalType === undefined;
  if (isPlain && ranked(union).find(each => mayBeShownAs(each, json)) === branch) return true;
  const value = json.startsWith('"') ? (JSON.parse(json) as string) : new JsonNumber(json);
  return new AvroEncoder(limit, false).branchThatShows(union, value) === branch;
}

class AvroEncoder {
  private readonly limit: OutputLimit;
  /** The value is a default of the schema. It has no logical types, and one character for each byte. */
  private readonly isDefault: boolean;

  constructor(limit: OutputLimit, isDefault: boolean) {
    this.limit = limit;
    this.isDefault = isDefault;
  }

  write(writer: ByteWriter, type: AvroType, value: JsonInput, path: string, depth: number): void {
    this.limit.countValue();
    checkDepth(depth);
    switch (type.kind) {
      case 'null':
        if (value !== null) throw Misfit.of(path, 'null', value);
        break;
      case 'boolean':
        writer.bool(booleanOf(value, path));
        break;
      case 'int':
      case 'long':
        writer.varlong(this.integer(type, value, path));
        break;
      case 'float':
      case 'double':
        writer.bytes(floatingOf(value, path, type.kind === 'float' ? 4 : 8));
        break;
      case 'string':
        if (type.logicalType === 'uuid' && !this.isDefault) uuidOf(value, path);
        writeSized(writer, utf8Of(value, path));
        break;
      case 'bytes':
        writeSized(writer, this.bytes(type, value, path));
        break;
      case 'fixed': {
        const bytes = this.bytes(type, value, path, type.size);
        if (bytes.length !== type.size)
          throw new Misfit(`${path} must have ${type.size} bytes, not ${bytes.length}`);
        writer.bytes(bytes);
        break;
      }
      case 'enum': {
        const index = typeof value === 'string' ? type.symbols.indexOf(JSON.stringify(value)) : -1;
        if (index < 0) throw Misfit.of(path, `one of ${type.symbols.slice(0, 20).join(', ')}`, value);
        writer.varint(index);
        break;
      }
      case 'array':
      case 'map': {
        const entries = [...(type.kind === 'map' ? objectOf(value, path) : listOf(value, path).entries())];
        if (entries.length > 0) writer.varint(entries.length);
        for (const [key, each] of entries) {
          if (typeof key === 'string') writeSized(writer, utf8Of(key, path));
          this.write(writer, type.items, each, `${path}[${JSON.stringify(key)}]`, depth + 1);
        }
        writer.varint(0);
        break;
      }
      case 'record':
        this.record(writer, type, value, path, depth);
        break;
      case 'union':
        writer.bytes(this.union(type, value, path, depth));
    }
  }

  private integer(type: Logical & { kind: string }, value: JsonInput, path: string): bigint {
    const time = typeof value === 'string' ? timeOf(type.logicalType ?? '', value, path) : undefined;
    // A number in quotes is a string, which another branch of a union may want.
    if (time === undefined && !(value instanceof JsonNumber)) throw Misfit.of(path, 'an integer', value);
    const integer = integerOf(time === undefined ? value : String(time), path, type.kind === 'int' ? 32 : 64);
    const [, unit] = /^time-(millis|micros)$/.exec(type.logicalType ?? '') ?? [];
    const day = unit === undefined ? undefined : 86_400 * 10 ** DIGITS[unit]!;
    if (day !== undefined && !this.isDefault && (integer < 0 || integer >= day))
      throw Misfit.of(path, `a time of day, from 0 to ${day - 1}`, value);
    return integer;
  }

  private bytes(type: Logical, value: JsonInput, path: string, size?: number): Buffer {
    return this.isDefault
      ? Buffer.from(utf8Of(value, path).toString(), 'latin1')
      : bytesOf(type, value, path, size);
  }

  private record(writer: ByteWriter, type: AvroRecord, value: JsonInput, path: string, depth: number): void {
    const object = objectOf(value, path);
    for (const [name, each] of object) {
      if (name === TYPE_MEMBER) {
        if (each !== type.name) throw Misfit.of(`${path}.${name}`, `"${type.name}"`, each);
      } else if (!type.byName.has(name)) {
        throw new Misfit(`${path}.${name} is no field of ${type.name}`);
      }
    }
    for (const field of type.fields) {
      const [given, inner] = [object.get(field.name), `${path}.${field.name}`];
      if (given === undefined) this.missing(writer, field, inner, depth + 1);
      else this.write(writer, field.type, given, inner, depth + 1);
    }
  }

  private missing(writer: ByteWriter, { type, fallback }: AvroField, path: string, depth: number): void {
    const encoder = new AvroEncoder(this.limit, true);
    if (this.attempt(() => encoder.write(writer, type, fallback ?? null, path, depth)) === undefined) return;
    throw new Misfit(`${path} is missing${fallback === undefined ? '' : ', and its default cannot be used'}`);
  }

  /** Returns a misfit in place of throwing it. An error costs as much time as several values. */
  private attempt<T>(run: () => T): T | Misfit {
    const result = orMalformed(run, Misfit);
    if (result instanceof Misfit) this.limit.countValue(5);
    return result;
  }

  /** The preferred branch among those that take a string or a number, and would show it unchanged. */
  branchThatShows(union: AvroUnion, value: string | JsonNumber): AvroType | undefined {
    const json = inputText(value);
    return ranked(union).find(branch => {
      if (!mayBeShownAs(branch, json)) return false;
      return this.attempt(() => this.shownForms(branch, value).includes(json)) === true;
    });
  }

  /** How the type shows a string or a number once it is written. Throws `Misfit`. */
  private shownForms(type: AvroType, value: string | JsonNumber): string[] {
    switch (type.kind) {
      case 'int':
      case 'long':
        return [integerJson(this.integer(type, value, ''), type)];
      case 'float':
      case 'double': {
        const json =
          type.kind === 'float'
            ? floatJson(floatingOf(value, '', 4).readFloatLE())
            : doubleJson(floatingOf(value, '', 8).readDoubleLE());
        return [json, `${json}.0`];
      }
      case 'bytes':
        return [bytesJson(bytesOf(type, value, ''), type)];
      case 'fixed': {
        const bytes = bytesOf(type, value, '', type.size);
        return bytes.length === type.size ? [bytesJson(bytes, type)] : [];
      }
      case 'enum':
        return type.symbols.includes(inputText(value)) ? [inputText(value)] : [];
      default:
        if (type.kind === 'string' && type.logicalType === 'uuid') uuidOf(value, '');
        return [inputText(value)];
    }
  }

  /** The branches that a value may mean, the likeliest first, and the value without the name of its branch. */
  private candidates(union: AvroUnion, value: JsonInput): [AvroType[], JsonInput] {
    const all = (this.isDefault ? union.branches : ranked(union)).filter(
      ({ kind }) => (kind === 'null') === (value === null),
    );
    if (this.isDefault) return [all, value];
    if (isObject(value)) {
      const named = branchNamed(union, value.get(TYPE_MEMBER));
      if (named?.kind === 'record') return [[named], value];
      if (named !== undefined && value.size === 2 && value.has('value'))
        return [[named], value.get('value')!];
    } else if (all.length > 1 && (typeof value === 'string' || value instanceof JsonNumber)) {
      const shown = this.branchThatShows(union, value);
      if (shown !== undefined) return [[shown], value];
      // A number is a time only if no other branch takes it.
      if (value instanceof JsonNumber) all.sort((a, b) => Number(isTimeType(a)) - Number(isTimeType(b)));
    }
    return [all, value];
  }

  private union(union: AvroUnion, given: JsonInput, path: string, depth: number): Buffer {
    const { branches } = union;
    const nameOf = (branch: AvroType): string => branchName(union, branch);
    const misfits: Misfit[] = [];
    const attempt = (branch: AvroType, each: JsonInput): Buffer | undefined => {
      const writer = new ByteWriter(16);
      writer.varint(branches.indexOf(branch));
      const misfit = this.attempt(() => this.write(writer, branch, each, path, depth));
      if (misfit === undefined) return writer.concat();
      misfits.push(misfit);
      return undefined;
    };
    const [candidates, value] = this.candidates(union, given);
    for (const [index, branch] of candidates.entries()) {
      const bytes = attempt(branch, value);
      if (bytes === undefined) continue;
      const isDoubtful = branch.kind === 'record' && !this.isDefault;
      const other =
        isDoubtful &&
        candidates.slice(index + 1).find(each => each.kind === 'record' && attempt(each, value));
      if (!other) return bytes;
      throw new Misfit(
        `${path} fits ${branch.name} and ${nameOf(other)}: name one of them in "${TYPE_MEMBER}"`,
      );
    }
    const [name, inner = null] = isObject(given) && given.size === 1 ? [...given][0]! : [];
    const wrapped = branchNamed(union, name);
    const bytes = wrapped && attempt(wrapped, inner);
    if (bytes !== undefined) return bytes;
    if (wrapped !== undefined || candidates.length === 1) throw misfits.at(-1)!;
    throw Misfit.of(path, `one of ${branches.map(nameOf).join(', ')}`, value);
  }
}

function writeSized(writer: ByteWriter, bytes: Buffer): void {
  writer.varint(bytes.length);
  writer.bytes(bytes);
}

function uuidOf(value: JsonInput, path: string): Buffer {
  if (typeof value === 'string' && UUID.test(value)) return Buffer.from(value.replaceAll('-', ''), 'hex');
  throw Misfit.of(path, 'a UUID', value);
}

/** Returns `undefined` if the logical type is not one of a date or time. */
function timeOf(logicalType: string, text: string, path: string): bigint | undefined {
  const [, kind, unit = ''] =
    /^(date$|time|timestamp|local-timestamp)(?:-(millis|micros|nanos))?$/.exec(logicalType) ?? [];
  if (kind === undefined || (kind !== 'date' && unit === '')) return undefined;
  const hasZone = /T.*(Z|[+-]\d\d:?\d\d)$/.test(kind === 'time' ? `T${text}` : text);
  const whole = kind === 'date' ? `${text}T00:00` : kind === 'time' ? `1970-01-01T${text}` : text;
  const count = hasZone === (kind === 'timestamp') ? timeCount(whole, DIGITS[unit] ?? 0) : undefined;
  if (count !== undefined) return kind === 'date' ? count / 86_400n : count;
  const time = `08:00:00.${'0'.repeat(DIGITS[unit] ?? 0)}`;
  const example =
    { date: '2026-01-31', time, timestamp: `2026-01-31T${time}Z` }[kind] ?? `2026-01-31T${time}`;
  throw Misfit.of(path, `a ${logicalType}, as "${example}"`, text);
}

/** `size` is that of the type `fixed`. */
function bytesOf(
  { logicalType, scale, precision }: Logical,
  value: JsonInput,
  path: string,
  size?: number,
): Buffer {
  if (logicalType === 'decimal' && scale !== undefined) {
    const unscaled = JsonNumber.of(value)?.scaled(scale);
    const digits = String(unscaled).replace('-', '').length;
    if (unscaled !== undefined && digits <= (precision ?? digits))
      return twosComplement(unscaled, Math.min(size ?? 1, 1024));
    throw Misfit.of(
      path,
      `a number with at most ${precision === undefined ? '' : `${precision - scale} digits before and `}${scale} digits after the point`,
      value,
    );
  }
  if (logicalType === 'uuid' && size === 16) return uuidOf(value, path);
  if (logicalType !== 'duration' || size !== 12) return base64Of(value, path);
  const unknown = [...objectOf(value, path).keys()].find(name => !DURATION_FIELDS.includes(name));
  if (unknown !== undefined) throw new Misfit(`${path}.${unknown} is no field of a duration`);
  const bytes = Buffer.alloc(12);
  for (const [index, name] of DURATION_FIELDS.entries()) {
    bytes.writeUInt32LE(
      Number(integerOf(objectOf(value, path).get(name) ?? null, `${path}.${name}`, 32, false)),
      4 * index,
    );
  }
  return bytes;
}
