import { add64, diff64, max64, type Offset } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { ShareStatePersister } from '../coordinator/share-state/share-state-persister.ts';
import type { HashSecret } from '../log/cleaner/key-hash.ts';
import type { FetchDataInfo } from '../log/read/fetch-data-info.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { BatchRoom } from '../../common/runtime/batch-room.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import { acquiredBytes } from './acquired-bytes.ts';
import type { DeadLetterQueue } from './dead-letter-queue.ts';
import { DeadLetterWriter } from './dead-letter-writer.ts';
import { type AcquiredRange, InFlightRecords, type Transition } from './in-flight-records.ts';
import { type LogBatches, readBatches } from './log-batches.ts';
import { RecordSelector } from './record-selector.ts';
import { AcknowledgeType, type StateBatch } from './record-state.ts';
import type { ShareDeliveryConfig } from './delivery-config.ts';
import type { ShareLog, ShareTopicPartition } from './share-log.ts';
import { loadShareState } from './share-state-loader.ts';
import { ShareStateWriter } from './share-state-writer.ts';

/** The broker's services for share partitions. */
export interface ShareServices {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly persister: ShareStatePersister;
  readonly deadLetters: DeadLetterQueue;
  /** The effective configuration of a group. */
  readonly config: (groupId: string) => ShareDeliveryConfig;
  readonly keySecret: HashSecret;
}

/** Acknowledgements of consecutive offsets: one type for each, or a single one for all. */
export interface ShareAcknowledgement {
  readonly firstOffset: Offset;
  /** Inclusive. */
  readonly lastOffset: Offset;
  readonly acknowledgeTypes: readonly number[];
}

/** A fetch's request to acquire records of one share partition. */
export interface ShareAcquire {
  /** Counts a first batch that exceeds the limit of the read. */
  readonly room?: BatchRoom;
  readonly memberId: string;
  readonly maxRecords: number;
  /** See `AcquireRequest`. */
  readonly isStrict: boolean;
  readonly batchSize: number;
  /** Whether the fetch has ended. No more records may be acquired then. */
  readonly isOver: () => boolean;
  /** The fetch's own callback from `SharePartition.awaitRecords`, so that it does not wake itself. */
  readonly waiter: () => void;
}

/** Records that a member has acquired. Offsets are inclusive. */
export interface ShareRecords {
  readonly records: readonly Buffer[];
  readonly acquired: readonly {
    readonly firstOffset: Offset;
    readonly lastOffset: Offset;
    readonly deliveryCount: number;
  }[];
  readonly count: number;
}

/** How much a fetch reads of one share partition. */
export interface ShareReadLimits {
  readonly maxBytes: number;
  readonly maxRecords: number;
  /** The read covers at least this many bytes, so that the fetch can tell whether it has its minimum. */
  readonly minBytes: number;
}

/** A planned read whose records are about to be acquired. */
export interface ShareRead {
  /** The records come from the tier or from an older segment. A wait would not add to them. */
  readonly isFinal: boolean;
  readonly offset: Offset;
  /** The first part of the read. */
  readonly data: FetchDataInfo;
  readonly maxBytes: number;
}

/** The assumed size of a record before any has been read, bytes. */
const RECORD_BYTES = 100;
/** Added to the size of a read, because the wanted records seldom end at a batch boundary. */
const SPARE_BYTES = 16_384;

/** How often a partition that is fetched but gets no acknowledgements compares its state with the stored one, ms. */
const STATE_CHECK_MS = 10_000;

/** Waiting records become due in steps of this length, because each step looks at all records in flight; ms. */
const DUE_STEP_MS = 10;

/** The error of a partition that was closed because its stored state was replaced. It can be opened again at once. */
export const STATE_REPLACED = new KafkaError(
  Errors.NOT_LEADER_OR_FOLLOWER,
  'the offsets of the share group were reset or deleted',
);

const NOTHING: ShareRecords = { records: [], acquired: [], count: 0 };

/** After these errors the state is read from the share coordinator again, if this broker still leads the partition. */
const FATAL: ReadonlySet<number> = new Set([
  Errors.NOT_LEADER_OR_FOLLOWER,
  Errors.GROUP_ID_NOT_FOUND,
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
]);

