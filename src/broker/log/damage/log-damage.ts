import { Backoff } from '../../../common/base/backoff.ts';
import { logHealing } from '../../../common/base/healing.ts';
import { type LeaderEpoch, min64, type Offset, sub64 } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import type { LogEnvironment } from '../log-environment.ts';
import { type DamagedRange, type DamageFinder, isSameRange } from '../segment/damaged-range.ts';
import type { Damage, LogSegment } from '../segment/log-segment.ts';
import type { DamageSink } from './damage-watch.ts';
import { runNow } from '../segment/read-steps.ts';
import type { DamagedLog } from './damaged-log.ts';
import { type CheckPlace, hasOddEpoch, type Judgement } from './segment-check.ts';
import { probeDisk, SegmentInspection } from './segment-inspection.ts';
import type { TransactionAudit } from './transaction-audit.ts';

export type { DamageFinder } from '../segment/damaged-range.ts';
export type { Damage } from '../segment/log-segment.ts';

/** A check registers its findings, and may pause, after this many bytes. */
const SLICE_BYTES = 1024 * 1024;
const TICK_MS = 1_000;
/** Known damage is read again from time to time: a loose cable can return EIO for a while. */
const RECHECKS = new Backoff(TICK_MS, 3_600_000);
/** The pauses after false alarms, each of which costs the read of a whole segment. */
const QUIET = new Backoff(TICK_MS / 2, 60_000);

/** Called after each slice of a check with its size. The check ends if it resolves with `false`. */
export type CheckPace = (bytes: number) => Promise<boolean>;

/**
 * The damage of one log. A reader that meets a bad batch only *suspects* its segment. The segment is then read from
 * the disk, and a range counts as damaged when two reads agree on it. An entry goes with its segment, with a truncation
 * that reaches it, and when a later check finds the bytes sound.
 *
 * Without a `DamageWatch` in the environment, as for the metadata log, nothing is checked or registered.
 */
export class LogDamage {
  private readonly environment: LogEnvironment;
  private readonly log: DamagedLog;
  /** The damage that the listeners were told of. */
  private announced: readonly Damage[] = [];
  private suspects: Map<LogSegment, { position: number; foundBy: DamageFinder }> | undefined;
  private isTending = false;
  private rechecks = 0;
  /** Monotonic clock, ms. */
  private recheckAtMs = 0;

  constructor(environment: LogEnvironment, log: DamagedLog) {
    this.environment = environment;
    this.log = log;
  }

  /** By offset. */
  get all(): readonly Damage[] {
    if (this.announced.length === 0) return this.announced;
    const segments = new Set(this.announced.map(({ segment }) => segment));
    return [...segments].flatMap(segment => (this.isInLog(segment) ? segment.damage : []));
  }

  /**
   * The first offset of the first unknown range that a recovery has found in unsynced bytes. Possibly no replica has
   * those records, so nothing may be appended until the range is filled, or the log is truncated there.
   */
  get unsyncedFrom(): Offset | undefined {
    return this.all.find(each => each.isUnsynced && each.endOffset > this.log.logStartOffset)?.firstOffset;
  }

  /** Whether damage has records that a client may ask for. */
  get affectsRecords(): boolean {
    return this.overlapping(this.log.logStartOffset, this.log.stagedEndOffset).length > 0;
  }

  /** The damage that has offsets in [`from`, `to`). */
  overlapping(from: Offset, to: Offset): Damage[] {
    return this.all.filter(
      ({ firstOffset, endOffset }) => firstOffset < endOffset && firstOffset < to && endOffset > from,
    );
  }

  /**
   * The end of a read with `read_committed` from `offset` up to `end`. It stops before a transaction whose marker may
   * be damaged: see `LogSegment.undecidedOffset`. From there up to the end of the damage it throws CORRUPT_MESSAGE, and
   * KAFKA_STORAGE_ERROR while the damage is only suspected.
   */
  decidedEnd(offset: Offset, end: Offset): Offset {
    if (this.announced.length === 0 && (this.suspects?.size ?? 0) === 0) return end;
    const { segments, stagedEndOffset } = this.log;
    const suspected = this.suspected
      .filter(({ segment, foundBy }) => foundBy === 'start' && this.isInLog(segment))
      .map(({ segment }) => ({ segment, endOffset: segments.endOf(segment, stagedEndOffset) }));
    const known = this.all.filter(({ foundBy }) => foundBy === 'start');
    let decided = end;
    for (const [slot, { segment, endOffset }] of [...known, ...suspected].entries()) {
      const { undecidedOffset } = segment;
      if (undecidedOffset === undefined || offset >= endOffset) continue;
      if (offset >= undecidedOffset) {
        const code = slot < known.length ? Errors.CORRUPT_MESSAGE : Errors.KAFKA_STORAGE_ERROR;
        const message = `damage below offset ${endOffset} may hide the end of the transaction at ${undecidedOffset}`;
        throw new KafkaError(code, message);
      }
      decided = min64(decided, undecidedOffset);
    }
    return decided;
  }

