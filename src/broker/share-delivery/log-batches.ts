import { diff64, type Offset, type ProducerId } from '../../common/base/int64.ts';
import type { HashSecret } from '../log/cleaner/key-hash.ts';
import type { AbortedTransaction, FetchDataInfo } from '../log/read/fetch-data-info.ts';
import type { RecordBatch } from '../../common/record/record-batch.ts';
import { inFormatV2, storedBatchesOf } from '../../common/record/stored-batch.ts';
import type { BatchRoom } from '../../common/runtime/batch-room.ts';
import type { Executor } from '../../common/runtime/runtime.ts';
import type { FetchIsolation } from '../log/state/read-limit.ts';
import type { FetchedBatch } from './in-flight-records.ts';
import { readKeys } from './record-keys.ts';
import type { ShareLog } from './share-log.ts';

/** Batches read from the log, with their properties for share groups. */
export interface LogBatches {
  readonly batches: readonly RecordBatch[];
  readonly fetched: readonly FetchedBatch[];
}

export interface LogBatchesOptions {
  /** The offset to which the offsets of {@link FetchedBatch} are relative. */
  readonly origin: Offset;
  /** The offset from which to read the keys of records; `undefined` for none. */
  readonly keysFrom: Offset | undefined;
  readonly secret: HashSecret;
  readonly executor: Executor;
}

/** How much of a log to read. */
export interface LogExtent {
  readonly maxBytes: number;
  /** The number of records for consumers. The batch that reaches it is read as a whole. */
  readonly records: number;
  readonly isolation: FetchIsolation;
  readonly room?: BatchRoom | undefined;
}

/**
 * Loads the batches of `first`, a read from `offset` on, and reads on until it has enough records. Reading up to the
 * client's byte limit would read many times more than the client acquires.
 */
export async function readBatches(
  log: ShareLog,
  offset: Offset,
  first: FetchDataInfo,
  { maxBytes, records, isolation, room }: LogExtent,
  options: LogBatchesOptions,
): Promise<LogBatches> {
  const all: LogBatches[] = [];
  let data = first;
  let partBytes = first.sizeInBytes;
  let bytesLeft = maxBytes;
  let recordsLeft = records;
  for (let next = offset; ;) {
    const slices: Buffer[] = [];
    for (const slice of data.slices)
      slices.push(
        slice.isLoaded
          ? (slice.load() as Buffer)
          : await slice.load({ kind: 'consumer', name: 'share groups' }, room),
      );
    const looked = logBatches(log, slices, data.abortedTransactions, options);
    const part = looked instanceof Promise ? await looked : looked;
    const last = part.batches.at(-1);
    // The byte limit is too small for the first batch.
    if (last === undefined && partBytes >= bytesLeft) break;
    if (last !== undefined) {
      all.push(part);
      next = last.nextOffset;
      for (const batch of part.batches) bytesLeft -= batch.sizeInBytes;
      for (const batch of part.fetched) if (!batch.isHidden) recordsLeft -= batch.last - batch.first + 1;
      if (recordsLeft <= 0 || bytesLeft <= 0) break;
    }
    // Another read from the tier would start a download that the group may not need.
    if (next >= log.endOffset(isolation) || data.isRemote === true) break;
    partBytes = last === undefined ? bytesLeft : Math.min(2 * partBytes, bytesLeft);
    data = log.read(next, partBytes, isolation, false);
    if (data.sizeInBytes === 0) break;
  }
  if (all.length === 1) return all[0]!;
  return { batches: all.flatMap(({ batches }) => batches), fetched: all.flatMap(({ fetched }) => fetched) };
}

/** Parses the batches in `slices`. Returns a promise if the keys of a large batch must be read. */
function logBatches(
  log: ShareLog,
  slices: readonly Buffer[],
  abortedTransactions: readonly AbortedTransaction[] | undefined,
  { origin, keysFrom, secret, executor }: LogBatchesOptions,
): LogBatches | Promise<LogBatches> {
  const batches = slices.flatMap(slice => Array.from(storedBatchesOf(slice), batch => inFormatV2(batch)));
  const aborted = new AbortedBatches(abortedTransactions ?? []);
  let isAsync = false;
  const fetched = batches.map((batch): FetchedBatch | Promise<FetchedBatch> => {
    const plain: FetchedBatch = {
      first: diff64(batch.baseOffset, origin),
      last: diff64(batch.lastOffset, origin),
      // Compaction may leave a batch without records.
      isHidden: aborted.has(batch) || batch.isControlBatch || batch.count === 0,
    };
    if (keysFrom === undefined || plain.isHidden || batch.lastOffset < keysFrom) return plain;
    const keys = readKeys(batch, keysFrom, origin, secret, executor, log);
    if (!(keys instanceof Promise)) return { ...plain, keys: keys.records, keysTo: keys.to };
    isAsync = true;
    return keys.then(({ records, to }) => ({ ...plain, keys: records, keysTo: to }));
  });
  if (!isAsync) return { batches, fetched: fetched as FetchedBatch[] };
  return Promise.all(fetched).then(all => ({ batches, fetched: all }));
}

/** Finds the batches of aborted transactions, as a consumer does. `has` must be called for each batch in order. */
class AbortedBatches {
  private readonly transactions: AbortedTransaction[];
  private readonly producers = new Set<ProducerId>();

  constructor(transactions: readonly AbortedTransaction[]) {
    this.transactions = [...transactions].sort((a, b) => (a.firstOffset < b.firstOffset ? 1 : -1));
  }

  has(batch: RecordBatch): boolean {
    while (this.transactions.length > 0 && this.transactions.at(-1)!.firstOffset <= batch.lastOffset) {
      this.producers.add(this.transactions.pop()!.producerId);
    }
    if (!batch.isTransactional) return false;
    // A marker ends the transaction of its producer.
    if (batch.isControlBatch) this.producers.delete(batch.producerId);
    return this.producers.has(batch.producerId);
  }
}
