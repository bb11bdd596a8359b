import type { JsonFields, SchemaContent } from './schema-content.ts';

/* The records of the topic. Compaction compares the bytes of keys, so the order of their fields must stay. */

export const SCHEMAS_TOPIC = '_schemas';

/** All instances of the registry write as this producer. No cluster ever counts its producer ids this far. */
export const REGISTRY_PRODUCER_ID = 2 ** 52;

export interface TopicRecord {
  readonly key: string;
  /** `null` for a tombstone. */
  readonly value: string | null;
}

/** One version of a subject. */
export interface SchemaVersion extends SchemaContent {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  readonly deleted: boolean;
  /** The fields of its record that Odradek does not know. */
  readonly otherFields?: JsonFields | undefined;
}

/** The record that remembers ids when their schemas are gone. Other registries pass over it. */
export interface IdMark {
  /** The ids of the cluster and the topic in which the mark was written. */
  readonly home: string;
  /** No new schema gets a lower id, in any context. */
  readonly firstId: number;
  /** A random text, by which a writer knows its batch. */
  readonly write: string;
  readonly highestIds: Readonly<Record<string, number>>;
}

export const ID_MARK_KEY = '{"keytype":"NOOP","magic":0,"odradek":"ids"}';

export type SubjectKeyType = 'CONFIG' | 'MODE' | 'DELETE_SUBJECT' | 'CLEAR_SUBJECT';

export function schemaKey(subject: string, version: number): string {
  return `{"keytype":"SCHEMA","subject":${JSON.stringify(subject)},"version":${version},"magic":1}`;
}

/** The subject '' stands for the default context. */
export function subjectKey(keytype: SubjectKeyType, subject: string): string {
  return JSON.stringify({ keytype, subject: subject || undefined, magic: 0 });
}

export function contextKey(context: string): string {
  return JSON.stringify({ keytype: 'CONTEXT', tenant: 'default', context, magic: 0 });
}

export function schemaRecord(stored: SchemaVersion): TopicRecord {
  const { subject, version, id, schemaType, metadata, ruleSet, schema, deleted, otherFields } = stored;
  const references = stored.references.length > 0 ? stored.references : undefined;
  const value = { subject, version, id, schemaType, references, metadata, ruleSet, schema, deleted };
  return { key: schemaKey(subject, version), value: JSON.stringify({ ...value, ...otherFields }) };
}

export function subjectRecord(keytype: SubjectKeyType, subject: string, fields: JsonFields): TopicRecord {
  return {
    key: subjectKey(keytype, subject),
    value: JSON.stringify({ subject: subject || undefined, ...fields }),
  };
}

export function contextRecord(context: string): TopicRecord {
  return { key: contextKey(context), value: JSON.stringify({ tenant: 'default', context }) };
}

export function idMarkRecord(mark: IdMark): TopicRecord {
  return { key: ID_MARK_KEY, value: JSON.stringify(mark) };
}

/** Remembers the context that had the subject `name` first. Other registries pass over it. */
export function firstContextRecord(name: string, context: string): TopicRecord {
  const key = JSON.stringify({ keytype: 'NOOP', subject: name, magic: 0, odradek: 'first-context' });
  return { key, value: JSON.stringify({ context }) };
}
