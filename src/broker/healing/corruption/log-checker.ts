import { invariant } from '../../../common/base/assert.ts';
import { Backoff } from '../../../common/base/backoff.ts';
import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import { offsetFields, reportHealing } from '../../log/segment/deletion-report.ts';
import type { LogEnvironment } from '../../log/state/log-environment.ts';
import { type DamagedRange, type DamageFinder, isSameRange } from '../../log/segment/damaged-range.ts';
import type { Damage, LogSegment } from '../../log/segment/log-segment.ts';
import { runNow } from '../../log/segment/read-steps.ts';
import { type DamageChecker, type LogDamage, mayBeTorn } from '../../log/state/log-damage.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { DamageWatch } from './damage-watch.ts';
import type { CheckPlace, Judgement } from './segment-check.ts';
import { probeDisk, SegmentInspection } from './segment-inspection.ts';

/** A check registers its findings, and may pause, after this many bytes. */
const SLICE_BYTES = 1024 * 1024;
const TICK_MS = 1_000;
/** Known damage is read again from time to time: a loose cable can return EIO for a while. */
const RECHECKS = new Backoff(TICK_MS, 3_600_000);
/** The pauses after false alarms, each of which costs the read of a whole segment. */
const QUIET = new Backoff(TICK_MS / 2, 60_000);

/** Gets the size of each slice. The check ends if it resolves with `false`. */
type CheckPace = (bytes: number) => Promise<boolean>;

/** The log must belong to a `BrokerLogManager`. */
export function checkerOf({ damage: { checker } }: UnifiedLog): LogChecker {
  invariant(checker instanceof LogChecker, 'damage', 'the log has no checker');
  return checker;
}

/**
 * Confirms the damage of one log. A suspected segment is read from the disk, and a range counts as damaged when two
 * reads agree on it. An entry goes with its segment, with a truncation that reaches it, and when a later check finds
 * the bytes sound.
 */
export class LogChecker implements DamageChecker {
  private readonly environment: LogEnvironment;
  private readonly watch: DamageWatch;
  private readonly log: UnifiedLog;
  private readonly damage: LogDamage;
  private isTending = false;
  private rechecks = 0;
  /** Monotonic clock, ms. */
  private recheckAtMs = 0;

  constructor(watch: DamageWatch, log: UnifiedLog) {
    this.environment = log.environment;
    this.watch = watch;
    this.log = log;
    this.damage = log.damage;
  }

  persist(): void {
    void this.log.manifest.write();
  }

  onSuspect(foundBy: DamageFinder): void {
    if (foundBy === 'read') this.log.start.forgetRemovedSegments();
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
    this.damage.suspectAt(startOffset);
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
    this.damage.suspect(segment, position, 'read');
    return new KafkaError(Errors.KAFKA_STORAGE_ERROR, `the disk cannot read a block of ${segment.log.path}`);
  }

  async outwait(offset: Offset, patienceMs: number): Promise<Offset | undefined> {
    const { watch } = this;
    const { runtime } = this.environment;
    const damage = this.damage.all.find(({ endOffset }) => endOffset > offset);
    if (watch.isStopped || this.log.isOffline) return undefined;
    if (damage === undefined && this.damage.suspected.length === 0) return undefined;
    const isOverdue = damage !== undefined && Math.abs(runtime.clock.wallMs() - damage.foundMs) >= patienceMs;
    // The read may have passed a gap to the next segment, unless it has met other damage on the way.
    const isNext = damage?.position === 0 && this.damage.suspected.length === 0;
    if (isOverdue && (damage.firstOffset <= offset || isNext)) return damage.endOffset;
    await watch.sleepers.sleep(TICK_MS);
    return offset;
  }

  /**
   * Reads all of `segment` from the disk, and replaces its damage by the findings. Resolves with that damage; with
   * `undefined` if the segment has changed or gone meanwhile, or if `pace` has ended the check.
   */
  async check(segment: LogSegment, foundBy: DamageFinder, pace?: CheckPace): Promise<Damage[] | undefined> {
    const inspection = new SegmentInspection(this.watch, this.log, segment);
    let place: CheckPlace = { position: 0, offset: segment.baseOffset };
    do {
      const slice = await this.checkSlice(inspection, place, place.position + SLICE_BYTES, foundBy);
      if (slice === undefined || (await pace?.(slice.next.position - place.position)) === false)
        return undefined;
      place = slice.next;
    } while (place.position < inspection.end);
    return [...segment.damage];
  }

  private async checkSlice(
    inspection: SegmentInspection,
    from: CheckPlace,
    until: number,
    foundBy: DamageFinder,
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
    if (ranges.length === 0 && segment.damage.length === 0) return judgement;
    const isJudged = ({ position, endPosition }: Damage): boolean =>
      position === endPosition ? isAtEnd : endPosition > from.position && position < next.position;
    segment.damage = [
      ...segment.damage.filter(each => !isJudged(each)),
      ...ranges.map(range => this.entryFor(range, segment, foundBy)),
    ].sort((a, b) => a.position - b.position);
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

  refresh(): void {
    const { environment, log, watch } = this;
    const before = this.damage.announced;
    if (watch.isStopped) return;
    const now = log.life < 0 || log.isOffline ? [] : log.segments.all.flatMap(segment => segment.damage);
    const lacks = (list: readonly Damage[], damage: Damage): boolean =>
      !list.some(each => each.segment === damage.segment && isSameRange(each, damage));
    this.damage.announced = now;
    if (now.length !== before.length || now.some(each => lacks(before, each))) this.persist();
    for (const damage of before.filter(each => lacks(now, each))) watch.announce(log, damage, 'cleared');
    for (const damage of now.filter(each => lacks(before, each))) {
      this.report(damage);
      this.rechecks = 0;
      this.recheckAtMs = environment.runtime.clock.monotonicMs() + TICK_MS;
      watch.announce(log, damage, 'found');
      this.tend();
    }
  }

  private report(damage: Damage): void {
    const { segment, position, endPosition, firstOffset, endOffset, kind, evidence, foundBy } = damage;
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
      mayBeTorn(this.log, damage) ? 'routine' : hasRecords ? 'error' : 'warn',
    );
  }

  /** Starts the background work, which lasts for as long as there are suspects or damage. */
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
    while (!watch.isStopped && (this.damage.announced.length > 0 || (this.damage.suspects?.size ?? 0) > 0)) {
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
    for (const [segment, { position, foundBy }] of [...(this.damage.suspects ?? [])]) {
      const before = segment.damage;
      const found = await this.check(segment, foundBy);
      if (found !== undefined || !this.damage.isInLog(segment)) this.damage.suspects!.delete(segment);
      if (!this.damage.isInLog(segment) || found?.some(each => !before.includes(each)) === true) continue;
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
    for (const damage of this.damage.all) {
      const { segment, position, endPosition, firstOffset, foundBy } = damage;
      if (!segment.damage.includes(damage)) continue;
      const inspection = new SegmentInspection(this.watch, this.log, segment);
      await this.checkSlice(inspection, { position, offset: firstOffset }, endPosition, foundBy);
    }
  }
}