  /** Whether a transaction may stay open until `segment` is repaired. Its deletion would leave it open. */
  mayHideMarker(segment: LogSegment): boolean {
    return segment.undecidedOffset !== undefined && this.hasMisledTransactions(segment);
  }

  /** Whether a replay has skipped bytes of `segment`. The later transaction indexes and snapshots may lack them. */
  hasMisledTransactions(segment: LogSegment): boolean {
    return [...segment.damage, this.suspects?.get(segment)].some(each => each?.foundBy === 'start');
  }

  /** The finder of the corruption or suspicion in `segment`; `start` if that is one of them. */
  finderOf(segment: LogSegment): DamageFinder | undefined {
    if (this.hasMisledTransactions(segment)) return 'start';
    return (segment.damage[0] ?? this.suspects?.get(segment))?.foundBy;
  }

  /** The segments that wait for a check, with their finders. */
  get suspected(): { segment: LogSegment; foundBy: DamageFinder }[] {
    return [...(this.suspects ?? [])].map(([segment, { foundBy }]) => ({ segment, foundBy }));
  }

  /** Has `segment` checked in the background, unless `position` is known to be damaged. Never throws. */
  suspect(segment: LogSegment, position: number, foundBy: DamageFinder): void {
    // The loading of the log may have found the damage again, without knowing what an earlier start has skipped.
    if (foundBy === 'start')
      segment.damage = segment.damage.map(each => (each.foundBy === foundBy ? each : { ...each, foundBy }));
    if (segment.damage.some(each => each.position <= position && position < each.endPosition)) return;
    if (foundBy === 'read') this.log.forgetRemovedSegments();
    segment.recentChecks.clear();
    this.suspects ??= new Map();
    if (foundBy === 'start' || !this.suspects.has(segment)) this.suspects.set(segment, { position, foundBy });
    this.tend();
  }

  /** As {@link suspect}, for the segment with `offset`. */
  suspectAt(offset: Offset): void {
    const segment = this.log.segments.floor(offset);
    if (segment !== undefined) this.suspect(segment, segment.writtenBytes, 'load');
  }

  /** As {@link suspect}, for the segments in which a replay of the producers has met bad bytes. */
  suspectReplayed(): void {
    for (const segment of this.log.segments.all)
      if (segment.hasMisledReplay) this.suspect(segment, segment.writtenBytes, 'start');
    // Known damage may now hide a marker, and the manifest must say so before a crash.
    if (this.all.length > 0) void this.log.manifest.write();
  }

