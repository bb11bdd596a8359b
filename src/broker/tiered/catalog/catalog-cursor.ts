import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { add64, type LeaderEpoch, type Offset } from '../../../common/base/int64.ts';
import type { LimitedLogger } from '../../../common/base/logger.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import type { CatalogPosition } from './catalog-channel.ts';
import { decodeCatalogRecord, isFromBroker, partitionNamedBy } from './catalog-records.ts';
import type { PartitionEntry, SegmentTable } from './segment-table.ts';

const DECOMPRESSED_MAX_BYTES = 16 * 1024 * 1024;

/** The part of a cursor that a snapshot keeps. */
export interface StoredPosition {
  readonly offset: Offset;
  readonly lastEpoch: LeaderEpoch;
  readonly logStartOffset: Offset;
}

export interface CursorContext {
  readonly timers: Timers;
  readonly logger: LimitedLogger;
  readonly table: SegmentTable;
  /** The index of the partition of `__remote_log_metadata` that has the records of an entry. */
  readonly homeOf: (entry: PartitionEntry) => number;
}

interface UnreadableRecord {
  readonly offset: Offset;
  readonly reason: string;
}

interface Waiter {
  readonly offset: Offset;
  readonly end: (error: KafkaError | undefined) => void;
}

/**
 * The reader's place in one partition of `__remote_log_metadata`. It applies that partition's records to the table.
 *
 * If the partition loses records, the table keeps its finished segments, because their local copies may be gone.
 * {@link needsRepair} then asks the catalog to write them to the topic again.
 */
export class CatalogCursor implements CatalogPosition, StoredPosition {
  readonly index: number;
  readonly name: string;
  /** -1 if the partition has no leader. */
  leader = -1;
  leaderEpoch: LeaderEpoch = -1;
  offset: Offset = 0;
  lastEpoch: LeaderEpoch = -1;
  logStartOffset: Offset = 0;
  /** The end offset that the leader has named first. The cursor is loaded when it gets there. */
  loadTarget: Offset | undefined;
  isLoaded = false;
  needsRepair = false;
  /** Set while the partition cannot be read. `sinceMs` and `retryAtMs` are monotonic. */
  failure: { readonly reason: string; readonly sinceMs: number; readonly retryAtMs: number } | undefined;
  private readonly context: CursorContext;
  /** The last unreadable record of each entry. The key is `undefined` for a record that names no partition. */
  private readonly unreadable = new Map<PartitionEntry | undefined, UnreadableRecord>();
  private readonly waiters = new Set<Waiter>();
  private isAbandoned = false;

  constructor(context: CursorContext, index: number, stored: StoredPosition | undefined) {
    this.context = context;
    this.index = index;
    this.name = `${InternalTopic.REMOTE_LOG_METADATA}-${index}`;
    if (stored !== undefined) Object.assign(this, stored);
  }

  /** Whether an unreadable record may concern the entry, so that its segments are not known for sure. */
  isStopped(entry: PartitionEntry): boolean {
    return this.unreadable.size > 0 && (this.unreadable.has(entry) || this.unreadable.has(undefined));
  }

  /** A sentence about one of the unreadable records; `undefined` if there is none. */
  get unreadableProblem(): string | undefined {
    for (const [entry, { offset, reason }] of this.unreadable) {
      const { topic, partition } = entry?.partition ?? {};
      const stopped = entry === undefined ? 'the partitions that it describes' : `${topic}-${partition}`;
      return (
        `the record at offset ${offset} of ${this.name} cannot be read (${reason}), so tiered storage is stopped for ` +
        `${stopped}. If a newer broker wrote the record, upgrade this one. Otherwise delete the records of ` +
        `${this.name} below offset ${add64(offset, 1)} with kafka-delete-records.sh while all brokers run: they write ` +
        'the segments that they know again'
      );
    }
    return undefined;
  }

  /** Throws `MalformedError` for a corrupt batch, and stays before it. */
  apply(batch: RecordBatch): void {
    if (batch.nextOffset <= this.offset) return;
    if (!batch.isValid()) throw new MalformedError(`the batch at offset ${batch.baseOffset} is corrupt`);
    if (!batch.isControlBatch) {
      for (const { offset, value } of batch.records(DECOMPRESSED_MAX_BYTES)) {
        if (offset >= this.offset && value !== null) this.applyValue(offset, value);
      }
    }
    this.offset = batch.nextOffset;
    this.lastEpoch = batch.partitionLeaderEpoch;
  }

