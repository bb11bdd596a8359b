import type { HealingAct } from '../../../common/base/healing.ts';
import { add64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { unlessFull } from '../disk/log-dir-space.ts';
import type { ReadEnd } from '../segment/batch-reader.ts';
import type { DamageFinder } from '../segment/damaged-range.ts';
import { reportHealing } from '../segment/deletion-report.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { runInTurns } from '../segment/read-steps.ts';
import type { TransactionIndex } from '../segment/transaction-index.ts';
import type { LogState } from '../state/log-state.ts';
import { type Abort, IndexComparison } from './index-comparison.ts';
import { noteSteps, type TransactionStep } from './transaction-steps.ts';

/** Beyond this many producers the audit forgets their last markers, as it does at its start. */
const MARKERS_MAX = 100_000;
const SLICE_BYTES = 1024 * 1024;

/** The segments whose wrong index was logged, and left as it is. */
const reported = new WeakSet<LogSegment>();

/**
 * Compares the transaction indexes of a log with its batches, one segment after the other.
 *
 * Retention and compaction remove batches that a sound entry still names. So an entry is changed only if it gives a
 * wrong answer for batches that were seen. A gap may hide a marker, so open transactions are forgotten there: no entry
 * ever grows over records that may be committed. A log with damage is not judged.
 */
export class TransactionAudit {
  /** A wrong index was left as it is, because repairs are switched off. */
  hasLeftWrongIndex = false;
  private readonly log: LogState;
  /** The first offsets of the open transactions, oldest first. */
  private readonly open = new Map<ProducerId, Offset>();
  private readonly lastMarkers = new Map<ProducerId, Offset>();
  /** The segment at whose end the two maps stand, with the offset after its batches. */
  private previous: { readonly segment: LogSegment; readonly end: Offset; readonly life: number } | undefined;
  /** The comparison for the current segment; `undefined` if its index cannot be judged. */
  private comparison: IndexComparison | undefined;
  private hasGaps = false;

  constructor(log: LogState) {
    this.log = log;
  }

  /**
   * Reads and audits `segment`. Resolves with `false` if it has changed meanwhile, or has a bad batch. Rejects with
   * KAFKA_STORAGE_ERROR, or with the error of `pace`, which gets the size of each slice.
   */
  async read(
    segment: LogSegment,
    foundBy: DamageFinder,
    pace?: (bytes: number) => Promise<void>,
  ): Promise<boolean> {
    const { log } = this;
    const to = segment.writtenBytes;
    const isOutdated = log.watchSegment(segment);
    const steps: TransactionStep[] = [];
    const take = (batch: RecordBatch, _: number, expected: Offset): boolean => {
      noteSteps(steps, batch, expected);
      return !log.damage.doubtsEpochOf(batch, segment);
    };
    const endOffset = log.segments.endOf(segment, log.stagedEndOffset);
    const read = { to, endOffset, passesBadBlocks: true, take };
    let from: ReadEnd = { position: 0, offset: segment.baseOffset };
    try {
      await this.begin(segment);
      while (from.position < to && !isOutdated()) {
        const start = from.position;
        const until = Math.min(to, start + SLICE_BYTES);
        from = await runInTurns(segment.readSteps({ ...read, from, until }), 0);
        if (isOutdated()) return false;
        if (from.position < until) {
          log.damage.suspect(segment, from.position, foundBy);
          return false;
        }
        await this.take(steps.splice(0));
        await pace?.(from.position - start);
        await log.environment.runtime.turns.background.pause();
      }
      await this.finish(segment, from.offset, isOutdated);
    } catch (error) {
      if (!isOutdated()) throw log.dir.storageError(error);
    }
    return !isOutdated();
  }

  /** A caller that reads the segment itself calls this, then {@link take} and {@link finish}. */
  async begin(segment: LogSegment): Promise<void> {
    const { previous, log } = this;
    const follows =
      previous?.end === segment.baseOffset && previous.life === log.life && !previous.segment.deleted;
    this.previous = undefined;
    this.hasGaps = false;
    this.comparison =
      follows || (await this.startAt(segment))
        ? new IndexComparison(log.environment.disk, segment)
        : undefined;
  }

  /** Returns `false` if the transactions that are open at the start of `segment` are not known. */
  private async startAt(segment: LogSegment): Promise<boolean> {
    const { log, open } = this;
    const { baseOffset } = segment;
    open.clear();
    this.lastMarkers.clear();
    // No aborted record is left in the compacted part.
    const cleanEnd = log.cleanerCheckpoint ?? 0;
    if (baseOffset <= cleanEnd || baseOffset <= log.logStartOffset) return true;
    const firsts: { readonly producerId: ProducerId; readonly first: Offset }[] = [];
    const steps = log.producerState.readSnapshotSteps(
      baseOffset,
      ({ producerId, currentTxnFirstOffset: first }) => {
        if (first !== undefined && first >= cleanEnd && first >= log.logStartOffset)
          firsts.push({ producerId, first });
      },
    );
    let snapshot: Buffer | undefined;
    try {
      snapshot = await runInTurns(steps);
    } catch {
      // The next whole pass needs no snapshot.
    }
    if (snapshot === undefined) return segment === log.segments.first;
    for (const { producerId, first } of firsts.sort((a, b) => (a.first < b.first ? -1 : 1)))
      open.set(producerId, first);
    return true;
  }

  /** Takes the steps of the next batches. Rejects with a `DiskError`. */
  async take(steps: readonly TransactionStep[]): Promise<void> {
    const aborts: Abort[] = [];
    const { open, lastMarkers, log } = this;
    for (const step of steps) {
      if (step.kind === 'gap') {
        this.hasGaps = true;
        open.clear();
        continue;
      }
      const { kind, producerId, offset, lastOffset } = step;
      const highestFirst = open.get(producerId);
      if (kind === 'data') {
        if (highestFirst === undefined && lastOffset >= log.logStartOffset) open.set(producerId, offset);
        continue;
      }
      open.delete(producerId);
      const lowestFirst = add64(lastMarkers.get(producerId) ?? -1, 1);
      const highestStable = open.values().next().value ?? add64(offset, 1);
      if (lastMarkers.size >= MARKERS_MAX) lastMarkers.clear();
      lastMarkers.set(producerId, offset);
      if (kind === 'abort') aborts.push({ producerId, lastOffset, lowestFirst, highestFirst, highestStable });
    }
    if (aborts.length > 0) await this.comparison?.take(aborts, this.hasGaps);
  }

  /** Puts the index of `segment` right, whose batches below `end` were taken. Rejects with a `DiskError`. */
  async finish(segment: LogSegment, end: Offset, isOutdated: () => boolean): Promise<void> {
    const { comparison, log } = this;
    const isOver = (): boolean => isOutdated() || log.damage.all.length > 0;
    if (comparison === undefined || isOver()) return;
    // The marker of such an entry may lie in a gap, or may have been appended since.
    const mayBeRight = (marker: Offset): boolean =>
      marker < log.segments.endOf(segment, log.stagedEndOffset) && (this.hasGaps || marker >= end);
    await comparison.finish(end, mayBeRight, corrected => {
      if (isOver()) return;
      const isLeftWrong = corrected !== undefined && log.environment.damage?.mayRepair() === false;
      if (isLeftWrong) this.leave(segment);
      else if (corrected !== undefined) this.replace(segment, corrected);
      segment.indexes.needsAudit = isLeftWrong;
      this.previous = { segment, end, life: log.life };
    });
  }

  private leave(segment: LogSegment): void {
    this.hasLeftWrongIndex = true;
    if (reported.has(segment)) return;
    reported.add(segment);
    const message =
      'a transaction index is wrong: read_committed consumers may get wrong records, and the log is not compacted. ' +
      'Set healing.repair.enable=true to have it rebuilt';
    this.report('damage', segment, message);
  }

  private replace(segment: LogSegment, corrected: TransactionIndex): void {
    // On a full disk, readers have the right entries from memory.
    unlessFull(() => segment.indexes.transactions.replace(corrected));
    const message =
      'a transaction index was wrong and is rebuilt: read_committed consumers may have got wrong records before';
    this.report('repair', segment, message);
  }

  private report(act: HealingAct, { indexes }: LogSegment, message: string): void {
    const { environment, topicPartition } = this.log;
    reportHealing(environment, act, message, { ...topicPartition, path: indexes.transactions.file.path });
  }
}
