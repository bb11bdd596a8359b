import { invariant } from '../../../common/base/assert.ts';
import {
  add64,
  diff64,
  INT64_MAX,
  max64,
  min64,
  type LeaderEpoch,
  type Offset,
  type Timestamp,
} from '../../../common/base/int64.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import { MAGIC_V2, RECORD_BATCH_OVERHEAD, RecordBatch } from '../../../common/record/record-batch.ts';
import { storedBatch } from '../../../common/record/stored-batch.ts';
import { type BatchRead, type ReadEnd, readBatches } from './batch-reader.ts';
import { type BatchVisitor, isConsistent, type ScanResult, scanSteps } from './batch-scanner.ts';
import { type CorruptRange, type CorruptionFinder, isFramed } from './corrupt-range.ts';
import type { DirectoryNames } from '../disk/directory-names.ts';
import { DELETED_SUFFIX, LOG_SUFFIX, offsetPrefix, rollMarkName } from '../format/log-file-names.ts';
import { LogFile } from './log-file.ts';
import { addToOffsetSum, emptyOffsetSum, type OffsetSum } from './offset-sum.ts';
import { type ReadSteps, runInTurns, runNow } from './read-steps.ts';
import { type IndexFilesOnDisk, type SegmentEnvironment, SegmentIndexes } from './segment-indexes.ts';

/** The largest offset, relative to the base offset, that fits into the 32 bits of an index entry. */
export const MAX_RELATIVE_OFFSET = 0x7fff_ffff;

/** The files of a segment that a listing of its directory shows. */
export interface SegmentFiles extends IndexFilesOnDisk {
  /** The size of the .log; 0 if it does not exist yet. */
  readonly logBytes: number;
  readonly hasLog: boolean;
  /** Ignored if it describes more than `logBytes`. */
  readonly offsetSum?: OffsetSum | undefined;
}

export const NEW_SEGMENT_FILES: SegmentFiles = {
  logBytes: 0,
  hasLog: false,
  hasOffsetIndex: false,
  hasTimeIndex: false,
  hasTransactionIndex: false,
};

/** The end of a segment, as read from its .log. */
export interface SegmentEnd {
  readonly nextOffset: Offset;
  /** How the scan ended; `position` is the end of the last whole batch. */
  readonly end: ScanResult;
  /** The leader epoch of the last batch. */
  readonly lastEpoch: number | undefined;
  /** A base offset near the end is corrupt. `nextOffset` is then the lowest one that is possible. */
  readonly isOutOfOrder: boolean;
}

/** A confirmed range of corruption: see `LogCorruption`. */
export interface Corruption extends CorruptRange {
  readonly segment: LogSegment;
  readonly foundBy: CorruptionFinder;
  /** Wall clock, ms. */
  readonly foundMs: number;
  /** See `LogCorruption.unsyncedFrom`. */
  readonly isUnsynced?: boolean | undefined;
}

/** Where a truncation ends a segment. */
export interface SegmentCutPoint {
  /** The new log end offset. */
  readonly offset: Offset;
  readonly position: number;
}

/**
 * One segment of a log: a .log file with the batches from `baseOffset` on, and its indexes. A file is created when the
 * first bytes are written to it.
 *
 * Appended batches are staged first: `stagedBytes` is the size of the .log once all pending writes are done,
 * `writtenBytes` its size now. Only written batches can be read.
 */
