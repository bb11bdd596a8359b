import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { ExpiringMap } from '../../common/runtime/expiring-map.ts';
import type { Schema } from './schema.ts';
import { RegistryAway, type SchemaId, schemaKey, type SchemaReader } from './schema-reader.ts';

/** How long a failure is remembered, so that not every record asks the registry again. */
const FAILURE_MS = 30_000;
const FAILURES_MAX = 10_000;

/** Thrown by decoders, which are synchronous, when they need a schema. Wait for `loaded`, and decode again. */
export class SchemaPending {
  readonly loaded: Promise<void>;

  constructor(loaded: Promise<void>) {
    this.loaded = loaded;
  }
}

/** The view of one reader on a registry. Failures are remembered here, so that a new search asks again at once. */
export class SchemaLookup {
  private readonly registry: SchemaReader;
  /** By the key of a schema. The key '' has a failure of the whole registry. */
  private readonly failures: ExpiringMap<Error>;

  constructor(registry: SchemaReader) {
    this.registry = registry;
    this.failures = new ExpiringMap(registry.runtime.clock, FAILURES_MAX);
  }

  /** Whether the schema is known without asking the registry. */
  has(id: SchemaId, subject: string): boolean {
    return this.registry.cached(id, subject) !== undefined;
  }

  /** Throws {@link SchemaPending}, `RegistryAway` or `MalformedError`. */
  schema(id: SchemaId, subject: string): Schema {
    const schema = this.registry.cached(id, subject);
    if (schema !== undefined) return schema;
    const failure = this.failures.get(schemaKey(id, subject)) ?? this.failures.get('');
    throw failure ?? new SchemaPending(this.load(id, subject));
  }

  private async load(id: SchemaId, subject: string): Promise<void> {
    try {
      await this.registry.load(id, subject);
    } catch (error) {
      if (!(error instanceof RegistryAway || error instanceof MalformedError)) throw error;
      this.failures.set(error instanceof RegistryAway ? '' : schemaKey(id, subject), error, FAILURE_MS);
    }
  }
}
