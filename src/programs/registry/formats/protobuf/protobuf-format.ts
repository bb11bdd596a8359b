import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import { SCHEMA_BYTES_MAX } from '../../../../common/schemas/limits.ts';
import { parseProtoFile } from '../../../../common/schemas/protobuf-parser.ts';
import { printProtoFile } from '../../../../common/schemas/protobuf-printer.ts';
import type { ProtoFile } from '../../../../common/schemas/protobuf-syntax.ts';
import { WorkLimit } from '../../../../common/schemas/protobuf-tokens.ts';
import type { Break, ParsedSchema, SchemaParser } from '../schema-format.ts';
import { checkFile, shortened } from './checks.ts';
import { breaksBetween } from './compatibility.ts';
import { readDescriptor } from './descriptor-reader.ts';
import { writeDescriptor } from './descriptor-writer.ts';
import { normalizeFile } from './normalize.ts';
import { Symbols } from './symbols.ts';

/** The most bytes of a schema together with all its references. */
export const TOTAL_BYTES_MAX = 4 * SCHEMA_BYTES_MAX;
/** The most names, numbers and signs in a schema together with all its references. It also bounds a comparison. */
export const TOKENS_MAX = 300_000;
/** The most steps to look up the names of a schema: about one for each scope in which a name is sought. */
export const LOOK_UP_STEPS_MAX = 300_000;
/** The limits of a stored schema are so many times higher: it may be normalised, or come from another registry. */
export const STORED_LIMIT_FACTOR = 4;

/** A `.proto` file has a `;` or a `{`, so it never looks like this. */
const BASE64 = /^[\w+/-]+={0,2}$/;

/** Parses the text of a `.proto` file, or a `FileDescriptorProto` in base64. */
export const parseProtobuf: SchemaParser = (text, { references, isNew }) => {
  const factor = isNew ? 1 : STORED_LIMIT_FACTOR;
  const bytesMax = factor * SCHEMA_BYTES_MAX;
  new WorkLimit(bytesMax, 'bytes').spend(Buffer.byteLength(text));
  const total = new WorkLimit(factor * TOTAL_BYTES_MAX, 'bytes with all references');
  for (const source of [{ text }, ...references]) total.spend(Buffer.byteLength(source.text));

  const tokens = new WorkLimit(factor * TOKENS_MAX, 'tokens with all references');
  const symbols = new Symbols(factor * LOOK_UP_STEPS_MAX);
  const imports = new Set<string>();
  const load = (source: string): ProtoFile => {
    const file = BASE64.test(source.trim())
      ? explained('it is not .proto text, and cannot be read as a FileDescriptorProto in base64', () => {
          // Only the text is stored, so everything else is derived from the text too.
          const described = readDescriptor(Buffer.from(source, 'base64'), symbols, tokens);
          return parseProtoFile(printProtoFile(described, bytesMax), tokens);
        })
      : parseProtoFile(source, tokens);
    symbols.add(file);
    for (const { path } of file.imports) imports.add(path);
    return file;
  };
  for (const { name, text } of references) explained(`the reference ${shortened(name)}`, () => load(text));
  const schema = new ProtobufSchema(load(text), symbols, bytesMax);
  if (isNew) {
    checkFile(schema.file, symbols, imports);
    if (schema.text === '') throw new MalformedError('it is empty. Send the text of a .proto file');
  }
  return schema;
};

function explained<T>(context: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw error instanceof MalformedError ? new MalformedError(`${context}: ${error.message}`) : error;
  }
}

class ProtobufSchema implements ParsedSchema {
  readonly file: ProtoFile;
  readonly symbols: Symbols;
  private readonly bytesMax: number;
  private readonly texts: { plain?: string; normalized?: string; serialized?: string } = {};

  constructor(file: ProtoFile, symbols: Symbols, bytesMax: number) {
    this.file = file;
    this.symbols = symbols;
    this.bytesMax = bytesMax;
  }

  get text(): string {
    return (this.texts.plain ??= printProtoFile(this.file, this.bytesMax));
  }

  normalized(): string {
    // A file with only the line `syntax = "proto2";` would become empty.
    return (this.texts.normalized ??=
      printProtoFile(normalizeFile(this.file, this.symbols), this.bytesMax) || this.text);
  }

  formatted(format: string): string {
    if (format !== 'serialized') return this.text;
    return (this.texts.serialized ??= writeDescriptor(this.file, this.symbols, 2 * this.bytesMax).toString(
      'base64',
    ));
  }

  breaksWith(writer: this): Break[] {
    return breaksBetween(this, writer);
  }
}
