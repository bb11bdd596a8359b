import type * as Protobuf from 'protobufjs';
import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import { clipped, OutputLimit, type WorkLimit } from '../../../../common/schemas/limits.ts';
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
import { unescaped } from '../../../../common/schemas/protobuf-tokens.ts';
import { descriptorType, FIRST_EDITION, LABELS, TYPE, VISIBILITIES } from './descriptor.ts';
import { OptionCodec, type OptionsKind } from './option-codec.ts';
import type { Symbols } from '../../../../common/schemas/protobuf-symbols.ts';
import { requiredModule } from '../../../../common/base/optional-module.ts';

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

/** Any message of a descriptor, with the fields of all of them. A field that is not set is not its own property. */
interface Part
  extends Record<
      'name' | 'package' | 'syntax' | 'extendee' | 'typeName' | 'inputType' | 'outputType',
      string
    >,
    Record<'edition' | 'visibility' | 'number' | 'label' | 'type' | 'oneofIndex' | 'start' | 'end', number>,
    Record<'proto3Optional' | 'clientStreaming' | 'serverStreaming', boolean>,
    Record<'options' | 'defaultValue' | 'jsonName', Buffer>,
    Record<'dependency' | 'optionDependency' | 'reservedName', string[]>,
    Record<'publicDependency' | 'weakDependency', number[]>,
    Record<'messageType' | 'nestedType' | 'enumType' | 'service' | 'method' | 'field' | 'value', Part[]>,
    Record<'extension' | 'oneofDecl' | 'extensionRange' | 'reservedRange', Part[]> {}

function decoded(bytes: Buffer, limit: OutputLimit): Part {
  const type = descriptorType();
  const reader = requiredModule<typeof Protobuf>('protobufjs').Reader.create(bytes);
  // Two bytes can stand for a large object, so each field that is read counts.
  const readTag = reader.tag.bind(reader);
  reader.tag = () => {
    limit.countValue();
    return readTag();
  };
  try {
    return type.decode(reader) as unknown as Part;
  } catch (error) {
    throw new MalformedError((error as Error).message);
  }
}

/** Each name is checked, because it is printed as a part of a text. */
function checked(name: string, pattern = NAME): string {
  if (pattern.test(name)) return name;
  throw new MalformedError(`${JSON.stringify(name.slice(0, 40))} is not a valid name or value`);
}

class DescriptorReader {
  private readonly tokens: WorkLimit;
  /** Counts each value that is read as two tokens, which take about as long. */
  private readonly limit = new OutputLimit({ spend: () => this.tokens.spend(2) });
  /** The options, which are read last: the file itself may declare them. */
  private readonly pending: { options: Option[]; kind: OptionsKind; bytes: Buffer; scope: string }[] = [];
  private syntax = '';

  constructor(limit: WorkLimit) {
    this.tokens = limit;
  }

  read(bytes: Buffer, symbols: Symbols): ProtoFile {
    const file = this.file(decoded(bytes, this.limit));
    symbols.add(file);
    const codec = new OptionCodec(symbols);
    for (const { options, kind, bytes, scope } of this.pending) {
      for (const option of codec.decode(kind, bytes, scope, this.limit)) options.push(option);
    }
    return file;
  }

  private file(part: Part): ProtoFile {
    const { syntax } = part;
    const edition = syntax === 'editions' ? EDITIONS[part.edition - FIRST_EDITION] : undefined;
    if (edition === undefined && !isProto2(syntax) && syntax !== 'proto3') {
      throw new MalformedError(`its version must be one of proto2, proto3, ${EDITIONS.join(', ')}`);
    }
    this.syntax = edition ?? syntax;
    const scope = part.package ? checked(part.package, TYPE_NAME) : '';
    const [publics, weaks] = [new Set(part.publicDependency), new Set(part.weakDependency)];
    const messages = this.messages(part.messageType, scope, 1);
    return {
      syntax: this.syntax,
      package: scope,
      imports: [
        ...part.dependency.map((path, index) => {
          return { kind: publics.has(index) ? 'public' : weaks.has(index) ? 'weak' : '', path } as const;
        }),
        ...part.optionDependency.map(path => ({ kind: 'option', path }) as const),
      ],
      options: this.options('File', part, scope),
      extends: this.extends(part.extension, scope, messages),
      messages: [...messages.values()],
      enums: part.enumType.map(each => this.enum(each, scope)),
      services: part.service.map(each => this.service(each, scope)),
    };
  }

  private options(kind: OptionsKind, { options: bytes }: Part, scope: string): Option[] {
    const options: Option[] = [];
    if (bytes.length > 0) this.pending.push({ options, kind, bytes, scope });
    return options;
  }

