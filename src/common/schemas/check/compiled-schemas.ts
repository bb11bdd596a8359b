import { hash } from 'node:crypto';
import { MalformedError } from '../../base/bytes/byte-reader.ts';
import { type AvroType, parseAvroSchema } from '../avro-schema.ts';
import { isObject, parseJsonInput } from '../json-input.ts';
import { JsonSchema } from '../json-schema.ts';
import { parseProtobufSchemas } from '../protobuf-schema.ts';
import type { SchemaSource } from '../schema-source.ts';
import { AvroCheck } from './avro-check.ts';
import type { BytesCheck } from './byte-walk.ts';
import { JsonCheck } from './json-check.ts';
import { allMessages, ProtobufCheck } from './protobuf-check.ts';

/** The text of the schemas that stay compiled. A short schema counts as {@link CHARACTERS_MIN}. */
const CHARACTERS_MAX = 8 * 1024 * 1024;
const CHARACTERS_MIN = 1024;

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
  readonly problem?: string;
}

export interface CompiledSchema extends RecordNames {
  readonly check: BytesCheck;
}

export function schemaTexts(schemaType: string, sources: readonly SchemaSource[]): SchemaTexts {
  const characters = sources.reduce((sum, { text }) => sum + text.length, 0);
  return { schemaType, sources, characters, digest: hash('sha256', JSON.stringify([schemaType, sources])) };
}

/** The most recently used schemas, compiled. */
export class CompiledSchemas {
  private readonly byDigest = new Map<string, { schema: CompiledSchema; characters: number }>();
  private characters = 0;

  /** No bytes fit a schema that cannot be parsed. */
  get(texts: SchemaTexts): CompiledSchema {
    const known = this.byDigest.get(texts.digest);
    const entry = known ?? { schema: compile(texts), characters: Math.max(texts.characters, CHARACTERS_MIN) };
    if (known === undefined) this.characters += entry.characters;
    this.byDigest.delete(texts.digest);
    for (const [digest, { characters }] of this.byDigest) {
      if (this.characters <= CHARACTERS_MAX) break;
      this.byDigest.delete(digest);
      this.characters -= characters;
    }
    this.byDigest.set(texts.digest, entry);
    return entry.schema;
  }
}

function compile({ schemaType, sources }: SchemaTexts): CompiledSchema {
  try {
    if (schemaType === 'AVRO') {
      const named = new Map<string, AvroType>();
      const type = sources.map(({ text }) => parseAvroSchema(text, named)).at(-1)!;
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
    const root = parseJsonInput(sources.at(-1)!.text);
    const title = isObject(root) ? root.get('title') : undefined;
    return { names: typeof title === 'string' ? [title] : [], check: new JsonCheck(new JsonSchema(sources)) };
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    const problem = `has a schema that brokers cannot read: ${error.message.slice(0, 200)}`;
    const fits: BytesCheck['fits'] = walk => {
      walk.fail(problem);
      return false;
    };
    return { names: [], problem, check: { fits } };
  }
}
