import type * as Protobuf from 'protobufjs';
import { MalformedError } from '../base/bytes/byte-reader.ts';
import { requiredModule } from '../base/optional-module.ts';
import { BUILT_IN_PACKAGES, wellKnownFiles } from './protobuf-built-in.ts';
import { GROUP_OPTION, plainProto, STAND_IN } from './protobuf-plain.ts';
import { SCALARS } from './protobuf-syntax.ts';
import type { SchemaSource } from './schema-source.ts';

export interface ProtobufMessage {
  /** The full name, as `shop.Order`. */
  readonly name: string;
  /** By number, in the order of the schema. */
  readonly fields: ReadonlyMap<number, ProtobufField>;
  /** The message is the key and the value of one entry of a map. */
  readonly isMapEntry: boolean;
  /** The number of messages in which this one is declared. */
  readonly nesting?: number;
  /** Only of `google.protobuf.Any`: the messages that it may hold, by their full names. */
  readonly payloads?: ReadonlyMap<string, ProtobufMessage> | undefined;
}

export interface ProtobufField {
  readonly name: string;
  /** The name as JSON, and a colon. */
  readonly label: string;
  /** The name of a scalar type, a message, or the JSON strings of an enum by number. */
  readonly type: string | ProtobufMessage | Map<number, string>;
  /** The option `json_name`. */
  readonly jsonName?: string | undefined;
  /** Only of an enum: its numbers by name, also by an alias. */
  readonly enumNumbers?: ReadonlyMap<string, number> | undefined;
  readonly isRepeated: boolean;
  /** These three say how the field is written. */
  readonly isRequired: boolean;
  readonly isPacked: boolean;
  readonly isGroup: boolean;
  /** False if a missing field stands for the zero of its type. */
  readonly hasPresence: boolean;
  readonly oneof: string | undefined;
}

/** A message and the messages that are declared in it, in the order of the file. */
export interface DeclaredMessage {
  readonly message: ProtobufMessage;
  readonly nested: readonly DeclaredMessage[];
}

/** A type of these packages may lack its file. Its fields are then shown by number. */
const BUILT_IN = /^\.?(google|confluent)\./;
/** The well-known files that are large and seldom used. They are added only if one of them is imported. */
const RARE_FILE = /\bprotobuf\/(api|descriptor|source_context|type)\.proto/;

/**
 * Parses `.proto` files that may use each other's types, and returns the top-level messages of each file. Imports are
 * never opened. Only the parser of `protobufjs` is used: its decoders generate code. Throws `MalformedError`.
 */
export function parseProtobufSchemas(sources: readonly SchemaSource[]): DeclaredMessage[][] {
  const needsRare = sources.some(({ text }) => RARE_FILE.test(text));
  try {
    return parseFiles(sources, needsRare);
  } catch {
    // The library also refuses some valid files. If a file is really wrong, this attempt says why.
    const plain = sources.map(({ name, text }) => ({
      name,
      text: guarded(`${name}: `, () => plainProto(text)),
    }));
    return parseFiles(plain, needsRare);
  }
}

function parseFiles(sources: readonly SchemaSource[], needsRare: boolean): DeclaredMessage[][] {
  const library = requiredModule<typeof Protobuf>('protobufjs');
  const root = new library.Root();
  const seen = new Set<Protobuf.Type>();
  const topLevel = sources.map(({ name, text }, index) => {
    try {
      // The parser drops everything that is named `__proto__`.
      library.parse(text.replace(/\b__proto__\b/g, `$&${STAND_IN}`), root, { keepCase: true });
    } catch (error) {
      const { message } = error as Error;
      throw new MalformedError(
        `${name}: ${message}${earlierDefinition(message, text, sources.slice(0, index))}`,
      );
    }
    const added = guarded(`${name}: `, () => topLevelTypes(library, root)).filter(type => !seen.has(type));
    for (const type of added) seen.add(type);
    return added;
  });
  return guarded('', () => {
    addBuiltInTypes(library, root, [...seen], needsRare || root.deferred.length > 0);
    root.resolveAll();
    const converter = new Converter(library, root);
    return topLevel.map(types => types.map(type => converter.declared(type)));
  });
}

