import type { LoadOptions } from './load-options.ts';
import { INT64_MAX, max64, min64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { isDiskError } from '../disk/log-directory-state.ts';
import { setAsideFrom, setAsidePath, setAsideRange } from './set-aside-tail.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import { EpochLearner } from './epoch-learner.ts';
import type { EpochEntry, LeaderEpochFileCache } from '../state/leader-epoch-file-cache.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import { offsetFromFileName } from '../format/log-file-names.ts';
import {
  type DoubtfulTxn,
  doubtfulIn,
  type LostRange,
  producersBefore,
} from '../producers/doubtful-transactions.ts';
import { updateProducerState } from '../producers/log-replay.ts';
import { type LogFacts, parseFacts, type SegmentFacts, writeFactsNow } from '../state/log-manifest.ts';
import { confirmedEnd, judgeSegment, type SegmentWalk, walkSegment } from '../segment/segment-walk.ts';
import { type DamagedRange, type DamageFinder, isFramed, lostEnd } from '../segment/damaged-range.ts';
import { reportRemovedStart, offsetFields, reportHealing } from '../segment/deletion-report.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { type LogSegments, openSegment } from '../segment/log-segments.ts';
import type { ProducerStateManager } from '../producers/producer-state-manager.ts';
import type { ReadSteps, WaitStep } from '../segment/read-steps.ts';
import { allowsGaps, needsOldestSegments } from '../state/log-state.ts';

export const NO_COPY = 'segments have lost records that have no other copy: consumers skip them';

/** Applies the rules of recovery to the segments of a log that is being opened. RECOVERY.md has their table. */
export class LogRecovery {
  /** The segments that show signs of corruption, and must be checked. */
  readonly suspects = new Map<LogSegment, DamageFinder>();
  /** The content of the manifest. Rule 1: it is `undefined` if the file is missing or corrupt. */
  readonly facts: LogFacts | undefined;
  private readonly environment: LogEnvironment;
  private readonly options: LoadOptions;
  private readonly segments: LogSegments;
  /** The closed segments that may lack batches at their end, each with the finder of its damage. */
  private readonly shortened = new Map<LogSegment, DamageFinder>();
  /** The segments whose lost end the manifest records as corruption. No further crash makes it an unknown range. */
  private readonly knownLosses = new Set<LogSegment | undefined>();
  /** The lost ranges that have become gaps, because the log has no copies. */
  private readonly gaps: (LostRange & { readonly endOffset: Offset })[] = [];
  private hasTruncated = false;

  constructor(environment: LogEnvironment, options: LoadOptions, segments: LogSegments, manifest?: Buffer) {
    this.environment = environment;
    this.options = options;
    this.segments = segments;
    this.facts = manifest && parseFacts(manifest);
  }

  private get mayBeCompacted(): boolean {
    return this.options.isCompacted === true || allowsGaps(this.options.config);
  }

  private get mayHaveGaps(): boolean {
    return this.mayBeCompacted || this.facts?.hasGaps === true;
  }

  private get isMetadata(): boolean {
    return this.environment.damage === undefined;
  }

  /** The records below this offset are known to have been synced. */
  get syncedOffset(): Offset {
    const { syncedOffset = 0, syncsAppends, unsyncedFrom } = this.facts ?? {};
    const { recoveryPoint, highWatermark = 0 } = this.options;
    return unsyncedFrom ?? max64(max64(recoveryPoint, syncedOffset), syncsAppends ? highWatermark : 0);
  }

  private get hasCopies(): boolean {
    return this.environment.damage?.hasCopies(this.options.topicPartition) === true;
  }

  /** The end of the log, if the manifest has its last segment with the size that it has now. */
  get recordedEnd(): Offset | undefined {
    const [listed, last] = [this.facts?.segments.at(-1), this.segments.all.at(-1)];
    const isSame = listed?.baseOffset === last?.baseOffset && listed?.bytes === last?.writtenBytes;
    return isSame ? this.facts?.syncedOffset : undefined;
  }

  /**
   * The cleaner checkpoint that fits the files. An old copy of them has records that compaction had removed. If those
   * counted as compacted, the cleaner would remove their tombstones and keep the deleted values.
   */
  get cleanedUpTo(): Offset | undefined {
    const { cleanerCheckpoint: checkpoint } = this.options;
    if (checkpoint === undefined) return undefined;
    // Compaction never enters the active segment.
    const unrecorded = checkpoint > this.segments.active.baseOffset ? 0 : checkpoint;
    if (this.facts === undefined) return unrecorded;
    const { segments, replacing = [], cleanedUpTo = unrecorded } = this.facts;
    const sizes = new Map(segments.map(({ baseOffset, bytes = Infinity }) => [baseOffset, bytes]));
    const larger = this.segments.all.find(
      ({ baseOffset, writtenBytes }) =>
        writtenBytes > (sizes.get(baseOffset) ?? 0) && !replacing.includes(baseOffset),
    );
    return min64(min64(checkpoint, cleanedUpTo), larger?.baseOffset ?? checkpoint);
  }

  /** See `LogManifest.unrecordedRemovalsEnd`. Compaction never enters the active segment. */
  get unrecordedRemovalsEnd(): Offset {
    const { cleanerCheckpoint: checkpoint, config } = this.options;
    const { baseOffset } = this.segments.active;
    // The checkpoint is no upper bound: it may be old, or may have been lowered before the first manifest was written.
    if (this.facts === undefined) return checkpoint !== undefined || allowsGaps(config) ? baseOffset : 0;
    const { unrecordedRemovalsEnd = 0, cleanedUpTo = 0 } = this.facts;
    // The next manifest will have the checkpoint's value, also if that is lost or outdated.
    return max64(unrecordedRemovalsEnd, cleanedUpTo > (checkpoint ?? 0) ? cleanedUpTo : 0);
  }

  /**
   * Rule 3: sets aside each segment that begins inside the one before. A copy of the directory over an older copy
   * leaves such files, and an interrupted truncation leaves an empty one. The end of a segment is read unless it agrees
   * with the manifest: any log may have been compacted once. But that chance alone rebuilds no missing index.
   */
  *setAsideCovered(pause: WaitStep, hasSwapped: boolean): ReadSteps<void> {
    const { segments, options, environment } = this;
    const listed = this.facts?.segments ?? [];
    const slots = new Map(listed.map(({ baseOffset }, slot) => [baseOffset, slot]));
    const last = segments.all.findLast(({ writtenBytes }) => writtenBytes > 0);
    const paths: string[] = [];
    for (const segment of [...segments.all]) {
      const next = segments.higher(segment.baseOffset);
      if (segment.deleted || next === undefined) continue;
      const slot = slots.get(segment.baseOffset) ?? listed.length;
      const { bytes, foundBy } = listed[slot] ?? {};
      const isListed = bytes === segment.writtenBytes && listed[slot + 1]?.baseOffset === next.baseOffset;
      const isRecovered =
        !options.hadCleanShutdown && (segment === last || next.baseOffset > options.recoveryPoint);
      const mustRead = hasSwapped || this.mayBeCompacted || this.facts !== undefined || isRecovered;
      if (mustRead ? !hasSwapped && isListed && foundBy === undefined : !segment.hasQuickEnd) continue;
      yield pause;
      const isMixed =
        slots.has(segment.baseOffset) !== slots.has(next.baseOffset) &&
        next.baseOffset <= listed.at(-1)!.baseOffset;
      let end = next.baseOffset;
      try {
        end = yield* confirmedEnd(segments, segment, next, isMixed);
      } catch (error) {
        // An unreadable old segment must not take the log directory offline.
        if (!isDiskError(error) || hasSwapped || isRecovered) throw error;
        this.suspects.set(segment, 'load');
      }
      const covered = segments.overlapping(next.baseOffset, end);
      const isOutdated = !slots.has(segment.baseOffset) && covered.some(each => slots.has(each.baseOffset));
      // Compaction never merges the last segment, so an end inside it needs a second source.
      if (end <= segments.active.baseOffset || segment === last || end === this.facts?.syncedOffset)
        paths.push(...this.setAside(isOutdated && this.recordedEnd !== undefined ? [segment] : covered));
    }
    if (paths.length === 0) return;
    const message =
      'segments overlapped another one, and are set aside: keep them until you know that no record is missing';
    reportHealing(environment, 'repair', message, { ...options.topicPartition, setAside: paths });
  }

  /** Rule 4: see `KeptRange`. If a crash has interrupted retention, the log was meant to start later. */
  lossFacts(
    deleted: readonly string[],
    epochs: readonly EpochEntry[],
  ): Pick<LogFacts, 'keptStart' | 'lostUpTo'> {
    const { environment, options, facts } = this;
    const { baseOffset, writtenBytes } = this.segments.first!;
    // Without the epochs too, nothing shows that earlier records were deleted on purpose.
    const unrecorded = epochs[0]?.startOffset ?? (writtenBytes > 0 ? 0 : baseOffset);
    const listed = facts?.segments.map(each => each.baseOffset) ?? [unrecorded];
    const expired = new Set(options.hadCleanShutdown ? [] : deleted.map(offsetFromFileName));
    // The cleaner may have merged the segments that it was replacing into the first of them.
    const { replacing = [] } = facts ?? {};
    if (expired.has(replacing[0])) for (const each of replacing) expired.add(each);
    const recorded = listed.find(each => !expired.has(each)) ?? baseOffset;
    const start = max64(max64(recorded, options.logStartOffset), facts?.offloadedUpTo ?? 0);
    const lostUpTo = this.gaps.reduce((end, gap) => max64(end, gap.endOffset), facts?.lostUpTo ?? 0);
    if (start >= baseOffset || this.isMetadata) return { lostUpTo };
    // The start of a tiered log rises only if the tier lacks the records too.
    if (options.config.remoteStorageEnable) return { lostUpTo: max64(lostUpTo, facts ? baseOffset : 0) };
    if (facts !== undefined || (options.hadCleanShutdown && epochs.length > 0))
      reportRemovedStart(environment, options.topicPartition, start, baseOffset);
    return { lostUpTo, keptStart: facts?.keptStart ?? start };
  }

  /** Rule 5: finds the closed segments that are shorter than recorded, or gone. Also restores the suspects. */
  *applyFacts(): ReadSteps<void> {
    const { segments, mayBeCompacted, shortened } = this;
    const earlier = this.options.suspects?.map(each => ({ ...each, hasLostEnd: !mayBeCompacted }));
    for (const segment of yield* this.restoreEnd()) shortened.set(segment, 'start');
    this.restoreStart();
    const listed: readonly SegmentFacts[] = this.facts?.segments ?? earlier ?? [];
    const mayBeUnknown = this.facts === undefined || this.facts.unsyncedFrom !== undefined;
    for (const { baseOffset, bytes = 0, foundBy, undecidedOffset, hasLostEnd, isEndUnknown } of listed) {
      const segment = segments.floor(baseOffset);
      if (segment === undefined) continue;
      segment.noteUndecided(undecidedOffset);
      if (foundBy !== undefined && this.suspects.get(segment) !== 'start')
        this.suspects.set(segment, foundBy);
      const isShorter =
        bytes > (segment.baseOffset === baseOffset ? segment.writtenBytes : 0) &&
        this.isSizeKnown(baseOffset);
      const finder = foundBy === 'start' ? foundBy : (shortened.get(segment) ?? 'load');
      if (isShorter || hasLostEnd) shortened.set(segment, finder);
      // A repair continues a lost end in a new segment, which is empty until the manifest has it.
      const next = hasLostEnd ? segments.higher(baseOffset) : undefined;
      const rest = next?.writtenBytes === 0 ? next : undefined;
      if (rest !== undefined) shortened.set(rest, finder);
      if (hasLostEnd && !(isEndUnknown ?? mayBeUnknown)) this.knownLosses.add(segment).add(rest);
    }
    yield* this.registerLosses(shortened);
  }

  /**
   * Rule 5, for a gap before a segment that is newer than the manifest: an old copy may have replaced some of the
   * files. Also for a gap behind a doubtful roll mark. Call it after the recovery, so that nothing is truncated for it.
   */
  *findNewGaps(pause: WaitStep, recoveredFrom: Offset = INT64_MAX): ReadSteps<void> {
    const { facts, segments, options } = this;
    // Rule 1: without a manifest, nothing shows that compaction has not reached a segment.
    if ((facts === undefined && this.mayBeCompacted) || options.isFuture || !this.hasCopies) return;
    // The cleaner writes the manifest before it leaves a gap, but a follower copies further gaps without that.
    const showsGaps = facts !== undefined && (!facts.hasGaps || options.hadCleanShutdown);
    const lastListed = showsGaps ? (facts.segments.at(-1)?.baseOffset ?? 0) : INT64_MAX;
    const found = new Map<LogSegment, DamageFinder>();
    for (const segment of segments.all) {
      const end = segments.higher(segment.baseOffset)?.baseOffset ?? 0;
      const isSuspect = end > lastListed || (segment.rollMark?.isDoubtful && end > this.syncedOffset);
      if (!isSuspect || segment.damage.at(-1)?.endPosition === segment.writtenBytes) continue;
      yield pause;
      if ((yield* segment.nextOffsetSteps()).nextOffset < end)
        found.set(segment, end > recoveredFrom ? 'start' : 'load');
    }
    yield* this.registerLosses(found);
    for (const [segment, finder] of found) this.shortened.set(segment, finder);
  }

  private *registerLosses(shortened: Map<LogSegment, DamageFinder>): ReadSteps<void> {
    if (shortened.size === 0) return;
    const { segments } = this;
    const listed = this.facts?.segments ?? [];
    for (const [slot, segment] of [...segments.all.entries()].reverse()) {
      const finder = shortened.get(segment);
      const end = segments.higher(segment.baseOffset)?.baseOffset ?? 0;
      if (finder === undefined || end <= this.options.logStartOffset) continue;
      let { ranges, next } = yield* judgeSegment(segment, end);
      const rest = ranges.at(-1);
      const isCut = listed.some(
        each => each.baseOffset === segment.baseOffset && (each.bytes ?? 0) > next.position,
      );
      if (
        isCut &&
        rest?.kind === 'framing' &&
        rest.endPosition === next.position &&
        (yield* this.setAsideRest(segment, rest))
      ) {
        ranges = ranges.slice(0, -1);
        next = { position: rest.position, offset: rest.firstOffset };
      }
      // A lost range begins behind the last batch, so that a repair's read cannot run into it through a gap.
      const before = segments.all[slot - 1];
      // A doubtful mark would go with its segment, and may be the only record of the loss so far.
      const mayDrop = segment.writtenBytes === 0 && !segment.rollMark?.isDoubtful;
      if (before !== undefined && mayDrop && this.mayBeCompacted && this.hasCopies) {
        if (shortened.get(before) !== 'start') shortened.set(before, finder);
        if (this.knownLosses.has(segment)) this.knownLosses.add(before);
        before.noteUndecided(segment.undecidedOffset);
        this.suspects.delete(segment);
        this.drop(segment);
        continue;
      }
      for (const range of ranges) this.register(segment, range, finder);
      if (next.offset >= end || ranges.at(-1)?.endPosition === next.position) continue;
      if (this.hasCopies) this.register(segment, lostEnd(next, end), finder);
      else {
        reportLoss(this.environment, this.options, NO_COPY, next.offset, end);
        this.gaps.push({ ...lostEnd(next, end), segment });
      }
    }
  }

  /** Whether compaction cannot have changed a segment since the manifest, which may be left from an earlier copy. */
  private isSizeKnown(baseOffset: Offset): boolean {
    const { replacing, syncedOffset = 0 } = this.facts ?? {};
    const { hadCleanShutdown, recoveryPoint } = this.options;
    const recordedUpTo = hadCleanShutdown
      ? recoveryPoint
      : (this.segments.floor(recoveryPoint)?.baseOffset ?? 0);
    if (replacing === undefined || syncedOffset < recordedUpTo) return !this.mayBeCompacted;
    return !replacing.includes(baseOffset);
  }

  /** Rule 5, for a log that {@link needsOldestSegments}: an empty segment keeps its start. */
  private restoreStart(): void {
    const { environment, options, segments, facts } = this;
    // Compaction keeps the base offset of the first segment, so even an outdated manifest shows it.
    const [oldest, ...later] = facts?.segments ?? [];
    if (oldest === undefined || options.isFuture || !needsOldestSegments({ ...options, environment })) return;
    if (max64(oldest.baseOffset, options.logStartOffset) >= (segments.first?.baseOffset ?? 0)) return;
    // The loss is recorded first: after a crash, the empty segment alone would look compacted.
    const lost = { ...oldest, foundBy: oldest.foundBy ?? 'load', hasLostEnd: true };
    try {
      writeFactsNow(environment.disk, options.directory, { ...facts!, segments: [lost, ...later] });
    } catch (error) {
      if (!isNoRoom(error)) throw error;
      const reason = `${options.directory} has no room to record the loss of its oldest segment`;
      throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `${reason}: free some space, and restart the broker`);
    }
    this.addEmpty(oldest.baseOffset);
    this.shortened.set(segments.first!, 'load');
  }

  private addEmpty(baseOffset: Offset): void {
    const { environment, options } = this;
    const segment = openSegment(environment, options.directory, options.config, baseOffset);
    this.segments.add(segment);
    segment.log.open();
    environment.disk.syncDirectorySync(options.directory);
  }

  /**
   * Rule 5, for an only replica that has lost its newest records. No leader brings them back, and new records at their
   * offsets would hide those in the tier or the backup. So an empty segment keeps the end. Returns the one before it.
   */
  private *restoreEnd(): ReadSteps<LogSegment[]> {
    const { environment, options, segments, facts, syncedOffset } = this;
    if (facts === undefined || facts.unsyncedFrom !== undefined || options.isFuture) return [];
    if (!this.hasCopies || !environment.damage!.isOnlyReplica(options.topicPartition)) return [];
    const last = segments.all.at(-1);
    const lost = facts.segments.find(({ baseOffset, bytes = 0 }) =>
      baseOffset === last?.baseOffset ? bytes > last.writtenBytes : baseOffset > (last?.baseOffset ?? -1),
    );
    if (lost === undefined) return [];
    const end = last === undefined ? lost.baseOffset : (yield* judgeSegment(last, INT64_MAX)).next.offset;
    if (max64(end, options.logStartOffset) >= syncedOffset) return [];
    for (const baseOffset of last === undefined ? [end, syncedOffset] : [syncedOffset])
      this.addEmpty(baseOffset);
    return [segments.all.at(-2)!];
  }

  /** Rule 12, for lost batches. Returns the transactions that no repair will decide. */
  *noteUndecided(producerState: ProducerStateManager, logStartOffset: Offset): ReadSteps<DoubtfulTxn[]> {
    const log = { producerState, segments: this.segments, logStartOffset };
    for (const segment of this.shortened.keys()) {
      const lost = segment.damage.at(-1);
      if (segment.deleted || lost?.endPosition !== segment.writtenBytes) continue;
      segment.noteUndecided((yield* producersBefore(log, lost)).firstUndecidedOffset);
    }
    const doubtful = [this.facts?.doubtful ?? []];
    for (const gap of this.gaps)
      if (!gap.segment.deleted)
        doubtful.push(yield* doubtfulIn(log, yield* producersBefore(log, gap), gap.endOffset));
    const { mapEndOffset } = producerState;
    if (!this.hasCopies && mapEndOffset < this.syncedOffset)
      doubtful.push(yield* doubtfulIn(log, producerState, mapEndOffset));
    return doubtful.flat();
  }

  /** Takes an incomplete batch off the end of a shortened segment. Returns `false` if the disk has no room for it. */
  private *setAsideRest(segment: LogSegment, rest: DamagedRange): ReadSteps<boolean> {
    const { disk } = this.environment;
    try {
      yield* setAsideRange(disk, this.options.directory, { ...rest, segment });
    } catch (error) {
      if (isNoRoom(error)) return false;
      throw error;
    }
    disk.syncDirectorySync(this.options.directory);
    segment.truncateAtStartup(rest.position);
    return true;
  }

  /** Rule 5, for the newest segments. After a crash, the manifest may be from before a follower's truncation. */
  reportLostEnd(nextOffset: Offset): void {
    const { hadCleanShutdown, highWatermark = 0 } = this.options;
    const { syncedOffset = 0 } = this.facts ?? {};
    if (this.hasTruncated) return;
    reportLoss(
      this.environment,
      this.options,
      'the newest records of a log are missing: unless another replica has them, their offsets are used again',
      nextOffset,
      hadCleanShutdown ? syncedOffset : min64(syncedOffset, highWatermark),
    );
  }

  /** The offset from which the segments must be recovered; `undefined` if they need no recovery. */
  *startSteps(): ReadSteps<Offset | undefined> {
    const { facts, segments } = this;
    const { recoveryPoint, hadCleanShutdown } = this.options;
    if (facts?.unsyncedFrom !== undefined) return min64(facts.unsyncedFrom, recoveryPoint);
    if (!hadCleanShutdown) return recoveryPoint;
    if (facts === undefined || this.recordedEnd !== undefined || segments.size === 0) return undefined;
    // The clean-shutdown marker does not cover a partition that was put there from a broker that had not stopped.
    const { nextOffset } = yield* segments.active.nextOffsetSteps();
    return nextOffset === recoveryPoint ? undefined : segments.active.baseOffset;
  }

  /** Recovers the last segments of the log, and returns its end. `producers` is the state before them. */
  *recover(
    unflushed: readonly LogSegment[],
    producers: ProducerStateManager,
    learner: EpochLearner,
  ): ReadSteps<Offset> {
    const { options, segments, recordedEnd } = this;
    const last = unflushed.findLast(({ writtenBytes }) => writtenBytes > 0) ?? unflushed[0]!;
    let lastEpoch = -1;
    let endOffset: Offset = 0;
    for (const segment of unflushed) {
      options.onRecovery?.(segment);
      producers.updateMapEndOffset(segment.baseOffset);
      if (segment !== unflushed[0]) producers.takeSnapshot();
      const nextBase = segments.higher(segment.baseOffset)?.baseOffset;
      const isLast = segment.baseOffset >= last.baseOffset;
      const wholeEnd = nextBase !== undefined && this.hasReached(segment, nextBase, isLast) ? nextBase : 0;
      let cut: DamagedRange | undefined;
      segment.beginRecovery();
      const walk: SegmentWalk = {
        endOffset: nextBase ?? recordedEnd,
        refutesGap: (batch, lowestEnd) => this.refutesGap(batch, lowestEnd),
        take: (batch, position) => {
          if (this.isMetadata && batch.partitionLeaderEpoch < lastEpoch) return false;
          lastEpoch = batch.partitionLeaderEpoch;
          learner.take(batch, position);
          segment.index(batch, position, batch.sizeInBytes, options.config.indexIntervalBytes);
          segment.indexes.persistIfDue();
          updateProducerState(producers, batch, segment);
          return true;
        },
        keeps: range => {
          const isTail = isLast && range.endPosition === segment.writtenBytes;
          const isKnown = range.kind === 'missing' && this.knownLosses.has(segment);
          const verdict = isKnown ? 'corrupt' : this.judge(range, isTail);
          if (verdict === 'truncated') cut = range;
          else this.register(segment, range, 'start', verdict === 'unknown');
          // Rule 12.
          if (cut === undefined && range.firstOffset < range.endOffset)
            segment.noteUndecided(producers.firstUndecidedOffset);
          return cut === undefined;
        },
      };
      const end = yield* walkSegment(segment, walk);
      if (cut === undefined && end.offset < wholeEnd) walk.keeps(lostEnd(end, wholeEnd));
      if (cut !== undefined) yield* this.setAsideTail(segment, cut);
      segment.finishRecovery(end.position);
      endOffset = end.offset;
      producers.updateMapEndOffset(endOffset);
      if (cut !== undefined) break;
    }
    learner.finish();
    return endOffset;
  }

  /** Rules 6 to 9. `isTail`: the log has no bytes behind the range. */
  private judge(
    { firstOffset, endOffset, kind }: DamagedRange,
    isTail: boolean,
  ): 'corrupt' | 'unknown' | 'truncated' {
    const hasOffsets = firstOffset < endOffset;
    if (this.isMetadata) return 'truncated';
    if (endOffset <= max64(this.syncedOffset, this.options.logStartOffset)) return 'corrupt';
    if (isTail && !(kind === 'offset' && hasOffsets)) return 'truncated';
    if (!isTail && (!hasOffsets || (this.options.hadCleanShutdown && this.facts?.unsyncedFrom === undefined)))
      return 'corrupt';
    const mayRepair = !this.options.isFuture && this.environment.damage!.mayRepair();
    return mayRepair && this.hasCopies ? 'unknown' : 'truncated';
  }

  /** Rule 2: whether a fact shows that `segment` had batches up to `nextBase`, so that a gap there is a loss. */
  private hasReached(
    { hasLostEnd, rollMark, writtenBytes }: LogSegment,
    nextBase: Offset,
    isLast: boolean,
  ): boolean {
    if (hasLostEnd || this.isMetadata) return true;
    const isShorter = rollMark !== undefined && rollMark.bytes > writtenBytes && !rollMark.isDoubtful;
    // An empty segment behind a gap is left from a log that was being emptied.
    return nextBase > this.syncedOffset && (isShorter || (isLast && !this.mayHaveGaps));
  }

  /** Rule 10, for a last batch behind a gap, which would end at `lowestEnd` without it. */
  private refutesGap({ baseOffset }: RecordBatch, lowestEnd: Offset): boolean {
    const checkpoint = max64(this.syncedOffset, this.options.highWatermark ?? 0);
    return lowestEnd === checkpoint || (baseOffset >= checkpoint && this.hasCopies && !this.mayHaveGaps);
  }

  /**
   * Rule 6: keeps the corruption of the last segment, if it still ends where a clean stop has left it. The stored
   * transactions and producers are right then, and a recovery would rebuild them without the corrupt batches.
   */
  *keepsDamageBefore(knownEnd: Offset): ReadSteps<boolean> {
    if (this.isMetadata) return false;
    const { active } = this.segments;
    const { ranges, next } = yield* judgeSegment(active, knownEnd);
    const last = ranges.at(-1);
    const reachesEnd =
      last?.endPosition === next.position
        ? last.kind === 'offset' && last.firstOffset < knownEnd
        : next.offset === knownEnd;
    if (!reachesEnd && this.recordedEnd === undefined) return false;
    for (const range of ranges) this.register(active, range, 'load');
    yield* active.indexes.prepareCutSteps(knownEnd);
    active.indexes.truncateTo(knownEnd);
    return true;
  }

  /** Rule 11. A check of the segment finds all such batches, but only a recovery knows that one may be torn. */
  epochLearner(epochs: LeaderEpochFileCache, stored: readonly EpochEntry[]): EpochLearner {
    const recorded = (offset: Offset) =>
      offset < this.options.recoveryPoint && this.hasCopies
        ? stored.findLast(each => each.startOffset <= offset)?.epoch
        : undefined;
    return new EpochLearner(epochs, recorded, range => {
      const segment = this.segments.floor(range.firstOffset);
      if (segment === undefined || this.suspects.has(segment)) return;
      this.suspects.set(segment, 'load');
      if (this.judge(range, false) === 'unknown') this.register(segment, range, 'load', true);
    });
  }

  /** Passes the header of each batch to `learner`, and registers the bad ranges, which may hide the start of an epoch. */
  *learnEpochs(learner: EpochLearner, nextOffset: Offset): ReadSteps<void> {
    for (const segment of this.segments.all) {
      const { writtenBytes } = segment;
      const keeps = (range: DamagedRange): boolean => {
        this.register(segment, range, 'load');
        return true;
      };
      const endOffset = this.segments.endOf(segment, nextOffset);
      if (!this.isMetadata) yield* walkSegment(segment, { endOffset, take: () => true, keeps });
      const holes = segment.damage.filter(({ kind }) => !isFramed(kind) || kind === 'offset');
      for (let slot = 0; slot <= holes.length; slot++) {
        const [from, to] = [holes[slot - 1]?.endPosition ?? 0, holes[slot]?.position ?? writtenBytes];
        yield* segment.scanSteps(from, to, (batch, position) => {
          if (batch.baseOffset >= segment.baseOffset && batch.baseOffset < endOffset)
            learner.take(batch, position);
          return true;
        });
      }
    }
    learner.finish();
  }

  drop(segment: LogSegment): void {
    this.segments.remove(segment);
    segment.removeFiles();
  }

  private register(
    segment: LogSegment,
    range: DamagedRange,
    foundBy: DamageFinder,
    isUnsynced = false,
  ): void {
    if (segment.damage.some(each => each.position === range.position)) return;
    const foundMs = this.environment.runtime.clock.wallMs();
    const damage = { ...range, segment, foundBy, foundMs, isUnsynced };
    segment.damage = [...segment.damage, damage].sort((a, b) => a.position - b.position);
  }

  /** Takes segments out of the log for good, the last one first. Returns the new paths of their .log files. */
  private setAside(segments: readonly LogSegment[]): string[] {
    const { disk } = this.environment;
    const { directory } = this.options;
    const paths: string[] = [];
    for (const segment of segments.toReversed()) {
      if (segment.writtenBytes > 0) {
        paths.unshift(setAsidePath(disk, directory, segment.baseOffset));
        segment.log.close();
        disk.renameSync(segment.log.path, paths[0]!);
      }
      this.drop(segment);
    }
    if (segments.length > 0) disk.syncDirectorySync(directory);
    return paths;
  }

  /** The later segments go first: after a crash in between, nothing would show the hole before them. */
  private *setAsideTail(segment: LogSegment, cut: DamagedRange): ReadSteps<void> {
    const { environment, options, segments } = this;
    this.hasTruncated = true;
    const renameLater = () =>
      this.setAside(segments.all.filter(each => each.baseOffset > segment.baseOffset));
    if (this.isMetadata) renameLater();
    else yield* setAsideFrom(environment, { ...options, segments }, { ...cut, segment }, renameLater);
    environment.logger.warn('a segment was truncated after its last valid batch', {
      path: segment.log.path,
      bytesCut: segment.writtenBytes - cut.position,
      validBytes: cut.position,
      nextOffset: String(cut.firstOffset),
    });
    const message =
      'a recovery has cut committed records that were not whole: they are lost unless another replica has them';
    reportLoss(environment, options, message, cut.firstOffset, options.highWatermark ?? 0);
  }
}

/** Logs the loss of the offsets [`from`, `to`), if there are any. */
export function reportLoss(
  environment: LogEnvironment,
  { topicPartition, isFuture }: Pick<LoadOptions, 'topicPartition' | 'isFuture'>,
  message: string,
  from: Offset,
  to: Offset,
): void {
  if (from >= to || isFuture) return;
  reportHealing(environment, 'damage', message, { ...topicPartition, ...offsetFields(from, to) });
}
