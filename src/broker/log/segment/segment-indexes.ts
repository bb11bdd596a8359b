import { add64, INT64_MAX, min64, type Offset, type Timestamp } from '../../../common/base/int64.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { unlessFull } from '../disk/log-dir-space.ts';
import {
  OFFSET_INDEX_SUFFIX,
  TIME_INDEX_SUFFIX,
  TRANSACTION_INDEX_SUFFIX,
} from '../format/log-file-names.ts';
import type { BatchVisitor, ScanResult } from './batch-scanner.ts';
import { LogFile } from './log-file.ts';
import { verifyEnds } from './index-ends.ts';
import { CorruptIndexError, type IndexFile } from './index-file.ts';
import type { IndexMemory } from './index-memory.ts';
import { confirmedTime, entryBelow, type SearchedSegment, UNINDEXED_BYTES_MAX } from './index-search.ts';
import { OFFSET_INDEX_ENTRY_BYTES, OffsetIndex, type OffsetPosition } from './offset-index.ts';
import { type ReadSteps, runInTurns, runNow } from './read-steps.ts';
import { TIME_INDEX_ENTRY_BYTES, TimeIndex, type TimestampOffset } from './time-index.ts';
import { type AbortedTxn, type AbortFacts, LOST_ABORTS, TransactionIndex } from './transaction-index.ts';

const DEFAULT_INDEX_INTERVAL_BYTES = 4096;
/** A rebuild has all its entries in memory, and many can run at once. So a large segment gets sparser indexes. */
const REBUILT_ENTRIES_MAX = 16_384;
/** Enough to verify the indexes of a segment, and to rebuild those of a short one. */
const PREPARE_NOW_BYTES = 1024 * 1024;
/** If one look-up finds rebuilt files corrupt this often, the disk does not return what was written. */
const REBUILDS_MAX = 3;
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

/** The manifest records these, because only a read of the whole .log could confirm them. */
export interface IndexFacts {
  readonly maxTimestamp?: Timestamp | undefined;
  readonly aborts?: AbortFacts | undefined;
}

/** The segment that is indexed: its .log is verified against the indexes, and they are rebuilt from it. */
export interface IndexedSegment extends SearchedSegment {
  readonly log: LogFile;
  readonly stagedBytes: number;
  readonly truncations: number;
  readonly deleted: boolean;
  canHold(offset: Offset): boolean;
}

/** A segment was deleted or replaced between two steps of a look-up, which must start again. */
export class SegmentGoneError extends Error {}

type IndexedBatch = Pick<RecordBatch, 'lastOffset' | 'maxTimestamp'>;

/**
 * The offset, time and transaction index of one segment. Their last entries are read when they are first needed, and
 * verified against the .log. The offset and time index are rebuilt from it if they are missing, or if any page turns
 * out to be corrupt. Look-ups wait for that rebuild.
 */
export class SegmentIndexes {
  readonly offsets: OffsetIndex;
  readonly times: TimeIndex;
  readonly transactions: TransactionIndex;
  /**
   * How the .log ended when the indexes were verified or rebuilt: the offset after its last batch, or `corrupt` if a
   * bad batch was met. `undefined` if this process has indexed the batches as they came.
   */
  loadedEnd: Offset | 'corrupt' | undefined;
  /** Set while {@link prepare} reads or rebuilds the indexes off the event loop. Rejects with the error of a read. */
  preparing: Promise<void> | undefined;

  /** Set at startup if the segment is used without a recovery, although its process may have been killed. */
  isUnclosed = false;

