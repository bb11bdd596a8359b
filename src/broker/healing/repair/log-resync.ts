import { add64, max64, min64, type Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { checkerOf } from '../corruption/log-checker.ts';
import { appendCopied, copyRestNow } from '../../log/directories/log-copying.ts';
import type { ReplacementLogs } from '../../log/directories/replacement-logs.ts';
import { NO_COPY, reportLoss } from '../../log/recovery/log-recovery.ts';
import { mayHaveMissed, NO_REMOVALS, noteRemovals } from '../../log/state/missed-removals.ts';
import type { Corruption } from '../../log/segment/log-segment.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { CheckedCopy, isWholeFrom, leading } from './checked-copy.ts';
import { NoCopyError, RepairRefusedError } from './copy-source.ts';
import { absentUpTo, isLost } from './lost-end.ts';
import { hasRecords, type RepairAttempt, startOf, THIS_BROKER } from './repair-attempt.ts';

const CHUNK_BYTES = 1024 * 1024;
const RETRY_MS = 20;

/**
 * Repairs a compacted log by a new copy from one source, which replaces the log when it is whole. Replicas are
 * compacted differently, so a value from one of them could need a tombstone that another one has removed (R14).
 */
export async function resyncLog(
  attempt: RepairAttempt,
  replacements: ReplacementLogs,
  adopt: (log: UnifiedLog) => void,
): Promise<void> {
  const { log } = attempt;
  const corruptions = log.corruption.all.filter(corruption => hasRecords(log, corruption));
  if (corruptions.length === 0 || log.localLogStartOffset > log.logStartOffset) return;
  for (const source of attempt.copies) {
    if (!(await reachesAll(attempt, source, corruptions))) continue;
    attempt.check(replacements.of(log) === undefined);
    const admission = replacements.admit(log);
    if (admission === 'wait') throw new RepairRefusedError('the repair waits for the room of other copies');
    if (admission === 'full')
      throw new RepairRefusedError(`the repair needs ${log.sizeInBytes} free bytes in ${log.logDirectory}`);
    let copy: UnifiedLog | undefined;
    try {
      copy = replacements.create(log, log.logStartOffset);
      return await new LogResync(attempt, replacements, source).run(adopt);
    } catch (error) {
      // A file that has gone with the copy is no failure of the disk.
      attempt.check(replacements.of(log) === copy);
      if (!(error instanceof RepairRefusedError) || log.isShortOfSpace) throw error;
      for (const corruption of corruptions) attempt.refusalsOf(corruption).set(source.name, error);
    } finally {
      if (copy === undefined || replacements.of(log) === copy) replacements.discard(log);
    }
  }
}

/** Whether `source` can be read at each of the ranges. It spares a copy that would end at one of them. */
async function reachesAll(attempt: RepairAttempt, source: CheckedCopy, corruptions: readonly Corruption[]) {
  for (const corruption of corruptions) {
    if (await attempt.read([source], startOf(attempt.log, corruption), corruption, read => read.batches))
      continue;
    const reason = attempt.refusalsOf(corruption).get(source.name)!;
    for (const other of corruptions) attempt.refusalsOf(other).set(source.name, reason);
    return false;
  }
  return true;
}

/**
 * Fills one replacement of a log, and swaps it in. The source may end before the log does. The log's own batches then
 * complete the copy, provided that compaction has removed none of their records.
 */
class LogResync {
  private readonly attempt: RepairAttempt;
  private readonly replacements: ReplacementLogs;
  private readonly source: CheckedCopy;
  private readonly own: CheckedCopy;
  private readonly copy: UnifiedLog;
  /** Why the source gives no further batches. */
  private sourceEnd: NoCopyError | undefined;
  /** The end of each range that no source has, by its first offset. */
  private readonly losses = new Map<Offset, Offset>();

  constructor(attempt: RepairAttempt, replacements: ReplacementLogs, source: CheckedCopy) {
    const { log } = attempt;
    this.attempt = attempt;
    this.replacements = replacements;
    this.source = source;
    this.copy = replacements.of(log)!;
    const read = async (offset: Offset) => {
      const { slices } = log.read(offset, CHUNK_BYTES, 'logEnd', true);
      return { records: Buffer.concat(await Promise.all(slices.map(slice => slice.load()))) };
    };
    this.own = new CheckedCopy(log, { name: THIS_BROKER, read }, attempt.pause);
  }

  /** Rejects with `RepairRefusedError` if the source has no whole copy. */
  async run(adopt: (log: UnifiedLog) => void): Promise<void> {
    const { attempt, replacements, copy } = this;
    const { log } = attempt;
    const { removals } = copy;
    await this.catchUp();
    while (!(await replacements.prepare(log))) await this.wait();
    const swap = async (): Promise<boolean> => {
      this.check();
      log.writes.finishAppends();
      // The last records are copied unchecked, so the log must lack no tombstone or marker among them.
      const isSafe = copy.logEndOffset >= min64(log.removals.endOffset, log.logEndOffset);
      if (!isSafe || copy.disk.isDiskSlow || !copyRestNow(log, copy)) return false;
      if (removals.endOffset < log.removals.endOffset) return false;
      removals.count = log.removals.count + 1;
      removals.confirmed = undefined;
      const corruptions = log.corruption.all;
      const repaired = replacements.promote(log, { isRepair: true });
      adopt(repaired);
      for (const corruption of corruptions) attempt.report(repaired, corruption, new Set([this.source.name]));
      for (const [from, to] of this.losses) reportLoss(attempt.environment, repaired, NO_COPY, from, to);
      checkerOf(log).refresh();
      return true;
    };
    for (; ; await this.wait()) {
      await this.catchUp();
      const endOffset = max64(log.removals.endOffset, removals.endOffset);
      // The log's own batches are not as compacted as those of the source.
      if (removals.endOffset < endOffset || removals.cleanOffset > 0) await removals.store(endOffset, 0);
      if (await new Promise(resolve => log.writes.whenNotSyncing(() => resolve(swap())))) return;
    }
  }

  private check(): void {
    this.attempt.check(this.replacements.of(this.attempt.log) === this.copy);
  }

  private async wait(): Promise<void> {
    await sleep(this.attempt.environment.runtime.timers, RETRY_MS);
    this.check();
  }

  /** Copies up to the present end of the log. */
  private async catchUp(): Promise<void> {
    const { attempt, copy } = this;
    const { log } = attempt;
    for (const end = log.logEndOffset; copy.logEndOffset < end; ) {
      const offset = copy.logEndOffset;
      const read = this.sourceEnd === undefined ? await this.readSource(offset) : await this.readOwn(offset);
      this.check();
      attempt.check(log.logStartOffset <= offset);
      if (read.length === 0) continue;
      if (copy.isShortOfSpace) throw new RepairRefusedError('the disk is full');
      // Retention and compaction go by segments, so the copy keeps their borders.
      const { baseOffset } = log.segments.floor(read[0]!.baseOffset) ?? copy.segments.active;
      const border = log.segments.higher(read[0]!.baseOffset)?.baseOffset ?? log.logEndOffset;
      if (baseOffset >= offset && copy.segments.active.stagedBytes > 0) copy.roll();
      const batches = leading(read, batch => batch.baseOffset < border).map(batch => batch.bytes);
      await appendCopied(log, copy, batches);
    }
  }

  /** Resolves with no batches if the source has none that fit. */
  private async readSource(offset: Offset): Promise<readonly RecordBatch[]> {
    const { copy, attempt } = this;
    const { log } = attempt;
    try {
      const { batches, removals = NO_REMOVALS } = await this.source.read(offset);
      this.check();
      if (batches[0]!.baseOffset < offset && offset > log.logStartOffset)
        throw new NoCopyError(`it has another history: no batch begins at offset ${offset}`);
      if (batches[0]!.nextOffset > log.logEndOffset)
        throw new NoCopyError(`it is compacted from offset ${offset} beyond the end of this log`);
      if (mayHaveMissed(copy, -1, removals))
        throw new RepairRefusedError('it has removed tombstones or markers during the copy');
      await noteRemovals(copy, -1, removals);
      return leading(batches, batch => batch.nextOffset <= log.logEndOffset);
    } catch (error) {
      if (!(error instanceof NoCopyError)) throw error;
      this.sourceEnd = error;
      return [];
    }
  }

  /** Resolves with no batches if it has left a gap in the copy, for lost records that no source has. */
  private async readOwn(offset: Offset): Promise<readonly RecordBatch[]> {
    const { attempt, copy } = this;
    const [corruption] = attempt.log.corruption.overlapping(offset, add64(offset, 1));
    if (corruption === undefined) {
      const { batches } = await this.own.read(offset).catch(() => ({ batches: [] }));
      const whole = leading(batches, (batch, from = offset) => isWholeFrom(from, batch));
      if (whole.length === 0) throw this.sourceEnd;
      return whole;
    }
    const { endOffset } = corruption;
    if (!isLost(corruption) || (await absentUpTo(attempt, offset, endOffset)) < endOffset)
      throw this.sourceEnd;
    this.check();
    this.losses.set(offset, endOffset);
    copy.roll(endOffset);
    copy.repairs.skipToActiveSegment();
    return [];
  }
}