  /** Called after the records of a successful fetch were applied. */
  onFetched(logStartOffset: Offset): void {
    this.failure = undefined;
    if (logStartOffset > this.logStartOffset) this.onStartMoved(logStartOffset);
    this.isLoaded ||= this.loadTarget !== undefined && this.offset >= this.loadTarget;
    if (!this.isLoaded) return;
    for (const waiter of this.waiters) if (waiter.offset <= this.offset) waiter.end(undefined);
  }

  /** Continues at the log start offset, after records that this broker has never read. */
  skipTo(logStartOffset: Offset): void {
    this.context.logger.warn(
      'skipped',
      "records of the tier's catalog were deleted before this broker read them: it does not know their segments " +
        'until another broker writes them again. Keep retention.ms=-1 on this topic',
      { partition: this.name, from: this.offset, to: logStartOffset },
    );
    this.forgetUnfinishedUploads();
    // A broker that has read nothing has nothing to write again.
    if (this.offset === 0) this.logStartOffset = logStartOffset;
    this.offset = logStartOffset;
    this.lastEpoch = -1;
  }

  /** Reads the partition again from its start, because it lacks records that this broker has read. */
  startOver(): void {
    this.context.logger.error(
      'truncated',
      "the tier's catalog has lost records that this broker had read: it writes the segments that it knows again",
      { partition: this.name, readUpTo: this.offset },
    );
    this.forgetUnfinishedUploads();
    this.unreadable.clear();
    this.offset = 0;
    this.lastEpoch = -1;
    this.loadTarget = undefined;
    this.isLoaded = false;
    this.needsRepair = true;
    this.rejectWaiters();
  }

  /** Resolves when the cursor is loaded and has applied all records below `offset`. */
  reach(offset: Offset, timeoutMs: number): Promise<void> {
    if (this.isLoaded && this.offset >= offset) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const timer = this.context.timers.after(timeoutMs, () => {
        const reason = this.failure?.reason ?? `it is read up to offset ${this.offset} of ${offset}`;
        waiter.end(new KafkaError(Errors.REQUEST_TIMED_OUT, reason));
      });
      const waiter: Waiter = {
        offset,
        end: error => {
          timer.cancel();
          this.waiters.delete(waiter);
          if (error === undefined) resolve();
          else reject(error);
        },
      };
      this.waiters.add(waiter);
      if (this.isAbandoned) this.rejectWaiters();
    });
  }

  /** Called when the topic is gone or the broker stops. */
  abandon(): void {
    this.isAbandoned = true;
    this.isLoaded = false;
    this.rejectWaiters();
  }

  *entries(): Generator<PartitionEntry, void, undefined> {
    const { table, homeOf } = this.context;
    for (const entry of table.entries()) if (homeOf(entry) === this.index) yield entry;
  }

  private applyValue(offset: Offset, value: Buffer): void {
    const { table, homeOf, logger } = this.context;
    if (!isFromBroker(value)) {
      logger.warn('foreign', "a record in the tier's catalog is not a broker's, and is skipped", {
        partition: this.name,
        offset,
      });
      return;
    }
    try {
      const record = decodeCatalogRecord(value);
      const entry = table.entryOf(record.partition);
      // Records from before a change of the partition count have no order relative to the later ones.
      if (homeOf(entry) === this.index) entry.apply(record);
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      const named = partitionNamedBy(value);
      const entry = named && table.entryOf(named);
      const isHere = entry !== undefined && homeOf(entry) === this.index;
      this.unreadable.set(isHere ? entry : undefined, { offset, reason: error.message });
      logger.error('unreadable', "a record in the tier's catalog cannot be read", {
        reason: this.unreadableProblem,
      });
    }
  }

  private onStartMoved(logStartOffset: Offset): void {
    this.logStartOffset = logStartOffset;
    this.needsRepair = true;
    for (const [entry, { offset }] of this.unreadable) {
      if (offset >= logStartOffset) continue;
      this.unreadable.delete(entry);
      if (entry === undefined) this.forgetUnfinishedUploads();
      else entry.forgetUnfinishedUploads();
    }
  }

  private forgetUnfinishedUploads(): void {
    for (const entry of this.entries()) entry.forgetUnfinishedUploads();
  }

  private rejectWaiters(): void {
    const error = new KafkaError(Errors.REPLICA_NOT_AVAILABLE, 'it is no longer read from the same offset');
    for (const waiter of this.waiters) waiter.end(error);
  }
}
