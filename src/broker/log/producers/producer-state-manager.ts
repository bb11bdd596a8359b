import { diff64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { ControlRecordType } from '../../../common/record/control-records.ts';
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE } from '../../../common/record/record.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import type { AppendOrigin } from '../append-origin.ts';
import { offsetPrefix, PRODUCER_SNAPSHOT_SUFFIX } from '../log-file-names.ts';
import { CorruptSnapshotError, ProducerSnapshotFile } from './producer-snapshot-file.ts';
import { type BatchMetadata, batchMetadata, ProducerStateEntry } from './producer-state-entry.ts';
import { type VerificationGuard, VerificationStateEntry } from './verification-guard.ts';

/** A transaction that a marker has ended. */
export interface CompletedTxn {
  readonly producerId: ProducerId;
  readonly firstOffset: Offset;
  /** The offset of the marker. */
  readonly lastOffset: Offset;
  readonly isAborted: boolean;
}

interface TxnMetadata {
  readonly producerId: ProducerId;
  readonly firstOffset: Offset;
  lastOffset: Offset | undefined;
}

const PRODUCER_EPOCH_MAX = 0x7fff;

/**
 * The state of all producers of one log, derived from its batches: epochs and sequences, to detect duplicates and gaps,
 * and open transactions, for the last stable offset. Snapshots of the state keep replays at start short (S7).
 */
export class ProducerStateManager {
  private readonly directory: string;
  private readonly disk: Disk;
  private readonly logger: Logger;
  private readonly expirationMs: () => number;
  private readonly producers = new Map<ProducerId, ProducerStateEntry>();
  /** The producers that wait for the verification of a new transaction, which has no records in the log yet. */
  private readonly verifications = new Map<ProducerId, VerificationStateEntry>();
  /** The open transactions by first offset, oldest first. */
  private readonly ongoing = new Map<Offset, TxnMetadata>();
  /** Transactions whose marker is not below the high watermark yet. */
  private readonly unreplicated = new Map<Offset, TxnMetadata>();
  /** The offsets of the snapshot files, ascending. */
  private snapshots: Offset[] = [];
  private endOffset: Offset = 0;
  /** The state up to here comes from a snapshot or includes a marker, so that it cannot be undone in memory. */
  private undoableFrom: Offset = 0;
  private lastSnapshot: Offset = 0;

  constructor(
    disk: Disk,
    logger: Logger,
    directory: string,
    snapshots: readonly Offset[],
    expirationMs: () => number,
  ) {
    this.disk = disk;
    this.logger = logger;
    this.directory = directory;
    this.snapshots = [...snapshots].sort((a, b) => (a < b ? -1 : 1));
    this.expirationMs = expirationMs;
  }

  /** The state includes all batches below this offset. */
  get mapEndOffset(): Offset {
    return this.endOffset;
  }

  get activeProducers(): ReadonlyMap<ProducerId, ProducerStateEntry> {
    return this.producers;
  }

  get snapshotOffsets(): readonly Offset[] {
    return this.snapshots;
  }

  get isEmpty(): boolean {
    return this.producers.size === 0 && this.unreplicated.size === 0;
  }

  /** The first offset of the oldest transaction that is open, or whose marker is not replicated yet. */
  get firstUnstableOffset(): Offset | undefined {
    let first: Offset | undefined;
    for (const txn of this.ongoing.values()) {
      first = txn.firstOffset;
      break;
    }
    for (const txn of this.unreplicated.values()) {
      if (first === undefined || txn.firstOffset < first) first = txn.firstOffset;
    }
    return first;
  }

  get firstUndecidedOffset(): Offset | undefined {
    for (const txn of this.ongoing.values()) return txn.firstOffset;
    return undefined;
  }

  hasOngoingTransaction(producerId: ProducerId, producerEpoch: number): boolean {
    const entry = this.producers.get(producerId);
    return (
      entry !== undefined &&
      entry.currentTxnFirstOffset !== undefined &&
      entry.producerEpoch === producerEpoch
    );
  }

