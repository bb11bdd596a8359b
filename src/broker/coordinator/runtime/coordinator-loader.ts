import { add64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import type { SnapshotRegistry } from '../../../common/base/collections/snapshot-registry.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { ControlRecordType } from '../../../common/record/control-records.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import type { LoopShare } from '../../../common/runtime/turn-budget.ts';
import type { CoordinatorRecordSerde, CoordinatorShard } from './coordinator-shard.ts';
import type { CoordinatorPartition, PartitionReader } from './partition-writer.ts';

const READ_BYTES_MAX = 256 * 1024;
/** The most empty reads in a row at one offset. Compaction can explain a few; more mean a corrupt log. */
const EMPTY_READS_MAX = 10;

export interface LoadTarget<R> {
  readonly partition: CoordinatorPartition;
  readonly registry: SnapshotRegistry;
  readonly shard: CoordinatorShard<R>;
  /** Once false, the load ends without a result. */
  isWanted(): boolean;
  /** Called for a record that is skipped because it cannot be read, or for a whole batch with its first offset. */
  onUnreadable(offset: Offset, reason: string): void;
  /** Called once for each offset at which the load waits for a repair. */
  onWait(offset: Offset): void;
}

export interface LoadSummary {
  /** Exclusive. */
  readonly endOffset: Offset;
  readonly highWatermark: Offset;
  readonly records: number;
  /** The number of records of unknown types. */
  readonly skipped: number;
  /** The number of records and batches that could not be read. */
  readonly unreadable: number;
}

/** The producer epochs of the transactions that have no marker so far. */
type OpenTransactions = Map<ProducerId, number>;

type Counts = { -readonly [name in 'records' | 'skipped' | 'unreadable']: LoadSummary[name] };

/**
 * Replays a coordinator's partition, from its start to its end, into a shard. The state gets a snapshot at the last
 * batch end that the high watermark has passed, and at every batch end after it. The end includes batches that this
 * broker has fetched as a follower and is still writing, because they will be committed too.
 *
 * A record that cannot be read is skipped: one such record, written by a client, must not take all other groups or
 * transactions of the partition down. At corruption the load waits, until the reader gives it up. Rejects with `KafkaError`
 * of the reader, or `CORRUPT_MESSAGE` where the log has no record batch at an offset below its end.
 */
export async function loadShard<R>(
  turns: LoopShare,
  reader: PartitionReader,
  serde: CoordinatorRecordSerde<R>,
  target: LoadTarget<R>,
): Promise<LoadSummary | undefined> {
  const { partition, registry } = target;
  const bounds = reader.bounds(partition);
  if (bounds === undefined) throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER);
  const counts: Counts = { records: 0, skipped: 0, unreadable: 0 };
  const open: OpenTransactions = new Map();
  let offset = bounds.logStartOffset;
  let emptyReads = 0;
  let waitOffset: Offset | undefined;
  for (;;) {
    const now = reader.bounds(partition);
    if (now === undefined) throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER);
    // A new copy of the log may lack the tombstones of records that were replayed.
    if (now.log !== bounds.log) throw new KafkaError(Errors.REPLICA_NOT_AVAILABLE, 'the log was replaced');
    if (offset >= now.logEndOffset) {
      registry.takeSnapshot(offset);
      return { endOffset: offset, highWatermark: now.highWatermark, ...counts };
    }
    let batches: RecordBatch[];
    try {
      batches = await readSound(reader, partition, offset);
    } catch (error) {
      const next = await reader.afterCorruption?.(partition, offset);
      if (next === undefined) throw error;
      if (!target.isWanted()) return undefined;
      if (next > offset) {
        counts.unreadable++;
        abortAll(open, target.shard);
        target.onUnreadable(offset, `the offsets below ${next} are corrupt, and were not repaired`);
      } else if (waitOffset !== offset) {
        waitOffset = offset;
        target.onWait(offset);
      }
      offset = next;
      continue;
    }
    await turns.next();
    if (!target.isWanted()) return undefined;
    let next = offset;
    for (const batch of batches) {
      if (batch.nextOffset > now.highWatermark) registry.takeSnapshot(next);
      for (const _ of replayBatch(batch, offset, serde, target, counts, open)) {
        if (!turns.isOver) continue;
        await turns.next();
        if (!target.isWanted()) return undefined;
      }
      next = batch.nextOffset;
    }
    // A read returns nothing if the cleaner replaced the segment during it.
    emptyReads = next === offset ? emptyReads + 1 : 0;
    if (emptyReads > EMPTY_READS_MAX)
      throw new KafkaError(Errors.CORRUPT_MESSAGE, `no record batch at offset ${offset}`);
    offset = next;
  }
}

/** The batches from `offset` up to the first with a wrong checksum. Rejects if there is no sound one before it. */
async function readSound(
  reader: PartitionReader,
  partition: CoordinatorPartition,
  offset: Offset,
): Promise<RecordBatch[]> {
  const sound: RecordBatch[] = [];
  for (const batch of storedBatchesOf(await reader.read(partition, offset, READ_BYTES_MAX))) {
    if (batch.nextOffset <= offset) continue;
    if (batch.isValid()) {
      sound.push(batch);
      continue;
    }
    if (sound.length > 0) break;
    reader.suspect?.(partition, offset);
    throw new KafkaError(Errors.CORRUPT_MESSAGE, `the batch at offset ${offset} has a wrong checksum`);
  }
  return sound;
}

/** Skipped bytes may have held markers, and a transaction must not get the outcome of its producer's next one. */
function abortAll<R>(open: OpenTransactions, shard: CoordinatorShard<R>): void {
  for (const [producerId, epoch] of open) shard.replayEndTransactionMarker(producerId, epoch, false);
  open.clear();
}

/** Yields every few records, also inside a batch, so that the event loop can do other work. */
function* replayBatch<R>(
  batch: RecordBatch,
  fromOffset: Offset,
  serde: CoordinatorRecordSerde<R>,
  { shard, onUnreadable }: LoadTarget<R>,
  counts: Counts,
  open: OpenTransactions,
): Generator<void> {
  const skip = (offset: Offset, reason: string): void => {
    counts.unreadable++;
    onUnreadable(offset, reason);
  };
  const producerId = batch.isTransactional ? batch.producerId : -1;
  const { producerEpoch, isControlBatch, maxTimestamp: timestamp } = batch;
  if (isControlBatch) open.delete(producerId);
  else if (batch.isTransactional) open.set(producerId, producerEpoch);
  let next = batch.baseOffset;
  try {
    for (const { offset, key, value } of batch.records()) {
      next = add64(offset, 1);
      if (offset < fromOffset) continue;
      counts.records++;
      yield;
      if (isControlBatch) {
        const type = key !== null && key.length >= 4 ? key.readInt16BE(2) : -1;
        if (type === ControlRecordType.COMMIT || type === ControlRecordType.ABORT) {
          const committed = type === ControlRecordType.COMMIT;
          shard.replayEndTransactionMarker(batch.producerId, producerEpoch, committed);
        }
        continue;
      }
      if (key === null) {
        skip(offset, 'the record has no key');
        continue;
      }
      try {
        const record = serde.deserialize(key, value);
        if (record === undefined) counts.skipped++;
        else shard.replay(record, { offset, producerId, producerEpoch, timestamp });
      } catch (error) {
        skip(offset, String(error));
      }
    }
  } catch (error) {
    skip(next, `the rest of the batch cannot be read: ${String(error)}`);
  }
}
