import { add64, min64, type Offset, type Timestamp } from '../../../common/base/int64.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import { OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TRANSACTION_INDEX_SUFFIX } from '../log-file-names.ts';
import type { BatchVisitor, ScanResult } from './batch-scanner.ts';
import { LogFile } from './log-file.ts';
import { CorruptIndexError } from './index-file.ts';
import type { IndexMemory } from './index-memory.ts';
import { OFFSET_INDEX_ENTRY_BYTES, OffsetIndex } from './offset-index.ts';
import { type ReadSteps, runInTurns, runNow } from './read-steps.ts';
import { TIME_INDEX_ENTRY_BYTES, TimeIndex, type TimestampOffset } from './time-index.ts';
import { type AbortedTxn, TransactionIndex } from './transaction-index.ts';

const DEFAULT_INDEX_INTERVAL_BYTES = 4096;
/** The most bytes between two index entries, except for a single larger batch. */
const UNINDEXED_BYTES_MAX = 4 * 1024 * 1024;
/** Enough to read the index files of a segment and to verify them. A rebuild from a larger .log exceeds it. */
const PREPARE_NOW_BYTES = 16 * 1024 * 1024;
const NO_INDEX_FILES: IndexFilesOnDisk = {
  hasOffsetIndex: false,
  hasTimeIndex: false,
  hasTransactionIndex: false,
};

/** Shared by the segments of all logs of a broker. */
export interface SegmentEnvironment {
  readonly disk: Disk;
  readonly indexMemory: IndexMemory;
}

/** The index files that a listing of the directory shows for a segment. */
export interface IndexFilesOnDisk {
  readonly hasOffsetIndex: boolean;
  readonly hasTimeIndex: boolean;
  readonly hasTransactionIndex: boolean;
}

/** The segment that is indexed: its .log is verified against the indexes, and they are rebuilt from it. */
export interface IndexedSegment {
  readonly baseOffset: Offset;
  readonly log: LogFile;
  readonly stagedBytes: number;
  readonly writtenBytes: number;
  canHold(offset: Offset): boolean;
  scanSteps(from: number, to: number, visit: BatchVisitor): ReadSteps<ScanResult>;
}

type IndexedBatch = Pick<RecordBatch, 'lastOffset' | 'maxTimestamp'>;

/**
 * The offset, time and transaction index of one segment. They are read from disk when they are first needed, verified
 * against the .log, and rebuilt from it if they are missing or damaged. {@link IndexMemory} may unload them again.
 */
export class SegmentIndexes {
  readonly offsets: OffsetIndex;
  readonly times: TimeIndex;
  readonly transactions: TransactionIndex;
  /** The file of the transaction index was damaged. The index is empty until a replay of the log has rebuilt it. */
  transactionsLost = false;
  /** The transaction index comes from an earlier process or is wrong, and no `TransactionAudit` has put it right. */
  needsAudit = false;
  /**
   * How the .log ended when the indexes were verified or rebuilt: the offset after its last batch, or `damaged` if a bad
   * batch was met. `undefined` if this process has indexed the batches as they came.
   */
  loadedEnd: Offset | 'damaged' | undefined;
  /** Set while {@link prepare} reads or rebuilds the indexes off the event loop. Rejects with the error of a read. */
  preparing: Promise<void> | undefined;

  private readonly environment: SegmentEnvironment;
  private readonly segment: IndexedSegment;
  /** The indexes were verified against the .log, or built by this process. They may be unloaded nevertheless. */
  private isVerified = false;
  /** The offset index or the time index does not match the .log and must be rebuilt. */
  private isDamaged = false;
  private bytesSinceLastEntry = 0;
  private maxTimestamp: TimestampOffset | undefined;

  /** `prefix`: the path of the index files without their suffixes. */
  constructor(
    environment: SegmentEnvironment,
    prefix: string,
    files: IndexFilesOnDisk,
    segment: IndexedSegment,
  ) {
    const { disk } = environment;
    const { baseOffset } = segment;
    this.environment = environment;
    this.segment = segment;
    this.offsets = new OffsetIndex(
      new LogFile(disk, prefix + OFFSET_INDEX_SUFFIX, files.hasOffsetIndex),
      baseOffset,
    );
    this.times = new TimeIndex(new LogFile(disk, prefix + TIME_INDEX_SUFFIX, files.hasTimeIndex), baseOffset);
    this.transactions = new TransactionIndex(
      new LogFile(disk, prefix + TRANSACTION_INDEX_SUFFIX, files.hasTransactionIndex),
    );
    if (segment.writtenBytes === 0 && !files.hasOffsetIndex && !files.hasTimeIndex) {
      this.isVerified = true;
      this.maxTimestamp = { timestamp: -1, offset: baseOffset };
    }
  }