  /** Returns the earlier batch that `batch` repeats, if it is among the producer's last five. */
  findDuplicate(batch: RecordBatch): BatchMetadata | undefined {
    const entry = this.producers.get(batch.producerId);
    return entry?.findDuplicate(batch.producerEpoch, batch.baseSequence, batch.lastSequence);
  }

  /**
   * Validates a batch with a producer id before a leader appends it. Throws INVALID_PRODUCER_EPOCH,
   * OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_TXN_STATE or TRANSACTION_COORDINATOR_FENCED. An unknown producer may start at
   * any sequence, since retention may have removed its records. UNKNOWN_PRODUCER_ID is never thrown, as in current
   * versions of Kafka.
   */
  validate(batch: RecordBatch, origin: AppendOrigin, transactionVersion = 0): void {
    if (origin === 'replication') return;
    const entry = this.producers.get(batch.producerId);
    if (batch.isControlBatch) {
      if (entry !== undefined) this.validateMarker(batch, entry, transactionVersion);
      return;
    }
    if (entry !== undefined && batch.producerEpoch < entry.producerEpoch) throw staleEpoch(batch, entry);
    if (origin === 'client' && this.verifications.size > 0) this.validateSequenceOfVerification(batch, entry);
    if (entry === undefined) return;
    if (origin === 'client') validateSequence(batch, entry);
    if (entry.currentTxnFirstOffset !== undefined && !batch.isTransactional) {
      throw new KafkaError(
        Errors.INVALID_TXN_STATE,
        `producer ${batch.producerId} has an open transaction: a batch outside of it may not be written`,
      );
    }
  }

  private validateMarker(batch: RecordBatch, entry: ProducerStateEntry, transactionVersion: number): void {
    const { producerEpoch } = batch;
    if (transactionVersion >= 2) {
      // With version 2 each transaction ends with a new producer epoch, unless none is left. A marker with the current
      // epoch is then a repeated one.
      const isOver = entry.currentTxnFirstOffset === undefined || producerEpoch === PRODUCER_EPOCH_MAX;
      const isRepeated = producerEpoch === entry.producerEpoch && isOver;
      if (producerEpoch <= entry.producerEpoch && !isRepeated) throw staleEpoch(batch, entry);
    } else if (producerEpoch < entry.producerEpoch) {
      throw staleEpoch(batch, entry);
    }
    const marker = readEndTxnMarker(batch);
    if (marker !== undefined && marker.coordinatorEpoch < entry.coordinatorEpoch) {
      throw new KafkaError(
        Errors.TRANSACTION_COORDINATOR_FENCED,
        `coordinator epoch ${marker.coordinatorEpoch} is below ${entry.coordinatorEpoch}`,
      );
    }
  }

  /** Updates the state with a batch of the log. Returns the transaction that it ends, if any. */
  update(batch: RecordBatch): CompletedTxn | undefined {
    const { producerId } = batch;
    if (producerId === NO_PRODUCER_ID) return undefined;
    if (batch.isTransactional) this.endVerification(batch);
    if (batch.isControlBatch) return this.updateWithMarker(batch);
    const { baseOffset, lastOffset, producerEpoch } = batch;
    const entry = this.entryOf(producerId, baseOffset);
    entry.addBatch(
      producerEpoch,
      batchMetadata(batch.lastSequence, baseOffset, lastOffset, batch.maxTimestamp),
    );
    if (batch.isTransactional && entry.currentTxnFirstOffset === undefined) {
      entry.currentTxnFirstOffset = baseOffset;
      this.ongoing.set(baseOffset, { producerId, firstOffset: baseOffset, lastOffset: undefined });
    }
    return undefined;
  }

  private updateWithMarker(batch: RecordBatch): CompletedTxn | undefined {
    const marker = readEndTxnMarker(batch);
    if (marker === undefined) return undefined;
    const entry = this.entryOf(batch.producerId, batch.baseOffset);
    this.undoableFrom = batch.nextOffset;
    const firstOffset = entry.currentTxnFirstOffset;
    entry.endTransaction(batch.producerEpoch, marker.coordinatorEpoch, batch.maxTimestamp);
    if (firstOffset === undefined) return undefined;
    return {
      producerId: batch.producerId,
      firstOffset,
      lastOffset: batch.baseOffset,
      isAborted: marker.isAbort,
    };
  }