  private readonly environment: SegmentEnvironment;
  private readonly segment: IndexedSegment;
  /** The last entries were verified against the .log, or made by this process, so that batches can be added. */
  private isVerified = false;
  /** The offset index or the time index does not match the .log and must be rebuilt. */
  private isCorrupt = false;
  /** The batches from this position on were not compared with the highest timestamp of the time index. */
  private unreadFrom: number | undefined;
  /** The indexes are not ready until those batches are read: see {@link proveMaxTimestamp}. */
  private owesProof = false;
  /** The highest timestamp that the time index must have when it is verified. */
  private recordedTimestamp: Timestamp | undefined;
  private bytesSinceLastEntry = 0;
  /** The position of the last truncation. */
  private cutPosition = -1;
  private maxTimestamp: TimestampOffset | undefined;

  /** `prefix`: the path of the index files without their suffixes. */
  constructor(
    environment: SegmentEnvironment,
    prefix: string,
    files: IndexFilesOnDisk,
    segment: IndexedSegment,
  ) {
    const { disk, indexMemory } = environment;
    const { baseOffset } = segment;
    this.environment = environment;
    this.segment = segment;
    this.offsets = new OffsetIndex(
      new LogFile(disk, prefix + OFFSET_INDEX_SUFFIX, files.hasOffsetIndex),
      indexMemory,
      baseOffset,
    );
    this.times = new TimeIndex(
      new LogFile(disk, prefix + TIME_INDEX_SUFFIX, files.hasTimeIndex),
      indexMemory,
      baseOffset,
    );
    this.transactions = new TransactionIndex(
      new LogFile(disk, prefix + TRANSACTION_INDEX_SUFFIX, files.hasTransactionIndex),
      indexMemory,
    );
    if (segment.writtenBytes === 0 && !files.hasOffsetIndex && !files.hasTimeIndex) {
      this.isVerified = true;
      this.maxTimestamp = { timestamp: -1, offset: baseOffset };
    }
  }

  private get all(): IndexFile<unknown>[] {
    return [this.offsets, this.times, this.transactions];
  }

  get files(): LogFile[] {
    return this.all.map(({ file }) => file);
  }

  get facts(): IndexFacts {
    const isProven = this.knowsMaxTimestamp && this.unreadFrom === undefined && this.loadedEnd !== 'corrupt';
    const proven = isProven ? this.maxTimestamp!.timestamp : undefined;
    return {
      maxTimestamp: this.isVerified ? proven : this.recordedTimestamp,
      aborts: this.transactions.facts,
    };
  }

  /** To be called at startup, before the indexes are used. */
  expect({ maxTimestamp, aborts }: IndexFacts = {}): void {
    const { segment, offsets, transactions } = this;
    if (segment.writtenBytes === 0) return;
    this.recordedTimestamp = maxTimestamp;
    if (aborts !== undefined) transactions.expect(aborts);
    // Whoever has removed the offset index has probably removed all three. Kafka rebuilds them then.
    else if (!offsets.file.exists && !transactions.file.exists) transactions.expect(LOST_ABORTS);
  }

  // Preparing.

  private get isReady(): boolean {
    return this.knowsMaxTimestamp && this.transactions.isOpen;
  }

  /**
   * Returns whether the indexes are ready, and prepares them if they are not. Work that must not run on the event loop
   * is only started, and the answer is `false` until it is done.
   */
  prepare(): boolean {
    if (this.isReady) return true;
    if (this.preparing !== undefined) return false;
    const prepared = runInTurns(this.loadSteps(), PREPARE_NOW_BYTES);
    if (prepared === undefined) return this.isReady;
    this.preparing = prepared;
    const onEnd = (): void => {
      this.preparing = undefined;
    };
    // After an error the next call tries again, and throws it if it occurs on the event loop.
    prepared.then(onEnd, onEnd);
    return false;
  }

  /** Waits for {@link prepare}. */
  *prepareSteps(): ReadSteps<void> {
    if (this.isReady) return;
    yield () => (this.prepare() ? undefined : this.preparing);
    yield* this.loadSteps();
  }

