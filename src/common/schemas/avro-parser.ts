import { MalformedError } from '../base/bytes/byte-reader.ts';
import {
  type AvroField,
  type AvroName,
  type AvroType,
  isNamed,
  type Logical,
  type Named,
  type NamedType,
  PRIMITIVES,
} from './avro-schema.ts';
import {
  canonical,
  inputText,
  isList,
  isObject,
  isWhole,
  type JsonInput,
  JsonNumber,
  type JsonObject,
  parseSchemaJson,
} from './json-input.ts';
import { clipped, NAME_LENGTH_MAX, SCALE_MAX } from './limits.ts';
import { AvroDefaults } from './avro-defaults.ts';
import type { SchemaSource } from './schema-source.ts';

const OF_TYPES = 'type name namespace doc aliases fields items values size symbols'.split(' ');
const OF_ENUMS = [...OF_TYPES, 'default'];
const OF_FIELDS = ['name', 'type', 'doc', 'default', 'order', 'aliases'];
const NAME = /^[\p{L}_][\p{L}\p{Nd}_]*$/u;
/** A string, or a comment. Java's Avro allows comments in a schema. */
const STRING_OR_COMMENT = /"[^"\\]*(?:\\.[^"\\]*)*"?|\/\/[^\r\n]*|\/\*.*?(?:\*\/|$)/gs;
const NONE = new Map<string, never>();
const BARE = new Map<JsonInput | undefined, AvroType>(
  PRIMITIVES.map(kind => [kind, { kind, properties: NONE }]),
);
/** Stands for a type until its name is resolved. */
const UNRESOLVED: AvroType = { kind: 'null', properties: NONE };

/** Where a type stands: `path` names the place in errors. */
interface Place {
  readonly namespace: string;
  readonly path: string;
}

/** A schema uses a name that neither it nor an earlier schema defines. */
export class UnknownAvroName extends MalformedError {}

/** Parses a stored schema or a file with an {@link AvroParser}. */
export function parseAvroSchema(text: string, named: Map<string, NamedType>): AvroType {
  return new AvroParser(named, false).parse(parseSchemaJson(withoutComments(text)));
}

/** Parses the references of a stored schema, and last the schema. */
export function parseAvroSchemas(sources: readonly SchemaSource[]): AvroType {
  const named = new Map<string, NamedType>();
  return sources.map(({ text }) => parseAvroSchema(text, named)).at(-1)!;
}

/** Replaces the comments of a schema by as many spaces. */
export function withoutComments(text: string): string {
  if (!/\/[/*]/.test(text)) return text;
  return text.replace(STRING_OR_COMMENT, each =>
    each[0] === '"' ? each : each.replace(/.+/g, line => ' '.repeat(line.length)),
  );
}

/** Parses one text by the rules of Java's Avro 1.12. Throws `MalformedError`. */
export class AvroParser {
  private readonly named: Map<string, NamedType>;
  private readonly isNew: boolean;
  private readonly defaults = new AvroDefaults();
  /** A name may be used before its definition, so these steps wait for the end of the text. */
  private readonly resolutions: (() => void)[] = [];
  private readonly checks: (() => void)[] = [];

  /**
   * `named` has the types of earlier texts by their full names, and gets the types of this text. Unless the text
   * `isNew`, its names and defaults are not checked, and it may define a name again.
   */
  constructor(named: Map<string, NamedType>, isNew: boolean) {
    this.named = named;
    this.isNew = isNew;
  }

  parse(json: JsonInput): AvroType {
    const root = { type: UNRESOLVED };
    this.fill(root, 'type', json, { namespace: '', path: 'the schema' });
    for (const resolve of this.resolutions) resolve();
    if (this.isNew) for (const check of this.checks) check();
    return root.type;
  }

  /** Sets `holder[key]` to the type that `json` defines or names. */
  private fill<Key extends string | number>(
    holder: Record<Key, AvroType>,
    key: Key,
    json: JsonInput | undefined,
    place: Place,
  ): void {
    const given = isObject(json) ? json.get('type') : json;
    if (isList(json)) holder[key] = this.union(json, place);
    // The libraries of some other languages take a whole type as "type".
    else if (!this.isNew && (isObject(given) || isList(given))) this.fill(holder, key, given, place);
    else if (typeof given !== 'string') {
      fail(place.path, 'needs a type: a name, a list, or an object with a string as "type"');
    } else {
      const type = isObject(json) ? this.defined(json, given, place) : BARE.get(given);
      const name = type ? '' : fullName(given, place.namespace);
      holder[key] =
        type ?? this.named.get(checkedLength(name, place.path)) ?? this.named.get(given) ?? UNRESOLVED;
      if (holder[key] !== UNRESOLVED) return;
      this.resolutions.push(() => {
        const found = this.named.get(name) ?? (this.isNew ? undefined : this.named.get(given));
        const fault = `has the type ${clipped(name)}, which neither the schema nor a reference defines`;
        if (found === undefined) throw new UnknownAvroName(`${place.path} ${fault}`);
        holder[key] = found;
      });
    }
  }

  private union(list: readonly JsonInput[], place: Place): AvroType {
    const branches: AvroType[] = [];
    for (const [index, each] of list.entries()) {
      this.fill(branches, index, each, place);
      if (branches[index]!.kind === 'union') fail(place.path, 'has a union directly in a union');
    }
    const union: AvroType = { kind: 'union', branches, namesRecords: false };
    this.resolutions.push(() => {
      union.namesRecords = branches.filter(({ kind }) => kind === 'record' || kind === 'map').length > 1;
    });
    this.checks.push(() => {
      const twice = repeated(branches.map(each => (isNamed(each) ? `type ${each.name}` : each.kind)));
      if (twice !== undefined) fail(place.path, `has a union with more than one ${twice}`);
    });
    return union;
  }

  /** Returns `undefined` if `type` is only the name of a type. */
  private defined(json: JsonObject, type: string, place: Place): AvroType | undefined {
    const properties = propertiesOf(json, type === 'enum' ? OF_ENUMS : OF_TYPES);
    const kind = PRIMITIVES.find(each => each === type);
    if (kind !== undefined) return { kind, properties, ...logicalOf(json) };
    if (type === 'array' || type === 'map') {
      const key = type === 'array' ? 'items' : 'values';
      if (!json.has(key)) fail(place.path, `needs "${key}" for its ${type}`);
      const result: AvroType = { kind: type, items: UNRESOLVED, properties };
      this.fill(result, 'items', json.get(key), place);
      return result;
    }
    if (type === 'record' || type === 'error') return this.record(json, this.head(json, place, properties));
    if (type === 'enum') return this.enum(json, this.head(json, place, properties));
    return type === 'fixed' ? this.fixed(json, this.head(json, place, properties)) : undefined;
  }

  private head(json: JsonObject, { namespace, path }: Place, properties: JsonObject): Named {
    const given = textOf(json, 'name') ?? fail(path, `needs a "name" for its ${json.get('type')}`);
    const own = nameOf(given, textOf(json, 'namespace') ?? namespace, path);
    this.checkName(own.shortName, path);
    if (own.namespace !== '' && own.namespace !== namespace) {
      for (const part of own.namespace.split('.')) this.checkName(part, `the namespace of ${own.name}`);
    }
    if (BARE.has(own.name))
      fail(path, `names a type ${own.shortName}, which is the name of a primitive type`);
    const aliases = textsOf(json, 'aliases', own.name).map(each => nameOf(each, own.namespace, path));
    for (const each of aliases) this.checkName(each.shortName, `an alias of ${own.name}`);
    return {
      ...own,
      doc: textOf(json, 'doc'),
      aliases: aliases.length === 0 ? NONE : new Map(aliases.map(each => [each.name, each])),
      properties,
    };
  }

  private record(json: JsonObject, head: Named): AvroType {
    const list = json.get('fields');
    if (!isList(list)) fail(head.name, 'needs a list as "fields"');
    const isError = json.get('type') === 'error';
    const record: NamedType = { kind: 'record', isError, fields: [], byName: new Map(), ...head };
    // The fields of a record that is defined again refer to this definition.
    if (!this.isNew) this.define(record);
    for (const each of list) {
      const field = this.field(each, head);
      if (record.byName.has(field.name)) fail(head.name, `has two fields named ${clipped(field.name)}`);
      record.byName.set(field.name, field);
      record.fields.push(field);
    }
    return this.define(record);
  }

  private field(json: JsonInput, record: Named): AvroField {
    const name = isObject(json) ? textOf(json, 'name') : undefined;
    if (!isObject(json) || name === undefined) fail(record.name, 'has a field without a "name"');
    this.checkName(name, record.name);
    const path = `${record.name}.${clipped(name)}`;
    const order = json.has('order') ? (textOf(json, 'order')?.toLowerCase() ?? '') : 'ascending';
    if (!['ascending', 'descending', 'ignore'].includes(order)) {
      fail(path, 'needs ascending, descending or ignore as "order"');
    }
    const field = {
      name,
      label: `${JSON.stringify(name)}:`,
      type: UNRESOLVED,
      doc: textOf(json, 'doc'),
      fallback: json.get('default'),
      order,
      aliases: [...new Set(textsOf(json, 'aliases', path))],
      properties: propertiesOf(json, OF_FIELDS),
    };
    this.fill(field, 'type', json.get('type'), { namespace: record.namespace, path });
    const { fallback, type } = field;
    if (typeof fallback === 'string' && (type.kind === 'float' || type.kind === 'double')) {
      if (/^(NaN|-?Infinity)$/.test(fallback)) return field;
      const number = JsonNumber.of(fallback);
      if (number !== undefined) field.fallback = isWhole(number) ? new JsonNumber(`${fallback}.0`) : number;
    }
    if (fallback === undefined) return field;
    this.checks.push(() => {
      if (this.defaults.fits(field.type, field.fallback)) return;
      fail(path, `has a default that is no value of its ${field.type.kind} type`);
    });
    return field;
  }

  private enum(json: JsonObject, head: Named): AvroType {
    const path = head.name;
    if (!json.has('symbols')) fail(path, 'needs a list of strings as "symbols"');
    const list = textsOf(json, 'symbols', path);
    for (const each of list) this.checkName(each, path);
    const names = new Set(list);
    if (names.size < list.length) fail(path, `has the symbol ${clipped(repeated(list)!)} twice`);
    const fallback = textOf(json, 'default');
    if (this.isNew && fallback !== undefined && !names.has(fallback)) {
      fail(path, `has the default ${clipped(fallback)}, which is none of its symbols`);
    }
    return this.define({ kind: 'enum', names, symbols: list.map(inputText), fallback, ...head });
  }

  private fixed(json: JsonObject, head: Named): AvroType {
    const given = json.get('size');
    const size = given instanceof JsonNumber && isWhole(given) ? Number(given.text) : -1;
    if (size < 0 || size > 2 ** 31 - 9) fail(head.name, 'needs a number of bytes as "size"');
    return this.define({ kind: 'fixed', size, ...logicalOf(json), ...head });
  }

  /** Like Java's Avro, it takes an equal copy of a definition for its name. */
  private define(type: NamedType): NamedType {
    const earlier = this.isNew ? this.named.get(type.name) : undefined;
    if (earlier === undefined) this.named.set(type.name, type);
    else {
      this.checks.push(() => {
        if (canonical(outline(earlier)) === canonical(outline(type))) return;
        fail(type.name, 'has two different definitions. After the first, write only its name');
      });
    }
    return earlier ?? type;
  }

  private checkName(name: string, path: string): void {
    if (!this.isNew || NAME.test(name)) return;
    const rule = 'A name has only letters, digits and _, and does not start with a digit';
    fail(path, `has the name "${clipped(name)}". ${rule}`);
  }
}

function fail(path: string, fault: string): never {
  throw new MalformedError(`${path} ${fault}`);
}

function fullName(name: string, namespace: string): string {
  return name.includes('.') || namespace === '' ? name : `${namespace}.${name}`;
}

function logicalOf(json: JsonObject): Logical {
  const numberOf = (value?: JsonInput) => (value instanceof JsonNumber ? Number(value.text) : undefined);
  const scale = json.has('scale') ? (numberOf(json.get('scale')) ?? -1) : 0;
  return {
    logicalType: textOf(json, 'logicalType'),
    scale: Number.isInteger(scale) && scale >= 0 && scale <= SCALE_MAX ? scale : undefined,
    precision: numberOf(json.get('precision')),
  };
}

function nameOf(given: string, outerNamespace: string, path: string): AvroName {
  const dot = given.lastIndexOf('.');
  const [name, namespace] = [given.slice(dot + 1), dot < 0 ? outerNamespace : given.slice(0, dot)];
  return { shortName: name, namespace, name: checkedLength(fullName(name, namespace), path) };
}

function checkedLength(name: string, path: string): string {
  return name.length <= NAME_LENGTH_MAX
    ? name
    : fail(path, `has a name of more than ${NAME_LENGTH_MAX} characters`);
}

/** A definition without its documentation and aliases, and with only the names of the named types in it. */
function outline(type: AvroType): JsonInput {
  const inner = (each: AvroType): JsonInput => (isNamed(each) ? each.name : outline(each));
  if (type.kind === 'union') return type.branches.map(inner);
  const head = [type.kind, type.properties];
  if (type.kind === 'enum') return [head, type.symbols];
  if (type.kind === 'fixed') return [head, String(type.size)];
  if (type.kind !== 'record') return 'items' in type ? [head, inner(type.items)] : head;
  const fields = type.fields.map(each =>
    [each.name, inner(each.type), each.order, each.properties, each.fallback].filter(
      part => part !== undefined,
    ),
  );
  return [head, fields];
}

function textOf(json: JsonObject, key: string): string | undefined {
  const value = json.get(key);
  return typeof value === 'string' ? value : undefined;
}

function textsOf(json: JsonObject, key: string, path: string): readonly string[] {
  const value = json.has(key) ? json.get(key) : [];
  if (isList(value) && value.every(each => typeof each === 'string')) return value;
  return fail(path, `needs a list of strings as "${key}"`);
}

function propertiesOf(json: JsonObject, reserved: readonly string[]): JsonObject {
  let properties: Map<string, JsonInput> | undefined;
  for (const key of json.keys()) {
    if (!reserved.includes(key)) properties = (properties ?? new Map()).set(key, json.get(key)!);
  }
  return properties ?? NONE;
}

function repeated(names: readonly string[]): string | undefined {
  const seen = new Set<string>();
  return names.find(name => seen.size === seen.add(name).size);
}
