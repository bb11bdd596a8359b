import type { JsonInput, JsonNumber } from '../../../../common/schemas/json-input.ts';

/**
 * What a JSON Schema says about values. Each shape has one kind of rule: a schema with a type and an enum is an
 * `allOf` of two shapes, and a list of types is an `anyOf`.
 */
export type JsonShape =
  | { readonly kind: 'anything' | 'nothing' | 'condition' }
  | { readonly kind: 'enum'; readonly values: ReadonlyMap<string, JsonInput> }
  | { readonly kind: 'not'; readonly shape: JsonShape }
  | CombinedShape
  | ReferenceShape
  | ScalarShape
  | ArrayShape
  | ObjectShape;

export interface CombinedShape {
  readonly kind: 'allOf' | 'anyOf' | 'oneOf';
  readonly branches: readonly JsonShape[];
}

export interface ReferenceShape {
  readonly kind: '$ref';
  readonly reference: string;
  /** `undefined` if the target is in no document at hand. */
  target: JsonShape | undefined;
}

export interface TypedShape {
  /** False if the schema has keywords of this type but no `type`, and so allows all values of other types. */
  readonly isTyped: boolean;
  /** The keywords with a number, such as `maxLength` and `multipleOf`. */
  readonly bounds: ReadonlyMap<string, JsonNumber>;
  /** The keywords with a schema that only narrow the type, such as `propertyNames`. */
  readonly filters: ReadonlyMap<string, JsonShape>;
}

export interface ScalarShape extends TypedShape {
  readonly kind: 'null' | 'boolean' | 'integer' | 'number' | 'string';
  readonly pattern: string | undefined;
}

export interface ArrayShape extends TypedShape {
  readonly kind: 'array';
  readonly first: readonly JsonShape[];
  /** The items after the `first`; `undefined` if the schema leaves them open. */
  readonly rest: JsonShape | undefined;
  readonly isUnique: boolean;
}

export interface ObjectShape extends TypedShape {
  readonly kind: 'object';
  readonly properties: ReadonlyMap<string, JsonShape>;
  readonly patterns: ReadonlyMap<string, JsonShape>;
  /** The other properties; `undefined` if the schema leaves them open. */
  readonly rest: JsonShape | undefined;
  /** For each required property, whether it has a default. */
  readonly required: ReadonlyMap<string, boolean>;
  /** The properties, and the schema, that an object needs when it has the property of the key. */
  readonly dependentNames: ReadonlyMap<string, ReadonlySet<string>>;
  readonly dependentShapes: ReadonlyMap<string, JsonShape>;
}

export const ANYTHING: JsonShape = { kind: 'anything' };
export const NOTHING: JsonShape = { kind: 'nothing' };
