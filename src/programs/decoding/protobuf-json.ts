import { checkDepth, checkParsedSize, DEPTH_MAX, OutputLimit } from '../../common/schemas/limits.ts';
import { ifWellFormed } from '../../common/schemas/malformed.ts';
import { plainTextOf } from '../../common/base/text/plain-text.ts';
import type { ProtobufField, ProtobufMessage } from '../../common/schemas/protobuf-schema.ts';
import {
  unpacked,
  type WireField,
  wireFields,
  WireType,
  type WireValue,
} from '../../common/schemas/protobuf-wire.ts';
import { base64Json, dateTimeText, decimalJson, doubleJson, floatJson, withTypeName } from './scalar-json.ts';

function int32Of(value: number | bigint): number {
  return typeof value === 'number' ? value | 0 : Number(BigInt.asIntN(32, value));
}

const OF_VARINTS: Readonly<Record<string, (value: number | bigint) => unknown>> = {
  bool: value => Number(value) !== 0,
  int32: int32Of,
  uint32: value => int32Of(value) >>> 0,
  sint32: value => (int32Of(value) >>> 1) ^ -(int32Of(value) & 1),
  int64: value => (typeof value === 'number' ? value : BigInt.asIntN(64, value)),
  uint64: value => value,
  sint64: value => (BigInt(value) >> 1n) ^ -(BigInt(value) & 1n),
};
const OF_BYTES: Readonly<Record<string, (bytes: Buffer) => unknown>> = {
  fixed32: bytes => bytes.readUInt32LE(),
  sfixed32: bytes => bytes.readInt32LE(),
  float: bytes => floatJson(bytes.readFloatLE()),
  fixed64: bytes => bytes.readBigUInt64LE(),
  sfixed64: bytes => bytes.readBigInt64LE(),
  double: bytes => doubleJson(bytes.readDoubleLE()),
  string: bytes => JSON.stringify(bytes.toString()),
  bytes: base64Json,
};

/** The JSON of a scalar or an enum, for a value of its wire type. Without a value, it is the zero of the type. */
export function scalarJson(type: string | Map<number, string>, value: WireValue | undefined): string {
  if (typeof value === 'object') return String(OF_BYTES[type as string]!(value));
  if (typeof type !== 'string') return type.get(int32Of(value ?? 0)) ?? scalarJson('int32', value);
  return type === 'string' || type === 'bytes' ? '""' : String(OF_VARINTS[type]?.(value ?? 0) ?? 0);
}

const LINE_FEED = 0x0a;
/** The messages that are shown as their field 1. */
export const WRAPPER = /^google\.protobuf\.((Double|Float|U?Int(32|64)|Bool|String|Bytes|List)Value|Struct)$/;
const NO_SCHEMA: ProtobufMessage = { name: '', fields: new Map(), isMapEntry: false };

/**
 * Decodes a Protobuf message to JSON. Fields have the names of the schema, and fields that it lacks have their
 * numbers as names. Without `message`, all fields have numbers. Throws `MalformedError`.
 */
export function protobufJson(message: ProtobufMessage | undefined, bytes: Buffer): string {
  checkParsedSize(bytes.length);
  return new ProtobufPrinter().message(message ?? NO_SCHEMA, bytes, 0);
}

/** Decodes bytes that can be any of `messages`. Each reading names its type, and the first has the others in `@or`. */
export function ambiguousJson(messages: readonly ProtobufMessage[], bytes: Buffer): string {
  checkParsedSize(bytes.length);
  const printer = new ProtobufPrinter();
  const [first, ...others] = messages.map(each => printer.any(each.name, each, bytes, 0));
  return `${first!.slice(0, -1)},"@or":[${others.join(',')}]}`;
}

/** Whether a message has a JSON form of its own. An `Any` has such a message under the name `value`. */
export function hasOwnForm({ name }: ProtobufMessage): boolean {
  return (
    WRAPPER.test(name) || /^(google\.protobuf\.(Any|Timestamp|Value)|confluent\.type\.Decimal)$/.test(name)
  );
}

