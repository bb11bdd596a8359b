import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { orMalformed } from '../../../common/schemas/malformed.ts';
import type { SchemaContent } from '../../../common/schemas/topic/schema-content.ts';
import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { parseAvro } from '../formats/avro/avro-format.ts';
import { parseJsonSchema } from '../formats/json/json-format.ts';
import { parseProtobuf } from '../formats/protobuf/protobuf-format.ts';
import type { ParsedSchema, SchemaParser } from '../formats/schema-format.ts';
import { Codes, RegistryError } from '../registry-error.ts';

export const PARSERS: ReadonlyMap<string, SchemaParser> = new Map([
  ['AVRO', parseAvro],
  ['JSON', parseJsonSchema],
  ['PROTOBUF', parseProtobuf],
]);

/** The longest time for which one request may parse and compare the versions of a subject. */
export const WORK_MS = 10_000;

/** Throws `MalformedError`. */
export function parseSchema(
  store: SchemaStore,
  subject: string,
  content: SchemaContent,
  isNew: boolean,
): ParsedSchema {
  const parser = PARSERS.get(content.schemaType);
  if (parser === undefined) throw new MalformedError('its schemaType must be AVRO, JSON or PROTOBUF');
  return parser(content.schema, { references: store.sourcesOf(subject, content.references), isNew });
}

/** Runs `work`, and turns its `MalformedError` into an answer. `what` names the schema. */
export function orInvalid<Result>(what: string, work: () => Result): Result {
  const result = orMalformed(work);
  if (!(result instanceof MalformedError)) return result;
  throw new RegistryError(Codes.INVALID_SCHEMA, `${what}: ${result.message}.`);
}

/** The text of a stored version for a request's `format`. */
export function formattedText(store: SchemaStore, stored: StoredVersion, format: string | undefined): string {
  if (format === undefined || format === '') return stored.schema;
  return orInvalid(`The stored schema ${stored.id} cannot be read`, () => {
    const parsed = parseSchema(store, stored.subject, stored, false);
    const text = parsed.formatted(format);
    return text === parsed.text ? stored.schema : text;
  });
}

/** Returns the step between two pieces of a request's work. It lets other requests run, and ends work that is too long. */
export function pacer({ clock, turns }: Runtime): () => Promise<void> {
  const untilMs = clock.monotonicMs() + WORK_MS;
  return async () => {
    await turns.answers.pause();
    if (clock.monotonicMs() < untilMs) return;
    throw new RegistryError(
      Codes.INVALID_SCHEMA,
      `The comparison with the subject's versions takes more than ${WORK_MS / 1000} s. Delete old versions, or use a level that is not transitive.`,
    );
  };
}
