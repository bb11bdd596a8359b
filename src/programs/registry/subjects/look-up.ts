import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { hasSameAdditions, type SchemaContent } from '../../../common/schemas/topic/schema-content.ts';
import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import type { Candidate } from './compatibility.ts';
import { withInherited, withoutVersion } from './inheritance.ts';
import { liveVersions, pinnedReferences } from './references.ts';
import { orInvalid, parseSchema } from './schema-parsing.ts';
import { configIn, modeIn } from './subject-settings.ts';

/** A request with a schema. */
export interface SchemaRequest {
  readonly subject: string;
  readonly content: SchemaContent;
  readonly id: number | undefined;
  /** -1 asks for a new version. */
  readonly version: number | undefined;
  readonly normalizes: boolean;
  /** Called between pieces of long work. */
  pace(): Promise<void>;
}

/** The texts that this registry would store for versions that another one may have printed differently. */
const OWN_TEXTS = new WeakMap<StoredVersion, string>();

/** Parses the schema of a request. Only a new schema must pass all checks. */
export function candidateOf(store: SchemaStore, request: SchemaRequest, isNew: boolean): Candidate {
  const { subject } = request;
  const isStrict = isNew && modeIn(store, subject) !== 'IMPORT';
  const references = pinnedReferences(store, subject, request.content.references, !isStrict);
  return orInvalid('Invalid schema', () => {
    const content = { ...request.content, references };
    const parsed = parseSchema(store, subject, content, isStrict);
    return {
      content: { ...content, schema: isNormalizing(store, request) ? parsed.normalized() : parsed.text },
      parsed,
    };
  });
}

function isNormalizing(store: SchemaStore, { subject, normalizes }: SchemaRequest): boolean {
  return normalizes || configIn(store, subject).normalize === true;
}

/** The newest of `versions` that has the schema: as it was sent, or else with what a registration would add to it. */
export async function findAmong(
  store: SchemaStore,
  request: SchemaRequest,
  content: SchemaContent,
  versions: readonly StoredVersion[],
): Promise<StoredVersion | undefined> {
  const { subject, id, version } = request;
  const wanted = versions
    .filter(each => (id ?? each.id) === each.id && (version ?? each.version) === each.version)
    .reverse();
  const inherited = withInherited(content, liveVersions(store, subject).at(-1), configIn(store, subject));
  const pick = (found: readonly StoredVersion[]): StoredVersion | undefined =>
    found.find(each => hasSameAdditions(each, content)) ??
    found.find(each => [each, withoutVersion(each)].some(form => hasSameAdditions(form, inherited)));
  const exact = pick(wanted.filter(each => each.schema === content.schema));
  if (exact !== undefined) return exact;
  // Confluent's registry finds only Avro in another form than the normalised one.
  const normalizes = content.schemaType === 'AVRO' && isNormalizing(store, request);
  const equal: StoredVersion[] = [];
  for (const stored of wanted.filter(each => each.schemaType === content.schemaType)) {
    await request.pace();
    if (ownTextOf(store, stored, normalizes) === content.schema) equal.push(stored);
  }
  return pick(equal);
}

function ownTextOf(store: SchemaStore, stored: StoredVersion, normalizes: boolean): string {
  try {
    if (normalizes) return parseSchema(store, stored.subject, stored, false).normalized();
    const text = OWN_TEXTS.get(stored) ?? parseSchema(store, stored.subject, stored, false).text;
    // Equal texts share their memory.
    OWN_TEXTS.set(stored, text === stored.schema ? stored.schema : text);
    return text;
  } catch (error) {
    if (error instanceof MalformedError) return stored.schema;
    throw error;
  }
}
