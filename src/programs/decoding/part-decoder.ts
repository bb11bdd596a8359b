import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import type { RecordHeader, RecordInput } from '../../common/record/record.ts';
import type { Decoded } from './decoded.ts';
import { type Format, guessFormat } from './formats.ts';
import { type InternalDecoder, internalDecoder } from './internal-topics.ts';
import { uuidText } from '../../common/base/uuid.ts';
import { FRAME_BYTES, GUID_HEADER_BYTES, isFramed } from '../../common/schemas/frame.ts';
import { decodeWith } from './schema.ts';
import { type SchemaLookup, SchemaPending } from './schema-lookup.ts';
import { RegistryAway, type SchemaId } from './schema-reader.ts';

export type RecordBytes = Pick<RecordInput, 'key' | 'value' | 'headers'>;

const NULL: Decoded = { format: 'null', json: 'null' };
/** Registries count their ids up from 1, or from a few millions. */
const USUAL_ID_MAX = 0xff_ffff;
/** After so many ids in keys that were none, the registry is not asked for further doubtful ones. */
const FALSE_IDS_MAX = 20;

/** Decodes the keys, or the values, of one topic. */
export class PartDecoder {
  readonly part: 'key' | 'value';
  /** One of `Decoders.formats`. */
  readonly formatName: string;
  private readonly format: Format | undefined;
  private readonly internal: InternalDecoder | undefined;
  private readonly lookup: SchemaLookup | undefined;
  private readonly subject: string;
  private readonly falseIds = new Set<SchemaId>();
  private readonly idHeader: string;
  private readonly isTextual: boolean;

  /** `format` is `undefined` for `auto`, which alone uses the registry and knows Kafka's own topics. */
  constructor(
    topic: string,
    part: 'key' | 'value',
    formatName: string,
    format: Format | undefined,
    lookup: SchemaLookup | undefined,
    subject: string,
  ) {
    this.part = part;
    this.formatName = formatName;
    this.format = format;
    this.internal = format === undefined ? internalDecoder(topic, part) : undefined;
    this.lookup = format === undefined ? lookup : undefined;
    this.subject = subject;
    this.idHeader = `__${part}_schema_id`;
    this.isTextual = ['auto', 'text', 'json'].includes(formatName) && this.internal === undefined;
  }

  /** Whether a header may name the schema. */
  get readsHeaders(): boolean {
    return this.lookup !== undefined;
  }

  hasIdHeader(headers: readonly RecordHeader[]): boolean {
    return headers.some(({ key }) => key === this.idHeader);
  }

  /** Whether bytes that start with `firstByte` are read as they are, without a schema, if no header names one. */
  isPlain(firstByte: number | undefined): boolean {
    return this.isTextual && (firstByte !== 0 || this.lookup === undefined);
  }

  /** Bytes that cannot be decoded come back as text or hex with a `problem`. */
  async decode(record: RecordBytes): Promise<Decoded> {
    for (;;) {
      try {
        return this.decodeNow(record);
      } catch (error) {
        if (error instanceof RegistryAway) return this.failed(record, error.message);
        if (!(error instanceof SchemaPending)) throw error;
        await error.loaded;
      }
    }
  }

  /** Like {@link decode}, but throws `SchemaPending` and `RegistryAway`. */
  decodeNow(record: RecordBytes): Decoded {
    const bytes = record[this.part];
    if (bytes === null) return NULL;
    let what = this.internal === undefined ? `as ${this.formatName}` : "as one of Kafka's own";
    try {
      if (this.format !== undefined) return this.format(bytes);
      if (this.internal !== undefined) return { format: 'kafka', json: this.internal(bytes, record.key) };
      const named = this.lookup && this.schemaOf(record, bytes);
      if (named === undefined) return guessFormat(bytes);
      const label = `id ${named.id}`;
      what = `with schema ${label}`;
      if (named.path === undefined && this.part === 'key' && mayBePlainKey(bytes)) {
        return this.doubtfulKey(named.id, label, named.body) ?? guessFormat(bytes);
      }
      return decodeWith(this.lookup!.schema(named.id, this.subject), label, named.body, named.path);
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      return this.failed(record, `the ${this.part} cannot be read ${what}: ${error.message}`);
    }
  }

  /** Returns `undefined` unless the id is one of the topic's subject, or of another schema for keys that fits. */
  private doubtfulKey(id: SchemaId, label: string, body: Buffer): Decoded | undefined {
    const lookup = this.lookup!;
    if (this.falseIds.size >= FALSE_IDS_MAX && !lookup.has(id, this.subject)) return undefined;
    let isOwn = false;
    try {
      const schema = lookup.schema(id, this.subject);
      isOwn = schema.subject === this.subject || schema.subject?.endsWith(`:${this.subject}`) === true;
      if (isOwn || !schema.subject?.endsWith('-value')) return decodeWith(schema, label, body, undefined);
    } catch (error) {
      if (isOwn || !(error instanceof MalformedError)) throw error;
    }
    if (this.falseIds.size < FALSE_IDS_MAX) this.falseIds.add(id);
    return undefined;
  }

  private failed(record: RecordBytes, problem: string): Decoded {
    return { ...guessFormat(record[this.part]!), problem };
  }

  /** The header comes first, as in Confluent's deserializers. */
  private schemaOf(
    { headers }: RecordBytes,
    bytes: Buffer,
  ): { readonly id: SchemaId; readonly body: Buffer; readonly path?: Buffer } | undefined {
    const header = headers?.findLast(({ key }) => key === this.idHeader)?.value;
    if (header != null && header[0] === 1 && header.length >= GUID_HEADER_BYTES) {
      const id = uuidText(header.subarray(1, GUID_HEADER_BYTES));
      return { id, body: bytes, path: header.subarray(GUID_HEADER_BYTES) };
    }
    if (header != null && isFramed(header)) {
      return { id: header.readInt32BE(1), body: bytes, path: header.subarray(FRAME_BYTES) };
    }
    return isFramed(bytes) ? { id: bytes.readInt32BE(1), body: bytes.subarray(FRAME_BYTES) } : undefined;
  }
}

/** Whether a key that starts like a schema id may be a long, a UUID or a hash. */
function mayBePlainKey(bytes: Buffer): boolean {
  return bytes.length === 8 || bytes.length === 16 || bytes.readInt32BE(1) > USUAL_ID_MAX;
}
