import { ByteReader } from '../../../src/common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../src/common/base/bytes/byte-writer.ts';
import { ApiKeys } from '../../../src/common/protocol/api-keys.ts';
import { codecOf } from '../../../src/common/protocol/codec.ts';
import { RequestHeader } from '../../../src/common/protocol/records/data.ts';
import { type Infer, type Input, inVersions, type Message } from '../../../src/common/protocol/schema.ts';

/** Encodes a request with its length and its header. */
export function requestFrame<M extends Message>(
  message: M,
  version: number,
  body: Input<M>,
  correlationId = 1,
  clientId: string | null = 'test',
): Buffer {
  const writer = new ByteWriter();
  const headerVersion = inVersions(message.flexible, version) ? 2 : 1;
  codecOf(RequestHeader, headerVersion).encode(writer, {
    requestApiKey: message.apiKey!,
    requestApiVersion: version,
    correlationId,
    clientId,
  });
  codecOf(message, version).encode(writer, body);
  return framed(writer.concat());
}

/** Puts the length before the bytes. */
export function framed(payload: Uint8Array): Buffer {
  const length = Buffer.alloc(4);
  length.writeInt32BE(payload.length);
  return Buffer.concat([length, payload]);
}

/** The correlation ids of the responses in `bytes`, in order. */
export function correlationIds(bytes: Buffer): number[] {
  const ids: number[] = [];
  for (let position = 0; position < bytes.length; position += 4 + bytes.readInt32BE(position)) {
    ids.push(bytes.readInt32BE(position + 4));
  }
  return ids;
}

/** Decodes the one response in `bytes`, which begin with its length. */
export function responseBody<M extends Message>(message: M, version: number, bytes: Buffer): Infer<M> {
  if (bytes.readInt32BE(0) !== bytes.length - 4) throw new Error('not exactly one response');
  return decodeAnswer(message, version, bytes.subarray(4));
}

/** Decodes a response without its length. Throws if any byte is left over. */
export function decodeAnswer<M extends Message>(message: M, version: number, frame: Buffer): Infer<M> {
  const reader = new ByteReader(frame, 4);
  const codec = codecOf(message, version);
  // The header of ApiVersions is never flexible, because a client reads it before it knows the broker's versions.
  if (codec.flexible && message.apiKey !== ApiKeys.API_VERSIONS && reader.uvarint() !== 0) {
    throw new Error('tagged fields in a response header');
  }
  const body = codec.decode(reader);
  if (reader.remaining > 0) throw new Error(`${reader.remaining} bytes follow ${message.name} v${version}`);
  return body;
}