  private entryOf(producerId: ProducerId, offset: Offset): ProducerStateEntry {
    let entry = this.producers.get(producerId);
    if (entry === undefined) {
      entry = new ProducerStateEntry(producerId);
      entry.knownSince = offset;
      this.producers.set(producerId, entry);
    }
    return entry;
  }

  // Verification.

  /**
   * Starts the verification of a new transaction before a transactional batch is appended. Returns the guard that the
   * append needs once the coordinator has confirmed the transaction; `undefined` if the producer's transaction is
   * already open here. Throws INVALID_PRODUCER_EPOCH.
   */
  maybeStartVerification(
    producerId: ProducerId,
    sequence: number,
    producerEpoch: number,
    supportsEpochBump: boolean,
    nowMs: number,
  ): VerificationGuard | undefined {
    const known = this.producers.get(producerId);
    if (known !== undefined && producerEpoch < known.producerEpoch) {
      throw staleEpoch({ producerId, producerEpoch }, known);
    }
    if (this.hasOngoingTransaction(producerId, producerEpoch)) return undefined;
    let entry = this.verifications.get(producerId);
    if (entry === undefined) {
      entry = new VerificationStateEntry(producerId, sequence, producerEpoch, supportsEpochBump, nowMs);
      this.verifications.set(producerId, entry);
    } else {
      entry.note(sequence, producerEpoch);
    }
    return entry.guard;
  }

  /**
   * Checks that a transactional batch belongs to a known transaction: one that is open here, or the one that `guard`
   * was created for. Throws INVALID_PRODUCER_EPOCH and INVALID_TXN_STATE.
   */
  checkVerified(batch: RecordBatch, guard: VerificationGuard | undefined): void {
    const { producerId, producerEpoch, isControlBatch } = batch;
    if (isControlBatch || this.hasOngoingTransaction(producerId, producerEpoch)) return;
    const entry = this.producers.get(producerId);
    if (entry !== undefined && producerEpoch < entry.producerEpoch) throw staleEpoch(batch, entry);
    if (guard !== undefined && this.verifications.get(producerId)?.guard === guard) return;
    throw new KafkaError(
      Errors.INVALID_TXN_STATE,
      `producer ${producerId} has no open transaction that this partition belongs to`,
    );
  }

  private validateSequenceOfVerification(batch: RecordBatch, entry: ProducerStateEntry | undefined): void {
    const asked = this.verifications.get(batch.producerId);
    if (asked === undefined) return;
    const { baseSequence } = batch;
    if (asked.supportsEpochBump && baseSequence !== 0 && (entry === undefined || entry.isEmpty)) {
      throw new KafkaError(
        Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
        `sequence ${baseSequence} is the first of producer ${batch.producerId}, which has to begin at 0`,
      );
    }
    // If the log has records of this epoch, their last sequence decides what comes next. A lower sequence that waits
    // for verification is then a late repetition from an earlier transaction, and is ignored.
    const isKnown = entry !== undefined && !entry.isEmpty && entry.producerEpoch === batch.producerEpoch;
    if (!isKnown && baseSequence > asked.lowestSequence) {
      throw new KafkaError(
        Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
        `sequence ${baseSequence} of producer ${batch.producerId} may not come before ${asked.lowestSequence}`,
      );
    }
  }

  /**
   * Ends the verification of a producer when `batch` starts or ends its transaction. With transaction version 2 a
   * marker has the epoch of the next transaction, whose verification may have started already and must go on.
   */
  private endVerification(batch: RecordBatch): void {
    const entry = this.verifications.get(batch.producerId);
    if (entry === undefined) return;
    const isOfNext =
      entry.supportsEpochBump && batch.isControlBatch && batch.producerEpoch === entry.producerEpoch;
    if (!isOfNext) this.verifications.delete(batch.producerId);
  }

