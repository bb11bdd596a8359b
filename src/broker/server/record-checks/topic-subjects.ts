import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { groupBy } from '../../../common/base/collections/lists.ts';
import {
  type RecordNames,
  type SchemaTexts,
  schemaTexts,
} from '../../../common/schemas/check/compiled-schemas.ts';
import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { contextOf, DEFAULT_CONTEXT, qualified } from '../../../common/schemas/topic/subject-names.ts';
import type { CheckedTopic, Part } from './checked-topic.ts';
import type { Answer, SchemaId } from './inspect-records.ts';

const SUBJECT_CHARACTERS_SHOWN = 300;

/**
 * Decides whether the keys, or the values, of a topic may name a schema.
 *
 * A record does not name its context, and each context counts its own ids. So the id stands for the schema of the first
 * context in which it belongs to the topic's subject, and the default context comes first. An alias of the subject
 * counts too. So does a soft-deleted version, because consumers can still read its schema.
 */
export async function answerFor(
  store: SchemaStore,
  topic: CheckedTopic,
  part: Part,
  id: SchemaId,
  namesOf: (texts: SchemaTexts) => Promise<RecordNames>,
): Promise<Answer> {
  const { strategy, checksBytes } = topic[part]!;
  let problem: string | undefined;
  for (const [context, versions] of versionsByContext(store, id)) {
    try {
      let names = [`${topic.name}-${part}`];
      if (strategy !== 'topic') {
        const record = await namesOf(textsOf(store, versions[0]!));
        problem ??= record.problem;
        names = record.names.map(name => (strategy === 'record' ? name : `${topic.name}-${name}`));
      }
      const subjects = new Set(names.flatMap(name => subjectsFor(store, name, context)));
      const found = versions.find(({ subject }) => subjects.has(subject));
      if (found !== undefined) return { texts: checksBytes ? textsOf(store, found) : undefined };
      problem ??=
        names.length === 0
          ? `names schema ${id}, which has no record name for a subject`
          : `names schema ${id}, which is not registered under the subject ${names[0]!.slice(0, SUBJECT_CHARACTERS_SHOWN)}`;
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      problem ??= `names schema ${id}, which cannot be used: ${error.message.slice(0, SUBJECT_CHARACTERS_SHOWN)}`;
    }
  }
  return { problem: problem ?? `names schema ${id}, which the registry does not have` };
}

/** The default context first, and none without a version. The store may change while the caller waits. */
function versionsByContext(store: SchemaStore, id: SchemaId): [string, readonly StoredVersion[]][] {
  const groups =
    typeof id === 'string'
      ? [...groupBy(store.withGuid(id), ({ subject }) => contextOf(subject))]
      : Array.from(store.highestIds.keys(), context => [context, store.withId(context, id)] as const);
  const found = groups.flatMap(([context, versions]): [string, StoredVersion[]][] =>
    versions.length === 0 ? [] : [[context, [...versions]]],
  );
  // The name of the default context sorts before all others.
  return found.sort(([a], [b]) => (a < b ? -1 : 1));
}

/** The stored subjects for which `name` can stand in `context`. */
function subjectsFor(store: SchemaStore, name: string, context: string): string[] {
  const aliases = [context, DEFAULT_CONTEXT].flatMap(from => {
    const alias = store.configs.get(qualified(name, from))?.['alias'];
    return typeof alias === 'string' && alias !== '' ? [qualified(alias, from)] : [];
  });
  return [qualified(name, context), ...aliases];
}

/** Throws `MalformedError` if a reference is missing. */
function textsOf(
  store: SchemaStore,
  { subject, references, schemaType, schema }: StoredVersion,
): SchemaTexts {
  return schemaTexts(schemaType, [...store.sourcesOf(subject, references), { name: 'schema', text: schema }]);
}
