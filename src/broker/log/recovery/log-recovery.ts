import { invariant } from '../../../common/base/assert.ts';
import { countWhile } from '../../../common/base/collections/count-while.ts';
import type { LoadOptions } from './load-options.ts';
import type { HealingLevel } from '../../../common/base/healing.ts';
import { INT64_MAX, max64, min64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { isDiskError } from '../disk/log-directory-state.ts';
import { setAsideFrom, setAsidePath, setAsideRange } from './set-aside-tail.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import { EpochLearner } from './epoch-learner.ts';
import type { EpochEntry, LeaderEpochFileCache } from '../state/leader-epoch-file-cache.ts';
import type { ConfirmedEnd } from '../journal/journal-replay.ts';
import type { LogEnvironment } from '../state/log-environment.ts';
import { replaySteps, updateProducerState } from '../producers/log-replay.ts';
import { type LogFacts, type SegmentFacts, writeFactsNow } from '../state/log-manifest.ts';
import { confirmedEnd, judgeSegment, type SegmentWalk, walkSegment } from '../segment/segment-walk.ts';
import { type CorruptRange, type CorruptionFinder, isFramed, lostEnd } from '../segment/corrupt-range.ts';
import { reportRemovedStart, offsetFields, reportHealing } from '../segment/deletion-report.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { type LogSegments, openSegment } from '../segment/log-segments.ts';
import type { ProducerStateManager } from '../producers/producer-state-manager.ts';
import type { ReadSteps, WaitStep } from '../segment/read-steps.ts';
import { allowsGaps } from '../state/log-state.ts';
import { type Action, decide, type Finding, situationOf } from './startup-rules.ts';

export const NO_COPY = 'segments have lost records that have no other copy: consumers skip them';

/** Examines the segments of a log that is being opened, and carries out what {@link decide} says about each finding. */
export class LogRecovery {
  /** The segments that show signs of corruption, and must be checked. */
  readonly suspects = new Map<LogSegment, CorruptionFinder>();
  /** The content of the manifest. It is `undefined` if the file is missing or corrupt. */
  readonly facts: LogFacts | undefined;
  private readonly environment: LogEnvironment;
  private readonly options: LoadOptions;
  private readonly segments: LogSegments;
  /** The closed segments that may lack batches at their end, each with the finder of its corruption. */
  private readonly shortened = new Map<LogSegment, CorruptionFinder>();
  /** The segments whose lost end the manifest records as corruption. No further crash makes it an unknown range. */
  private readonly knownLosses = new Set<LogSegment | undefined>();
  private readonly situation: ReturnType<typeof situationOf>;
  private readonly confirmed: ConfirmedEnd | undefined;
  private hasTruncated = false;
  private mustRecompact = false;

  constructor(
    environment: LogEnvironment,
    options: LoadOptions,
    segments: LogSegments,
    facts?: LogFacts,
    confirmed?: ConfirmedEnd,
  ) {
    this.confirmed = confirmed;
    this.environment = environment;
    this.options = options;
    this.segments = segments;
    this.facts = facts;
    const hasGaps = options.isCompacted === true || facts?.hasGaps === true;
    this.situation = situationOf(environment, options, { hasManifest: facts !== undefined, hasGaps });
  }

  private decide(finding: Finding, isSynced = true, { firstOffset = -1 as Offset } = {}): Action {
    const isUnconfirmed =
      this.confirmed?.isExact === true &&
      firstOffset >= this.syncedOffset &&
      this.facts?.unsyncedFrom === undefined;
    return decide({ ...this.situation, finding, isSynced, isUnconfirmed });
  }

  /** See `LoadedLog.replayedOffset`. `nextOffset` is the end of the recovered log. */
  replayedOffset(nextOffset: Offset): Offset | undefined {
    const { confirmed } = this;
    const isSound = this.segments.all.every(each => each.corruption.length === 0);
    const hasAll = confirmed?.isExact === true && nextOffset >= this.syncedOffset;
    return hasAll && isSound && !this.hasTruncated ? confirmed.offset : undefined;
  }

  private get mayBeCompacted(): boolean {
    return this.options.isCompacted === true || allowsGaps(this.options.config);
  }

  private get mayHaveGaps(): boolean {
    return this.situation.policy !== 'plain';
  }

  private get isMetadata(): boolean {
    return this.situation.role === 'metadata';
  }

  /** The records below this offset are known to have been synced. */
  get syncedOffset(): Offset {
    const { syncedOffset = 0, syncsAppends, unsyncedFrom } = this.facts ?? {};
    const { recoveryPoint, highWatermark = 0 } = this.options;
    const known = [syncedOffset, syncsAppends ? highWatermark : 0, this.confirmed?.offset ?? 0];
    return unsyncedFrom ?? known.reduce(max64, recoveryPoint);
  }

  private get hasCopies(): boolean {
    return this.situation.copies !== 'none';
  }

  /** The end of the log, if the manifest has its last segment with the size that it has now. */
  get recordedEnd(): Offset | undefined {
    const [listed, last] = [this.facts?.segments.at(-1), this.segments.all.at(-1)];
    const isSame = listed?.baseOffset === last?.baseOffset && listed?.bytes === last?.writtenBytes;
    return isSame ? this.facts?.syncedOffset : undefined;
  }

  /** The cleaner checkpoint that fits the files. With a wrong one, a tombstone could go before the value it deletes. */
  get cleanedUpTo(): Offset | undefined {
    const { cleanerCheckpoint: checkpoint } = this.options;
    if (checkpoint === undefined) return undefined;
    const { segments: listed, replacing = [] } = this.facts ?? {};
    const sizes = listed && new Map(listed.map(({ baseOffset, bytes = Infinity }) => [baseOffset, bytes]));
    // Compaction never enters the active segment.
    const isUnlisted = ({ baseOffset, writtenBytes }: LogSegment): boolean =>
      baseOffset === this.segments.active.baseOffset ||
      (sizes !== undefined && writtenBytes > (sizes.get(baseOffset) ?? 0) && !replacing.includes(baseOffset));
    const isUnknown = this.segments.all.some(each => each.baseOffset < checkpoint && isUnlisted(each));
    return this.mustRecompact || (isUnknown && this.decide('unlisted') === 'recompact') ? 0 : checkpoint;
  }

  /**
   * Sets aside each segment that begins inside the one before. A copy of the directory over an older copy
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
      const isSure =
        end <= segments.active.baseOffset || segment === last || end === this.facts?.syncedOffset;
      if (isSure && covered.length > 0 && this.decide('overlap') === 'setAside')
        paths.push(...this.setAside(isOutdated && this.recordedEnd !== undefined ? [segment] : covered));
    }
    if (paths.length === 0) return;
    this.mustRecompact = true;
    for (const path of paths) environment.onSetAside?.(path);
    const message = 'segments overlapped another one, and are set aside';
    reportHealing(environment, 'repair', message, { ...options.topicPartition, setAside: paths }, 'routine');
  }

  /**
   * Finds the segments that are shorter than the manifest says, or gone. Also restores the suspects. `expired` has the
   * base offsets of the segments that retention was deleting.
   */
  *applyFacts(expired: readonly (Offset | undefined)[]): ReadSteps<void> {
    const { segments, mayBeCompacted, shortened } = this;
    // An earlier release does not record which segments the cleaner was replacing.
    const isSizeKnown = (baseOffset: Offset): boolean =>
      !(this.facts?.replacing?.includes(baseOffset) ?? mayBeCompacted);
    const earlier = this.options.suspects?.map(each => ({ ...each, hasLostEnd: !mayBeCompacted }));
    for (const segment of yield* this.restoreEnd()) shortened.set(segment, 'start');
    this.restoreStart(expired);
    const listed: readonly SegmentFacts[] = this.facts?.segments ?? earlier ?? [];
    const mayBeUnknown = this.facts === undefined || this.facts.unsyncedFrom !== undefined;
    for (const { baseOffset, bytes = 0, foundBy, undecidedOffset, hasLostEnd, isEndUnknown } of listed) {
      const segment = segments.floor(baseOffset);
      if (segment === undefined) continue;
      segment.noteUndecided(undecidedOffset);
      if (foundBy !== undefined && this.suspects.get(segment) !== 'start')
        this.suspects.set(segment, foundBy);
      const isShorter =
        bytes > (segment.baseOffset === baseOffset ? segment.writtenBytes : 0) && isSizeKnown(baseOffset);
      const finder = foundBy === 'start' ? foundBy : (shortened.get(segment) ?? 'load');
      if (isShorter || hasLostEnd) shortened.set(segment, finder);
      // A repair continues a lost end in a new segment, which is empty until the manifest has it.
      const next = hasLostEnd ? segments.higher(baseOffset) : undefined;
      const rest = next?.writtenBytes === 0 ? next : undefined;
      if (rest !== undefined) shortened.set(rest, finder);
      if (hasLostEnd && !(isEndUnknown ?? mayBeUnknown)) this.knownLosses.add(segment).add(rest);
    }
    yield* this.registerLosses();
  }

  private *registerLosses(): ReadSteps<void> {
    const { segments, shortened } = this;
    if (shortened.size === 0) return;
    const isRepaired = this.decide('shortOfManifest') === 'repair';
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
      if (before !== undefined && segment.writtenBytes === 0 && this.mayBeCompacted && isRepaired) {
        if (shortened.get(before) !== 'start') shortened.set(before, finder);
        if (this.knownLosses.has(segment)) this.knownLosses.add(before);
        before.noteUndecided(segment.undecidedOffset);
        this.suspects.delete(segment);
        this.drop(segment);
        continue;
      }
      for (const range of ranges) this.register(segment, range, finder);
      if (next.offset >= end || ranges.at(-1)?.endPosition === next.position) continue;
      if (isRepaired) this.register(segment, lostEnd(next, end), finder);
      else reportLoss(this.environment, this.options, NO_COPY, next.offset, end);
    }
  }

  /** If the oldest segments are gone and a repair must bring them back, an empty segment keeps the start. */
  private restoreStart(expired: readonly (Offset | undefined)[]): void {
    const { environment, options, segments, facts } = this;
    // Compaction keeps the base offset of the first segment, so even an outdated manifest shows it.
    const [oldest, ...later] = facts?.segments ?? [];
    if (oldest === undefined || options.config.remoteStorageEnable) return;
    const [from, to] = [max64(oldest.baseOffset, options.logStartOffset), segments.first?.baseOffset ?? 0];
    if (from >= to || (!options.hadCleanShutdown && expired.includes(oldest.baseOffset))) return;
    if (this.decide('noOldest') === 'startLater') {
      reportRemovedStart(environment, options.topicPartition, from, to);
      return;
    }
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
   * If the newest records are gone and a repair must bring them back, an empty segment keeps the end. Returns the
   * segment before it.
   */
  private *restoreEnd(): ReadSteps<LogSegment[]> {
    const { options, segments, facts, syncedOffset } = this;
    if (facts === undefined || facts.unsyncedFrom !== undefined || this.decide('noNewest') !== 'repair')
      return [];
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

  /** Notes the oldest transaction that is open at each lost range. A later snapshot does not show it. */
  *noteUndecided(producerState: ProducerStateManager, logStartOffset: Offset): ReadSteps<void> {
    for (const segment of this.shortened.keys()) {
      const lost = segment.corruption.at(-1);
      if (segment.deleted || lost?.endPosition !== segment.writtenBytes) continue;
      const before = yield* producerState.scratchSteps(logStartOffset, segment.baseOffset);
      yield* replaySteps(before, this.segments, lost.firstOffset, lost.position);
      segment.noteUndecided(before.firstUndecidedOffset);
    }
  }

  /** Takes an incomplete batch off the end of a shortened segment. Returns `false` if the disk has no room for it. */
  private *setAsideRest(segment: LogSegment, rest: CorruptRange): ReadSteps<boolean> {
    const { disk } = this.environment;
    try {
      const path = yield* setAsideRange(disk, this.options.directory, { ...rest, segment });
      if (path !== undefined) this.environment.onSetAside?.(path);
    } catch (error) {
      if (isNoRoom(error)) return false;
      throw error;
    }
    disk.syncDirectorySync(this.options.directory);
    segment.truncateAtStartup(rest.position);
    return true;
  }

  /** Reports that the newest records are gone. After a crash, the manifest may be from before a follower's truncation. */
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
      const { hasLostEnd } = segment;
      let cut: CorruptRange | undefined;
      let isDiscarded = false;
      const apply = (range: CorruptRange, action: Action): boolean => {
        if (action === 'truncate' || action === 'discard') [cut, isDiscarded] = [range, action === 'discard'];
        else if (action !== 'adopt') {
          this.register(segment, range, 'start', action === 'askCopies');
          // The range may have held the marker of an open transaction.
          if (range.firstOffset < range.endOffset) segment.noteUndecided(producers.firstUndecidedOffset);
        }
        return cut === undefined;
      };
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
        keeps: range => apply(range, this.judge(range, isLast && range.endPosition === segment.writtenBytes)),
      };
      const end = yield* walkSegment(segment, walk);
      if (cut === undefined && end.offset < (nextBase ?? 0)) {
        const gap = lostEnd(end, nextBase!);
        apply(gap, hasLostEnd ? this.judgeLoss(segment, gap, isLast) : this.judgeGap(segment, gap, isLast));
      }
      if (cut !== undefined && isDiscarded) this.discardTail(segment, cut);
      else if (cut !== undefined) yield* this.setAsideTail(segment, cut);
      segment.finishRecovery(end.position);
      endOffset = end.offset;
      producers.updateMapEndOffset(endOffset);
      if (cut !== undefined) break;
    }
    learner.finish();
    return endOffset;
  }

  /** Judges bad bytes. `isTail`: the log has no bytes behind the range. */
  private judge({ firstOffset, endOffset, kind }: CorruptRange, isTail: boolean): Action {
    const { hadCleanShutdown, logStartOffset } = this.options;
    const hasOffsets = firstOffset < endOffset;
    const isSynced =
      endOffset <= max64(this.syncedOffset, logStartOffset) ||
      (!isTail && hadCleanShutdown && this.facts?.unsyncedFrom === undefined);
    if (isTail)
      return this.decide(kind === 'offset' && hasOffsets ? 'badRange' : 'badEnd', isSynced, { firstOffset });
    return this.decide(hasOffsets ? 'badRange' : 'strayBytes', isSynced, { firstOffset });
  }

  /** Judges a gap behind `segment` that the manifest shows to be a loss. */
  private judgeLoss(segment: LogSegment, gap: CorruptRange, isLast: boolean): Action {
    return this.knownLosses.has(segment) ? this.decide('shortOfManifest') : this.judge(gap, isLast);
  }

  /** Judges any other gap behind a segment. `isLast`: only empty segments follow. */
  private judgeGap({ rollMark, writtenBytes }: LogSegment, gap: CorruptRange, isLast: boolean): Action {
    const isSynced = gap.endOffset <= this.syncedOffset;
    // An empty segment behind a gap is left from a log that was being emptied.
    const isShort = (rollMark?.bytes ?? 0) > writtenBytes || (isLast && !this.mayHaveGaps);
    if (isShort && isLast && !isSynced) return this.judge(gap, true);
    return this.decide(isShort ? 'shortOfRoll' : 'gap', isSynced, gap);
  }

  /** Whether a last batch behind a gap has a corrupt base offset. It would end at `lowestEnd` without the gap. */
  private refutesGap({ baseOffset }: RecordBatch, lowestEnd: Offset): boolean {
    const checkpoint = max64(this.syncedOffset, this.options.highWatermark ?? 0);
    return lowestEnd === checkpoint || (baseOffset >= checkpoint && this.hasCopies && !this.mayHaveGaps);
  }

  /**
   * Keeps the corruption of the last segment, if it still ends where a clean stop has left it. The stored
   * transactions and producers are right then, and a recovery would rebuild them without the corrupt batches.
   */
  *keepsCorruptionBefore(knownEnd: Offset): ReadSteps<boolean> {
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

  /** A check of the segment finds all batches with a wrong epoch, but only a recovery knows that one may be torn. */
  epochLearner(epochs: LeaderEpochFileCache, stored: readonly EpochEntry[]): EpochLearner {
    const recorded = (offset: Offset) =>
      offset < this.options.recoveryPoint && this.hasCopies
        ? stored[countWhile(stored.length, slot => stored[slot]!.startOffset <= offset) - 1]?.epoch
        : undefined;
    return new EpochLearner(epochs, recorded, range => {
      const segment = this.segments.floor(range.firstOffset);
      if (segment === undefined || this.suspects.has(segment)) return;
      this.suspects.set(segment, 'load');
      if (this.judge(range, false) === 'askCopies') this.register(segment, range, 'load', true);
    });
  }

  /** Passes the header of each batch to `learner`, and registers the bad ranges, which may hide the start of an epoch. */
  *learnEpochs(learner: EpochLearner, nextOffset: Offset): ReadSteps<void> {
    for (const segment of this.segments.all) {
      const { writtenBytes } = segment;
      const keeps = (range: CorruptRange): boolean => {
        this.register(segment, range, 'load');
        return true;
      };
      const endOffset = this.segments.endOf(segment, nextOffset);
      if (!this.isMetadata) yield* walkSegment(segment, { endOffset, take: () => true, keeps });
      const holes = segment.corruption.filter(({ kind }) => !isFramed(kind) || kind === 'offset');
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
    range: CorruptRange,
    foundBy: CorruptionFinder,
    isUnsynced = false,
  ): void {
    if (segment.corruption.some(each => each.position === range.position)) return;
    const foundMs = this.environment.runtime.clock.wallMs();
    const corruption = { ...range, segment, foundBy, foundMs, isUnsynced };
    segment.corruption = [...segment.corruption, corruption].sort((a, b) => a.position - b.position);
  }

  /** Takes segments out of the log for good, the last one first. Returns the new paths of their .log files. */
  private setAside(segments: readonly LogSegment[], isLost = false): string[] {
    const { disk } = this.environment;
    const { directory } = this.options;
    const paths: string[] = [];
    for (const segment of segments.toReversed()) {
      if (segment.writtenBytes > 0) {
        paths.unshift(setAsidePath(disk, directory, segment.baseOffset, isLost));
        segment.log.close();
        disk.renameSync(segment.log.path, paths[0]!);
      }
      this.drop(segment);
    }
    if (segments.length > 0) disk.syncDirectorySync(directory);
    return paths;
  }

  /** Removes the segments behind a torn write, the last one first. The caller cuts `segment`. */
  private discardTail(segment: LogSegment, { firstOffset, position }: CorruptRange): void {
    const { environment, options, segments } = this;
    invariant(firstOffset >= this.syncedOffset, 'S4', 'a recovery discards a synced range');
    const later = segments.all.filter(each => each.baseOffset > segment.baseOffset);
    const bytesCut = later.reduce((sum, each) => sum + each.writtenBytes, segment.writtenBytes - position);
    for (const each of later.toReversed()) this.drop(each);
    if (later.length > 0) environment.disk.syncDirectorySync(options.directory);
    const fields = { path: segment.log.path, bytesCut, nextOffset: String(firstOffset) };
    environment.logger.info(
      'a write that a crash has interrupted is cut off: none of it was committed',
      fields,
    );
  }

  /** The later segments go first: after a crash in between, nothing would show the hole before them. */
  private *setAsideTail(segment: LogSegment, cut: CorruptRange): ReadSteps<void> {
    const { environment, options, segments } = this;
    invariant(this.isMetadata || cut.endOffset > this.syncedOffset, 'S4', 'a recovery cuts a synced range');
    this.hasTruncated = true;
    const later = segments.all.filter(each => each.baseOffset > segment.baseOffset);
    const hasBatches =
      cut.kind === 'offset' ||
      cut.endPosition < segment.writtenBytes ||
      later.some(each => each.writtenBytes > 0);
    // An only replica has committed all that it has written, whatever its checkpoint says.
    const isOnly = this.situation.role === 'replica' && this.situation.copies !== 'replicas';
    const isLost = isOnly && hasBatches;
    const renameLater = () => this.setAside(later, isLost);
    if (this.isMetadata) renameLater();
    else yield* setAsideFrom(environment, { ...options, segments }, { ...cut, segment }, isLost, renameLater);
    invariant(segments.active === segment, 'S4', 'a recovery leaves segments behind its cut');
    environment.logger.warn('a segment was truncated after its last valid batch', {
      path: segment.log.path,
      bytesCut: segment.writtenBytes - cut.position,
      validBytes: cut.position,
      nextOffset: String(cut.firstOffset),
    });
    const message =
      'a recovery has cut committed records that were not whole: they are lost unless another replica has them';
    const isRoutine = this.situation.copies === 'replicas' && cut.firstOffset >= this.syncedOffset;
    const level = isRoutine ? 'routine' : 'warn';
    reportLoss(environment, options, message, cut.firstOffset, options.highWatermark ?? 0, level);
  }
}

/** Logs the loss of the offsets [`from`, `to`), if there are any. */
export function reportLoss(
  environment: LogEnvironment,
  { topicPartition, isFuture }: Pick<LoadOptions, 'topicPartition' | 'isFuture'>,
  message: string,
  from: Offset,
  to: Offset,
  level?: HealingLevel,
): void {
  if (from >= to || isFuture) return;
  reportHealing(environment, 'damage', message, { ...topicPartition, ...offsetFields(from, to) }, level);
}
