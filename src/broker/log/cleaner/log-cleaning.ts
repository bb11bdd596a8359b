import { add64, diff64, max64, type Offset, sub64 } from '../../../common/base/int64.ts';
import { CLEANED_SUFFIX } from '../format/log-file-names.ts';
import { LogSegment, NEW_SEGMENT_FILES } from '../segment/log-segment.ts';
import { compareOffsetSums, emptyOffsetSum } from '../segment/offset-sum.ts';
import { type ReadSteps, runInTurns } from '../segment/read-steps.ts';
import type { TransactionIndex } from '../segment/transaction-index.ts';
import type { UnifiedLog } from '../unified-log.ts';
import { type CleanableRange, groupSegments } from './cleanable-log.ts';
import { filesOf } from './cleaned-segment.ts';
import { type CleanedTransactionsState, NO_TRANSACTIONS, withAborted } from './cleaned-transactions.ts';
import { allowsCompaction, type LogConfig } from '../../../common/config/topic/log-config.ts';
import type { CleanerConfig } from './cleaner-config.ts';
import type {
  CleanerStep,
  CleanerStepResult,
  CopyStep,
  StepProgress,
  StepSource,
  StepTarget,
} from './cleaner-steps.ts';
import { CLEANER_TASK } from './cleaner-task.ts';
import type { CleanerThrottle } from './cleaner-throttle.ts';
import { CleaningPacer } from './cleaning-pacer.ts';
import { type Horizons, joinHorizons } from './horizons.ts';
import { LastBatches } from './last-batches.ts';
import { OFFSET_MAP_ENTRY_BYTES, OffsetMap, type OffsetMapState } from './offset-map.ts';
import { drawSecret } from './key-hash.ts';

/** The most bytes to read in one step. */
const STEP_BYTES = 8 * 1024 * 1024;
const STEP_BYTES_MIN = 64 * 1024;
/** A step gets so many aborted transactions, and those that are open at the last marker. */
const STEP_ABORTS = 2048;
/** With a rate limit, a step reads at most as much as the rate allows in this time. */
const THROTTLED_STEP_SECONDS = 0.3;
const BUFFER_BYTES_MIN = 64 * 1024;
const BUFFER_BYTES_MAX = 8 * 1024 * 1024;
/** The largest size of a typed array on all platforms. */
const MAP_BYTES_MAX = 0x7fff_ffff;
/** Error codes of a full disk or of a deleted log. They do not take the log directory offline. */
const HARMLESS_CODES: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', 'ENOENT', 'EMFILE', 'ENFILE']);

/** The tables that all steps of the second pass share. */
type Tables = Pick<CopyStep, 'map' | 'lastBatches'>;

/** The log was truncated, deleted or closed during the cleaning, or the disk is full. It can be tried again. */
export class CleaningAbortedError extends Error {
  override readonly name = 'CleaningAbortedError';
}

/** The log has invalid data, or needs more memory than configured. Trying again would not help. */
export class UncleanableLogError extends Error {
  override readonly name = 'UncleanableLogError';
}

/**
 * The memory of one offset map. It is kept for the next cleaning, so that no memory has to be allocated and freed each
 * time.
 */
export class MapMemory {
  private memory = new SharedArrayBuffer(0);

  /** Returns a buffer of at least `bytes`, with arbitrary content. */
  take(bytes: number): SharedArrayBuffer {
    if (this.memory.byteLength < bytes) this.memory = new SharedArrayBuffer(bytes);
    return this.memory;
  }
}

/** The parts of the {@link LogCleaner} that a cleaning uses. */
export interface CleaningTools {
  readonly config: CleanerConfig;
  readonly throttle: CleanerThrottle;
  readonly memory: MapMemory;
  /** Whether the log must still be compacted. */
  isWanted(): boolean;
}

