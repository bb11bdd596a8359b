import { MalformedError } from '../../base/bytes/byte-reader.ts';
import { countWhile } from '../../base/collections/count-while.ts';
import type { Offset } from '../../base/int64.ts';
import type { Logger } from '../../base/logger.ts';
import { parseJson } from '../exact-json.ts';
import { checkReferences } from '../limits.ts';
import type { SchemaSource } from '../schema-source.ts';
import {
  guidOf,
  isCount,
  isFields,
  isSameSchema,
  type JsonFields,
  metadataOf,
  referencesOf,
  type SchemaReference,
} from './schema-content.ts';
import { contextOf, DEFAULT_CONTEXT, qualified, withoutContext } from './subject-names.ts';
import {
  contextKey,
  ID_MARK_KEY,
  type SchemaVersion,
  schemaKey,
  subjectKey,
  type TopicRecord,
} from './topic-records.ts';
import { heapBytesOf } from '../../base/heap-bytes.ts';

const KNOWN_FIELDS = new Set(
  'subject version id schemaType references metadata ruleSet schema deleted'.split(' '),
);
/** The memory of the entries that lead to one version. */
const INDEX_BYTES = 500;
const NONE: readonly never[] = [];
const LOST_WRITE = 'a record of Redpanda is passed over, as Redpanda does when two writes collide';
const MOVED_WRITE =
  "Redpanda's topic was copied without its offsets, so writes that Redpanda has discarded may count here. " +
  "Copy the topic with a mirror, or run 'odradek schema import' from Redpanda's registry into an empty one";

export interface StoredVersion extends SchemaVersion {
  readonly guid: string;
  /** The time of its record. */
  readonly timestampMs: number;
  deleted: boolean;
}

/** The contents of the topic `_schemas`, as of the last record that it has taken. */
export class SchemaStore {
  /** The contexts that have a record of their own. */
  readonly contexts = new Set<string>();
  /** By subject or context, without the field `subject`. */
  readonly configs = new Map<string, JsonFields>();
  readonly modes = new Map<string, string>();
  /** For a subject name that several contexts have: the context that had it first. */
  readonly firstContexts = new Map<string, string>();
  /** By context. It also counts the ids of schemas that are gone. */
  readonly highestIds = new Map<string, number>();
  /** The keys of records that came too late to count. Compaction would keep those, until the keys are written again. */
  readonly overruledKeys = new Set<string>();
  /** The highest `firstId` of the id marks. `home` is from the latest mark. */
  firstId = 1;
  home: string | undefined;
  /** The memory of the versions, configurations and modes. */
  heapBytes = 0;
  private readonly logger: Logger;
  /** Sorted by version. */
  private readonly bySubject = new Map<string, StoredVersion[]>();
  /** By context and id, in the order of their records. */
  private readonly byId = new Map<string, Map<number, StoredVersion[]>>();
  private readonly byGuid = new Map<string, StoredVersion[]>();
  /** By the key of the version that they refer to. */
  private readonly byReference = new Map<string, StoredVersion[]>();
  /** The forms in which other registries have written a key, by our form. */
  private readonly otherKeys = new Map<string, Set<string>>();
  private readonly warnings = new Set<string>();
  /** A record of Redpanda lay at the offset in its key, and none since has lain below its own. */
  private hasRedpandaOffsets = false;

  constructor(logger: Logger) {
    this.logger = logger;
  }

  /** Takes the next record. One that cannot be read is logged and passed over. */
  apply({ key, value }: TopicRecord, timestampMs: number, offset: Offset): void {
    this.overruledKeys.delete(key);
    try {
      const [keyFields, fields] = [fieldsOf(key), value === null ? undefined : fieldsOf(value)];
      const { keytype, subject } = keyFields;
      // Also the id of a record that does not count is never given again.
      if (keytype === 'SCHEMA' && isCount(fields?.['id']))
        this.noteId(contextOf(typeof subject === 'string' ? subject : ''), fields['id']);
      // A tombstone repeats the key of an earlier record, with that record's offset.
      if (fields !== undefined && this.isDiscarded(keyFields, offset)) return;
      const ownKey = this.take(key, keyFields, fields, timestampMs);
      if (ownKey === undefined || ownKey === key) return;
      const others = this.otherKeys.get(ownKey) ?? new Set();
      if (value === null) others.delete(key);
      else this.otherKeys.set(ownKey, others.add(key));
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      const fields = { key: key.slice(0, 300), problem: error.message };
      this.logger.warn('a record of the schemas cannot be read, and is passed over', fields);
    }
  }

