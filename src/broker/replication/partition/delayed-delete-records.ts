import type { Offset } from '../../../common/base/int64.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import { isInternalTopic } from '../../metadata/topic-name.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import type { Timer, Timers } from '../../../common/runtime/runtime.ts';
import type { LoopShare } from '../../../common/runtime/turn-budget.ts';
import type { Partition } from './partition.ts';

/** One partition of a DeleteRecords request. */
export interface DeleteRecordsEntry {
  readonly topicPartition: TopicPartition;
  /** The first offset that stays; -1 for the high watermark. */
  readonly offset: Offset;
}

/** The DeleteRecords result of one partition. */
export interface DeleteRecordsResult {
  errorCode: number;
  /** See `Partition.lowWatermark`; -1 with an error, except with REQUEST_TIMED_OUT. */
  lowWatermark: Offset;
}

export type DeleteRecordsCallback = (results: readonly DeleteRecordsResult[]) => void;

/** What a {@link DelayedDeleteRecords} works on. */
export interface DeleteRecordsOptions {
  readonly timers: Timers;
  readonly turns: LoopShare;
  readonly timeoutMs: number;
  /** Throws UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER. */
  readonly partition: (topicPartition: TopicPartition) => Partition;
}

/** The least time for the work on this broker. A request's timeout is meant for the other replicas, and may be 0. */
const LOCAL_WORK_MS = 5_000;

/** The new log start offsets, by entry index. */
type Deletions = Map<number, { partition: Partition; offset: Offset }>;

/**
 * A DeleteRecords request (KIP-107). The local log start offsets advance first, and are saved. The request then
 * waits until every replica that is live or may lead next has advanced its own. REQUEST_TIMED_OUT does not undo that.
 */
export class DelayedDeleteRecords {
  private readonly options: DeleteRecordsOptions;
  private readonly results: DeleteRecordsResult[];
  private readonly onComplete: DeleteRecordsCallback;
  /** The timeout handlers of the entries without a result, by entry index. */
  private readonly cancels = new Map<number, () => void>();
  private readonly timers: readonly Timer[];
  /** The running saves and searches that the answer waits for even after the timeout. */
  private localWork = 0;
  private isDue = false;
  private isAnswered = false;

  /** `onComplete` gets a result for each entry, in their order. */
  constructor(
    entries: readonly DeleteRecordsEntry[],
    options: DeleteRecordsOptions,
    onComplete: DeleteRecordsCallback,
  ) {
    this.options = options;
    this.onComplete = onComplete;
    this.results = entries.map(() => ({ errorCode: Errors.NONE, lowWatermark: -1 }));
    const { timers, timeoutMs } = options;
    this.timers = [
      timers.after(Math.max(0, timeoutMs), () => {
        this.isDue = true;
        this.answerIfDone();
      }),
      timers.after(Math.max(LOCAL_WORK_MS, timeoutMs), () => this.answer()),
    ];
    this.run(entries);
  }

  /** A topic with a delay first looks for its due records. Its name may belong to a new topic afterwards. */
  private run(entries: readonly DeleteRecordsEntry[]): void {
    const atOnce: Deletions = new Map();
    for (const [index, entry] of entries.entries()) {
      try {
        const deletion = { partition: this.partitionOf(entry), offset: entry.offset };
        const search = deletion.partition.leaderLog().readers.readLimit?.refresh();
        this.cancels.set(index, () => this.onTimeout(index, deletion.partition));
        // A search may need the tier, so it is held to the timeout of a request that has one.
        const work = this.options.timeoutMs > 0 ? 0 : 1;
        const deleteLater = (): void => {
          this.localWork -= work;
          void this.delete(new Map([[index, deletion]]));
        };
        if (search === undefined) atOnce.set(index, deletion);
        else {
          this.localWork += work;
          void search.then(deleteLater, deleteLater);
        }
      } catch (error) {
        this.fail(index, error);
      }
    }
    void this.delete(atOnce);
  }

  private async delete(wanted: Deletions): Promise<void> {
    const { turns } = this.options;
    const deleted: Deletions = new Map();
    const isOver = turns.begin();
    this.localWork++;
    for (const [index, { partition, offset }] of wanted) {
      if (isOver()) await turns.next();
      // After the answer nothing is deleted: the offset -1 would take records that came or became due since.
      if (!this.cancels.has(index)) continue;
      try {
        deleted.set(index, { partition, offset: partition.deleteRecordsOnLeader(offset) });
      } catch (error) {
        partition.log?.stopIfBroken(error);
        this.fail(index, error);
      }
    }
    for (const [index, { partition, offset }] of deleted) {
      if (isOver()) await turns.next();
      void this.save(index, partition, offset);
    }
    this.localWork--;
    this.answerIfDone();
  }

  /** Records that are reported as deleted must not reappear after a crash (S6). */
  private async save(index: number, partition: Partition, offset: Offset): Promise<void> {
    this.localWork++;
    try {
      const isAlone = partition.partitionState.isr.length === 1;
      await partition.leaderLog().start.saveLogStartOffset(() => !this.isAnswered, isAlone);
      if (!this.isAnswered) this.wait(index, partition, offset);
    } catch (error) {
      this.fail(index, error);
    }
    this.localWork--;
    this.answerIfDone();
  }

  private onTimeout(index: number, partition: Partition): void {
    const result = this.results[index]!;
    try {
      const log = partition.leaderLog();
      if (log.disk.hasNoRoom && log.start.savedStartOffset < log.logStartOffset) log.disk.checkSpace();
      result.lowWatermark = partition.lowWatermark;
      result.errorCode = Errors.REQUEST_TIMED_OUT;
    } catch (error) {
      this.fail(index, error);
    }
  }

  private partitionOf({ topicPartition }: DeleteRecordsEntry): Partition {
    if (isInternalTopic(topicPartition.topic)) {
      throw new KafkaError(
        Errors.INVALID_TOPIC_EXCEPTION,
        'the records of an internal topic are not deleted by clients',
      );
    }
    return this.options.partition(topicPartition);
  }

  private wait(index: number, partition: Partition, offset: Offset): void {
    const result = this.results[index]!;
    this.cancels.delete(index);
    result.lowWatermark = partition.lowWatermark;
    if (result.lowWatermark >= offset) return;
    const cancel = partition.awaitLowWatermark(offset, (error, lowWatermark) => {
      if (error === undefined) result.lowWatermark = lowWatermark;
      else this.fail(index, error);
      this.cancels.delete(index);
      this.answerIfDone();
    });
    this.cancels.set(index, () => {
      cancel();
      result.errorCode = Errors.REQUEST_TIMED_OUT;
    });
  }

  private fail(index: number, error: unknown): void {
    this.results[index] = { errorCode: errorCodeOf(error), lowWatermark: -1 };
    this.cancels.delete(index);
  }

  private answerIfDone(): void {
    if (this.isAnswered) return;
    if (this.cancels.size === 0 || (this.isDue && this.localWork === 0)) this.answer();
  }

  /** The entries without a result get REQUEST_TIMED_OUT, or KAFKA_STORAGE_ERROR if the disk is too full. */
  private answer(): void {
    this.isAnswered = true;
    for (const timer of this.timers) timer.cancel();
    for (const cancel of this.cancels.values()) cancel();
    this.cancels.clear();
    this.onComplete(this.results);
  }
}
