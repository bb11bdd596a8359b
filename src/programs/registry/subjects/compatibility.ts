import type { SchemaContent } from '../../../common/schemas/topic/schema-content.ts';
import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import type { Config } from '../../../common/schemas/topic/store-look-ups.ts';
import type { ParsedSchema } from '../formats/schema-format.ts';
import { orInvalid, parseSchema } from './schema-parsing.ts';

const PROBLEMS_MAX = 20;

/** A schema that a request has sent, as it would be stored. */
export interface Candidate {
  readonly content: SchemaContent;
  readonly parsed: ParsedSchema;
}

/** Why a schema may not follow `versions`, in sentences. It may if there are none. */
export async function problemsOf(
  store: SchemaStore,
  { content, parsed }: Candidate,
  versions: readonly StoredVersion[],
  { compatibilityLevel, compatibilityGroup: group }: Config,
  pace: () => Promise<void>,
): Promise<string[]> {
  const level = String(compatibilityLevel).toUpperCase();
  if (level === 'NONE') return [];
  const groupOf = ({ metadata }: SchemaContent): unknown =>
    group === undefined ? undefined : metadata?.properties?.[group];
  const ofGroup = versions.filter(each => groupOf(each) === groupOf(content));
  for (const stored of level.endsWith('_TRANSITIVE') ? ofGroup.reverse() : ofGroup.slice(-1)) {
    await pace();
    const old = `version ${stored.version}`;
    if (stored.schemaType !== content.schemaType)
      return [
        `The new schema is ${content.schemaType}, and ${old} is ${stored.schemaType}. Use another subject, or the level NONE.`,
      ];
    const problems = orInvalid(`The schema cannot be compared with ${old}`, () =>
      problemsAt(level, parsed, parseSchema(store, stored.subject, stored, false), old),
    );
    if (problems.length > 0) return problems.slice(0, PROBLEMS_MAX);
  }
  return [];
}

/** Why a new schema may not follow `other`, which is called `old`, at a level that is not NONE. */
export function problemsAt(level: string, parsed: ParsedSchema, other: ParsedSchema, old: string): string[] {
  return [
    ...(level.startsWith('FORWARD') ? [] : sentences(parsed, 'the new schema', other, old)),
    ...(level.startsWith('BACKWARD') ? [] : sentences(other, old, parsed, 'the new schema')),
  ];
}

function sentences(
  reader: ParsedSchema,
  readerName: string,
  writer: ParsedSchema,
  writerName: string,
): string[] {
  return reader
    .breaksWith(writer)
    .map(
      ({ path, problem, remedy }) =>
        `A reader with ${readerName} cannot read a writer with ${writerName}, at ${path}: ${problem}. To be compatible, ${remedy}.`,
    );
}