export interface CleaningSummary {
  /** All records below this offset are now compacted. */
  readonly endOffset: Offset;
  readonly bytesBefore: number;
  readonly bytesAfter: number;
  readonly recordsRead: number;
  readonly recordsKept: number;
  /** The delete horizons of the tombstones that were kept. */
  readonly horizons: Horizons | undefined;
}

/**
 * One cleaning of one log. First builds a map with the last offset of each key in the dirty part, up to the capacity of
 * the map. Then copies all segments up to there, in groups, without the records that a later one in the map replaces.
 * Each group's copy replaces its segments before the next group starts.
 *
 * Workers read and write the records, in steps. This class runs on the event loop between the steps. If the log was
 * truncated, deleted or closed meanwhile, the cleaning ends after the current step and removes its `.cleaned` files.
 */
export class LogCleaning {
  private readonly tools: CleaningTools;
  private readonly log: UnifiedLog;
  private readonly range: CleanableRange;
  private readonly life: number;
  /** The configuration of the log when {@link range} was chosen. */
  private readonly startConfig: LogConfig;
  private readonly bufferBytes: number;
  private readonly pacer: CleaningPacer;
  private bytesBefore = 0;
  private bytesAfter = 0;
  private recordsRead = 0;
  private recordsKept = 0;
  private horizons: Horizons | undefined;
  /** The offset after the last tombstone or marker that the copy of the current group lacks; 0 if it has all. */
  private removedEnd: Offset = 0;
  /** The first offset of the first unreadable batch. Tombstones and markers stay from there on. */
  private unreadableFrom: Offset | undefined;
  /** The transactions at the place that the current pass has reached. */
  private transactions: CleanedTransactionsState = NO_TRANSACTIONS;

  constructor(tools: CleaningTools, log: UnifiedLog, range: CleanableRange) {
    const { ioBufferSize, threads } = tools.config;
    const share = Math.floor(ioBufferSize / Math.max(1, threads) / 2);
    this.tools = tools;
    this.log = log;
    this.range = range;
    this.life = log.life;
    this.startConfig = log.config;
    this.pacer = new CleaningPacer(log);
    this.bufferBytes = Math.max(BUFFER_BYTES_MIN, Math.min(share, BUFFER_BYTES_MAX));
  }

  /**
   * Throws {@link CleaningAbortedError}, {@link UncleanableLogError} or KAFKA_STORAGE_ERROR. Some groups may be
   * compacted then; the others are unchanged.
   */
  async run(): Promise<CleaningSummary> {
    const { log, range } = this;
    // The compacted segments are fsynced before they replace the old ones, so the old ones must be as durable.
    await log.flush(range.firstUncleanableOffset);
    this.check();
    const map = await this.buildMap();
    const lastBatches = await this.lastBatches(map);
    this.transactions = NO_TRANSACTIONS;
    const endOffset = add64(map.latestOffset, 1);
    const segments = log.segments.overlapping(log.segments.first!.baseOffset, endOffset);
    for (const group of groupSegments(segments, range.firstUncleanableOffset, log.config))
      await this.cleanGroup(group, { map, lastBatches });
    const { bytesBefore, bytesAfter, recordsRead, recordsKept, horizons } = this;
    return { endOffset, bytesBefore, bytesAfter, recordsRead, recordsKept, horizons };
  }

  private check(): void {
    const { log } = this;
    if (log.isOffline || log.life !== this.life || !this.tools.isWanted())
      throw new CleaningAbortedError('the log was changed or closed while it was compacted');
    if (log.holds.isStopped('compaction')) throw new CleaningAbortedError('a hold has stopped compaction');
    const { config } = log;
    const keepsMore =
      config.deliveryDelayMs > this.startConfig.deliveryDelayMs ||
      config.minCompactionLagMs > this.startConfig.minCompactionLagMs ||
      config.deleteRetentionMs > this.startConfig.deleteRetentionMs;
    if (keepsMore || !allowsCompaction(config))
      throw new CleaningAbortedError('the configuration of the log was changed to keep more records');
  }

