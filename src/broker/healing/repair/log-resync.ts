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
import { CheckedSource, isWholeFrom, leading } from './checked-source.ts';
import { UnfitSourceError, RepairRefusedError } from './repair-source.ts';
import { absentUpTo, isLost } from './lost-end.ts';
import { hasRecords, type RepairAttempt, startOf, THIS_BROKER } from './repair-attempt.ts';

const CHUNK_BYTES = 1024 * 1024;
const RETRY_MS = 20;

/**
 * Repairs a compacted log by a new log from one source, which replaces the log when it is whole. Replicas are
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
  for (const source of attempt.sources) {
    if (!(await reachesAll(attempt, source, corruptions))) continue;
    attempt.check(replacements.of(log) === undefined);
    const admission = replacements.admit(log);
    if (admission === 'wait') throw new RepairRefusedError('the repair waits for the room of other copies');
    if (admission === 'full')
      throw new RepairRefusedError(`the repair needs ${log.sizeInBytes} free bytes in ${log.logDirectory}`);
    let replacement: UnifiedLog | undefined;
    try {
      replacement = replacements.create(log, log.logStartOffset);
      return await new LogResync(attempt, replacements, source).run(adopt);
    } catch (error) {
      // A file that has gone with the replacement is no failure of the disk.
      attempt.check(replacements.of(log) === replacement);
      if (!(error instanceof RepairRefusedError) || log.isShortOfSpace) throw error;
      for (const corruption of corruptions) attempt.refusalsOf(corruption).set(source.name, error);
    } finally {
      if (replacement === undefined || replacements.of(log) === replacement) replacements.discard(log);
    }
  }
}

/** Whether `source` can be read at each of the ranges. It spares a replacement that would end at one of them. */
async function reachesAll(attempt: RepairAttempt, source: CheckedSource, corruptions: readonly Corruption[]) {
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
 * complete the replacement, provided that compaction has removed none of their records.
 */
class LogResync {
  private readonly attempt: RepairAttempt;
  private readonly replacements: ReplacementLogs;
  private readonly source: CheckedSource;
  private readonly own: CheckedSource;
  private readonly replacement: UnifiedLog;
  /** Why the source gives no further batches. */
  private sourceEnd: UnfitSourceError | undefined;
  /** The end of each range that no source has, by its first offset. */
  private readonly losses = new Map<Offset, Offset>();

  constructor(attempt: RepairAttempt, replacements: ReplacementLogs, source: CheckedSource) {
    const { log } = attempt;
    this.attempt = attempt;
    this.replacements = replacements;
    this.source = source;
    this.replacement = replacements.of(log)!;
    const read = async (offset: Offset) => {
      const { slices } = log.read(offset, CHUNK_BYTES, 'logEnd', true);
      const parts = await Promise.all(slices.map(slice => slice.load({ kind: 'copy', name: 'repair' })));
      return { records: Buffer.concat(parts) };
    };
    this.own = new CheckedSource(log, { name: THIS_BROKER, read }, attempt.pause);
  }

  /** Rejects with `RepairRefusedError` if the source has no whole copy. */
  async run(adopt: (log: UnifiedLog) => void): Promise<void> {
    const { attempt, replacements, replacement } = this;
    const { log } = attempt;
    const { removals } = replacement;
    await this.catchUp();
    while (!(await replacements.prepare(log))) await this.wait();
    const swap = (): boolean => {
      this.check();
      log.writes.finishAppends();
      // The last records are copied unchecked, so the log must lack no tombstone or marker among them.
      const isSafe = replacement.logEndOffset >= min64(log.removals.endOffset, log.logEndOffset);
      if (!isSafe || replacement.disk.isDiskSlow || !copyRestNow(log, replacement)) return false;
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
      if (swap()) return;
    }
  }

  private check(): void {
    this.attempt.check(this.replacements.of(this.attempt.log) === this.replacement);
  }

  private async wait(): Promise<void> {
    await sleep(this.attempt.environment.runtime.timers, RETRY_MS);
    this.check();
  }

  /** Copies up to the present end of the log. */
  private async catchUp(): Promise<void> {
    const { attempt, replacement } = this;
    const { log } = attempt;
    for (const end = log.logEndOffset; replacement.logEndOffset < end;) {
      const offset = replacement.logEndOffset;
      const read = this.sourceEnd === undefined ? await this.readSource(offset) : await this.readOwn(offset);
      this.check();
      attempt.check(log.logStartOffset <= offset);
      if (read.length === 0) continue;
      if (replacement.isShortOfSpace) throw new RepairRefusedError('the disk is full');
      // Retention and compaction go by segments, so the replacement keeps their borders.
      const { baseOffset } = log.segments.floor(read[0]!.baseOffset) ?? replacement.segments.active;
      const border = log.segments.higher(read[0]!.baseOffset)?.baseOffset ?? log.logEndOffset;
      if (baseOffset >= offset && replacement.segments.active.stagedBytes > 0) replacement.roll();
      const batches = leading(read, batch => batch.baseOffset < border).map(batch => batch.bytes);
      await appendCopied(log, replacement, batches);
    }
  }

  /** Resolves with no batches if the source has none that fit. */
  private async readSource(offset: Offset): Promise<readonly RecordBatch[]> {
    const { replacement, attempt } = this;
    const { log } = attempt;
    try {
      const { batches, removals = NO_REMOVALS } = await this.source.read(offset);
      this.check();
      if (batches[0]!.baseOffset < offset && offset > log.logStartOffset)
        throw new UnfitSourceError(`it has another history: no batch begins at offset ${offset}`);
      if (batches[0]!.nextOffset > log.logEndOffset)
        throw new UnfitSourceError(`it is compacted from offset ${offset} beyond the end of this log`);
      if (mayHaveMissed(replacement, -1, removals))
        throw new RepairRefusedError('it has removed tombstones or markers during the copy');
      await noteRemovals(replacement, -1, removals);
      return leading(batches, batch => batch.nextOffset <= log.logEndOffset);
    } catch (error) {
      if (!(error instanceof UnfitSourceError)) throw error;
      this.sourceEnd = error;
      return [];
    }
  }

  /** Resolves with no batches if it has left a gap in the replacement, for lost records that no source has. */
  private async readOwn(offset: Offset): Promise<readonly RecordBatch[]> {
    const { attempt, replacement } = this;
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
    replacement.roll(endOffset);
    replacement.repairs.skipToActiveSegment();
    return [];
  }
}