/** The library throws plain errors for mistakes in a schema, and `RangeError` for very long chains of types. */
function guarded<T>(prefix: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw new MalformedError(`${prefix}${(error as Error).message}`);
  }
}

/** For the parser's `message` about a name that `text` defines again: a sentence that names the other file. */
function earlierDefinition(message: string, text: string, earlier: readonly SchemaSource[]): string {
  const [, name] = /^duplicate name '(\w+)' in (?:Namespace|Root)/.exec(message) ?? [];
  const packageOf = (each: string): string | undefined => /\bpackage\s+([\w.]+)\s*;/.exec(each)?.[1];
  const definition = new RegExp(`\\b(message|enum|service)\\s+${name}\\s*\\{`);
  const other =
    name && earlier.find(each => packageOf(each.text) === packageOf(text) && definition.test(each.text));
  return other ? `. ${other.name} defines it too` : '';
}

function topLevelTypes(library: typeof Protobuf, namespace: Protobuf.NamespaceBase): Protobuf.Type[] {
  return namespace.nestedArray.flatMap(each => {
    if (each instanceof library.Type) return [each];
    return each instanceof library.Namespace ? topLevelTypes(library, each) : [];
  });
}

function addBuiltInTypes(
  library: typeof Protobuf,
  root: Protobuf.Root,
  types: readonly Protobuf.Type[],
  needsRare: boolean,
): void {
  const addPackage = (path: string, { nested }: Protobuf.INamespace): void => {
    const own = root.define(path);
    own.addJSON(Object.fromEntries(Object.entries(nested!).filter(([name]) => own.get(name) === null)));
  };
  for (const [name, file] of wellKnownFiles(library)) {
    if (needsRare || !RARE_FILE.test(`protobuf/${name}.proto`)) addPackage('google.protobuf', file);
  }
  const withNested = (type: Protobuf.Type): Protobuf.Type[] => [
    type,
    ...topLevelTypes(library, type).flatMap(withNested),
  ];
  const fields = types.flatMap(withNested).flatMap(type => type.fieldsArray);
  for (const field of fields) field.type = fullTypeName(library, field);
  // The library seeks a short name in all packages. A missing `Money` must not become `google.type.Money`.
  for (const field of fields)
    if (!BUILT_IN.test(field.type) && !BUILT_IN.test(field.fullName)) field.resolve();
  for (const [path, text] of Object.entries(BUILT_IN_PACKAGES)) {
    addPackage(path, library.parse(`syntax = "proto3"; ${text}`, { keepCase: true }).root.toJSON());
  }
  for (const { type: name, parent } of fields) {
    if (!BUILT_IN.test(name) || parent!.lookup(name) !== null) continue;
    const path = name.split('.').filter(part => part !== '');
    root.define(path.slice(0, -1)).add(new library.Type(path.at(-1)!));
  }
}

/** Seeks a field's type in the scopes around the field. The library would first seek it in the scopes inside. */
function fullTypeName(library: typeof Protobuf, field: Protobuf.Field): string {
  if (SCALARS.has(field.type)) return field.type;
  const path = field.type.split('.');
  for (let scope = (field.declaringField ?? field).parent; scope !== null; scope = scope.parent) {
    let found: Protobuf.ReflectionObject | null = scope;
    for (const name of path) found = found instanceof library.Namespace ? found.get(name) : null;
    if (found instanceof library.Type || found instanceof library.Enum) return found.fullName;
  }
  return field.type;
}

function originalName(name: string): string {
  return name.replaceAll(STAND_IN, '');
}