  /** Runs one step in a worker, then waits if the rate limit requires it. */
  private async step(input: CleanerStep): Promise<Exclude<CleanerStepResult, { kind: 'failed' }>> {
    const { runtime } = this.log.environment;
    const startMs = runtime.clock.monotonicMs();
    if ('source' in input) await this.pacer.load(input.source).finally(() => this.check());
    const changes = this.log.compaction.changesDone();
    if (changes !== undefined) await changes.then(() => this.check());
    const result = (await runtime.executor.run(CLEANER_TASK, input)) as CleanerStepResult;
    this.check();
    if (result.kind === 'failed') {
      const { reason, message, code, position = 0 } = result;
      // No repair changes a batch that has passed all checks.
      if (reason === 'malformed') throw new UncleanableLogError(message);
      const path = reason === 'corrupt' && 'source' in input && input.source.path;
      const corrupt = this.log.segments.all.find(each => each.log.path === path);
      if (corrupt !== undefined) this.log.corruption.suspect(corrupt, position, 'cleaner');
      if (code === undefined || HARMLESS_CODES.has(code)) throw new CleaningAbortedError(message);
      throw this.log.dir.storageError(Object.assign(new Error(message), { code }));
    }
    if (result.kind !== 'done') {
      await this.tools.throttle.pass(result.bytes, startMs);
      this.check();
    }
    return result;
  }

  private newMap(): OffsetMapState {
    const { memory, config } = this.tools;
    const { firstDirtyOffset, firstUncleanableOffset } = this.range;
    const { dedupeBufferSize, dedupeBufferLoadFactor: loadFactor, threads } = config;
    const bytes = Math.min(Math.floor(dedupeBufferSize / Math.max(1, threads)), MAP_BYTES_MAX);
    // There are at most as many keys as offsets.
    const keysMax = diff64(firstUncleanableOffset, firstDirtyOffset);
    const slots = Math.min(Math.floor(bytes / OFFSET_MAP_ENTRY_BYTES), Math.ceil(keysMax / loadFactor) + 2);
    return {
      memory: memory.take(slots * OFFSET_MAP_ENTRY_BYTES),
      slots,
      secret: drawSecret(this.log.environment.runtime.random),
      firstOffset: firstDirtyOffset,
      entries: 0,
      entriesMax: Math.min(Math.floor(slots * loadFactor), slots - 1),
      latestOffset: sub64(firstDirtyOffset, 1),
    };
  }

  private async buildMap(): Promise<OffsetMapState> {
    const { log } = this;
    const { firstDirtyOffset, firstUncleanableOffset } = this.range;
    const map = this.newMap();
    const dirty = log.segments.overlapping(firstDirtyOffset, firstUncleanableOffset);
    let clearMap = true;
    for (const [slot, segment] of dirty.entries()) {
      let source = await this.sourceOf(segment, max64(segment.baseOffset, firstDirtyOffset));
      let isFull = false;
      while (source.position < source.end && !isFull) {
        const { transactions } = this;
        const result = await this.step({ kind: 'map', map, clearMap, source, transactions });
        if (result.kind !== 'map') throw new Error(`a step gave '${result.kind}'`);
        clearMap = false;
        map.entries = result.entries;
        map.latestOffset = result.latestOffset;
        isFull = result.isFull;
        source = await this.following(segment, source, result);
      }
      if (isFull) break;
      // The segment may end with offsets that have no records. They count as mapped too.
      const end = dirty[slot + 1]?.baseOffset ?? firstUncleanableOffset;
      map.latestOffset = max64(map.latestOffset, sub64(end, 1));
    }
    // No step has run if the segments are empty.
    if (clearMap) new OffsetMap(map).clear();
    if (map.latestOffset < firstDirtyOffset) {
      throw new UncleanableLogError(
        `the ${map.slots * OFFSET_MAP_ENTRY_BYTES} bytes of a cleaner's share of log.cleaner.dedupe.buffer.size do not ` +
          `hold the keys of the batch at offset ${firstDirtyOffset}`,
      );
    }
    return map;
  }

