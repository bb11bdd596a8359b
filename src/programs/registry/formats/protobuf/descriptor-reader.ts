import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import { OutputLimit } from '../../../../common/schemas/limits.ts';
import {
  checkNesting,
  EDITIONS,
  type Enum,
  type Extend,
  type Field,
  isProto2,
  joinName,
  type Message,
  type Oneof,
  type Option,
  type ProtoFile,
  type Range,
  type Reserved,
  SCALARS,
  type Service,
  type Value,
} from '../../../../common/schemas/protobuf-syntax.ts';
import { unescaped, type WorkLimit } from '../../../../common/schemas/protobuf-tokens.ts';
import { type WireField, WireReader, WireType } from '../../../../common/schemas/protobuf-wire.ts';
import {
  ENUM,
  ENUM_VALUE,
  FIELD,
  FILE,
  FIRST_EDITION,
  LABELS,
  MESSAGE,
  METHOD,
  ONEOF,
  RANGE,
  SERVICE,
  TYPE,
  VISIBILITIES,
} from './descriptor-numbers.ts';
import { OptionCodec, type OptionsKind } from './option-codec.ts';
import type { Symbols } from './symbols.ts';

const NAME = /^[A-Za-z_]\w*$/;
const TYPE_NAME = /^(?![\w.]*\.(?![A-Za-z_]))[A-Za-z_.][\w.]*$/;
const WORD = /^[\w.+-]+$/;
const SCALAR_NAMES = new Map([...SCALARS].map(([name, number]) => [number, name]));

/**
 * Reads a `FileDescriptorProto`, and adds its declarations to `symbols`, which must hold its references. Maps stay
 * repeated fields of entry messages, so that all messages keep their positions. Throws `MalformedError`.
 */
export function readDescriptor(bytes: Buffer, symbols: Symbols, limit: WorkLimit): ProtoFile {
  return new DescriptorReader(limit).read(bytes, symbols);
}

/** Counts each value that is read as two tokens, which take about as long. */
class ValueLimit extends OutputLimit {
  readonly tokens: WorkLimit;

  constructor(tokens: WorkLimit) {
    super();
    this.tokens = tokens;
  }

  override countValue(): void {
    this.tokens.spend(2);
  }
}

/** One message of a descriptor. Each name is checked, because it is printed as a part of a text. */
class Part {
  private readonly fields: WireField[];
  private readonly limit: OutputLimit;

  constructor(bytes: Buffer, limit: OutputLimit) {
    this.fields = new WireReader(bytes).fields(limit);
    this.limit = limit;
  }

  allBytes(number: number): Buffer[] {
    const found = this.fields.filter(each => each.number === number && each.wireType === WireType.BYTES);
    return found.map(each => each.value as Buffer);
  }

  parts(number: number): Part[] {
    return this.allBytes(number).map(bytes => new Part(bytes, this.limit));
  }

  strings(number: number): string[] {
    return this.allBytes(number).map(String);
  }

  name(number: number, pattern = NAME): string {
    const name = this.strings(number).at(-1) ?? '';
    if (!pattern.test(name))
      throw new MalformedError(`${JSON.stringify(name.slice(0, 40))} is not a valid name or value`);
    return name;
  }

  has(number: number): boolean {
    return this.fields.some(each => each.number === number);
  }

  integers(number: number): number[] {
    const values = this.fields
      .filter(each => each.number === number && each.wireType === WireType.VARINT)
      .map(each => each.value);
    for (const bytes of this.allBytes(number)) {
      for (const packed = new WireReader(bytes); packed.remaining > 0; this.limit.countValue()) {
        values.push(packed.value(WireType.VARINT));
      }
    }
    return values.map(value =>
      typeof value === 'bigint' ? Number(BigInt.asIntN(32, value)) : (value as number) | 0,
    );
  }

  integer(number: number): number {
    return this.integers(number).at(-1) ?? 0;
  }
}

class DescriptorReader {
  private readonly limit: ValueLimit;
  /** The options, which are read last: the file itself may declare them. */
  private readonly pending: { options: Option[]; kind: OptionsKind; bytes: Buffer; scope: string }[] = [];
  private syntax = '';

