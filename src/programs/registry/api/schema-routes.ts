import { compareText } from '../../../common/base/collections/lists.ts';
import type { StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { aliasedSubject, versionsWithId } from '../../../common/schemas/topic/store-look-ups.ts';
import { contextOf, qualified } from '../../../common/schemas/topic/subject-names.ts';
import { Codes, RegistryError } from '../registry-error.ts';
import { PARSERS } from '../subjects/schema-parsing.ts';
import { schemaAnswer, versionAnswer } from './answers.ts';
import { type Call, PlainAnswer, type Route } from './call.ts';
import { subjectsWithPrefix } from './subject-routes.ts';

/** The routes below `/schemas`. */
export const SCHEMA_ROUTES: readonly Route[] = [
  { method: 'GET', path: 'schemas/types', needs: 'own', answer: () => [...PARSERS.keys()] },
  {
    method: 'GET',
    path: 'schemas',
    needs: 'newest',
    async answer(call) {
      const subjects = await subjectsWithPrefix(call, '');
      const versions = subjects.flatMap(subject =>
        call.store.versionsOf(subject, call.flag('deleted')).slice(call.flag('latestOnly') ? -1 : 0),
      );
      return call.page(versions).map(each => versionAnswer(call, each, ''));
    },
  },
  {
    method: 'GET',
    path: 'schemas/ids/:id',
    needs: 'any',
    async answer(call) {
      const stored = best(await withId(call));
      const maxId = call.flag('fetchMaxId')
        ? call.store.highestIds.get(contextOf(stored.subject))
        : undefined;
      return { ...versionAnswer(call, stored), id: undefined, maxId };
    },
  },
  {
    method: 'GET',
    path: 'schemas/ids/:id/schema',
    needs: 'any',
    answer: async call => new PlainAnswer(200, schemaAnswer(call, best(await withId(call))).schema),
  },
  {
    method: 'GET',
    path: 'schemas/ids/:id/subjects',
    needs: 'newest',
    answer: async call => call.page([...new Set((await usesOfId(call)).map(({ subject }) => subject))]),
  },
  {
    method: 'GET',
    path: 'schemas/ids/:id/versions',
    needs: 'newest',
    answer: async call =>
      call.page((await usesOfId(call)).map(({ subject, version }) => ({ subject, version }))),
  },
  {
    method: 'GET',
    path: 'schemas/guids/:guid',
    needs: 'any',
    async answer(call) {
      const stored = best(await withGuid(call));
      return { ...schemaAnswer(call, stored), ts: stored.timestampMs, deleted: stored.deleted };
    },
  },
  {
    method: 'GET',
    path: 'schemas/guids/:guid/ids',
    needs: 'newest',
    async answer(call) {
      const ids = (await withGuid(call)).map(({ subject, id }) => ({ context: contextOf(subject), id }));
      return [...new Map(ids.map(each => [`${each.context} ${each.id}`, each])).values()];
    },
  },
];

function askedSubject({ query, context, store }: Call): string {
  return aliasedSubject(store, qualified(query.get('subject') ?? '', context));
}

/** The readable versions with the id of the path. */
async function withId(call: Call): Promise<readonly StoredVersion[]> {
  const id = Number(call.parts.get('id'));
  if (!/^-?\d+$/.test(call.parts.get('id')!))
    throw new RegistryError(Codes.NO_PATH, 'The id of a schema is a number.');
  return await readable(call, versionsWithId(call.store, id, askedSubject(call)), id);
}

function withGuid(call: Call): Promise<readonly StoredVersion[]> {
  const guid = call.parts.get('guid')!;
  return readable(call, call.store.withGuid(guid.toLowerCase()), guid);
}

async function readable(
  call: Call,
  versions: readonly StoredVersion[],
  id: string | number,
): Promise<readonly StoredVersion[]> {
  if (versions.length === 0) throw new RegistryError(Codes.NO_SCHEMA, `Schema ${id} not found.`);
  const allowed = await call.rights.readable(call.store, versions);
  if (allowed.length > 0) return allowed;
  throw new RegistryError(
    Codes.DENIED,
    `Your login lacks the permission. It needs an ACL for Describe on a topic that has the schema ${id}.`,
  );
}

/** The version by which an answer names a schema. */
function best(versions: readonly StoredVersion[]): StoredVersion {
  return versions.find(({ deleted }) => !deleted) ?? versions[0]!;
}

async function usesOfId(call: Call): Promise<StoredVersion[]> {
  const versions = (await withId(call)).filter(({ deleted }) => call.wants(deleted));
  return versions.sort((a, b) => compareText(a.subject, b.subject) || a.version - b.version);
}
