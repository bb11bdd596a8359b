import { type HealingAct, logHealing } from '../../../common/base/healing.ts';
import { add64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import type { LogEnvironment } from '../log-environment.ts';
import { ProducerSnapshotFile } from '../producers/producer-snapshot-file.ts';
import { DiskBytes } from '../segment/disk-bytes.ts';
import type { IndexFile } from '../segment/index-file.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { runInTurns } from '../segment/read-steps.ts';
import type { AbortedTxn } from '../segment/transaction-index.ts';
import type { DamagedLog } from './damaged-log.ts';
import type { TransactionStep } from './transaction-steps.ts';

/** The segments whose wrong index was logged, and left as it is. */
const reported = new WeakSet<LogSegment>();

/** An abort marker, with the bounds that the batches set for its entry. */
interface Abort {
  readonly producerId: ProducerId;
  readonly lastOffset: Offset;
  /** The offset after the producer's marker before. */
  readonly lowestFirst: Offset;
  /** The first batch of the transaction; `undefined` if none was seen, and the marker needs no entry. */
  readonly highestFirst: Offset | undefined;
  readonly highestStable: Offset;
}

/**
 * Compares the transaction indexes of a log with its batches, as a check reads one segment after the other.
 *
 * Retention and compaction remove batches that a sound entry still names. So an entry is changed only if it gives a
 * wrong answer for batches that were seen. A gap may hide a marker, so open transactions are forgotten there: no entry
 * ever grows over records that may be committed. A log with damage is not judged.
 */
export class TransactionAudit {
  /** A wrong index was left as it is, because repairs are switched off. */
  hasLeftWrongIndex = false;
  private readonly environment: LogEnvironment;
  private readonly log: DamagedLog;
  /** The first offsets of the open transactions, oldest first. */
  private readonly open = new Map<ProducerId, Offset>();
  private readonly lastMarkers = new Map<ProducerId, Offset>();
  /** The segment at whose end the two maps stand, with the offset after its batches. */
  private previous: { readonly segment: LogSegment; readonly end: Offset; readonly life: number } | undefined;
  /** Those of the current segment; `undefined` if it cannot be judged. */
  private aborts: Abort[] | undefined;
  private hasGaps = false;

  constructor(environment: LogEnvironment, log: DamagedLog) {
    this.environment = environment;
    this.log = log;
  }

  begin(segment: LogSegment): void {
    const { previous, log } = this;
    const follows =
      previous?.end === segment.baseOffset && previous.life === log.life && !previous.segment.deleted;
    this.previous = undefined;
    this.hasGaps = false;
    this.aborts = follows || this.startAt(segment) ? [] : undefined;
  }

  /** Returns `false` if the transactions that are open at the start of `segment` are not known. */
  private startAt(segment: LogSegment): boolean {
    const { log, open } = this;
    const { baseOffset } = segment;
    open.clear();
    this.lastMarkers.clear();
    // No aborted record is left in the compacted part.
    const cleanEnd = log.cleanerCheckpoint ?? 0;
    if (baseOffset <= cleanEnd || baseOffset <= log.logStartOffset) return true;
    let snapshot: Buffer | undefined;
    try {
      snapshot = log.producerState.readSnapshot(baseOffset);
    } catch {
      // The next whole pass needs no snapshot.
    }
    if (snapshot === undefined) return segment === log.segments.first;
    const firsts = ProducerSnapshotFile.parse(snapshot).flatMap(
      ({ producerId, currentTxnFirstOffset: first }) =>
        first !== undefined && first >= cleanEnd && first >= log.logStartOffset
          ? [{ producerId, first }]
          : [],
    );
    for (const { producerId, first } of firsts.sort((a, b) => (a.first < b.first ? -1 : 1)))
      open.set(producerId, first);
    return true;
  }

  take(steps: readonly TransactionStep[]): void {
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
      lastMarkers.set(producerId, offset);
      if (kind === 'abort')
        this.aborts?.push({ producerId, lastOffset, lowestFirst, highestFirst, highestStable });
    }
  }

  /** Puts the index of `segment` right, whose batches below `end` were taken. Rejects with a `DiskError`. */
  async finish(segment: LogSegment, end: Offset, isOutdated: () => boolean): Promise<void> {
    const { aborts, log } = this;
    const { indexes } = segment;
    const { index } = indexes.transactions;
    const isOver = (): boolean => isOutdated() || log.damage.all.length > 0;
    if (aborts === undefined || isOver()) return;
    const { life } = log;
    let isLeftWrong = false;
    if (index.file.exists || !indexes.transactions.isEmpty || indexes.transactionsLost || aborts.length > 0) {
      await runInTurns(indexes.prepareSteps(), 0);
      const isFileDamaged = !isOver() && (await this.differsOnDisk(index));
      if (isOver()) return;
      indexes.prepareNow();
      const txns = this.rightEntries(segment, aborts, end);
      const isWrong = isFileDamaged || !indexes.hasAbortedTxns(txns);
      isLeftWrong = isWrong && this.environment.damage?.mayRepair() === false;
      if (isLeftWrong) this.leave(segment);
      else if (isWrong) this.replace(segment, txns);
    }
    indexes.needsAudit = isLeftWrong;
    this.previous = { segment, end, life };
  }

  private rightEntries(segment: LogSegment, aborts: readonly Abort[], end: Offset): AbortedTxn[] {
    const { log } = this;
    const { transactions } = segment.indexes;
    const stored = new Map<Offset, AbortedTxn>();
    for (let slot = 0; slot < transactions.entries; slot++) {
      const txn = transactions.entry(slot);
      stored.set(txn.lastOffset, txn);
    }
    const right: AbortedTxn[] = [];
    for (const abort of aborts) {
      const txn = entryFor(abort, stored.get(abort.lastOffset));
      stored.delete(abort.lastOffset);
      if (txn !== undefined) right.push(txn);
    }
    // The marker of such an entry may lie in a gap, or may have been appended since.
    const segmentEnd = log.segments.endOf(segment, log.stagedEndOffset);
    for (const [offset, txn] of stored)
      if (offset >= segment.baseOffset && offset < segmentEnd && (this.hasGaps || offset >= end))
        right.push(txn);
    return right.sort((a, b) => (a.lastOffset < b.lastOffset ? -1 : 1));
  }

  /** Whether the file has changed since its entries were read or written. */
  private async differsOnDisk(index: IndexFile): Promise<boolean> {
    const inMemory = (): Buffer => index.buffer.subarray(0, index.entries * index.entrySize);
    if (!index.isStored) return false;
    const before = Buffer.from(inMemory());
    const content = Buffer.alloc(before.length + 1);
    let length = -1;
    try {
      const file = await this.environment.disk.open(index.file.path, 'read');
      length = await DiskBytes.readUpToAsync(file, content, content.length, 0).finally(() =>
        file.closeSync(),
      );
    } catch (error) {
      if (!['ENOENT', 'EIO'].includes((error as DiskError).code ?? '')) throw error;
    }
    const isSame = length === before.length && before.equals(content.subarray(0, length));
    return !isSame && index.isStored && before.equals(inMemory());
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

  private replace(segment: LogSegment, txns: readonly AbortedTxn[]): void {
    try {
      segment.indexes.replaceAbortedTxns(txns, true);
    } catch (error) {
      // Readers have the right entries from memory.
      if (!isNoRoom(error)) throw error;
    }
    const message =
      'a transaction index was wrong and is rebuilt: read_committed consumers may have got wrong records before';
    this.report('repair', segment, message);
  }

  private report(act: HealingAct, { indexes }: LogSegment, message: string): void {
    const { topic, partition } = this.log.topicPartition;
    const evidence = { topic, partition, path: indexes.transactions.index.file.path };
    logHealing(this.environment.logger, act, { type: 'topic', name: topic }, message, evidence);
  }
}

/** The entry for `abort`, with those fields of the stored one that are within the bounds. */
function entryFor(abort: Abort, stored: AbortedTxn | undefined): AbortedTxn | undefined {
  const { producerId, lastOffset, lowestFirst, highestFirst, highestStable } = abort;
  const own = stored?.producerId === producerId ? stored : undefined;
  if (own === undefined && highestFirst === undefined) return undefined;
  const { firstOffset = -1, lastStableOffset = highestStable } = own ?? {};
  const isFirstRight = firstOffset >= lowestFirst && firstOffset <= (highestFirst ?? lastOffset);
  return {
    producerId,
    firstOffset: isFirstRight ? firstOffset : (highestFirst ?? lowestFirst),
    lastOffset,
    lastStableOffset: lastStableOffset <= highestStable ? lastStableOffset : highestStable,
  };
}
