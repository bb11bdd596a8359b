import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { configIn, homeOf, namesakes } from '../../../common/schemas/topic/store-look-ups.ts';
import {
  contextOf,
  DEFAULT_CONTEXT,
  qualified,
  withoutContext,
} from '../../../common/schemas/topic/subject-names.ts';
import { Codes, noSubject, noVersion, RegistryError } from '../registry-error.ts';
import { problemsOf } from '../subjects/compatibility.ts';
import { planSubjectDeletion, planVersionDeletion } from '../subjects/deletions.ts';
import { withInherited } from '../subjects/inheritance.ts';
import { candidateOf, findAmong, type SchemaRequest } from '../subjects/look-up.ts';
import { pinnedReferences } from '../subjects/references.ts';
import { checkedId, planRegistration, registered } from '../subjects/registration.ts';
import { pacer } from '../subjects/schema-parsing.ts';
import { schemaAnswer, versionAnswer } from './answers.ts';
import { type Call, PlainAnswer, type Route } from './call.ts';
import { checkName, schemaRequestOf } from './request-fields.ts';

const ANY_CONTEXT = ':*:';
const VERSION = 'subjects/:subject/versions/:version';

/** The routes below `/subjects` and `/compatibility`. */
export const SUBJECT_ROUTES: readonly Route[] = [
  {
    method: 'GET',
    path: 'subjects',
    needs: 'newest',
    async answer(call) {
      const subjects = await subjectsWithPrefix(call, call.context === DEFAULT_CONTEXT ? ANY_CONTEXT : '');
      return call.page(
        subjects.filter(each => call.wants(call.store.versionsOf(each).every(({ deleted }) => deleted))),
      );
    },
  },
  {
    method: 'GET',
    path: 'subjects/:subject/versions',
    needs: 'newest',
    async answer(call) {
      const { subject } = call;
      await call.rights.check('read', subject);
      const all = call.store.versionsOf(subject);
      const versions = all.filter(({ deleted }) => call.wants(deleted));
      if ((call.flag('deletedOnly') ? all : versions).length === 0) throw noSubject(subject);
      return call.page(versions.map(({ version }) => version));
    },
  },
  {
    method: 'GET',
    path: VERSION,
    needs: 'newest',
    answer: async call => versionAnswer(call, await versionOf(call)),
  },
  {
    method: 'GET',
    path: `${VERSION}/schema`,
    needs: 'newest',
    answer: async call => new PlainAnswer(200, schemaAnswer(call, await versionOf(call)).schema),
  },
  {
    method: 'GET',
    path: `${VERSION}/referencedby`,
    needs: 'newest',
    async answer(call) {
      const referrers = call.store.referrersOf(await versionOf(call)).filter(({ deleted }) => !deleted);
      return call.page([...new Set(referrers.map(({ id }) => id))].sort((a, b) => a - b));
    },
  },
  {
    method: 'GET',
    path: 'subjects/:subject/metadata',
    needs: 'newest',
    async answer(call) {
      const { subject, query } = call;
      await call.rights.check('read', subject);
      const values = query.getAll('value');
      const found = visibleVersions(call, subject).findLast(({ metadata }) =>
        query
          .getAll('key')
          .every((key, slot) => slot < values.length && metadata?.properties?.[key] === values[slot]),
      );
      if (found === undefined)
        throw new RegistryError(Codes.NO_SCHEMA, `No version of '${subject}' has this metadata.`);
      return versionAnswer(call, found);
    },
  },
  { method: 'POST', path: 'subjects/:subject', needs: 'newest', answer: lookUp },
  { method: 'POST', path: 'subjects/:subject/versions', needs: 'newest', answer: register },
  {
    method: 'DELETE',
    path: 'subjects/:subject',
    needs: 'own',
    async answer(call) {
      await call.rights.check('delete', call.scope);
      return await call.topic.change(store => planSubjectDeletion(store, call.scope, call.flag('permanent')));
    },
  },
  {
    method: 'DELETE',
    path: VERSION,
    needs: 'own',
    async answer(call) {
      const { scope, version } = call;
      await call.rights.check('delete', scope);
      return await call.topic.change(store =>
        planVersionDeletion(store, scope, version, call.flag('permanent')),
      );
    },
  },
  { method: 'POST', path: 'compatibility/subjects/:subject/versions', needs: 'own', answer: verdict },
  { method: 'POST', path: `compatibility/${VERSION}`, needs: 'own', answer: verdict },
];