/** Turns the parser's types into the plain data that the decoder reads. */
class Converter {
  private readonly library: typeof Protobuf;
  private readonly root: Protobuf.Root;
  private readonly messages = new Map<Protobuf.Type, ProtobufMessage>();
  private readonly enums = new Map<Protobuf.Enum, Map<number, string>>();
  private readonly enumNumbers = new Map<Protobuf.Enum, Map<string, number>>();

  constructor(library: typeof Protobuf, root: Protobuf.Root) {
    this.library = library;
    this.root = root;
  }

  declared(type: Protobuf.Type): DeclaredMessage {
    const nested = type.nestedArray.filter(each => each instanceof this.library.Type);
    return { message: this.message(type), nested: nested.map(each => this.declared(each)) };
  }

  private message(type: Protobuf.Type): ProtobufMessage {
    const known = this.messages.get(type);
    if (known !== undefined) return known;
    const fields = new Map<number, ProtobufField>();
    // A registry prints the maps of a compiled schema as messages with this option.
    const isMapEntry =
      type.options?.['map_entry'] === true &&
      [1, 2].every(id => type.fieldsById[id]?.repeated === false && !type.fieldsById[id].map) &&
      type.fieldsById[1]!.resolvedType === null;
    const name = originalName(type.fullName.slice(1));
    const payloads = name === 'google.protobuf.Any' ? new Map<string, ProtobufMessage>() : undefined;
    let nesting = 0;
    for (let outer = type.parent; outer instanceof this.library.Type; outer = outer.parent) nesting++;
    const message = { name, fields, isMapEntry, nesting, payloads };
    this.messages.set(type, message);
    for (const field of type.fieldsArray) fields.set(field.id, this.field(field));
    const addPayloads = (namespace: Protobuf.NamespaceBase): void => {
      for (const each of topLevelTypes(this.library, namespace)) {
        const payload = this.message(each);
        payloads!.set(payload.name, payload);
        addPayloads(each);
      }
    };
    if (payloads !== undefined) addPayloads(this.root);
    return message;
  }

  private field(field: Protobuf.Field): ProtobufField {
    const type = this.typeOf(field);
    const own = {
      name: originalName(field.name),
      label: `${JSON.stringify(originalName(field.name))}:`,
      type,
      jsonName: field.options?.['json_name'],
      enumNumbers: this.numbersOf(field),
      isRepeated: field.repeated,
      isRequired: field.required,
      isPacked: field.packed,
      isGroup: (field.delimited && !field.map) || field.options?.[GROUP_OPTION] === true,
      hasPresence:
        !field.repeated && (Boolean(field.hasPresence) || field.resolvedType instanceof this.library.Type),
      oneof: field.partOf ? originalName(field.partOf.name) : undefined,
    };
    if (!field.map) return own;
    const { keyType } = field as unknown as Protobuf.MapField;
    const fields = new Map<number, ProtobufField>([
      [1, { ...own, type: keyType }],
      [2, own],
    ]);
    return { ...own, type: { name: '', fields, isMapEntry: true }, isRepeated: true, hasPresence: false };
  }

  private numbersOf({ resolvedType }: Protobuf.Field): Map<string, number> | undefined {
    if (!(resolvedType instanceof this.library.Enum)) return undefined;
    const numbers =
      this.enumNumbers.get(resolvedType) ??
      new Map(Object.entries(resolvedType.values).map(([name, number]) => [originalName(name), number]));
    this.enumNumbers.set(resolvedType, numbers);
    return numbers;
  }

  private typeOf({ type, resolvedType }: Protobuf.Field): ProtobufField['type'] {
    if (resolvedType === null) return type;
    if (resolvedType instanceof this.library.Type) return this.message(resolvedType);
    if (resolvedType.fullName === '.google.protobuf.NullValue') return new Map([[0, 'null']]);
    let names = this.enums.get(resolvedType);
    if (names === undefined) {
      const entries = Object.entries(resolvedType.valuesById);
      names = new Map(entries.map(([number, name]) => [Number(number), JSON.stringify(originalName(name))]));
      this.enums.set(resolvedType, names);
    }
    return names;
  }
}