  /**
   * Takes the state of `from`, which must not be used afterwards. Both describe the same records, but `from` also knows
   * producers whose records were deleted, and its guards stay valid. Rewrites the latest snapshot, if there is one.
   */
  takeOver(from: ProducerStateManager): void {
    this.clear();
    for (const [producerId, entry] of from.producers) this.producers.set(producerId, entry);
    for (const [offset, txn] of from.ongoing) this.ongoing.set(offset, txn);
    for (const [offset, txn] of from.unreplicated) this.unreplicated.set(offset, txn);
    for (const [producerId, entry] of from.verifications) this.verifications.set(producerId, entry);
    this.undoableFrom = this.endOffset;
    if (this.snapshots.includes(this.endOffset)) this.writeSnapshot();
  }

  /** Adds what `before` knows of the batches below `logStartOffset`, which a replay has not seen. */
  recall(before: ReadonlyMap<ProducerId, ProducerStateEntry>, logStartOffset: Offset): void {
    for (const [producerId, known] of before) {
      const entry = this.producers.get(producerId);
      if (entry !== undefined) entry.recall(known, logStartOffset);
      else if (known.currentTxnFirstOffset === undefined) this.producers.set(producerId, known);
    }
  }

  /** Cancels all verifications, because the log was truncated after they started. */
  clearVerifications(): void {
    this.verifications.clear();
  }

  /** The last stable offset after `completed` is removed from the open transactions. */
  lastStableOffsetAfter(completed: CompletedTxn): Offset {
    for (const txn of this.ongoing.values()) {
      if (txn.producerId !== completed.producerId) return txn.firstOffset;
    }
    return typeof completed.lastOffset === 'number' ? completed.lastOffset + 1 : completed.lastOffset + 1n;
  }

  completeTxn(completed: CompletedTxn): void {
    const txn = this.ongoing.get(completed.firstOffset);
    if (txn === undefined) return;
    this.ongoing.delete(completed.firstOffset);
    txn.lastOffset = completed.lastOffset;
    this.unreplicated.set(txn.firstOffset, txn);
  }

  /** Removes the transactions whose marker is below `highWatermark`, so that it is replicated. */
  onHighWatermarkUpdated(highWatermark: Offset): void {
    if (this.unreplicated.size === 0) return;
    for (const [firstOffset, txn] of this.unreplicated) {
      if (txn.lastOffset !== undefined && txn.lastOffset < highWatermark)
        this.unreplicated.delete(firstOffset);
    }
  }

  updateMapEndOffset(offset: Offset): void {
    this.endOffset = offset;
  }

  removeExpiredProducers(nowMs: number): void {
    for (const [producerId, entry] of this.producers) {
      if (this.isExpired(entry, nowMs)) this.producers.delete(producerId);
    }
    const expirationMs = this.expirationMs();
    for (const [producerId, { timestampMs }] of this.verifications) {
      if (nowMs - timestampMs >= expirationMs) this.verifications.delete(producerId);
    }
  }

  private isExpired(entry: ProducerStateEntry, nowMs: number): boolean {
    return (
      entry.currentTxnFirstOffset === undefined && diff64(nowMs, entry.lastTimestamp) >= this.expirationMs()
    );
  }

  // Snapshots.

  /** Writes a snapshot of the state at {@link mapEndOffset}, unless there is one already. */
  takeSnapshot(): void {
    if (this.endOffset > this.lastSnapshot) this.writeSnapshot();
  }

  private writeSnapshot(): void {
    this.addSnapshot(
      this.endOffset,
      ProducerSnapshotFile.format(this.producers.values(), this.producers.size),
    );
    this.lastSnapshot = this.endOffset;
  }

  /** Writes `content` as the snapshot at `offset`. The state in memory stays as it is. */
  addSnapshot(offset: Offset, content: Buffer): void {
    const file = this.disk.openSync(this.snapshotPath(offset), 'write');
    try {
      // No fsync: an incomplete snapshot has a wrong checksum, and the state can be rebuilt from the log.
      file.writeSync([content], 0);
      // Cut after the write: ext4 flushes a file that was truncated to 0 when it is closed, and the close waits.
      file.truncateSync(content.length);
    } finally {
      file.closeSync();
    }
    if (this.snapshots.includes(offset)) return;
    this.snapshots.splice(this.snapshots.findLastIndex(each => each < offset) + 1, 0, offset);
  }