/**
 * One partition of one share group, on the leader of the partition.
 *
 * ```text
 *           state is read           leader moved, state replaced or gone, no member left
 *  loading ───────────────► active ────────────────────────────────────────────────────► closed
 *     └──────────────────────── state cannot be read ──────────────────────────────────────▲
 * ```
 *
 * The records in flight are in {@link InFlightRecords}. This class reads the log for them, stores their changes, runs
 * one timer for all acquisition locks and back-offs, and wakes waiting fetches.
 */
export class SharePartition {
  readonly groupId: string;
  readonly partition: ShareTopicPartition;
  private readonly services: ShareServices;
  private readonly log: ShareLog;
  private readonly onClosed: () => void;
  private leaderEpoch: number;
  private origin: Offset = 0;
  private records: InFlightRecords | undefined;
  private writer: ShareStateWriter | undefined;
  private letters: DeadLetterWriter | undefined;
  /** When the state was last loaded, stored or compared with the stored one; monotonic, ms. */
  private checkedAtMs = 0;
  /** The number of state checks that fetches wait for. */
  private awaitedChecks = 0;
  /** Whether the next read must start such a check. */
  private needsCheck = false;
  private closeError: KafkaError | undefined;
  /** Callbacks of the fetches that wait, the oldest first. */
  private readonly waiting = new Set<() => void>();
  /** The average size of the records that were acquired last, bytes. */
  private recordBytes = RECORD_BYTES;
  private isReading = false;
  /** Whether another fetch found the partition busy with a read, and must be woken. */
  private isMissed = false;
  private alarm: { readonly atMs: number; readonly timer: Timer } | undefined;
  private isUnwanted = false;

  /** Throws KafkaError if this broker does not lead the partition. `onClosed` is called once. */
  constructor(
    groupId: string,
    partition: ShareTopicPartition,
    log: ShareLog,
    services: ShareServices,
    onClosed: () => void,
  ) {
    this.groupId = groupId;
    this.partition = partition;
    this.services = services;
    this.log = log;
    this.onClosed = onClosed;
    this.leaderEpoch = log.leaderEpoch ?? -1;
    log.listen(event => {
      if (event === 'records') this.wake();
      // The change of leadership is complete only at the end of the turn.
      else services.runtime.timers.soon(() => this.followLeader());
    });
    this.load().catch(error => this.close(asKafkaError(error)));
  }

  /** The reason why the partition was closed, for fetches that still refer to it. */
  get error(): KafkaError | undefined {
    return this.closeError;
  }

  /** The number of dead letters that are not written yet. */
  get waitingDeadLetters(): number {
    return this.letters?.count ?? 0;
  }

  // Loading.

  private async load(): Promise<void> {
    const { groupId, partition, services, log } = this;
    const { runtime, logger, persister } = services;
    const leaderEpoch = () => this.leaderEpoch;
    const config = () => services.config(groupId);
    const isWanted = () => !this.isUnwanted && this.closeError === undefined;
    const source = { runtime, logger, persister, groupId, partition, log, config, leaderEpoch, isWanted };
    const state = await loadShareState(source);
    const { stateEpoch, readEpoch, startOffset: origin, batches, isStored } = state;
    if (this.closeError !== undefined) return;
    this.origin = origin;
    const records = new InFlightRecords(0, batches, () => {
      const { deliveryCountLimit, maxRecordLocks, deadLetterTopic, usesDefaultTopic, ordersKeys, backoff } =
        config();
      return {
        maxDeliveryCount: deliveryCountLimit,
        maxInFlight: maxRecordLocks,
        // A group that gives up the default topic's own letters would get new ones without end.
        hasDeadLetters: deadLetterTopic !== (usesDefaultTopic ? partition.topic : ''),
        ordersKeys,
        backoff,
      };
    });
    const writer = new ShareStateWriter({
      groupId,
      partition,
      persister,
      origin,
      stateEpoch,
      readEpoch,
      leaderEpoch,
      records,
      storesArchiving: () => config().storesArchiving,
      loaded: isStored ? batches : [],
    });
    if (!isStored) await storeFirstState(writer, batches);
    if (this.closeError !== undefined) return;
    this.records = records;
    this.writer = writer;
    this.checkedAtMs = runtime.clock.monotonicMs();
    this.letters = new DeadLetterWriter({
      runtime,
      queue: services.deadLetters,
      groupId,
      source: partition,
      log,
      origin,
      config,
      startOffset: () => records.startOffset,
      onDone: done => {
        writer.writeSettled(records.archiveDeadLetters(done), () => this.closeIfUnwanted());
        this.wake();
      },
      onRetry: () => this.checkStateIfDue(),
    });
    this.letters.add(records.archiving());
    // Within one leader epoch a partition stays loaded while records wait, so a later load finds them all due.
    if (state.isInherited) records.restartWaits(this.checkedAtMs);
    this.followWaits(records);
    this.wake();
    this.closeIfUnwanted();
  }

