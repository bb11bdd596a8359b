import { max64, min64, type Offset } from '../../common/base/int64.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { storedBatchesOf } from '../../common/record/stored-batch.ts';
import type { Clock, Timer } from '../../common/runtime/runtime.ts';
import { isDiskError } from '../log/disk/log-directory-state.ts';
import type { LogEnvironment } from '../log/state/log-environment.ts';
import { SegmentGoneError } from '../log/segment/segment-indexes.ts';
import { runInTurns } from '../log/segment/read-steps.ts';
import type { Hold } from '../log/state/holds.ts';
import type { ReadLimit } from '../log/state/read-limit.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import { AppendTimes } from './append-times.ts';
import { type DueEnd, isStamped, searchDue } from './due-search.ts';
import { searchRemoteDue } from './remote-due-search.ts';

/** The shortest time between two searches. Batches that become due within it are released together. */
const PAUSE_MIN_MS = 25;
/** The longest time between two searches while a batch waits, since the wall clock may step. */
const PAUSE_MAX_MS = 10_000;
/** The time after which a search is repeated that has failed, or has ended at corruption. */
const RETRY_MS = 1_000;

export const DELAY_HOLD: Hold<UnifiedLog> = {
  stops: ['retention', 'localCopies', 'compaction'],
  reason: 'The records are not due yet. They stay until delivery.delay.ms has passed.',
  from: ({ readers }) => (readers.readLimit instanceof LogDelay ? readers.readLimit.offset : undefined),
};

/** Gives the log a {@link LogDelay} for as long as its topic has `delivery.delay.ms`. */
export function attachDelay(log: UnifiedLog): void {
  const { readers } = log;
  const { readLimit } = readers;
  if (log.config.deliveryDelayMs > 0 && !log.disk.isClosed) {
    const delay = readLimit instanceof LogDelay ? readLimit : new LogDelay(log);
    readers.readLimit = delay;
    delay.reconsider();
  } else if (readLimit !== undefined) {
    readers.readLimit = undefined;
    readLimit.stop();
    readers.listener?.onReadable?.();
  }
}

/**
 * Keeps the *due offset* of one replica: the batches below it are committed, and were appended at least
 * `delivery.delay.ms` ago. Nothing is stored. Each replica finds the offset from the timestamps in its log, with one
 * timer that waits for the first batch that is not due. The offset falls only with the high watermark.
 */
export class LogDelay implements ReadLimit {
  private readonly environment: LogEnvironment;
  private readonly clock: Clock;
  private readonly log: UnifiedLog;
  private readonly times: AppendTimes;
  private foundOffset: Offset = 0;
  /** No further batch is due before this time, as far as the last search knows. Monotonic clock, ms. */
  private nextDueMs = Number.NEGATIVE_INFINITY;
  private lastSearchMs = Number.NEGATIVE_INFINITY;
  private timer: Timer | undefined;
  private searching: Promise<void> | undefined;
  /** Why the last search has failed. */
  private failure: string | undefined;
  private hasSearched = false;
  private isStopped = false;

  constructor(log: UnifiedLog) {
    this.environment = log.environment;
    this.clock = log.environment.runtime.clock;
    this.log = log;
    this.times = new AppendTimes(this.clock);
  }

  /** The cleaner has met only due records. They stay visible, because they may have replaced visible ones. */
  get offset(): Offset {
    const { logStartOffset, cleanerCheckpoint = 0, highWatermark } = this.log;
    return min64(max64(this.foundOffset, max64(logStartOffset, cleanerCheckpoint)), highWatermark);
  }

  /** False before the first search and after a failed one: {@link offset} may then be far too low. */
  get isKnown(): boolean {
    return !this.isWaiting || (this.hasSearched && this.failure === undefined);
  }

  onAppend(records: Buffer, freshFrom: Offset | undefined): void {
    for (const batch of storedBatchesOf(records)) {
      const { baseOffset, maxTimestamp } = batch;
      if (isStamped(batch))
        this.times.add(baseOffset, maxTimestamp, freshFrom !== undefined && baseOffset >= freshFrom);
    }
  }

  onHighWatermarkUpdated(): void {
    this.foundOffset = min64(this.foundOffset, this.log.highWatermark);
    if (this.offset === this.log.highWatermark) this.reconsider();
    else this.schedule();
  }

