import { ByteReader, MalformedError } from '../base/bytes/byte-reader.ts';
import { ByteWriter } from '../base/bytes/byte-writer.ts';
import { codecOf } from './codec.ts';
import type { Infer, Input, Message } from './schema.ts';

/*
 * Keys and values of the records of coordinators have one form in all their topics:
 *
 *     key:   type int16    | fields
 *     value: version int16 | fields
 */

/** Keys are always encoded in version 0. The API key of the message is the record's type. */
export function encodeKey<M extends Message>(message: M, fields: Input<M>): Buffer {
  return encode(message.apiKey!, message, 0, fields);
}

export function encodeValue<M extends Message>(message: M, version: number, fields: Input<M>): Buffer {
  return encode(version, message, version, fields);
}

/** Reused for all keys and values, because coordinators write many small ones. It is empty between two calls. */
const writer = new ByteWriter(8192);

function encode<M extends Message>(head: number, message: M, version: number, fields: Input<M>): Buffer {
  // An earlier call may have thrown after writing some bytes.
  writer.clear();
  writer.int16(head);
  codecOf(message, version).encode(writer, fields);
  return writer.take();
}

/** Throws `MalformedError`, also for a version that is not known. */
export function decodeValue<M extends Message>(message: M, bytes: Buffer): Infer<M> {
  const reader = new ByteReader(bytes);
  const version = reader.int16();
  if (version < message.minVersion || version > message.maxVersion) {
    throw new MalformedError(`version ${version} of ${message.name} is not known`);
  }
  return codecOf(message, version).decode(reader);
}
