import { diff64, type Offset, type ProducerId, sub64, type Timestamp } from '../../../common/base/int64.ts';
import { decrementSequence, NO_PRODUCER_EPOCH, NO_SEQUENCE } from '../../../common/record/record.ts';

/** The number of batches to remember for each producer: the most requests that a producer may have in flight. */
const BATCHES_TO_RETAIN = 5;

/** The sequence and offset of one batch of a producer. */
export interface BatchMetadata {
  readonly lastSequence: number;
  readonly lastOffset: Offset;
  /** `lastOffset` minus the first offset. */
  readonly offsetDelta: number;
  readonly timestamp: Timestamp;
}

/** The last batches of an earlier producer epoch, oldest first. */
interface EarlierEpoch {
  readonly producerEpoch: number;
  readonly batches: readonly BatchMetadata[];
}

export function firstOffsetOf(batch: BatchMetadata): Offset {
  return sub64(batch.lastOffset, batch.offsetDelta);
}

function firstSequenceOf(batch: BatchMetadata): number {
  return decrementSequence(batch.lastSequence, batch.offsetDelta);
}

/** The state of one producer in a log: its epoch, its last batches, and the start of its open transaction. */
export class ProducerStateEntry {
  readonly producerId: ProducerId;
  producerEpoch: number;
  /** The coordinator epoch of the last marker; -1 if there was none. */
  coordinatorEpoch: number;
  lastTimestamp: Timestamp;
  /** The first offset of the open transaction; `undefined` if there is none. */
  currentTxnFirstOffset: Offset | undefined;
  /** The offset of the producer's first batch or marker; `undefined` if the entry comes from a snapshot. */
  knownSince: Offset | undefined;
  /** The last batches, oldest first. */
  private retained: BatchMetadata[] = [];
  /** The batches before {@link retained}, up to the same number. They are needed if the later ones are undone. */
  private pushedOut: BatchMetadata[] = [];
  /**
   * The batches of the last earlier epoch with batches. They are needed if the start of the current epoch is undone.
   */
  private ofEarlierEpoch: EarlierEpoch | undefined;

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

  get batches(): readonly BatchMetadata[] {
    return this.retained;
  }

  get isEmpty(): boolean {
    return this.retained.length === 0;
  }

  get lastBatch(): BatchMetadata | undefined {
    return this.retained[this.retained.length - 1];
  }

  get lastSequence(): number {
    return this.lastBatch?.lastSequence ?? NO_SEQUENCE;
  }

  addBatch(producerEpoch: number, batch: BatchMetadata): void {
    if (producerEpoch !== this.producerEpoch) this.beginEpoch(producerEpoch);
    if (this.retained.length >= BATCHES_TO_RETAIN) {
      this.pushedOut.push(this.retained.shift()!);
      if (this.pushedOut.length > BATCHES_TO_RETAIN) this.pushedOut.shift();
    }
    this.retained.push(batch);
    this.lastTimestamp = batch.timestamp;
  }

  private beginEpoch(producerEpoch: number): void {
    if (!this.isEmpty)
      this.ofEarlierEpoch = { producerEpoch: this.producerEpoch, batches: this.remembered() };
    this.retained = [];
    this.pushedOut = [];
    this.producerEpoch = producerEpoch;
  }

  /**
   * Restores older batches from `before`, the entry before a truncation to `endOffset`. A snapshot has only the last
   * batch, and without the others a retry of one would look like a sequence gap.
   */
  recall(before: ProducerStateEntry, endOffset: Offset): void {
    const [first] = this.retained;
    if (first === undefined) return;
    const older = before
      .rememberedOf(this.producerEpoch)
      .filter(({ lastOffset }) => lastOffset < endOffset && lastOffset < first.lastOffset);
    this.retained = [...older, ...this.retained].slice(-BATCHES_TO_RETAIN);
  }

  /** Whether {@link undo} can restore the state before `offset`. There are no markers at or above `markersEnd`. */
  canUndo(offset: Offset, markersEnd: Offset): boolean {
    const { lastBatch } = this;
    if (lastBatch === undefined || lastBatch.lastOffset < offset) return true;
    const before = this.remembered().findLast(({ lastOffset }) => lastOffset < offset);
    // If a marker came between that batch and `offset`, the time of the last event is the marker's, which is not
    // remembered.
    return before !== undefined && (this.coordinatorEpoch < 0 || before.lastOffset >= markersEnd);
  }

  /** Removes the batches at and above `offset`. */
  undo(offset: Offset): void {
    const { currentTxnFirstOffset, lastBatch } = this;
    if (lastBatch === undefined || lastBatch.lastOffset < offset) return;
    const before = this.remembered().filter(({ lastOffset }) => lastOffset < offset);
    this.retained = before.slice(-BATCHES_TO_RETAIN);
    this.pushedOut = before.slice(0, -BATCHES_TO_RETAIN);
    this.lastTimestamp = this.lastBatch!.timestamp;
    if (currentTxnFirstOffset !== undefined && currentTxnFirstOffset >= offset)
      this.currentTxnFirstOffset = undefined;
  }

  private rememberedOf(producerEpoch: number): readonly BatchMetadata[] {
    if (producerEpoch === this.producerEpoch) return this.remembered();
    const { ofEarlierEpoch } = this;
    return ofEarlierEpoch?.producerEpoch === producerEpoch ? ofEarlierEpoch.batches : [];
  }

  private remembered(): readonly BatchMetadata[] {
    return [...this.pushedOut, ...this.retained];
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
    for (const batch of this.retained) {
      if (batch.lastSequence === lastSequence && firstSequenceOf(batch) === firstSequence) return batch;
    }
    return undefined;
  }
}

/** Creates the metadata of a batch from its last sequence, first offset and last offset. */
export function batchMetadata(
  lastSequence: number,
  firstOffset: Offset,
  lastOffset: Offset,
  timestamp: Timestamp,
): BatchMetadata {
  return { lastSequence, lastOffset, offsetDelta: diff64(lastOffset, firstOffset), timestamp };
}