export class LogSegment {
  readonly baseOffset: Offset;
  log: LogFile;
  readonly indexes: SegmentIndexes;
  /** When this process created the segment; for an older one, when its .log was last modified. Wall clock, ms. */
  readonly createdMs: number;
  /**
   * For a segment that was compacted, repaired or copied: when its original was last written, since its own file is
   * newer. Wall clock, ms.
   */
  recordsWrittenMs: number | undefined;
  /** When this process last staged batches for the segment. Wall clock, ms. */
  lastStagedMs: number | undefined;
  /** Those batches came from another log. */
  isCopied = false;
  readonly rollJitterMs: number;
  stagedBytes: number;
  writtenBytes: number;
  /** The .log is known to be fsynced up to this position. */
  syncedBytes: number;
  /** A socket may hold pages of the .log up to this position: see `SegmentCut`. */
  sentBytes: number;
  /** The files have been renamed to `.deleted`, or removed. */
  deleted = false;
  /**
   * A compacted segment or the copy in the tier has replaced this one. New reads must not use it, since files with its
   * names may belong to the replacement. Reads that have begun continue with the open file.
   */
  replaced = false;
  /**
   * The number of truncations so far. If it changes during a read, the bytes read may include batches that were written
   * after the truncation.
   */
  truncations = 0;
  /** By position. */
  corruption: readonly Corruption[] = [];
  /** Appends extend it if it reaches the end of the segment. Otherwise the next check of the segment does. */
  offsetSum: OffsetSum;
  /** The batches among which a check has found a base offset that contradicts {@link offsetSum}. */
  movedRange: Pick<CorruptRange, 'position' | 'endPosition'> | undefined;
  /** A check has found that the log's leader epochs are wrong for this segment, so they are no evidence of corruption. */
  hasOddEpochs = false;
  /** The producer state was built from bad bytes of this segment, or without the batches that they were. */
  hasMisledReplay = false;
  /**
   * The first offset of the oldest transaction that was open at bad or lost bytes of this segment. They may have
   * held its marker, so the producer state and the transaction indexes may give it a wrong outcome.
   */
  undecidedOffset: Offset | undefined;
  /** The size that the .log had at its roll, and the file whose name records it: see {@link markRoll}. */
  rollMark: { readonly bytes: number; readonly file: LogFile } | undefined;

  private readonly environment: SegmentEnvironment;
  private firstBatchTimestampMs: Timestamp | undefined;
  /** The first timestamp is being read off the event loop. */
  private isReadingAside = false;

  constructor(
    environment: SegmentEnvironment,
    directory: string,
    baseOffset: Offset,
    files: SegmentFiles,
    createdMs: number,
    rollJitterMs: number,
  ) {
    const prefix = `${directory}/${offsetPrefix(baseOffset)}`;
    this.environment = environment;
    this.baseOffset = baseOffset;
    this.createdMs = createdMs;
    this.rollJitterMs = rollJitterMs;
    this.log = new LogFile(environment.disk, prefix + LOG_SUFFIX, files.hasLog);
    this.stagedBytes = files.logBytes;
    this.writtenBytes = files.logBytes;
    this.syncedBytes = files.logBytes;
    // The answers of an earlier process may still be unread.
    this.sentBytes = files.logBytes;
    const { offsetSum } = files;
    this.offsetSum = offsetSum && offsetSum.bytes <= files.logBytes ? { ...offsetSum } : emptyOffsetSum();
    this.indexes = new SegmentIndexes(environment, prefix, files, this);
  }

  /** Whether the offsets between the last batch and the next segment are lost. Any other gap is in order. */
  get hasLostEnd(): boolean {
    const last = this.corruption.at(-1);
    return last?.kind === 'missing' && last.firstOffset < last.endOffset;
  }

  /** Lowers {@link undecidedOffset} to `offset`, if a transaction is open. */
  noteUndecided(offset: Offset | undefined): void {
    if (offset !== undefined) this.undecidedOffset = min64(offset, this.undecidedOffset ?? offset);
  }

  // Appending.

  /** Whether `offset` fits into an index entry: see {@link MAX_RELATIVE_OFFSET}. */
  canHold(offset: Offset): boolean {
    const relative = diff64(offset, this.baseOffset);
    return relative >= 0 && relative <= MAX_RELATIVE_OFFSET;
  }

  /**
   * Whether a new segment must begin before an append of `bytes` that ends at `lastOffset` and has timestamps up to
   * `maxTimestamp`. Also does the I/O of the indexes that is due, so that {@link stage} cannot fail halfway.
   */
  shouldRoll(
    config: LogConfig,
    bytes: number,
    lastOffset: Offset,
    maxTimestamp: Timestamp,
    nowMs: number,
  ): boolean {
    if (this.stagedBytes > config.segmentBytes - bytes) return true;
    if (
      this.stagedBytes > 0 &&
      this.timeWaitedForRoll(nowMs, maxTimestamp) > maxSegmentMs(config) - this.rollJitterMs
    )
      return true;
    if (!this.canHold(lastOffset)) return true;
    if (this.stagedBytes === 0) return false;
    this.indexes.prepareToAdd();
    this.indexes.persistIfDue();
    return this.indexes.isFull(config.maxIndexSize);
  }