  /** Passes over a record that the registry has written. */
  overrule(key: string): void {
    const { keytype, subject = '' } = fieldsOf(key);
    if (keytype === 'DELETE_SUBJECT' || keytype === 'CLEAR_SUBJECT') {
      for (const each of this.versionsIn(String(subject)))
        this.overruledKeys.add(schemaKey(each.subject, each.version));
    }
    this.overruledKeys.add(keytype === 'NOOP' ? ID_MARK_KEY : key);
  }

  noteId(context: string, id: number): void {
    this.highestIds.set(context, Math.max(id, this.highestIds.get(context) ?? 0));
  }

  /** A tombstone for each form in which the topic has this key. */
  tombstonesOf(key: string): TopicRecord[] {
    return [key, ...(this.otherKeys.get(key) ?? NONE)].map(each => ({ key: each, value: null }));
  }

  /** All subjects, also soft-deleted ones, in no order. */
  get subjects(): Iterable<string> {
    return this.bySubject.keys();
  }

  /** The default context first. */
  get allContexts(): string[] {
    const used = [...this.byId].flatMap(([context, ids]) => (ids.size > 0 ? [context] : []));
    return [...new Set([DEFAULT_CONTEXT, ...this.contexts, ...used])].sort();
  }

  /** In their order. */
  versionsOf(subject: string, takesDeleted = true): readonly StoredVersion[] {
    const versions = this.bySubject.get(subject) ?? NONE;
    return takesDeleted ? versions : versions.filter(({ deleted }) => !deleted);
  }

  /** The versions of a subject, or of all subjects of a context. */
  versionsIn(scope: string): StoredVersion[] {
    if (withoutContext(scope) !== '') return [...this.versionsOf(scope)];
    return [...(this.byId.get(contextOf(scope))?.values() ?? NONE)].flat();
  }

  /** The latest version is never a soft-deleted one. */
  versionOf(subject: string, version: number | 'latest', takesDeleted = true): StoredVersion | undefined {
    const versions = this.versionsOf(subject, takesDeleted);
    if (version === 'latest') return versions.findLast(({ deleted }) => !deleted);
    const found = versions[slotOf(versions, version)];
    return found?.version === version ? found : undefined;
  }

  /** The versions that have this id. If the topic has it for two schemas, it stands for the first. */
  withId(context: string, id: number): readonly StoredVersion[] {
    const versions = this.byId.get(context)?.get(id) ?? NONE;
    return versions.length < 2 ? versions : versions.filter(each => hasSameGuid(each, versions[0]!));
  }

  /** The versions of all contexts that have this GUID. */
  withGuid(guid: string): readonly StoredVersion[] {
    return this.byGuid.get(guid) ?? NONE;
  }

  referrersOf({ subject, version }: SchemaVersion): readonly StoredVersion[] {
    return this.byReference.get(schemaKey(subject, version)) ?? NONE;
  }

  /**
   * The texts of all schemas that a schema of `subject` needs, each after those that it needs itself. Throws
   * `MalformedError`.
   */
  sourcesOf(subject: string, references: readonly SchemaReference[]): SchemaSource[] {
    const sources: SchemaSource[] = [];
    const seen = new Set<string>();
    let characters = 0;
    const add = (context: string, list: readonly SchemaReference[]): void => {
      for (const { name, subject, version } of list) {
        if (seen.has(name)) continue;
        const referred = this.versionOf(qualified(subject, context), version);
        if (referred === undefined)
          throw new MalformedError(
            `its reference ${name} needs version ${version} of ${subject}, which is missing`,
          );
        characters += referred.schema.length;
        checkReferences(seen.add(name).size, characters);
        add(contextOf(referred.subject), referred.references);
        sources.push({ name, text: referred.schema });
      }
    };
    add(contextOf(subject), references);
    return sources;
  }

