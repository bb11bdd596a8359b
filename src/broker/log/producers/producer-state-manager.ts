import { invariant } from '../../../common/base/assert.ts';
import {
  add64,
  diff64,
  INT64_MAX,
  max64,
  min64,
  type Offset,
  type ProducerId,
} from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { ControlRecordType } from '../../../common/record/control-records.ts';
import { NO_PRODUCER_ID } from '../../../common/record/record.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Clock, Disk } from '../../../common/runtime/runtime.ts';
import type { AppendOrigin } from './append-origin.ts';
import { ProducerSnapshotFile, type SnapshotContent } from './producer-snapshot-file.ts';
import type { ProducerSnapshots } from './producer-snapshots.ts';
import { type BatchMetadata, ProducerStateEntry } from './producer-state-entry.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import type { ProducerBudget } from './producer-budget.ts';
import { ProducerTable } from './producer-table.ts';
import { staleEpoch, validateSequence } from './sequence-checks.ts';
import { UndoJournal } from './undo-journal.ts';
import { type CompletedTxn, UnstableTransactions } from './unstable-transactions.ts';
import { type VerificationGuard, VerificationStateEntry } from './verification-guard.ts';

/** Shared by the producer states of all logs. */
export interface ProducerEnvironment {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly runtime: { readonly clock: Pick<Clock, 'wallMs'> };
  /** Returns the current `producer.id.expiration.ms`. */
  readonly producerIdExpirationMs: () => number;
  /** `undefined` for the metadata log, which has no producers. */
  readonly producerBudget?: ProducerBudget;
}

const PRODUCER_EPOCH_MAX = 0x7fff;

/**
 * The state of all producers of one log, derived from its batches: epochs and sequences, to detect duplicates and gaps,
 * and open transactions, for the last stable offset. Snapshots of the state keep replays at start short (S7).
 */
export class ProducerStateManager {
  readonly snapshots: ProducerSnapshots;
  private readonly segments: LogSegments;
  private readonly environment: ProducerEnvironment;
  /** Set in a scratch state: the state that the log uses. */
  private live: ProducerStateManager | undefined;
  private producers = new ProducerTable();
  /** The producers that wait for the verification of a new transaction, which has no records in the log yet. */
  private readonly verifications = new Map<ProducerId, VerificationStateEntry>();
  private transactions = new UnstableTransactions();
  private journal = new UndoJournal(0);
  private endOffset: Offset = 0;
  /** The end offset at the last check for expired producers. */
  private checkedOffset: Offset = 0;
  private highWatermark: Offset = 0;
  /** The batches come from the log's files. No other code then drops the state that is no longer needed. */
  private isReplaying = false;

  constructor(environment: ProducerEnvironment, snapshots: ProducerSnapshots, segments: LogSegments) {
    this.environment = environment;
    this.snapshots = snapshots;
    this.segments = segments;
    this.producers.chargeTo(environment.producerBudget);
  }

  /** The state includes all batches below this offset. */
  get mapEndOffset(): Offset {
    return this.endOffset;
  }

  get activeProducers(): ReadonlyMap<ProducerId, ProducerStateEntry> {
    return this.producers.entries;
  }

  /** The base offset of the log's first segment. */
  private get firstOffset(): Offset {
    return this.segments.first?.baseOffset ?? 0;
  }

  /** The first offset of the oldest transaction that is open, or whose marker is not replicated yet. */
  get firstUnstableOffset(): Offset | undefined {
    return this.transactions.firstOffset;
  }

  get firstUndecidedOffset(): Offset | undefined {
    return this.transactions.firstOpenOffset();
  }

  hasOngoingTransaction(producerId: ProducerId, producerEpoch: number): boolean {
    const entry = this.producers.get(producerId);
    return entry?.currentTxnFirstOffset !== undefined && entry.producerEpoch === producerEpoch;
  }

