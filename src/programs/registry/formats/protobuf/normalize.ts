import { compareText } from '../../../../common/base/collections/lists.ts';
import {
  type Enum,
  type Field,
  fieldsOf,
  integerOf,
  joinName,
  type Message,
  messagesOf,
  type Method,
  type Option,
  type ProtoFile,
  type Range,
  type Reserved,
  type Scope,
  type Value,
} from '../../../../common/schemas/protobuf-syntax.ts';
import { optionsOf, optionTree } from './option-tree.ts';
import type { Symbols } from '../../../../common/schemas/protobuf-symbols.ts';

/**
 * The same schema in one spelling: types have their full names, and imports, options, fields and ranges are sorted.
 * Messages keep their order, because a record names its message by position.
 */
export function normalizeFile(file: ProtoFile, symbols: Symbols, movesMessages = false): ProtoFile {
  return new Normalizer(symbols).file(file, movesMessages);
}

function byStart(a: Range, b: Range): number {
  return a[0] - b[0] || a[1] - b[1];
}

/** One statement for each range, and then one for each name. */
function normalReserved(statements: readonly Reserved[]): Reserved[] {
  const items = statements.flat();
  const ranges = items.filter(item => typeof item !== 'string').sort(byStart);
  return [...ranges, ...items.filter(item => typeof item === 'string').sort()].map(item => [item]);
}

function sortedEntries(fields: ReadonlyMap<string, Value>): [string, Value][] {
  const bare = (name: string): string => name.replace(/[[\]]/g, '');
  return [...fields].sort(([a], [b]) => compareText(bare(a), bare(b)));
}

function normalValue(value: Value): Value {
  if (Array.isArray(value)) return value.length === 1 ? normalValue(value[0]!) : value.map(normalValue);
  if (value instanceof Map)
    return new Map(sortedEntries(value).map(([name, item]) => [name, normalValue(item)]));
  // The sign of a zero counts for a float.
  return value === '-0' ? value : (integerOf(value)?.toString() ?? value);
}

class Normalizer {
  private readonly symbols: Symbols;
  /** The entry messages whose fields have become maps. */
  private readonly entries = new Set<Message>();

  constructor(symbols: Symbols) {
    this.symbols = symbols;
  }

  file(file: ProtoFile, movesMessages: boolean): ProtoFile {
    const scope = file.package;
    const argument = (each: Method['input']) => ({ ...each, type: this.typeName(each.type, scope) });
    const imports = new Map(file.imports.map(each => [`${each.kind} ${each.path}`, each]));
    this.findEntries(file, scope, movesMessages);
    return {
      ...this.scope(file, scope),
      syntax: file.syntax === 'proto2' ? '' : file.syntax,
      package: scope,
      imports: [...imports.values()].sort((a, b) => compareText(a.path, b.path)),
      services: file.services.map(({ name, options, methods }) => ({
        name,
        options: this.options(options, scope),
        methods: methods.map(({ name, input, output, options }) => ({
          name,
          input: argument(input),
          output: argument(output),
          options: this.options(options, scope),
        })),
      })),
    };
  }

  /**
   * Finds the entry messages that can become maps: each is used only by a repeated field of the message around it.
   * Without `movesMessages`, an entry stays if another message follows it, which would get another position.
   */
  private findEntries(file: ProtoFile, name: string, movesMessages: boolean): void {
    const uses = new Map<Message, number>();
    const owners = new Map<Message, Scope>();
    const scopes: Scope[] = [];
    const visit = (declarations: Scope | Message, scope: string): void => {
      scopes.push(declarations);
      const own = 'fields' in declarations ? fieldsOf(declarations) : [];
      for (const [index, field] of [...own, ...declarations.extends.flatMap(each => each.fields)].entries()) {
        const { entry, message } = this.symbols.type(field.type, scope) ?? {};
        if (!entry || !message) continue;
        uses.set(message, (uses.get(message) ?? 0) + 1);
        if (index < own.length && field.label === 'repeated') owners.set(message, declarations);
      }
      for (const message of messagesOf(declarations)) visit(message, joinName(scope, message.name));
    };
    visit(file, name);
    for (const scope of scopes) {
      for (const nested of scope.messages.toReversed()) {
        const isBare = messagesOf(nested).length + nested.enums.length + nested.oneofs.length === 0;
        if (uses.get(nested) === 1 && owners.get(nested) === scope && isBare) this.entries.add(nested);
        else if (!movesMessages) break;
      }
    }
  }

  private scope(declarations: Scope, scope: string): Scope {
    return {
      options: this.options(declarations.options, scope),
      messages: declarations.messages
        .filter(each => !this.entries.has(each))
        .map(each => this.message(each, scope)),
      enums: declarations.enums.map(each => this.enum(each, scope)),
      extends: declarations.extends.map(({ type, fields }) => ({
        type: this.typeName(type, scope),
        fields: this.fields(fields, scope),
      })),
    };
  }

  private message(message: Message, outer: string): Message {
    const scope = joinName(outer, message.name);
    return {
      ...message,
      ...this.scope(message, scope),
      reserved: normalReserved(message.reserved),
      fields: this.fields(message.fields, scope),
      oneofs: message.oneofs
        .map(({ name, options, fields }) => ({
          name,
          options: this.options(options, scope),
          fields: this.fields(fields, scope),
        }))
        .sort((a, b) => (a.fields[0]?.number ?? 0) - (b.fields[0]?.number ?? 0)),
      extensions: message.extensions
        .flatMap(({ ranges, options }) => {
          const normal = this.options(options, scope);
          return ranges.map(range => ({ ranges: [range], options: normal }));
        })
        .sort((a, b) => byStart(a.ranges[0]!, b.ranges[0]!)),
    };
  }

  private fields(fields: readonly Field[], scope: string): Field[] {
    const normal = (field: Field): Field => {
      const options = this.options(field.options, scope);
      if (field.group) return { ...field, options, group: this.message(field.group, scope) };
      const type = this.symbols.type(field.type, scope);
      if (!type?.entry || !this.entries.has(type.message!)) {
        return { ...field, options, type: this.typeName(field.type, scope) };
      }
      const { key, value } = type.entry;
      return { ...field, options, label: '', key: key.type, type: this.typeName(value.type, type.name) };
    };
    return fields.map(normal).sort((a, b) => a.number - b.number);
  }

  private enum(declared: Enum, scope: string): Enum {
    return {
      ...declared,
      reserved: normalReserved(declared.reserved),
      options: this.options(declared.options, scope),
      values: declared.values
        .map(value => ({ ...value, options: this.options(value.options, scope) }))
        .sort((a, b) => a.number - b.number || compareText(a.name, b.name)),
    };
  }

  /** The parts of one custom option are joined into one value. */
  private options(options: readonly Option[], scope: string): Option[] {
    if (options.length === 0) return [];
    return sortedEntries(optionTree(options, scope, this.symbols)).flatMap(([name, value]) =>
      [value].flat().flatMap(item => optionsOf(name, normalValue(item))),
    );
  }

  private typeName(name: string, scope: string): string {
    const type = this.symbols.type(name, scope);
    return type === undefined ? name : `.${type.name}`;
  }
}