  /** A producer's last batch only moves forward during a cleaning, so an old answer keeps too much at worst. */
  private async lastBatches({ secret }: OffsetMapState): Promise<OffsetMapState> {
    const producers = [...this.log.producerState.activeProducers.values()];
    const batches = LastBatches.withRoomFor(producers.length, secret);
    await this.log.environment.runtime.turns.background.each(
      producers,
      ({ producerId, producerEpoch, lastBatch }) =>
        batches.add({ producerId, producerEpoch, lastOffset: lastBatch?.lastOffset }),
    );
    this.check();
    return batches.state;
  }

  /** Gives the next steps the aborted transactions of `segment` from `from` on. Returns their `abortsEnd`. */
  private async takeAborts(segment: LogSegment, from: Offset): Promise<Offset> {
    const { log } = this;
    function* findEnd(index: TransactionIndex): ReadSteps<Offset> {
      let end = log.segments.endOf(segment, log.logEndOffset);
      const slot = (yield* index.countBelow(from)) + STEP_ABORTS;
      if (slot < index.entries) yield* index.visit(slot, slot + 1, ({ lastOffset }) => (end = lastOffset));
      // A corrupt entry must not keep the pass in its place.
      return max64(end, add64(from, 1));
    }
    const end = await this.lookUp(segment, log.queries.withTransactionIndex(segment, findEnd));
    const aborted = await log.queries.collectAbortedTxns(from, end).finally(() => this.check());
    this.transactions = withAborted(this.transactions, aborted);
    return end;
  }

  private async lookUp<Result>(segment: LogSegment, steps: ReadSteps<Result | undefined>): Promise<Result> {
    try {
      const result = await runInTurns(steps);
      if (result !== undefined) return result;
    } catch (error) {
      this.check();
      if (!segment.deleted) throw this.log.dir.storageError(error);
    }
    throw new CleaningAbortedError('a segment was changed or deleted while it was compacted');
  }

  /** The source of the step that continues after `progress`. */
  private async following(
    segment: LogSegment,
    source: StepSource,
    progress: StepProgress,
  ): Promise<StepSource> {
    const { position, lowestOffset, needsAborts } = progress;
    this.transactions = progress.transactions;
    const abortsEnd = needsAborts ? await this.takeAborts(segment, source.abortsEnd) : source.abortsEnd;
    return { ...source, position, lowestOffset, abortsEnd };
  }

  /** The source of the first step in `segment`. It begins with `from`, or a little before. */
  private async sourceOf(segment: LogSegment, from = segment.baseOffset): Promise<StepSource> {
    const { bufferBytes } = this;
    const position =
      from > segment.baseOffset ? await this.lookUp(segment, segment.indexes.floorSteps(from)) : 0;
    const abortsEnd = await this.takeAborts(segment, from);
    const throttled = this.tools.config.maxBytesPerSecond * THROTTLED_STEP_SECONDS;
    return {
      path: segment.log.path,
      position,
      end: segment.writtenBytes,
      lowestOffset: segment.baseOffset,
      nextSegmentOffset: this.log.segments.endOf(segment, this.log.logEndOffset),
      abortsEnd,
      maxBytes: Math.max(STEP_BYTES_MIN, Math.min(STEP_BYTES, throttled)),
      bufferBytes,
      maxBatchBytes: this.log.unreadable.maxBytes,
    };
  }