  /**
   * The age of the segment for `segment.ms`: by record timestamps if the first batch has one, else by the wall clock.
   */
  timeWaitedForRoll(nowMs: number, messageTimestamp: Timestamp): number {
    const first = this.firstBatchTimestamp();
    return first !== undefined && first >= 0 ? diff64(messageTimestamp, first) : nowMs - this.createdMs;
  }

  /** The highest timestamp of the first batch; `undefined` if the segment is empty. */
  firstBatchTimestamp(): Timestamp | undefined {
    if (this.firstBatchTimestampMs === undefined && this.writtenBytes > 0) runNow(this.firstTimestampSteps());
    return this.firstBatchTimestampMs;
  }

  /**
   * Returns whether {@link firstBatchTimestamp} answers without a read. If not, that read runs off the event loop, and
   * its errors are left to the reads of records.
   */
  prepareFirstTimestamp(): boolean {
    if (this.firstBatchTimestampMs !== undefined || this.writtenBytes === 0) return true;
    if (this.isReadingAside) return false;
    const reading = runInTurns(this.firstTimestampSteps());
    if (reading === undefined) return true;
    this.isReadingAside = true;
    const onEnd = (): void => {
      this.isReadingAside = false;
    };
    reading.then(onEnd, onEnd);
    return false;
  }

  private *firstTimestampSteps(): ReadSteps<void> {
    const { truncations } = this;
    const take = (batch: RecordBatch): boolean => {
      if (this.truncations === truncations) this.firstBatchTimestampMs = batch.maxTimestamp;
      return false;
    };
    const header = yield* this.headerSteps(0);
    if (header?.magic === MAGIC_V2) take(header);
    else yield* this.scanSteps(0, this.writtenBytes, take);
  }

  /** Reserves the next bytes of the .log for whole batches, and indexes them. Returns the position to write them to. */
  stage(records: Buffer, indexIntervalBytes: number): number {
    this.indexes.prepareToAdd();
    const start = this.stagedBytes;
    for (let at = 0; at < records.length;) {
      const batch = storedBatch(records, at);
      const size = batch.sizeInBytes;
      this.index(batch, start + at, size, indexIntervalBytes);
      at += size;
    }
    this.stagedBytes = start + records.length;
    return start;
  }

  /** Adds a batch to the indexes and to {@link offsetSum}. */
  index(batch: RecordBatch, position: number, size: number, indexIntervalBytes: number): void {
    if (position === 0) this.firstBatchTimestampMs = batch.maxTimestamp;
    this.indexes.add(batch, position, size, indexIntervalBytes);
    addToOffsetSum(this.offsetSum, batch, position);
  }

  /** When records were last written to the segment, or to its original. Wall clock, ms. */
  get lastWrittenMs(): number {
    const stat = this.log.diskState.defers ? undefined : this.environment.disk.statSync(this.log.path);
    return Math.min(this.knownWrittenMs, stat?.modifiedMs ?? Infinity);
  }

  /** As {@link lastWrittenMs}, without a call to the disk. */
  get knownWrittenMs(): number {
    return this.recordsWrittenMs ?? this.lastStagedMs ?? this.createdMs;
  }

  // Reading.

  /**
   * As `readBatches`, by default for the whole segment. Known {@link corruption} is reported without being read. The file
   * stays open until the end, even if the segment is removed.
   */
  *readSteps(read: Partial<BatchRead>): ReadSteps<ReadEnd> {
    const { to = this.writtenBytes, limit = read.endOffset ?? INT64_MAX } = read;
    let from: ReadEnd = read.from ?? { position: 0, offset: this.baseOffset };
    // An empty segment may have no file, and must not get one.
    if (to === 0) return from;
    const { log } = this;
    const file = log.pin();
    try {
      for (const known of this.corruption) {
        const { position, endPosition, firstOffset } = known;
        if (endPosition <= from.position && position < from.position) continue;
        if (position >= to && endPosition > to) break;
        from = yield* readBatches(file, { ...read, from, to: position, endOffset: firstOffset, limit });
        if (from.position < position) return from;
        if (!read.passes?.(known)) return { ...from, fault: known };
        from = { position: endPosition, offset: known.endOffset };
      }
      return yield* readBatches(file, { ...read, from, to });
    } finally {
      log.unpin();
    }
  }

  /** As {@link scanSteps}, on the event loop. */
  scan(from: number, to: number, visit: BatchVisitor): ScanResult {
    return runNow(this.scanSteps(from, to, visit));
  }

