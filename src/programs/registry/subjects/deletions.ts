import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { homeRecords } from '../../../common/schemas/topic/store-look-ups.ts';
import { qualified } from '../../../common/schemas/topic/subject-names.ts';
import {
  contextKey,
  schemaRecord,
  subjectKey,
  subjectRecord,
  type TopicRecord,
} from '../../../common/schemas/topic/topic-records.ts';
import { Codes, noSubject, noVersion, RegistryError } from '../registry-error.ts';
import type { Plan } from '../topic/schemas-topic.ts';
import { checkUnreferenced, tombstonesOf } from './references.ts';
import { checkWritable } from './subject-settings.ts';

const SOFT_FIRST = 'must be deleted without ?permanent=true first.';
const DELETED = 'is soft-deleted already. ?permanent=true removes it for good.';

export function planSubjectDeletion(
  store: SchemaStore,
  subject: string,
  isPermanent: boolean,
): Plan<number[]> {
  const all = [...store.versionsOf(subject)];
  const live = store.versionsOf(subject, false);
  if (all.length === 0) throw noSubject(subject);
  if (isPermanent && live.length > 0)
    throw new RegistryError(Codes.SUBJECT_NOT_DELETED, `Subject '${subject}' ${SOFT_FIRST}`);
  if (!isPermanent && live.length === 0)
    throw new RegistryError(Codes.SUBJECT_DELETED, `Subject '${subject}' ${DELETED}`);
  checkWritable(store, subject);
  const versions = isPermanent ? all : live;
  checkUnreferenced(store, versions, isPermanent);
  // The record replaces an earlier one in a compaction, so it covers the versions of that one too.
  const soft = subjectRecord('DELETE_SUBJECT', subject, { version: all.at(-1)!.version });
  return {
    records: isPermanent ? permanentDeletionOf(store, subject, all) : [soft],
    answer: () => versions.map(({ version }) => version),
  };
}

export function planVersionDeletion(
  store: SchemaStore,
  subject: string,
  version: number | 'latest',
  isPermanent: boolean,
): Plan<number> {
  const found = store.versionOf(subject, version);
  if (found === undefined)
    throw store.versionsOf(subject).length === 0 ? noSubject(subject) : noVersion(subject, version);
  const name = `Version ${found.version} of '${subject}'`;
  if (isPermanent && !found.deleted)
    throw new RegistryError(Codes.VERSION_NOT_DELETED, `${name} ${SOFT_FIRST}`);
  if (!isPermanent && found.deleted) throw new RegistryError(Codes.VERSION_DELETED, `${name} ${DELETED}`);
  checkWritable(store, subject);
  checkUnreferenced(store, [found], isPermanent);
  return {
    records: [
      ...homeRecords(store, subject),
      ...(isPermanent
        ? permanentDeletionOf(store, subject, [found])
        : [schemaRecord({ ...found, deleted: true })]),
    ],
    answer: () => found.version,
  };
}

export function planContextDeletion(store: SchemaStore, context: string): Plan<void> {
  if (store.versionsIn(qualified('', context)).length > 0) {
    const message = `The context '${context}' has subjects. Delete them permanently first.`;
    throw new RegistryError(Codes.CONTEXT_NOT_EMPTY, message);
  }
  return { records: store.contexts.has(context) ? store.tombstonesOf(contextKey(context)) : [], answer() {} };
}

/** A subject's settings go with its last version. They come first, so that a removal in parts ends with a version. */
function permanentDeletionOf(
  store: SchemaStore,
  subject: string,
  versions: readonly StoredVersion[],
): TopicRecord[] {
  const isLast = versions.length === store.versionsOf(subject).length;
  return [
    ...(isLast && store.configs.has(subject) ? store.tombstonesOf(subjectKey('CONFIG', subject)) : []),
    ...(isLast && store.modes.has(subject) ? store.tombstonesOf(subjectKey('MODE', subject)) : []),
    ...tombstonesOf(store, versions),
  ];
}