  /**
   * Whether a write of Redpanda has lost the offset for which it was made. That can be told only in a topic that has
   * Redpanda's offsets. In any other, a record at a wrong offset may be the only one of its schema.
   */
  private isDiscarded(key: JsonFields, offset: Offset): boolean {
    const seq = redpandaOffsetOf(key);
    if (seq === undefined) return false;
    this.hasRedpandaOffsets = seq === offset || (this.hasRedpandaOffsets && seq < offset);
    if (seq === offset) return false;
    const warning = this.hasRedpandaOffsets ? LOST_WRITE : MOVED_WRITE;
    if (!this.warnings.has(warning)) this.logger.warn(warning, { seq, offset });
    this.warnings.add(warning);
    return this.hasRedpandaOffsets;
  }

  /** Returns our form of the key, if a tombstone can follow. */
  private take(
    text: string,
    key: JsonFields,
    value: JsonFields | undefined,
    timestampMs: number,
  ): string | undefined {
    const { keytype, version, context } = key;
    const subject = key['subject'] ?? '';
    if (typeof subject !== 'string') throw new MalformedError('its subject is no text');
    switch (keytype) {
      case 'SCHEMA': {
        if (!isCount(version)) throw new MalformedError('it has no version');
        this.replace(subject, version, value && storedVersion(subject, version, value, timestampMs));
        return schemaKey(subject, version);
      }
      case 'CONFIG': {
        const { subject: _, ...config } = value ?? {};
        this.setSetting(this.configs, subject, value && config);
        return subjectKey(keytype, subject);
      }
      case 'MODE':
        this.setSetting(this.modes, subject, typeof value?.['mode'] === 'string' ? value['mode'] : undefined);
        return subjectKey(keytype, subject);
      case 'CONTEXT':
        if (typeof context !== 'string') throw new MalformedError('it has no context');
        if (value === undefined) this.contexts.delete(context);
        else this.contexts.add(context);
        return contextKey(context);
      case 'DELETE_SUBJECT': {
        // Redpanda deletes all versions, whether or not the record names one.
        const last = redpandaOffsetOf(key) === undefined ? value?.['version'] : undefined;
        for (const each of value === undefined ? NONE : this.versionsOf(subject))
          each.deleted ||= last === undefined || each.version <= Number(last);
        return undefined;
      }
      case 'CLEAR_SUBJECT':
        for (const each of value === undefined ? NONE : this.versionsIn(subject))
          if (each.deleted) this.replace(each.subject, each.version, undefined);
        return undefined;
      default:
        if (text === ID_MARK_KEY && value !== undefined) this.takeMark(value);
        if (key['odradek'] === 'first-context') this.firstContexts.set(subject, String(value?.['context']));
        return undefined;
    }
  }

  private setSetting<T>(settings: Map<string, T>, subject: string, value: T | undefined): void {
    const bytesOf = (each: T | undefined): number => (each === undefined ? 0 : heapBytesOf([subject, each]));
    this.heapBytes += bytesOf(value) - bytesOf(settings.get(subject));
    if (value === undefined) settings.delete(subject);
    else settings.set(subject, value);
  }

  private takeMark({ home, firstId, highestIds }: JsonFields): void {
    if (typeof home === 'string') this.home = home;
    if (isCount(firstId)) this.firstId = Math.max(this.firstId, firstId);
    for (const [context, id] of Object.entries(isFields(highestIds) ? highestIds : {}))
      if (isCount(id)) this.noteId(context, id);
  }