  /**
   * Passes unverified batches to `visit` until it returns `false`. The file stays open until the end.
   * It passes over known corruption that has no whole batches: a caller that needs all records asks {@link corruption}.
   */
  *scanSteps(from: number, to: number, visit: BatchVisitor): ReadSteps<ScanResult> {
    if (from >= to) return { outcome: 'end', position: from };
    const handle = this.log.pin();
    try {
      let start = from;
      for (const { kind, position, endPosition } of this.corruption) {
        if (isFramed(kind) || endPosition <= start || position >= to) continue;
        const before = yield* scanSteps(handle, start, position, visit);
        if (before.outcome !== 'end') return before;
        start = Math.min(endPosition, to);
      }
      return yield* scanSteps(handle, start, to, visit);
    } finally {
      this.log.unpin();
    }
  }

  /** The bytes at `position` as the header of a batch, unchecked; `undefined` at the end or in known corruption. */
  *headerSteps(position: number): ReadSteps<RecordBatch | undefined> {
    const length = RECORD_BATCH_OVERHEAD;
    if (position + length > this.writtenBytes) return undefined;
    if (
      this.corruption.some(
        each => !isFramed(each.kind) && each.position <= position && position < each.endPosition,
      )
    )
      return undefined;
    const target = Buffer.allocUnsafe(length);
    return (yield* this.log.readSteps(target, position)) === length ? new RecordBatch(target) : undefined;
  }

  /**
   * Finds the first batch that holds or follows `offset`. A batch with doubtful offsets stays only if a sound one shows
   * that it lies below `offset`. Otherwise the log ends where that batch may begin, so that no gap hides a loss. `end` is
   * the offset after the segment. `laterEpoch` is the first leader epoch that begins at or above `offset`.
   */
  *findCut(offset: Offset, end: Offset, laterEpoch: LeaderEpoch = Infinity): ReadSteps<SegmentCutPoint> {
    const below = yield* this.indexes.entryBelow(offset);
    const corruption = this.corruption.findLast(({ firstOffset }) => firstOffset <= offset);
    if (corruption !== undefined && offset < corruption.endOffset)
      return { offset: corruption.firstOffset, position: corruption.position };
    const entry = below !== undefined && below.position >= (corruption?.endPosition ?? 0) ? below : undefined;
    const order = new OffsetOrder(corruption?.endOffset ?? this.baseOffset);
    let doubted: SegmentCutPoint | undefined;
    const from = entry?.position ?? corruption?.endPosition ?? 0;
    const to = this.corruption.find(({ position }) => position >= from)?.position ?? this.writtenBytes;
    const { outcome, position } = yield* this.scanSteps(from, to, (batch, at, successor) => {
      const lowest = entry === undefined ? order.expected : max64(order.expected, add64(entry.offset, 1));
      const isSound = order.accept(batch, successor ?? end);
      if (at === entry?.position) return true;
      // Only its epoch shows that a batch has moved down within a gap.
      const isMoved =
        order.followsGap && batch.lastOffset < offset && batch.partitionLeaderEpoch >= laterEpoch;
      if (!isSound || isMoved) {
        doubted ??= { offset: min64(offset, lowest), position: at };
        return true;
      }
      if (batch.baseOffset <= offset) doubted = undefined;
      return batch.lastOffset < offset;
    });
    // Bytes that are no batch go too, and the records below `offset` that they may have held.
    const isUnframed = outcome === 'malformed' || outcome === 'incomplete';
    return doubted ?? { offset: isUnframed ? min64(offset, order.expected) : offset, position };
  }

