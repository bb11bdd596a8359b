import type { Uuid } from '../../common/base/uuid.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { BatchRoom } from '../../common/runtime/batch-room.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import {
  type SharePartition,
  type ShareRead,
  type ShareReadLimits,
  type ShareRecords,
  STATE_REPLACED,
} from './share-partition.ts';

/** The client's byte rate. It is asked before records are acquired, because acquired records must be sent. */
export interface ShareQuota {
  /** Returns whether the client may get about `bytes` more. If so, {@link settle} must follow. */
  reserve(bytes: number): boolean;
  settle(reservedBytes: number, sentBytes: number): void;
}

/** The parameters of a ShareFetch request that apply to all its partitions. */
export interface ShareFetchParams {
  readonly memberId: string;
  /** The longest time to wait for `minBytes`, ms. */
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly maxRecords: number;
  /** Whether `maxRecords` is a hard limit. Otherwise the batch that reaches it is acquired as a whole. */
  readonly isStrict: boolean;
  readonly batchSize: number;
  /** A fetch that it refuses is answered at once, with the records that it has by then. */
  readonly quota?: ShareQuota | undefined;
}

/** A partition of a ShareFetch request. */
export interface ShareFetchTarget {
  readonly topicId: Uuid;
  readonly partition: number;
  /** Returns the share partition, or the reason why there is none. */
  readonly open: () => SharePartition | KafkaError;
}

export interface ShareFetchResult extends Partial<ShareRecords> {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly error: KafkaError | undefined;
}

/** The reads that one pass over the partitions has planned. */
interface Found {
  readonly reads: {
    readonly target: ShareFetchTarget;
    readonly source: SharePartition;
    readonly read: ShareRead;
  }[];
  readonly errors: ShareFetchResult[];
  sizeInBytes: number;
  /** A wait would not add to one of the reads. */
  isFinal: boolean;
}

/**
 * One fetch by a member of a share group. If there are too few records, it waits until a partition has new or released
 * ones. It checks its partitions at most once per turn of the event loop.
 */
export class ShareFetch {
  private readonly runtime: Runtime;
  private readonly params: ShareFetchParams;
  private readonly targets: readonly ShareFetchTarget[];
  private readonly onComplete: (results: readonly ShareFetchResult[]) => void;
  /** The opened share partition of each target, by index. */
  private readonly sources: (SharePartition | KafkaError)[] = [];
  private readonly stopWaiting: (() => void)[] = [];
  private timer: Timer | undefined;
  private isScheduled = false;
  private isLooking = false;
  private hasProgress = false;
  private isExpired = false;
  private isThrottled = false;
  private isDone = false;
  private readonly onRecords = (): void => this.lookSoon();

  constructor(
    runtime: Runtime,
    params: ShareFetchParams,
    targets: readonly ShareFetchTarget[],
    onComplete: (results: readonly ShareFetchResult[]) => void,
  ) {
    this.runtime = runtime;
    this.params = params;
    this.targets = targets;
    this.onComplete = onComplete;
    this.isExpired = params.maxWaitMs <= 0 || params.maxRecords <= 0 || targets.length === 0;
  }

  start(): void {
    void this.look();
  }

  /** Answers at once without records: the session of the member has ended. */
  finish(): void {
    this.complete([]);
  }

  /** Ends the fetch without an answer: the client is gone. */
  cancel(): void {
    if (!this.isDone) this.end();
  }

  private end(): void {
    this.isDone = true;
    this.timer?.cancel();
    this.runtime.memory.responses.stopWaiting(this.onRecords);
    for (const stop of this.stopWaiting.splice(0)) stop();
  }

  private complete(results: readonly ShareFetchResult[]): void {
    if (this.isDone) return;
    this.end();
    this.onComplete(results);
  }

  /** Reads and acquires the available records, then answers or waits. */
  private async look(): Promise<void> {
    this.isLooking = true;
    this.hasProgress = false;
    const wasExpired = this.isExpired;
    const limits = this.limits();
    const found: Found = { reads: [], errors: [], sizeInBytes: 0, isFinal: false };
    const isTurnOver = this.runtime.turns.answers.begin();
    for (let index = 0; index < this.targets.length; index++) {
      if (isTurnOver()) await this.runtime.turns.answers.next();
      if (this.isDone) return;
      this.read(index, limits, found);
    }
    const { errors, sizeInBytes, isFinal } = found;
    const isEnough = sizeInBytes > 0 && (sizeInBytes >= limits.minBytes || wasExpired || isFinal);
    const results = isEnough ? await this.acquireIfRoom(found) : errors;
    this.isLooking = false;
    if (this.isDone) return;
    if (results.length > 0 || wasExpired || this.isThrottled) {
      this.complete(results);
      return;
    }
    this.wait();
    // Check again if records were skipped, or if new ones arrived during the read.
    if (this.hasProgress || this.isExpired) this.lookSoon();
  }

