import { MalformedError } from '../base/bytes/byte-reader.ts';
import { explained } from './malformed.ts';
import {
  entryMessage,
  type Field,
  fieldsOf,
  isProto2,
  joinName,
  type Message,
  messagesOf,
  optionOf,
  type ProtoFile,
  SCALARS,
} from './protobuf-syntax.ts';
import { WireType, wireTypeOf } from './protobuf-wire.ts';
import { charactersOf, type SchemaSource } from './schema-source.ts';
import { BUILT_IN, type Member, Symbols, type Type } from './protobuf-symbols.ts';
import { parseProtoFile } from './protobuf-parser.ts';
import { WorkLimit } from './limits.ts';

export interface ProtobufMessage {
  /** The full name, as `shop.Order`. */
  readonly name: string;
  /** By number, in the order of the schema. */
  readonly fields: ReadonlyMap<number, ProtobufField>;
  readonly required?: ProtobufField[];
  /** The message is the key and the value of one entry of a map. */
  readonly isMapEntry: boolean;
  /** The number of messages in which this one is declared. */
  readonly nesting?: number;
  /** Only of `google.protobuf.Any`: the messages that it may hold, by their full names. */
  readonly payloads?: Pick<ReadonlyMap<string, ProtobufMessage>, 'get'> | undefined;
}

export interface ProtobufField {
  readonly name: string;
  /** The name as JSON, and a colon. */
  readonly label: string;
  /** The name of a scalar type, a message, or the JSON strings of an enum by number. */
  readonly type: string | ProtobufMessage | Map<number, string>;
  /** The {@link type}, if it is a message. */
  readonly message: ProtobufMessage | undefined;
  /** The option `json_name`. */
  readonly jsonName?: string | undefined;
  /** Only of an enum: its numbers by name, also by an alias. */
  readonly enumNumbers?: ReadonlyMap<string, number> | undefined;
  readonly isRepeated: boolean;
  /** These three say how the field is written. */
  readonly isRequired: boolean;
  readonly isPacked: boolean;
  readonly wireType: number;
  /** False if a missing field stands for the zero of its type. */
  readonly hasPresence: boolean;
  readonly oneof: string | undefined;
}

/** A message and the messages in it, in the order of the descriptor of `protoc`, which has an entry for each map. */
export interface DeclaredMessage {
  readonly message: ProtobufMessage;
  readonly nested: readonly DeclaredMessage[];
  /** The {@link nested} messages that are neither entries of maps nor groups. */
  readonly plain: readonly DeclaredMessage[];
}

/** The steps to look up names: as many as a registry allows, and more for long texts. */
const STEPS_MIN = 300_000;
const STEPS_PER_CHARACTER = 4;

/**
 * Parses `.proto` files that may use each other's types, and returns the top-level messages of each file. Imports are
 * never opened. Throws `MalformedError`.
 */
export function parseProtobufSchemas(sources: readonly SchemaSource[]): DeclaredMessage[][] {
  const steps = STEPS_MIN + STEPS_PER_CHARACTER * charactersOf(sources);
  const symbols = new Symbols(steps);
  const names = new Map<ProtoFile, string>();
  for (const { name, text } of sources) {
    const file = explained(`${name}:`, () => parseProtoFile(text, new WorkLimit(steps, 'tokens')));
    for (const each of [...file.messages, ...file.enums]) {
      const other = symbols.types.get(joinName(file.package, each.name));
      if (other)
        throw new MalformedError(`${name} defines ${other.name}. ${names.get(other.file)} defines it too`);
    }
    symbols.add(file);
    names.set(file, name);
  }
  const linker = new Linker(symbols);
  return Array.from(names.keys(), file =>
    inOrder(messagesOf(file)).map(each => linker.declared(each, file.package)),
  );
}

/** The messages of a file, also the nested ones, without the entries of maps. */
export function allMessages(declared: readonly DeclaredMessage[]): ProtobufMessage[] {
  return declared.flatMap(({ message, nested }) =>
    message.isMapEntry ? [] : [message, ...allMessages(nested)],
  );
}

function inOrder<T extends Field | Message>(declarations: T[]): T[] {
  return declarations.sort((a, b) => (a.position ?? 0) - (b.position ?? 0));
}

/** Resolves the names and features in syntax trees. Types can form long chains, so it does not recurse along fields. */
class Linker {
  private readonly symbols: Symbols;
  private readonly extensions: ReadonlyMap<Type | undefined, readonly Member[]>;
  private readonly messages = new Map<Type, ProtobufMessage>();
  private readonly enums = new Map<Type, Pick<ProtobufField, 'type' | 'enumNumbers'>>();
  private readonly unfilled: [Type, Map<number, ProtobufField>][] = [];

  constructor(symbols: Symbols) {
    this.symbols = symbols;
    this.extensions = Map.groupBy([...symbols.extensions.values()], each =>
      symbols.type(each.extendee, each.scope),
    );
  }

