import { doubleText } from '../../../../common/base/text/float-text.ts';
import {
  type AvroField,
  type AvroName,
  type AvroType,
  type NamedType,
  PRIMITIVES,
} from '../../../../common/schemas/avro-schema.ts';
import type { JsonInput, JsonNumber, JsonObject } from '../../../../common/schemas/json-input.ts';
import { checkDepth } from '../../../../common/schemas/limits.ts';
import { javaJson, joined, type JsonStyle } from '../schema-json.ts';
import { AvroDefaults } from '../../../../common/schemas/avro-defaults.ts';

/** A type with such a name is written with its namespace. */
const KINDS = new Set([...PRIMITIVES, 'record', 'enum', 'array', 'map', 'union', 'fixed']);

export interface AvroTextOptions {
  /** The full names of the types that are defined elsewhere. */
  readonly known?: Iterable<string>;
  /** Sorts properties and aliases, and writes the numbers of defaults as their types hold them. */
  readonly normalizes?: boolean;
  /** Sorts only the properties. */
  readonly sortsKeys?: boolean;
}

/** A schema as Java's Avro prints it. Each named type is defined where it is first used. */
export function avroText(type: AvroType, options: AvroTextOptions): string {
  return new AvroPrinter(options).type(type, '', 1);
}

class AvroPrinter {
  private readonly known: Set<string>;
  private readonly normalizes: boolean;
  private readonly style: JsonStyle;
  private readonly defaults = new AvroDefaults();

  constructor({ known, normalizes = false, sortsKeys = normalizes }: AvroTextOptions) {
    this.known = new Set(known);
    this.normalizes = normalizes;
    this.style = { fraction: doubleJson, sortsKeys };
  }

  /** `depth` counts the levels of JSON. */
  type(type: AvroType, namespace: string, depth: number): string {
    checkDepth(depth - 1);
    switch (type.kind) {
      case 'union':
        return `[${joined(type.branches, each => this.type(each, namespace, depth + 1))}]`;
      case 'array':
      case 'map': {
        const items = `"${type.kind === 'array' ? 'items' : 'values'}":${this.type(type.items, namespace, depth + 1)}`;
        return `{"type":"${type.kind}",${items}${this.properties(type.properties)}}`;
      }
      case 'record':
      case 'enum':
      case 'fixed':
        return this.named(type, namespace, depth);
      default:
        if (type.properties.size === 0) return `"${type.kind}"`;
        return `{"type":"${type.kind}"${this.properties(type.properties)}}`;
    }
  }

  private named(type: NamedType, outer: string, depth: number): string {
    if (this.known.has(type.name)) return javaJson(nameIn(outer, type), this.style);
    this.known.add(type.name);
    let text = `{"type":"${type.kind === 'record' && type.isError ? 'error' : type.kind}"`;
    text += this.member('name', type.shortName);
    text += this.member('namespace', type.namespace === outer ? undefined : type.namespace);
    text += this.member('doc', type.doc);
    if (type.kind === 'record') {
      text += `,"fields":[${joined(type.fields, each => this.field(each, type.namespace, depth + 2))}]`;
    } else if (type.kind === 'enum') {
      text += this.member('symbols', [...type.names]) + this.member('default', type.fallback);
    } else text += `,"size":${type.size}`;
    const aliases = this.ordered(type.aliases.keys()).map(each =>
      nameIn(type.namespace, type.aliases.get(each)!),
    );
    return `${text}${this.properties(type.properties)}${this.aliases(aliases)}}`;
  }

  private field(field: AvroField, namespace: string, depth: number): string {
    const { name, type, fallback, order } = field;
    let text = `{"name":${javaJson(name, this.style)},"type":${this.type(type, namespace, depth + 1)}`;
    text += this.member('doc', field.doc);
    if (fallback !== undefined) {
      text += this.member('default', this.normalizes ? this.defaults.normalized(type, fallback) : fallback);
    }
    text += this.member('order', order === 'ascending' ? undefined : order);
    return `${text}${this.aliases(this.ordered(field.aliases))}${this.properties(field.properties)}}`;
  }

  private aliases(names: readonly string[]): string {
    return names.length === 0 ? '' : this.member('aliases', [...new Set(names)]);
  }

  private properties(properties: JsonObject): string {
    return properties.size === 0 ? '' : `,${javaJson(properties, this.style).slice(1, -1)}`;
  }

  private member(key: string, value: JsonInput | undefined): string {
    return value === undefined ? '' : `,"${key}":${javaJson(value, this.style)}`;
  }

  private ordered(names: Iterable<string>): string[] {
    return this.normalizes ? [...names].sort() : [...names];
  }
}

function nameIn(outer: string, { name, namespace, shortName }: AvroName): string {
  return namespace === outer && !KINDS.has(shortName) ? shortName : name;
}

/** Java's Avro reads a number with a point or an exponent as a double. */
function doubleJson({ text }: JsonNumber): string {
  const value = Number(text);
  if (Object.is(value, -0)) return '-0.0';
  return Number.isFinite(value) ? doubleText(value) : `"${doubleText(value)}"`;
}
