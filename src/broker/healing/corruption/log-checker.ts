import { invariant } from '../../../common/base/assert.ts';
import { Backoff } from '../../../common/base/backoff.ts';
import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import { offsetFields, reportHealing } from '../../log/segment/deletion-report.ts';
import type { LogEnvironment } from '../../log/state/log-environment.ts';
import { type CorruptRange, type CorruptionFinder, isSameRange } from '../../log/segment/corrupt-range.ts';
import type { Corruption, LogSegment } from '../../log/segment/log-segment.ts';
import { runInTurns, runNow } from '../../log/segment/read-steps.ts';
import { type CorruptionChecker, type LogCorruption, mayBeTorn } from '../../log/state/log-corruption.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { CorruptionWatch } from './corruption-watch.ts';
import { OffsetCheck } from './offset-check.ts';
import type { CheckPlace, Judgement } from './segment-check.ts';
import { probeDisk, SegmentInspection } from './segment-inspection.ts';

/** A check registers its findings, and may pause, after this many bytes. */
const SLICE_BYTES = 1024 * 1024;
/** The most reads of a segment in one check. A moved batch takes three: see {@link OffsetCheck}. */
const SEGMENT_READS_MAX = 5;
const TICK_MS = 1_000;
/** Known corruption is read again from time to time: a loose cable can return EIO for a while. */
const RECHECKS = new Backoff(TICK_MS, 3_600_000);
/** The pauses after false alarms, each of which costs the read of a whole segment. */
const QUIET = new Backoff(TICK_MS / 2, 60_000);

/** Gets the size of each slice. The check ends if it resolves with `false`. */
type CheckPace = (bytes: number) => Promise<boolean>;

/** The log must belong to a `BrokerLogManager`. */
export function checkerOf({ corruption: { checker } }: UnifiedLog): LogChecker {
  invariant(checker instanceof LogChecker, 'corruption', 'the log has no checker');
  return checker;
}

/**
 * Confirms the corruption of one log. A suspected segment is read from the disk, and a range counts as corrupt when two
 * reads agree on it. An entry goes with its segment, with a truncation that reaches it, and when a later check finds
 * the bytes sound.
 */
export class LogChecker implements CorruptionChecker {
  private readonly environment: LogEnvironment;
  private readonly watch: CorruptionWatch;
  private readonly log: UnifiedLog;
  private readonly corruption: LogCorruption;
  private isTending = false;
  private rechecks = 0;
  /** Monotonic clock, ms. */
  private recheckAtMs = 0;

  constructor(watch: CorruptionWatch, log: UnifiedLog) {
    this.environment = log.environment;
    this.watch = watch;
    this.log = log;
    this.corruption = log.corruption;
  }

  persist(): void {
    void this.log.manifest.write();
  }

  onSuspect(foundBy: CorruptionFinder): void {
    if (foundBy === 'read' || foundBy === 'lookup') this.log.start.forgetRemovedSegments();
    this.tend();
  }

  onLeaderEpoch(leaderEpoch: LeaderEpoch): void {
    const { epochs, segments, stagedEndOffset, isOffline } = this.log;
    const { latest } = epochs;
    const before = epochs.entries.at(-2)?.epoch ?? 0;
    if (latest === undefined || latest.epoch <= leaderEpoch || before > leaderEpoch || isOffline) return;
    const { startOffset } = latest;
    const segment = segments.floor(startOffset);
    let isAlone = false;
    try {
      segment?.scan(runNow(segment.indexes.floorSteps(startOffset)), segment.writtenBytes, batch => {
        isAlone = batch.nextOffset === stagedEndOffset && batch.lastOffset >= startOffset;
        return batch.lastOffset < startOffset;
      });
    } catch (error) {
      throw this.log.dir.storageError(error);
    }
    if (!isAlone) return;
    epochs.truncateFromEnd(startOffset);
    this.corruption.suspectAt(startOffset);
  }

  /** EIO makes the segment a suspect if the disk still reads other files. Other errors take the directory offline. */
  async onReadError(error: unknown, segment: LogSegment, position: number): Promise<unknown> {
    const { log } = this;
    if ((error as DiskError).code !== 'EIO') return log.dir.storageError(error);
    try {
      await probeDisk(log);
    } catch {
      return log.dir.storageError(error);
    }
    this.corruption.suspect(segment, position, 'read');
    return new KafkaError(Errors.KAFKA_STORAGE_ERROR, `the disk cannot read a block of ${segment.log.path}`);
  }

