import { mapLimited } from '../../common/base/slots.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import {
  isFields,
  isSameSchema,
  type JsonFields,
  metadataOf,
} from '../../common/schemas/topic/schema-content.ts';
import { contextOf, DEFAULT_CONTEXT, qualified } from '../../common/schemas/topic/subject-names.ts';
import { type SchemaVersion, schemaKey } from '../../common/schemas/topic/topic-records.ts';
import {
  type Ask,
  levelOf,
  Refusal,
  subjectNames,
  versionIn,
  versionsOf,
} from '../decoding/registry-requests.ts';
import { RegistryAway } from '../decoding/schema-reader.ts';
import { escaped } from '../decoding/schema-registry.ts';

const REQUESTS_AT_ONCE = 8;
const WITH_DELETED = '?deleted=true';

/** By `schemaKey`. */
type Versions = ReadonlyMap<string, SchemaVersion>;

export interface ImportResult {
  /** The versions that the source has. Records may need the soft-deleted ones too. */
  readonly versions: number;
  imported: number;
  deleted: number;
  /** A sentence for each id or version that the target has for another schema. If there is one, nothing was written. */
  readonly conflicts: readonly string[];
  /** A sentence for each change that the target has refused. */
  readonly failures: string[];
}

/**
 * Gives `target` the versions of `source` with their ids, their soft deletions and the levels of their subjects. It
 * only reads at the source, and a second run adds what is new there. Rejects with `ToolError`.
 */
export async function importSchemas(source: Ask, target: Ask): Promise<ImportResult> {
  const wanted = await readVersions(source).catch(ofSource);
  const subjects = [...new Set(Array.from(wanted.values(), ({ subject }) => subject))];
  const levels = await mapLimited(subjects, REQUESTS_AT_ONCE, each => levelOf(source, each)).catch(ofSource);
  const present = await readVersions(target);
  const conflicts = await conflictsOf(wanted, present, target);
  const result: ImportResult = { versions: wanted.size, imported: 0, deleted: 0, conflicts, failures: [] };
  if (conflicts.length > 0) return result;
  const change = async (what: string, ...request: Parameters<Ask>): Promise<boolean> => {
    try {
      await target(...request);
      return true;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      result.failures.push(`${what}: ${error.message}`);
      return false;
    }
  };
  const ordered = inOrderOfReferences(wanted);
  await inImportMode(target, [...new Set(subjects.map(contextOf))], async () => {
    for (const each of ordered.filter(each => !present.has(keyOf(each)))) {
      if (await change(nameOf(each), 'POST', `${pathOf(each)}/versions`, bodyOf(each))) result.imported++;
    }
    for (const each of ordered.toReversed()) {
      if (!each.deleted || present.get(keyOf(each))?.deleted) continue;
      if (await change(nameOf(each), 'DELETE', `${pathOf(each)}/versions/${each.version}`)) result.deleted++;
    }
    for (const [index, subject] of subjects.entries()) {
      const compatibility = levels[index];
      if (compatibility !== undefined && compatibility !== (await levelOf(target, subject)))
        await change(`the level of ${subject}`, 'PUT', `/config/${escaped(subject)}`, { compatibility });
    }
  });
  return result;
}

function ofSource(error: unknown): never {
  if (!(error instanceof ToolError || error instanceof RegistryAway)) throw error;
  const cause =
    error instanceof Refusal && error.status === 401
      ? 'it needs a login. Name a file with schema.registry.url and basic.auth.user.info'
      : error.message;
  throw new ToolError(`the source cannot be read: ${cause}`);
}

/** Turns the answer that a registry lacks something into `undefined`. */
function ifMissing(error: unknown): undefined {
  if (!(error instanceof Refusal && error.status === 404)) throw error;
}

const keyOf = ({ subject, version }: SchemaVersion): string => schemaKey(subject, version);
const nameOf = ({ subject, version }: SchemaVersion): string => `version ${version} of ${subject}`;
const pathOf = ({ subject }: SchemaVersion): string => `/subjects/${escaped(subject)}`;

