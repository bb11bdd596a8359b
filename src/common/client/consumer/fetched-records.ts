import { add64, type Offset } from '../../base/int64.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { ControlRecordType, controlRecordTypeId } from '../../record/control-records.ts';
import { LegacyMessage, legacyRecords } from '../../record/message-set.ts';
import type { KafkaRecord, TimestampType } from '../../record/record.ts';
import { MAGIC_POSITION, MAGIC_V2, HEADER_SIZE_UP_TO_MAGIC, RecordBatch } from '../../record/record-batch.ts';
import { UnreadableBatchError } from '../../record/unreadable-batch.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

/** A consumed record. */
export interface ReadRecord extends KafkaRecord, TopicPartition {
  readonly timestampType: TimestampType | undefined;
  /** How often the record has been delivered to a share group; `undefined` for other consumers. */
  readonly deliveryCount?: number;
}

/** The answer to a fetch of one partition. */
export interface FetchedPartition extends TopicPartition {
  readonly bytes: Buffer;
  /** The aborted transactions in `bytes`; `null` when reading uncommitted. */
  readonly abortedTransactions:
    | readonly { readonly producerId: number | bigint; readonly firstOffset: Offset }[]
    | null;
}

/** Finds the batches of a fetch that a consumer does not get: transaction markers, and aborted records. */
export class BatchFilter {
  private readonly waiting: NonNullable<FetchedPartition['abortedTransactions']>[number][];
  private readonly aborted = new Set<number | bigint>();

  constructor(abortedTransactions: FetchedPartition['abortedTransactions']) {
    this.waiting = [...(abortedTransactions ?? [])].sort((a, b) => (a.firstOffset < b.firstOffset ? -1 : 1));
  }

  /** Must be called for every batch, in order. */
  skips(batch: RecordBatch): boolean {
    const { waiting, aborted } = this;
    while (waiting.length > 0 && waiting[0]!.firstOffset <= batch.lastOffset) {
      aborted.add(waiting.shift()!.producerId);
    }
    if (!batch.isControlBatch) return batch.isTransactional && aborted.has(batch.producerId);
    const [marker] = batch.records();
    if (marker !== undefined && controlRecordTypeId(marker.key) === ControlRecordType.ABORT) {
      aborted.delete(batch.producerId);
    }
    return true;
  }
}

/**
 * Decodes the records at or after the offset `from`, in order. It skips transaction markers and the records of
 * `abortedTransactions`. `nextOffset` is the offset for the next fetch.
 *
 * The result ends before an unreadable batch. If that batch comes first, it throws INVALID_RECORD. With `onUnreadable`
 * it passes that error to the callback instead, and goes on after the batch.
 */
export function readFetched(
  { topic, partition, bytes, abortedTransactions }: FetchedPartition,
  from: Offset,
  onUnreadable?: (error: KafkaError) => void,
): { readonly records: ReadRecord[]; readonly nextOffset: Offset } {
  const records: ReadRecord[] = [];
  let nextOffset = from;
  const add = (record: KafkaRecord, timestampType: TimestampType | undefined): void => {
    if (record.offset >= from) records.push({ ...record, topic, partition, timestampType });
  };
  const filter = new BatchFilter(abortedTransactions);
  for (let position = 0; bytes.length - position >= HEADER_SIZE_UP_TO_MAGIC;) {
    if (bytes.readInt8(position + MAGIC_POSITION) !== MAGIC_V2) {
      const message = LegacyMessage.at(bytes, position);
      if (message === undefined) break;
      position = message.end;
      for (const record of legacyRecords(message)) {
        add(record, record.timestamp < 0 ? undefined : message.timestampType);
      }
      nextOffset = add64(message.offset, 1);
      continue;
    }
    const batch = RecordBatch.at(bytes, position);
    if (batch === undefined) break;
    position = batch.end;
    try {
      if (!filter.skips(batch)) for (const record of batch.records()) add(record, batch.timestampType);
    } catch (cause) {
      if (!(cause instanceof UnreadableBatchError)) throw cause;
      const advice = `The records after it begin at offset ${batch.nextOffset}`;
      const error = new KafkaError(
        Errors.INVALID_RECORD,
        `in ${partitionKey(topic, partition)}, ${cause.message}. ${advice}`,
      );
      if (onUnreadable !== undefined) onUnreadable(error);
      else if (nextOffset > from) break;
      else throw error;
    }
    nextOffset = batch.nextOffset;
  }
  return { records, nextOffset };
}