  async outwait(offset: Offset, patienceMs: number): Promise<Offset | undefined> {
    const { watch } = this;
    const { runtime } = this.environment;
    const corruption = this.corruption.all.find(({ endOffset }) => endOffset > offset);
    if (watch.isStopped || this.log.isOffline) return undefined;
    if (corruption === undefined && this.corruption.suspected.length === 0) return undefined;
    const isOverdue =
      corruption !== undefined && Math.abs(runtime.clock.wallMs() - corruption.foundMs) >= patienceMs;
    // The read may have passed a gap to the next segment, unless it has met other corruption on the way.
    const isNext = corruption?.position === 0 && this.corruption.suspected.length === 0;
    if (isOverdue && (corruption.firstOffset <= offset || isNext)) return corruption.endOffset;
    await watch.sleepers.sleep(TICK_MS);
    return offset;
  }

  /**
   * Reads all of `segment` from the disk, and replaces its corruption by the findings. Resolves with that corruption; with
   * `undefined` if the segment has changed or gone meanwhile, or if `pace` has ended the check.
   */
  async check(
    segment: LogSegment,
    foundBy: CorruptionFinder,
    pace?: CheckPace,
  ): Promise<Corruption[] | undefined> {
    let offsets: OffsetCheck | undefined = new OffsetCheck(this.log, segment);
    for (let reads = 0; offsets !== undefined; reads++) {
      if (reads === SEGMENT_READS_MAX) return undefined;
      const inspection = new SegmentInspection(this.watch, this.log, segment, offsets);
      // Only the first read is routine work, which may be slow.
      if (!(await this.checkSlices(inspection, foundBy, reads === 0 ? pace : undefined))) return undefined;
      offsets = inspection.isOutdated ? undefined : offsets.conclude();
    }
    return [...segment.corruption];
  }

  /** Resolves with whether it has reached the end of `inspection`. */
  private async checkSlices(
    inspection: SegmentInspection,
    foundBy: CorruptionFinder,
    pace: CheckPace | undefined,
  ): Promise<boolean> {
    let place: CheckPlace = { position: 0, offset: inspection.segment.baseOffset };
    do {
      const slice = await this.checkSlice(inspection, place, place.position + SLICE_BYTES, foundBy);
      if (slice?.ranges.length === 0 && pace !== undefined) await this.checkTimeIndex(inspection, slice);
      if (slice === undefined || (await pace?.(slice.next.position - place.position)) === false) return false;
      place = slice.next;
    } while (place.position < inspection.end);
    return true;
  }

  /** Look-ups trust the time index, so only the scrubber finds wrong entries that are in order. */
  private async checkTimeIndex(inspection: SegmentInspection, { peaks }: Judgement): Promise<void> {
    const { indexes } = inspection.segment;
    const { logger } = this.environment;
    const { path } = indexes.times.file;
    try {
      if (
        peaks.length > 0 &&
        (await runInTurns(indexes.rebuildIfMisleading(peaks))) &&
        !inspection.isOutdated
      )
        logger.warn('a time index contradicted its records, and was rebuilt', { path });
    } catch (error) {
      if (!inspection.isOutdated) logger.error('a time index cannot be checked', { path, error });
    }
  }

  private async checkSlice(
    inspection: SegmentInspection,
    from: CheckPlace,
    until: number,
    foundBy: CorruptionFinder,
  ): Promise<Judgement | undefined> {
    const { segment } = inspection;
    const judgement = await inspection.judge(from, until);
    if (judgement?.next.position === inspection.end) this.log.start.forgetRemovedSegments();
    if (judgement === undefined || inspection.isOutdated) return undefined;
    const { next, hasOddEpochs } = judgement;
    const isAtEnd = next.position === inspection.end;
    const atEnd = isAtEnd ? inspection.faultAtEnd(judgement) : undefined;
    const ranges = atEnd === undefined ? judgement.ranges : [...judgement.ranges, atEnd];
    if (hasOddEpochs && !segment.hasOddEpochs) {
      const message =
        'batches contradict the leader epoch checkpoint: to rebuild it, remove it while the broker is stopped';
      this.environment.logger.warn(message, { path: this.log.epochs.path });
    }
    segment.hasOddEpochs ||= hasOddEpochs;
    if (ranges.length === 0 && segment.corruption.length === 0) return judgement;
    const isJudged = ({ position, endPosition }: Corruption): boolean =>
      position === endPosition ? isAtEnd : endPosition > from.position && position < next.position;
    segment.corruption = [
      ...segment.corruption.filter(each => !isJudged(each)),
      ...ranges.map(range => this.entryFor(range, segment, foundBy)),
    ].sort((a, b) => a.position - b.position);
    this.refresh();
    return judgement;
  }

