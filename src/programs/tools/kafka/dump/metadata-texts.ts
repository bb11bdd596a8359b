import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import { decodeMetadataRecord } from '../../../../broker/metadata/records/metadata-record-serde.ts';
import { METADATA_RECORDS } from '../../../../broker/metadata/records/metadata-record.ts';
import { messageJson } from '../../../decoding/message-json.ts';
import type { RecordReader } from './record-texts.ts';

/** The records of the metadata log. They have no keys. */
export const metadataTexts: RecordReader = ({ value, offset }) => {
  try {
    if (value === null) throw new MalformedError('it has no value');
    const { type, version, data } = decodeMetadataRecord(value);
    const name = type.replace(/(?!^)[A-Z]/g, letter => `_${letter}`).toUpperCase();
    const text = messageJson(METADATA_RECORDS[type], version, data);
    return { key: undefined, payload: `{"type":"${name}","version":${version},"data":${text}}` };
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    return { key: undefined, payload: `Error at ${offset}, skipping. ${error.message}` };
  }
};
