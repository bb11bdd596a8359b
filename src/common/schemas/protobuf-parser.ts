import {
  addValue,
  checkNesting,
  EDITIONS,
  emptyMessage,
  emptyScope,
  type Enum,
  ENUM_NUMBER_MAX,
  type Extend,
  type Field,
  FIELD_NUMBER_MAX,
  IMPORT_KINDS,
  integerOf,
  isProto2,
  type Message,
  type Method,
  type Oneof,
  type Option,
  type ProtoFile,
  type Range,
  type Reserved,
  SCALARS,
  type Scope,
  type Service,
  type Value,
  type Visibility,
} from './protobuf-syntax.ts';
import { Tokens } from './protobuf-tokens.ts';
import type { WorkLimit } from './limits.ts';

const NUMBER = /^(0x[\da-f]+|(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?f?)$/i;
const LABELS = ['optional', 'required', 'repeated'] as const;

/** Parses a `.proto` file. Names are not looked up. Each token counts against `limit`. Throws `MalformedError`. */
export function parseProtoFile(text: string, limit: WorkLimit): ProtoFile {
  return new Parser(new Tokens(text, limit)).file();
}

class Parser {
  private readonly tokens: Tokens;
  private syntax = '';

  constructor(tokens: Tokens) {
    this.tokens = tokens;
  }

  file(): ProtoFile {
    const { tokens } = this;
    if (tokens.skip('syntax')) this.version(['proto2', 'proto3']);
    else if (tokens.skip('edition')) this.version(EDITIONS);
    const file: Omit<ProtoFile, 'package'> = {
      syntax: this.syntax,
      imports: [],
      services: [],
      ...emptyScope(),
    };
    let name = '';
    while (tokens.next !== '') {
      if (tokens.skip(';') || this.declaration(file, 0)) continue;
      if (tokens.skip('service')) file.services.push(this.service());
      else if (tokens.skip('import')) {
        const kind = IMPORT_KINDS.find(each => each !== '' && tokens.skip(each)) ?? '';
        file.imports.push({ kind, path: tokens.string().toString() });
        tokens.expect(';');
      } else if (tokens.skip('package')) {
        if (name !== '') tokens.fail('a file can have only one package');
        name = this.dotted(tokens.name());
        checkNesting(name.split('.').length);
        tokens.expect(';');
      } else tokens.expected('a message, enum, service, extend, option, import or package');
    }
    return { ...file, package: name };
  }

  private version(known: readonly string[]): void {
    this.tokens.expect('=');
    this.syntax = this.tokens.string().toString();
    if (!known.includes(this.syntax)) this.tokens.fail(`the version must be one of ${known.join(', ')}`);
    this.tokens.expect(';');
  }

  /** Reads a declaration that both a file and a message can hold. Returns false if something else follows. */
  private declaration(scope: Scope, depth: number): boolean {
    const { tokens } = this;
    const hasVisibility = EDITIONS.indexOf(this.syntax) > 0 && ['local', 'export'].includes(tokens.next);
    const visibility = hasVisibility ? (tokens.take() as Visibility) : '';
    if (tokens.skip('message')) scope.messages.push(this.message(tokens.name(), visibility, depth + 1));
    else if (tokens.skip('enum')) scope.enums.push(this.enum(visibility));
    else if (hasVisibility) tokens.expected('a message or an enum');
    else if (tokens.skip('extend')) scope.extends.push(this.extend(depth));
    else return this.optionStatement(scope.options);
    return true;
  }

  private block(statement: () => unknown): void {
    this.tokens.expect('{');
    while (!this.tokens.skip('}')) {
      if (this.tokens.next === '') this.tokens.expect('}');
      if (!this.tokens.skip(';')) statement();
    }
  }

  private message(name: string, visibility: Visibility, depth: number): Message {
    checkNesting(depth);
    const { tokens } = this;
    const message = { ...emptyMessage(name, visibility), position: tokens.end };
    this.block(() => {
      if (this.declaration(message, depth)) return;
      if (tokens.skip('oneof')) message.oneofs.push(this.oneof(depth));
      else if (tokens.skip('reserved')) message.reserved.push(this.reserved(FIELD_NUMBER_MAX));
      else if (tokens.skip('extensions')) {
        const ranges = this.list(() => this.range(FIELD_NUMBER_MAX));
        message.extensions.push({ ranges, options: this.inlineOptions() });
        tokens.expect(';');
      } else message.fields.push(this.field('message', depth));
    });
    return message;
  }

  private oneof(depth: number): Oneof {
    const oneof: Oneof = { name: this.tokens.name(), options: [], fields: [] };
    this.block(() => this.optionStatement(oneof.options) || oneof.fields.push(this.field('oneof', depth)));
    return oneof;
  }

  private extend(depth: number): Extend {
    const extend: Extend = { type: this.typeName(), fields: [] };
    this.block(() => extend.fields.push(this.field('extend', depth)));
    return extend;
  }

  private field(place: 'message' | 'oneof' | 'extend', depth: number): Field {
    const { tokens } = this;
    const label = LABELS.find(each => tokens.skip(each)) ?? '';
    let type = this.typeName();
    let key: string | undefined;
    if (type === 'map' && tokens.skip('<')) {
      if (label !== '' || place !== 'message')
        tokens.fail('a map must be a field of a message, without a label');
      if (!SCALARS.has(tokens.next) || ['float', 'double', 'bytes'].includes(tokens.next)) {
        tokens.expected('an integer type, bool or string as the key of a map');
      }
      key = tokens.take();
      tokens.expect(',');
      type = this.typeName();
      tokens.expect('>');
    } else this.checkLabel(label, place === 'oneof');
    const name = tokens.name();
    tokens.expect('=');
    const number = this.integer();
    const options = this.inlineOptions();
    const position = tokens.end;
    if (type !== 'group' || key !== undefined) {
      tokens.expect(';');
      return { label, type, name, number, options, key, position };
    }
    if (!isProto2(this.syntax)) tokens.fail('only proto2 has groups. Use a message');
    const group = this.message(name, '', depth + 1);
    return { label, type: name, name: name.toLowerCase(), number, options, group, position };
  }

  private checkLabel(label: Field['label'], isInOneof: boolean): void {
    const { tokens, syntax } = this;
    if (isInOneof) {
      if (label !== '') tokens.fail(`a field of a oneof cannot be ${label}`);
    } else if (isProto2(syntax)) {
      if (label !== '') return;
      tokens.fail(
        'a field of proto2 must be optional, required or repeated. For proto3, begin with syntax = "proto3";',
      );
    } else if (label === 'required' || (label === 'optional' && syntax !== 'proto3')) {
      tokens.fail(
        `a field of ${syntax === 'proto3' ? syntax : 'an edition'} cannot be ${label}. Remove the label`,
      );
    }
  }

  private enum(visibility: Visibility): Enum {
    const { tokens } = this;
    const declared: Enum = { name: tokens.name(), visibility, reserved: [], options: [], values: [] };
    this.block(() => {
      if (this.optionStatement(declared.options)) return;
      if (tokens.skip('reserved')) return void declared.reserved.push(this.reserved(ENUM_NUMBER_MAX));
      const name = tokens.name();
      tokens.expect('=');
      declared.values.push({ name, number: this.integer(), options: this.inlineOptions() });
      tokens.expect(';');
    });
    return declared;
  }

  private service(): Service {
    const service: Service = { name: this.tokens.name(), options: [], methods: [] };
    this.block(() => this.optionStatement(service.options) || service.methods.push(this.method()));
    return service;
  }

  private method(): Method {
    const { tokens } = this;
    const argument = (): Method['input'] => {
      tokens.expect('(');
      const result = { isStream: tokens.skip('stream'), type: this.typeName() };
      tokens.expect(')');
      return result;
    };
    tokens.expect('rpc');
    const name = tokens.name();
    const input = argument();
    tokens.expect('returns');
    const method: Method = { name, input, output: argument(), options: [] };
    if (!tokens.skip(';')) this.block(() => this.optionStatement(method.options) || tokens.expect('}'));
    return method;
  }

  private reserved(max: number): Reserved {
    const { tokens } = this;
    const items = this.list(() => {
      if (tokens.isString) return tokens.string().toString();
      return EDITIONS.includes(this.syntax) && /^[A-Za-z_]/.test(tokens.next)
        ? tokens.name()
        : this.range(max);
    });
    tokens.expect(';');
    return items;
  }

  private range(max: number): Range {
    const from = this.integer();
    if (!this.tokens.skip('to')) return [from, from];
    return [from, this.tokens.skip('max') ? max : this.integer()];
  }

  private integer(): number {
    const sign = this.tokens.skip('-') ? '-' : '';
    const value = Number(integerOf(sign + this.tokens.next));
    if (value !== (value | 0)) this.tokens.expected('an integer of 32 bits');
    this.tokens.take();
    return value;
  }

  private typeName(): string {
    return this.dotted((this.tokens.skip('.') ? '.' : '') + this.tokens.name());
  }

  private dotted(first: string): string {
    let name = first;
    while (this.tokens.skip('.')) name += `.${this.tokens.name()}`;
    return name;
  }

  private list<T>(item: () => T, separator = ','): T[] {
    const items = [item()];
    while (this.tokens.skip(separator)) items.push(item());
    return items;
  }

  private optionStatement(options: Option[]): boolean {
    if (!this.tokens.skip('option')) return false;
    options.push(this.option());
    this.tokens.expect(';');
    return true;
  }

  private inlineOptions(): Option[] {
    if (!this.tokens.skip('[')) return [];
    const options = this.list(() => this.option());
    this.tokens.expect(']');
    return options;
  }

  private option(): Option {
    const { tokens } = this;
    const path = this.list(() => {
      if (!tokens.skip('(')) return tokens.name();
      const name = this.typeName();
      tokens.expect(')');
      return `[${name}]`;
    }, '.');
    tokens.expect('=');
    return { path, value: this.value(path.length) };
  }

  /** A value in Protobuf's text format. */
  private value(depth: number): Value {
    const { tokens } = this;
    if (!tokens.skip('[')) return this.item(depth);
    const items = tokens.next === ']' ? [] : this.list(() => this.item(depth));
    tokens.expect(']');
    return items;
  }

  private item(depth: number): Value {
    checkNesting(depth);
    const { tokens } = this;
    if (tokens.isString) return tokens.string();
    if (tokens.skip('{')) return this.messageValue('}', depth);
    if (tokens.skip('<')) return this.messageValue('>', depth);
    const sign = !tokens.skip('+') && tokens.skip('-') ? '-' : '';
    if (NUMBER.test(tokens.next)) return sign + tokens.take();
    return /^[A-Za-z_]/.test(tokens.next) ? sign + this.dotted(tokens.take()) : tokens.expected('a value');
  }

  private messageValue(close: string, depth: number): Value {
    const { tokens } = this;
    const fields = new Map<string, Value>();
    while (!tokens.skip(close)) {
      const isExtension = tokens.skip('[');
      const name = isExtension ? `[${this.list(() => this.typeName(), '/').join('/')}]` : tokens.name();
      if (isExtension) tokens.expect(']');
      tokens.skip(':');
      addValue(fields, name, this.value(depth + 1));
      if (!tokens.skip(',')) tokens.skip(';');
    }
    return fields;
  }
}
