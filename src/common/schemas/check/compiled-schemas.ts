import { hash } from 'node:crypto';
import { MalformedError } from '../../base/bytes/byte-reader.ts';
import { parseJsonInput } from '../json-input.ts';
import { JsonSchema } from '../json-schema.ts';
import { orMalformed } from '../malformed.ts';
import { allMessages, parseProtobufSchemas } from '../protobuf-schema.ts';
import { charactersOf, type SchemaSource } from '../schema-source.ts';
import { AvroCheck } from './avro-check.ts';
import type { BytesCheck } from './byte-walk.ts';
import { jsonCheck } from './json-check.ts';
import { ProtobufCheck } from './protobuf-check.ts';
import { parseAvroSchemas } from '../avro-parser.ts';
import { memberOf } from '../json-documents.ts';

/** The text of the schemas that stay compiled. A short schema counts as {@link CHARACTERS_MIN}. */
const CHARACTERS_MAX = 8 * 1024 * 1024;
const CHARACTERS_MIN = 1024;
/** The code for a JSON Schema takes more memory than the types of the other formats. */
const JSON_WEIGHT = 4;
const BYTES_PER_CHARACTER = 16;
/** The memory of the validator of the shortest JSON Schema. */
const JSON_VALIDATOR_BYTES = 32 * 1024;

/** All that is needed to compile a schema, as plain data for a worker. */
export interface SchemaTexts {
  readonly schemaType: string;
  /** The references, and last the schema. */
  readonly sources: readonly SchemaSource[];
  /** The length of all sources. */
  readonly characters: number;
  /** Equal only for equal texts. */
  readonly digest: string;
}

export interface RecordNames {
  /** The names by which a subject may be named after the record. */
  readonly names: readonly string[];
  /** Why the schema cannot be parsed. */
  readonly problem?: string | undefined;
}

export interface CompiledSchema extends RecordNames {
  readonly check: BytesCheck;
  /** Why the check would refuse valid records. */
  readonly uncheckable?: string | undefined;
  /** The characters that it counts as in the cache, if they differ from those of its text. */
  readonly weight?: number;
}

export function schemaTexts(schemaType: string, sources: readonly SchemaSource[]): SchemaTexts {
  const characters = charactersOf(sources);
  return { schemaType, sources, characters, digest: hash('sha256', JSON.stringify([schemaType, sources])) };
}

/** The most recently used schemas, compiled. */
export class CompiledSchemas {
  private readonly byDigest = new Map<string, { schema: CompiledSchema; characters: number }>();

  has({ digest }: SchemaTexts): boolean {
    return this.byDigest.has(digest);
  }

  delete({ digest }: SchemaTexts): void {
    this.byDigest.delete(digest);
  }

  /** No bytes fit a schema that cannot be parsed. A time limit may abort this method anywhere. */
  get(texts: SchemaTexts): CompiledSchema {
    let entry = this.byDigest.get(texts.digest);
    if (entry === undefined) {
      const schema = orUnreadable(() => compile(texts));
      let total = Math.max(schema.weight ?? texts.characters, CHARACTERS_MIN);
      entry = { schema, characters: total };
      for (const [digest, { characters }] of [...this.byDigest].reverse())
        if ((total += characters) > CHARACTERS_MAX) this.byDigest.delete(digest);
    }
    this.delete(texts);
    this.byDigest.set(texts.digest, entry);
    return entry.schema;
  }

  /** It compiles no JSON Schema, so the event loop may call it. */
  namesOf(texts: SchemaTexts): RecordNames {
    const { names, problem } =
      texts.schemaType === 'JSON' ? orUnreadable(() => titleOf(texts)) : this.get(texts);
    return { names, problem };
  }
}

function titleOf({ sources }: SchemaTexts): RecordNames {
  const title = memberOf(parseJsonInput(sources.at(-1)!.text), 'title');
  return { names: typeof title === 'string' ? [title] : [] };
}

function compile(texts: SchemaTexts): CompiledSchema {
  const { schemaType, sources } = texts;
  if (schemaType === 'AVRO') {
    const type = parseAvroSchemas(sources);
    const names = (type.kind === 'union' ? type.branches : [type]).flatMap(each =>
      'name' in each ? [each.name] : [],
    );
    return { names, check: new AvroCheck(type) };
  }
  if (schemaType === 'PROTOBUF') {
    const declared = parseProtobufSchemas(sources).at(-1)!;
    return { names: allMessages(declared).map(({ name }) => name), check: new ProtobufCheck(declared) };
  }
  if (schemaType !== 'JSON') throw new MalformedError(`its format is ${schemaType}`);
  const schema = new JsonSchema(sources);
  const weight =
    texts.characters * JSON_WEIGHT + (JSON_VALIDATOR_BYTES + schema.patternBytes) / BYTES_PER_CHARACTER;
  return { ...titleOf(texts), check: jsonCheck(schema), uncheckable: schema.uncheckable, weight };
}

function orUnreadable<Result>(read: () => Result): Result | CompiledSchema {
  const result = orMalformed(read);
  if (!(result instanceof MalformedError)) return result;
  const uncheckable = result.message.slice(0, 200);
  const problem = `has a schema that brokers cannot read: ${uncheckable}`;
  return { names: [], problem, check: { fits: walk => walk.refuse(problem) }, uncheckable };
}
