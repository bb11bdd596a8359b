import type { Offset, ProducerId } from '../../../common/base/int64.ts';
import type { Disk, DiskError } from '../../../common/runtime/runtime.ts';
import { readUpToAsync } from '../segment/disk-bytes.ts';
import { CorruptIndexError } from '../segment/index-file.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { type ReadSteps, runInTurns } from '../segment/read-steps.ts';
import { ABORTED_TXN_BYTES, type AbortedTxn, type TransactionIndex } from '../segment/transaction-index.ts';

/** An abort marker, with the bounds that the batches set for its entry. */
export interface Abort {
  readonly producerId: ProducerId;
  readonly lastOffset: Offset;
  /** The offset after the producer's marker before. */
  readonly lowestFirst: Offset;
  /** The first batch of the transaction; `undefined` if none was seen, and the marker needs no entry. */
  readonly highestFirst: Offset | undefined;
  readonly highestStable: Offset;
}

/**
 * Walks through the transaction index of one segment beside its abort markers. Only a wrong index is collected in
 * memory. If another part changes the index meanwhile, there is no verdict. Methods reject with a `DiskError`.
 */
export class IndexComparison {
  private readonly disk: Disk;
  private readonly segment: LogSegment;
  private readonly index: TransactionIndex;
  /** The version of the index when the walk began. */
  private version: number | undefined;
  /** The next stored entry. */
  private slot = 0;
  /** The right entries so far, from the first difference on. */
  private corrected: TransactionIndex | undefined;

  constructor(disk: Disk, segment: LogSegment) {
    this.disk = disk;
    this.segment = segment;
    this.index = segment.indexes.transactions;
  }

  /** `hasGaps`: an entry without a marker may be right. */
  take(aborts: readonly Abort[], hasGaps: boolean): Promise<void> {
    return this.run(this.compare(aborts, hasGaps));
  }

  /**
   * Walks through the entries behind the last marker, of those below `end` that were taken. `onVerdict` gets the right
   * entries if the index is wrong, in a step in which they are complete.
   */
  finish(
    end: Offset,
    mayBeRight: (marker: Offset) => boolean,
    onVerdict: (corrected: TransactionIndex | undefined) => void,
  ): Promise<void> {
    return this.run(this.finishSteps(end, mayBeRight, onVerdict));
  }

  private *finishSteps(
    ...[end, mayBeRight, onVerdict]: Parameters<IndexComparison['finish']>
  ): ReadSteps<void> {
    const { index } = this;
    yield* this.passBelow(Number.POSITIVE_INFINITY, mayBeRight);
    if (index.version === this.version && !(index.isLost && index.lostUpTo >= end)) onVerdict(this.corrected);
  }

  private async run(steps: ReadSteps<void>): Promise<void> {
    const { index } = this;
    if (this.version === undefined) await this.checkFile();
    if (index.version === this.version) await runInTurns(index.use(() => steps));
  }

  /** Reads every page from the file, so that a corrupt one is known before the walk. */
  private async checkFile(): Promise<void> {
    const { index } = this;
    index.forgetPages();
    await runInTurns(
      index.use(() => readAll(index)),
      0,
    );
    this.version = index.version;
    if (index.isLost || (await this.hasOtherTail()))
      this.corrected = this.segment.indexes.scratch().transactions;
  }

  /** Whether the file has changed since the entries in memory were read or written. */
  private async hasOtherTail(): Promise<boolean> {
    const { index } = this;
    if (!index.isStored) return false;
    const { entries } = index;
    const tail = index.tailFrom();
    const content = Buffer.alloc(tail.length + 1);
    const position = entries * ABORTED_TXN_BYTES - tail.length;
    let length = -1;
    try {
      const file = await this.disk.open(index.file.path, 'read');
      length = await readUpToAsync(file, content, content.length, position).finally(() => file.closeSync());
    } catch (error) {
      if (!['ENOENT', 'EIO'].includes((error as DiskError).code ?? '')) throw error;
    }
    const isSame = length === tail.length && tail.equals(content.subarray(0, length));
    return !isSame && index.entries === entries;
  }

  private *compare(aborts: readonly Abort[], hasGaps: boolean): ReadSteps<void> {
    for (const abort of aborts) {
      const next = yield* this.passBelow(abort.lastOffset, () => hasGaps);
      const stored = next?.lastOffset === abort.lastOffset ? next : undefined;
      yield* this.put(stored, entryFor(abort, stored));
    }
  }

  /** Passes over the entries below `offset`, whose markers were not seen. Returns the next entry. */
  private *passBelow(
    offset: Offset,
    mayBeRight: (marker: Offset) => boolean,
  ): ReadSteps<AbortedTxn | undefined> {
    while (this.slot < this.index.entries) {
      const stored = yield* this.index.entry(this.slot);
      if (stored.lastOffset >= offset) return stored;
      const isKept = stored.lastOffset >= this.segment.baseOffset && mayBeRight(stored.lastOffset);
      yield* this.put(stored, isKept ? stored : undefined);
    }
    return undefined;
  }

  private *put(stored: AbortedTxn | undefined, right: AbortedTxn | undefined): ReadSteps<void> {
    const isSame =
      stored?.producerId === right?.producerId &&
      stored?.firstOffset === right?.firstOffset &&
      stored?.lastStableOffset === right?.lastStableOffset;
    if (!isSame && this.corrected === undefined) {
      const corrected = this.segment.indexes.scratch().transactions;
      yield* this.index.visit(0, this.slot, txn => corrected.append(txn));
      this.corrected = corrected;
    }
    if (right !== undefined) this.corrected?.append(right);
    if (stored !== undefined) this.slot++;
  }
}

/** A bad block makes the index corrupt. The disk has just delivered the segment, so it has not failed. */
function* readAll(index: TransactionIndex): ReadSteps<void> {
  try {
    yield* index.visit(0, index.entries, () => {});
  } catch (error) {
    throw (error as DiskError).code === 'EIO'
      ? new CorruptIndexError(index.file.path, 'it cannot be read')
      : error;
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