  /** Corruption that is found again keeps its first finder. */
  private entryFor(range: CorruptRange, segment: LogSegment, foundBy: CorruptionFinder): Corruption {
    const known = segment.corruption.find(
      each =>
        each.position === range.position ||
        (each.position < range.endPosition && each.endPosition > range.position),
    );
    if (known !== undefined && isSameRange(known, range)) return known;
    const foundMs = known?.foundMs ?? this.environment.runtime.clock.wallMs();
    return {
      ...range,
      segment,
      foundBy: known?.foundBy ?? (segment.hasMisledReplay ? 'start' : foundBy),
      foundMs,
      isUnsynced: known?.isUnsynced,
    };
  }

  refresh(): void {
    const { environment, log, watch } = this;
    const before = this.corruption.announced;
    if (watch.isStopped) return;
    const now = log.life < 0 || log.isOffline ? [] : log.segments.all.flatMap(segment => segment.corruption);
    const lacks = (list: readonly Corruption[], corruption: Corruption): boolean =>
      !list.some(each => each.segment === corruption.segment && isSameRange(each, corruption));
    this.corruption.announced = now;
    if (now.length !== before.length || now.some(each => lacks(before, each))) this.persist();
    for (const corruption of before.filter(each => lacks(now, each)))
      watch.announce(log, corruption, 'cleared');
    for (const corruption of now.filter(each => lacks(before, each))) {
      this.report(corruption);
      this.rechecks = 0;
      this.recheckAtMs = environment.runtime.clock.monotonicMs() + TICK_MS;
      watch.announce(log, corruption, 'found');
      this.tend();
    }
  }

  private report(corruption: Corruption): void {
    const { segment, position, endPosition, firstOffset, endOffset, kind, evidence, foundBy } = corruption;
    const hasRecords = firstOffset < endOffset;
    const offsets = hasRecords && offsetFields(firstOffset, endOffset);
    const place = { path: segment.log.path, position, bytes: endPosition - position };
    reportHealing(
      this.environment,
      'damage',
      hasRecords
        ? 'records are corrupt on this disk: they are not served from here, and nothing is cut'
        : 'a segment has stray bytes, or has lost its name: no record is affected',
      { ...this.log.topicPartition, ...offsets, kind, evidence, foundBy, ...place },
      mayBeTorn(this.log, corruption) ? 'routine' : hasRecords ? 'error' : 'warn',
    );
  }

  /** Starts the background work, which lasts for as long as there are suspects or corruption. */
  private tend(): void {
    const { logger } = this.environment;
    if (this.isTending) return;
    this.isTending = true;
    this.work().catch(error => {
      this.isTending = false;
      logger.error('a corrupt log could not be checked', { log: this.log.directory, error });
    });
  }

  private async work(): Promise<void> {
    const { watch } = this;
    const { clock } = this.environment.runtime;
    let falseAlarms = 0;
    let quietUntilMs = 0;
    while (
      !watch.isStopped &&
      (this.corruption.announced.length > 0 || (this.corruption.suspects?.size ?? 0) > 0)
    ) {
      if (clock.monotonicMs() >= quietUntilMs && !(await this.checkSuspects()))
        quietUntilMs = clock.monotonicMs() + QUIET.delayMs(falseAlarms++);
      if (clock.monotonicMs() >= this.recheckAtMs) await this.recheck();
      if (!watch.isStopped) await watch.sleepers.sleep(TICK_MS);
      this.refresh();
    }
    this.isTending = false;
  }

  /** Returns `false` after a false alarm. */
  private async checkSuspects(): Promise<boolean> {
    let isConfirmed = true;
    for (const [segment, { position, foundBy }] of [...(this.corruption.suspects ?? [])]) {
      const before = segment.corruption;
      const found = await this.check(segment, foundBy);
      if (found !== undefined || !this.corruption.isInLog(segment)) this.corruption.suspects!.delete(segment);
      if (!this.corruption.isInLog(segment) || found?.some(each => !before.includes(each)) === true) continue;
      isConfirmed = false;
      if (found === undefined || this.log.disk.isDiskSlow) continue;
      // The disk has the right bytes, so the page cache may have wrong ones.
      for (const at of [position, position + SLICE_BYTES])
        if (at < segment.syncedBytes) this.environment.runtime.pageCache?.drop(segment.log.path, at);
    }
    return isConfirmed;
  }

  private async recheck(): Promise<void> {
    this.recheckAtMs = this.environment.runtime.clock.monotonicMs() + RECHECKS.delayMs(++this.rechecks);
    for (const corruption of this.corruption.all) {
      const { segment, position, endPosition, firstOffset, foundBy } = corruption;
      if (!segment.corruption.includes(corruption)) continue;
      const inspection = new SegmentInspection(this.watch, this.log, segment);
      await this.checkSlice(inspection, { position, offset: firstOffset }, endPosition, foundBy);
    }
  }
}
