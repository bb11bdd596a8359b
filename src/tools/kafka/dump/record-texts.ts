import { ByteReader, MalformedError } from '../../../base/byte-reader.ts';
import { codecOf } from '../../../protocol/codec.ts';
import { ConsumerProtocolAssignment, ConsumerProtocolSubscription } from '../../../protocol/records/data.ts';
import * as groupRecords from '../../../protocol/records/group-records.ts';
import * as shareRecords from '../../../protocol/records/share-records.ts';
import * as transactionRecords from '../../../protocol/records/transaction-records.ts';
import type { KafkaRecord } from '../../../record/record.ts';
import { CoordinatorJson, type CoordinatorPart } from './coordinator-json.ts';
import { messageJson } from './message-json.ts';

/** The printed form of a record's key and value. */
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

/** Formats the keys and values of an internal topic as JSON. */
function coordinatorTexts(module: Readonly<Record<string, unknown>>): RecordReader {
  const records = new CoordinatorJson(module);
  return ({ key: keyBytes, value, offset }) => {
    if (keyBytes === null)
      return { key: `Error at offset ${offset}, skipping. it has no key`, payload: undefined };
    try {
      const key = records.key(keyBytes);
      if (key === undefined) {
        const type = keyBytes.readInt16BE();
        return { key: `Unknown record type ${type} at offset ${offset}, skipping.`, payload: undefined };
      }
      const payload = value === null ? '<DELETE>' : valueText(records.value(key, value));
      return { key: `{"type":"${key.number}","data":${key.json}}`, payload };
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      return { key: `Error at offset ${offset}, skipping. ${error.message}`, payload: undefined };
    }
  };
}

function valueText({ message, number, data, json }: CoordinatorPart): string {
  const isOfConsumers =
    message.name === groupRecords.GroupMetadataValue.name &&
    (data as groupRecords.GroupMetadataValue).protocolType === 'consumer';
  return `{"version":"${number}","data":${isOfConsumers ? withProtocol(json) : json}}`;
}

/** Replaces the subscription and assignment bytes of a consumer group's members by their decoded form. */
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
