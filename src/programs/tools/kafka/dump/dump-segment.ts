import { compressionNameOf } from '../../../../common/compression/compression-type.ts';
import { ByteReader } from '../../../../common/base/bytes/byte-reader.ts';
import { codecOf } from '../../../../common/protocol/codec.ts';
import {
  KRaftVersionRecord,
  LeaderChangeMessage,
  SnapshotFooterRecord,
  SnapshotHeaderRecord,
  VotersRecord,
} from '../../../../common/protocol/records/data.ts';
import type { Message } from '../../../../common/protocol/schema.ts';
import {
  ControlRecordType,
  controlRecordTypeId,
  decodeControlRecord,
} from '../../../../common/record/control-records.ts';
import { type LegacyMessage, legacyRecords } from '../../../../common/record/message-set.ts';
import type { KafkaRecord, TimestampType } from '../../../../common/record/record.ts';
import { RecordBatch } from '../../../../common/record/record-batch.ts';
import type { DiskFile } from '../../../../common/runtime/runtime.ts';
import { batchesInFile } from '../common/log-file-reader.ts';
import { UnreadableBatchError } from '../../../../common/record/unreadable-batch.ts';
import { messageJson } from '../../../decoding/message-json.ts';
import type { RecordReader } from './record-texts.ts';

export interface LogDumpOptions {
  /** Print each record too. */
  readonly withRecords: boolean;
  /** Formats keys and values; `undefined` if they are not printed. */
  readonly texts: RecordReader | undefined;
  /** Print only keys and values. */
  readonly onlyTexts: boolean;
  readonly maxBytes: number;
  print(line: string): void;
}

/** Offsets that follow each other in a log with a gap between them. */
export type OffsetGap = readonly [before: number | bigint, after: number | bigint];

/** Prints the batches of a log or snapshot file. Returns the offset gaps and the number of invalid bytes at the end. */
export function dumpLog(
  file: DiskFile,
  options: LogDumpOptions,
): { readonly gaps: readonly OffsetGap[]; readonly invalidBytes: number } {
  const gaps: OffsetGap[] = [];
  let last: number | bigint | undefined;
  let end = 0;
  for (const { position, batch } of batchesInFile(file)) {
    if (position + batch.sizeInBytes > options.maxBytes) break;
    options.print(batchLine(batch, position));
    end = position + batch.sizeInBytes;
    if (!options.withRecords) continue;
    try {
      for (const record of batch instanceof RecordBatch ? batch.records() : legacyRecords(batch)) {
        if (last !== undefined && Number(record.offset) !== Number(last) + 1)
          gaps.push([last, record.offset]);
        last = record.offset;
        options.print(recordLine(batch, record, options));
      }
    } catch (error) {
      if (!(error instanceof UnreadableBatchError)) throw error;
      options.print(`| ${error.message}`);
      last = error.batch.lastOffset;
    }
  }
  const isWhole = options.maxBytes >= file.sizeSync();
  return { gaps, invalidBytes: isWhole ? file.sizeSync() - end : 0 };
}

function timeName(type: TimestampType): string {
  return type === 0 ? 'CreateTime' : 'LogAppendTime';
}

function batchLine(batch: RecordBatch | LegacyMessage, position: number): string {
  const fields: (readonly [string, unknown])[] = [];
  if (batch instanceof RecordBatch) {
    const horizon = batch.deleteHorizonMs;
    fields.push(
      ['baseOffset', batch.baseOffset],
      ['lastOffset', batch.lastOffset],
      ['count', batch.count],
      ['baseSequence', batch.baseSequence],
      ['lastSequence', batch.lastSequence],
      ['producerId', batch.producerId],
      ['producerEpoch', batch.producerEpoch],
      ['partitionLeaderEpoch', batch.partitionLeaderEpoch],
      ['isTransactional', batch.isTransactional],
      ['isControl', batch.isControlBatch],
      ['deleteHorizonMs', horizon === undefined ? 'OptionalLong.empty' : `OptionalLong[${horizon}]`],
    );
  } else {
    fields.push(['offset', batch.offset]);
  }
  fields.push(
    ['position', position],
    [timeName(batch.timestampType), batch instanceof RecordBatch ? batch.maxTimestamp : batch.timestamp],
    ['size', batch.sizeInBytes],
    ['magic', batch.magic],
    ['compresscodec', compressionNameOf(batch.compressionType)],
    ['crc', batch.crc],
    ['isvalid', batch.isValid()],
  );
  return fields.map(([name, value]) => `${name}: ${value}`).join(' ');
}

function recordLine(
  batch: RecordBatch | LegacyMessage,
  record: KafkaRecord,
  { texts, onlyTexts }: LogDumpOptions,
): string {
  const isControl = batch instanceof RecordBatch && batch.isControlBatch;
  if (onlyTexts && isControl) return '';
  const { offset, timestamp, key, value, headers, sequence } = record;
  const parts: string[] = [];
  if (!onlyTexts) {
    const sizes = `keySize: ${key?.length ?? -1} valueSize: ${value?.length ?? -1}`;
    parts.push(`offset: ${offset} ${timeName(batch.timestampType)}: ${timestamp} ${sizes}`);
    if (batch instanceof RecordBatch) {
      const keys = (headers ?? []).map(header => header.key).join(',');
      parts.push(`sequence: ${sequence} headerKeys: [${keys}]`);
    }
    if (isControl) parts.push(controlText(record));
  }
  if (texts !== undefined && !isControl) {
    const { key: keyText, payload } = texts(record);
    if (keyText !== undefined) parts.push(`key: ${keyText}`);
    if (payload !== undefined) parts.push(`payload: ${payload}`);
  }
  return `| ${parts.join(' ')}`;
}

/** The control records of the metadata log, with the names that are printed. */
const RAFT_RECORDS: ReadonlyMap<number, readonly [string, Message]> = new Map<
  number,
  readonly [string, Message]
>([
  [ControlRecordType.LEADER_CHANGE, ['LeaderChange:', LeaderChangeMessage]],
  [ControlRecordType.SNAPSHOT_HEADER, ['SnapshotHeader', SnapshotHeaderRecord]],
  [ControlRecordType.SNAPSHOT_FOOTER, ['SnapshotFooter', SnapshotFooterRecord]],
  [ControlRecordType.KRAFT_VERSION, ['KRaftVersion', KRaftVersionRecord]],
  [ControlRecordType.KRAFT_VOTERS, ['KRaftVoters', VotersRecord]],
]);

function controlText(record: KafkaRecord): string {
  const typeId = controlRecordTypeId(record.key);
  const known = RAFT_RECORDS.get(typeId);
  if (known !== undefined) {
    const [name, message] = known;
    const version = Math.min(Math.max(0, record.value!.readInt16BE(0)), message.maxVersion);
    const data = codecOf(message, version).decode(new ByteReader(record.value!));
    return `${name} ${messageJson(message, version, data)}`;
  }
  const control = decodeControlRecord(record);
  if (control.type === ControlRecordType.ABORT || control.type === ControlRecordType.COMMIT) {
    const name = control.type === ControlRecordType.ABORT ? 'ABORT' : 'COMMIT';
    return `endTxnMarker: ${name} coordinatorEpoch: ${control.coordinatorEpoch}`;
  }
  return `controlType: UNKNOWN(${typeId})`;
}