  get files(): LogFile[] {
    return [this.offsets.index.file, this.times.index.file, this.transactions.index.file];
  }

  // Loading.

  /** Loads the indexes into memory, reading on the event loop. See {@link prepareSteps}. */
  prepareNow(): void {
    if (this.isVerified && this.isLoaded) this.environment.indexMemory.touch(this);
    else runNow(this.prepareSteps());
  }

  /**
   * Returns whether the indexes are in memory, and reads them if they are not. A rebuild from a large .log, and any
   * read from a slow disk, is only started: it runs off the event loop, and the answer is `false` until it is done.
   */
  prepare(): boolean {
    if (this.isVerified && this.isLoaded) {
      this.environment.indexMemory.touch(this);
      return true;
    }
    if (this.preparing !== undefined) return false;
    const prepared = runInTurns(this.prepareSteps(), PREPARE_NOW_BYTES);
    if (prepared === undefined) return true;
    this.preparing = prepared;
    const onEnd = (): void => {
      this.preparing = undefined;
    };
    // After an error the next call tries again, and throws it if it occurs on the event loop.
    prepared.then(onEnd, onEnd);
    return false;
  }

  /**
   * Reads the indexes into memory. They are accepted only if their last entries match the batches in the .log, else
   * they are rebuilt. Between two steps another caller may have prepared them, and batches may have been appended.
   */
  *prepareSteps(): ReadSteps<void> {
    while (!this.isVerified || !this.isLoaded) {
      yield* this.loadTransactions();
      if (this.isDamaged || !(yield* this.load())) {
        yield* this.rebuild();
        continue;
      }
      if (this.isVerified) continue;
      const highest = yield* this.verify();
      if (this.isVerified) continue;
      if (highest === undefined) {
        yield* this.rebuild();
      } else {
        this.maxTimestamp = highest;
        this.isVerified = true;
      }
    }
    this.environment.indexMemory.touch(this);
  }

  private *loadTransactions(): ReadSteps<void> {
    try {
      yield* this.transactions.load();
    } catch (error) {
      if (!(error instanceof CorruptIndexError)) throw error;
      this.transactions.index.resetDamaged();
      this.transactionsLost = true;
    }
  }

  /** Loads the offset index and the time index. Returns `false` if one of them is missing or damaged. */
  private *load(): ReadSteps<boolean> {
    const { offsets, times, segment } = this;
    if (segment.writtenBytes > 0 && !(offsets.index.file.exists && times.index.file.exists)) return false;
    let isLoaded = true;
    // The second is read in any case: if its file was removed, the rebuild must create it.
    for (const steps of [offsets.load(segment.writtenBytes), times.load()]) {
      try {
        yield* steps;
      } catch (error) {
        if (!(error instanceof CorruptIndexError)) throw error;
        isLoaded = false;
      }
    }
    return isLoaded;
  }

  /**
   * Returns the last entry of the time index; `undefined` if the last entries of the indexes do not match the batches
   * that they point to, or if entries are missing at the end.
   */
  private *verify(): ReadSteps<TimestampOffset | undefined> {
    const { segment } = this;
    const last = this.offsets.lastEntry();
    const lastTime = this.times.lastEntry();
    const start = last?.position ?? 0;
    let endOfLast: Offset | undefined;
    let end: Offset = segment.baseOffset;
    let isSound = true;
    const { outcome } = yield* segment.scanSteps(start, segment.writtenBytes, (batch, position) => {
      endOfLast ??= batch.lastOffset;
      end = batch.lastOffset;
      isSound &&= batch.isValid();
      return batch.maxTimestamp <= lastTime.timestamp && position - start <= UNINDEXED_BYTES_MAX;
    });
    if (!this.isVerified)
      this.noteEnd(isSound && outcome === 'end', endOfLast === undefined ? undefined : end);
    if (outcome === 'stopped' || lastTime.offset > end) return undefined;
    if (last !== undefined && endOfLast !== last.offset) return undefined;
    if (this.times.entries === 0) return lastTime;
    let found: Timestamp | undefined;
    const from = this.offsets.lookup(lastTime.offset)?.position ?? 0;
    yield* segment.scanSteps(from, segment.writtenBytes, batch => {
      if (batch.lastOffset < lastTime.offset) return true;
      found = batch.maxTimestamp;
      return false;
    });
    return found === lastTime.timestamp ? lastTime : undefined;
  }

