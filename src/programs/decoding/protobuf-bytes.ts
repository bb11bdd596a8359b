import {
  base64Of,
  booleanOf,
  floatingOf,
  integerOf,
  isList,
  isObject,
  type JsonInput,
  JsonNumber,
  type JsonObject,
  listOf,
  Misfit,
  objectOf,
  timeCount,
  twosComplement,
  utf8Of,
} from '../../common/schemas/json-input.ts';
import { checkDepth } from '../../common/schemas/limits.ts';
import { hasOwnForm, WRAPPER } from './protobuf-json.ts';
import type { ProtobufField, ProtobufMessage } from '../../common/schemas/protobuf-schema.ts';
import { WireType } from '../../common/schemas/protobuf-wire.ts';
import { TYPE_MEMBER } from './scalar-json.ts';

const NANOS_PER_SECOND = 1_000_000_000n;
const NONE = Buffer.alloc(0);

/**
 * Encodes JSON in the form that `protobufJson` gives. Fields may also have their `json_name`, or their names in camel
 * case. The bytes are those of Protobuf's own libraries, so that equal keys stay equal. `path` names the value in
 * errors. Throws `MalformedError`.
 */
export function protobufBytes(message: ProtobufMessage, value: JsonInput, path: string, depth = 0): Buffer {
  checkDepth(depth);
  const given = hasOwnForm(message)
    ? ownForm(message, value, path, depth)
    : byNumber(message, objectOf(value, path), path);
  const oneofs = new Map<string, string>();
  const parts: Buffer[] = [];
  for (const [number, field] of [...message.fields].sort(([a], [b]) => a - b)) {
    const [each, inner] = [given.get(number), hasOwnForm(message) ? path : `${path}.${field.name}`];
    if (each === undefined) {
      if (field.isRequired) throw new Misfit(`${inner} is missing`);
      continue;
    }
    if (field.oneof !== undefined) {
      if (oneofs.has(field.oneof))
        throw new Misfit(`${inner} and ${oneofs.get(field.oneof)} exclude each other`);
      oneofs.set(field.oneof, inner);
    }
    parts.push(fieldBytes(number, field, each, inner, depth));
  }
  return Buffer.concat(parts);
}

/** The values of the fields that are set. `null` sets none, except where it is a value. */
function byNumber(message: ProtobufMessage, object: JsonObject, path: string): Map<number, JsonInput> {
  const fields = [...message.fields];
  const given = new Map<number, JsonInput>();
  for (const [name, value] of object) {
    const [number, field] =
      fields.find(([, each]) => each.name === name) ??
      fields.find(([, each]) => each.jsonName === name) ??
      fields.find(([, each]) => camelCase(each.name) === name) ??
      [];
    if (field === undefined) throw new Misfit(`${path}.${name} is no field of ${message.name}`);
    if (given.has(number!)) throw new Misfit(`${path}.${field.name} is given twice`);
    if (value !== null || takesNull(field)) given.set(number!, value);
  }
  return given;
}

function camelCase(name: string): string {
  return name.replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase());
}

function takesNull({ type, isRepeated }: ProtobufField): boolean {
  if (isRepeated || typeof type === 'string') return false;
  return type instanceof Map ? type.get(0) === 'null' : type.name === 'google.protobuf.Value';
}

/** The fields of a message that has a JSON form of its own. */
function ownForm(
  message: ProtobufMessage,
  value: JsonInput,
  path: string,
  depth: number,
): Map<number, JsonInput> {
  const fields = (...values: JsonInput[]) => new Map(values.map((each, index) => [index + 1, each]));
  const { name, payloads } = message;
  if (WRAPPER.test(name)) return fields(value);
  if (name === 'google.protobuf.Value') {
    const kinds = [
      value === null,
      value instanceof JsonNumber,
      typeof value === 'string',
      typeof value === 'boolean',
      isObject(value),
      isList(value),
    ];
    return new Map([[kinds.indexOf(true) + 1, value]]);
  }
  if (payloads !== undefined) {
    const [url, rest] = withoutTypeName(objectOf(value, path));
    if (url === undefined && rest.size === 0) return fields();
    const payload = typeof url === 'string' ? payloads.get(url.slice(url.lastIndexOf('/') + 1)) : undefined;
    if (payload === undefined)
      throw Misfit.of(`${path}.${TYPE_MEMBER}`, 'the URL of a message of the schema', url ?? null);
    const unknown = hasOwnForm(payload) ? [...rest.keys()].find(each => each !== 'value') : undefined;
    if (unknown !== undefined) throw new Misfit(`${path}.${unknown} is no field of ${payload.name}`);
    const bytes = protobufBytes(
      payload,
      hasOwnForm(payload) ? (rest.get('value') ?? null) : rest,
      path,
      depth + 1,
    );
    return fields(String(url).includes('/') ? url! : `type.googleapis.com/${url}`, bytes.toString('base64'));
  }
  // A time or a decimal that is out of range is shown with its fields.
  if (isObject(value)) return byNumber(message, value, path);
  if (name === 'confluent.type.Decimal') {
    const number = JsonNumber.of(value);
    if (number === undefined) throw Misfit.of(path, 'a number', value);
    const { unscaled, scale } = number;
    return fields(
      twosComplement(unscaled).toString('base64'),
      String(String(unscaled).replace('-', '').length),
      String(scale),
    );
  }
  const count =
    typeof value === 'string' && /(Z|[+-]\d\d:\d\d)$/.test(value) ? timeCount(value, 9) : undefined;
  if (count === undefined) throw Misfit.of(path, 'a time, as "2026-01-31T08:00:00Z"', value);
  const nanos = ((count % NANOS_PER_SECOND) + NANOS_PER_SECOND) % NANOS_PER_SECOND;
  return fields(String((count - nanos) / NANOS_PER_SECOND), String(nanos));
}