  /** Searches again soon, because the delay or the waiting batch has changed. */
  reconsider(): void {
    this.nextDueMs = Number.NEGATIVE_INFINITY;
    this.cancelTimer();
    this.schedule();
  }

  /** After a start the offset is too low at first, and a consumer that begins there would get old records. */
  async refresh(): Promise<void> {
    await this.searching;
    if (!this.isWaiting) return;
    if (this.clock.monotonicMs() >= this.nextDueMs) await this.search();
    this.checkKnown();
  }

  checkKnown(): void {
    if (this.isKnown) return;
    const reason = this.failure ?? 'the log is being searched';
    throw new KafkaError(Errors.OFFSET_NOT_AVAILABLE, `the due records are not known: ${reason}`);
  }

  takeOver(other: LogDelay): void {
    this.foundOffset = other.offset;
    this.times.takeOver(other.times);
  }

  stop(): void {
    this.isStopped = true;
    this.cancelTimer();
  }

  private get isWaiting(): boolean {
    return !this.isStopped && !this.log.isOffline && this.offset < this.log.highWatermark;
  }

  private cancelTimer(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }

  private schedule(): void {
    if (this.timer !== undefined || this.searching !== undefined || !this.isWaiting) return;
    const waitMs = Math.max(this.nextDueMs, this.lastSearchMs + PAUSE_MIN_MS) - this.clock.monotonicMs();
    const pauseMs = Math.min(Math.max(0, Math.ceil(waitMs)), PAUSE_MAX_MS);
    this.timer = this.environment.runtime.timers.after(pauseMs, () => void this.search());
  }

  /** Never rejects. */
  private search(): Promise<void> {
    this.cancelTimer();
    const isNeeded = this.isWaiting;
    this.searching ??= this.advance().then(() => {
      this.hasSearched ||= isNeeded;
      this.searching = undefined;
      this.schedule();
    });
    return this.searching;
  }

  private async advance(): Promise<void> {
    const { log, clock } = this;
    const { highWatermark } = log;
    this.lastSearchMs = clock.monotonicMs();
    while (this.isWaiting && this.offset < highWatermark) {
      const { life, config } = log;
      const from = this.offset;
      const { shiftMs, endOffset = highWatermark } = this.times.from(from);
      const to = min64(endOffset, min64(highWatermark, log.highWatermark));
      const waitMs = shiftMs + config.deliveryDelayMs;
      const found = await this.find(from, to, Math.floor(clock.monotonicMs() - waitMs)).catch(
        (error: unknown) => ({ error }),
      );
      const isGone = 'error' in found && found.error instanceof SegmentGoneError;
      if (isGone || log.life !== life || log.config !== config) continue;
      if ('error' in found) return this.onFailure(found.error);
      this.failure = undefined;
      this.foundOffset = min64(found.offset, log.highWatermark);
      if (found.offset > from) log.readers.listener?.onReadable?.();
      if (found.offset >= to) continue;
      this.nextDueMs =
        found.timestamp === undefined ? clock.monotonicMs() + RETRY_MS : Number(found.timestamp) + waitMs;
      return;
    }
    this.nextDueMs = Number.NEGATIVE_INFINITY;
  }

  /** Asks the tier only if no local batch is due, since the remote batches were appended before the local ones. */
  private async find(from: Offset, to: Offset, latestMs: number): Promise<DueEnd> {
    const { log } = this;
    const localStart = log.localLogStartOffset;
    const local = await runInTurns(searchDue(log, max64(from, localStart), to, latestMs));
    if (from >= localStart || local.offset > localStart) return local;
    return (await searchRemoteDue(log, from, localStart, latestMs)) ?? local;
  }

  /** A bad block does not take the log directory offline here. The check of the segment decides that. */
  private onFailure(error: unknown): void {
    const { log } = this;
    if (isDiskError(error)) log.corruption.suspectAt(this.offset);
    // The tier is not open during the first moments of a broker.
    const isExpected = error instanceof KafkaError && error.code === Errors.REPLICA_NOT_AVAILABLE;
    if (this.failure !== String(error) && !isExpected) {
      const fields = { log: log.directory, error: String(error) };
      this.environment.logger.warn('delayed records cannot be read: consumers wait until they can', fields);
    }
    this.failure = String(error);
    this.nextDueMs = this.clock.monotonicMs() + RETRY_MS;
  }
}
