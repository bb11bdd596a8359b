import type { SchemaReference } from '../../../common/schemas/topic/schema-content.ts';
import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { contextOf, qualified } from '../../../common/schemas/topic/subject-names.ts';
import { schemaKey, type TopicRecord } from '../../../common/schemas/topic/topic-records.ts';
import { Codes, RegistryError } from '../registry-error.ts';

/** Checks the references of a schema for `subject`, and replaces the version -1 by the latest. */
export function pinnedReferences(
  store: SchemaStore,
  subject: string,
  references: readonly SchemaReference[],
  takesDeleted: boolean,
): SchemaReference[] {
  return references.map(reference => {
    const other = qualified(reference.subject, contextOf(subject));
    const found = store.versionOf(other, reference.version === -1 ? 'latest' : reference.version);
    if (found !== undefined && (takesDeleted || !found.deleted))
      return { ...reference, version: found.version };
    throw new RegistryError(
      Codes.INVALID_SCHEMA,
      `Invalid schema: its reference ${reference.name} needs version ${reference.version} of the subject '${other}', ` +
        `which ${found === undefined ? 'does not exist' : 'is deleted'}. Register that schema first.`,
    );
  });
}

/** Throws if a schema that stays refers to one of `versions`. A soft-deleted one counts only for a removal. */
export function checkUnreferenced(
  store: SchemaStore,
  versions: readonly StoredVersion[],
  isPermanent: boolean,
): void {
  const leaving = new Set(versions);
  for (const each of versions) {
    const referrer = store
      .referrersOf(each)
      .find(other => !leaving.has(other) && (isPermanent || !other.deleted));
    if (referrer === undefined) continue;
    throw new RegistryError(
      Codes.REFERENCED,
      `Version ${each.version} of '${each.subject}' is needed by the schema with the id ${referrer.id}. ` +
        `Delete that one first${isPermanent ? ', permanently' : ''}.`,
    );
  }
}

/** The newest versions come first, because they may refer to older ones. */
export function tombstonesOf(store: SchemaStore, versions: readonly StoredVersion[]): TopicRecord[] {
  return versions
    .toReversed()
    .flatMap(({ subject, version }) => store.tombstonesOf(schemaKey(subject, version)));
}
