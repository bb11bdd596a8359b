import type * as Protobuf from 'protobufjs';
import { requiredModule } from '../../../../common/base/optional-module.ts';
import { PSEUDO_OPTIONS } from '../../../../common/schemas/protobuf-printer.ts';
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
import { escaped, WorkLimit } from '../../../../common/schemas/protobuf-tokens.ts';
import { WireType } from '../../../../common/schemas/protobuf-wire.ts';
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
import { OptionCodec } from './option-codec.ts';
import type { Symbols } from './symbols.ts';

/**
 * A file as a `FileDescriptorProto`, with the bytes of Confluent's registry. It differs from that of `protoc`: its name
 * is `default`, types are named as in the text, and the fields of oneofs come first.
 */
export function writeDescriptor(file: ProtoFile, symbols: Symbols, bytesMax: number): Buffer {
  return new DescriptorWriter(file, symbols, bytesMax).file();
}

type Item = string | number | boolean | Buffer | undefined;
const EMPTY = Buffer.alloc(0);

/** The name of the message for a map's entries. A name without an underscore keeps its small first letter. */
function entryName(field: string): string {
  const capital = (word: string): string => word.slice(0, 1).toUpperCase() + word.slice(1).toLowerCase();
  return `${field.includes('_') ? field.split('_').map(capital).join('').replace(/^\d/, '_$&') : field}Entry`;
}

function defaultOf({ type, options }: Field): Item {
  const value = optionOf(options, 'default');
  if (Buffer.isBuffer(value)) return type === 'bytes' ? escaped(value, 'latin1') : value;
  if (typeof value !== 'string') return undefined;
  return value === '-0' && /float|double/.test(type) ? value : (integerOf(value)?.toString() ?? value);
}

class DescriptorWriter {
  private readonly source: ProtoFile;
  private readonly symbols: Symbols;
  private readonly options: OptionCodec;
  private readonly limit: WorkLimit;
  private readonly library = requiredModule<typeof Protobuf>('protobufjs');

  constructor(source: ProtoFile, symbols: Symbols, bytesMax: number) {
    this.source = source;
    this.symbols = symbols;
    this.options = new OptionCodec(symbols);
    this.limit = new WorkLimit(bytesMax, 'bytes of names and options in a descriptor');
  }

  file(): Buffer {
    const { source } = this;
    const scope = source.package;
    const edition = EDITIONS.indexOf(source.syntax);
    const all = IMPORT_KINDS.flatMap(kind => source.imports.filter(each => each.kind === kind));
    const indexesOf = (kind: string): number[] =>
      all.flatMap((each, index) => (each.kind === kind ? [index] : []));
    return this.record(FILE, {
      name: 'default',
      package: scope || undefined,
      dependency: all.filter(each => each.kind !== 'option').map(each => each.path),
      optionDependency: all.filter(each => each.kind === 'option').map(each => each.path),
      publicDependency: indexesOf('public'),
      weakDependency: indexesOf('weak'),
      ...this.declarations(source, scope),
      service: source.services.map(each => this.service(each, scope)),
      options: this.options.encode('File', source.options, scope),
      syntax: edition < 0 ? source.syntax || undefined : 'editions',
      edition: edition < 0 ? undefined : FIRST_EDITION + edition,
    });
  }

  /** Writes the values in the order of `numbers`. */
  private record<Name extends string>(
    numbers: Record<Name, number>,
    values: { [N in NoInfer<Name>]?: Item | Item[] },
  ): Buffer {
    const writer = this.library.Writer.create();
    for (const name in numbers) {
      const value: Item | Item[] = values[name];
      for (const item of Array.isArray(value) ? value : [value]) {
        if (item === undefined) continue;
        const tag = numbers[name] << 3;
        if (typeof item === 'string' || name === 'options')
          this.limit.spend((item as string | Buffer).length);
        if (typeof item === 'string') writer.uint32(tag | WireType.BYTES).string(item);
        else if (typeof item === 'object') writer.uint32(tag | WireType.BYTES).bytes(item);
        else writer.uint32(tag | WireType.VARINT).int32(Number(item));
      }
    }
    return writer.finish() as Buffer;
  }

