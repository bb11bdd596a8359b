import type { JsonInput, JsonObject } from './json-input.ts';

export const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const;

export interface Logical {
  readonly logicalType?: string | undefined;
  /** The digits after the point of a decimal; `undefined` if the schema gives no usable number. */
  readonly scale?: number | undefined;
  /** The most digits of a decimal. */
  readonly precision?: number | undefined;
}

export type AvroType =
  | ({ readonly kind: (typeof PRIMITIVES)[number]; readonly properties: JsonObject } & Logical)
  | { readonly kind: 'array' | 'map'; items: AvroType; readonly properties: JsonObject }
  | AvroUnion
  | NamedType;

export interface AvroUnion {
  readonly kind: 'union';
  readonly branches: AvroType[];
  /** Several branches are objects in JSON, so a record is shown with its name. */
  namesRecords: boolean;
}

export type NamedType =
  AvroRecord | AvroEnum | (Named & Logical & { readonly kind: 'fixed'; readonly size: number });

export interface AvroName {
  /** The full name, as `shop.Order`. */
  readonly name: string;
  readonly shortName: string;
  /** Empty if there is none. */
  readonly namespace: string;
}

export interface Named extends AvroName {
  readonly doc: string | undefined;
  /** By their full names. */
  readonly aliases: ReadonlyMap<string, AvroName>;
  /** The attributes that Avro does not reserve, such as `logicalType`. */
  readonly properties: JsonObject;
}

export interface AvroRecord extends Named {
  readonly kind: 'record';
  readonly isError: boolean;
  readonly fields: AvroField[];
  readonly byName: Map<string, AvroField>;
}

export interface AvroEnum extends Named {
  readonly kind: 'enum';
  readonly names: ReadonlySet<string>;
  /** The {@link names} as JSON strings. */
  readonly symbols: readonly string[];
  readonly fallback: string | undefined;
}

export interface AvroField {
  readonly name: string;
  /** The name as JSON, and a colon. */
  readonly label: string;
  type: AvroType;
  readonly doc: string | undefined;
  /** The default; `undefined` if there is none. */
  readonly fallback: JsonInput | undefined;
  readonly order: string;
  readonly aliases: readonly string[];
  readonly properties: JsonObject;
}

export function isNamed(type: AvroType): type is NamedType {
  return 'name' in type;
}
