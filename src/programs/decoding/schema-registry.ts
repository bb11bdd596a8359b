import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import type { HttpClient, Runtime, TlsSettings } from '../../common/runtime/runtime.ts';
import { type AvroType, parseAvroSchema } from './avro-schema.ts';
import { SCHEMA_BYTES_MAX } from './limits.ts';
import { type ProtoSource, parseProtobufSchemas } from './protobuf-schema.ts';
import type { Schema } from './schema.ts';

const TIMEOUT_MS = 5_000;
const REFERENCES_MAX = 100;
/** The limits of the cache: schemas, and the characters of their texts. */
const CACHED_MAX = 1_000;
const CACHED_CHARACTERS_MAX = 16 * SCHEMA_BYTES_MAX;

export interface RegistrySettings {
  /** Without credentials and without a slash at the end. They are tried in order. */
  readonly urls: readonly string[];
  /** The value of the header `Authorization`. */
  readonly authorization: string | undefined;
  readonly tls: TlsSettings | undefined;
}

/** A schema's number, or its GUID. */
export type SchemaId = number | string;

/** The registry has given no usable answer. A later attempt may succeed. */
export class RegistryAway extends Error {}

/** A schema as the registry returns it. */
interface Entry {
  readonly schema: string;
  readonly schemaType?: unknown;
  readonly references?: unknown;
}

/** Reads schemas from a registry with Confluent's API, and caches them. It never writes. */
export class SchemaRegistry {
  readonly runtime: Runtime;
  private readonly http: HttpClient;
  private readonly settings: RegistrySettings;
  private readonly cache = new Map<SchemaId, { readonly schema: Schema; readonly characters: number }>();
  private cachedCharacters = 0;
  /** The index of the URL that answered last. */
  private preferred = 0;

  constructor(runtime: Runtime, http: HttpClient, settings: RegistrySettings) {
    this.runtime = runtime;
    this.http = http;
    this.settings = settings;
  }

  cached(id: SchemaId): Schema | undefined {
    return this.cache.get(id)?.schema;
  }

  /** Rejects with {@link RegistryAway}, or with `MalformedError` if the schema is missing or unusable. */
  async load(id: SchemaId): Promise<Schema> {
    const entry = await this.get(`/schemas/${typeof id === 'number' ? 'ids' : 'guids'}/${id}`, 'it');
    const { schemaType = 'AVRO' } = entry;
    if (schemaType === 'JSON') return this.keep(id, { format: 'json' }, []);
    const sources: ProtoSource[] = [];
    await this.addReferences(entry, sources, new Set());
    sources.push({ name: 'the schema', text: entry.schema });
    if (schemaType === 'PROTOBUF') {
      return this.keep(id, { format: 'protobuf', messages: parseProtobufSchemas(sources).at(-1)! }, sources);
    }
    if (schemaType !== 'AVRO') throw new MalformedError('its type is not AVRO, PROTOBUF or JSON');
    const named = new Map<string, AvroType>();
    const types = sources.map(({ text }) => parseAvroSchema(text, named));
    return this.keep(id, { format: 'avro', type: types.at(-1)! }, sources);
  }

  private keep(id: SchemaId, schema: Schema, sources: readonly ProtoSource[]): Schema {
    if (this.cache.has(id)) return schema;
    const characters = charactersOf(sources);
    this.cachedCharacters += characters;
    for (const [oldest, entry] of this.cache) {
      if (this.cache.size < CACHED_MAX && this.cachedCharacters <= CACHED_CHARACTERS_MAX) break;
      this.cache.delete(oldest);
      this.cachedCharacters -= entry.characters;
    }
    this.cache.set(id, { schema, characters });
    return schema;
  }

  /** Adds the schemas that `entry` needs to `sources`, each after the schemas that it needs itself. */
  private async addReferences(entry: Entry, sources: ProtoSource[], seen: Set<string>): Promise<void> {
    for (const reference of Array.isArray(entry.references) ? entry.references : []) {
      const { name, subject, version } = reference ?? {};
      if (typeof name !== 'string' || typeof subject !== 'string' || !Number.isInteger(version)) {
        throw new MalformedError('a reference lacks its name, subject or version');
      }
      if (seen.has(name)) continue;
      seen.add(name);
      if (seen.size > REFERENCES_MAX || charactersOf(sources) > 2 * SCHEMA_BYTES_MAX) {
        throw new MalformedError(`its references pass the limit of ${REFERENCES_MAX} schemas or 2 MiB`);
      }
      // The round trip through bytes replaces lone surrogates, which a URL cannot hold.
      const escaped = encodeURIComponent(Buffer.from(subject).toString());
      const path = `/subjects/${escaped}/versions/${version === -1 ? 'latest' : version}?deleted=true`;
      const referred = await this.get(path, `its reference ${name}`);
      await this.addReferences(referred, sources, seen);
      sources.push({ name, text: referred.schema });
    }
  }

  private async get(path: string, what: string): Promise<Entry> {
    const { urls, authorization, tls } = this.settings;
    const headers = { accept: 'application/json', ...(authorization === undefined ? {} : { authorization }) };
    const first = this.preferred;
    let failure = '';
    for (let attempt = 0; attempt < urls.length; attempt++) {
      const index = (first + attempt) % urls.length;
      const request = {
        method: 'GET',
        headers,
        timeoutMs: TIMEOUT_MS,
        maxBytes: SCHEMA_BYTES_MAX,
        tls,
      } as const;
      const answer = await this.http
        .ask({ ...request, url: urls[index] + path })
        .catch((error: Error) => error);
      if (answer instanceof Error) {
        failure = `${urls[index]} gave no answer: ${answer.message}`;
        continue;
      }
      if (answer.status === 404) throw new MalformedError(`the schema registry does not have ${what}`);
      const entry = answer.status === 200 ? entryOf(answer.body) : undefined;
      if (entry !== undefined) {
        this.preferred = index;
        return entry;
      }
      const advice = [401, 403].includes(answer.status) ? '; check basic.auth.user.info' : '';
      failure = `${urls[index]} answered with status ${answer.status} and no schema${advice}`;
    }
    throw new RegistryAway(`the schema registry at ${failure}`);
  }
}

function charactersOf(sources: readonly ProtoSource[]): number {
  return sources.reduce((sum, { text }) => sum + text.length, 0);
}

function entryOf(body: Buffer): Entry | undefined {
  try {
    const entry = JSON.parse(body.toString());
    return typeof entry.schema === 'string' ? entry : undefined;
  } catch {
    return undefined;
  }
}