  private declarations(
    declarations: Scope,
    scope: string,
  ): Record<'message' | 'enum' | 'extension', Buffer[]> {
    return {
      message: messagesOf(declarations).map(each => this.message(each, scope)),
      enum: declarations.enums.map(each => this.enum(each, scope)),
      extension: declarations.extends.flatMap(({ type, fields }) =>
        fields.map(field => this.field(field, scope, { extendee: type })),
      ),
    };
  }

  private message(message: Message, outer: string): Buffer {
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
    return this.record(MESSAGE, {
      name: message.name,
      field: [...inOneofs, ...others],
      ...declarations,
      message: [...declarations.message, ...entries],
      extensionRange: message.extensions.flatMap(({ ranges, options }) => {
        const bytes = this.options.encode('ExtensionRange', options, scope) ?? EMPTY;
        return ranges.map(([start, to]) => this.record(RANGE, { start, end: to + 1, options: bytes }));
      }),
      options: this.options.encode('Message', message.options, scope),
      oneof: oneofs.map(({ name, options }) =>
        this.record(ONEOF, { name, options: this.options.encode('Oneof', options, scope) ?? EMPTY }),
      ),
      ...this.reserved(message.reserved, 1),
      visibility: VISIBILITIES.indexOf(message.visibility) || undefined,
    });
  }

  private isProto3Optional({ label }: Field): boolean {
    return label === 'optional' && this.source.syntax === 'proto3';
  }

  private field(field: Field, scope: string, place: { extendee?: string; oneofIndex?: number }): Buffer {
    const { name, number, key, options } = field;
    const type = this.symbols.type(field.type, scope);
    const label = key ? 'repeated' : field.label || (place.oneofIndex === undefined ? '' : 'optional');
    const kind = field.group ? TYPE.group : type && (type.enum ? TYPE.enum : TYPE.message);
    const jsonName = optionOf(options, 'json_name');
    return this.record(FIELD, {
      ...place,
      name,
      number,
      label: LABELS.indexOf(label) || undefined,
      type: key ? undefined : (kind ?? SCALARS.get(field.type)),
      typeName: key ? entryName(name) : SCALARS.has(field.type) ? undefined : field.type,
      default: defaultOf(field),
      options: this.options.encode(
        'Field',
        options.filter(({ path }) => !PSEUDO_OPTIONS.includes(path[0]!)),
        scope,
      ),
      jsonName: Buffer.isBuffer(jsonName) ? jsonName : undefined,
      proto3Optional: this.isProto3Optional(field) || undefined,
    });
  }

  private reserved(
    statements: readonly Reserved[],
    pastEnd: number,
  ): { reservedRange: Buffer[]; reservedName: string[] } {
    const items = statements.flat();
    return {
      reservedRange: items
        .filter(item => typeof item !== 'string')
        .map(([start, to]) => this.record(RANGE, { start, end: to + pastEnd })),
      reservedName: items.filter(item => typeof item === 'string'),
    };
  }

  private enum({ name, values, options, reserved, visibility }: Enum, scope: string): Buffer {
    return this.record(ENUM, {
      name,
      value: values.map(value =>
        this.record(ENUM_VALUE, {
          ...value,
          options: this.options.encode('EnumValue', value.options, scope),
        }),
      ),
      options: this.options.encode('Enum', options, scope),
      ...this.reserved(reserved, 0),
      visibility: VISIBILITIES.indexOf(visibility) || undefined,
    });
  }

  private service({ name, methods, options }: Service, scope: string): Buffer {
    const method = methods.map(({ name, input, output, options }) =>
      this.record(METHOD, {
        name,
        input: input.type,
        output: output.type,
        options: this.options.encode('Method', options, scope),
        inputStream: input.isStream,
        outputStream: output.isStream,
      }),
    );
    return this.record(SERVICE, { name, method, options: this.options.encode('Service', options, scope) });
  }
}
