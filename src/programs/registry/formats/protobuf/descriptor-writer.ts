import { PSEUDO_OPTIONS } from './printer.ts';
import {
  EDITIONS,
  entryMessage,
  type Enum,
  type Field,
  fieldsOf,
  IMPORT_KINDS,
  integerOf,
  joinName,
  type Message,
  messagesOf,
  optionOf,
  type ProtoFile,
  type Reserved,
  SCALARS,
  type Scope,
  type Service,
} from '../../../../common/schemas/protobuf-syntax.ts';
import { escaped } from '../../../../common/schemas/protobuf-tokens.ts';
import { WorkLimit } from '../../../../common/schemas/limits.ts';
import { descriptorType, FIRST_EDITION, LABELS, TYPE, VISIBILITIES } from './descriptor.ts';
import { OptionCodec } from './option-codec.ts';
import type { Symbols, Type } from '../../../../common/schemas/protobuf-symbols.ts';

/**
 * A file as a `FileDescriptorProto`, with the bytes of Confluent's registry. It differs from that of `protoc`: its name
 * is `default`, types are named as in the text, and the fields of oneofs come first.
 */
export function writeDescriptor(file: ProtoFile, symbols: Symbols, bytesMax: number): Buffer {
  return descriptorType()
    .encode(new DescriptorWriter(file, symbols, bytesMax).file())
    .finish() as Buffer;
}

const EMPTY = Buffer.alloc(0);

/** The name of the message for a map's entries. A name without an underscore keeps its small first letter. */
function entryName(field: string): string {
  const capital = (word: string): string => word.slice(0, 1).toUpperCase() + word.slice(1).toLowerCase();
  return `${field.includes('_') ? field.split('_').map(capital).join('').replace(/^\d/, '_$&') : field}Entry`;
}

function defaultOf({ type, options }: Field): string | Buffer | undefined {
  const value = optionOf(options, 'default');
  if (Buffer.isBuffer(value)) return type === 'bytes' ? escaped(value, 'latin1') : value;
  if (typeof value !== 'string') return undefined;
  return value === '-0' && /float|double/.test(type) ? value : (integerOf(value)?.toString() ?? value);
}

class DescriptorWriter {
  private readonly source: ProtoFile;
  private readonly symbols: Symbols;
  private readonly options: OptionCodec;
  /** Counts the parts that a descriptor repeats or makes up. The rest grows only with the text. */
  private readonly limit: WorkLimit;
  /** The files of the built-in types that are used. A descriptor must import them, even if the text does not. */
  private readonly needed = new Set<string>();

  constructor(source: ProtoFile, symbols: Symbols, bytesMax: number) {
    this.source = source;
    this.symbols = symbols;
    this.options = new OptionCodec(symbols);
    this.limit = new WorkLimit(bytesMax, 'bytes of names and options in a descriptor');
  }

  file(): object {
    const { source } = this;
    const scope = source.package;
    const edition = EDITIONS.indexOf(source.syntax);
    const all = IMPORT_KINDS.flatMap(kind => source.imports.filter(each => each.kind === kind));
    const indexesOf = (kind: string): number[] =>
      all.flatMap((each, index) => (each.kind === kind ? [index] : []));
    const declarations = this.declarations(source, scope);
    const service = source.services.map(each => this.service(each, scope));
    for (const { path } of all) this.needed.delete(path);
    return {
      name: 'default',
      package: scope || undefined,
      dependency: [...all.filter(each => each.kind !== 'option').map(each => each.path), ...this.needed],
      optionDependency: all.filter(each => each.kind === 'option').map(each => each.path),
      publicDependency: indexesOf('public'),
      weakDependency: indexesOf('weak'),
      ...declarations,
      service,
      options: this.options.encode('File', source.options, scope),
      syntax: edition < 0 ? source.syntax || undefined : 'editions',
      edition: edition < 0 ? undefined : FIRST_EDITION + edition,
    };
  }

  private used(name: string, scope: string): Type | undefined {
    const type = this.symbols.type(name, scope);
    if (type?.importPath !== undefined) this.needed.add(type.importPath);
    return type;
  }

  private declarations(declarations: Scope, scope: string) {
    return {
      messageType: messagesOf(declarations).map(each => this.message(each, scope)),
      enumType: declarations.enums.map(each => this.enum(each, scope)),
      extension: declarations.extends.flatMap(({ type, fields }) =>
        fields.map(field => this.field(field, scope, { extendee: type })),
      ),
    };
  }