  /**
   * Called when a member starts to fetch the partition. The group may have been empty and reset since the state was
   * loaded, and the leader is not notified of a reset. So fetches wait until the state is compared with the stored one.
   */
  onMemberAdded(): void {
    // The next read starts the check. Reads are spread over turns, but a session adds all its partitions at once.
    if (this.writer !== undefined) this.needsCheck = true;
  }

  private startAwaitedCheck(): void {
    this.needsCheck = false;
    this.awaitedChecks++;
    void this.checkState().then(() => {
      if (--this.awaitedChecks === 0) this.wake();
    });
  }

  /** Detects a reset when no new session does: members keep their sessions, or only dead letters are waiting. */
  private checkStateIfDue(): void {
    if (this.services.runtime.clock.monotonicMs() - this.checkedAtMs >= STATE_CHECK_MS)
      void this.checkState();
  }

  private async checkState(): Promise<void> {
    const { runtime, logger } = this.services;
    this.checkedAtMs = runtime.clock.monotonicMs();
    if (!(await this.writer!.isReplaced()) || this.closeError !== undefined) return;
    const { topic, partition } = this.partition;
    const fields = { group: this.groupId, topic, partition, droppedDeadLetters: this.waitingDeadLetters };
    logger.info('the offsets of a share group were reset or deleted; its state in memory is dropped', fields);
    this.close(STATE_REPLACED);
  }

  // Fetching.

  /**
   * Plans a read of the next records to deliver; `undefined` if there are none now. Throws the error with which the
   * partition was closed, or the log's error.
   */
  read(limits: ShareReadLimits, minOneMessage: boolean): ShareRead | undefined {
    if (this.closeError !== undefined) throw this.closeError;
    if (this.needsCheck) this.startAwaitedCheck();
    if (this.isReading) this.isMissed = true;
    if (this.records === undefined || this.isReading || this.awaitedChecks > 0) return undefined;
    this.checkStateIfDue();
    this.records.moveStart(diff64(this.log.logStartOffset, this.origin));
    // The group's back-off may have changed.
    this.followWaits(this.records);
    const next = this.records.nextFetchOffset();
    if (next === undefined) return undefined;
    const offset = add64(this.origin, next);
    const { isolation } = this.services.config(this.groupId);
    if (offset >= this.log.endOffset(isolation)) return undefined;
    const { maxBytes, maxRecords, minBytes } = limits;
    const wantedBytes = Math.max(minBytes, Math.ceil(maxRecords * this.recordBytes) + SPARE_BYTES);
    const data = this.log.read(offset, Math.min(maxBytes, wantedBytes), isolation, minOneMessage);
    if (data.sizeInBytes === 0) return undefined;
    const isFinal = data.isRemote === true || this.log.isInOlderSegment?.(data, isolation) === true;
    return { offset, data, maxBytes, isFinal };
  }