  /**
   * Takes the partition's current leader epoch. A start cannot judge the epoch of the log's last batch. If only that
   * batch has a higher epoch, it is damaged, and its entry is removed.
   */
  onLeaderEpoch(leaderEpoch: LeaderEpoch): void {
    const { leaderEpochCache: epochs, segments, stagedEndOffset, isOffline } = this.log;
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
      throw this.log.storageError(error);
    }
    if (!isAlone) return;
    epochs.truncateFromEnd(startOffset);
    this.suspectAt(startOffset);
  }

  /** Whether `batch` contradicts the recorded leader epochs, and no check has found those to be at fault. */
  doubtsEpochOf(batch: RecordBatch, segment: LogSegment): boolean {
    if (this.environment.damage === undefined || segment.hasOddEpochs) return false;
    return hasOddEpoch(batch, this) && this.environment.damage.hasCopies(this.log.topicPartition);
  }

  /** The leader epoch that the log has recorded for `offset`. */
  epochAt(offset: Offset): LeaderEpoch | undefined {
    return this.log.leaderEpochCache.epochForOffset(offset);
  }

  /**
   * Returns the error for a reader whose read of `segment` has failed. EIO makes the segment a suspect if the disk still
   * reads other files. Every other disk error takes the log directory offline.
   */
  async onReadError(error: unknown, segment: LogSegment, position: number): Promise<unknown> {
    const { environment, log } = this;
    if (environment.damage === undefined || (error as DiskError).code !== 'EIO')
      return log.storageError(error);
    try {
      await probeDisk(environment, log);
    } catch {
      return log.storageError(error);
    }
    this.suspect(segment, position, 'read');
    return new KafkaError(Errors.KAFKA_STORAGE_ERROR, `the disk cannot read a block of ${segment.log.path}`);
  }

  /**
   * For a reader that has failed at `offset`, and must go on without the records if nobody has them. Waits a moment,
   * and resolves with the offset to read next: the same one, until a repair or another leader has had `patienceMs`.
   * `undefined` if no damage is known or suspected there.
   */
  async outwait(offset: Offset, patienceMs: number): Promise<Offset | undefined> {
    const { damage: watch, runtime } = this.environment;
    const damage = this.all.find(({ endOffset }) => endOffset > offset);
    if (watch === undefined || watch.isStopped || this.log.isOffline) return undefined;
    if (damage === undefined && this.suspected.length === 0) return undefined;
    const isOverdue = damage !== undefined && Math.abs(runtime.clock.wallMs() - damage.foundMs) >= patienceMs;
    // The read may have passed a gap to the next segment, unless it has met other damage on the way.
    const isNext = damage?.position === 0 && this.suspected.length === 0;
    if (isOverdue && (damage.firstOffset <= offset || isNext)) return damage.endOffset;
    await watch.sleepers.sleep(TICK_MS);
    return offset;
  }

  /**
   * Reads all of `segment` from the disk, and replaces its damage by the findings. Resolves with that damage; with
   * `undefined` if the segment has changed or gone meanwhile, or if `pace` has ended the check. With `audit` the
   * transaction index is checked too.
   */
  async check(
    segment: LogSegment,
    foundBy: DamageFinder,
    pace?: CheckPace,
    audit?: TransactionAudit,
  ): Promise<Damage[] | undefined> {
    const inspection = this.inspect(segment);
    if (inspection === undefined) return undefined;
    await audit?.begin(segment);
    const onAuditError = (error: unknown): void => {
      if (!inspection.isOutdated && !(this.log.storageError(error) instanceof KafkaError)) throw error;
    };
    let place: CheckPlace = { position: 0, offset: segment.baseOffset };
    do {
      const slice = await this.checkSlice(inspection, segment, place, place.position + SLICE_BYTES, foundBy);
      if (slice === undefined || (await pace?.(slice.next.position - place.position)) === false)
        return undefined;
      if (!inspection.isOutdated) await audit?.take(slice.steps).catch(onAuditError);
      place = slice.next;
    } while (place.position < inspection.end);
    await audit?.finish(segment, place.offset, () => inspection.isOutdated).catch(onAuditError);
    return [...segment.damage];
  }

  private inspect(segment: LogSegment): SegmentInspection | undefined {
    const { environment } = this;
    return environment.damage && new SegmentInspection(environment, environment.damage, this.log, segment);
  }

  private async checkSlice(
    inspection: SegmentInspection,
    segment: LogSegment,
    from: CheckPlace,
    until: number,
    foundBy: DamageFinder,
  ): Promise<Judgement | undefined> {
    const judgement = await inspection.judge(from, until);
    if (judgement?.next.position === inspection.end) this.log.forgetRemovedSegments();
    if (judgement === undefined || inspection.isOutdated) return undefined;
    const { next, hasOddEpochs } = judgement;
    const isAtEnd = next.position === inspection.end;
    const atEnd = isAtEnd ? inspection.faultAtEnd(judgement) : undefined;
    const ranges = atEnd === undefined ? judgement.ranges : [...judgement.ranges, atEnd];
    if (hasOddEpochs && !segment.hasOddEpochs) {
      const message =
        'batches contradict the leader epoch checkpoint: to rebuild it, remove it while the broker is stopped';
      this.environment.logger.warn(message, { path: this.log.leaderEpochCache.path });
    }
    segment.hasOddEpochs ||= hasOddEpochs;
    if (ranges.length === 0 && segment.damage.length === 0) return judgement;
    const isJudged = ({ position, endPosition }: Damage): boolean =>
      position === endPosition ? isAtEnd : endPosition > from.position && position < next.position;
    segment.damage = [
      ...segment.damage.filter(each => !isJudged(each)),
      ...ranges.map(range => this.entryFor(range, segment, foundBy)),
    ].sort((a, b) => a.position - b.position);
    if (ranges.length > 0) segment.recentChecks.clear();
    this.refresh();
    return judgement;
  }

  /** Damage that is found again keeps its first finder. */
  private entryFor(range: DamagedRange, segment: LogSegment, foundBy: DamageFinder): Damage {
    const known = segment.damage.find(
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

  /** Compares the damage of the segments with the announced one, and tells the listeners the difference. */
  refresh(): void {
    const { environment, log, announced: before } = this;
    const watch = environment.damage;
    if (watch === undefined || watch.isStopped) return;
    const now = log.life < 0 || log.isOffline ? [] : log.segments.all.flatMap(segment => segment.damage);
    const lacks = (list: readonly Damage[], damage: Damage): boolean =>
      !list.some(each => each.segment === damage.segment && isSameRange(each, damage));
    this.announced = now;
    if (now.length !== before.length || now.some(each => lacks(before, each))) void log.manifest.write();
    for (const damage of before.filter(each => lacks(now, each))) watch.announce(log, damage, 'cleared');
    for (const damage of now.filter(each => lacks(before, each))) {
      this.report(damage);
      this.rechecks = 0;
      this.recheckAtMs = environment.runtime.clock.monotonicMs() + TICK_MS;
      watch.announce(log, damage, 'found');
      this.tend();
    }
  }

  private report({
    segment,
    position,
    endPosition,
    firstOffset,
    endOffset,
    kind,
    evidence,
    foundBy,
  }: Damage): void {
    const { topic, partition } = this.log.topicPartition;
    const hasRecords = firstOffset < endOffset;
    const offsets = hasRecords && {
      firstOffset: String(firstOffset),
      lastOffset: String(sub64(endOffset, 1)),
    };
    const place = { path: segment.log.path, position, bytes: endPosition - position };
    logHealing(
      this.environment.logger,
      'damage',
      { type: 'topic', name: topic },
      hasRecords
        ? 'records are damaged on this disk: they are not served from here, and nothing is cut'
        : 'a segment has stray bytes, or has lost its name: no record is affected',
      { topic, partition, ...offsets, kind, evidence, foundBy, ...place },
      hasRecords ? 'error' : 'warn',
    );
  }

  private isInLog(segment: LogSegment): boolean {
    const { log } = this;
    return log.life >= 0 && !log.isOffline && log.segments.floor(segment.baseOffset) === segment;
  }

  /** Starts the background work, which lasts for as long as there are suspects or damage. */
  private tend(): void {
    const { damage: watch, logger } = this.environment;
    if (watch === undefined) this.suspects = undefined;
    if (watch === undefined || this.isTending) return;
    this.isTending = true;
    this.work(watch).catch(error => {
      this.isTending = false;
      logger.error('a damaged log could not be checked', { log: this.log.directory, error });
    });
  }

  private async work(watch: DamageSink): Promise<void> {
    const { clock } = this.environment.runtime;
    let falseAlarms = 0;
    let quietUntilMs = 0;
    while (!watch.isStopped && (this.announced.length > 0 || (this.suspects?.size ?? 0) > 0)) {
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
    for (const [segment, { position, foundBy }] of [...(this.suspects ?? [])]) {
      const before = segment.damage;
      const found = await this.check(segment, foundBy);
      if (found !== undefined || !this.isInLog(segment)) this.suspects!.delete(segment);
      if (!this.isInLog(segment) || found?.some(each => !before.includes(each)) === true) continue;
      isConfirmed = false;
      if (found === undefined || this.log.isDiskSlow) continue;
      // The disk has the right bytes, so the page cache may have wrong ones.
      for (const at of [position, position + SLICE_BYTES])
        if (at < segment.syncedBytes) this.environment.runtime.pageCache?.drop(segment.log.path, at);
    }
    return isConfirmed;
  }

  private async recheck(): Promise<void> {
    this.recheckAtMs = this.environment.runtime.clock.monotonicMs() + RECHECKS.delayMs(++this.rechecks);
    for (const damage of this.all) {
      const { segment, position, endPosition, firstOffset, foundBy } = damage;
      if (!segment.damage.includes(damage)) continue;
      const from = { position, offset: firstOffset };
      await this.checkSlice(this.inspect(segment)!, segment, from, endPosition, foundBy);
    }
  }
}
