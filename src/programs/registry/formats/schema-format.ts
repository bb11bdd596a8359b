import type { SchemaSource } from '../../../common/schemas/schema-source.ts';

/** The most reasons that one comparison gives. */
export const BREAKS_MAX = 20;

/** A reason why a reader cannot read what a writer has written. The texts say "the reader" and "the writer". */
export interface Break {
  /** The field, as users name it: `Order.lines[].sku`. */
  readonly path: string;
  /** As "the reader needs this field, and the writer lacks it". */
  readonly problem: string;
  /** A change that would be compatible, as "give it a default in the reader". */
  readonly remedy: string;
}

/** A schema with all that it refers to. Its methods throw `MalformedError` if their work passes a limit. */
export interface ParsedSchema {
  /** The text that a registry stores. */
  readonly text: string;
  /** The text that a registry stores with `normalize=true`. */
  normalized(): string;
  /** A text that is also equal for other spellings which a look-up takes for this schema, if there are any. */
  comparable?(): string;
  /** The text for a request's `format`, such as `serialized`. It is {@link text} for one that is unknown. */
  formatted(format: string): string;
  /** The first reasons why this schema, as the reader, cannot read data of `writer`, which has the same format. */
  breaksWith(writer: this): Break[];
}

export interface ParseOptions {
  /** All schemas that are referred to, also indirectly, each after those that it needs itself. */
  readonly references: readonly SchemaSource[];
  /** False for a stored schema, which an older or another registry may have checked less. */
  readonly isNew: boolean;
  /** Makes a comparison of JSON Schemas see the keywords of all drafts, unlike that of Confluent's registry. */
  readonly knowsAllDrafts?: boolean;
}

/** Throws `MalformedError`, whose message says what is wrong and where. */
export type SchemaParser = (text: string, options: ParseOptions) => ParsedSchema;
