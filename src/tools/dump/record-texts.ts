import { ByteReader, MalformedError } from '../../base/byte-reader.ts';
import { TRANSACTION_STATE_NAMES } from '../../coordinator/transaction/transaction-state.ts';
import { codecOf } from '../../protocol/codec.ts';
import { ConsumerProtocolAssignment, ConsumerProtocolSubscription } from '../../protocol/records/data.ts';
import * as groupRecords from '../../protocol/records/group-records.ts';
import * as shareRecords from '../../protocol/records/share-records.ts';
import * as transactionRecords from '../../protocol/records/transaction-records.ts';
import type { Message } from '../../protocol/schema.ts';
import type { KafkaRecord } from '../../record/record.ts';
import { messageJson } from './message-json.ts';

/** What is printed of a record's key and value. */
export interface RecordTexts {
  readonly key: string | undefined;
  readonly payload: string | undefined;
}

export type RecordReader = (record: KafkaRecord) => RecordTexts;

/** Keys and values as text. */
export const plainTexts: RecordReader = ({ key, value }) => ({
  key: key?.toString('utf8'),
  payload: value?.toString('utf8'),
});

/** The messages of a topic whose records are Kafka's own, by the number that begins each key. */
function messagesIn(module: Readonly<Record<string, unknown>>): {
  readonly keys: ReadonlyMap<number, Message>;
  readonly values: ReadonlyMap<number, Message>;
} {
  const messages = Object.values(module).filter((each): each is Message => typeof each === 'object');
  const ofKind = (kind: Message['kind']): Map<number, Message> =>
    new Map(messages.filter(each => each.kind === kind).map(each => [each.apiKey!, each]));
  return { keys: ofKind('coordinator-key'), values: ofKind('coordinator-value') };
}

/** Reads `type int16 | key` and `version int16 | value`. */
function coordinatorTexts(module: Readonly<Record<string, unknown>>): RecordReader {
  const { keys, values } = messagesIn(module);
  return ({ key, value, offset }) => {
    if (key === null)
      return { key: `Error at offset ${offset}, skipping. it has no key`, payload: undefined };
    try {
      const keyReader = new ByteReader(key);
      const type = keyReader.int16();
      const definition = keys.get(type);
      if (definition === undefined) {
        return { key: `Unknown record type ${type} at offset ${offset}, skipping.`, payload: undefined };
      }
      const keyData = codecOf(definition, 0).decode(keyReader);
      const keyText = `{"type":"${type}","data":${messageJson(definition, 0, keyData)}}`;
      return { key: keyText, payload: value === null ? '<DELETE>' : valueText(values.get(type)!, value) };
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      return { key: `Error at offset ${offset}, skipping. ${error.message}`, payload: undefined };
    }
  };
}

function valueText(definition: Message, value: Buffer): string {
  const reader = new ByteReader(value);
  const version = reader.int16();
  if (version < definition.minVersion || version > definition.maxVersion) {
    throw new MalformedError(`version ${version} of ${definition.name} is not known`);
  }
  const data = codecOf(definition, version).decode(reader);
  const text = messageJson(definition, version, withStatusName(data));
  const isOfConsumers =
    definition.name === groupRecords.GroupMetadataValue.name &&
    (data as groupRecords.GroupMetadataValue).protocolType === 'consumer';
  return `{"version":"${version}","data":${isOfConsumers ? withProtocol(text) : text}}`;
}

/** The state of a transaction is printed by its name. */
function withStatusName(data: object): object {
  if (!('transactionStatus' in data)) return data;
  const name = TRANSACTION_STATE_NAMES[data.transactionStatus as keyof typeof TRANSACTION_STATE_NAMES];
  return { ...data, transactionStatus: name ?? data.transactionStatus };
}

/** Members of a group of consumers, with what they have subscribed and been assigned in place of its bytes. */
function withProtocol(text: string): string {
  return text.replace(/"(subscription|assignment)":"([A-Za-z0-9+/=]*)"/g, (whole, name, base64) => {
    const message = name === 'subscription' ? ConsumerProtocolSubscription : ConsumerProtocolAssignment;
    try {
      const reader = new ByteReader(Buffer.from(base64, 'base64'));
      const version = Math.min(reader.int16(), message.maxVersion);
      return `"${name}":${messageJson(message, version, codecOf(message, version).decode(reader))}`;
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      return whole;
    }
  });
}

export const groupTexts: RecordReader = coordinatorTexts(groupRecords);
export const transactionTexts: RecordReader = coordinatorTexts(transactionRecords);
export const shareTexts: RecordReader = coordinatorTexts(shareRecords);
