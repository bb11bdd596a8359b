import { guidOf, isSameSchema, type SchemaContent } from '../../../common/schemas/topic/schema-content.ts';
import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { configIn, homeRecords } from '../../../common/schemas/topic/store-look-ups.ts';
import { contextOf, DEFAULT_CONTEXT } from '../../../common/schemas/topic/subject-names.ts';
import { contextRecord, schemaRecord } from '../../../common/schemas/topic/topic-records.ts';
import { Codes, RegistryError } from '../registry-error.ts';
import { ID_MAX, type Plan } from '../topic/schemas-topic.ts';
import { problemsOf } from './compatibility.ts';
import { withInherited, withVersion } from './inheritance.ts';
import { candidateOf, findAmong, type SchemaRequest } from './look-up.ts';
import { checkUnreferenced, tombstonesOf } from './references.ts';
import { checkWritable, modeIn } from './subject-settings.ts';

/** The longest record of a schema. With its id mark it fits the default of `max.message.bytes`. */
export const RECORD_BYTES_MAX = 1_000_000;
/** Each id mark lists all contexts, also deleted ones. */
const CONTEXTS_MAX = 1_000;

/** The version that has the schema of a request already. */
export async function registered(
  store: SchemaStore,
  request: SchemaRequest,
): Promise<StoredVersion | undefined> {
  const live = store.versionsOf(request.subject, false);
  if (live.length === 0 || isTooLarge(request.content.schema)) return undefined;
  const found = await findAmong(store, request, candidateOf(store, request, false).content, live);
  return found && checkedId(store, found);
}

export async function planRegistration(
  store: SchemaStore,
  request: SchemaRequest,
): Promise<Plan<StoredVersion>> {
  const { subject } = request;
  const existing = await registered(store, request);
  if (existing !== undefined) return { records: [], answer: () => existing };
  checkWritable(store, subject);
  const context = contextOf(subject);
  if (!store.highestIds.has(context) && store.highestIds.size >= CONTEXTS_MAX)
    throw new RegistryError(
      Codes.INVALID_SUBJECT,
      `The registry has had ${CONTEXTS_MAX} contexts, which is its limit.`,
    );
  if (isTooLarge(request.content.schema)) return planTooLarge(store, context);
  const isImport = modeIn(store, subject) === 'IMPORT';
  const { content, id, version } = isImport ? imported(store, request) : await following(store, request);
  const record = schemaRecord({ ...content, subject, id, version, deleted: false });
  if (isTooLarge(record.value!)) return planTooLarge(store, context);
  const earlier = store
    .versionsOf(subject)
    .filter(
      each =>
        each.deleted && each.id === id && each.version < version && store.referrersOf(each).length === 0,
    );
  const isNewContext = context !== DEFAULT_CONTEXT && !store.contexts.has(context);
  return {
    records: [
      ...(isNewContext ? [contextRecord(context)] : []),
      ...homeRecords(store, subject),
      record,
      ...tombstonesOf(store, earlier),
    ],
    usedId: [context, id],
    addsState: true,
    answer(after) {
      const stored = after.versionOf(subject, version);
      if (stored?.id === id) return checkedId(after, stored);
      throw new RegistryError(
        Codes.STORE_FAILED,
        'Another writer has changed this version at the same time. Try again.',
      );
    },
  };
}

interface NewVersion {
  readonly content: SchemaContent;
  readonly id: number;
  readonly version: number;
}

async function following(store: SchemaStore, request: SchemaRequest): Promise<NewVersion> {
  const { subject } = request;
  if (request.id !== undefined)
    throw new RegistryError(
      Codes.NOT_PERMITTED,
      `A schema can bring its own id only in the mode IMPORT, which '${subject}' is not in.`,
    );
  const { content: sent, parsed } = candidateOf(store, request, true);
  const version = nextVersion(store, subject);
  if (request.version !== undefined && request.version !== -1 && request.version !== version)
    throw new RegistryError(
      Codes.INVALID_SCHEMA,
      `The next version of '${subject}' is ${version}, not ${request.version}.`,
    );
  const [live, config] = [store.versionsOf(subject, false), configIn(store, subject)];
  const inherited = withInherited(sent, live.at(-1), config);
  const content = request.version === undefined ? inherited : withVersion(inherited, version);
  const problems = await problemsOf(store, { content, parsed }, live, config, request.pace);
  if (problems.length > 0) {
    const start = `The schema is incompatible with the subject '${subject}', whose level is ${config.compatibilityLevel}.`;
    throw new RegistryError(Codes.INCOMPATIBLE, [start, ...problems].join(' '));
  }
  const context = contextOf(subject);
  const known = store
    .withGuid(guidOf(content))
    .findLast(
      each => contextOf(each.subject) === context && isSameSchema(each, content) && ownsId(store, each),
    );
  return { content, id: known?.id ?? nextId(store, context), version };
}

function imported(store: SchemaStore, request: SchemaRequest): NewVersion {
  const { subject, id } = request;
  if (id === undefined)
    throw new RegistryError(
      Codes.NOT_PERMITTED,
      `The subject '${subject}' is in the mode IMPORT, in which a schema needs an id.`,
    );
  const { content } = candidateOf(store, request, true);
  const [owner] = store.withId(contextOf(subject), id);
  if (owner !== undefined && !isSameSchema(owner, content))
    throw new RegistryError(Codes.NOT_PERMITTED, `The id ${id} belongs to another schema.`);
  const version =
    request.version === undefined || request.version === -1 ? nextVersion(store, subject) : request.version;
  const replaced = store.versionOf(subject, version);
  if (replaced !== undefined && replaced.id !== id) checkUnreferenced(store, [replaced], true);
  return { content, id, version };
}

function nextVersion(store: SchemaStore, subject: string): number {
  const version = (store.versionsOf(subject).at(-1)?.version ?? 0) + 1;
  if (version <= ID_MAX) return version;
  throw new RegistryError(
    Codes.INVALID_VERSION,
    `The subject '${subject}' has the highest possible version. Use another subject.`,
  );
}

function nextId(store: SchemaStore, context: string): number {
  const id = Math.max(store.firstId, (store.highestIds.get(context) ?? 0) + 1);
  if (id <= ID_MAX) return id;
  throw new RegistryError(
    Codes.NOT_PERMITTED,
    `The context '${context}' has given the highest possible id. Use another context.`,
  );
}

function ownsId(store: SchemaStore, stored: StoredVersion): boolean {
  return store.withId(contextOf(stored.subject), stored.id).includes(stored);
}

/** A producer must not get an id by which consumers would find another schema. */
export function checkedId(store: SchemaStore, stored: StoredVersion): StoredVersion {
  if (ownsId(store, stored)) return stored;
  throw new RegistryError(
    Codes.STORE_FAILED,
    `Another registry has given the id ${stored.id} to two schemas, and it stands for the other one. ` +
      `Delete version ${stored.version} of '${stored.subject}', and register the schema again.`,
  );
}

function isTooLarge(text: string): boolean {
  return Buffer.byteLength(text) > RECORD_BYTES_MAX;
}

/** The refusal uses up an id, as that of Confluent's registry does. */
function planTooLarge(store: SchemaStore, context: string): Plan<never> {
  return {
    records: [],
    usedId: [context, nextId(store, context)],
    answer() {
      const advice = 'Move parts of it into schemas of their own, and refer to them.';
      throw new RegistryError(
        Codes.TOO_LARGE,
        `The schema needs more than ${RECORD_BYTES_MAX} bytes. ${advice}`,
      );
    },
  };
}
