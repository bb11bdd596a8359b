import { isUtf8 } from 'node:buffer';
import { ByteReader, MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { ifWellFormed } from '../../common/schemas/malformed.ts';
import { UUID } from './avro-bytes.ts';
import { avroJson } from './avro-json.ts';
import type { AvroType } from '../../common/schemas/avro-schema.ts';
import type { Decoded, DecodedFormat } from './decoded.ts';
import { checkedJson } from '../../common/schemas/exact-json.ts';
import { PARSED_BYTES_MAX } from '../../common/schemas/limits.ts';
import { plainTextOf } from '../../common/base/text/plain-text.ts';
import { protobufJson } from './protobuf-json.ts';
import type { ProtobufMessage } from '../../common/schemas/protobuf-schema.ts';
import { uuidText } from '../../common/base/uuid.ts';
import { doubleJson, floatJson } from './scalar-json.ts';
import { FRAME_BYTES, isFramed, messagePath, startsWithShortPath } from '../../common/schemas/frame.ts';
import { jsonOf } from './schema.ts';
import type { FileSchemas } from './schema-files.ts';

/** Decodes bytes in one format. Throws `MalformedError`. */
export type Format = (bytes: Buffer) => Decoded;

/** JSON if the bytes are an object or an array, else text, else hex. Never throws. */
export function guessFormat(bytes: Buffer): Decoded {
  const text = plainTextOf(bytes);
  if (text === undefined) return hex(bytes);
  const mayBeJson = bytes.length <= PARSED_BYTES_MAX && /^\s*[[{]/.test(text);
  const json = mayBeJson ? ifWellFormed(() => checkedJson(text)) : undefined;
  return json === undefined ? { format: 'text', json: JSON.stringify(text) } : { format: 'json', json };
}

function hex(bytes: Buffer): Decoded {
  return { format: 'hex', json: `"${bytes.toString('hex')}"` };
}

function text(bytes: Buffer): Decoded {
  if (!isUtf8(bytes)) throw new MalformedError('it is not UTF-8');
  return { format: 'text', json: JSON.stringify(bytes.toString()) };
}

/** Java's UUID serializer writes the text of a UUID; other clients write its 16 bytes. */
function uuid(bytes: Buffer): Decoded {
  const written = bytes.length === 16 ? uuidText(bytes) : bytes.toString('latin1', 0, 37);
  if (!UUID.test(written)) throw new MalformedError('it is not a UUID');
  return { format: 'uuid', json: `"${written}"` };
}

/** A big-endian number, as Kafka's serializers write it. */
function number(format: DecodedFormat, size: number, read: (bytes: Buffer) => unknown): [string, Format] {
  return [
    format,
    bytes => {
      if (bytes.length !== size) throw new MalformedError(`it has ${bytes.length} bytes, not ${size}`);
      return { format, json: String(read(bytes)) };
    },
  ];
}

/** No message starts with a zero byte, so the frame of a registry's serializer can be told and skipped. */
function protobuf(message: ProtobufMessage | undefined): Format {
  return bytes => {
    const json = isFramed(bytes)
      ? framedJson(message, bytes.subarray(FRAME_BYTES))
      : protobufJson(message, bytes);
    return { format: 'protobuf', json, schema: message?.name };
  };
}

/** `body` follows a schema id, and may begin with a path. Only a deeply nested message has a long path. */
function framedJson(message: ProtobufMessage | undefined, body: Buffer): string {
  const behindPath = (): string => {
    const reader = new ByteReader(body);
    messagePath(reader);
    return protobufJson(message, body.subarray(reader.position));
  };
  if (startsWithShortPath(body)) return behindPath();
  const whole = (): string => protobufJson(message, body);
  if (message !== undefined && body[0] !== 2 * (message.nesting! + 1)) return whole();
  const [likely, other] = message === undefined ? [whole, behindPath] : [behindPath, whole];
  return ifWellFormed(likely) ?? other();
}

/** Avro may start with a zero byte, so a frame is skipped only if the whole bytes do not fit the schema. */
function avro(name: string, type: AvroType): Format {
  return bytes => {
    const from = (start = 0): string => avroJson(type, bytes.subarray(start));
    const json = isFramed(bytes) ? (ifWellFormed(from) ?? from(FRAME_BYTES)) : from();
    return { format: 'avro', json, schema: name };
  };
}

/** The formats that need no registry, by name. */
export function formatsOf(files: FileSchemas | undefined): Map<string, Format> {
  const formats = new Map<string, Format>([
    ['text', text],
    ['json', bytes => ({ format: 'json', json: jsonOf(bytes) })],
    ['hex', hex],
    number('int16', 2, bytes => bytes.readInt16BE()),
    number('int32', 4, bytes => bytes.readInt32BE()),
    number('int64', 8, bytes => bytes.readBigInt64BE()),
    number('float', 4, bytes => floatJson(bytes.readFloatBE())),
    number('double', 8, bytes => doubleJson(bytes.readDoubleBE())),
    ['uuid', uuid],
    ['protobuf', protobuf(undefined)],
  ]);
  for (const [name, type] of files?.avro ?? []) formats.set(`avro:${name}`, avro(name, type));
  for (const [name, message] of files?.protobuf ?? []) formats.set(`protobuf:${name}`, protobuf(message));
  return formats;
}
