import { readInt32BE } from '../base/bytes/big-endian.ts';
import { type ByteReader, MalformedError } from '../base/bytes/byte-reader.ts';
import { checkDepth } from './limits.ts';
import type { DeclaredMessage, ProtobufMessage } from './protobuf-schema.ts';

/** The magic byte and the schema id before a record of Confluent's serializers. */
export const FRAME_BYTES = 5;
/** A magic byte 1 and a GUID, in the header `__key_schema_id` or `__value_schema_id`. */
export const GUID_HEADER_BYTES = 17;
/** The most messages that are tried for one path. */
const MEANINGS_MAX = 32;

/** Whether the bytes begin as those of Confluent's serializers do. Ids start at 1, which rules out small numbers. */
export function isFramed(bytes: Buffer, start = 0, end = bytes.length): boolean {
  return end - start >= FRAME_BYTES && bytes[start] === 0 && readInt32BE(bytes, start + 1) > 0;
}

/** Reads the path of a Protobuf message in its file: a count and that many indexes. A count of 0 stands for `[0]`. */
export function messagePath(reader: ByteReader): number[] {
  const count = reader.varint();
  checkDepth(count);
  if (count < 0) throw new MalformedError(`the path of its message has ${count} parts`);
  return count === 0 ? [0] : Array.from({ length: count }, () => reader.varint());
}

/**
 * Whether the bytes behind a schema id can only begin with a path. The library of kafkajs writes none. A message starts
 * with a byte of 8 or more, and so does a path of four or more indexes.
 */
export function startsWithShortPath(body: Buffer, start = 0, end = body.length): boolean {
  return end > start && body[start]! < 8;
}

/**
 * The messages that a path can mean, first the one that `protoc` finds in this text. Some serializers count the entries
 * of maps and others do not, and a registry prints all maps before the messages, wherever the writer's file has them.
 * Throws `MalformedError` if there is none.
 */
export function messagesAt(
  messages: readonly DeclaredMessage[],
  indexes: readonly number[],
): ProtobufMessage[] {
  let found = [messages[indexes[0]!]].filter(each => each !== undefined);
  for (const index of indexes.slice(1)) {
    const inner = found.flatMap(({ nested, plain }) => {
      if (nested[index] === undefined) return [];
      const last = Math.min(index, plain.length - 1);
      const first = Math.max(0, index - (nested.length - plain.length), last - MEANINGS_MAX);
      return [nested[index], ...plain.slice(first, last + 1).reverse()];
    });
    found = [...new Set(inner)].filter(each => !each.message.isMapEntry).slice(0, MEANINGS_MAX);
  }
  if (found.length === 0) throw new MalformedError(`the schema has no message at ${indexes.join('.')}`);
  return found.map(each => each.message);
}