  /** Between two steps another caller may have prepared the indexes, and batches may have been appended. */
  private *loadSteps(): ReadSteps<void> {
    while (!this.isReady && !this.segment.deleted) {
      yield* this.transactions.use();
      if (this.isCorrupt) yield* this.rebuild();
      else if (!this.isVerified) {
        const highest = yield* this.openAndVerify();
        if (this.isVerified || this.isCorrupt) continue;
        this.maxTimestamp = highest ?? this.maxTimestamp;
        this.isVerified = highest !== undefined;
        this.isCorrupt = !this.isVerified;
      } else if (this.owesProof) yield* this.prove();
    }
  }

  /** Returns the highest timestamp of the segment, or `undefined` if the indexes do not match the .log. */
  private *openAndVerify(): ReadSteps<TimestampOffset | undefined> {
    const { offsets, times, segment } = this;
    if (segment.writtenBytes > 0 && !(offsets.file.exists && times.file.exists)) return undefined;
    try {
      yield* times.open();
      yield* offsets.open();
      const ends = yield* verifyEnds(segment, offsets, times, this.isUnclosed);
      const { isRight, isSound, end, unreadFrom, unindexed: highest = times.highest } = ends;
      if (this.isVerified) return highest;
      this.noteEnd(isSound, end);
      if (this.recordedTimestamp === undefined) this.unreadFrom = unreadFrom;
      return isRight && highest.timestamp >= (this.recordedTimestamp ?? -1) ? highest : undefined;
    } catch (error) {
      if (error instanceof CorruptIndexError) return undefined;
      throw error;
    }
  }

  /**
   * As {@link prepare}, before records are deleted by the highest timestamp. If a segment ends with late records, a
   * time index that lacks its last entries looks sound. So all batches behind its last entry are read.
   */
  proveMaxTimestamp(): boolean {
    if (!this.isVerified || this.unreadFrom !== undefined) this.owesProof = true;
    return this.prepare();
  }

  private *prove(): ReadSteps<void> {
    const { segment, unreadFrom = segment.writtenBytes } = this;
    const { truncations } = segment;
    let isSound = true;
    const fits: BatchVisitor = batch => {
      const isValid = batch.isValid();
      isSound &&= isValid;
      return batch.maxTimestamp <= this.maxTimestamp!.timestamp || !isValid;
    };
    const { outcome } = yield* segment.scanSteps(unreadFrom, segment.writtenBytes, fits);
    if (segment.truncations !== truncations) return;
    if (outcome === 'stopped') this.isCorrupt = true;
    else if (!isSound || outcome !== 'end') this.loadedEnd = 'corrupt';
    this.unreadFrom = undefined;
    this.owesProof = false;
  }

  /**
   * Builds the offset index and the time index from the .log. Batches that are still staged at its end get no entries.
   * If the .log is the one at fault, the highest timestamp of the old time index stays, because retention goes by it.
   */
  private *rebuild(): ReadSteps<void> {
    const { segment, offsets, times } = this;
    const { truncations } = segment;
    const { version } = offsets;
    const isOutdated = (): boolean =>
      segment.deleted || segment.truncations !== truncations || offsets.version !== version;
    const rebuilt = this.scratch();
    const intervalBytes = Math.max(DEFAULT_INDEX_INTERVAL_BYTES, segment.writtenBytes / REBUILT_ENTRIES_MAX);
    let isSound = true;
    let highest: Offset | undefined;
    const order = new OffsetOrder(segment.baseOffset);
    const visit: BatchVisitor = (batch, position, successor) => {
      const { lastOffset, maxTimestamp } = batch;
      isSound &&= batch.isValid();
      // An entry with a corrupt offset would lead look-ups past their records.
      if (order.accept(batch, successor) && segment.canHold(lastOffset)) {
        highest = lastOffset;
        rebuilt.add(batch, position, batch.sizeInBytes, intervalBytes);
      } else if (maxTimestamp > rebuilt.maxTimestamp!.timestamp) {
        rebuilt.maxTimestamp = { timestamp: maxTimestamp, offset: highest ?? segment.baseOffset };
      }
      return !isOutdated();
    };
    let scan: ScanResult = { outcome: 'end', position: 0 };
    do scan = yield* segment.scanSteps(scan.position, segment.writtenBytes, visit);
    while (scan.outcome === 'end' && segment.writtenBytes - scan.position > UNINDEXED_BYTES_MAX / 4);
    if (isOutdated()) return;
    this.noteEnd(isSound && scan.outcome === 'end', highest);
    const stored = this.maxTimestamp ?? times.highest;
    const isBeyondScan = this.loadedEnd === 'corrupt' || highest === undefined || highest < stored.offset;
    if (!isBeyondScan || stored.timestamp <= rebuilt.maxTimestamp!.timestamp)
      this.maxTimestamp = rebuilt.maxTimestamp;
    else if (!this.isVerified)
      this.maxTimestamp = { timestamp: stored.timestamp, offset: highest ?? segment.baseOffset };
    this.unreadFrom = undefined;
    offsets.reset(rebuilt.offsets);
    times.reset(rebuilt.times);
    this.bytesSinceLastEntry = rebuilt.bytesSinceLastEntry;
    this.isVerified = true;
    this.isCorrupt = false;
    this.addMaxTimestamp();
    this.persistRebuildable();
  }