/** The name of an object's type, and its other members. */
export function withoutTypeName(object: JsonObject): [JsonInput | undefined, JsonObject] {
  return [object.get(TYPE_MEMBER), new Map([...object].filter(([name]) => name !== TYPE_MEMBER))];
}

function fieldBytes(
  number: number,
  field: ProtobufField,
  value: JsonInput,
  path: string,
  depth: number,
): Buffer {
  const { message, wireType } = field;
  if (!field.isRepeated) {
    const bytes = valueBytes(field, value, path, depth);
    const isZero = wireType === WireType.BYTES ? bytes.length === 0 : bytes.every(byte => byte === 0);
    return isZero && !field.hasPresence ? NONE : tagged(number, wireType, bytes);
  }
  if (message?.isMapEntry) {
    const [keys, items] = [message.fields.get(1)!, message.fields.get(2)!];
    const entries = Array.from(objectOf(value, path), ([name, each]) => {
      const key = keys.type === 'bool' && /^(true|false)$/.test(name) ? name === 'true' : name;
      const bytes = Buffer.concat([
        tagged(1, keys.wireType, valueBytes(keys, key, `a name in ${path}`, depth)),
        tagged(2, items.wireType, valueBytes(items, each, `${path}[${JSON.stringify(name)}]`, depth)),
      ]);
      return tagged(number, wireType, bytes);
    });
    return Buffer.concat(entries);
  }
  const values = listOf(value, path).map((each, at) => valueBytes(field, each, `${path}[${at}]`, depth));
  const isPacked = field.isPacked && message === undefined && wireType !== WireType.BYTES;
  if (isPacked && values.length > 0) return tagged(number, WireType.BYTES, Buffer.concat(values));
  return Buffer.concat(values.map(each => tagged(number, wireType, each)));
}

/** A value without its tag and length. */
function valueBytes(field: ProtobufField, value: JsonInput, path: string, depth: number): Buffer {
  const { type, enumNumbers } = field;
  if (type instanceof Map) {
    const isNull = value === null && type.get(0) === 'null';
    const number = typeof value === 'string' ? enumNumbers?.get(value) : isNull ? 0 : undefined;
    if (number !== undefined) return uvarint(BigInt(number));
    if (value instanceof JsonNumber) return uvarint(integerOf(value, path, 32));
    throw Misfit.of(path, `one of ${[...type.values()].slice(0, 20).join(', ')}`, value);
  }
  if (typeof type !== 'string') return protobufBytes(type, value, path, depth + 1);
  if (type === 'bool') return uvarint(BigInt(booleanOf(value, path)));
  if (type === 'string') return utf8Of(value, path);
  if (type === 'bytes') return base64Of(value, path);
  const size = type === 'float' || type.endsWith('32') ? 4 : 8;
  if (type === 'float' || type === 'double') return floatingOf(value, path, size);
  const integer = integerOf(value, path, size * 8, !/^(uint|fixed)/.test(type));
  if (type.includes('fixed')) return twosComplement(BigInt.asIntN(size * 8, integer), size).reverse();
  return uvarint(type.startsWith('sint') ? (integer << 1n) ^ (integer >> 63n) : integer);
}

/** A whole field, from the bytes of its value. */
export function tagged(number: number, wireType: number, bytes: Uint8Array): Buffer {
  const tag = (type: number): Buffer => uvarint(BigInt(number * 8 + type));
  return Buffer.concat([
    tag(wireType),
    wireType === WireType.BYTES ? uvarint(BigInt(bytes.length)) : NONE,
    bytes,
    wireType === WireType.GROUP ? tag(WireType.GROUP_END) : NONE,
  ]);
}

/** A negative integer is written as its 64 bits. */
function uvarint(integer: bigint): Buffer {
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, integer);
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
  return Buffer.from([...bytes, Number(rest)]);
}
