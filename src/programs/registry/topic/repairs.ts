import type { SchemaStore } from '../../../common/schemas/topic/schema-store.ts';
import {
  contextRecord,
  ID_MARK_KEY,
  schemaRecord,
  subjectRecord,
  type TopicRecord,
} from '../../../common/schemas/topic/topic-records.ts';

/** The records that undo an overruled one, for compaction and other registries. One schema may fill a batch. */
export function repairsOf(store: SchemaStore): TopicRecord[] {
  const key = [...store.overruledKeys].find(each => each !== ID_MARK_KEY);
  if (key === undefined) return [];
  const current = currentRecord(store, key);
  return current?.key === key ? [current] : [{ key, value: null }, ...(current ? [current] : [])];
}

function currentRecord(store: SchemaStore, key: string): TopicRecord | undefined {
  const fields = JSON.parse(key) as { keytype: string; subject?: string; version: number; context: string };
  const subject = fields.subject ?? '';
  switch (fields.keytype) {
    case 'SCHEMA': {
      const stored = store.versionOf(subject, fields.version);
      return stored && schemaRecord(stored);
    }
    case 'CONFIG': {
      const config = store.configs.get(subject);
      return config && subjectRecord('CONFIG', subject, config);
    }
    case 'MODE': {
      const mode = store.modes.get(subject);
      return mode === undefined ? undefined : subjectRecord('MODE', subject, { mode });
    }
    case 'CONTEXT':
      return store.contexts.has(fields.context) ? contextRecord(fields.context) : undefined;
    default:
      return undefined;
  }
}
