import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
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

interface Failure {
  readonly error: Error;
  readonly untilMs: number;
}

/** The view of one reader on a registry. Failures are remembered here, so that a new search asks again at once. */
export class SchemaLookup {
  private readonly registry: SchemaReader;
  private readonly failures = new Map<string, Failure>();
  private away: Failure | undefined;

  constructor(registry: SchemaReader) {
    this.registry = registry;
  }

  /** Whether the schema is known without asking the registry. */
  has(id: SchemaId, subject: string): boolean {
    return this.registry.cached(id, subject) !== undefined;
  }

  /** Throws {@link SchemaPending}, `RegistryAway` or `MalformedError`. */
  schema(id: SchemaId, subject: string): Schema {
    const schema = this.registry.cached(id, subject);
    if (schema !== undefined) return schema;
    const nowMs = this.registry.runtime.clock.monotonicMs();
    for (const failure of [this.failures.get(schemaKey(id, subject)), this.away]) {
      if (failure !== undefined && nowMs < failure.untilMs) throw failure.error;
    }
    throw new SchemaPending(this.load(id, subject));
  }

  private async load(id: SchemaId, subject: string): Promise<void> {
    try {
      await this.registry.load(id, subject);
    } catch (error) {
      if (!(error instanceof RegistryAway || error instanceof MalformedError)) throw error;
      const failure = { error, untilMs: this.registry.runtime.clock.monotonicMs() + FAILURE_MS };
      if (this.failures.size >= FAILURES_MAX) this.failures.clear();
      if (error instanceof RegistryAway) this.away = failure;
      else this.failures.set(schemaKey(id, subject), failure);
    }
  }
}