  /**
   * Builds the offset index and the time index from the .log. `isDamaged` keeps the old ones unused meanwhile. If the
   * .log is the one at fault, the highest timestamp of the old time index stays, because retention goes by it.
   */
  private *rebuild(): ReadSteps<void> {
    this.isVerified = false;
    this.isDamaged = true;
    const { segment } = this;
    const rebuilt = new SegmentIndexes(this.environment, '', NO_INDEX_FILES, segment);
    rebuilt.reset();
    const stored = this.times.lastEntry();
    let isSound = true;
    let highest: Offset | undefined;
    const order = new OffsetOrder(segment.baseOffset);
    const { outcome } = yield* segment.scanSteps(0, segment.writtenBytes, (batch, position, successor) => {
      const { lastOffset, maxTimestamp } = batch;
      isSound &&= batch.isValid();
      // An entry with a damaged offset would lead look-ups past their records.
      if (order.accept(batch, successor) && segment.canHold(lastOffset)) {
        highest = lastOffset;
        rebuilt.add(batch, position, batch.sizeInBytes, DEFAULT_INDEX_INTERVAL_BYTES);
      } else if (maxTimestamp > rebuilt.maxTimestamp!.timestamp) {
        rebuilt.maxTimestamp = { timestamp: maxTimestamp, offset: highest ?? segment.baseOffset };
      }
      return true;
    });
    if (this.isVerified) return;
    this.noteEnd(isSound && outcome === 'end', highest);
    const isLogAtFault = this.loadedEnd === 'damaged' || highest === undefined || highest < stored.offset;
    if (isLogAtFault && stored.timestamp > rebuilt.maxTimestamp!.timestamp)
      rebuilt.maxTimestamp = { timestamp: stored.timestamp, offset: highest ?? segment.baseOffset };
    this.offsets.index.takeFrom(rebuilt.offsets.index);
    this.times.index.takeFrom(rebuilt.times.index);
    this.maxTimestamp = rebuilt.maxTimestamp!;
    this.bytesSinceLastEntry = rebuilt.bytesSinceLastEntry;
    this.times.maybeAppend(this.maxTimestamp.timestamp, this.maxTimestamp.offset);
    this.isVerified = true;
    this.isDamaged = false;
    this.persist();
  }

  private noteEnd(isSound: boolean, lastOffset: Offset | undefined): void {
    const { segment } = this;
    if (!isSound || (lastOffset !== undefined && !segment.canHold(lastOffset))) this.loadedEnd = 'damaged';
    else this.loadedEnd = lastOffset === undefined ? segment.baseOffset : add64(lastOffset, 1);
  }

  // Looking up.

  /** Whether {@link maxTimestampSoFar} can answer without reading the indexes. */
  get knowsMaxTimestamp(): boolean {
    return this.maxTimestamp !== undefined;
  }

  /** The highest timestamp, with the last offset of its batch; (-1, base offset) if the segment has no timestamps. */
  maxTimestampSoFar(): TimestampOffset {
    if (this.maxTimestamp === undefined) this.prepareNow();
    return this.maxTimestamp!;
  }

  /** Whether the offset index or the time index has reached `maxBytes` (`segment.index.bytes`). */
  isFull(maxBytes: number): boolean {
    const offsetEntriesMax = Math.floor(maxBytes / OFFSET_INDEX_ENTRY_BYTES);
    // One time index entry is reserved for the end of the segment.
    const timeEntriesMax = Math.floor(maxBytes / TIME_INDEX_ENTRY_BYTES) - 1;
    return this.offsets.entries >= offsetEntriesMax || this.times.entries >= timeEntriesMax;
  }

  // Changing.

  /** Indexes the next batch: adds entries if `indexIntervalBytes` have passed since the last ones. */
  add(batch: IndexedBatch, position: number, size: number, indexIntervalBytes: number): void {
    const timestamp = batch.maxTimestamp;
    const { maxTimestamp } = this;
    if (maxTimestamp === undefined || timestamp > maxTimestamp.timestamp) {
      this.maxTimestamp = { timestamp, offset: batch.lastOffset };
    }
    if (this.bytesSinceLastEntry > indexIntervalBytes) {
      this.offsets.append(batch.lastOffset, position);
      this.addMaxTimestamp();
      this.bytesSinceLastEntry = 0;
    }
    this.bytesSinceLastEntry += size;
  }

  /** Adds the highest timestamp so far to the time index, if its last entry is lower. */
  addMaxTimestamp(): void {
    this.times.maybeAppend(this.maxTimestamp!.timestamp, this.maxTimestamp!.offset);
  }

  appendAbortedTxn(txn: AbortedTxn): void {
    this.prepareNow();
    this.transactions.append(txn);
  }

  /** Whether the transaction index, which must be prepared, has exactly `txns`. */
  hasAbortedTxns(txns: readonly AbortedTxn[]): boolean {
    const { transactions } = this;
    const isSame = (txn: AbortedTxn, slot: number): boolean =>
      Object.entries(transactions.entry(slot)).every(
        ([name, value]) => txn[name as keyof AbortedTxn] === value,
      );
    return !this.transactionsLost && transactions.entries === txns.length && txns.every(isSame);
  }