/** The readable subjects that `subjectPrefix` asks for, sorted. */
export async function subjectsWithPrefix(call: Call, fallback: string): Promise<readonly string[]> {
  const prefix = call.query.get('subjectPrefix') ?? fallback;
  const isAnywhere = prefix.startsWith(ANY_CONTEXT);
  const start = isAnywhere ? prefix.slice(ANY_CONTEXT.length) : withoutContext(prefix);
  const context = contextOf(qualified(prefix, call.context));
  const subjects = [...call.store.subjects].filter(
    each => (isAnywhere || contextOf(each) === context) && withoutContext(each).startsWith(start),
  );
  return await call.rights.filter('read', subjects.sort(), each => each);
}

function visibleVersions(call: Call, subject: string): readonly StoredVersion[] {
  return call.store.versionsOf(subject, call.flag('deleted'));
}

async function versionOf(call: Call): Promise<StoredVersion> {
  const { subject, version, rights } = call;
  for (const each of namesakes(call.store, subject)) {
    const found = call.store.versionOf(each, version, call.flag('deleted'));
    if (found === undefined) continue;
    await rights.checkUnlessReadable('read', subject, call.store, [found]);
    return found;
  }
  await rights.check('read', subject);
  throw visibleVersions(call, subject).length === 0 ? noSubject(subject) : noVersion(subject, version);
}

/** A schema can show the contents of its references, so its sender must be allowed to read them. */
async function checkReferences({ store, rights }: Call, { subject, content }: SchemaRequest): Promise<void> {
  for (const reference of pinnedReferences(store, subject, content.references, true)) {
    const referred = store.versionOf(qualified(reference.subject, contextOf(subject)), reference.version)!;
    await rights.checkUnlessReadable('read', referred.subject, store, [referred]);
  }
}

async function lookUp(call: Call): Promise<unknown> {
  const { store, subject, rights } = call;
  const subjects = namesakes(store, subject);
  await rights.checkUnlessReadable(
    'read',
    subject,
    store,
    subjects.flatMap(each => store.versionsOf(each)),
  );
  for (const each of subjects) {
    const versions = visibleVersions(call, each);
    if (versions.length === 0) continue;
    const request = schemaRequestOf(call, each);
    await checkReferences(call, request);
    const found = await findAmong(store, request, candidateOf(store, request, false).content, versions);
    if (found === undefined) continue;
    await rights.checkUnlessReadable('read', subject, store, [found]);
    return {
      subject: each,
      version: found.version,
      id: checkedId(store, found).id,
      ...schemaAnswer(call, found),
    };
  }
  await rights.check('read', subject);
  if (visibleVersions(call, subject).length === 0) throw noSubject(subject);
  throw new RegistryError(Codes.NO_SCHEMA, `Schema not found in subject '${subject}'. Register it first.`);
}

async function register(call: Call): Promise<unknown> {
  const request = schemaRequestOf(call);
  const { store, rights } = call;
  const { subject } = request;
  checkName(subject, false);
  await rights.checkUnlessReadable('register', subject, store, store.versionsOf(subject));
  await checkReferences(call, request);
  // A producer sends its schema at each start. That needs no write, so it also works while the brokers are away.
  const known = await registered(store, request);
  await rights.checkUnlessReadable('register', subject, store, known ? [known] : []);
  const stored =
    known ??
    (await call.topic.change(async newest => {
      await checkWiderEffects(call, newest, request);
      return await planRegistration(newest, { ...request, pace: pacer(call.runtime) });
    }));
  return { id: stored.id, version: stored.version, ...schemaAnswer(call, stored) };
}

/** Checks the permissions for a registration that changes more than its subject. */
async function checkWiderEffects(
  { rights }: Call,
  store: SchemaStore,
  { subject, id }: SchemaRequest,
): Promise<void> {
  const [context, home] = [contextOf(subject), homeOf(store, subject)];
  if (id !== undefined) await rights.check('register', '', 'to choose the id of a schema');
  if (!store.allContexts.includes(context) && !store.configs.has(qualified('', context)))
    await rights.check('register', '', `to create the context '${context}'`);
  if (home !== context)
    await rights.check(
      'configure',
      subject,
      `to move '${subject}' from the context '${home}' to the default context`,
    );
}

async function verdict(call: Call): Promise<unknown> {
  const version = call.parts.has('version') ? call.version : undefined;
  await call.topic.catchUp();
  const { store, subject } = call;
  await call.rights.check('read', subject);
  const request = schemaRequestOf(call);
  const live = store.versionsOf(subject, false);
  const found = version && store.versionOf(subject, version, false);
  if (typeof version === 'number' && found === undefined) throw noVersion(subject, version);
  await checkReferences(call, request);
  const { content, parsed } = candidateOf(store, request, true);
  const config = configIn(store, subject);
  const candidate = { content: withInherited(content, live.at(-1), config), parsed };
  const messages = await problemsOf(store, candidate, found ? [found] : live, config, request.pace);
  return { is_compatible: messages.length === 0, messages: call.flag('verbose') ? messages : undefined };
}