function bodyOf({ subject: _, deleted: __, ...fields }: SchemaVersion) {
  return fields;
}

/** Asks for each version, because not every registry can list them all at once. */
async function readVersions(ask: Ask): Promise<Versions> {
  const bySubject = await mapLimited(
    await subjectNames(ask, WITH_DELETED),
    REQUESTS_AT_ONCE,
    async subject => {
      const numbers = await versionsOf(ask, subject, WITH_DELETED);
      const live = new Set(await versionsOf(ask, subject).catch(ifMissing));
      const versions: SchemaVersion[] = [];
      for (const number of numbers) {
        const answer = await ask('GET', `/subjects/${escaped(subject)}/versions/${number}${WITH_DELETED}`);
        const { metadata, ruleSet } = isFields(answer) ? answer : ({} as JsonFields);
        const additions = {
          metadata: metadataOf(metadata),
          ruleSet: isFields(ruleSet) ? ruleSet : undefined,
        };
        versions.push({ ...versionIn(answer), ...additions, deleted: !live.has(number) });
      }
      return versions;
    },
  );
  return new Map(bySubject.flat().map(each => [keyOf(each), each]));
}

async function conflictsOf(wanted: Versions, present: Versions, target: Ask): Promise<string[]> {
  const idOf = ({ subject, id }: SchemaVersion): string => `${contextOf(subject)} ${id}`;
  const owners = new Map(Array.from(present.values(), each => [idOf(each), each]));
  const conflicts = await mapLimited([...wanted.values()], REQUESTS_AT_ONCE, async each => {
    const [own, owner] = [present.get(keyOf(each)), owners.get(idOf(each))];
    if (own !== undefined && own.id !== each.id)
      return [`${nameOf(each)} has the id ${own.id} here, and ${each.id} at the source`];
    if (owner === undefined || (await hasSchemaOf(target, owner, each))) return [];
    return [
      `${nameOf(owner)} has the id ${each.id} here, and another schema than ${nameOf(each)} at the source`,
    ];
  });
  return conflicts.flat();
}

/** Registries print one schema in different ways, so the target decides whether two texts are the same schema. */
async function hasSchemaOf(target: Ask, own: SchemaVersion, other: SchemaVersion): Promise<boolean> {
  if (isSameSchema(own, other)) return true;
  try {
    const body = { ...bodyOf(other), version: own.version };
    return versionIn(await target('POST', pathOf(own) + WITH_DELETED, body)).id === own.id;
  } catch (error) {
    if (error instanceof Refusal && [404, 422].includes(error.status)) return false;
    throw error;
  }
}

/** Each version follows those that it refers to. */
function inOrderOfReferences(versions: Versions): SchemaVersion[] {
  const [seen, ordered] = [new Set<SchemaVersion>(), [] as SchemaVersion[]];
  const add = (each: SchemaVersion | undefined): void => {
    if (each === undefined || seen.has(each)) return;
    seen.add(each);
    for (const { subject, version } of each.references)
      add(versions.get(schemaKey(qualified(subject, contextOf(each.subject)), version)));
    ordered.push(each);
  };
  for (const each of versions.values()) add(each);
  return ordered;
}

/** The contexts get their modes back afterwards. One that an interrupted run has left in IMPORT gets the default. */
async function inImportMode(
  target: Ask,
  contexts: readonly string[],
  work: () => Promise<void>,
): Promise<void> {
  const [context, ...others] = contexts;
  if (context === undefined) return await work();
  const path = context === DEFAULT_CONTEXT ? '/mode' : `/mode/${escaped(qualified('', context))}`;
  const before = await target('GET', path).catch(ifMissing);
  await target('PUT', `${path}?force=true`, { mode: 'IMPORT' });
  try {
    await inImportMode(target, others, work);
  } finally {
    await (isFields(before) && before['mode'] !== 'IMPORT'
      ? target('PUT', path, before)
      : target('DELETE', path));
  }
}
