import { ifWellFormed } from '../../../common/schemas/malformed.ts';
import { hasSameAdditions, type SchemaContent } from '../../../common/schemas/topic/schema-content.ts';
import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { configIn } from '../../../common/schemas/topic/store-look-ups.ts';
import type { Candidate } from './compatibility.ts';
import { withInherited, withoutVersion } from './inheritance.ts';
import { pinnedReferences } from './references.ts';
import { orInvalid, parseSchema } from './schema-parsing.ts';
import { modeIn } from './subject-settings.ts';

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

/** A schema as this registry prints it, and its `comparable` text. Another registry may have printed it differently. */
type Forms = readonly [text: string, comparable: string];
const FORMS = new WeakMap<SchemaContent, Forms>();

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
  const inherited = withInherited(content, store.versionOf(subject, 'latest'), configIn(store, subject));
  const pick = (found: readonly StoredVersion[]): StoredVersion | undefined =>
    found.find(each => hasSameAdditions(each, content)) ??
    found.find(each => [each, withoutVersion(each)].some(form => hasSameAdditions(form, inherited)));
  const exact = pick(wanted.filter(each => each.schema === content.schema));
  if (exact !== undefined) return exact;
  // Confluent's registry finds only Avro in another form than the normalised one.
  const [isAvro, normalizes] = [content.schemaType === 'AVRO', isNormalizing(store, request)];
  const equal: StoredVersion[] = [];
  const alike: StoredVersion[] = [];
  for (const stored of wanted.filter(each => each.schemaType === content.schemaType)) {
    await request.pace();
    const [text, comparable] = formsOf(store, stored.subject, stored, isAvro && normalizes);
    if (text === content.schema) equal.push(stored);
    else if ((isAvro || normalizes) && comparable === formsOf(store, subject, content, false)[1]) {
      // Two descriptors that have their maps in different places give their messages different indexes.
      if (isAvro || comparable === text || comparable === content.schema) alike.push(stored);
    }
  }
  return pick(equal) ?? pick(alike);
}

function formsOf(store: SchemaStore, subject: string, content: SchemaContent, normalizes: boolean): Forms {
  if (!normalizes && FORMS.has(content)) return FORMS.get(content)!;
  const forms = ifWellFormed((): Forms => {
    const parsed = parseSchema(store, subject, content, false);
    if (normalizes) return [parsed.normalized(), parsed.text];
    // Equal texts share their memory.
    const shared = (text: string): string => (text === content.schema ? content.schema : text);
    FORMS.set(content, [shared(parsed.text), shared(parsed.comparable?.() ?? parsed.text)]);
    return FORMS.get(content)!;
  });
  return forms ?? [content.schema, content.schema];
}
