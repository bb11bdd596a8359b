import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import {
  type CatalogRecord,
  decodeCatalogRecord,
} from '../../../../broker/tiered/catalog/catalog-records.ts';
import type { RecordReader } from './record-texts.ts';

/** Apache Kafka's names of the states, by their numbers. */
const SEGMENT_STATES = [
  'COPY_SEGMENT_STARTED',
  'COPY_SEGMENT_FINISHED',
  'DELETE_SEGMENT_STARTED',
  'DELETE_SEGMENT_FINISHED',
];
const DELETION_STATES = ['DELETE_PARTITION_MARKED', 'DELETE_PARTITION_STARTED', 'DELETE_PARTITION_FINISHED'];

/** The records of `__remote_log_metadata`, in the words of Apache Kafka's tool. */
export const remoteMetadataTexts: RecordReader = ({ value, offset }) => {
  try {
    if (value === null) throw new MalformedError('it has no value');
    return { key: undefined, payload: textOf(decodeCatalogRecord(value)) };
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    return { key: undefined, payload: `Error at offset ${offset}, skipping. ${error.message}` };
  }
};

function textOf(record: CatalogRecord): string {
  const { brokerId, changedMs: eventTimestampMs } = record;
  const partition = `${record.partition.topicId}:${record.partition.topic}-${record.partition.partition}`;
  if (record.type === 'deletion') {
    const state = DELETION_STATES[record.state];
    return javaText('RemotePartitionDeleteMetadata', {
      topicPartition: partition,
      state,
      eventTimestampMs,
      brokerId,
    });
  }
  const remoteLogSegmentId = javaText('RemoteLogSegmentId', { topicIdPartition: partition, id: record.id });
  const state = SEGMENT_STATES[record.state];
  const customMetadata =
    record.customMetadata === null
      ? 'Optional.empty'
      : `Optional[CustomMetadata{${record.customMetadata.length} bytes}]`;
  if (record.type === 'update') {
    const fields = { remoteLogSegmentId, customMetadata, state, eventTimestampMs, brokerId };
    return javaText('RemoteLogSegmentMetadataUpdate', fields);
  }
  return javaText('RemoteLogSegmentMetadata', {
    remoteLogSegmentId,
    startOffset: record.startOffset,
    endOffset: record.endOffset,
    brokerId,
    maxTimestampMs: record.maxTimestamp,
    eventTimestampMs,
    segmentLeaderEpochs: `{${record.epochs.map(({ epoch, startOffset }) => `${epoch}=${startOffset}`).join(', ')}}`,
    segmentSizeInBytes: record.sizeInBytes,
    customMetadata,
    state,
    txnIdxEmpty: record.isTxnIndexEmpty,
  });
}

function javaText(className: string, fields: Readonly<Record<string, unknown>>): string {
  const texts = Object.entries(fields).map(([name, value]) => `${name}=${value}`);
  return `${className}{${texts.join(', ')}}`;
}
