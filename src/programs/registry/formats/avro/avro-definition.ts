import type { PRIMITIVES } from '../../../../common/schemas/avro-schema.ts';
import type { JsonInput, JsonObject } from '../../../../common/schemas/json-input.ts';

/** A type with all that its text says. The decoders' `AvroType` has only what is needed to read bytes. */
export type AvroDefinition =
  | { readonly kind: (typeof PRIMITIVES)[number]; readonly properties: JsonObject }
  | { readonly kind: 'array' | 'map'; items: AvroDefinition; readonly properties: JsonObject }
  | UnionDefinition
  | NamedDefinition;

export interface UnionDefinition {
  readonly kind: 'union';
  readonly branches: AvroDefinition[];
}

export type NamedDefinition = RecordDefinition | EnumDefinition | FixedDefinition;

export interface AvroName {
  readonly name: string;
  /** Empty if there is none. */
  readonly namespace: string;
  readonly fullName: string;
}

export interface Named extends AvroName {
  readonly doc: string | undefined;
  /** By their full names. */
  readonly aliases: ReadonlyMap<string, AvroName>;
  /** The attributes that Avro does not reserve, such as `logicalType`. */
  readonly properties: JsonObject;
}

export interface RecordDefinition extends Named {
  readonly kind: 'record';
  readonly isError: boolean;
  readonly fields: Map<string, FieldDefinition>;
}

export interface EnumDefinition extends Named {
  readonly kind: 'enum';
  readonly symbols: ReadonlySet<string>;
  readonly fallback: string | undefined;
}

export interface FixedDefinition extends Named {
  readonly kind: 'fixed';
  readonly size: number;
}

export interface FieldDefinition {
  readonly name: string;
  type: AvroDefinition;
  readonly doc: string | undefined;
  /** The default; `undefined` if there is none. */
  readonly fallback: JsonInput | undefined;
  readonly order: string;
  readonly aliases: readonly string[];
  readonly properties: JsonObject;
}

export function isNamed(type: AvroDefinition): type is NamedDefinition {
  return 'fullName' in type;
}