  constructor(limit: WorkLimit) {
    this.limit = new ValueLimit(limit);
  }

  read(bytes: Buffer, symbols: Symbols): ProtoFile {
    const file = this.file(new Part(bytes, this.limit));
    symbols.add(file);
    const codec = new OptionCodec(symbols);
    for (const { options, kind, bytes, scope } of this.pending) {
      for (const option of codec.decode(kind, bytes, scope, this.limit)) options.push(option);
    }
    return file;
  }

  private file(part: Part): ProtoFile {
    const syntax = part.strings(FILE.syntax).at(-1) ?? '';
    const edition = syntax === 'editions' ? EDITIONS[part.integer(FILE.edition) - FIRST_EDITION] : undefined;
    if (edition === undefined && !isProto2(syntax) && syntax !== 'proto3') {
      throw new MalformedError(`its version must be one of proto2, proto3, ${EDITIONS.join(', ')}`);
    }
    this.syntax = edition ?? syntax;
    const scope = part.strings(FILE.package).at(-1) ? part.name(FILE.package, TYPE_NAME) : '';
    const [publics, weaks] = [FILE.publicDependency, FILE.weakDependency].map(
      each => new Set(part.integers(each)),
    );
    const messages = this.messages(part.parts(FILE.message), scope, 1);
    return {
      syntax: this.syntax,
      package: scope,
      imports: [
        ...part.strings(FILE.dependency).map((path, index) => {
          return { kind: publics!.has(index) ? 'public' : weaks!.has(index) ? 'weak' : '', path } as const;
        }),
        ...part.strings(FILE.optionDependency).map(path => ({ kind: 'option', path }) as const),
      ],
      options: this.options('File', part, FILE.options, scope),
      extends: this.extends(part.parts(FILE.extension), scope, messages),
      messages: [...messages.values()],
      enums: part.parts(FILE.enum).map(each => this.enum(each, scope)),
      services: part.parts(FILE.service).map(each => this.service(each, scope)),
    };
  }

  private options(kind: OptionsKind, part: Part, number: number, scope: string): Option[] {
    const options: Option[] = [];
    const bytes = part.allBytes(number);
    if (bytes.some(each => each.length > 0))
      this.pending.push({ options, kind, bytes: Buffer.concat(bytes), scope });
    return options;
  }

  /** The messages of a scope by name. A group takes its message out of the map. */
  private messages(parts: readonly Part[], scope: string, depth: number): Map<string, Message> {
    const messages = new Map<string, Message>();
    for (const part of parts) {
      const message = this.message(part, scope, depth);
      if (messages.has(message.name))
        throw new MalformedError(`${message.name.slice(0, 200)} is declared twice`);
      messages.set(message.name, message);
    }
    return messages;
  }

  private message(part: Part, outer: string, depth: number): Message {
    checkNesting(depth);
    const name = part.name(MESSAGE.name);
    const scope = joinName(outer, name);
    const messages = this.messages(part.parts(MESSAGE.message), scope, depth + 1);
    const oneofs = part.parts(MESSAGE.oneof).map(
      (each): Oneof => ({
        name: each.name(ONEOF.name),
        options: this.options('Oneof', each, ONEOF.options, scope),
        fields: [],
      }),
    );
    const fields: Field[] = [];
    for (const each of part.parts(MESSAGE.field)) {
      const field = this.field(each, scope, messages);
      if (!each.has(FIELD.oneofIndex) || each.integer(FIELD.proto3Optional) !== 0) fields.push(field);
      else {
        const oneof = oneofs[each.integer(FIELD.oneofIndex)];
        if (oneof === undefined)
          throw new MalformedError(`the oneof of ${field.name.slice(0, 200)} does not exist`);
        oneof.fields.push({ ...field, label: '' });
      }
    }
    return {
      name,
      visibility: VISIBILITIES[part.integer(MESSAGE.visibility)] ?? '',
      reserved: reservedOf(part.parts(MESSAGE.reservedRange), 1, part.strings(MESSAGE.reservedName)),
      options: this.options('Message', part, MESSAGE.options, scope),
      fields,
      oneofs: oneofs.filter(oneof => oneof.fields.length > 0),
      extensions: part.parts(MESSAGE.extensionRange).map(each => ({
        ranges: [rangeOf(each, 1)],
        options: this.options('ExtensionRange', each, RANGE.options, scope),
      })),
      extends: this.extends(part.parts(MESSAGE.extension), scope, messages),
      messages: [...messages.values()],
      enums: part.parts(MESSAGE.enum).map(each => this.enum(each, scope)),
    };
  }