  /** Empty indexes for this segment that have no files, for a rebuild. */
  scratch(): SegmentIndexes {
    const scratch = new SegmentIndexes(this.environment, '', NO_INDEX_FILES, this.segment);
    scratch.reset();
    return scratch;
  }

  private noteEnd(isSound: boolean, lastOffset: Offset | undefined): void {
    const { segment } = this;
    if (!isSound || (lastOffset !== undefined && !segment.canHold(lastOffset))) this.loadedEnd = 'corrupt';
    else this.loadedEnd = lastOffset === undefined ? segment.baseOffset : add64(lastOffset, 1);
  }

  // Looking up. The steps throw {@link SegmentGoneError} or a `DiskError`.

  /**
   * The position of a batch that ends below `offset`, or else 0. The offsets of the first batch of a read cannot be
   * checked, so it must not be the wanted one.
   */
  *floorSteps(offset: Offset): ReadSteps<number> {
    if (offset <= this.segment.baseOffset || this.segment.writtenBytes === 0) return 0;
    return (yield* this.entryBelow(offset))?.position ?? 0;
  }

  /** The entry of {@link floorSteps}. */
  entryBelow(offset: Offset): ReadSteps<OffsetPosition | undefined> {
    return this.lookUp(() => entryBelow(this.segment, this.offsets, offset));
  }

  /**
   * The last entry whose timestamp is at most `timestamp`. All batches before the entry's own have lower ones. With
   * `confirms`, the result is (-1, base offset) in place of an entry that the .log contradicts.
   */
  timeUntil(timestamp: Timestamp, confirms = false): ReadSteps<TimestampOffset> {
    return this.lookUp(() => this.findTime(timestamp, confirms));
  }

  private *findTime(timestamp: Timestamp, confirms: boolean): ReadSteps<TimestampOffset> {
    const count = yield* this.times.countUntil(timestamp);
    if (!confirms) return yield* this.times.lastOf(count);
    return (yield* confirmedTime(this.segment, this, count)) ?? (yield* this.times.lastOf(0));
  }

  /**
   * Rebuilds the indexes if the time index would lead a look-up past one of these ascending batches.
   * Returns whether it has done so.
   */
  *rebuildIfMisleading(batches: readonly TimestampOffset[]): ReadSteps<boolean> {
    if (!(yield* this.lookUp(() => this.misleads(batches)))) return false;
    this.isCorrupt = true;
    yield* this.prepareSteps();
    return true;
  }

