import { ByteWriter } from '../../common/base/bytes/byte-writer.ts';
import type { AvroField, AvroType, Logical } from '../../common/schemas/avro-schema.ts';
import {
  base64Of,
  booleanOf,
  floatingOf,
  integerOf,
  isObject,
  type JsonInput,
  JsonNumber,
  listOf,
  Misfit,
  objectOf,
  parseJsonInput,
  timeCount,
  twosComplement,
  utf8Of,
} from '../../common/schemas/json-input.ts';
import { checkDepth, OutputLimit } from '../../common/schemas/limits.ts';
import { TYPE_MEMBER } from './scalar-json.ts';

type OfKind<Kind> = Extract<AvroType, { kind: Kind }>;

const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;
const DIGITS: Readonly<Record<string, number>> = { millis: 3, micros: 6, nanos: 9 };
/** A value takes the first of these kinds that it fits, which is the one that loses nothing. */
const PREFERRED = [
  'null',
  'boolean',
  'int',
  'long',
  'enum',
  'string',
  'fixed',
  'bytes',
  'double',
  'float',
  'array',
  'map',
  'record',
];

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
    if (this.isDefault && !Number.isSafeInteger(Number(integer)))
      throw Misfit.of(path, 'at most 2^53', value);
    return integer;
  }

  private bytes(type: Logical, value: JsonInput, path: string, size?: number): Buffer {
    return this.isDefault
      ? Buffer.from(utf8Of(value, path).toString(), 'latin1')
      : bytesOf(type, value, path, size);
  }

  private record(
    writer: ByteWriter,
    type: OfKind<'record'>,
    value: JsonInput,
    path: string,
    depth: number,
  ): void {
    const object = objectOf(value, path);
    for (const [name, each] of object) {
      if (name === TYPE_MEMBER) {
        if (each !== type.name) throw Misfit.of(`${path}.${name}`, `"${type.name}"`, each);
      } else if (!type.fields.some(field => field.name === name)) {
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
    try {
      const value = parseJsonInput(JSON.stringify(fallback ?? null));
      new AvroEncoder(this.limit, true).write(writer, type, value, path, depth);
    } catch (error) {
      if (!(error instanceof Misfit)) throw error;
      throw new Misfit(
        `${path} is missing${fallback === undefined ? '' : ', and its default cannot be used'}`,
      );
    }
  }

  private union({ branches }: OfKind<'union'>, value: JsonInput, path: string, depth: number): Buffer {
    const misfits: Misfit[] = [];
    const attempt = (branch: AvroType, each: JsonInput): Buffer | undefined => {
      const writer = new ByteWriter(16);
      writer.varint(branches.indexOf(branch));
      try {
        this.write(writer, branch, each, path, depth);
        return writer.concat();
      } catch (error) {
        if (!(error instanceof Misfit)) throw error;
        this.limit.countValue(5);
        misfits.push(error);
        return undefined;
      }
    };
    const named = (name: JsonInput | undefined): AvroType | undefined =>
      branches.find(each => nameOf(each) === name);
    const tagged = isObject(value) ? named(value.get(TYPE_MEMBER)) : undefined;
    const candidates = tagged
      ? [tagged]
      : branches.filter(({ kind }) => (kind === 'null') === (value === null));
    if (!this.isDefault) candidates.sort((a, b) => PREFERRED.indexOf(a.kind) - PREFERRED.indexOf(b.kind));
    for (const [index, branch] of candidates.entries()) {
      const bytes = attempt(branch, value);
      if (bytes === undefined) continue;
      const isDoubtful = branch.kind === 'record' && !this.isDefault;
      const other = isDoubtful && candidates.slice(index + 1).find(each => attempt(each, value));
      if (!other) return bytes;
      throw new Misfit(
        `${path} fits ${branch.name} and ${nameOf(other)}: name one of them in "${TYPE_MEMBER}"`,
      );
    }
    const [name, inner = null] = isObject(value) && value.size === 1 ? [...value][0]! : [];
    const wrapped = named(name);
    const bytes = wrapped && attempt(wrapped, inner);
    if (bytes !== undefined) return bytes;
    if (wrapped !== undefined || candidates.length === 1) throw misfits.at(-1)!;
    throw Misfit.of(path, `one of ${branches.map(nameOf).join(', ')}`, value);
  }
}

function nameOf(type: AvroType): string {
  return 'name' in type ? type.name : type.kind;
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
  const bytes = Buffer.alloc(12);
  for (const [index, name] of ['months', 'days', 'millis'].entries()) {
    bytes.writeUInt32LE(
      Number(integerOf(objectOf(value, path).get(name) ?? null, `${path}.${name}`, 32, false)),
      4 * index,
    );
  }
  return bytes;
}