  /** The messages of a scope by name. A group takes its message out of the map. */
  private messages(parts: readonly Part[], scope: string, depth: number): Map<string, Message> {
    const messages = new Map<string, Message>();
    for (const part of parts) {
      const message = this.message(part, scope, depth);
      if (messages.has(message.name)) throw new MalformedError(`${clipped(message.name)} is declared twice`);
      messages.set(message.name, message);
    }
    return messages;
  }

  private message(part: Part, outer: string, depth: number): Message {
    checkNesting(depth);
    const name = checked(part.name);
    const scope = joinName(outer, name);
    const messages = this.messages(part.nestedType, scope, depth + 1);
    const oneofs = part.oneofDecl.map(
      (each): Oneof => ({
        name: checked(each.name),
        options: this.options('Oneof', each, scope),
        fields: [],
      }),
    );
    const fields: Field[] = [];
    for (const each of part.field) {
      const field = this.field(each, scope, messages);
      if (!Object.hasOwn(each, 'oneofIndex') || each.proto3Optional) fields.push(field);
      else {
        const oneof = oneofs[each.oneofIndex];
        if (oneof === undefined)
          throw new MalformedError(`the oneof of ${clipped(field.name)} does not exist`);
        oneof.fields.push({ ...field, label: '' });
      }
    }
    return {
      name,
      visibility: VISIBILITIES[part.visibility] ?? '',
      reserved: reservedOf(part.reservedRange, 1, part.reservedName),
      options: this.options('Message', part, scope),
      fields,
      oneofs: oneofs.filter(oneof => oneof.fields.length > 0),
      extensions: part.extensionRange.map(each => ({
        ranges: [rangeOf(each, 1)],
        options: this.options('ExtensionRange', each, scope),
      })),
      extends: this.extends(part.extension, scope, messages),
      messages: [...messages.values()],
      enums: part.enumType.map(each => this.enum(each, scope)),
    };
  }

  private extends(parts: readonly Part[], scope: string, messages: Map<string, Message>): Extend[] {
    const blocks: Extend[] = [];
    for (const part of parts) {
      const type = checked(part.extendee, TYPE_NAME);
      if (blocks.at(-1)?.type !== type) blocks.push({ type, fields: [] });
      blocks.at(-1)!.fields.push(this.field(part, scope, messages));
    }
    return blocks;
  }

  private field(part: Part, scope: string, messages: Map<string, Message>): Field {
    const name = checked(part.name);
    const kind = part.type;
    const type = SCALAR_NAMES.get(kind) ?? checked(part.typeName, TYPE_NAME);
    const options = this.options('Field', part, scope);
    if (Object.hasOwn(part, 'defaultValue'))
      options.push({ path: ['default'], value: this.defaultOf(part, type) });
    if (Object.hasOwn(part, 'jsonName')) options.push({ path: ['json_name'], value: part.jsonName });
    const given = LABELS[part.label] || 'optional';
    const isSpelt = given !== 'optional' || isProto2(this.syntax) || part.proto3Optional;
    const field = { label: isSpelt ? given : '', type, name, number: part.number, options } as const;
    if (kind !== TYPE.group) return field;
    const group = messages.get(type.slice(type.lastIndexOf('.') + 1));
    if (group === undefined)
      throw new MalformedError(`the message of the group ${clipped(name)} is not beside it`);
    messages.delete(group.name);
    return { ...field, type: group.name, group };
  }

  private defaultOf(part: Part, type: string): Value {
    if (type === 'string') return part.defaultValue;
    if (type !== 'bytes') return checked(String(part.defaultValue), WORD);
    const bytes = unescaped(String(part.defaultValue), this.tokens);
    if (bytes === undefined)
      throw new MalformedError('a default has an escape sequence that Protobuf does not know');
    return Buffer.from(bytes, 'latin1');
  }

  private enum(part: Part, scope: string): Enum {
    return {
      name: checked(part.name),
      visibility: VISIBILITIES[part.visibility] ?? '',
      reserved: reservedOf(part.reservedRange, 0, part.reservedName),
      options: this.options('Enum', part, scope),
      values: part.value.map(each => ({
        name: checked(each.name),
        number: each.number,
        options: this.options('EnumValue', each, scope),
      })),
    };
  }

  private service(part: Part, scope: string): Service {
    return {
      name: checked(part.name),
      options: this.options('Service', part, scope),
      methods: part.method.map(each => ({
        name: checked(each.name),
        input: { type: checked(each.inputType, TYPE_NAME), isStream: each.clientStreaming },
        output: { type: checked(each.outputType, TYPE_NAME), isStream: each.serverStreaming },
        options: this.options('Method', each, scope),
      })),
    };
  }
}

function rangeOf(part: Part, pastEnd: number): Range {
  return [part.start, part.end - pastEnd];
}

function reservedOf(ranges: readonly Part[], pastEnd: number, names: readonly string[]): Reserved[] {
  return [...ranges.map(range => [rangeOf(range, pastEnd)]), ...names.map(name => [name])];
}