  private *misleads(batches: readonly TimestampOffset[]): ReadSteps<boolean> {
    const { times } = this;
    let next: Timestamp = -1;
    for (const { timestamp, offset } of batches) {
      if (timestamp > this.maxTimestamp!.timestamp) return true;
      // Below the next entry's timestamp, a look-up starts where that of an earlier batch does.
      if (timestamp < next) continue;
      const count = yield* times.countUntil(timestamp);
      if ((yield* times.lastOf(count)).offset > offset) return true;
      next = count < times.entries ? (yield* times.entry(count)).timestamp : INT64_MAX;
    }
    return false;
  }

  /** The highest timestamp of the written batches below `offset`, with the last offset of its batch. */
  maxTimestampBelow(offset: Offset): ReadSteps<TimestampOffset> {
    return this.lookUp(() => this.highestBelow(offset, false));
  }

  /** `isCut`: the segment was just cut there, so a batch with a higher offset is corrupt and counts too. */
  private *highestBelow(offset: Offset, isCut: boolean): ReadSteps<TimestampOffset> {
    const { segment, offsets, times } = this;
    // After a truncation, retention goes by the result.
    const entry = yield* confirmedTime(segment, this, yield* times.countBelow(offset));
    // Both indexes get entries at the same batches, so only batches behind the last entry can have a higher timestamp.
    const from = (entry && (yield* entryBelow(segment, offsets, offset)))?.position ?? 0;
    if (isCut && entry === undefined && segment.writtenBytes > PREPARE_NOW_BYTES)
      throw new CorruptIndexError(times.file.path, 'its last entries do not match their batches');
    let highest = entry ?? (yield* times.lastOf(0));
    yield* segment.scanSteps(from, segment.writtenBytes, ({ lastOffset, maxTimestamp }) => {
      if (lastOffset >= offset && !isCut) return false;
      if (maxTimestamp > highest.timestamp)
        highest = { timestamp: maxTimestamp, offset: min64(lastOffset, add64(offset, -1)) };
      return true;
    });
    return highest;
  }

  /** Runs `search` on the prepared offset and time index, and again if they change or must be rebuilt meanwhile. */
  *lookUp<T>(search?: () => ReadSteps<T>): ReadSteps<T> {
    const { segment, offsets, times } = this;
    for (let rebuilds = 0; !segment.deleted;) {
      let version: number | undefined;
      try {
        if (!this.isReady) yield* this.prepareSteps();
        if (segment.deleted) break;
        version = offsets.version + times.version;
        const found = search && (yield* search());
        if (version === offsets.version + times.version && !segment.deleted) return found as T;
      } catch (error) {
        if (segment.deleted) break;
        if (!(error instanceof CorruptIndexError)) throw error;
        if (version !== offsets.version + times.version) continue;
        if (++rebuilds > REBUILDS_MAX) throw Object.assign(error, { code: 'EIO' });
        this.isCorrupt = true;
      }
    }
    throw new SegmentGoneError();
  }

  /** Whether {@link maxTimestampSoFar} can answer without reading the indexes. */
  get knowsMaxTimestamp(): boolean {
    return this.isVerified && !this.isCorrupt && !this.owesProof;
  }

  /** The highest timestamp, with the last offset of its batch; (-1, base offset) if the segment has no timestamps. */
  maxTimestampSoFar(): TimestampOffset {
    if (!this.knowsMaxTimestamp) runNow(this.loadSteps());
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

  /** Must precede {@link add}. A start has prepared the indexes of every long active segment. */
  prepareToAdd(): void {
    if (!this.isVerified || !this.transactions.isOpen) runNow(this.loadSteps());
  }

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
    this.times.maybeAppend(this.maxTimestamp!);
  }

  appendAbortedTxn(txn: AbortedTxn): void {
    this.prepareToAdd();
    this.transactions.append(txn);
  }

  /** Empties all three indexes, before the batches of the segment are added again. */
  reset(): void {
    this.offsets.reset();
    this.times.reset();
    this.transactions.reset();
    this.loadedEnd = this.unreadFrom = undefined;
    this.maxTimestamp = { timestamp: -1, offset: this.segment.baseOffset };
    this.bytesSinceLastEntry = 0;
    this.isVerified = true;
    this.isCorrupt = false;
  }

