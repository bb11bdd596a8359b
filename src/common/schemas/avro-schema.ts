import { MalformedError } from '../base/bytes/byte-reader.ts';
import { checkDepth, SCALE_MAX } from './limits.ts';

export const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const;
/** A string, or a comment. Java's Avro allows comments in a schema. */
const STRING_OR_COMMENT = /"[^"\\]*(?:\\.[^"\\]*)*"?|\/\/[^\r\n]*|\/\*.*?(?:\*\/|$)/gs;

export interface Logical {
  readonly logicalType?: string | undefined;
  /** The digits after the point of a decimal; `undefined` if the schema gives no usable number. */
  readonly scale?: number | undefined;
  /** The most digits of a decimal. */
  readonly precision?: number | undefined;
}

export interface AvroField {
  readonly name: string;
  /** The name as JSON, and a colon. */
  readonly label: string;
  readonly type: AvroType;
  /** The default, as the schema has it; `undefined` if there is none. */
  readonly fallback: unknown;
}

export type AvroType =
  | ({ readonly kind: (typeof PRIMITIVES)[number] } & Logical)
  | ({ readonly kind: 'fixed'; readonly name: string; readonly size: number } & Logical)
  | { readonly kind: 'record'; readonly name: string; readonly fields: readonly AvroField[] }
  /** The symbols are JSON strings. */
  | { readonly kind: 'enum'; readonly name: string; readonly symbols: readonly string[] }
  | { readonly kind: 'array' | 'map'; readonly items: AvroType }
  /** `namesRecords`: several branches are objects in JSON, so a record is shown with its name. */
  | { readonly kind: 'union'; readonly branches: readonly AvroType[]; readonly namesRecords: boolean };

/** A schema uses a name that neither it nor an earlier schema defines. */
export class UnknownAvroName extends MalformedError {}

/**
 * Parses a schema of the Avro specification 1.12. `named` has the types of earlier schemas by their full names, and
 * gets the types of this schema. Throws `MalformedError`.
 */
export function parseAvroSchema(text: string, named: Map<string, AvroType>): AvroType {
  let definition: unknown;
  try {
    definition = JSON.parse(withoutComments(text));
  } catch (error) {
    throw new MalformedError(`it is not JSON: ${(error as Error).message}`);
  }
  return typeOf(definition, '', named, 0);
}

/** Replaces the comments of a schema by as many spaces. */
export function withoutComments(text: string): string {
  if (!/\/[/*]/.test(text)) return text;
  return text.replace(STRING_OR_COMMENT, each =>
    each[0] === '"' ? each : each.replace(/.+/g, line => ' '.repeat(line.length)),
  );
}

function typeOf(
  definition: unknown,
  namespace: string,
  named: Map<string, AvroType>,
  depth: number,
): AvroType {
  checkDepth(depth);
  const inner = (each: unknown): AvroType => typeOf(each, namespace, named, depth + 1);
  if (Array.isArray(definition)) {
    const branches = definition.map(inner);
    if (branches.some(({ kind }) => kind === 'union')) throw new MalformedError('a union is in a union');
    const objects = branches.filter(({ kind }) => kind === 'record' || kind === 'map');
    return { kind: 'union', branches, namesRecords: objects.length > 1 };
  }
  if (typeof definition === 'string') {
    const kind = PRIMITIVES.find(each => each === definition);
    const type = kind ? { kind } : (named.get(fullName(definition, namespace)) ?? named.get(definition));
    if (type === undefined) throw new UnknownAvroName(`there is no type ${definition}`);
    return type;
  }
  if (typeof definition !== 'object' || definition === null) throw new MalformedError('a type is missing');
  const attributes = definition as Record<string, unknown>;
  const { type } = attributes;
  if (type === 'array') return { kind: 'array', items: inner(attributes['items']) };
  if (type === 'map') return { kind: 'map', items: inner(attributes['values']) };
  if (type === 'record' || type === 'error' || type === 'enum' || type === 'fixed') {
    return namedType(attributes, namespace, named, depth);
  }
  const kind = PRIMITIVES.find(each => each === type);
  return kind === undefined ? inner(type) : { kind, ...logicalOf(attributes) };
}

function namedType(
  attributes: Record<string, unknown>,
  outerNamespace: string,
  named: Map<string, AvroType>,
  depth: number,
): AvroType {
  const { type, name: ownName, namespace, size, symbols, fields } = attributes;
  if (typeof ownName !== 'string') throw new MalformedError(`a type of the kind ${type} has no name`);
  const name = fullName(ownName, typeof namespace === 'string' ? namespace : outerNamespace);
  const defined = (result: AvroType): AvroType => {
    named.set(name, result);
    return result;
  };
  if (type === 'fixed') {
    if (!Number.isSafeInteger(size) || (size as number) < 0) throw new MalformedError(`${name} has no size`);
    return defined({ kind: 'fixed', name, size: size as number, ...logicalOf(attributes) });
  }
  if (type === 'enum') {
    if (!Array.isArray(symbols) || symbols.some(symbol => typeof symbol !== 'string')) {
      throw new MalformedError(`${name} has no list of symbols`);
    }
    return defined({ kind: 'enum', name, symbols: symbols.map(symbol => JSON.stringify(symbol)) });
  }
  if (!Array.isArray(fields)) throw new MalformedError(`${name} has no list of fields`);
  // The record is defined before its fields, which may refer to it.
  const parsed: AvroField[] = [];
  const record = defined({ kind: 'record', name, fields: parsed });
  const ownNamespace = name.slice(0, Math.max(0, name.lastIndexOf('.')));
  for (const field of fields) {
    if (typeof field?.name !== 'string') throw new MalformedError(`a field of ${name} has no name`);
    parsed.push({
      name: field.name,
      fallback: field.default,
      label: `${JSON.stringify(field.name)}:`,
      type: typeOf(field.type, ownNamespace, named, depth + 1),
    });
  }
  return record;
}

export function fullName(name: string, namespace: string): string {
  return name.includes('.') || namespace === '' ? name : `${namespace}.${name}`;
}

function logicalOf({ logicalType, scale = 0, precision }: Record<string, unknown>): Logical {
  const isScale = typeof scale === 'number' && Number.isInteger(scale) && scale >= 0 && scale <= SCALE_MAX;
  return {
    logicalType: typeof logicalType === 'string' ? logicalType : undefined,
    scale: isScale ? scale : undefined,
    precision: typeof precision === 'number' ? precision : undefined,
  };
}
