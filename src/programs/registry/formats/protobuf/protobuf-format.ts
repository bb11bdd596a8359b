import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import { clipped, SCHEMA_BYTES_MAX, WorkLimit } from '../../../../common/schemas/limits.ts';
import { explained } from '../../../../common/schemas/malformed.ts';
import { parseProtoFile } from '../../../../common/schemas/protobuf-parser.ts';
import { printProtoFile } from './printer.ts';
import type { ProtoFile } from '../../../../common/schemas/protobuf-syntax.ts';
import type { Break, ParsedSchema, SchemaParser } from '../schema-format.ts';
import { checkFile } from './checks.ts';
import { breaksBetween } from './compatibility.ts';
import { readDescriptor } from './descriptor-reader.ts';
import { writeDescriptor } from './descriptor-writer.ts';
import { normalizeFile } from './normalize.ts';
import { Symbols } from '../../../../common/schemas/protobuf-symbols.ts';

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
  const load = (source: string): ProtoFile => {
    const file = BASE64.test(source.trim())
      ? explained('it is not .proto text, and cannot be read as a FileDescriptorProto in base64:', () => {
          // Only the text is stored, so everything else is derived from the text too.
          const described = readDescriptor(Buffer.from(source, 'base64'), symbols, tokens);
          return parseProtoFile(printProtoFile(described, bytesMax), tokens);
        })
      : parseProtoFile(source, tokens);
    symbols.add(file);
    return file;
  };
  for (const { name, text } of references) explained(`the reference ${clipped(name)}:`, () => load(text));
  const schema = new ProtobufSchema(load(text), symbols, bytesMax);
  if (isNew) {
    checkFile(schema.file, symbols);
    if (schema.text === '') throw new MalformedError('it is empty. Send the text of a .proto file');
  }
  return schema;
};

class ProtobufSchema implements ParsedSchema {
  readonly file: ProtoFile;
  readonly symbols: Symbols;
  private readonly bytesMax: number;
  private printed: string | undefined;

  constructor(file: ProtoFile, symbols: Symbols, bytesMax: number) {
    this.file = file;
    this.symbols = symbols;
    this.bytesMax = bytesMax;
  }

  get text(): string {
    return (this.printed ??= printProtoFile(this.file, this.bytesMax));
  }

  normalized(): string {
    // A file with only the line `syntax = "proto2";` would become empty.
    return printProtoFile(normalizeFile(this.file, this.symbols), this.bytesMax) || this.text;
  }

  /** A normalised text with maps in place of all entry messages, as it would be for the `.proto` file. */
  comparable(): string {
    if (!this.text.includes('map_entry') || this.text !== this.normalized()) return this.text;
    return printProtoFile(normalizeFile(this.file, this.symbols, true), this.bytesMax);
  }

  formatted(format: string): string {
    if (format !== 'serialized') return this.text;
    return writeDescriptor(this.file, this.symbols, 2 * this.bytesMax).toString('base64');
  }

  breaksWith(writer: this): Break[] {
    return breaksBetween(this, writer);
  }
}
