import { diff64, type Offset, type ProducerId, sub64, type Timestamp } from '../../../common/base/int64.ts';
import { decrementSequence, NO_PRODUCER_EPOCH, NO_SEQUENCE } from '../../../common/record/record.ts';

/** The number of batches to remember for each producer: the most requests that a producer may have in flight. */
const BATCHES_TO_RETAIN = 5;
/** The most batches of former leaders to remember besides, and for how long: the default `delivery.timeout.ms`. */
const INHERITED_MAX = 3 * BATCHES_TO_RETAIN;
const INHERITED_MS = 120_000;
/** The heap of an entry with one batch and its slot in a map, and of each further batch, as measured with V8. */
const ENTRY_BYTES = 252;
const BATCH_BYTES = 124;

/** The sequence and offset of one batch of a producer. */
export interface BatchMetadata {
  readonly lastSequence: number;
  readonly lastOffset: Offset;
  /** `lastOffset` minus the first offset. */
  readonly offsetDelta: number;
  readonly timestamp: Timestamp;
}

const NO_BATCHES: readonly BatchMetadata[] = [];
/** Stands for the leader epoch of batches that were stored without one. Any further batch may be of a new leader. */
const FORMER_LEADER = -2;

export function firstOffsetOf(batch: BatchMetadata): Offset {
  return sub64(batch.lastOffset, batch.offsetDelta);
}

/** Whether the batches from `first` to `last` are too old for a retry, or their sequences could soon be used again. */
function isLongBefore(first: BatchMetadata, last: BatchMetadata, now: BatchMetadata): boolean {
  return (
    diff64(now.timestamp, last.timestamp) > INHERITED_MS || diff64(now.lastOffset, first.lastOffset) > 2 ** 30
  );
}

function hasSequences(batch: BatchMetadata, first: number, last: number): boolean {
  return batch.lastSequence === last && decrementSequence(last, batch.offsetDelta) === first;
}

/**
 * The state of one producer in a log: its epoch, its last batches, and the start of its open transaction. An append
 * changes a copy, so that the undo journal and a snapshot in progress can keep the entry before it.
 */
export class ProducerStateEntry {
  readonly producerId: ProducerId;
  producerEpoch: number;
  /** The coordinator epoch of the last marker; -1 if there was none. */
  coordinatorEpoch: number;
  lastTimestamp: Timestamp;
  /** The first offset of the open transaction; `undefined` if there is none. */
  currentTxnFirstOffset: Offset | undefined;
  lastBatch: BatchMetadata | undefined;
  /** The batches before {@link lastBatch}, oldest first. Copies of the entry share the array, so it never changes. */
  private earlier = NO_BATCHES;
  /**
   * The last batches of former leaders, oldest first. Java's limit of five requests holds for each connection, so it
   * may send many batches to a new leader before it retries these.
   */
  private inherited = NO_BATCHES;
  /** The leader epoch of {@link lastBatch}; -1 if it is not known. */
  private leaderEpoch = -1;

  constructor(
    producerId: ProducerId,
    producerEpoch = NO_PRODUCER_EPOCH,
    coordinatorEpoch = -1,
    lastTimestamp: Timestamp = -1,
    currentTxnFirstOffset?: Offset,
  ) {
    this.producerId = producerId;
    this.producerEpoch = producerEpoch;
    this.coordinatorEpoch = coordinatorEpoch;
    this.lastTimestamp = lastTimestamp;
    this.currentTxnFirstOffset = currentTxnFirstOffset;
  }

  /** The last batches, oldest first. */
  get batches(): readonly BatchMetadata[] {
    return this.lastBatch === undefined ? NO_BATCHES : [...this.earlier, this.lastBatch];
  }

  /** All remembered batches before {@link lastBatch}, also those of former leaders, oldest first. */
  get olderBatches(): readonly BatchMetadata[] {
    const { inherited, earlier, lastBatch } = this;
    if (inherited.length === 0) return earlier;
    const { lastOffset } = earlier[0] ?? lastBatch!;
    return [...inherited.filter(each => each.lastOffset < lastOffset), ...earlier];
  }

  /** Only for a new entry with one batch. */
  set olderBatches(batches: readonly BatchMetadata[]) {
    this.earlier = batches.slice(1 - BATCHES_TO_RETAIN);
    if (batches.length >= BATCHES_TO_RETAIN) this.inherited = batches.slice(0, 1 - BATCHES_TO_RETAIN);
    this.leaderEpoch = FORMER_LEADER;
  }

