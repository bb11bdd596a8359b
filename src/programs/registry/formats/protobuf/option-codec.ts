import type * as Protobuf from 'protobufjs';
import { requiredModule } from '../../../../common/base/optional-module.ts';
import type { OutputLimit } from '../../../../common/schemas/limits.ts';
import {
  addValue,
  checkNesting,
  entryMessage,
  integerOf,
  type Option,
  SCALARS,
  type Value,
} from '../../../../common/schemas/protobuf-syntax.ts';
import {
  unpacked,
  type WireField,
  wireFields,
  WireType,
  wireTypeOf,
} from '../../../../common/schemas/protobuf-wire.ts';
import { tagged } from '../../../decoding/protobuf-bytes.ts';
import { scalarJson } from '../../../decoding/protobuf-json.ts';
import { fullOptionName, optionsOf, optionTree } from './option-tree.ts';
import type { Member, Symbols, Type } from '../../../../common/schemas/protobuf-symbols.ts';

/** The message `google.protobuf.<kind>Options` holds the options of a declaration. */
export type OptionsKind =
  'File' | 'Message' | 'Field' | 'Oneof' | 'ExtensionRange' | 'Enum' | 'EnumValue' | 'Service' | 'Method';

const BOOLEANS = new Map<Value, boolean>([
  ...['true', 'True', 't', '1'].map(word => [word, true] as const),
  ...['false', 'False', 'f', '0'].map(word => [word, false] as const),
]);

/**
 * Converts options between text and the bytes in a descriptor. An option is left out if neither the schema nor a
 * reference declares it, or if its value does not fit its type.
 */
export class OptionCodec {
  private readonly symbols: Symbols;
  private readonly library = requiredModule<typeof Protobuf>('protobufjs');
  private readonly entries = new Map<Member, Type>();

  constructor(symbols: Symbols) {
    this.symbols = symbols;
  }

  encode(kind: OptionsKind, options: readonly Option[], scope: string): Buffer | undefined {
    if (options.length === 0) return undefined;
    const bytes = this.encodeMessage(this.optionsType(kind), optionTree(options, scope, this.symbols), scope);
    return bytes.length === 0 ? undefined : bytes;
  }

  decode(kind: OptionsKind, bytes: Buffer, scope: string, limit: OutputLimit): Option[] {
    return [...this.decodeMessage(this.optionsType(kind), bytes, limit, 1)].flatMap(([key, value]) => {
      const name = key.startsWith('[') ? fullOptionName(`[.${key.slice(1)}`, scope, this.symbols) : key;
      return [value].flat().flatMap(item => optionsOf(name, item));
    });
  }

  private optionsType(kind: OptionsKind): Type {
    return this.symbols.type(`.google.protobuf.${kind}Options`, '')!;
  }

  /** The type of a member's values. For a map it is a message with a key and a value. */
  private typeOf(member: Member): Type | undefined {
    const { field, scope, file } = member;
    if (field.key === undefined) return this.symbols.type(field.type, scope);
    if (!this.entries.has(member))
      this.entries.set(member, { name: scope, file, message: entryMessage(field, '') });
    return this.entries.get(member);
  }

  private encodeMessage(type: Type, fields: ReadonlyMap<string, Value>, scope: string): Buffer {
    const members = this.symbols.members(type);
    const entries = type.name === 'google.protobuf.Any' ? this.packed(fields, scope) : fields;
    const known = [...entries].flatMap(([name, value]) => {
      const member = members.get(
        name.startsWith('[') ? (this.symbols.extension(name, scope)?.name ?? '') : name,
      );
      return member === undefined ? [] : [{ member, value }];
    });
    known.sort((a, b) => a.member.field.number - b.member.field.number);
    const parts = known.flatMap(({ member, value }) =>
      [value].flat().flatMap(item => this.encodeField(member, item, scope) ?? []),
    );
    return Buffer.concat(parts);
  }