  /** Reads what a truncation at `offset` needs, so that its own reads do not wait for the disk. */
  *prepareCutSteps(offset: Offset): ReadSteps<void> {
    yield* this.maxTimestampBelow(offset);
    yield* this.transactions.use(() => this.transactions.countBelow(offset));
  }

  /** Removes the entries at or above `offset`, when the segment has its new end there. */
  truncateTo(offset: Offset): void {
    const { offsets, times, transactions } = this;
    runNow(transactions.use(() => transactions.truncateTo(offset)));
    this.bytesSinceLastEntry = 0;
    this.cutPosition = this.segment.writtenBytes;
    this.unreadFrom &&= Math.min(this.unreadFrom, this.cutPosition);
    if (!this.isCorrupt && runNow(this.cutSteps(offset))) return;
    // The rebuild finds the highest timestamp of the batches that are left.
    offsets.reset();
    times.reset();
    this.maxTimestamp = times.highest;
    this.isCorrupt = true;
    this.prepare();
  }

  /** Cuts the offset index and the time index. Returns `false` if one of them is corrupt. */
  private *cutSteps(offset: Offset): ReadSteps<boolean> {
    try {
      yield* this.offsets.truncateTo(offset);
      yield* this.times.truncateTo(offset);
      this.maxTimestamp = yield* this.highestBelow(offset, true);
      // A last entry that is too high would keep new entries out.
      return this.times.highest.timestamp <= this.maxTimestamp.timestamp;
    } catch (error) {
      if (error instanceof CorruptIndexError) return false;
      throw error;
    }
  }

  // Files and memory.

  /** Writes the new entries if they are many, so that only the tail of an active index is in memory. */
  persistIfDue(): void {
    const { segment, offsets, transactions } = this;
    if (!offsets.isWriteDue && !transactions.isWriteDue) return;
    // A truncation is on disk only when later batches are written. Until then a crash can bring the old batches back.
    if (!segment.log.exists || segment.writtenBytes <= this.cutPosition) return;
    this.persistRebuildable();
    // A deferred write of this index that finds no room would take the log directory offline.
    if (transactions.isWriteDue && !segment.log.diskState.defers) unlessFull(() => transactions.persist());
  }

  /** Writes the index files. `final`: the segment gets no more batches. */
  persist(final = false): void {
    const { segment } = this;
    if (!segment.log.exists) return;
    if (this.isVerified) {
      if (final && segment.stagedBytes > 0) this.addMaxTimestamp();
      this.persistRebuildable();
    }
    this.transactions.persist();
  }

  /** With a full disk the files stay incomplete. The next start notices that and rebuilds them from the .log. */
  private persistRebuildable(): void {
    if (!this.segment.log.exists || this.isCorrupt) return;
    unlessFull(() => {
      this.offsets.persist();
      this.times.persist();
    });
  }

  /**
   * fsyncs the time index and the transaction index. The offset index is only written: it is verified when it is read,
   * and one that is too short after a power failure only makes look-ups slower. Missing entries of the time index could
   * go unnoticed where clocks were set back, and the transaction index cannot be rebuilt without a replay of the log.
   */
  async sync(): Promise<void> {
    await Promise.all([this.times.sync(), this.transactions.sync()]);
    for (const index of this.all) index.trim();
  }

  /** Whether {@link sync} has any file to fsync. */
  get needsSync(): boolean {
    return this.times.needsSync || this.transactions.needsSync;
  }

  /** As {@link sync}, on the event loop. */
  syncSync(): void {
    this.times.syncSync();
    this.transactions.syncSync();
  }

  /** Frees the cached pages, when the segment is closed or deleted. */
  forget(): void {
    for (const index of this.all) index.forgetPages();
  }
}
