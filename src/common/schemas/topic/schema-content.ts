import { hash } from 'node:crypto';
import { compareText } from '../../base/collections/lists.ts';

export interface SchemaReference {
  readonly name: string;
  readonly subject: string;
  readonly version: number;
}

export interface SchemaMetadata {
  readonly tags?: Readonly<Record<string, readonly string[]>>;
  readonly properties?: Readonly<Record<string, string>>;
  readonly sensitive?: readonly string[];
}

/** The schema that an id stands for. */
export interface SchemaContent {
  readonly schemaType: string;
  readonly schema: string;
  readonly references: readonly SchemaReference[];
  readonly metadata: SchemaMetadata | undefined;
  /** Rules are stored for the clients, and never run. */
  readonly ruleSet: JsonFields | undefined;
}

export type JsonFields = Readonly<Record<string, unknown>>;

export function isFields(value: unknown): value is JsonFields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Whether a value is an integer from 0 to 2^31 - 1. */
export function isCount(value: unknown): value is number {
  return typeof value === 'number' && value === (value | 0) && value >= 0;
}

/** The MD5 of a schema, written as a UUID. Two formats can have the same text, and so the same GUID. */
export function guidOf({ schema, references, metadata, ruleSet }: SchemaContent): string {
  const parts: (string | Buffer)[] = [schema];
  for (const { name, subject, version } of references) {
    const number = Buffer.alloc(4);
    number.writeInt32BE(version);
    parts.push(name, subject, number);
  }
  if (metadata !== undefined) {
    const { tags = {}, properties = {}, sensitive = [] } = metadata;
    parts.push(['\x01', sortedEntries(tags), sortedEntries(properties), sensitive].flat(3).join(''));
  }
  if (ruleSet !== undefined) parts.push('\x02', JSON.stringify(ruleSet, withSortedFields));
  const hex = hash('md5', parts.length === 1 ? schema : Buffer.concat(parts.map(each => Buffer.from(each))));
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-');
}

/** Compares all of two schemas but their texts. Equal GUIDs are no proof, because the hash joins its parts. */
export function hasSameAdditions(a: SchemaContent, b: SchemaContent): boolean {
  const textOf = ({ schemaType, references, metadata, ruleSet }: SchemaContent): string =>
    JSON.stringify([schemaType, references, metadata, ruleSet], withSortedFields);
  return textOf(a) === textOf(b);
}

export function isSameSchema(a: SchemaContent, b: SchemaContent): boolean {
  return a === b || (a.schema === b.schema && hasSameAdditions(a, b));
}

/** Returns `undefined` if `value` is no list of references. */
export function referencesOf(value: unknown): SchemaReference[] | undefined {
  if (!Array.isArray(value)) return undefined;
  const references: SchemaReference[] = [];
  for (const each of value) {
    const { name, subject, version } = isFields(each) ? each : ({} as JsonFields);
    if (typeof name !== 'string' || typeof subject !== 'string') return undefined;
    if (version !== -1 && !isCount(version)) return undefined;
    references.push({ name, subject, version });
  }
  return references;
}

/** Returns the metadata with sorted lists and without empty parts, or `undefined` if `value` has another form. */
export function metadataOf(value: unknown): SchemaMetadata | undefined {
  if (!isFields(value)) return undefined;
  const [tags, properties] = [value['tags'] ?? {}, value['properties'] ?? {}];
  const sensitive = sortedTexts(value['sensitive'] ?? []);
  if (!isFields(tags) || !isFields(properties) || sensitive === undefined) return undefined;
  const tagEntries = sortedEntries(tags).map(([path, list]) => [path, sortedTexts(list)] as const);
  const propertyEntries = sortedEntries(properties).map(([key, each]) => [key, textOf(each)] as const);
  if ([...tagEntries, ...propertyEntries].some(([, each]) => each === undefined)) return undefined;
  return {
    ...(tagEntries.length > 0 && { tags: Object.fromEntries(tagEntries) }),
    ...(propertyEntries.length > 0 && { properties: Object.fromEntries(propertyEntries) }),
    ...(sensitive.length > 0 && { sensitive }),
  } as SchemaMetadata;
}

function textOf(value: unknown): string | undefined {
  return typeof value === 'object' ? undefined : String(value);
}

function sortedTexts(value: unknown): string[] | undefined {
  const texts = Array.isArray(value) ? value.map(textOf) : [undefined];
  return texts.includes(undefined) ? undefined : [...new Set(texts as string[])].sort();
}

function sortedEntries<Value>(fields: Readonly<Record<string, Value>>): [string, Value][] {
  return Object.entries(fields).sort(([a], [b]) => compareText(a, b));
}

function withSortedFields(_: string, value: unknown): unknown {
  return isFields(value) ? Object.fromEntries(sortedEntries(value)) : value;
}