  /**
   * Lets the transaction index have exactly `txns`. Its file is replaced atomically if it has others, or if
   * `isFileDamaged`. Returns `false` if the file is in use: the next {@link persist} then replaces it.
   */
  replaceAbortedTxns(txns: readonly AbortedTxn[], isFileDamaged = false): boolean {
    this.prepareNow();
    const { transactions } = this;
    if (isFileDamaged || !this.hasAbortedTxns(txns)) {
      transactions.index.resetDamaged();
      for (const txn of txns) transactions.append(txn);
      this.transactionsLost = false;
    }
    if (transactions.isEmpty && !transactions.index.file.exists) return true;
    transactions.index.persist();
    return transactions.index.isStored;
  }

  /** Empties all three indexes, before the batches of the segment are added again. */
  reset(): void {
    this.offsets.index.reset();
    this.times.index.reset();
    this.transactions.index.reset();
    this.transactionsLost = false;
    this.loadedEnd = undefined;
    this.maxTimestamp = { timestamp: -1, offset: this.segment.baseOffset };
    this.bytesSinceLastEntry = 0;
    this.isVerified = true;
    this.isDamaged = false;
  }

  /** Removes the entries at or above `offset`. {@link endAt} must follow when the .log has its new end. */
  truncateTo(offset: Offset): void {
    this.offsets.truncateTo(offset);
    this.times.truncateTo(offset);
    this.transactions.truncateTo(offset);
  }

  /** Finds the highest timestamp again, after the .log was cut at `position` and the indexes at `offset`. */
  endAt(position: number, offset: Offset): void {
    this.bytesSinceLastEntry = 0;
    this.maxTimestamp = this.times.lastEntry();
    // The two indexes get entries at the same batches, so only batches behind the last entry can have a higher
    // timestamp.
    const scan = this.segment.scanSteps(this.offsets.lastEntry()?.position ?? 0, position, batch => {
      if (batch.maxTimestamp > this.maxTimestamp!.timestamp) {
        // A damaged base offset may be too high for an index entry.
        const lastOffset = min64(batch.lastOffset, add64(offset, -1));
        this.maxTimestamp = { timestamp: batch.maxTimestamp, offset: lastOffset };
      }
      return true;
    });
    runNow(scan);
  }

  // Files and memory.

  /** Writes the index files. `final`: the segment gets no more batches. */
  persist(final = false): void {
    const { segment, transactions } = this;
    if (!segment.log.exists || !this.isVerified) return;
    // Each index is unloaded by itself, so one can have new entries while another is not in memory.
    if (final && this.times.index.isLoaded && segment.stagedBytes > 0) this.addMaxTimestamp();
    try {
      this.offsets.index.persist();
      this.times.index.persist();
    } catch (error) {
      // With a full disk the files stay incomplete. The next start notices that and rebuilds them from the .log.
      if (!isNoRoom(error)) throw error;
    }
    // A damaged transaction index keeps its file until it is rebuilt: an empty file would be accepted as valid.
    if (this.transactionsLost || (transactions.isEmpty && !transactions.index.file.exists)) return;
    transactions.index.persist();
  }

  /**
   * fsyncs the time index and the transaction index. The offset index is only written: it is verified when it is read,
   * and one that is too short after a power failure only makes look-ups slower. Missing entries of the time index could
   * go unnoticed where clocks were set back, and the transaction index cannot be rebuilt without a replay of the log.
   */
  sync(): Promise<unknown> {
    return Promise.all([this.times.index.sync(), this.transactions.index.sync()]);
  }

  /** Whether {@link sync} has any file to fsync. */
  get needsSync(): boolean {
    return this.times.index.needsSync || this.transactions.index.needsSync;
  }

  /** As {@link sync}, on the event loop. */
  syncSync(): void {
    this.times.index.syncSync();
    this.transactions.index.syncSync();
  }

  private get isLoaded(): boolean {
    return this.offsets.index.isLoaded && this.times.index.isLoaded && this.transactions.index.isLoaded;
  }

  get memoryBytes(): number {
    return (
      this.offsets.index.memoryBytes + this.times.index.memoryBytes + this.transactions.index.memoryBytes
    );
  }

  /** For {@link IndexMemory}: frees the memory of the indexes that are on disk. */
  unload(): void {
    if (this.maxTimestamp === undefined) return;
    this.offsets.index.unload();
    this.times.index.unload();
    this.transactions.index.unload();
  }

  /** Removes the indexes from the {@link IndexMemory}, when the segment is closed or deleted. */
  forget(): void {
    this.environment.indexMemory.forget(this);
  }
}
