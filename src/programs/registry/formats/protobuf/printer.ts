import {
  EDITIONS,
  type Enum,
  ENUM_NUMBER_MAX,
  type Extend,
  type Field,
  FIELD_NUMBER_MAX,
  IMPORT_KINDS,
  type Message,
  type Method,
  type Option,
  type ProtoFile,
  type Range,
  type Reserved,
  type Scope,
  type Value,
} from '../../../../common/schemas/protobuf-syntax.ts';
import { escaped } from '../../../../common/schemas/protobuf-tokens.ts';
import { WorkLimit } from '../../../../common/schemas/limits.ts';

/** The options that are printed after the others, in this order. A descriptor has fields of their own for them. */
export const PSEUDO_OPTIONS: readonly string[] = ['default', 'json_name'];

/**
 * Prints a file in the layout that Confluent's registry stores. A schema's guid is the hash of this text, so every
 * space counts. Throws `MalformedError` if the text has more than `bytesMax` bytes.
 */
export function printProtoFile(file: ProtoFile, bytesMax: number): string {
  return new Printer(file, bytesMax).file();
}

/** Statements that are printed together. A blank line stands between two sections. */
type Section = readonly (() => void)[];

function section<T>(items: readonly T[], print: (item: T) => void): Section {
  return items.map(item => () => print(item));
}

function words(...parts: string[]): string {
  return parts.filter(part => part !== '').join(' ');
}

function quoted(text: string | Buffer): string {
  return `"${escaped(Buffer.from(text))}"`;
}

function rangeText([from, to]: Range, max: number): string {
  return from === to ? `${from}` : `${from} to ${to === max ? 'max' : to}`;
}

/** Each method prints one statement, from the present position to its last character. */
class Printer {
  private readonly source: ProtoFile;
  private readonly limit: WorkLimit;
  private text = '';
  private indent = '';

  constructor(source: ProtoFile, bytesMax: number) {
    this.source = source;
    this.limit = new WorkLimit(bytesMax, 'bytes of printed text');
  }

  file(): string {
    const { syntax, package: name, imports, options, services } = this.source;
    if (syntax !== '') this.write(`${EDITIONS.includes(syntax) ? 'edition' : 'syntax'} = "${syntax}";\n`);
    if (name !== '') this.write(`package ${name};\n`);
    const sections = [
      section(
        IMPORT_KINDS.flatMap(kind => imports.filter(each => each.kind === kind)),
        ({ kind, path }) => this.write(`${words('import', kind, quoted(path))};`),
      ),
      this.options(options),
      ...this.declarations(this.source),
      section(services, ({ name, options, methods }) =>
        this.block(`service ${name}`, [this.options(options), section(methods, each => this.method(each))]),
      ),
    ];
    for (const statements of sections) {
      if (statements.length > 0) this.write('\n');
      for (const print of statements) {
        print();
        this.write('\n');
      }
    }
    return this.text;
  }

  private write(text: string): void {
    this.limit.spend(Buffer.byteLength(text));
    this.text += text;
  }

  /** Prints each statement on a line of its own, one level deeper, and begins the line after them. */
  private lines(statements: Section, separator = ''): void {
    const outer = this.indent;
    this.indent += '  ';
    for (const [index, print] of statements.entries()) {
      this.write(`${index > 0 ? separator : ''}\n${this.indent}`);
      print();
    }
    this.indent = outer;
    this.write(`\n${outer}`);
  }

  private block(head: string, sections: readonly Section[]): void {
    this.write(`${head} {`);
    for (const statements of sections) if (statements.length > 0) this.lines(statements);
    this.write('}');
  }

  private declarations(scope: Scope): Section[] {
    const message = (each: Message): void => this.message(words(each.visibility, 'message', each.name), each);
    const extend = ({ type, fields }: Extend): void => this.block(`extend ${type}`, this.fields(fields));
    return [
      [...section(scope.messages, message), ...section(scope.enums, each => this.enum(each))],
      section(scope.extends, extend),
    ];
  }

  private message(head: string, message: Message): void {
    const [fields, groups] = this.fields(message.fields);
    this.block(head, [
      this.reserved(message.reserved, FIELD_NUMBER_MAX),
      this.options(message.options),
      fields,
      section(message.oneofs, ({ name, options, fields }) =>
        this.block(`oneof ${name}`, [this.options(options), ...this.fields(fields)]),
      ),
      groups,
      section(message.extensions, ({ ranges, options }) => {
        this.withOptions(
          `extensions ${ranges.map(each => rangeText(each, FIELD_NUMBER_MAX)).join(', ')}`,
          options,
        );
        this.write(';');
      }),
      ...this.declarations(message),
    ]);
  }

  private fields(fields: readonly Field[]): [plain: Section, groups: Section] {
    const print = ({ label, key, type, name, number, options, group }: Field): void => {
      const head = group ? `group ${type}` : `${key ? `map<${key}, ${type}>` : type} ${name}`;
      const rank = ({ path }: Option): number => PSEUDO_OPTIONS.indexOf(path.join('.'));
      this.withOptions(
        `${words(label, head)} = ${number}`,
        options.toSorted((a, b) => rank(a) - rank(b)),
      );
      if (group) this.message('', group);
      else this.write(';');
    };
    const byKind = Map.groupBy(fields, each => (each.group ? 'group' : 'plain'));
    return [section(byKind.get('plain') ?? [], print), section(byKind.get('group') ?? [], print)];
  }

  private enum({ visibility, name, reserved, options, values }: Enum): void {
    const constants = section(values, value => {
      this.withOptions(`${value.name} = ${value.number}`, value.options);
      this.write(';');
    });
    this.block(words(visibility, 'enum', name), [
      this.reserved(reserved, ENUM_NUMBER_MAX),
      [...this.options(options), ...constants],
    ]);
  }

  private method({ name, input, output, options }: Method): void {
    const [from, to] = [input, output].map(({ isStream, type }) => (isStream ? `stream ${type}` : type));
    this.write(`rpc ${name} (${from}) returns (${to})`);
    if (options.length > 0) this.block('', [this.options(options)]);
    this.write(';');
  }

  private reserved(statements: readonly Reserved[], max: number): Section {
    const isEdition = EDITIONS.includes(this.source.syntax);
    const itemText = (item: Range | string): string => {
      if (typeof item !== 'string') return rangeText(item, max);
      return isEdition && /^[A-Za-z_]\w*$/.test(item) ? item : quoted(item);
    };
    return section(statements, items => this.write(`reserved ${items.map(itemText).join(', ')};`));
  }

  private options(options: readonly Option[]): Section {
    return section(options, option => {
      this.write('option ');
      this.option(option);
      this.write(';');
    });
  }

  private withOptions(head: string, options: readonly Option[]): void {
    this.write(head);
    if (options.length > 1) this.list(' [', options, ']', option => this.option(option));
    else if (options.length === 1) {
      this.write(' [');
      this.option(options[0]!);
      this.write(']');
    }
  }

  private list<T>(open: string, items: readonly T[], close: string, print: (item: T) => void): void {
    this.write(open);
    this.lines(section(items, print), ',');
    this.write(close);
  }

  private option({ path, value }: Option): void {
    this.value(`${path.join('.').replaceAll('[', '(').replaceAll(']', ')')} = `, value);
  }

  private value(head: string, value: Value): void {
    this.write(head);
    if (typeof value === 'string') this.write(value);
    else if (Buffer.isBuffer(value)) this.write(quoted(value));
    else if (Array.isArray(value)) this.list('[', value, ']', item => this.value('', item));
    else this.list('{', [...value], '}', ([name, item]) => this.value(`${name}: `, item));
  }
}
