import { SMALL_RESPONSE_BYTES } from '../../../common/runtime/response-budget.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import { CONSUMER, type FetchParams } from './fetch-params.ts';
import type { FetchContext } from './fetch-session.ts';
import { type FetchTarget, releaseRead, type TargetRead, withoutRecords } from './fetch-target.ts';

/** A full fetch of more partitions queues with the long answers, so that other fetches do not wait behind it. */
export const NARROW_PARTITIONS_MAX = 64;

/** The result of one pass over the due partitions of a fetch. */
export interface FetchRead {
  readonly reads: readonly TargetRead[];
  /** The total over all partitions; an estimate while records are still on disk. */
  readonly sizeInBytes: number;
  /** The size limit of the response: that of the request, or less if memory is short. */
  readonly maxBytes: number;
  /** The partitions have `minBytes`, or a wait cannot make the response larger. */
  readonly isEnough: boolean;
  /** The response must not wait: it has an error or a diverging epoch, or the leader needs the follower's next fetch. */
  readonly mustAnswer: boolean;
  /** Some of the records have to be read from disk. */
  readonly isCold: boolean;
  /** Records of some partition are on their way from the tier. They are not in `reads`. */
  readonly awaitsTier: boolean;
}

/** Where a {@link DelayedFetch} gets its records from. */
export interface FetchSteps {
  /** Reads `targets`; by default all that are due. */
  read(targets?: readonly FetchTarget[]): FetchRead;
  /** Loads the on-disk records of `read`. It may stop early once `isOver` returns true. */
  load(read: FetchRead, isOver: () => boolean): Promise<FetchRead>;
  /** `remote.fetch.max.wait.ms` */
  tierWaitMs(): number;
}

/**
 * A fetch, which may wait for `minBytes`, for the disk or for memory. It does not poll: partitions wake it when they have
 * more to read. It rereads at most once per event loop turn, since one turn writes to many partitions. Consumers that
 * wake or expire together are spread over turns.
 *
 * While it has no records and waits for the tier, `remote.fetch.max.wait.ms` takes the place of `maxWaitMs`.
 */
export class DelayedFetch {
  isDone = false;
  private readonly runtime: Runtime;
  private readonly context: FetchContext;
  private readonly params: FetchParams;
  private readonly steps: FetchSteps;
  private readonly onComplete: (reads: readonly TargetRead[]) => void;
  private readonly isWide: boolean;
  private timer: Timer | undefined;
  private tierTimer: Timer | undefined;
  private isTierWaitOver = false;
  private isScheduled = false;
  private isLoading = false;
  /** A partition reported progress during the disk read. */
  private hasProgress = false;
  private isExpired: boolean;

  constructor(
    runtime: Runtime,
    context: FetchContext,
    params: FetchParams,
    steps: FetchSteps,
    onComplete: (reads: readonly TargetRead[]) => void,
  ) {
    this.runtime = runtime;
    this.context = context;
    this.params = params;
    this.steps = steps;
    this.onComplete = onComplete;
    this.isWide = context.isFull && context.due().length > NARROW_PARTITIONS_MAX;
    this.isExpired = params.maxWaitMs <= 0 || (context.isFull && context.due().length === 0);
  }

  /** Answers at once, or begins to wait. */
  start(): void {
    this.look();
    if (this.isDone) return;
    const { maxWaitMs, ignoresHighWatermark } = this.params;
    this.timer = this.runtime.timers.after(Math.max(0, maxWaitMs), () => this.expire());
    this.context.listen(progress => {
      if (progress !== 'highWatermark' || !ignoresHighWatermark) this.lookSoon();
    });
  }

  private readonly lookSoon = (): void => {
    if (this.isLoading) this.hasProgress = true;
    if (this.isScheduled || this.isLoading || this.isDone) return;
    this.isScheduled = true;
    const look = (): void => {
      this.isScheduled = false;
      if (!this.isDone && !this.isLoading && this.mayBeDue()) this.look();
    };
    const { timers, turns } = this.runtime;
    if (this.params.replicaId !== CONSUMER) timers.soon(look);
    else (this.isWide ? turns.answers : turns.fetches).wait(look);
  };

  /** Spares a wide fetch the read of its idle partitions until the others have enough. */
  private mayBeDue(): boolean {
    if (!this.isWide || this.isExpired) return true;
    const read = this.steps.read(this.context.due().filter(target => !target.isIdle));
    this.pass(read);
    return this.isDue(read) && (read.mustAnswer || !this.waitsForMemory(read));
  }

  private look(): void {
    const read = this.steps.read();
    if (!this.isDue(read)) this.pass(read);
    else if (this.waitsForMemory(read)) {
      this.pass(read);
      if (this.isExpired || read.mustAnswer) this.complete(read.reads.map(withoutRecords));
    } else if (read.isCold) void this.load(read);
    else this.complete(read.reads);
  }

  private isDue({ mustAnswer, isEnough, awaitsTier, sizeInBytes }: FetchRead): boolean {
    if (mustAnswer) return true;
    const waitsForTier = awaitsTier && sizeInBytes === 0 && !this.isTierWaitOver;
    return (isEnough || this.isExpired) && !waitsForTier;
  }

  /** Whether the budget has no room for `read`. The fetch then looks again when there is room. */
  private waitsForMemory({ isCold, sizeInBytes, reads }: FetchRead): boolean {
    const { responses } = this.runtime.memory;
    if (!responses.isFull || this.params.replicaId !== CONSUMER) return false;
    if (!isCold && sizeInBytes <= SMALL_RESPONSE_BYTES) return false;
    // Records that were loaded too late count until a fetch takes them, and may fill the budget by themselves.
    if (reads.some(({ target }) => target.pendingLoad?.late?.isRunning === false)) return false;
    responses.wait(this.lookSoon);
    return true;
  }

  /** Drops `read`, and goes on waiting. */
  private pass(read: FetchRead): void {
    read.reads.forEach(releaseRead);
    if (!read.awaitsTier) return;
    this.tierTimer ??= this.runtime.timers.after(this.steps.tierWaitMs(), () => {
      this.isTierWaitOver = true;
      this.expire();
    });
  }

  private expire(): void {
    this.isExpired = true;
    this.lookSoon();
  }

  /** Ends the wait without an answer: the client is gone. */
  cancel(): void {
    if (this.isDone) return;
    this.end();
    this.context.abandon();
  }

  private end(): void {
    this.isDone = true;
    this.tierTimer?.cancel();
    this.runtime.memory.responses.stopWaiting(this.lookSoon);
    if (this.timer === undefined) return;
    this.timer.cancel();
    this.context.listen(undefined);
  }

  private async load(read: FetchRead): Promise<void> {
    this.isLoading = true;
    this.hasProgress = false;
    const loaded = await this.steps.load(read, () => this.isDone);
    this.isLoading = false;
    if (this.isDone) loaded.reads.forEach(releaseRead);
    else if (this.isDue(loaded)) this.complete(loaded.reads);
    else {
      this.pass(loaded);
      const { responses } = this.runtime.memory;
      if (this.hasProgress) this.lookSoon();
      else if (!responses.hasRoomForBatch) responses.wait(this.lookSoon);
    }
  }

  private complete(reads: readonly TargetRead[]): void {
    this.end();
    this.onComplete(reads);
  }
}
