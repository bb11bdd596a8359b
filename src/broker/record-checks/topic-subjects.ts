import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { SCHEMA_CONTEXT_KEY } from '../../common/config/keys/topic-keys.ts';
import {
  type RecordNames,
  type SchemaTexts,
  schemaTexts,
} from '../../common/schemas/check/compiled-schemas.ts';
import type { SchemaStore, StoredVersion } from '../../common/schemas/topic/schema-store.ts';
import { aliasedSubject, homeOf } from '../../common/schemas/topic/store-look-ups.ts';
import {
  contextOf,
  DEFAULT_CONTEXT,
  qualified,
  withoutContext,
} from '../../common/schemas/topic/subject-names.ts';
import type { CheckedTopic, Part } from './checked-topic.ts';
import type { Answer, SchemaId } from './inspect-records.ts';

const SUBJECT_CHARACTERS_SHOWN = 300;

/**
 * Decides whether the keys, or the values, of a topic may name a schema.
 *
 * A record does not name its context, and each context counts its own ids. So a subject counts in one context only:
 * the one that the topic names, or else {@link homeOf}. An alias of the subject counts too. So does a soft-deleted
 * version, because consumers can still read its schema.
 */
export async function answerFor(
  store: SchemaStore,
  topic: CheckedTopic,
  part: Part,
  id: SchemaId,
  namesOf: (texts: SchemaTexts) => Promise<RecordNames>,
): Promise<Answer> {
  const { strategy, checksBytes, context: named } = topic[part]!;
  let problem: string | undefined;
  for (const [context, versions] of versionsByContext(store, id)) {
    try {
      let names = [`${topic.name}-${part}`];
      if (strategy !== 'topic') {
        const record = await namesOf(textsOf(store, versions[0]!));
        problem ??= record.problem;
        names = record.names.map(name => (strategy === 'record' ? name : `${topic.name}-${name}`));
      }
      const own = names.map(name => qualified(name, named ?? homeOf(store, name)));
      const subjects = new Set(own.flatMap(subject => [subject, aliasedSubject(store, subject)]));
      const found = versions.find(({ subject }) => subjects.has(subject));
      if (found !== undefined) return { texts: checksBytes ? textsOf(store, found) : undefined };
      if (versions.some(({ subject }) => names.includes(withoutContext(subject))))
        problem =
          `names schema ${id} of the context '${context}', but the topic uses the context '${contextOf(own[0]!)}'. ` +
          `The topic's key ${SCHEMA_CONTEXT_KEY} chooses the context`;
      problem ??=
        names.length === 0
          ? `names schema ${id}, which has no record name for a subject`
          : `names schema ${id}, which is not registered under the subject ${own[0]!.slice(0, SUBJECT_CHARACTERS_SHOWN)}`;
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      problem ??= `names schema ${id}, which cannot be used: ${error.message.slice(0, SUBJECT_CHARACTERS_SHOWN)}`;
    }
  }
  return { problem: problem ?? `names schema ${id}, which the registry does not have` };
}

/** The default context first, then the oldest schema. The store may change while the caller waits. */
function versionsByContext(store: SchemaStore, id: SchemaId): [string, readonly StoredVersion[]][] {
  const groups =
    typeof id === 'string'
      ? [...Map.groupBy(store.withGuid(id), ({ subject }) => contextOf(subject))]
      : Array.from(store.highestIds.keys(), context => [context, store.withId(context, id)] as const);
  const found = groups.flatMap(([context, versions]): [string, StoredVersion[]][] =>
    versions.length === 0 ? [] : [[context, [...versions]]],
  );
  const rank = ([context, versions]: (typeof found)[number]): number =>
    context === DEFAULT_CONTEXT ? -2 : versions[0]!.timestampMs;
  return found.sort((a, b) => rank(a) - rank(b));
}

/** Throws `MalformedError` if a reference is missing. */
function textsOf(
  store: SchemaStore,
  { subject, references, schemaType, schema }: StoredVersion,
): SchemaTexts {
  return schemaTexts(schemaType, [...store.sourcesOf(subject, references), { name: 'schema', text: schema }]);
}
