import { ByteReader, MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { avroJson } from './avro-json.ts';
import type { AvroType } from './avro-schema.ts';
import type { Decoded } from './decoded.ts';
import { checkedJson } from './exact-json.ts';
import { checkDepth, checkParsedSize } from './limits.ts';
import { plainTextOf } from './plain-text.ts';
import { protobufJson } from './protobuf-json.ts';
import type { DeclaredMessage } from './protobuf-schema.ts';

/** A schema of a registry. */
export type Schema =
  | { readonly format: 'avro'; readonly type: AvroType }
  | { readonly format: 'protobuf'; readonly messages: readonly DeclaredMessage[] }
  | { readonly format: 'json' };

/** The magic byte and the schema id before a record of Confluent's serializers. */
export const FRAME_BYTES = 5;

/** Whether the bytes begin as those of Confluent's serializers do. Ids start at 1, which rules out small numbers. */
export function isFramed(bytes: Buffer): boolean {
  return bytes.length >= FRAME_BYTES && bytes[0] === 0 && bytes.readInt32BE(1) > 0;
}

/** Reads the path of a Protobuf message in its file: a count and that many indexes. A count of 0 stands for `[0]`. */
export function messagePath(reader: ByteReader): number[] {
  const count = reader.varint();
  checkDepth(count);
  if (count < 0) throw new MalformedError(`the path of its message has ${count} parts`);
  return count === 0 ? [0] : Array.from({ length: count }, () => reader.varint());
}

/** Reads the bytes as JSON. Throws `MalformedError`. */
export function jsonOf(bytes: Buffer): string {
  checkParsedSize(bytes.length);
  return checkedJson(plainTextOf(bytes) ?? '');
}

/**
 * Decodes `body` with a schema of a registry. `label` names the schema. `path` has the path of a Protobuf message if
 * it came in a header; otherwise the path starts the body. Throws `MalformedError`.
 */
export function decodeWith(schema: Schema, label: string, body: Buffer, path: Buffer | undefined): Decoded {
  if (schema.format === 'json') return { format: 'json', json: jsonOf(body), schema: label };
  if (schema.format === 'avro') {
    const { type } = schema;
    // Confluent's serializers write a value of the plain type `bytes` without its length.
    const isBare = type.kind === 'bytes' && type.logicalType === undefined;
    const json = isBare ? `"${body.toString('base64')}"` : avroJson(type, body);
    return { format: 'avro', json, schema: `${'name' in type ? type.name : type.kind} (${label})` };
  }
  const reader = new ByteReader(path ?? body);
  const indexes = path?.length === 0 ? [0] : messagePath(reader);
  let declared: DeclaredMessage | undefined;
  for (const index of indexes) {
    declared = (declared?.nested ?? schema.messages)[index];
    if (declared === undefined) throw new MalformedError(`the schema has no message at ${indexes.join('.')}`);
  }
  const { message } = declared!;
  const json = protobufJson(message, path === undefined ? body.subarray(reader.position) : body);
  return { format: 'protobuf', json, schema: `${message.name} (${label})` };
}