/** Returns the messages that have every field of the bytes. Throws `MalformedError`. */
export function messagesThatFit(messages: readonly ProtobufMessage[], bytes: Buffer): ProtobufMessage[] {
  checkParsedSize(bytes.length);
  const wire = wireFields(bytes, new OutputLimit());
  const kinds = [...new Map(wire.map(each => [each.number * 8 + each.wireType, each])).values()];
  return messages.filter(({ fields }) =>
    kinds.every(({ number, wireType }) => fields.has(number) && fits(fields.get(number)!, wireType)),
  );
}

class ProtobufPrinter {
  private readonly limit = new OutputLimit();

  message(message: ProtobufMessage, bytes: Buffer, depth: number): string {
    return this.object(message, wireFields(bytes, this.limit), depth);
  }

  private object(message: ProtobufMessage, wire: readonly WireField[], depth: number): string {
    checkDepth(depth);
    const { known, unknown } = sorted(message, wire);
    const special =
      unknown.size === 0 && hasOwnForm(message) ? this.ownForm(message, known, depth) : undefined;
    if (special !== undefined) return special;
    let members = '';
    for (const [number, field] of message.fields) {
      const found = known.get(number);
      if (found === undefined && field.hasPresence) continue;
      this.limit.countValue();
      members += `${members === '' ? '' : ','}${this.limit.counted(field.label)}${this.field(field, found ?? [], depth)}`;
    }
    for (const [number, found] of unknown) {
      const values = found.map(each => this.guess(each, depth));
      members += `${members === '' ? '' : ','}"${number}":${values.length === 1 ? values[0] : `[${values.join(',')}]`}`;
    }
    return `{${members}}`;
  }

  private field(field: ProtobufField, found: readonly WireField[], depth: number): string {
    const { type, isRepeated, wireType } = field;
    if (typeof type === 'string' || type instanceof Map) {
      const json = (value?: WireValue): string => this.limit.counted(scalarJson(type, value));
      if (!isRepeated) return json(found.at(-1)?.value);
      return `[${found.flatMap(each => unpacked(each, wireType, this.limit).map(json)).join(',')}]`;
    }
    const parts = found.map(({ value }) => value as Buffer);
    // The parts of a message that comes more than once are merged. Joining their bytes would copy them at each level.
    if (!isRepeated)
      return this.object(
        type,
        parts.flatMap(part => wireFields(part, this.limit)),
        depth + 1,
      );
    if (!type.isMapEntry) return `[${parts.map(part => this.message(type, part, depth + 1)).join(',')}]`;
    const entries = new Map(parts.map(part => this.entry(type, part, depth)));
    return `{${Array.from(entries, ([key, value]) => `${key}:${value}`).join(',')}}`;
  }

  private entry(type: ProtobufMessage, bytes: Buffer, depth: number): [string, string] {
    const { known } = sorted(type, wireFields(bytes, this.limit));
    const key = this.field(type.fields.get(1)!, known.get(1) ?? [], depth);
    return [
      key.startsWith('"') ? key : `"${key}"`,
      this.field(type.fields.get(2)!, known.get(2) ?? [], depth),
    ];
  }

