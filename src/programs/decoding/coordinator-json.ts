import { ByteReader } from '../../common/base/bytes/byte-reader.ts';
import { decodeValue } from '../../common/protocol/coordinator-record-codec.ts';
import { TRANSACTION_STATE_NAMES } from '../../common/protocol/transaction-state-names.ts';
import { codecOf } from '../../common/protocol/codec.ts';
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
} from '../../common/protocol/records/data.ts';
import { GroupMetadataValue } from '../../common/protocol/records/group-records.ts';
import type { Message } from '../../common/protocol/schema.ts';
import { ifWellFormed } from '../../common/schemas/malformed.ts';
import { messageJson } from './message-json.ts';

/** A key or a value of a coordinator's record. */
export interface CoordinatorPart {
  readonly message: Message;
  /** The type of a key, the version of a value. */
  readonly number: number;
  readonly data: object;
  /** `data` as Kafka's tools print it. */
  readonly json: string;
}

/** Decodes the records of an internal topic: `type int16 | key` and `version int16 | value`. */
export class CoordinatorJson {
  private readonly keys: ReadonlyMap<number, Message>;
  private readonly values: ReadonlyMap<number, Message>;

  /** `module` exports the definitions of the topic's keys and values. */
  constructor(module: Readonly<Record<string, unknown>>) {
    const messages = Object.values(module).filter((each): each is Message => typeof each === 'object');
    const ofKind = (kind: Message['kind']): Map<number, Message> =>
      new Map(messages.filter(each => each.kind === kind).map(each => [each.apiKey!, each]));
    this.keys = ofKind('coordinator-key');
    this.values = ofKind('coordinator-value');
  }

  /** `undefined` for a type that is not known. Throws `MalformedError`. */
  key(bytes: Buffer): CoordinatorPart | undefined {
    const reader = new ByteReader(bytes);
    const type = reader.int16();
    const message = this.keys.get(type);
    if (message === undefined) return undefined;
    const data = codecOf(message, 0).decode(reader);
    return { message, number: type, data, json: messageJson(message, 0, data) };
  }

  /** The value that belongs to `key`. Throws `MalformedError`. */
  value(key: CoordinatorPart, bytes: Buffer): CoordinatorPart {
    const message = this.values.get(key.number)!;
    const data = decodeValue(message, bytes);
    const version = bytes.readInt16BE();
    return { message, number: version, data, json: messageJson(message, version, withStatusName(data)) };
  }
}

/** The state of a transaction is printed by its name. */
function withStatusName(data: object): object {
  if (!('transactionStatus' in data)) return data;
  const name = TRANSACTION_STATE_NAMES[data.transactionStatus as keyof typeof TRANSACTION_STATE_NAMES];
  return { ...data, transactionStatus: name ?? data.transactionStatus };
}

/** The JSON of a value, in which the members of a consumer group have decoded subscriptions and assignments. */
export function expandedJson({ message, data, json }: CoordinatorPart): string {
  const isOfConsumers =
    message.name === GroupMetadataValue.name && (data as GroupMetadataValue).protocolType === 'consumer';
  return isOfConsumers ? withProtocol(json) : json;
}

/** Replaces the subscription and assignment bytes of a consumer group's members by their decoded form. */
function withProtocol(text: string): string {
  return text.replace(/"(subscription|assignment)":"([A-Za-z0-9+/=]*)"/g, (whole, name, base64) => {
    const message = name === 'subscription' ? ConsumerProtocolSubscription : ConsumerProtocolAssignment;
    const decoded = ifWellFormed(() => {
      const reader = new ByteReader(Buffer.from(base64, 'base64'));
      const version = Math.min(reader.int16(), message.maxVersion);
      return `"${name}":${messageJson(message, version, codecOf(message, version).decode(reader))}`;
    });
    return decoded ?? whole;
  });
}