  private message(message: Message, outer: string): object {
    const scope = joinName(outer, message.name);
    const names = new Set([...fieldsOf(message), ...message.oneofs].map(each => each.name));
    const oneofs = message.oneofs.map(({ name, options }) => ({ name, options }));
    const inOneofs = message.oneofs.flatMap(({ fields }, oneofIndex) =>
      fields.map(field => this.field(field, scope, { oneofIndex })),
    );
    const others = message.fields.map(field => {
      if (!this.isProto3Optional(field)) return this.field(field, scope, {});
      // An optional field of proto3 has a oneof to itself, under a name that is still free.
      let name = field.name.startsWith('_') ? field.name : `_${field.name}`;
      for (; names.has(name); name = `X${name}`) this.limit.spend(name.length);
      names.add(name);
      return this.field(field, scope, { oneofIndex: oneofs.push({ name, options: [] }) - 1 });
    });
    const entries = message.fields
      .filter(field => field.key)
      .map(field => this.message(entryMessage(field, entryName(field.name)), scope));
    const declarations = this.declarations(message, scope);
    return {
      name: message.name,
      field: [...inOneofs, ...others],
      ...declarations,
      nestedType: [...declarations.messageType, ...entries],
      extensionRange: message.extensions.flatMap(({ ranges, options }) => {
        const bytes = this.options.encode('ExtensionRange', options, scope) ?? EMPTY;
        this.limit.spend(ranges.length * bytes.length);
        return ranges.map(([start, to]) => ({ start, end: to + 1, options: bytes }));
      }),
      options: this.options.encode('Message', message.options, scope),
      oneofDecl: oneofs.map(({ name, options }) => ({
        name,
        options: this.options.encode('Oneof', options, scope) ?? EMPTY,
      })),
      ...this.reserved(message.reserved, 1),
      visibility: VISIBILITIES.indexOf(message.visibility) || undefined,
    };
  }

  private isProto3Optional({ label }: Field): boolean {
    return label === 'optional' && this.source.syntax === 'proto3';
  }

  private field(field: Field, scope: string, place: { extendee?: string; oneofIndex?: number }): object {
    const { name, number, key, options } = field;
    const type = this.used(field.type, scope);
    if (place.extendee !== undefined) this.used(place.extendee, scope);
    this.limit.spend(place.extendee?.length ?? 0);
    const fallback = defaultOf(field);
    const label = key ? 'repeated' : field.label || (place.oneofIndex === undefined ? '' : 'optional');
    const kind = field.group ? TYPE.group : type && (type.enum ? TYPE.enum : TYPE.message);
    const jsonName = optionOf(options, 'json_name');
    return {
      ...place,
      name,
      number,
      label: LABELS.indexOf(label) || undefined,
      type: key ? undefined : (kind ?? SCALARS.get(field.type)),
      typeName: key ? entryName(name) : SCALARS.has(field.type) ? undefined : field.type,
      defaultValue: fallback === undefined ? undefined : Buffer.from(fallback),
      options: this.options.encode(
        'Field',
        options.filter(({ path }) => !PSEUDO_OPTIONS.includes(path[0]!)),
        scope,
      ),
      jsonName: Buffer.isBuffer(jsonName) ? jsonName : undefined,
      proto3Optional: this.isProto3Optional(field) || undefined,
    };
  }

  private reserved(statements: readonly Reserved[], pastEnd: number): object {
    const items = statements.flat();
    return {
      reservedRange: items
        .filter(item => typeof item !== 'string')
        .map(([start, to]) => ({ start, end: to + pastEnd })),
      reservedName: items.filter(item => typeof item === 'string'),
    };
  }

  private enum({ name, values, options, reserved, visibility }: Enum, scope: string): object {
    return {
      name,
      value: values.map(value => ({
        ...value,
        options: this.options.encode('EnumValue', value.options, scope),
      })),
      options: this.options.encode('Enum', options, scope),
      ...this.reserved(reserved, 0),
      visibility: VISIBILITIES.indexOf(visibility) || undefined,
    };
  }

  private service({ name, methods, options }: Service, scope: string): object {
    for (const { type } of methods.flatMap(each => [each.input, each.output])) this.used(type, scope);
    const method = methods.map(({ name, input, output, options }) => ({
      name,
      inputType: input.type,
      outputType: output.type,
      options: this.options.encode('Method', options, scope),
      clientStreaming: input.isStream,
      serverStreaming: output.isStream,
    }));
    return { name, method, options: this.options.encode('Service', options, scope) };
  }
}
