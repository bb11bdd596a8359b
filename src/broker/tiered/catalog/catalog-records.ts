import { ownCopy } from '../../../common/base/bytes/own-copy.ts';
import { ByteReader, MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../common/base/bytes/byte-writer.ts';
import type { Timestamp } from '../../../common/base/int64.ts';
import { type Uuid, uuidToBytes } from '../../../common/base/uuid.ts';
import { partitionForKey } from '../../../common/client/producer/partitioner.ts';
import { topicNameProblem } from '../../metadata/topic-name.ts';
import { codecOf } from '../../../common/protocol/codec.ts';
import {
  RemoteLogSegmentMetadataRecord,
  RemoteLogSegmentMetadataUpdateRecord,
  RemotePartitionDeleteMetadataRecord,
} from '../../../common/protocol/records/remote-storage-records.ts';
import type { Infer, Input, Message } from '../../../common/protocol/schema.ts';
import { RecordBatchBuilder } from '../../../common/record/record-batch-builder.ts';
import { type RemoteSegment, SegmentState, type TopicIdPartition } from '../remote-segment.ts';
import { PartitionDeletion } from './segment-catalog.ts';

/*
 * The records of `__remote_log_metadata`, as Apache Kafka writes them. A record has no key. Its value:
 *
 *     frame version  uvarint  1
 *     type           uvarint  0: a segment, 1: a change of its state, 2: the deletion of a partition
 *     version        uvarint  0
 *     message        the rest; each type begins with the topic's name, its id and the partition
 */

const FRAME_VERSION = 1;
/** A value whose first byte is higher is text or other data that no broker has written. */
const PLAUSIBLE_FRAME_VERSION_MAX = 8;
const VERSION = 0;
/** A batch is encoded in one step, and every broker applies it in one. This size holds about 900 updates. */
const BATCH_MAX_BYTES = 64 * 1024;

interface Change {
  readonly partition: TopicIdPartition;
  readonly brokerId: number;
  readonly changedMs: Timestamp;
}

export interface SegmentUpdate extends Change {
  readonly type: 'update';
  readonly id: Uuid;
  readonly state: SegmentState;
  /** Apache Kafka replaces the segment's value with this one, so every update repeats it. */
  readonly customMetadata: Buffer | null;
}

export interface DeletionUpdate extends Change {
  readonly type: 'deletion';
  readonly state: PartitionDeletion;
}

export type CatalogRecord = ({ readonly type: 'segment' } & RemoteSegment) | SegmentUpdate | DeletionUpdate;

/** The partition of `__remote_log_metadata`, out of `count`, that has the records of a user's partition. */
export function catalogPartitionOf({ topicId, partition }: TopicIdPartition, count: number): number {
  // Java's Objects.hash(low half of the id, high half, partition). The hash of a long is the XOR of its halves.
  const id = uuidToBytes(topicId);
  const parts = [id.readInt32BE(8) ^ id.readInt32BE(12), id.readInt32BE(0) ^ id.readInt32BE(4), partition];
  const key = Buffer.alloc(4);
  key.writeInt32BE(parts.reduce((hash, part) => (Math.imul(hash, 31) + part) | 0, 1));
  return partitionForKey(key, count);
}

/** The two records that make a segment known in the state COPY_FINISHED. */
export function finishedSegmentRecords(segment: RemoteSegment): CatalogRecord[] {
  const { partition, id, brokerId, changedMs, customMetadata } = segment;
  return [
    { ...segment, type: 'segment', state: SegmentState.COPY_STARTED },
    { type: 'update', partition, id, brokerId, changedMs, customMetadata, state: SegmentState.COPY_FINISHED },
  ];
}

/**
 * Packs records into batches with the base offset 0, each small enough for one Produce request. The records of a group
 * stay in one batch. All records must belong to the same partition of `__remote_log_metadata`.
 */
export function* catalogBatches(
  groups: Iterable<readonly CatalogRecord[]>,
  timestamp: Timestamp,
): Generator<Buffer, void, undefined> {
  let builder = new RecordBatchBuilder();
  for (const group of groups) {
    for (const record of group) builder.append({ timestamp, key: null, value: encodeCatalogRecord(record) });
    if (builder.sizeInBytes < BATCH_MAX_BYTES) continue;
    yield builder.build();
    builder = new RecordBatchBuilder();
  }
  if (builder.count > 0) yield builder.build();
}

export function encodeCatalogRecord(record: CatalogRecord): Buffer {
  const { topic: name, topicId: id, partition } = record.partition;
  const topicIdPartition = { name, id, partition };
  const change = { brokerId: record.brokerId, eventTimestampMs: record.changedMs };
  if (record.type === 'deletion') {
    const deletion = { ...change, topicIdPartition, remotePartitionDeleteState: record.state };
    return framed(RemotePartitionDeleteMetadataRecord, deletion);
  }
  const update = {
    ...change,
    remoteLogSegmentId: { topicIdPartition, id: record.id },
    customMetadata: record.customMetadata,
    remoteLogSegmentState: record.state,
  };
  if (record.type === 'update') return framed(RemoteLogSegmentMetadataUpdateRecord, update);
  return framed(RemoteLogSegmentMetadataRecord, {
    ...update,
    startOffset: record.startOffset,
    endOffset: record.endOffset,
    maxTimestampMs: record.maxTimestamp,
    segmentLeaderEpochs: record.epochs.map(each => ({ leaderEpoch: each.epoch, offset: each.startOffset })),
    segmentSizeInBytes: record.sizeInBytes,
    txnIndexEmpty: record.isTxnIndexEmpty,
  });
}

function framed<M extends Message>(message: M, data: Input<M>): Buffer {
  const writer = new ByteWriter(128);
  writer.uvarint(FRAME_VERSION);
  writer.uvarint(message.apiKey!);
  writer.uvarint(VERSION);
  codecOf(message, VERSION).encode(writer, data);
  return writer.concat();
}

/** Whether a value may come from a broker of any version. Anything else was produced to the topic by mistake. */
export function isFromBroker(value: Buffer): boolean {
  return value.length > 0 && value[0]! >= FRAME_VERSION && value[0]! <= PLAUSIBLE_FRAME_VERSION_MAX;
}

/** Throws {@link MalformedError}. The result shares no memory with `value`. */
export function decodeCatalogRecord(value: Buffer): CatalogRecord {
  const reader = new ByteReader(value);
  const frameVersion = reader.uvarint();
  if (frameVersion !== FRAME_VERSION) throw new MalformedError(`frame version ${frameVersion} is unknown`);
  const type = reader.uvarint();
  const version = reader.uvarint();
  if (version !== VERSION) throw new MalformedError(`version ${version} of record type ${type} is unknown`);
  const record = decodeMessage(type, reader);
  if (reader.remaining !== 0) throw new MalformedError(`${reader.remaining} bytes follow the record`);
  return record;
}

/** The partition that an unreadable record concerns; `undefined` if its start cannot be read either. */
export function partitionNamedBy(value: Buffer): TopicIdPartition | undefined {
  const reader = new ByteReader(value);
  try {
    if (reader.uvarint() !== FRAME_VERSION) return undefined;
    // Skip the type and the version.
    reader.uvarint();
    reader.uvarint();
    return partitionOf({
      name: reader.utf8(reader.uvarint() - 1),
      id: reader.uuid(),
      partition: reader.int32(),
    });
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}

function decodeMessage(type: number, reader: ByteReader): CatalogRecord {
  switch (type) {
    case RemoteLogSegmentMetadataRecord.apiKey:
      return segmentOf(codecOf(RemoteLogSegmentMetadataRecord, VERSION).decode(reader));
    case RemoteLogSegmentMetadataUpdateRecord.apiKey: {
      const data = codecOf(RemoteLogSegmentMetadataUpdateRecord, VERSION).decode(reader);
      return {
        type: 'update',
        partition: partitionOf(data.remoteLogSegmentId.topicIdPartition),
        id: data.remoteLogSegmentId.id,
        state: stateOf(data.remoteLogSegmentState, SegmentState.DELETE_FINISHED) as SegmentState,
        customMetadata: data.customMetadata && ownCopy(data.customMetadata),
        brokerId: data.brokerId,
        changedMs: data.eventTimestampMs,
      };
    }
    case RemotePartitionDeleteMetadataRecord.apiKey: {
      const data = codecOf(RemotePartitionDeleteMetadataRecord, VERSION).decode(reader);
      return {
        type: 'deletion',
        partition: partitionOf(data.topicIdPartition),
        state: stateOf(data.remotePartitionDeleteState, PartitionDeletion.FINISHED) as PartitionDeletion,
        brokerId: data.brokerId,
        changedMs: data.eventTimestampMs,
      };
    }
    default:
      throw new MalformedError(`record type ${type} is unknown`);
  }
}

function segmentOf(data: Infer<typeof RemoteLogSegmentMetadataRecord>): CatalogRecord {
  const { startOffset, endOffset, segmentSizeInBytes: sizeInBytes } = data;
  if (startOffset < 0 || endOffset < startOffset || sizeInBytes < 0)
    throw new MalformedError(`a segment has offsets ${startOffset} to ${endOffset} and ${sizeInBytes} bytes`);
  return {
    type: 'segment',
    partition: partitionOf(data.remoteLogSegmentId.topicIdPartition),
    id: data.remoteLogSegmentId.id,
    startOffset,
    endOffset,
    maxTimestamp: data.maxTimestampMs,
    sizeInBytes,
    epochs: data.segmentLeaderEpochs
      .map(({ leaderEpoch, offset }) => ({ epoch: leaderEpoch, startOffset: offset }))
      .sort((a, b) => a.epoch - b.epoch),
    isTxnIndexEmpty: data.txnIndexEmpty,
    customMetadata: data.customMetadata && ownCopy(data.customMetadata),
    brokerId: data.brokerId,
    changedMs: data.eventTimestampMs,
    state: stateOf(data.remoteLogSegmentState, SegmentState.DELETE_FINISHED) as SegmentState,
  };
}

/** The name becomes part of the keys of objects, so it must be a valid topic name. */
function partitionOf(entry: { name: string; id: Uuid; partition: number }): TopicIdPartition {
  const problem = entry.partition < 0 ? 'the partition is negative' : topicNameProblem(entry.name);
  if (problem !== undefined) throw new MalformedError(problem);
  return { topicId: entry.id, topic: entry.name, partition: entry.partition };
}

function stateOf(state: number, last: number): number {
  if (state < 0 || state > last) throw new MalformedError(`state ${state} is unknown`);
  return state;
}