  private async cleanGroup(group: readonly LogSegment[], tables: Tables): Promise<void> {
    const { log } = this;
    const { manifest } = log.compaction;
    if (group.length === 1 && group[0]!.writtenBytes === 0) return;
    let target: StepTarget = {
      directory: log.directory,
      baseOffset: group[0]!.baseOffset,
      logBytes: 0,
      hasTransactionIndex: false,
      offsetSum: emptyOffsetSum(),
      indexIntervalBytes: log.config.indexIntervalBytes,
    };
    this.removedEnd = 0;
    try {
      for (const segment of group) target = await this.copy(segment, tables, target);
      await this.pacer.writtenBack();
      // The fsync would not report a write that the write-back has found lost (S8).
      this.check();
      await this.step({ kind: 'finish', target });
      if (this.removedEnd > 0) await log.removals.announce(this.removedEnd);
      manifest.hasGaps = true;
      manifest.replacing = [...new Set([...manifest.replacing, ...group.map(each => each.baseOffset)])];
      if (!(await manifest.write())) throw new CleaningAbortedError('the manifest cannot be written');
      this.check();
      this.replace(group, target);
    } catch (error) {
      this.removeCleaned(target);
      throw error;
    }
    // If a power failure restored old segments below the checkpoint, their superseded records would never be removed.
    await this.step({ kind: 'syncNames', directory: log.directory });
    manifest.replacing = [];
    void manifest.write();
  }

  private async copy(segment: LogSegment, tables: Tables, before: StepTarget): Promise<StepTarget> {
    const { log } = this;
    const endOffset = this.range.firstUncleanableOffset;
    const nowMs = this.log.environment.runtime.clock.wallMs();
    const { deleteRetentionMs } = log.config;
    const recorded = segment.offsetSum;
    let sourceSum = emptyOffsetSum();
    let target = before;
    for (let source = await this.sourceOf(segment); source.position < source.end;) {
      const { transactions } = this;
      const result = await this.step({
        kind: 'copy',
        ...tables,
        ...{ source, sourceSum, endOffset, target, transactions, nowMs, deleteRetentionMs },
        sumEnd: recorded.bytes,
        removalLimit: log.holds.allowedUpTo('tombstones', this.unreadableFrom ?? endOffset),
        logStartOffset: log.logStartOffset,
      });
      if (result.kind !== 'copy') throw new Error(`a step gave '${result.kind}'`);
      await this.pacer.onCopied(target, result.target);
      this.check();
      ({ target, sourceSum } = result);
      this.recordsRead += result.recordsRead;
      this.recordsKept += result.recordsKept;
      this.horizons = joinHorizons(this.horizons, result.horizons);
      this.removedEnd = max64(this.removedEnd, result.removedEnd);
      this.unreadableFrom ??= result.unreadable[0]?.firstOffset;
      for (const batch of result.unreadable) log.unreadable.report(batch);
      source = await this.following(segment, source, result);
    }
    if (compareOffsetSums(recorded, sourceSum) !== 'moved') return target;
    // The copy would have a valid sum for the wrong offset.
    log.corruption.suspect(segment, 0, 'cleaner');
    throw new CleaningAbortedError(`the base offsets in ${segment.log.path} do not match their checksum`);
  }

  private replace(group: readonly LogSegment[], target: StepTarget): void {
    const { log, removedEnd } = this;
    if (removedEnd > log.holds.allowedUpTo('tombstones', this.range.firstUncleanableOffset))
      throw new CleaningAbortedError('a follower has begun to fetch that needs tombstones or markers');
    if (!log.cutter.replaceSegments(group, target.baseOffset, filesOf(target)))
      throw new CleaningAbortedError('segments were deleted while they were compacted');
    if (removedEnd > 0) log.removals.onRemoved(removedEnd);
    for (const segment of group) this.bytesBefore += segment.writtenBytes;
    this.bytesAfter += target.logBytes;
  }

  /** Removes the `.cleaned` files of an incomplete group, unless the whole directory is gone. */
  private removeCleaned({ baseOffset }: StepTarget): void {
    const { log } = this;
    const { environment } = log;
    if (log.isOffline || log.life === -1) return;
    try {
      const segment = new LogSegment(environment, log.directory, baseOffset, NEW_SEGMENT_FILES, 0, 0);
      for (const { path } of segment.files) environment.disk.removeFileSync(path + CLEANED_SUFFIX);
    } catch (error) {
      throw log.dir.storageError(error);
    }
  }
}
