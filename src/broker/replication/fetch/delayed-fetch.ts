import type { Timer, Timers } from '../../../common/runtime/runtime.ts';
import type { FetchParams } from './fetch-params.ts';
import type { FetchContext } from './fetch-session.ts';
import { releaseRead, type TargetRead } from './fetch-target.ts';

/** The result of one pass over the due partitions of a fetch. */
export interface FetchRead {
  readonly reads: readonly TargetRead[];
  /** The total over all partitions; an estimate while records are still on disk. */
  readonly sizeInBytes: number;
  /** The response must not wait: it has an error or a diverging epoch. */
  readonly mustAnswer: boolean;
  /** Some of the records have to be read from disk. */
  readonly isCold: boolean;
  /** Records of some partition are on their way from the tier. They are not in `reads`. */
  readonly awaitsTier: boolean;
}

/** Whether `read` has nothing to tell yet but may get records from the tier. */
export function onlyAwaitsTier({ awaitsTier, sizeInBytes, mustAnswer }: FetchRead): boolean {
  return awaitsTier && sizeInBytes === 0 && !mustAnswer;
}

/** Where a {@link DelayedFetch} gets its records from. */
export interface FetchSteps {
  read(): FetchRead;
  /** Loads the on-disk records of `read`. It may stop early once `isOver` returns true. */
  load(read: FetchRead, isOver: () => boolean): Promise<FetchRead>;
  /** `remote.fetch.max.wait.ms` */
  tierWaitMs(): number;
}

/**
 * A fetch that found less than `minBytes`, or must read from disk. It does not poll: partitions wake it when they have
 * more to read. It rereads at most once per event loop turn, since one turn writes to many partitions.
 *
 * While it has no records and waits for the tier, `remote.fetch.max.wait.ms` takes the place of `maxWaitMs`.
 */
export class DelayedFetch {
  private readonly timers: Timers;
  private readonly context: FetchContext;
  private readonly minBytes: number;
  private readonly steps: FetchSteps;
  private readonly onComplete: (read: FetchRead) => void;
  private readonly timer: Timer;
  private tierTimer: Timer | undefined;
  private isTierWaitOver = false;
  private isScheduled = false;
  private isLoading = false;
  /** A partition reported progress during the disk read. */
  private hasProgress = false;
  private isExpired = false;
  private isDone = false;

  constructor(
    timers: Timers,
    context: FetchContext,
    params: Pick<FetchParams, 'minBytes' | 'maxWaitMs' | 'ignoresHighWatermark'>,
    steps: FetchSteps,
    onComplete: (read: FetchRead) => void,
  ) {
    this.timers = timers;
    this.context = context;
    this.minBytes = params.minBytes;
    this.steps = steps;
    this.onComplete = onComplete;
    this.timer = timers.after(Math.max(0, params.maxWaitMs), () => this.expire());
    const { ignoresHighWatermark } = params;
    context.listen(progress => {
      if (progress !== 'highWatermark' || !ignoresHighWatermark) this.lookSoon();
    });
  }

  private lookSoon(): void {
    if (this.isLoading) this.hasProgress = true;
    if (this.isScheduled || this.isLoading || this.isDone) return;
    this.isScheduled = true;
    this.timers.soon(() => {
      this.isScheduled = false;
      if (this.isDone || this.isLoading) return;
      this.look();
    });
  }

  private look(): void {
    const read = this.steps.read();
    const isEnough = this.isExpired || read.mustAnswer || read.sizeInBytes >= this.minBytes;
    if (isEnough && !this.waitsForTier(read)) this.finish(read);
    else this.pass(read);
  }

  private waitsForTier(read: FetchRead): boolean {
    return !this.isTierWaitOver && onlyAwaitsTier(read);
  }

  /** Drops `read`, which has too little, and goes on waiting. */
  pass(read: FetchRead): void {
    read.reads.forEach(releaseRead);
    if (!read.awaitsTier) return;
    this.tierTimer ??= this.timers.after(this.steps.tierWaitMs(), () => {
      this.isTierWaitOver = true;
      this.expire();
    });
  }

  private expire(): void {
    this.isExpired = true;
    if (!this.isDone && !this.isLoading) this.look();
  }

  /** Ends the wait without an answer: the client is gone. */
  cancel(): void {
    if (this.isDone) return;
    this.end();
    this.context.abandon();
  }

  private end(): void {
    this.isDone = true;
    this.timer.cancel();
    this.tierTimer?.cancel();
    this.context.listen(undefined);
  }

  /** Responds with `read`, after loading its on-disk records. */
  finish(read: FetchRead): void {
    if (read.isCold) void this.load(read);
    else this.complete(read);
  }

  private async load(read: FetchRead): Promise<void> {
    this.isLoading = true;
    this.hasProgress = false;
    const loaded = await this.steps.load(read, () => this.isDone);
    this.isLoading = false;
    if (this.isDone) loaded.reads.forEach(releaseRead);
    else if (loaded.sizeInBytes > 0 || loaded.mustAnswer || (this.isExpired && !this.waitsForTier(loaded)))
      this.complete(loaded);
    else {
      this.pass(loaded);
      if (this.hasProgress) this.lookSoon();
    }
  }

  private complete(read: FetchRead): void {
    this.end();
    this.onComplete(read);
  }
}
