import { ByteReader, MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../common/base/bytes/byte-writer.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import { ifWellFormed, orMalformed } from '../../common/schemas/malformed.ts';
import { avroBytes } from './avro-bytes.ts';
import { avroJson } from './avro-json.ts';
import { branchName } from './avro-unions.ts';
import type { AvroType } from '../../common/schemas/avro-schema.ts';
import {
  inputText,
  isObject,
  type JsonInput,
  Misfit,
  parseJsonInput,
} from '../../common/schemas/json-input.ts';
import { JsonSchema, loadJsonLibraries } from '../../common/schemas/json-schema.ts';
import { protobufBytes, withoutTypeName } from './protobuf-bytes.ts';
import { allMessages, type DeclaredMessage } from '../../common/schemas/protobuf-schema.ts';
import { TYPE_MEMBER } from './scalar-json.ts';
import { type LatestSchema, RegistryAway, type SchemaReader } from './schema-reader.ts';
import { createRunWithin } from '../../common/runtime/node/run-within.ts';

/** The longest time for compiling a JSON Schema and checking one value. */
const CHECK_MS = 5_000;

/** The bytes of each text. If one has failed, the message of its error ends the list. */
export type EncodedTexts = (Uint8Array | string)[];

/** Encodes keys or values with one schema of a registry, behind its id, as Confluent's serializers do. */
export class PartEncoder {
  readonly part: 'key' | 'value';
  /** Names the schema, as `orders-value (id 7)`. */
  readonly label: string;
  readonly latest: LatestSchema;
  private jsonSchema: JsonSchema | undefined;
  private runWithin: ReturnType<typeof createRunWithin> | undefined;

  /** Takes the latest schema of `subject`. Resolves to `undefined` if there is none. Rejects with `ToolError`. */
  static async of(
    registry: SchemaReader,
    part: 'key' | 'value',
    subject: string,
  ): Promise<PartEncoder | undefined> {
    try {
      const latest = await registry.latest(subject);
      if (latest?.hasRules) {
        throw new MalformedError(
          'it has rules of a data contract, such as encrypted fields, and Odradek cannot apply them',
        );
      }
      return latest && new PartEncoder(part, `${subject} (id ${latest.id})`, latest);
    } catch (error) {
      if (!(error instanceof RegistryAway || error instanceof MalformedError)) throw error;
      throw new ToolError(`The schema of the subject ${subject} cannot be used: ${error.message}.`);
    }
  }

  constructor(part: 'key' | 'value', label: string, latest: LatestSchema) {
    this.part = part;
    this.label = label;
    this.latest = latest;
  }

  /** Encodes a text as it is shown: JSON, or a string without its quotes. Throws `ToolError`. */
  encodeText(text: string): Buffer {
    return this.explained(() => {
      const { schema } = this.latest;
      if (schema.format === 'avro' && schema.type.kind === 'string') return this.framed(text);
      const isStructured = /^\s*[[{]/.test(text);
      const bytes = orMalformed(() => this.framed(parseJsonInput(text)));
      if (bytes instanceof MalformedError) {
        const asString = isStructured ? bytes : orMalformed(() => this.framed(text));
        if (asString instanceof MalformedError) throw bytes instanceof Misfit ? bytes : asString;
        return asString;
      }
      if (schema.format === 'avro' && !isStructured) checkIsNoString(schema.type, text, this.part);
      return bytes;
    });
  }

  encodeTexts(texts: readonly string[]): EncodedTexts {
    const results: Uint8Array[] = [];
    try {
      for (const text of texts) results.push(this.encodeText(text));
      return results;
    } catch (error) {
      if (error instanceof ToolError) return [...results, error.message];
      throw error;
    }
  }

  /** `typeName` is the record or message as which the value was read. Throws `ToolError`. */
  encode(value: JsonInput, typeName?: string): Buffer {
    return this.explained(() => this.framed(typeName === undefined ? value : this.named(value, typeName)));
  }

  /** Puts the name of its type into a value that lacks it. */
  private named(value: JsonInput, name: string): JsonInput {
    const { schema } = this.latest;
    if (schema.format === 'json' || !isObject(value) || value.has(TYPE_MEMBER)) return value;
    const types =
      schema.format === 'protobuf'
        ? allMessages(schema.messages)
        : schema.type.kind === 'union'
          ? schema.type.branches
          : [schema.type];
    const type = types.find(each => 'name' in each && each.name === name);
    if (type !== undefined) return 'fields' in type ? new Map([[TYPE_MEMBER, name], ...value]) : value;
    throw new Misfit(
      `it was read as ${name}, and the schema has no type ${name}. ` +
        `To write it as another type, remove ${this.part}Schema from the line`,
    );
  }

  private explained(run: () => Buffer): Buffer {
    const bytes = orMalformed(run);
    if (!(bytes instanceof MalformedError)) return bytes;
    throw new ToolError(
      `the ${this.part} cannot be written with the schema of ${this.label}: ${bytes.message}`,
    );
  }

  private framed(value: JsonInput): Buffer {
    const { id, schema } = this.latest;
    const writer = new ByteWriter();
    writer.int8(0);
    writer.int32(id);
    if (schema.format === 'avro') writer.bytes(avroBytes(schema.type, value, this.part));
    else if (schema.format === 'protobuf') this.writeMessage(writer, schema.messages, value);
    else writer.bytes(this.checkedJson(inputText(value)));
    return writer.concat();
  }

  private checkedJson(text: string): Buffer {
    loadJsonLibraries();
    const check = () => (this.jsonSchema ??= new JsonSchema(this.latest.sources)).check(text, this.part);
    if ((this.runWithin ??= createRunWithin())(CHECK_MS, check)) return Buffer.from(text);
    this.jsonSchema = undefined;
    throw new ToolError(
      `the check against the schema of ${this.label} takes more than ${CHECK_MS / 1000} s: simplify its patterns`,
    );
  }

  /** The message is the first of the schema, unless the value names another. */
  private writeMessage(writer: ByteWriter, messages: readonly DeclaredMessage[], value: JsonInput): void {
    const [name, fields] = isObject(value) ? withoutTypeName(value) : [undefined, value];
    if (isObject(value) && value.has('@or'))
      throw new Misfit(`${this.part} was read as several messages: keep the right one, without "@or"`);
    const all = pathsIn(messages).filter(([{ message }]) => !message.isMapEntry);
    const found = all.find(([{ message }]) => name === undefined || message.name === name);
    if (found === undefined) {
      const names = all.slice(0, 20).map(([{ message }]) => message.name);
      throw Misfit.of(
        `${this.part}.${TYPE_MEMBER}`,
        `a message of the schema (${names.join(', ')})`,
        name ?? null,
      );
    }
    const [{ message }, path] = found;
    for (const each of path.join() === '0' ? path : [path.length, ...path]) writer.varint(each);
    writer.bytes(protobufBytes(message, fields, this.part));
  }
}

/** Runs a worker's copy of the encoder of a JSON Schema. Returns `undefined` if all texts together take too long. */
export function encodeJsonTexts({ part, label, latest }: PartEncoder, texts: readonly string[]): unknown {
  let results: EncodedTexts | undefined;
  loadJsonLibraries();
  createRunWithin()(2 * CHECK_MS, () => (results = new PartEncoder(part, label, latest).encodeTexts(texts)));
  return results;
}

/** All messages, also nested ones, with the indexes that lead to them. */
function pathsIn(
  declared: readonly DeclaredMessage[],
  outer: readonly number[] = [],
): [DeclaredMessage, number[]][] {
  return declared.flatMap((each, index) => [
    [each, [...outer, index]],
    ...pathsIn(each.nested, [...outer, index]),
  ]);
}

/** A string is shown without quotes, so in a union the JSON `7` may also be "7". Throws `Misfit` then. */
function checkIsNoString(type: AvroType, text: string, path: string): void {
  if (type.kind !== 'union') return;
  const bytes = ifWellFormed(() => avroBytes(type, text, path), Misfit);
  const json = JSON.stringify(text);
  if (bytes === undefined || avroJson(type, bytes) !== json) return;
  const name = branchName(type, type.branches[new ByteReader(bytes).varint()]!);
  throw new Misfit(
    `${path} may be JSON or a string without quotes: name its branch, ` +
      `as {"${TYPE_MEMBER}":"${name}","value":${json.slice(0, 100)}}`,
  );
}
