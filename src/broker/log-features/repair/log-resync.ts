import { countWhile } from '../../../common/base/collections/count-while.ts';
import { add64, INT64_MAX, max64, min64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { firstOffsetOf, storedBatchAt } from '../../../common/record/stored-batch.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { reportHealing } from '../../log/segment/deletion-report.ts';
import { checkerOf } from '../damage/log-checker.ts';
import { appendCopied, copyRestNow } from '../../log/directories/log-copying.ts';
import type { ReplacementLogs } from '../../log/directories/replacement-logs.ts';
import { doubtfulIn, surelyCleanOffset } from '../../log/producers/doubtful-transactions.ts';
import { NO_COPY, reportLoss } from '../../log/recovery/log-recovery.ts';
import { type Removals, removalsOf } from '../../log/state/removal-history.ts';
import type { Damage, LogSegment } from '../../log/segment/log-segment.ts';
import { checkedSteps, type ReadSteps, runInTurns } from '../../log/segment/read-steps.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { type CheckedBatches, CheckedCopy, isWholeFrom, leading } from './checked-copy.ts';
import { type Copy, NoCopyError, RepairRefusedError } from './copy-source.ts';
import { absentUpTo, isLost } from './lost-end.ts';
import { CopiedTransactions, LostMarkerError } from './lost-markers.ts';
import {
  compactedEnd,
  hasRecords,
  knownCompactedEnd,
  type RepairAttempt,
  startOf,
  THIS_BROKER,
} from './repair-attempt.ts';

const CHUNK_BYTES = 1024 * 1024;
const RETRY_MS = 20;
/** A source that does not report its compaction may have removed anything, or nothing. */
const UNKNOWN: Removals = { endOffset: INT64_MAX, cleanOffset: 0, count: 0 };

/** Consecutive batches of the copy that come from one source, which has removed no tombstone or marker meanwhile. */
interface Run {
  readonly source: CheckedCopy;
  readonly removals: Removals;
  readonly startOffset: Offset;
  /** The sources of all earlier batches were compacted up to this offset. */
  readonly cleanBefore: Offset;
}

/** One way to make the copy. */
interface Plan {
  readonly first: CheckedCopy;
  /** Up to this offset the copy stays with its source, since the log may lack tombstones that Apache Kafka removed. */
  readonly endOf: (log: UnifiedLog) => Offset;
}

/**
 * Repairs a compacted log by a new copy, which replaces the log when it is whole. Any source may continue the copy,
 * also the log itself, by the rule for a follower that changes its leader (R14): the source must not have removed a
 * tombstone or marker that an earlier batch of the copy needs. So a copy from a single source is always safe.
 */
export async function resyncLog(
  attempt: RepairAttempt,
  replacements: ReplacementLogs,
  adopt: (log: UnifiedLog) => void,
): Promise<void> {
  const { log, copies } = attempt;
  const damages = log.damage.all.filter(damage => hasRecords(log, damage));
  if (damages.length === 0 || log.localLogStartOffset > log.logStartOffset) return;
  for (const damage of damages) {
    const start = startOf(log, damage);
    if (await attempt.read(copies, start, damage, read => read.batches)) continue;
    if (isLost(damage) && (await absentUpTo(attempt, start, damage.endOffset)) > start) continue;
    const first = new RepairRefusedError(`offset ${start} must be repaired first`);
    for (const other of damages)
      if (other !== damage && !other.isUnsynced && copies.length > 0)
        attempt.refusalsOf(other).set(THIS_BROKER, first);
    return;
  }
  const own = new CheckedCopy(
    log,
    { name: THIS_BROKER, read: offset => readOwn(log, offset) },
    attempt.pause,
  );
  let refusal = new NoCopyError('no source is whole, and parts of several could bring back deleted keys');
  const plans: Plan[] = [own, ...copies].map(first => ({ first, endOf: knownCompactedEnd }));
  if (compactedEnd(log) > knownCompactedEnd(log))
    plans.push(...copies.map(first => ({ first, endOf: compactedEnd })));
  for (const plan of plans) {
    attempt.check(replacements.of(log) === undefined);
    if (replacements.roomBeside(log) < log.sizeInBytes)
      throw new RepairRefusedError(`the repair needs ${log.sizeInBytes} free bytes in ${log.logDirectory}`);
    const copy = replacements.create(log, log.logStartOffset);
    try {
      const resync = new LogResync(attempt, replacements, own, damages.at(-1)!);
      if (await resync.run(plan, adopt)) return;
      if (resync.doubtfulOffset !== undefined) refusal = new LostMarkerError(resync.doubtfulOffset);
    } catch (error) {
      // A file that has gone with the copy is no failure of the disk.
      attempt.check(replacements.of(log) === copy);
      throw error;
    } finally {
      if (replacements.of(log) === copy) replacements.discard(log);
    }
  }
  const refusals = attempt.refusalsOf(damages.at(-1)!).set(THIS_BROKER, refusal);
  for (const { endOffset } of damages) attempt.refusals.set(endOffset, refusals);
}

async function readOwn(log: UnifiedLog, offset: Offset): Promise<Copy> {
  const removals = removalsOf(log.local);
  const [range] = log.damage.overlapping(offset, add64(offset, 1));
  if (range !== undefined)
    throw new NoCopyError(`its copy of offset ${offset} is corrupt`, isLost(range) ? range.endOffset : -1);
  try {
    const { slices } = log.read(offset, CHUNK_BYTES, 'logEnd', true);
    return { records: Buffer.concat(await Promise.all(slices.map(slice => slice.load()))), removals };
  } catch (error) {
    // The corruption lies behind a gap.
    const isCorrupt = error instanceof KafkaError && error.code === Errors.CORRUPT_MESSAGE;
    throw isCorrupt ? new NoCopyError(error.message) : error;
  }
}

/** The next sound batches of `segment` from `offset` on, also behind corruption. */
function* soundFrom(segment: LogSegment, offset: Offset): ReadSteps<RecordBatch[]> {
  const batches: RecordBatch[] = [];
  let bytes = 0;
  yield* segment.readSteps({
    from: { position: yield* segment.indexes.floorSteps(offset), offset: segment.baseOffset },
    passes: () => true,
    take(batch) {
      if (firstOffsetOf(batch) < offset) return true;
      batches.push(storedBatchAt(Buffer.from(batch.bytes), 0)!);
      bytes += batch.sizeInBytes;
      return bytes < CHUNK_BYTES;
    },
  });
  return batches;
}

/** Fills one replacement of a log, and swaps it in. */
class LogResync {
  /** The start of a transaction whose marker may be lost, if the copy has ended for that reason. */
  doubtfulOffset: Offset | undefined;
  private readonly transactions: CopiedTransactions;
  private readonly attempt: RepairAttempt;
  private readonly replacements: ReplacementLogs;
  private readonly own: CheckedCopy;
  /** The last corrupt range. All refusals are noted for it. */
  private readonly damage: Damage;
  private readonly copy: UnifiedLog;
  private readonly sources = new Set<string>();
  /** The segments of the log with valid batches that the copy lacks, or may hide. */
  private readonly dropped = new Set<LogSegment>();
  /** The end of each range that no source has, by its first offset. */
  private readonly losses = new Map<Offset, Offset>();
  /** The end offsets of the corrupt ranges of which the copy has a batch. */
  private readonly filled = new Set<Offset>();
  private last: Run | undefined;
  /** The sources of all batches were compacted up to this offset. */
  private cleanOffset: Offset = INT64_MAX;
  /** The copy may lack tombstones and markers below this offset. */
  private removedEnd: Offset = 0;

  constructor(attempt: RepairAttempt, replacements: ReplacementLogs, own: CheckedCopy, damage: Damage) {
    this.attempt = attempt;
    this.replacements = replacements;
    this.own = own;
    this.damage = damage;
    this.copy = replacements.of(attempt.log)!;
    this.transactions = new CopiedTransactions(attempt.log);
  }

  /** Resolves with `false` if no source can continue the copy. */
  async run(plan: Plan, adopt: (log: UnifiedLog) => void): Promise<boolean> {
    const { attempt, replacements, copy } = this;
    const { log } = attempt;
    if (!(await this.catchUp(plan))) return false;
    while (!(await replacements.prepare(log))) await this.wait();
    const files = new Map<Damage, string | undefined>();
    for (const damage of log.damage.all) files.set(damage, await attempt.setAside(damage));
    const swap = async (): Promise<boolean> => {
      this.check();
      log.local.finishAppends();
      // The last records are copied without the rule, so the log must have removed none among them.
      const isSafe = copy.logEndOffset >= min64(log.local.removals.endOffset, log.logEndOffset);
      if (!isSafe || copy.local.isDiskSlow || !copyRestNow(log, copy)) return false;
      if (copy.local.removals.endOffset < log.local.removals.endOffset) return false;
      copy.local.removals.count = log.local.removals.count + 1;
      for (const end of this.losses.values()) copy.local.manifest.addLoss(end);
      const repaired = replacements.promote(log, { isRepair: true });
      adopt(repaired);
      for (const [damage, file] of files)
        attempt.report(repaired, damage, this.sources, file, !this.filled.has(damage.endOffset));
      for (const [from, to] of this.losses) reportLoss(attempt.environment, repaired, NO_COPY, from, to);
      checkerOf(log).refresh();
      return true;
    };
    for (; await this.catchUp(plan); await this.wait()) {
      await this.setAsideDropped();
      const endOffset = max64(log.local.removals.endOffset, this.removedEnd);
      if (copy.local.removals.endOffset < endOffset)
        await copy.local.removals.store(endOffset, min64(log.local.removals.cleanOffset, this.cleanOffset));
      if (await new Promise(resolve => log.local.whenNotSyncing(() => resolve(swap())))) return true;
    }
    return false;
  }

  private async setAsideDropped(): Promise<void> {
    const { environment, log } = this.attempt;
    for (const segment of this.dropped) {
      const { writtenBytes: endPosition, baseOffset: firstOffset } = segment;
      const whole = { segment, position: 0, endPosition, firstOffset };
      const fields = { ...log.topicPartition, setAside: await this.attempt.setAside(whole) };
      const message = 'the source of a repair has compacted or lost batches of a segment, which is set aside';
      reportHealing(environment, 'repair', message, fields);
    }
    this.dropped.clear();
  }

  private check(): void {
    this.attempt.check(this.replacements.of(this.attempt.log) === this.copy);
  }

  private async wait(): Promise<void> {
    await sleep(this.attempt.environment.runtime.timers, RETRY_MS);
    this.check();
  }

  /** Copies up to the present end of the log. Resolves with whether the sources have allowed that. */
  private async catchUp(plan: Plan): Promise<boolean> {
    const { attempt, own, copy } = this;
    const { log } = attempt;
    for (const end = log.logEndOffset; copy.logEndOffset < end; ) {
      const offset = copy.logEndOffset;
      const order = [this.prefersOwn(plan) ? own : (this.last?.source ?? plan.first), own, ...attempt.copies];
      const read = await attempt.read(order, offset, this.damage, (each, from) => this.admit(each, from));
      this.check();
      attempt.check(log.logStartOffset <= offset);
      if (read === undefined) {
        if (await this.skipLost(offset, end)) continue;
        return false;
      }
      const batches = read.copy === own ? read.batches : await this.withOwn(read);
      if (batches === undefined) return false;
      if (this.doubts(await this.transactions.findWrongAbort(offset, batches))) return false;
      if (copy.isShortOfSpace) throw new RepairRefusedError('the disk is full');
      for (const { firstOffset, endOffset } of log.damage.overlapping(offset, batches.at(-1)!.nextOffset))
        if (batches.some(each => each.baseOffset < endOffset && each.nextOffset > firstOffset))
          this.filled.add(endOffset);
      // Retention and compaction go by segments, so the copy keeps their borders.
      const { baseOffset } = log.segments.floor(batches[0]!.baseOffset) ?? copy.segments.active;
      if (baseOffset >= offset && copy.segments.active.stagedBytes > 0) copy.roll();
      await appendCopied(
        log,
        copy,
        batches.map(batch => batch.bytes),
      );
    }
    return !this.doubts(await this.transactions.findWronglyOpen(copy.logEndOffset));
  }

  private doubts(offset: Offset | undefined): boolean {
    this.check();
    this.doubtfulOffset = offset;
    return offset !== undefined;
  }

  /** Leaves a gap in the copy, as far as neither the log nor any source has bytes from `offset` on. */
  private async skipLost(offset: Offset, end: Offset): Promise<boolean> {
    const { attempt, copy, own } = this;
    const { log, copies } = attempt;
    const next = await absentUpTo({ log, copies: [own, ...copies] }, offset, end);
    this.check();
    if (next <= offset) return false;
    if (log.damage.overlapping(offset, next).length > 0) {
      this.losses.set(offset, next);
      const steps = checkedSteps(doubtfulIn(log, copy.producerState, next), () => this.check());
      copy.local.manifest.addDoubtful(await runInTurns(steps));
      this.check();
    }
    this.transactions.onGap(next);
    copy.roll(next);
    copy.local.skipToActiveSegment();
    return true;
  }

  /**
   * Adds the log's own valid batches that a source lacks, since a lost segment looks like a gap of compaction. Below the
   * source's removals such a batch could bring back a deleted key, so its segment is set aside instead. Resolves with
   * `undefined` if that would happen once the copy is past the corruption and all compaction that either log reports.
   */
  private async withOwn({ batches, removals = UNKNOWN }: CheckedBatches): Promise<RecordBatch[] | undefined> {
    const { log } = this.attempt;
    const mayDrop =
      removals !== UNKNOWN || this.copy.logEndOffset < max64(this.damage.endOffset, knownCompactedEnd(log));
    let end = batches.at(-1)!.nextOffset;
    const kept: RecordBatch[] = [];
    for (let offset = this.copy.logEndOffset; offset < end; ) {
      const segment = log.segments.floor(offset)!;
      const own = await runInTurns(checkedSteps(soundFrom(segment, offset), () => this.check()));
      this.check();
      offset = own.at(-1)?.nextOffset ?? log.segments.endOf(segment, end);
      for (const batch of own) {
        const next =
          batches[countWhile(batches.length, slot => batches[slot]!.nextOffset <= firstOffsetOf(batch))];
        if (next === undefined || firstOffsetOf(next) < batch.nextOffset || batch.count === 0) continue;
        if (!mayDrop) return undefined;
        if (batch.baseOffset >= removals.endOffset) kept.push(batch);
        const isObsolete = batch.isTransactional && batch.baseOffset < removals.cleanOffset;
        if (isObsolete) this.transactions.obsolete.add(batch);
        if (isObsolete || batch.baseOffset < removals.endOffset) this.dropped.add(segment);
      }
      if (kept.length === 0) continue;
      end = offset;
      this.noteSource(removalsOf(log.local));
    }
    return [...kept, ...batches.filter(each => each.nextOffset <= end)].sort((a, b) =>
      a.baseOffset < b.baseOffset ? -1 : 1,
    );
  }

  /** The log's own valid batches come first, unless a change of the source could make the copy wrong or stuck. */
  private prefersOwn({ first, endOf }: Plan): boolean {
    const { logEndOffset: offset, producerState } = this.copy;
    if (first !== this.own && offset < this.damage.endOffset) return false;
    const end = endOf(this.attempt.log);
    return offset >= end || (this.cleanOffset >= end && producerState.firstUndecidedOffset === undefined);
  }

  /** Returns the batches that may continue the copy, and notes their source. Throws `NoCopyError` if there are none. */
  private admit(
    { batches, removals = UNKNOWN }: CheckedBatches,
    source: CheckedCopy,
  ): readonly RecordBatch[] {
    const { last, copy } = this;
    const { segments, logEndOffset, manifest } = this.attempt.log.local;
    const offset = copy.logEndOffset;
    const isSame =
      last?.source === source &&
      last.removals.count === removals.count &&
      last.removals.endOffset === removals.endOffset;
    const run = isSame ? last : { source, removals, startOffset: offset, cleanBefore: this.cleanOffset };
    const border = segments.higher(batches[0]!.baseOffset)?.baseOffset ?? logEndOffset;
    const possibleEnd = max64(removals.endOffset, source === this.own ? manifest.unrecordedRemovalsEnd : 0);
    const admitted = leading(batches, (batch, from = offset) => {
      if (batch.baseOffset >= border || batch.nextOffset > logEndOffset) return false;
      if (isWholeFrom(from, batch) || from >= possibleEnd) return true;
      if (!this.mayLack(run, min64(possibleEnd, batch.nextOffset))) return false;
      if (from < removals.endOffset)
        this.removedEnd = max64(this.removedEnd, min64(removals.endOffset, batch.nextOffset));
      return true;
    });
    if (admitted.length === 0) throw new NoCopyError(`it is compacted otherwise at offset ${offset}`);
    this.last = run;
    this.noteSource(removals);
    if (source !== this.own) this.sources.add(source.name);
    return admitted;
  }

  private noteSource({ cleanOffset, doubtful, lostUpTo }: Removals): void {
    this.copy.local.manifest.addLoss(lostUpTo);
    this.copy.local.manifest.addDoubtful(doubtful);
    this.cleanOffset = min64(this.cleanOffset, surelyCleanOffset(cleanOffset, doubtful));
  }

  /** Whether no batch before `run` needs a tombstone or marker below `removedEnd`. */
  private mayLack({ startOffset, cleanBefore }: Run, removedEnd: Offset): boolean {
    const openFrom = this.copy.producerState.firstUndecidedOffset ?? startOffset;
    return cleanBefore === INT64_MAX || (cleanBefore >= removedEnd && openFrom >= startOffset);
  }
}