  /**
   * Acquires records of a read. No other fetch reads the partition meanwhile. Returns `undefined` if no records were
   * acquired but another read may find some.
   */
  async acquire(read: ShareRead, wanted: ShareAcquire): Promise<ShareRecords | undefined> {
    const { records, services } = this;
    if (this.isReading) this.isMissed = true;
    if (records === undefined || this.isReading || wanted.maxRecords <= 0) return NOTHING;
    this.isReading = true;
    try {
      const { isolation } = services.config(this.groupId);
      const keysFrom = records.keysWantedFrom;
      const extent = { maxBytes: read.maxBytes, records: wanted.maxRecords, isolation, room: wanted.room };
      const batches = await readBatches(this.log, read.offset, read.data, extent, {
        origin: this.origin,
        keysFrom: keysFrom === undefined ? undefined : add64(this.origin, keysFrom),
        secret: services.keySecret,
        executor: services.runtime.executor,
      });
      if (this.closeError !== undefined) throw this.closeError;
      return wanted.isOver() ? NOTHING : await this.take(read, batches, wanted, records);
    } finally {
      this.isReading = false;
      if (this.isMissed) this.wake(wanted.waiter);
      this.isMissed = false;
      this.closeIfUnwanted();
    }
  }

  private async take(
    { offset }: ShareRead,
    batches: LogBatches,
    { memberId, maxRecords, isStrict, batchSize }: ShareAcquire,
    records: InFlightRecords,
  ): Promise<ShareRecords | undefined> {
    const { recordLockDurationMs, ordersKeys } = this.services.config(this.groupId);
    const lockedUntilMs = this.services.runtime.clock.monotonicMs() + recordLockDurationMs;
    const from = diff64(offset, this.origin);
    const { acquired, archived } = records.acquire({
      memberId,
      lockedUntilMs,
      maxRecords,
      isStrict,
      batchSize,
      from,
      batches: batches.fetched,
    });
    if (archived.length > 0) this.writer?.writeSettled(archived);
    if (acquired.length === 0) return records.nextFetchOffset() === from ? NOTHING : undefined;
    this.setAlarm(lockedUntilMs);
    const selector = new RecordSelector(this.services.runtime.executor, this.log);
    const bytes = await acquiredBytes(batches, acquired, ordersKeys, selector);
    const count = acquired.reduce((sum, { first, last }: AcquiredRange) => sum + last - first + 1, 0);
    this.recordBytes = bytes.reduce((sum, { length }) => sum + length, 0) / count;
    return {
      records: bytes,
      acquired: acquired.map(({ first, last, deliveryCount }) => ({
        firstOffset: add64(this.origin, first),
        lastOffset: add64(this.origin, last),
        deliveryCount,
      })),
      count,
    };
  }

  /** Calls `callback` whenever there may be something to read, until the returned function is called. */
  awaitRecords(callback: () => void): () => void {
    this.waiting.add(callback);
    return () => {
      this.waiting.delete(callback);
      this.closeIfUnwanted();
    };
  }

  private wake(except?: () => void): void {
    for (const callback of this.waiting) if (callback !== except) callback();
  }

  // Acknowledging.

  /** Resolves when the acknowledgements are stored. Rejects with KafkaError; then none of them has effect. */
  async acknowledge(memberId: string, acknowledgements: readonly ShareAcknowledgement[]): Promise<void> {
    if (this.closeError !== undefined) throw this.closeError;
    const { records } = this;
    if (records === undefined) throw new KafkaError(Errors.INVALID_RECORD_STATE, 'no records are in flight');
    const { renewsLocks, recordLockDurationMs } = this.services.config(this.groupId);
    const renews = acknowledgements.some(({ acknowledgeTypes }) =>
      acknowledgeTypes.includes(AcknowledgeType.RENEW),
    );
    if (renews && !renewsLocks) {
      throw new KafkaError(
        Errors.INVALID_RECORD_STATE,
        'share.renew.acknowledge.enable of the group does not allow to keep records longer',
      );
    }
    const batches = acknowledgements.map(({ firstOffset, lastOffset, acknowledgeTypes }) => ({
      first: diff64(firstOffset, this.origin),
      last: diff64(lastOffset, this.origin),
      types: acknowledgeTypes,
    }));
    const renewedUntilMs = this.services.runtime.clock.monotonicMs() + recordLockDurationMs;
    await this.store(records, records.acknowledge(memberId, batches, renewedUntilMs));
  }

  /** Releases the records of a member that has left. Never rejects. */
  async release(memberId: string): Promise<void> {
    const { records } = this;
    if (records === undefined || this.closeError !== undefined) return;
    // If this fails, the locks end by themselves.
    await this.store(records, records.release(memberId)).catch(() => {});
  }