  get isEmpty(): boolean {
    return this.lastBatch === undefined;
  }

  get hasEarlierBatches(): boolean {
    return this.earlier.length > 0;
  }

  get lastSequence(): number {
    return this.lastBatch?.lastSequence ?? NO_SEQUENCE;
  }

  get heapBytes(): number {
    return ENTRY_BYTES + (this.earlier.length + this.inherited.length) * BATCH_BYTES;
  }

  /** Whether a further batch only replaces an earlier one. */
  get isGrown(): boolean {
    return this.earlier.length >= BATCHES_TO_RETAIN - 1;
  }

  copy(): ProducerStateEntry {
    const copy = new ProducerStateEntry(
      this.producerId,
      this.producerEpoch,
      this.coordinatorEpoch,
      this.lastTimestamp,
      this.currentTxnFirstOffset,
    );
    copy.lastBatch = this.lastBatch;
    copy.earlier = this.earlier;
    copy.inherited = this.inherited;
    copy.leaderEpoch = this.leaderEpoch;
    return copy;
  }

  addBatch(producerEpoch: number, batch: BatchMetadata, leaderEpoch = -1): void {
    if (producerEpoch !== this.producerEpoch) this.beginEpoch(producerEpoch);
    const { earlier, lastBatch, inherited } = this;
    if (leaderEpoch !== this.leaderEpoch && this.leaderEpoch !== -1 && lastBatch !== undefined)
      this.inherited = [...new Set([...inherited, ...this.batches])].slice(-INHERITED_MAX);
    else if (inherited.length > 0 && isLongBefore(inherited[0]!, inherited.at(-1)!, batch))
      this.inherited = NO_BATCHES;
    this.leaderEpoch = leaderEpoch;
    if (lastBatch !== undefined) {
      // An array that grows by `push` would reserve room for 17 items.
      const kept = Math.min(earlier.length, BATCHES_TO_RETAIN - 2);
      const next = new Array<BatchMetadata>(kept + 1);
      for (let slot = 0; slot < kept; slot++) next[slot] = earlier[earlier.length - kept + slot]!;
      next[kept] = lastBatch;
      this.earlier = next;
    }
    this.lastBatch = batch;
    this.lastTimestamp = batch.timestamp;
  }

  private beginEpoch(producerEpoch: number): void {
    this.lastBatch = undefined;
    this.earlier = NO_BATCHES;
    this.inherited = NO_BATCHES;
    this.producerEpoch = producerEpoch;
  }

  /** An entry with the last batches below `offset`, and without a transaction; `undefined` if there are none. */
  below(offset: Offset): ProducerStateEntry | undefined {
    const entry = new ProducerStateEntry(this.producerId, this.producerEpoch, this.coordinatorEpoch);
    for (const batch of this.batches)
      if (batch.lastOffset < offset) entry.addBatch(this.producerEpoch, batch);
    return entry.isEmpty ? undefined : entry;
  }

  /**
   * Restores older batches below `endOffset` from `before`, the entry that this one replaces. A snapshot of Apache Kafka
   * or from the tier has only the last batch, and without the others a retry of one would look like a sequence gap.
   */
  recall(before: ProducerStateEntry, endOffset: Offset): void {
    const first = this.earlier[0] ?? this.lastBatch;
    if (first === undefined || before.producerEpoch !== this.producerEpoch) return;
    const older = before.batches.filter(
      ({ lastOffset }) => lastOffset < endOffset && lastOffset < first.lastOffset,
    );
    if (older.length > 0) this.earlier = [...older, ...this.earlier].slice(1 - BATCHES_TO_RETAIN);
  }

  /** Ends the open transaction with a marker. In a new producer epoch the sequences start again. */
  endTransaction(producerEpoch: number, coordinatorEpoch: number, timestamp: Timestamp): void {
    if (producerEpoch !== this.producerEpoch) this.beginEpoch(producerEpoch);
    this.coordinatorEpoch = coordinatorEpoch;
    this.lastTimestamp = timestamp;
    this.currentTxnFirstOffset = undefined;
  }

  /** Returns the remembered batch with the same epoch and sequences, if any. */
  findDuplicate(
    producerEpoch: number,
    firstSequence: number,
    lastSequence: number,
  ): BatchMetadata | undefined {
    if (producerEpoch !== this.producerEpoch) return undefined;
    if (firstSequence === this.lastSequence + 1) return undefined;
    return [...this.inherited, ...this.batches].findLast(each =>
      hasSequences(each, firstSequence, lastSequence),
    );
  }
}
