import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { checkReferences, SCHEMA_BYTES_MAX } from '../../common/schemas/limits.ts';
import { parseProtobufSchemas } from '../../common/schemas/protobuf-schema.ts';
import { charactersOf, type SchemaSource } from '../../common/schemas/schema-source.ts';
import { referencesOf } from '../../common/schemas/topic/schema-content.ts';
import type { Schema } from './schema.ts';
import { parseAvroSchemas } from '../../common/schemas/avro-parser.ts';

/** The start of a subject that names its context, as `:.dev:orders-value`. */
const CONTEXT = /^:\.[^:]*:/;
/** The limits of the cache: schemas, and the characters of their texts. */
const CACHED_MAX = 1_000;
const CACHED_CHARACTERS_MAX = 16 * SCHEMA_BYTES_MAX;

/** A schema's number, or its GUID. */
export type SchemaId = number | string;

/** Tells schemas apart. A number counts only in the context of its subject; a GUID counts everywhere. */
export function schemaKey(id: SchemaId, subject: string): string {
  return typeof id === 'number' ? `${id} ${subject}` : id;
}

/** The registry has given no usable answer. A later attempt may succeed. */
export class RegistryAway extends Error {}

/** The latest version of a subject. */
export interface LatestSchema {
  readonly id: number;
  readonly schema: Schema;
  /** The texts of its references, and last its own. */
  readonly sources: readonly SchemaSource[];
  /** It has rules that a writer must apply. */
  readonly hasRules: boolean;
}

/** A schema as the registry returns it. */
export interface Entry {
  readonly id?: unknown;
  readonly ruleSet?: { readonly domainRules?: unknown; readonly encodingRules?: unknown } | null | undefined;
  readonly schema: string;
  readonly subject?: unknown;
  readonly schemaType?: unknown;
  readonly references?: unknown;
}

/** Parses the schemas of a registry with their references, and caches them. A subclass fetches their texts. */
export abstract class SchemaReader {
  readonly runtime: Runtime;
  private readonly cache = new Map<string, { readonly schema: Schema; readonly characters: number }>();
  private cachedCharacters = 0;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  /** Resolves to `undefined` if the registry lacks the schema, as does {@link entryOf}. */
  protected abstract entryWithId(id: SchemaId, subject: string): Promise<Entry | undefined>;

  protected abstract entryOf(
    subject: string,
    version: number | 'latest',
    takesDeleted: boolean,
  ): Promise<Entry | undefined>;

  cached(id: SchemaId, subject: string): Schema | undefined {
    return this.cache.get(schemaKey(id, subject))?.schema;
  }

  /**
   * Each context of a registry counts its own ids. `subject` is that of the topic, by which the registry finds the
   * context. Rejects with {@link RegistryAway}, or with `MalformedError` if the schema is missing or unusable.
   */
  async load(id: SchemaId, subject: string): Promise<void> {
    const entry = await this.entryWithId(id, subject);
    if (entry === undefined) throw new MalformedError('the schema registry does not have it');
    const sources = entry.schemaType === 'JSON' ? [] : await this.sourcesOf(entry, subject);
    this.keep(schemaKey(id, subject), schemaOf(entry, sources), sources);
  }

  /** Always asks the registry. Resolves to `undefined` if there is no such subject. Rejects as {@link load} does. */
  async latest(subject: string): Promise<LatestSchema | undefined> {
    const entry = await this.entryOf(subject, 'latest', false);
    if (entry === undefined) return undefined;
    const { id, ruleSet } = entry;
    if (typeof id !== 'number' || id !== (id | 0) || id < 1) throw new MalformedError('it has no id');
    const sources = await this.sourcesOf(entry, subject);
    const hasRules = [ruleSet?.domainRules, ruleSet?.encodingRules].some(
      rules => Array.isArray(rules) && rules.length > 0,
    );
    return { id, schema: schemaOf(entry, sources), sources, hasRules };
  }

  /** The texts of a schema's references, and last its own. */
  async sourcesOf(entry: Entry, subject: string): Promise<SchemaSource[]> {
    const sources: SchemaSource[] = [];
    await this.addReferences(entry, subject, sources, new Set());
    return [...sources, { name: 'the schema', text: entry.schema }];
  }

  private keep(key: string, schema: Schema, sources: readonly SchemaSource[]): void {
    if (this.cache.has(key)) return;
    const characters = charactersOf(sources);
    this.cachedCharacters += characters;
    for (const [oldest, entry] of this.cache) {
      if (this.cache.size < CACHED_MAX && this.cachedCharacters <= CACHED_CHARACTERS_MAX) break;
      this.cache.delete(oldest);
      this.cachedCharacters -= entry.characters;
    }
    this.cache.set(key, { schema, characters });
  }

  /**
   * Adds the schemas that `entry` needs to `sources`, each after the schemas that it needs itself. `asked` is the
   * subject by which `entry` was found. A reference without a context is in the context of `entry`.
   */
  private async addReferences(
    entry: Entry,
    asked: string,
    sources: SchemaSource[],
    seen: Set<string>,
  ): Promise<void> {
    const context = CONTEXT.exec(typeof entry.subject === 'string' ? entry.subject : asked)?.[0] ?? '';
    const references = referencesOf(entry.references ?? []);
    if (references === undefined) throw new MalformedError('a reference lacks its name, subject or version');
    for (const { name, subject, version } of references) {
      if (seen.has(name)) continue;
      checkReferences(seen.add(name).size, charactersOf(sources));
      const qualified = CONTEXT.test(subject) ? subject : context + subject;
      const referred = await this.entryOf(qualified, version === -1 ? 'latest' : version, true);
      if (referred === undefined)
        throw new MalformedError(`the schema registry does not have its reference ${name}`);
      await this.addReferences(referred, qualified, sources, seen);
      sources.push({ name, text: referred.schema });
    }
  }
}

function schemaOf(entry: Entry, sources: readonly SchemaSource[]): Schema {
  const { schemaType = 'AVRO' } = entry;
  const subject = typeof entry.subject === 'string' ? entry.subject : undefined;
  if (schemaType === 'JSON') return { subject, format: 'json' };
  if (schemaType === 'PROTOBUF')
    return { subject, format: 'protobuf', messages: parseProtobufSchemas(sources).at(-1)! };
  if (schemaType !== 'AVRO') throw new MalformedError('its type is not AVRO, PROTOBUF or JSON');
  return { subject, format: 'avro', type: parseAvroSchemas(sources) };
}