  private store(records: InFlightRecords, transition: Transition): Promise<void> {
    const { batches } = transition;
    if (batches.length === 0) return Promise.resolve();
    return new Promise((resolve, reject) => {
      this.writer!.write(batches, error => {
        if (error === undefined) {
          this.checkedAtMs = this.services.runtime.clock.monotonicMs();
          records.commit(transition, this.checkedAtMs);
          this.followWaits(records);
          this.letters!.add(batches);
          resolve();
        } else {
          records.rollBack(transition);
          this.setAlarm(records.nextDeadlineMs());
          if (FATAL.has(error.code)) this.close(error);
          reject(error);
        }
        this.wake();
        this.closeIfUnwanted();
      });
    });
  }

  // Acquisition locks and back-offs.

  /** Wakes the fetches if waiting records are due, and sets the timer for the next ones. */
  private followWaits(records: InFlightRecords): void {
    if (records.nextDueMs === undefined) return;
    if (records.endWaits(this.services.runtime.clock.monotonicMs())) this.wake();
    const dueMs = records.nextDueMs;
    if (dueMs !== undefined) this.setAlarm(Math.ceil(dueMs / DUE_STEP_MS) * DUE_STEP_MS);
  }

  private setAlarm(untilMs: number | undefined): void {
    if (untilMs === undefined || this.closeError !== undefined) return;
    if (this.alarm !== undefined && this.alarm.atMs <= untilMs) return;
    this.alarm?.timer.cancel();
    const { clock, timers } = this.services.runtime;
    const delayMs = Math.max(0, Math.ceil(untilMs - clock.monotonicMs()));
    this.alarm = { atMs: untilMs, timer: timers.after(delayMs, () => this.onAlarm()) };
  }

  private onAlarm(): void {
    this.alarm = undefined;
    const { records } = this;
    if (records === undefined) return;
    const changes = records.expire(this.services.runtime.clock.monotonicMs());
    this.setAlarm(records.nextDeadlineMs());
    this.followWaits(records);
    if (changes.length === 0) {
      this.closeIfUnwanted();
      return;
    }
    // The change takes effect even if it cannot be stored: the next leader would deliver the records again anyway.
    this.writer!.writeSettled(changes, () => {
      this.letters!.add(changes);
      this.closeIfUnwanted();
    });
    this.wake();
  }

  // Closing.

  private followLeader(): void {
    if (this.closeError !== undefined) return;
    const { leaderEpoch } = this.log;
    if (leaderEpoch === undefined || leaderEpoch > this.leaderEpoch + 1) {
      const { topic, partition } = this.partition;
      this.close(
        new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, `the leader of ${topic}-${partition} changed`),
      );
    } else this.leaderEpoch = max64(leaderEpoch, this.leaderEpoch);
  }

  /** Sets whether any member uses the partition. An unused one closes when its state is stored and no record waits. */
  setWanted(isWanted: boolean): void {
    this.isUnwanted = !isWanted;
    this.closeIfUnwanted();
  }

  private closeIfUnwanted(): void {
    const isBusy = this.writer?.isIdle === false || this.isReading || this.waiting.size > 0;
    if (!this.isUnwanted || isBusy || this.letters?.count !== 0) return;
    if (this.records?.nextDueMs !== undefined) return;
    this.close(new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the share partition was not in use'));
  }

  /** Closes the partition. Waiting fetches get `error`. */
  close(error: KafkaError): void {
    if (this.closeError !== undefined) return;
    this.closeError = error;
    this.alarm?.timer.cancel();
    this.alarm = undefined;
    this.letters?.close();
    this.log.close();
    this.onClosed();
    this.wake();
  }
}

/** Stores the start offset with `batches`. */
function storeFirstState(writer: ShareStateWriter, batches: readonly StateBatch[]): Promise<void> {
  return new Promise((resolve, reject) => {
    writer.write(batches, error => (error === undefined ? resolve() : reject(error)));
  });
}

function asKafkaError(error: unknown): KafkaError {
  return error instanceof KafkaError ? error : new KafkaError(Errors.UNKNOWN_SERVER_ERROR, String(error));
}
