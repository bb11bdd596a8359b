import { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import { min64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { BatchRoom } from '../../../common/runtime/batch-room.ts';
import type { FileRange } from '../../../common/runtime/runtime.ts';
import { UNNAMED_USER } from '../disk/volume-user.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { type ReadSteps, runIfQuick, runInTurns } from '../segment/read-steps.ts';
import { SegmentGoneError } from '../segment/segment-indexes.ts';
import type { LogState } from '../state/log-state.ts';
import { cutAt, skipBelow } from './batch-cuts.ts';
import { DiskReader, type LoadedBatches, type ReadLimits, type Receiver } from './disk-reader.ts';
import {
  type AbortedTransaction,
  type FetchDataInfo,
  type FetchSlice,
  LoadedSlice,
} from './fetch-data-info.ts';
import type { TailCacheOfLog } from '../segment/tail-cache.ts';

/**
 * Finds the aborted transactions of the batches in [`start`, `end`). Returns `undefined` if the log changes meanwhile.
 * A gap before them is left out: a consumer would apply an abort whose marker is lost to the next transaction.
 */
type AbortedSearch = (start: Offset, end: Offset) => ReadSteps<readonly AbortedTransaction[] | undefined>;

/** A planned read from disk. */
interface ColdRead {
  readonly limits: ReadLimits;
  readonly segment: LogSegment;
  /** `undefined` if the index could not tell at once. */
  readonly position: number | undefined;
  readonly search: AbortedSearch | undefined;
  /** Gets the result of `search`. */
  readonly aborted: AbortedTransaction[];
}

/** Plans the reads of one log: from the tail cache if it holds the start offset, else one read from disk. */
export class LogReader {
  private readonly log: LogState;
  private readonly tail: TailCacheOfLog;
  private readonly disk: DiskReader;
  /** The number of calls of {@link forgetPlaces}. */
  private changes = 0;

  constructor(log: LogState, tail: TailCacheOfLog) {
    this.log = log;
    this.tail = tail;
    this.disk = new DiskReader(log);
  }

  /** Forgets where earlier reads ended. To be called when the log was changed other than by an append. */
  forgetPlaces(): void {
    this.changes++;
    this.disk.forgetHints();
  }

  /**
   * Plans to read the batches from the one that holds `startOffset` up to the first that ends at `maxOffset` or above
   * (not included). `search` is set for a reader that needs the aborted transactions.
   */
  plan(limits: ReadLimits, search?: AbortedSearch): FetchDataInfo {
    return this.planCached(limits, search) ?? this.planCold(limits, search);
  }

  private planCached(
    { startOffset, maxBytes, maxOffset, minOneMessage }: ReadLimits,
    search: AbortedSearch | undefined,
  ): FetchDataInfo | undefined {
    const { tail } = this;
    let slot = tail.find(startOffset);
    if (slot < 0) return undefined;
    let entry = tail.at(slot)!;
    const fetchOffset = { offset: startOffset, segmentBaseOffset: entry.segment.baseOffset };
    const slices: FetchSlice[] = [];
    let from = skipBelow(entry.records, startOffset);
    let taken = 0;
    let upperBound = startOffset;
    for (;;) {
      const { records } = entry;
      let end = records.length;
      if (entry.nextOffset > maxOffset || taken + end - from > maxBytes) {
        end = cutAt(records, from, maxBytes - taken, maxOffset, minOneMessage && taken === 0);
      }
      if (end > from) {
        slices.push(
          new LoadedSlice(from === 0 && end === records.length ? records : records.subarray(from, end)),
        );
        taken += end - from;
        upperBound = end === records.length ? entry.nextOffset : min64(entry.nextOffset, maxOffset);
      }
      if (end < records.length) break;
      const next = tail.at(++slot);
      if (next === undefined) break;
      entry = next;
      from = 0;
    }
    const abortedTransactions = search && this.quickly(search(startOffset, upperBound))?.map(forConsumer);
    if (search === undefined || abortedTransactions !== undefined)
      return { fetchOffset, slices, sizeInBytes: taken, abortedTransactions };
    for (const slice of slices) slice.release();
    return undefined;
  }

  private planCold(limits: ReadLimits, search: AbortedSearch | undefined): FetchDataInfo {
    const { startOffset, maxBytes } = limits;
    const { segments } = this.log;
    const hinted = this.disk.hintFor(startOffset);
    let segment = hinted?.segment ?? segments.floor(startOffset);
    if (segment === undefined)
      throw new KafkaError(Errors.OFFSET_OUT_OF_RANGE, `no segment holds offset ${startOffset}`);
    while (segment.writtenBytes === 0 && segment !== segments.active && !segment.hasLostEnd) {
      segment = segments.higher(segment.baseOffset)!;
    }
    const position = hinted?.position ?? this.quickly(segment.indexes.floorSteps(startOffset));
    // If no batch at the end of the segment holds the offset, as after compaction, the read goes on in the next one.
    const mayGoOn =
      hinted === undefined &&
      segment !== segments.active &&
      startOffset > (segment.indexes.offsets.last?.offset ?? segment.baseOffset);
    const sizeInBytes = mayGoOn ? maxBytes : Math.min(maxBytes, segment.writtenBytes - (position ?? 0));
    const read: ColdRead = { limits, segment, position, search, aborted: [] };
    const slice = new ColdSlice(sizeInBytes, receiver => this.load(read, receiver));
    return {
      fetchOffset: { offset: startOffset, segmentBaseOffset: segment.baseOffset },
      slices: sizeInBytes > 0 || limits.minOneMessage ? [slice] : [],
      sizeInBytes,
      abortedTransactions: search && read.aborted,
    };
  }

  /** The result of `steps`, if they need no wait. Otherwise {@link load} repeats them, and reports their errors. */
  private quickly<T>(steps: ReadSteps<T | undefined>): T | undefined {
    try {
      return runIfQuick(steps);
    } catch (error) {
      if (this.log.dir.storageError(error) instanceof KafkaError) return undefined;
      throw error;
    }
  }

  /** Has no batches if the log has changed since the read was planned: the reader then plans a new one. */
  private async load(
    { limits, segment, position, search, aborted }: ColdRead,
    receiver: Receiver,
  ): Promise<LoadedBatches['records'] | undefined> {
    const { changes } = this;
    const { truncations, deleted } = segment;
    let batches: LoadedBatches | undefined;
    try {
      const start = position ?? (await runInTurns(segment.indexes.floorSteps(limits.startOffset)));
      if (segment.truncations !== truncations) return undefined;
      batches = await this.disk.load(segment, start, limits, receiver);
      if (search === undefined || batches === undefined) return batches?.records;
      const found = await runInTurns(search(batches.firstOffset, batches.nextOffset));
      // Compaction and retention take the entries of the transaction indexes with them.
      if (this.changes === changes && !deleted && fill(aborted, found)) return batches.records;
    } catch (error) {
      release(batches?.records);
      if (error instanceof SegmentGoneError) return undefined;
      throw this.log.dir.storageError(error);
    }
    release(batches.records);
    return undefined;
  }
}

function release(records: LoadedBatches['records'] | undefined): void {
  if (records instanceof MemoryReference) records.release();
}

function forConsumer({ producerId, firstOffset }: AbortedTransaction): AbortedTransaction {
  return { producerId, firstOffset };
}

/** Returns whether the search had a result. */
function fill(aborted: AbortedTransaction[], found: readonly AbortedTransaction[] | undefined): boolean {
  aborted.length = 0;
  for (const txn of found ?? []) aborted.push(forConsumer(txn));
  return found !== undefined;
}

/** Batches that are still on disk. */
class ColdSlice implements FetchSlice {
  readonly isLoaded = false;
  readonly sizeInBytes: number;
  private readonly read: (receiver: Receiver) => Promise<LoadedBatches['records'] | undefined>;
  private loaded: LoadedBatches['records'] | undefined;

  constructor(sizeInBytes: number, read: ColdSlice['read']) {
    this.sizeInBytes = sizeInBytes;
    this.read = read;
  }

  load(user = UNNAMED_USER, room?: BatchRoom): Promise<Buffer> {
    return this.take({ user, sendsFiles: false, room }) as Promise<Buffer>;
  }

  loadForSocket(user = UNNAMED_USER, room?: BatchRoom): Promise<Buffer | FileRange> {
    return this.take({ user, sendsFiles: true, room });
  }

  private async take(receiver: Receiver): Promise<Buffer | FileRange> {
    const loaded = await this.read(receiver);
    this.loaded = loaded;
    return loaded instanceof MemoryReference ? loaded.bytes : (loaded ?? Buffer.alloc(0));
  }

  release(): void {
    release(this.loaded);
  }
}