  /**
   * Reads the end of the segment, up to the first batch that `isSound` rejects, with a pause at each read. `knownEnd` may
   * be out of date, so it counts against the last batch only if that batch would end exactly there without its gap.
   */
  *nextOffsetSteps(
    isSound: (batch: RecordBatch) => boolean = isConsistent,
    knownEnd?: Offset,
  ): ReadSteps<SegmentEnd> {
    const order = new OffsetOrder(this.baseOffset);
    let isOutOfOrder = false;
    let lastEpoch: number | undefined;
    const visit: BatchVisitor = (batch, _, successor) => {
      if (!isSound(batch)) return false;
      const fits = knownEnd === add64(order.expected, batch.lastOffsetDelta + 1);
      if (!order.accept(batch, successor ?? (fits ? knownEnd : undefined))) isOutOfOrder = true;
      lastEpoch = batch.partitionLeaderEpoch;
      return true;
    };
    // Reading a short segment from its start is cheaper than reading its index files.
    let from = 0;
    if (this.writtenBytes > SHORT_SEGMENT_BYTES) {
      yield* this.indexes.prepareSteps();
      from = yield* this.indexes.floorSteps(this.indexes.offsets.last?.offset ?? this.baseOffset);
      // The first append needs it, and cannot wait for the disk.
      yield* this.firstTimestampSteps();
    }
    const end = yield* this.scanSteps(from, this.writtenBytes, visit);
    return { end, nextOffset: order.expected, lastEpoch, isOutOfOrder };
  }

  /** Whether {@link nextOffsetSteps} has the files to find the end without a long read. */
  get hasQuickEnd(): boolean {
    const { offsets, times } = this.indexes;
    return this.writtenBytes <= SHORT_SEGMENT_BYTES || (offsets.file.exists && times.file.exists);
  }

  // Changing.

  /** Empties the indexes, which a recovery fills with {@link index}. Only for a log that is still being opened. */
  beginRecovery(): void {
    this.indexes.reset();
    this.firstBatchTimestampMs = undefined;
    this.corruption = [];
  }

  /** Truncates the .log to `validBytes`, and writes the indexes. */
  finishRecovery(validBytes: number): void {
    if (validBytes < this.writtenBytes) this.truncateAtStartup(validBytes);
    this.syncedBytes = 0;
    if (validBytes > 0 || this.indexes.offsets.file.exists) {
      this.indexes.addMaxTimestamp();
      this.indexes.persist();
    }
  }

  /** Shortens only the .log. */
  truncateAtStartup(validBytes: number): void {
    this.log.open().truncateSync(validBytes);
    // Otherwise the next power failure could leave these bytes among new ones, where they look like corruption.
    this.log.open().syncSync();
    this.shortenTo(validBytes);
    this.syncedBytes = Math.min(this.syncedBytes, validBytes);
  }

  /**
   * Removes the batches from a result of {@link findCut} on. Returns the number of bytes removed. With `cutsFile` false the
   * .log keeps its length until a `SegmentCut`.
   */
  truncateTo({ offset, position }: SegmentCutPoint, cutsFile: boolean): number {
    invariant(this.stagedBytes === this.writtenBytes, 'truncate', () => `${this.log.path} has staged bytes`);
    const truncated = this.writtenBytes - position;
    this.corruption = this.corruption.filter(each => each.position < position);
    if (truncated === 0) return 0;
    this.indexes.prepareToAdd();
    this.truncations++;
    if (cutsFile) {
      const file = this.log.open();
      file.truncateSync(position);
      // fsync now: a power failure could restore the old length, with batches that the leader does not have. If the
      // recovery point were past them by then, recovery would not check them.
      file.syncSync();
    }
    this.syncedBytes = Math.min(this.syncedBytes, position);
    this.endAt(position, offset);
    return truncated;
  }

  /**
   * Drops the batches from `offset` on, which were staged but not written completely. Cuts the .log after the last
   * batch that was.
   */
  dropStaged(offset: Offset): void {
    this.truncations++;
    if (this.log.exists) this.log.open().truncateSync(this.writtenBytes);
    this.endAt(this.writtenBytes, offset);
  }

  /** Ends the segment at `position`, and its indexes at `offset`. */
  private endAt(position: number, offset: Offset): void {
    this.corruption = this.corruption.filter(({ endPosition }) => endPosition <= position);
    this.shortenTo(position);
    if (position === 0) this.firstBatchTimestampMs = undefined;
    this.indexes.truncateTo(offset);
  }

  private shortenTo(position: number): void {
    this.stagedBytes = position;
    this.writtenBytes = position;
    if (this.offsetSum.bytes > position) this.offsetSum = emptyOffsetSum();
    if ((this.movedRange?.endPosition ?? 0) > position) this.movedRange = undefined;
  }

  // Files.

  get files(): LogFile[] {
    return [this.log, ...this.indexes.files, ...(this.rollMark === undefined ? [] : [this.rollMark.file])];
  }