  declared(source: Message, scope: string): DeclaredMessage {
    const name = joinName(scope, source.name);
    if (this.symbols.types.get(name)?.message !== source)
      throw new MalformedError(`${name} is a duplicate name`);
    const message = this.get(name)!;
    const inner = new Map<Message | Field, DeclaredMessage>(
      messagesOf(source).map(each => [each, this.declared(each, name)]),
    );
    const plain = source.messages.map(each => inner.get(each)!).filter(each => !each.message.isMapEntry);
    for (const map of source.fields.filter(each => each.key))
      inner.set(map, { message: message.fields.get(map.number)!.message!, nested: [], plain: [] });
    // A text with both entry messages and maps is a normalised descriptor, whose last entries have become maps.
    const order = plain.length < source.messages.length ? [...inner.keys()] : inOrder([...inner.keys()]);
    return { message, nested: order.map(each => inner.get(each)!), plain };
  }

  /** The message with a full name. */
  get(name: string): ProtobufMessage | undefined {
    const type = this.symbols.types.get(name) ?? Symbols.builtIn().types.get(name);
    const message = type?.message && this.message(type);
    while (this.unfilled.length > 0) this.fill(...this.unfilled.pop()!);
    return message;
  }

  private message(type: Type, isMapEntry = type.entry !== undefined): ProtobufMessage {
    if (!this.messages.has(type)) {
      const [{ name }, fields] = [type, new Map<number, ProtobufField>()];
      const payloads = name === 'google.protobuf.Any' ? this : undefined;
      const nesting = name.slice(type.file.package.length + 1).split('.').length - 1;
      this.messages.set(type, { name, fields, required: [], isMapEntry, nesting, payloads });
      this.unfilled.push([type, fields]);
    }
    return this.messages.get(type)!;
  }

  private fill(owner: Type, fields: Map<number, ProtobufField>): void {
    const oneofs = new Map(
      owner.message!.oneofs.flatMap(({ name, fields }) => fields.map(each => [each, name] as const)),
    );
    const own = inOrder(fieldsOf(owner.message!)).map(field => ({
      field,
      scope: owner.name,
      file: owner.file,
    }));
    const names = new Set<string>();
    for (const member of [...own, ...(this.extensions.get(owner) ?? [])]) {
      const { field, scope, file } = member;
      const { label, options, number } = field;
      const isExtension = 'extendee' in member;
      const short = field.group ? field.type[0]!.toLowerCase() + field.type.slice(1) : field.name;
      const name = isExtension ? `.${joinName(scope, short)}` : short;
      if (fields.has(number) || names.has(name))
        throw new MalformedError(`${owner.name}.${name} has a duplicate name or number`);
      if (number < 0) throw new MalformedError(`the field ${name} has a negative number`);
      names.add(name);
      const { type, enumNumbers } = this.typeOf(field, scope, file);
      const isMessage = typeof type === 'object' && 'fields' in type;
      const isRepeated = label === 'repeated' || field.key !== undefined;
      const feature = (key: string) => this.symbols.feature(key, field, file);
      const isImplicit = file.syntax === 'proto3' ? label === '' : feature('field_presence') === 'IMPLICIT';
      const isExpanded = isProto2(file.syntax) || feature('repeated_field_encoding') === 'EXPANDED';
      const isOfMap = this.message(owner).isMapEntry || (isMessage && type.isMapEntry);
      const ofMessage = !isOfMap && this.symbols.isGroup(field, file) ? WireType.GROUP : WireType.BYTES;
      fields.set(number, {
        name,
        label: `${JSON.stringify(name)}:`,
        type,
        message: isMessage ? type : undefined,
        enumNumbers,
        jsonName: optionOf(options, 'json_name')?.toString(),
        isRepeated,
        isRequired: label === 'required' || feature('field_presence') === 'LEGACY_REQUIRED',
        isPacked: (optionOf(options, 'packed') ?? String(!isExpanded)) === 'true',
        wireType: isMessage ? ofMessage : wireTypeOf(typeof type === 'string' ? type : 'int32'),
        hasPresence: !isRepeated && (isMessage || isExtension || oneofs.has(field) || !isImplicit),
        oneof: oneofs.get(field),
      });
      if (fields.get(number)!.isRequired) this.message(owner).required!.push(fields.get(number)!);
    }
  }

  private typeOf(field: Field, scope: string, file: ProtoFile): Pick<ProtobufField, 'type' | 'enumNumbers'> {
    if (field.key)
      return { type: this.message({ name: scope, file, message: entryMessage(field, '') }, true) };
    if (SCALARS.has(field.type)) return { type: field.type };
    const type = this.symbols.type(field.type, scope);
    if (type === undefined) {
      if (!BUILT_IN.test(field.type))
        throw new MalformedError(`${scope}.${field.name}: the type ${field.type} is unknown`);
      // A type of these packages may lack its file. Its fields are then shown by number.
      return { type: { name: field.type.replace(/^\./, ''), fields: new Map(), isMapEntry: false } };
    }
    if (type.enum === undefined) return { type: this.message(type) };
    if (!this.enums.has(type)) {
      const json = (name: string) => (type.name === 'google.protobuf.NullValue' ? 'null' : `"${name}"`);
      const names = new Map(Array.from(type.enum.names, ([number, name]) => [number, json(name)]));
      this.enums.set(type, { type: names, enumNumbers: type.enum.numbers });
    }
    return this.enums.get(type)!;
  }
}