  private replace(subject: string, version: number, added: StoredVersion | undefined): void {
    const versions = this.bySubject.get(subject) ?? [];
    const slot = slotOf(versions, version);
    const old = versions[slot]?.version === version ? versions[slot] : undefined;
    if (old !== undefined && added?.id === old.id && isSameSchema(old, added)) {
      this.heapBytes -= versionBytesOf(old);
      this.heapBytes += versionBytesOf(Object.assign(old, added));
      return;
    }
    this.heapBytes += versionBytesOf(added) - versionBytesOf(old);
    versions.splice(slot, old === undefined ? 0 : 1, ...(added === undefined ? NONE : [added]));
    if (versions.length === 0) this.bySubject.delete(subject);
    else this.bySubject.set(subject, versions);
    if (old !== undefined) this.index(old, removeFrom);
    if (added === undefined) return;
    this.index(added, addTo);
    const first = this.byId.get(contextOf(subject))!.get(added.id)![0]!;
    if (hasSameGuid(first, added)) return;
    this.logger.error('the topic has one id for two schemas, and the id stands for the first', {
      id: added.id,
      first: `version ${first.version} of ${first.subject}`,
      second: `version ${version} of ${subject}`,
    });
  }

  private index(stored: StoredVersion, change: typeof addTo): void {
    const context = contextOf(stored.subject);
    if (!this.byId.has(context)) this.byId.set(context, new Map());
    change(this.byId.get(context)!, stored.id, stored);
    change(this.byGuid, stored.guid, stored);
    for (const { subject, version } of stored.references)
      change(this.byReference, schemaKey(qualified(subject, context), version), stored);
  }
}

/** The offset for which Redpanda has made a record, or `undefined` for the key of another registry. */
function redpandaOffsetOf({ seq, node }: JsonFields): number | undefined {
  return typeof seq === 'number' && typeof node === 'number' ? seq : undefined;
}

function versionBytesOf(stored: StoredVersion | undefined): number {
  return stored === undefined ? 0 : INDEX_BYTES + heapBytesOf(stored);
}

function hasSameGuid(a: StoredVersion, b: StoredVersion): boolean {
  return a.guid === b.guid && a.schemaType === b.schemaType;
}

function addTo<Key>(index: Map<Key, StoredVersion[]>, key: Key, stored: StoredVersion): void {
  if (index.get(key)?.push(stored) === undefined) index.set(key, [stored]);
}

function removeFrom<Key>(index: Map<Key, StoredVersion[]>, key: Key, stored: StoredVersion): void {
  const left = index.get(key)?.filter(each => each !== stored) ?? [];
  if (left.length === 0) index.delete(key);
  else index.set(key, left);
}

/** The index of the first of the sorted `versions` that is not below `version`. */
function slotOf(versions: readonly StoredVersion[], version: number): number {
  return countWhile(versions.length, slot => versions[slot]!.version < version);
}

function fieldsOf(text: string): JsonFields {
  const value = parseJson(text, Number.POSITIVE_INFINITY);
  if (isFields(value)) return value;
  throw new MalformedError('it is no JSON object');
}

function storedVersion(
  subject: string,
  version: number,
  value: JsonFields,
  timestampMs: number,
): StoredVersion {
  const { id, schema } = value;
  const schemaType = value['schemaType'] ?? 'AVRO';
  const references = value['references'] == null ? NONE : referencesOf(value['references']);
  if (
    !isCount(id) ||
    typeof schema !== 'string' ||
    typeof schemaType !== 'string' ||
    references === undefined
  )
    throw new MalformedError('its id, schema, type or references are missing or wrong');
  const others = Object.keys(value).filter(name => !KNOWN_FIELDS.has(name));
  const stored = {
    subject,
    version,
    id,
    guid: '',
    schemaType,
    schema,
    references,
    metadata: metadataOf(value['metadata']),
    ruleSet: isFields(value['ruleSet']) ? value['ruleSet'] : undefined,
    deleted: value['deleted'] === true,
    timestampMs,
    otherFields:
      others.length === 0 ? undefined : Object.fromEntries(others.map(name => [name, value[name]])),
  };
  stored.guid = guidOf(stored);
  return stored;
}