  /** The limits for each partition. A fetch does not wait for more bytes than the budget lets it read. */
  private limits(): ShareReadLimits {
    const { minBytes, maxRecords } = this.params;
    const totalBytes = Math.min(this.params.maxBytes, this.runtime.memory.responses.roomBytes);
    const maxBytes = Math.max(1, Math.floor(totalBytes / Math.max(1, this.targets.length)));
    const isShrunk = totalBytes < this.params.maxBytes && maxBytes < minBytes;
    return { maxBytes, minBytes: isShrunk ? 1 : minBytes, maxRecords };
  }

  /** Acquires nothing while the budget is full. The fetch then looks again when there is room. */
  private async acquireIfRoom({ reads, errors, sizeInBytes }: Found): Promise<readonly ShareFetchResult[]> {
    const { responses } = this.runtime.memory;
    if (responses.isFull) {
      responses.wait(this.onRecords);
      return errors;
    }
    responses.take(sizeInBytes);
    const room = new BatchRoom(responses);
    try {
      return await this.acquireAll(reads, errors, room);
    } finally {
      if (!responses.hasRoomForBatch && !this.isDone) responses.wait(this.onRecords);
      room.release();
      responses.release(sizeInBytes);
    }
  }

  /** Plans a read of the target at `index`, and adds it to `found`. */
  private read(index: number, limits: ShareReadLimits, found: Found): void {
    const target = this.targets[index]!;
    const source = this.sourceOf(index);
    try {
      if (source instanceof KafkaError) throw source;
      const read = source.read(limits, found.sizeInBytes === 0);
      if (read === undefined) return;
      found.reads.push({ target, source, read });
      found.sizeInBytes += read.data.sizeInBytes;
      found.isFinal ||= read.isFinal;
    } catch (error) {
      found.errors.push(failed(target, error));
    }
  }

  /** Opens a target's share partition on first use, and again after its offsets were reset. */
  private sourceOf(index: number): SharePartition | KafkaError {
    const known = this.sources[index];
    if (known instanceof KafkaError || (known !== undefined && known.error !== STATE_REPLACED)) return known;
    const source = (this.sources[index] = this.targets[index]!.open());
    if (!(source instanceof KafkaError)) this.stopWaiting.push(source.awaitRecords(this.onRecords));
    return source;
  }

  private async acquireAll(
    reads: Found['reads'],
    errors: readonly ShareFetchResult[],
    room: BatchRoom,
  ): Promise<readonly ShareFetchResult[]> {
    const { memberId, maxRecords, isStrict, batchSize, quota } = this.params;
    const results = [...errors];
    let left = maxRecords;
    const isTurnOver = this.runtime.turns.answers.begin();
    for (const { target, source, read } of reads) {
      if (isTurnOver()) await this.runtime.turns.answers.next();
      if (left <= 0 || this.isDone) break;
      this.isThrottled = quota?.reserve(read.data.sizeInBytes) === false;
      if (this.isThrottled) break;
      let sentBytes = 0;
      const wanted = {
        memberId,
        maxRecords: left,
        isStrict,
        batchSize,
        room,
        isOver: () => this.isDone,
        waiter: this.onRecords,
      };
      try {
        const records = await source.acquire(read, wanted);
        if (records === undefined) this.hasProgress = true;
        if (records === undefined || records.count === 0) continue;
        left -= records.count;
        sentBytes = bytesOf(records.records);
        results.push({ topicId: target.topicId, partition: target.partition, error: undefined, ...records });
      } catch (error) {
        if (error === STATE_REPLACED) this.hasProgress = true;
        else results.push(failed(target, error));
      } finally {
        quota?.settle(read.data.sizeInBytes, sentBytes);
      }
    }
    return results;
  }

  private wait(): void {
    this.timer ??= this.runtime.timers.after(this.params.maxWaitMs, () => {
      this.isExpired = true;
      this.lookSoon();
    });
  }

  private lookSoon(): void {
    if (this.isLooking) this.hasProgress = true;
    if (this.isScheduled || this.isLooking || this.isDone) return;
    this.isScheduled = true;
    this.runtime.turns.fetches.wait(() => {
      this.isScheduled = false;
      if (!this.isDone && !this.isLooking) void this.look();
    });
  }
}

/** The size of the records of one partition's result. */
export function bytesOf(records: readonly Buffer[] | undefined): number {
  return (records ?? []).reduce((size, { length }) => size + length, 0);
}

function failed({ topicId, partition }: ShareFetchTarget, error: unknown): ShareFetchResult {
  const reason =
    error instanceof KafkaError ? error : new KafkaError(Errors.UNKNOWN_SERVER_ERROR, String(error));
  return { topicId, partition, error: reason };
}