  /** The content of the snapshot at `offset`; `undefined` if it is missing or damaged. */
  readSnapshot(offset: Offset): Buffer | undefined {
    if (!this.snapshots.includes(offset)) return undefined;
    try {
      const content = this.disk.readFileSync(this.snapshotPath(offset));
      ProducerSnapshotFile.parse(content);
      return content;
    } catch (error) {
      if (isDamagedSnapshot(error)) return undefined;
      throw error;
    }
  }

  /**
   * Restores the state at `logEndOffset`: from memory if all batches above it are remembered, else from the latest
   * snapshot in (`logStartOffset`, `logEndOffset`]. Removes the snapshots outside of that range. The caller must then
   * replay the batches from {@link mapEndOffset} on.
   */
  truncateAndReload(logStartOffset: Offset, logEndOffset: Offset, nowMs: number): void {
    for (const offset of [...this.snapshots]) {
      if (offset > logEndOffset || offset <= logStartOffset) this.removeSnapshot(offset);
    }
    if (logEndOffset === this.endOffset || this.undo(logEndOffset)) {
      this.onLogStartOffsetIncremented(logStartOffset);
      return;
    }
    const ended = [...this.unreplicated.values()];
    this.clear();
    this.loadFromSnapshot(logStartOffset, nowMs);
    // Snapshots do not contain these transactions. Without them the last stable offset would pass their records too
    // early.
    for (const txn of ended) {
      if (txn.lastOffset! < logEndOffset) this.unreplicated.set(txn.firstOffset, txn);
    }
  }

  /**
   * Removes the batches at and above `offset`. Returns `false` if the earlier state of some producer is not remembered.
   */
  private undo(offset: Offset): boolean {
    if (offset > this.endOffset || offset < this.undoableFrom) return false;
    const isNew = ({ knownSince }: ProducerStateEntry): boolean =>
      knownSince !== undefined && knownSince >= offset;
    for (const entry of this.producers.values())
      if (!isNew(entry) && !entry.canUndo(offset, this.undoableFrom)) return false;
    for (const [producerId, entry] of this.producers) {
      if (isNew(entry)) this.producers.delete(producerId);
      else entry.undo(offset);
    }
    for (const firstOffset of this.ongoing.keys())
      if (firstOffset >= offset) this.ongoing.delete(firstOffset);
    this.endOffset = offset;
    return true;
  }

  private loadFromSnapshot(logStartOffset: Offset, nowMs: number): void {
    for (;;) {
      const offset = this.snapshots.at(-1);
      this.endOffset = offset ?? logStartOffset;
      this.undoableFrom = this.endOffset;
      this.lastSnapshot = this.endOffset;
      if (offset === undefined) return;
      try {
        const entries = ProducerSnapshotFile.parse(this.disk.readFileSync(this.snapshotPath(offset)));
        const open: TxnMetadata[] = [];
        for (const entry of entries) {
          if (this.isExpired(entry, nowMs)) continue;
          this.producers.set(entry.producerId, entry);
          const firstOffset = entry.currentTxnFirstOffset;
          if (firstOffset !== undefined)
            open.push({ producerId: entry.producerId, firstOffset, lastOffset: undefined });
        }
        open.sort((a, b) => (a.firstOffset < b.firstOffset ? -1 : 1));
        for (const txn of open) this.ongoing.set(txn.firstOffset, txn);
        return;
      } catch (error) {
        if (!isDamagedSnapshot(error)) throw error;
        this.logger.warn('a producer snapshot is corrupt; using an older one', {
          path: this.snapshotPath(offset),
          reason: error.message,
        });
        this.removeSnapshot(offset);
      }
    }
  }

