import type { Offset } from '../../../common/base/int64.ts';
import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { FetchRequest } from '../../../common/protocol/messages/01-fetch.ts';
import { downConvert } from '../../../common/record/down-convert.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import type { FetchPartition } from '../../replication/fetch/fetch-params.ts';
import type { BrokerServices } from '../services/broker-services.ts';

/** The first Fetch versions whose responses use each record format (magic). */
const FIRST_VERSION_OF_MAGIC_1 = 2;
const FIRST_VERSION_OF_MAGIC_2 = 4;
const LAST_VERSION_OF_HARD_LIMITS = 2;

/** The bytes of the first read: about one batch, which usually has records. */
const FIRST_LOOK_BYTES = 1;
/** The bytes of each further read: about 800 transaction markers. */
const NEXT_LOOKS_BYTES = 64 * 1024;

/** Whether answers of this version have records in an old format. */
export function hasOldFormat(version: number): boolean {
  return version < FIRST_VERSION_OF_MAGIC_2;
}

/** Converts records to the newest format that clients of an old `version` can read. Yields after each batch. */
export function* inOldFormat(
  version: number,
  records: readonly Buffer[],
  wanted: FetchPartition,
): Generator<void, Buffer> {
  const magic = version >= FIRST_VERSION_OF_MAGIC_1 ? 1 : 0;
  const messages = yield* downConvert(records, magic, wanted.fetchOffset, wanted.maxBytes);
  // Up to v2 an answer is cut at the requested size, even within a message. The client then asks for more.
  const isCut = version <= LAST_VERSION_OF_HARD_LIMITS && messages.length > wanted.maxBytes;
  // A view would keep the memory of the whole batch until the answer is sent.
  return isCut ? Buffer.from(messages.subarray(0, wanted.maxBytes)) : messages;
}

/**
 * Returns `request` with each fetch offset advanced to the next batch that has a record the old formats can represent.
 * An old consumer advances its position only by the records that it receives, so at transaction markers or in a
 * compaction gap an empty response would leave it stuck forever. The fetch therefore reads, and waits, after them.
 */
export async function behindUnreadable(
  request: FetchRequest,
  broker: BrokerServices,
  mayRead?: (topic: string) => boolean,
): Promise<FetchRequest> {
  const { answers } = broker.runtime.turns;
  const isTurnOver = answers.begin();
  const topics: FetchRequest['topics'][number][] = [];
  // One partition at a time, because each look holds a batch in memory.
  for (const each of request.topics) {
    const partitions = [...each.partitions];
    topics.push({ ...each, partitions });
    if (mayRead?.(each.topic) === false) continue;
    for (const [index, wanted] of partitions.entries()) {
      if (isTurnOver()) await answers.next();
      partitions[index] = { ...wanted, fetchOffset: await readableFrom(each.topic, wanted, broker) };
    }
  }
  return { ...request, topics };
}

/** Errors of the partition or its records are left to the read that follows. */
async function readableFrom(
  topic: string,
  { partition, fetchOffset, partitionMaxBytes }: FetchRequest['topics'][number]['partitions'][number],
  broker: BrokerServices,
): Promise<Offset> {
  const log = broker.replicaManager.partition(topic, partition)?.log;
  let offset = fetchOffset;
  if (log === undefined) return offset;
  try {
    for (let maxBytes = FIRST_LOOK_BYTES; ; maxBytes = NEXT_LOOKS_BYTES) {
      const before = offset;
      // A look at the tier starts the download that the fetch gets, so it has the size of the fetch.
      const size = offset < log.localLogStartOffset ? partitionMaxBytes : maxBytes;
      const { slices } = log.read(offset, size, 'highWatermark', true);
      try {
        for (const slice of slices) {
          for (const batch of storedBatchesOf(await slice.load())) {
            if (isReadable(batch, offset, log.unreadable.maxBytes)) return offset;
            offset = batch.nextOffset;
          }
        }
      } finally {
        for (const slice of slices) slice.release();
      }
      if (offset === before) return offset;
    }
  } catch (error) {
    if (error instanceof KafkaError || error instanceof MalformedError) return offset;
    throw error;
  }
}

function isReadable(batch: RecordBatch, offset: Offset, maxBytes: number): boolean {
  if (batch.isControlBatch || batch.count <= 0) return false;
  // A batch that begins before the offset may have no record at or above the offset.
  if (batch.baseOffset >= offset) return true;
  for (const record of batch.records(maxBytes)) if (record.offset >= offset) return true;
  return false;
}