  /** The fields of an `Any` that is written as `[host/full.Name] { ... }`. */
  private packed(fields: ReadonlyMap<string, Value>, scope: string): ReadonlyMap<string, Value> {
    const [key = '', value] = [...fields][0] ?? [];
    const type = key.includes('/') && this.symbols.type(key.slice(key.lastIndexOf('/') + 1, -1), '');
    if (!type || !(value instanceof Map)) return fields;
    const bytes = this.encodeMessage(type, value, scope);
    return new Map(Object.entries({ type_url: Buffer.from(key.slice(1, -1)), value: bytes }));
  }

  private encodeField(member: Member, value: Value, scope: string): Buffer | undefined {
    const { field, file } = member;
    const type = this.typeOf(member);
    if (type?.message && value instanceof Map) {
      const wireType = this.symbols.isGroup(field, file) ? WireType.GROUP : WireType.BYTES;
      return tagged(field.number, wireType, this.encodeMessage(type, value, scope));
    }
    const kind = type?.enum ? 'int32' : field.type;
    const scalar = scalarOf(kind, type?.enum?.numbers.get(value as string)?.toString() ?? value);
    if (type?.message || !SCALARS.has(kind) || scalar === undefined) return undefined;
    if (Buffer.isBuffer(scalar)) return tagged(field.number, WireType.BYTES, scalar);
    const writer = this.library.Writer.create()[kind as 'int32'](scalar as number);
    return tagged(field.number, wireTypeOf(kind), writer.finish());
  }

  private decodeMessage(type: Type, bytes: Buffer, limit: OutputLimit, depth: number): Map<string, Value> {
    checkNesting(depth);
    const members = this.symbols.members(type);
    const fields = new Map<string, Value>();
    for (const wire of wireFields(bytes, limit)) {
      const member = members.get(wire.number);
      if (member === undefined) continue;
      const items = this.decodeField(member, wire, limit, depth);
      const [earlier, last] = [fields.get(member.name), items.at(-1)];
      if (last === undefined) continue;
      if (member.field.label === 'repeated' || member.field.key)
        addValue(fields, limit.counted(member.name), items);
      else if (earlier instanceof Map && last instanceof Map) {
        for (const [name, value] of last) addValue(earlier, name, value);
      } else fields.set(limit.counted(member.name), last);
    }
    return fields;
  }

  private decodeField(member: Member, wire: WireField, limit: OutputLimit, depth: number): Value[] {
    const { wireType, value } = wire;
    const type = this.typeOf(member);
    if (type?.message) {
      const isMessage = wireType === WireType.BYTES || wireType === WireType.GROUP;
      return isMessage ? [this.decodeMessage(type, value as Buffer, limit, depth + 1)] : [];
    }
    const scalar = type?.enum ? 'int32' : member.field.type;
    if (!SCALARS.has(scalar)) return [];
    return unpacked(wire, wireTypeOf(scalar), limit).map(each => {
      if (wireTypeOf(scalar) === WireType.BYTES) return each as Buffer;
      // The "NaN" and "Infinity" of JSON are nan and inf here.
      const word = scalarJson(scalar, each).replace(/^"(-?...).*/, (_, start: string) => start.toLowerCase());
      return type?.enum?.names.get(Number(word)) ?? word;
    });
  }
}

/** A value in the form that the writer of `protobufjs` takes for the type. */
function scalarOf(type: string, value: Value): Buffer | boolean | number | string | undefined {
  if (type === 'string' || type === 'bytes') return Buffer.isBuffer(value) ? value : undefined;
  if (type === 'bool') return BOOLEANS.get(value);
  const integer = integerOf(value);
  if (type.endsWith('64')) return integer?.toString();
  if (type.endsWith('32')) return integer === undefined ? undefined : Number(integer);
  if (typeof value !== 'string') return undefined;
  if (/^-?nan$/i.test(value)) return Number.NaN;
  // A zero is read from its text, which has the sign.
  const number = Number(integer || value.replace(/inf(inity)?$/i, 'Infinity').replace(/(?<=[\d.])f$/i, ''));
  return Number.isNaN(number) ? undefined : number;
}