  private extends(parts: readonly Part[], scope: string, messages: Map<string, Message>): Extend[] {
    const blocks: Extend[] = [];
    for (const part of parts) {
      const type = part.name(FIELD.extendee, TYPE_NAME);
      if (blocks.at(-1)?.type !== type) blocks.push({ type, fields: [] });
      blocks.at(-1)!.fields.push(this.field(part, scope, messages));
    }
    return blocks;
  }

  private field(part: Part, scope: string, messages: Map<string, Message>): Field {
    const name = part.name(FIELD.name);
    const kind = part.integer(FIELD.type);
    const type = SCALAR_NAMES.get(kind) ?? part.name(FIELD.typeName, TYPE_NAME);
    const options = this.options('Field', part, FIELD.options, scope);
    if (part.has(FIELD.default)) options.push({ path: ['default'], value: this.defaultOf(part, type) });
    for (const value of part.allBytes(FIELD.jsonName).slice(-1)) options.push({ path: ['json_name'], value });
    const given = LABELS[part.integer(FIELD.label)] || 'optional';
    const isSpelt = given !== 'optional' || isProto2(this.syntax) || part.integer(FIELD.proto3Optional) !== 0;
    const field = {
      label: isSpelt ? given : '',
      type,
      name,
      number: part.integer(FIELD.number),
      options,
    } as const;
    if (kind !== TYPE.group) return field;
    const group = messages.get(type.slice(type.lastIndexOf('.') + 1));
    if (group === undefined)
      throw new MalformedError(`the message of the group ${name.slice(0, 200)} is not beside it`);
    messages.delete(group.name);
    return { ...field, type: group.name, group };
  }

  private defaultOf(part: Part, type: string): Value {
    if (type === 'string') return part.allBytes(FIELD.default).at(-1) ?? Buffer.alloc(0);
    if (type !== 'bytes') return part.name(FIELD.default, WORD);
    const bytes = unescaped(part.strings(FIELD.default).at(-1) ?? '', this.limit.tokens);
    if (bytes === undefined)
      throw new MalformedError('a default has an escape sequence that Protobuf does not know');
    return Buffer.from(bytes, 'latin1');
  }

  private enum(part: Part, scope: string): Enum {
    return {
      name: part.name(ENUM.name),
      visibility: VISIBILITIES[part.integer(ENUM.visibility)] ?? '',
      reserved: reservedOf(part.parts(ENUM.reservedRange), 0, part.strings(ENUM.reservedName)),
      options: this.options('Enum', part, ENUM.options, scope),
      values: part.parts(ENUM.value).map(each => ({
        name: each.name(ENUM_VALUE.name),
        number: each.integer(ENUM_VALUE.number),
        options: this.options('EnumValue', each, ENUM_VALUE.options, scope),
      })),
    };
  }

  private service(part: Part, scope: string): Service {
    return {
      name: part.name(SERVICE.name),
      options: this.options('Service', part, SERVICE.options, scope),
      methods: part.parts(SERVICE.method).map(each => ({
        name: each.name(METHOD.name),
        input: { type: each.name(METHOD.input, TYPE_NAME), isStream: each.integer(METHOD.inputStream) !== 0 },
        output: {
          type: each.name(METHOD.output, TYPE_NAME),
          isStream: each.integer(METHOD.outputStream) !== 0,
        },
        options: this.options('Method', each, METHOD.options, scope),
      })),
    };
  }
}

function rangeOf(part: Part, pastEnd: number): Range {
  return [part.integer(RANGE.start), part.integer(RANGE.end) - pastEnd];
}

function reservedOf(ranges: readonly Part[], pastEnd: number, names: readonly string[]): Reserved[] {
  return [...ranges.map(range => [rangeOf(range, pastEnd)]), ...names.map(name => [name])];
}