  /** Returns the earlier batch that `batch` repeats, if it is still remembered. */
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
    if (this.isReplaying) this.boundReplay();
    if (batch.isControlBatch) return this.updateWithMarker(batch);
    const { baseOffset, lastOffset, lastSequence, producerEpoch, maxTimestamp: timestamp } = batch;
    const entry = this.copyOfEntry(producerId);
    const offsetDelta = diff64(lastOffset, baseOffset);
    entry.addBatch(
      producerEpoch,
      { lastSequence, lastOffset, offsetDelta, timestamp },
      batch.partitionLeaderEpoch,
    );
    this.store(entry, lastOffset);
    if (batch.isTransactional && entry.currentTxnFirstOffset === undefined) {
      entry.currentTxnFirstOffset = baseOffset;
      this.transactions.begin(baseOffset);
    }
    return undefined;
  }

  private updateWithMarker(batch: RecordBatch): CompletedTxn | undefined {
    const marker = readEndTxnMarker(batch);
    const entry = this.copyOfEntry(batch.producerId);
    const firstOffset = entry.currentTxnFirstOffset;
    // Compaction keeps the header of a producer's last marker for its epoch. It can end no transaction.
    if (marker === undefined && (batch.count > 0 || firstOffset !== undefined)) return undefined;
    entry.endTransaction(batch.producerEpoch, (marker ?? entry).coordinatorEpoch, batch.maxTimestamp);
    this.store(entry, batch.baseOffset);
    if (marker === undefined || firstOffset === undefined) return undefined;
    return {
      producerId: batch.producerId,
      firstOffset,
      lastOffset: batch.baseOffset,
      isAborted: marker.isAbort,
    };
  }

  private copyOfEntry(producerId: ProducerId): ProducerStateEntry {
    return this.producers.get(producerId)?.copy() ?? new ProducerStateEntry(producerId);
  }

  private store(entry: ProducerStateEntry, offset: Offset): void {
    this.journal.add({ offset, producerId: entry.producerId, before: this.producers.put(entry, offset) });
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

  /** Cancels all verifications, because the log was truncated after they started. */
  clearVerifications(): void {
    this.verifications.clear();
  }

  // Offsets.

  /** The last stable offset after `completed` is removed from the open transactions. */
  lastStableOffsetAfter(completed: CompletedTxn): Offset {
    return this.transactions.firstOpenOffset(completed.firstOffset) ?? add64(completed.lastOffset, 1);
  }

  completeTxn(completed: CompletedTxn): void {
    this.transactions.complete(completed);
  }

  /** The markers below `highWatermark` are replicated, and only an unclean election can undo the batches there. */
  onHighWatermarkUpdated(highWatermark: Offset): void {
    this.highWatermark = highWatermark;
    this.transactions.forgetBelow(highWatermark);
    this.journal.forgetBelow(highWatermark);
  }

  onLogEndOffsetAdvanced(logEndOffset: Offset): void {
    this.journal.shorten(logEndOffset);
  }

  onLogStartOffsetIncremented(logStartOffset: Offset): void {
    this.transactions.forgetBelow(logStartOffset);
    if (this.endOffset < logStartOffset) this.endOffset = logStartOffset;
  }

  updateMapEndOffset(offset: Offset): void {
    this.endOffset = offset;
  }

  // Expiry.

  /** Removes the expired producers. The state may be used and changed at each pause. */
  *expirySteps(nowMs: number): Generator<void, void> {
    const { producers, environment } = this;
    const isExpired = this.sparingExpiryTest(this.checkedOffset, nowMs);
    this.checkedOffset = this.endOffset;
    for (const entry of producers.entries.values()) {
      if (isExpired(entry)) producers.set(entry.producerId, undefined);
      yield;
    }
    const expiredMs = nowMs - environment.producerIdExpirationMs();
    for (const [producerId, { timestampMs }] of this.verifications)
      if (timestampMs <= expiredMs) this.verifications.delete(producerId);
    yield;
  }

  /** A scratch state keeps all producers that the log still knows. */
  private expiryTest(
    nowMs = this.environment.runtime.clock.wallMs(),
  ): (entry: ProducerStateEntry) => boolean {
    const expirationMs = this.environment.producerIdExpirationMs();
    return entry =>
      entry.currentTxnFirstOffset === undefined &&
      diff64(nowMs, entry.lastTimestamp) >= expirationMs &&
      this.live?.producers.get(entry.producerId) === undefined;
  }

  /**
   * A batch that has just arrived can have an old timestamp, and its retry must still be recognized. So in a log
   * in use, the producers with a batch from `recentOffset` on stay until the next check, unless memory is tight.
   */
  private sparingExpiryTest(
    recentOffset: Offset,
    nowMs = this.environment.runtime.clock.wallMs(),
  ): (entry: ProducerStateEntry) => boolean {
    const { environment, segments } = this;
    const isExpired = this.expiryTest(nowMs);
    const writtenMs = segments.size === 0 ? 0 : (segments.active.lastStagedMs ?? segments.active.createdMs);
    if (this.live !== undefined || nowMs - writtenMs >= environment.producerIdExpirationMs())
      return isExpired;
    return entry =>
      isExpired(entry) &&
      ((entry.lastBatch?.lastOffset ?? -1) < recentOffset || environment.producerBudget?.isTight === true);
  }

  /**
   * Call it before batches from `offset` on are copied from a log that has committed them. Days of expired producers
   * can arrive between two periodic checks, so they are removed here if memory is tight.
   */
  onCatchingUp(offset: Offset): void {
    if (this.producers.isDueForThinning && this.environment.producerBudget?.isTight === true)
      this.producers.thin(offset, this.expiryTest());
  }

  private boundReplay(): void {
    this.onHighWatermarkUpdated(this.highWatermark);
    this.journal.shorten(INT64_MAX);
    if (this.producers.isDueForThinning) this.thinReplayed();
  }

  /** The batches above a known high watermark are recent, whatever their timestamps say. */
  private thinReplayed(): void {
    const spares = this.highWatermark > 0 && this.environment.producerBudget?.isTight !== true;
    this.producers.thin(spares ? this.highWatermark : INT64_MAX, this.expiryTest());
  }

  /** Takes the state out of the budget, because the log is closed or offline. */
  release(): void {
    this.producers.chargeTo(undefined);
  }

  // Snapshots.

  /** Writes a snapshot of the state at {@link mapEndOffset}, unless there is one already, or nothing to record. */
  takeSnapshot(): void {
    const { endOffset, snapshots } = this;
    if (endOffset <= (snapshots.offsets.at(-1) ?? 0)) return;
    if (endOffset > this.firstOffset || this.activeProducers.size > 0)
      snapshots.add(endOffset, this.snapshotContent());
  }

  /** The state in memory, in the format of the files of a snapshot. */
  snapshotContent(): SnapshotContent {
    return ProducerSnapshotFile.contentOf([...this.activeProducers.values()]);
  }

  /** The snapshot of the first segment stays even below the log start: it alone has the producers of older batches. */
  private isInLog(offset: Offset, logStartOffset: Offset): boolean {
    return offset > logStartOffset || offset >= this.firstOffset;
  }

  private removeSnapshotsOutside(logStartOffset: Offset, logEndOffset: Offset): void {
    this.snapshots.keepOnly(offset => offset <= logEndOffset && this.isInLog(offset, logStartOffset));
  }

  // Loading.

  /**
   * For a log that is being opened: goes to `logEndOffset` in memory, or else to the latest snapshot in
   * (`logStartOffset`, `logEndOffset`], or else to the log start. Removes the snapshots outside of the log. The caller
   * must then replay the batches from {@link mapEndOffset} on, and call {@link finishLoading}.
   */
  *loadSteps(logStartOffset: Offset, logEndOffset: Offset): ReadSteps<void> {
    this.isReplaying = true;
    if (this.canUndoTo(logEndOffset)) return this.truncateTo(logStartOffset, logEndOffset);
    this.removeSnapshotsOutside(logStartOffset, logEndOffset);
    yield* this.latestSnapshotSteps(min64(logStartOffset, logEndOffset), logEndOffset);
    this.removeSnapshotsOutside(logStartOffset, this.endOffset);
  }

  finishLoading(): void {
    this.thinReplayed();
    this.highWatermark = min64(this.highWatermark, this.endOffset);
    this.checkedOffset = this.endOffset;
    this.isReplaying = false;
  }

  /**
   * Returns a separate state from the latest snapshot in (`logStartOffset`, `offset`], for a replay of the batches from
   * its {@link mapEndOffset} on. This state and the files stay as they are.
   */
  *scratchSteps(logStartOffset: Offset, offset: Offset): ReadSteps<ProducerStateManager> {
    const scratch = new ProducerStateManager(this.environment, this.snapshots, this.segments);
    scratch.live = this;
    scratch.isReplaying = true;
    scratch.highWatermark = this.highWatermark;
    yield* scratch.latestSnapshotSteps(logStartOffset, offset);
    return scratch;
  }

  private *latestSnapshotSteps(logStartOffset: Offset, endOffset: Offset): ReadSteps<void> {
    // Snapshots lack the unreplicated markers. Without them the last stable offset would rise too early.
    const { transactions } = this.live ?? this;
    const isExpired = this.sparingExpiryTest(0);
    for (const source of this.snapshots.sources(max64(logStartOffset, endOffset), this.firstOffset)) {
      const { offset } = source;
      if (!this.isInLog(offset, logStartOffset)) break;
      this.startEmptyAt(offset);
      const open: Offset[] = [];
      const content = yield* this.snapshots.readSteps(source, entry => {
        if (!isExpired(entry)) this.producers.set(entry.producerId, entry);
        if (entry.currentTxnFirstOffset !== undefined) open.push(entry.currentTxnFirstOffset);
      });
      if (content === undefined) continue;
      if (offset <= logStartOffset) return yield* this.deletedBatchesSteps(logStartOffset);
      return this.transactions.rewindTo(offset, open, transactions);
    }
    this.startEmptyAt(min64(this.firstOffset, logStartOffset));
    yield* this.deletedBatchesSteps(logStartOffset);
  }

  /**
   * Goes on to the log start over the deleted batches that are still on disk, because their producers may retry them.
   * Nothing repairs those batches, and a bad one may be a marker. So no transaction stays open from there.
   */
  private *deletedBatchesSteps(logStartOffset: Offset): ReadSteps<void> {
    const { segments, endOffset: from } = this;
    const take = (batch: RecordBatch): boolean => {
      if (batch.lastOffset >= logStartOffset) return false;
      const completed = batch.lastOffset < from ? undefined : this.update(batch);
      if (completed !== undefined) this.completeTxn(completed);
      return true;
    };
    const mayHaveProducers = from < logStartOffset && this.environment.producerBudget !== undefined;
    for (const segment of mayHaveProducers ? segments.overlapping(from, logStartOffset) : []) {
      const endOffset = segments.higher(segment.baseOffset)?.baseOffset;
      if (!segment.deleted) yield* segment.readSteps({ endOffset, take, passes: () => true });
    }
    for (const entry of this.activeProducers.values()) entry.currentTxnFirstOffset = undefined;
    this.transactions = new UnstableTransactions();
    this.settleAt(logStartOffset);
  }

  private startEmptyAt(offset: Offset): void {
    this.replace(new ProducerTable(), new UnstableTransactions(), offset);
  }

  private replace(producers: ProducerTable, transactions: UnstableTransactions, endOffset: Offset): void {
    this.release();
    if (this.live === undefined) producers.chargeTo(this.environment.producerBudget);
    this.producers = producers;
    this.transactions = transactions;
    this.settleAt(endOffset);
  }

  /** Sets {@link mapEndOffset}. The batches below it can no longer be undone in memory. */
  settleAt(offset: Offset): void {
    this.endOffset = offset;
    this.checkedOffset = min64(this.checkedOffset, offset);
    this.journal = new UndoJournal(offset);
  }

  /**
   * Takes the state of `from`, which describes the same records and is empty afterwards. It may also know
   * producers whose records were deleted, and its guards stay valid. Rewrites the latest snapshot, if there is one.
   */
  takeOver(from: ProducerStateManager): void {
    const { endOffset } = this;
    const { producers, transactions } = from;
    // If this write fails, `from` is still whole.
    if (this.snapshots.offsets.includes(endOffset)) this.snapshots.add(endOffset, from.snapshotContent());
    from.startEmptyAt(endOffset);
    this.replace(producers, transactions, endOffset);
    for (const [producerId, entry] of from.verifications) this.verifications.set(producerId, entry);
  }

  /** Adds what `before` knows of the batches that a replay has missed: deleted ones, and those before its snapshot. */
  recall(before: ReadonlyMap<ProducerId, ProducerStateEntry>): void {
    this.producers.recall(before, this.endOffset);
    for (const known of before.values()) {
      if (known.currentTxnFirstOffset === undefined && this.producers.get(known.producerId) === undefined)
        this.producers.set(known.producerId, known);
    }
  }

  // Truncation.

  /** Whether {@link truncateTo} needs no replayed state. */
  canUndoTo(offset: Offset): boolean {
    return offset >= this.journal.startOffset && offset <= this.endOffset;
  }

  /**
   * Goes to the state at `logEndOffset`, and removes the snapshots outside of the log.
   * `replayed` is a scratch state at that offset.
   */
  truncateTo(logStartOffset: Offset, logEndOffset: Offset, replayed?: ProducerStateManager): void {
    this.removeSnapshotsOutside(logStartOffset, logEndOffset);
    if (replayed === undefined) this.undoTo(logEndOffset);
    else {
      replayed.producers.recall(this.activeProducers, logEndOffset);
      this.replace(replayed.producers, replayed.transactions, logEndOffset);
    }
    this.onLogStartOffsetIncremented(logStartOffset);
  }

  private undoTo(offset: Offset): void {
    invariant(this.canUndoTo(offset), 'S7', () => `the producer state at ${offset} is not remembered`);
    const reopened = new Map<ProducerId, Offset | undefined>();
    for (const { producerId, before } of this.journal.takeFrom(offset)) {
      this.producers.set(producerId, before);
      reopened.set(producerId, before?.currentTxnFirstOffset);
    }
    this.transactions.rewindTo(
      offset,
      [...reopened.values()].filter(first => first !== undefined),
    );
    this.endOffset = offset;
  }

  /**
   * Clears the state of a log that was emptied and continues at `offset`. It keeps the batches of `known` below that
   * offset, which must be committed and complete.
   */
  truncateFullyAndStartAt(offset: Offset, known: Iterable<ProducerStateEntry> = []): void {
    this.clearVerifications();
    this.snapshots.keepOnly(() => false);
    this.startEmptyAt(offset);
    for (const entry of known) this.producers.set(entry.producerId, entry.below(offset));
  }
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