  /** Returns `undefined` if a schema gives the message other fields, or a value is out of range. */
  private ownForm(
    { name, fields, payloads }: ProtobufMessage,
    known: ReadonlyMap<number, WireField[]>,
    depth: number,
  ): string | undefined {
    const at = (number: number): string | undefined =>
      fields.has(number) ? this.field(fields.get(number)!, known.get(number) ?? [], depth) : undefined;
    const scalarAt = (number: number): string | undefined =>
      typeof fields.get(number)?.type === 'string' ? at(number) : undefined;
    const bytesAt = (number: number): Buffer | undefined => {
      const value = known.get(number)?.at(-1)?.value ?? Buffer.alloc(0);
      return Buffer.isBuffer(value) ? value : undefined;
    };
    if (WRAPPER.test(name)) return at(1);
    if (name === 'google.protobuf.Value') return known.size === 0 ? 'null' : at([...known.keys()][0]!);
    if (name === 'confluent.type.Decimal') {
      const unscaled = bytesAt(1);
      return unscaled && decimalJson(unscaled, Number(scalarAt(3)));
    }
    if (payloads !== undefined) {
      const [url, bytes] = [bytesAt(1)?.toString(), bytesAt(2)];
      if (url === undefined || bytes === undefined) return undefined;
      return known.size === 0
        ? '{}'
        : this.any(url, payloads.get(url.slice(url.lastIndexOf('/') + 1)), bytes, depth);
    }
    const [seconds = '', nanos = ''] = [scalarAt(1), scalarAt(2)];
    if (!/^-?\d+$/.test(seconds) || !/^\d{1,9}$/.test(nanos)) return undefined;
    const time = dateTimeText(BigInt(seconds) * 1_000_000_000n + BigInt(nanos), 9);
    return time && `"${time.replace(/(000){1,2}$/, '')}Z"`;
  }

  any(url: string, payload: ProtobufMessage | undefined, bytes: Buffer, depth: number): string {
    const wire = payload === undefined ? this.fieldsIfAny(bytes) : wireFields(bytes, this.limit);
    const json = wire === undefined ? base64Json(bytes) : this.object(payload ?? NO_SCHEMA, wire, depth + 1);
    const isValue = wire === undefined || (payload !== undefined && hasOwnForm(payload));
    return withTypeName(url, isValue ? `{"value":${json}}` : json);
  }

  /** A field without a schema: bytes are shown as text, else as a message, else in base64. */
  private guess({ wireType, value }: WireField, depth: number): string {
    if (wireType === WireType.VARINT) return scalarJson('int64', value);
    if (wireType === WireType.FIXED32) return scalarJson('fixed32', value);
    if (wireType === WireType.FIXED64) return scalarJson('fixed64', value);
    const bytes = value as Buffer;
    // A message that starts with a string in field 1 starts with a line feed, and may look like text.
    const text = wireType === WireType.BYTES ? plainTextOf(bytes) : undefined;
    if (text !== undefined && bytes[0] !== LINE_FEED) return JSON.stringify(text);
    const wire = depth < DEPTH_MAX ? this.fieldsIfAny(bytes) : undefined;
    if (wire !== undefined) return this.object(NO_SCHEMA, wire, depth + 1);
    return text === undefined ? base64Json(bytes) : JSON.stringify(text);
  }

  private fieldsIfAny(bytes: Buffer): WireField[] | undefined {
    const fields = ifWellFormed(() => wireFields(bytes, this.limit));
    // An error costs as much time as many values. If the limit was the cause, this throws again.
    if (fields === undefined) this.limit.countValue(20);
    return fields;
  }
}

/** Groups the fields by number. A field whose wire type does not fit the schema is unknown, as in Protobuf itself. */
function sorted(
  message: ProtobufMessage,
  wire: readonly WireField[],
): Record<'known' | 'unknown', Map<number, WireField[]>> {
  const known = new Map<number, WireField[]>();
  const unknown = new Map<number, WireField[]>();
  let chosen: Map<string, number> | undefined;
  for (const each of wire) {
    const field = message.fields.get(each.number);
    const group = field !== undefined && fits(field, each.wireType) ? known : unknown;
    if (group === known && field!.oneof !== undefined) {
      chosen ??= new Map();
      const earlier = chosen.get(field!.oneof);
      if (earlier !== undefined && earlier !== each.number) known.delete(earlier);
      chosen.set(field!.oneof, each.number);
    }
    const others = group.get(each.number);
    if (others === undefined) group.set(each.number, [each]);
    else others.push(each);
  }
  return { known, unknown };
}

function fits(field: ProtobufField, wireType: number): boolean {
  if (field.message !== undefined) return wireType === WireType.BYTES || wireType === WireType.GROUP;
  return wireType === field.wireType || (field.isRepeated && wireType === WireType.BYTES);
}
