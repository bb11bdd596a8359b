import type * as Protobuf from 'protobufjs';
import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { requiredModule } from '../../common/base/optional-module.ts';
import type { ProtobufField, ProtobufMessage } from './protobuf-json.ts';

/** The text of a `.proto` file, and its name for messages. */
export interface ProtoSource {
  readonly name: string;
  readonly text: string;
}

/** A message and the messages that are declared in it, in the order of the file. */
export interface DeclaredMessage {
  readonly message: ProtobufMessage;
  readonly nested: readonly DeclaredMessage[];
}

/** The parser drops everything that is named `__proto__`, so that name is replaced while it parses. */
const STAND_IN = '__proto__stand_in__';
/** Registries know these packages without a reference. Their fields are shown by number. */
const BUILT_IN = /^\.?(google|confluent)\./;
const WELL_KNOWN = ['any', 'duration', 'empty', 'field_mask', 'struct', 'timestamp', 'wrappers'];

/**
 * Parses `.proto` files that may use each other's types, and returns the top-level messages of each file. Imports are
 * never opened. Only the parser of `protobufjs` is used: its decoders generate code. Throws `MalformedError`.
 */
export function parseProtobufSchemas(sources: readonly ProtoSource[]): DeclaredMessage[][] {
  const library = requiredModule<typeof Protobuf>('protobufjs');
  const root = new library.Root();
  const seen = new Set<Protobuf.Type>();
  const topLevel = sources.map(({ name, text }) => {
    guarded(`${name}: `, () =>
      library.parse(text.replace(/\b__proto__\b/g, STAND_IN), root, { keepCase: true }),
    );
    const added = guarded(`${name}: `, () => topLevelTypes(library, root)).filter(type => !seen.has(type));
    for (const type of added) seen.add(type);
    return added;
  });
  return guarded('', () => {
    addBuiltInTypes(library, root, [...seen]);
    root.resolveAll();
    const converter = new Converter(library);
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
): void {
  const files = WELL_KNOWN.map(name => library.common.get(`google/protobuf/${name}.proto`)!);
  if (root.deferred.length > 0) files.push(requiredModule('protobufjs/google/protobuf/descriptor.json'));
  const google = root.define('google.protobuf');
  for (const file of files) {
    const { nested } = (file.nested!['google'] as Protobuf.INamespace).nested![
      'protobuf'
    ] as Protobuf.INamespace;
    google.addJSON(Object.fromEntries(Object.entries(nested!).filter(([name]) => google.get(name) === null)));
  }
  const addMissing = (type: Protobuf.Type): void => {
    for (const { type: name } of type.fieldsArray) {
      if (!BUILT_IN.test(name) || type.lookup(name) !== null) continue;
      const path = name.split('.').filter(part => part !== '');
      root.define(path.slice(0, -1)).add(new library.Type(path.at(-1)!));
    }
    for (const each of type.nestedArray) if (each instanceof library.Type) addMissing(each);
  };
  for (const type of types) addMissing(type);
}

function originalName(name: string): string {
  return name.replaceAll(STAND_IN, '__proto__');
}

/** Turns the parser's types into the plain data that the decoder reads. */
class Converter {
  private readonly library: typeof Protobuf;
  private readonly messages = new Map<Protobuf.Type, ProtobufMessage>();
  private readonly enums = new Map<Protobuf.Enum, Map<number, string>>();

  constructor(library: typeof Protobuf) {
    this.library = library;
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
    const message = { name: originalName(type.fullName.slice(1)), fields, isMapEntry };
    this.messages.set(type, message);
    for (const field of type.fieldsArray) fields.set(field.id, this.field(field));
    return message;
  }

  private field(field: Protobuf.Field): ProtobufField {
    const type = this.typeOf(field);
    const own = {
      label: `${JSON.stringify(originalName(field.name))}:`,
      type,
      isRepeated: field.repeated,
      hasPresence:
        !field.repeated && (Boolean(field.hasPresence) || field.resolvedType instanceof this.library.Type),
      oneof: field.partOf?.name,
    };
    if (!field.map) return own;
    const { keyType } = field as unknown as Protobuf.MapField;
    const fields = new Map<number, ProtobufField>([
      [1, { ...own, type: keyType }],
      [2, own],
    ]);
    return { ...own, type: { name: '', fields, isMapEntry: true }, isRepeated: true, hasPresence: false };
  }

  private typeOf({ type, resolvedType }: Protobuf.Field): ProtobufField['type'] {
    if (resolvedType === null) return type;
    if (resolvedType instanceof this.library.Type) return this.message(resolvedType);
    let names = this.enums.get(resolvedType);
    if (names === undefined) {
      const entries = Object.entries(resolvedType.valuesById);
      names = new Map(entries.map(([number, name]) => [Number(number), JSON.stringify(originalName(name))]));
      this.enums.set(resolvedType, names);
    }
    return names;
  }
}
