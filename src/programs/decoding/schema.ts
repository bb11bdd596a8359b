import { ByteReader, MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { ifWellFormed } from '../../common/schemas/malformed.ts';
import { avroJson } from './avro-json.ts';
import { bytesJson } from './avro-scalars.ts';
import type { AvroType } from '../../common/schemas/avro-schema.ts';
import type { Decoded } from './decoded.ts';
import { checkedJson } from '../../common/schemas/exact-json.ts';
import { messagePath, messagesAt, startsWithShortPath } from '../../common/schemas/frame.ts';
import { checkParsedSize, PARSED_BYTES_MAX } from '../../common/schemas/limits.ts';
import { plainTextOf } from '../../common/base/text/plain-text.ts';
import { ambiguousJson, messagesThatFit, protobufJson } from './protobuf-json.ts';
import type { DeclaredMessage, ProtobufMessage } from '../../common/schemas/protobuf-schema.ts';
import { fitsMessage } from '../../common/schemas/check/protobuf-check.ts';
import { ByteWalk } from '../../common/schemas/check/byte-walk.ts';

/** A schema of a registry. */
export type Schema = {
  /** A subject that has the schema. Older registries do not tell it. */
  readonly subject: string | undefined;
} & (
  | { readonly format: 'avro'; readonly type: AvroType }
  | { readonly format: 'protobuf'; readonly messages: readonly DeclaredMessage[] }
  | { readonly format: 'json' }
);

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
    // Confluent's serializers write a value of the type `bytes` without its length.
    const json = type.kind === 'bytes' ? bytesJson(body, type) : avroJson(type, body);
    return { format: 'avro', json, schema: `${'name' in type ? type.name : type.kind} (${label})` };
  }
  const { messages } = schema;
  const [meanings, bytes] =
    path === undefined
      ? messageIn(messages, body)
      : [messagesAt(messages, path.length === 0 ? [0] : messagePath(new ByteReader(path))), body];
  const [message = meanings[0]!, ...others] = meanings.length > 1 ? fitting(meanings, bytes) : [];
  const json =
    others.length === 0 ? protobufJson(message, bytes) : ambiguousJson([message, ...others], bytes);
  const doubt = others.length === 0 ? '' : `, also fits ${others.map(each => each.name).join(', ')}`;
  return { format: 'protobuf', json, schema: `${message.name} (${label}${doubt})` };
}

/** The `meanings` of a path that pass a broker's check of the bytes. */
function fitting(meanings: ProtobufMessage[], bytes: Buffer): ProtobufMessage[] {
  const walk = Object.assign(new ByteWalk(bytes), { end: bytes.length, stepsMax: PARSED_BYTES_MAX });
  // A message that the limit has left unchecked is not ruled out.
  return meanings.filter(each => fitsMessage(walk, each, 0) || walk.steps > walk.stepsMax);
}

/** The messages that `body` can be, and its bytes. Without a path, it is the only top-level message that fits. */
function messageIn(messages: readonly DeclaredMessage[], body: Buffer): [ProtobufMessage[], Buffer] {
  const isDeep = (declared: DeclaredMessage): boolean =>
    declared.message.nesting! >= 3 || declared.nested.some(isDeep);
  const behindPath = (): [ProtobufMessage[], Buffer] => {
    const reader = new ByteReader(body);
    return [messagesAt(messages, messagePath(reader)), body.subarray(reader.position)];
  };
  const found = startsWithShortPath(body) ? behindPath() : messages.some(isDeep) && ifWellFormed(behindPath);
  if (found) return found;
  const [message, other] = messagesThatFit(
    messages.map(each => each.message),
    body,
  );
  if (message !== undefined && other === undefined) return [[message], body];
  const names = message === undefined ? 'no message of the schema' : `${message.name} and ${other!.name}`;
  throw new MalformedError(
    `it does not say which message it is, and fits ${names}: name its .proto file, and the format protobuf:NAME`,
  );
}