  /** Lets `names` know of each file that is created from now on. */
  reportNewFilesTo(names: DirectoryNames): void {
    for (const file of this.files) file.names = names;
  }

  /**
   * Records the size of the segment in `directory`, unless all of it is on disk. Call it before the next segment is
   * created. Without the mark, recovery could take lost batches at the end for a gap of compaction.
   */
  markRoll(directory: string): void {
    this.removeRollMark();
    const bytes = this.stagedBytes;
    if (this.syncedBytes >= bytes) return;
    const name = rollMarkName(this.baseOffset, bytes);
    const file = new LogFile(this.environment.disk, `${directory}/${name}`, false);
    file.open();
    file.close();
    this.rollMark = { bytes, file };
  }

  /** Returns whether there was a mark. */
  removeRollMark(): boolean {
    const { rollMark } = this;
    rollMark?.file.remove();
    this.rollMark = undefined;
    return rollMark !== undefined;
  }

  get needsSync(): boolean {
    return this.log.exists && this.syncedBytes < this.writtenBytes;
  }

  /**
   * Writes the indexes and fsyncs the .log, at least up to the bytes written before the call. {@link
   * SegmentIndexes.sync} says which indexes are fsynced.
   */
  async flush(): Promise<void> {
    const target = this.writtenBytes;
    this.indexes.persist();
    // Start all fsyncs at once, so that every file is open before the segment can be removed.
    await Promise.all([this.needsSync ? this.syncLog(target) : undefined, this.indexes.sync()]);
  }

  /** Renames the file at `copy` over the .log, which must not be pinned. */
  replaceLog(copy: string): void {
    const { disk } = this.environment;
    const { path } = this.log;
    this.log.close();
    disk.renameSync(copy, path);
    this.log.retire();
    this.log = Object.assign(new LogFile(disk, path, true), { mayGetLost: this.log.mayGetLost });
  }

  /** Whether a cut of the .log at `writtenBytes` could change a page that a socket holds. */
  get isSentBeyondEnd(): boolean {
    return this.writtenBytes > 0 && this.sentBytes > this.writtenBytes;
  }

  /** As {@link flush}, on the event loop. */
  flushSync(): void {
    this.indexes.persist();
    if (this.needsSync) {
      this.log.open().syncSync();
      this.syncedBytes = this.writtenBytes;
    }
    this.indexes.syncSync();
  }

  /** Updates the paths of the files after their directory was renamed. */
  relocate(directory: string): void {
    for (const file of this.files) file.relocate(directory + file.path.slice(file.path.lastIndexOf('/')));
  }

  /** fsyncs the .log, whose first `bytes` were written before the call. */
  async syncLog(bytes: number): Promise<void> {
    const { truncations } = this;
    await this.log.sync();
    // After a truncation, other bytes may lie at these positions.
    if (this.truncations === truncations)
      this.syncedBytes = Math.max(this.syncedBytes, Math.min(bytes, this.writtenBytes));
  }

  /** Closes the files for good: see {@link LogFile.retire}. */
  closeFiles(): void {
    for (const file of this.files) file.retire();
    this.indexes.forget();
  }

  /** Renames the files to `.deleted`. If the process ends before they are removed, the next start removes them. */
  markDeleted(suffix = DELETED_SUFFIX): void {
    this.deleted = true;
    this.indexes.forget();
    // Also change the path of a file that does not exist: the replacing segment may create one with the old name.
    for (const file of this.files) file.rename(file.path + suffix);
  }

  removeFiles(): void {
    this.deleted = true;
    this.indexes.forget();
    for (const file of this.files) file.remove();
  }

  /** As {@link removeFiles}, off the event loop: removing a file of 1 GiB takes 0.1 s or more. */
  async removeFilesAside(): Promise<void> {
    this.deleted = true;
    this.indexes.forget();
    for (const file of this.files) await file.removeAside();
  }
}

/**
 * The time after which a segment is closed: `segment.ms`, or less in a compacted topic. The active segment is never
 * compacted, so it must be closed within `max.compaction.lag.ms`.
 */
export function maxSegmentMs(config: LogConfig): number {
  return config.cleanupPolicy.has('compact')
    ? Math.min(config.segmentMs, config.maxCompactionLagMs)
    : config.segmentMs;
}

/** To find the end of a segment up to this size, it is read from its start, without its indexes. */
export const SHORT_SEGMENT_BYTES = 64 * 1024;