  /** Clears the state of a log that was emptied and continues at `offset`. */
  truncateFullyAndStartAt(offset: Offset): void {
    this.clear();
    this.clearVerifications();
    for (const snapshot of [...this.snapshots]) this.removeSnapshot(snapshot);
    this.endOffset = offset;
    this.undoableFrom = offset;
    this.lastSnapshot = offset;
  }

  private clear(): void {
    this.producers.clear();
    this.ongoing.clear();
    this.unreplicated.clear();
  }

  onLogStartOffsetIncremented(logStartOffset: Offset): void {
    for (const [firstOffset, txn] of this.unreplicated) {
      if (txn.lastOffset !== undefined && txn.lastOffset < logStartOffset)
        this.unreplicated.delete(firstOffset);
    }
    if (this.endOffset < logStartOffset) this.endOffset = logStartOffset;
    this.lastSnapshot = this.snapshots.at(-1) ?? logStartOffset;
  }

  /**
   * Removes all snapshots except those at the base offset of a segment, and the newest one if it is above all of them.
   */
  removeStraySnapshots(segmentBaseOffsets: ReadonlySet<Offset>, lastBaseOffset: Offset): void {
    const newest = this.snapshots.at(-1);
    for (const offset of [...this.snapshots]) {
      const keep = segmentBaseOffsets.has(offset) || (offset === newest && offset > lastBaseOffset);
      if (!keep) this.removeSnapshot(offset);
    }
  }

  /** Removes the snapshot of a deleted segment. */
  removeSnapshot(offset: Offset): void {
    const slot = this.snapshots.indexOf(offset);
    if (slot < 0) return;
    this.disk.removeFileSync(this.snapshotPath(offset));
    this.snapshots.splice(slot, 1);
  }

  snapshotPath(offset: Offset): string {
    return `${this.directory}/${offsetPrefix(offset)}${PRODUCER_SNAPSHOT_SUFFIX}`;
  }
}

function isDamagedSnapshot(error: unknown): error is Error {
  return error instanceof CorruptSnapshotError || (error as { code?: string }).code === 'ENOENT';
}

function staleEpoch(
  batch: { readonly producerId: ProducerId; readonly producerEpoch: number },
  entry: ProducerStateEntry,
): KafkaError {
  return new KafkaError(
    Errors.INVALID_PRODUCER_EPOCH,
    `epoch ${batch.producerEpoch} of producer ${batch.producerId} is older than ${entry.producerEpoch}`,
  );
}

function validateSequence(batch: RecordBatch, entry: ProducerStateEntry): void {
  const { producerEpoch, baseSequence } = batch;
  if (producerEpoch !== entry.producerEpoch) {
    if (baseSequence === 0 || entry.producerEpoch === NO_PRODUCER_EPOCH) return;
    throw new KafkaError(
      Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
      `sequence ${baseSequence} begins epoch ${producerEpoch} of producer ${batch.producerId}, which has to begin at 0`,
    );
  }
  const last = entry.isEmpty ? NO_SEQUENCE : entry.lastSequence;
  if (baseSequence === last + 1 || (baseSequence === 0 && last === 0x7fff_ffff)) return;
  throw new KafkaError(
    Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
    `sequence ${baseSequence} of producer ${batch.producerId} does not follow ${last}, the last one written`,
  );
}

interface EndTxnMarker {
  readonly isAbort: boolean;
  readonly coordinatorEpoch: number;
}

/**
 * Returns the transaction marker of a control batch; `undefined` for other control records, and if compaction has
 * removed the record.
 */
export function readEndTxnMarker(batch: RecordBatch): EndTxnMarker | undefined {
  if (batch.count <= 0) return undefined;
  for (const { key, value } of batch.records()) {
    if (key === null || key.length < 4 || value === null || value.length < 6) return undefined;
    const type = key.readInt16BE(2);
    if (type !== ControlRecordType.ABORT && type !== ControlRecordType.COMMIT) return undefined;
    return { isAbort: type === ControlRecordType.ABORT, coordinatorEpoch: value.readInt32BE(2) };
  }
  return undefined;
}
