import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import * as groupRecords from '../../../../common/protocol/records/group-records.ts';
import * as shareRecords from '../../../../common/protocol/records/share-records.ts';
import * as transactionRecords from '../../../../common/protocol/records/transaction-records.ts';
import type { KafkaRecord } from '../../../../common/record/record.ts';
import { CoordinatorJson, type CoordinatorPart, expandedJson } from '../../../decoding/coordinator-json.ts';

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

function valueText(value: CoordinatorPart): string {
  return `{"version":"${value.number}","data":${expandedJson(value)}}`;
}

export const groupTexts: RecordReader = coordinatorTexts(groupRecords);
export const transactionTexts: RecordReader = coordinatorTexts(transactionRecords);
export const shareTexts: RecordReader = coordinatorTexts(shareRecords);
