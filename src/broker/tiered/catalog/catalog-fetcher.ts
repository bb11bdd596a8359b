import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { batchesOf } from '../../../common/record/record-batch.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import type { CatalogChannel, FetchedRecords } from './catalog-channel.ts';
import type { CatalogCursor } from './catalog-cursor.ts';

/** The wait of an idle fetch. A new record ends it at once. */
const LONG_POLL_MS = 10_000;
const RETRY_MIN_MS = 100;
const RETRY_MAX_MS = 5_000;

export interface CatalogFetcherOptions {
  readonly runtime: Runtime;
  readonly channel: CatalogChannel;
  readonly topicId: Uuid;
  /** Called after each answer and each failure, with the number of records that were applied. */
  readonly onRound: (records: number) => void;
}

/** The pause before the next attempt at something that has been failing for `failingMs`. */
export function retryDelayMs(failingMs: number): number {
  return Math.min(RETRY_MAX_MS, Math.max(RETRY_MIN_MS, Math.round(failingMs / 2)));
}

/** The reason for a failed request about the catalog, as a part of a sentence. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof KafkaError)) return error instanceof Error ? error.message : String(error);
  if (error.code === Errors.TOPIC_AUTHORIZATION_FAILED)
    return 'TOPIC_AUTHORIZATION_FAILED: the principal of the inter-broker listener needs Read and Write on the topic';
  const name = errorName(error.code);
  return error.message === name ? name : `${name}: ${error.message}`;
}

/** Follows the partitions of `__remote_log_metadata` that one broker leads, with one long poll. It never gives up. */
export class CatalogFetcher {
  private readonly options: CatalogFetcherOptions;
  private readonly leader: number;
  private readonly cursors: readonly CatalogCursor[];
  private readonly stopping = new AbortController();
  private appliedRecords = 0;

  constructor(options: CatalogFetcherOptions, leader: number, cursors: readonly CatalogCursor[]) {
    this.options = options;
    this.leader = leader;
    this.cursors = cursors;
    void this.run();
  }

  /** The fetcher touches no cursor after this call. */
  stop(): void {
    this.stopping.abort();
  }

  private async run(): Promise<void> {
    const { runtime, onRound } = this.options;
    const { signal } = this.stopping;
    while (!signal.aborted) {
      const nowMs = runtime.clock.monotonicMs();
      const pauseOf = ({ failure }: CatalogCursor) => Math.ceil((failure?.retryAtMs ?? 0) - nowMs);
      const due = this.cursors.filter(cursor => pauseOf(cursor) <= 0);
      const waitMs = Math.min(LONG_POLL_MS, ...this.cursors.map(pauseOf).filter(pauseMs => pauseMs > 0));
      const before = this.appliedRecords;
      try {
        if (due.length === 0) await sleep(runtime.timers, waitMs, signal);
        else await this.fetch(await this.withLoadTargets(due), waitMs);
      } catch (error) {
        if (!signal.aborted) for (const cursor of due) this.fail(cursor, error);
      }
      if (!signal.aborted && due.length > 0) onRound(this.appliedRecords - before);
    }
  }

  /** Asks for the end offsets that the cursors lack. Returns the cursors that have one. */
  private async withLoadTargets(cursors: readonly CatalogCursor[]): Promise<CatalogCursor[]> {
    const lacking = cursors.filter(({ loadTarget }) => loadTarget === undefined);
    if (lacking.length > 0) {
      const ends = await this.unlessStopped(this.options.channel.listOffsets(this.leader, lacking, 'latest'));
      for (const cursor of lacking) {
        const end = ends.find(({ index }) => index === cursor.index);
        if (end?.errorCode === Errors.NONE) cursor.loadTarget = end.offset;
        else this.fail(cursor, new KafkaError(end?.errorCode ?? Errors.UNKNOWN_SERVER_ERROR));
      }
    }
    return cursors.filter(({ loadTarget }) => loadTarget !== undefined);
  }

  private async fetch(cursors: readonly CatalogCursor[], waitMs: number): Promise<void> {
    if (cursors.length === 0) return;
    const { channel, topicId } = this.options;
    // Even an empty answer is news for a cursor that has failed, or that needs no more records to be loaded.
    const isUrgent = cursors.some(
      ({ isLoaded, offset, loadTarget, failure }) =>
        failure !== undefined || (!isLoaded && offset >= loadTarget!),
    );
    // A cursor that has failed since the wait was computed must get its next attempt in time.
    const hasFailure = this.cursors.some(({ failure }) => failure !== undefined);
    const answers = await this.unlessStopped(
      channel.fetch({
        leader: this.leader,
        topicId,
        positions: cursors,
        maxWaitMs: isUrgent ? 0 : hasFailure && waitMs === LONG_POLL_MS ? RETRY_MIN_MS : waitMs,
        signal: this.stopping.signal,
      }),
    );
    for (const cursor of cursors) {
      try {
        const answer = answers.find(({ index }) => index === cursor.index);
        if (answer === undefined)
          throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, 'the answer leaves it out');
        await this.take(cursor, answer);
      } catch (error) {
        if (this.stopping.signal.aborted) return;
        this.fail(cursor, error);
      }
    }
  }

  private async take(cursor: CatalogCursor, answer: FetchedRecords): Promise<void> {
    this.stopping.signal.throwIfAborted();
    if (answer.hasDiverged || answer.errorCode === Errors.OFFSET_OUT_OF_RANGE) return this.relocate(cursor);
    if (answer.errorCode !== Errors.NONE) throw new KafkaError(answer.errorCode);
    const { background } = this.options.runtime.turns;
    const isOver = background.begin();
    for (const batch of batchesOf(answer.records)) {
      cursor.apply(batch);
      this.appliedRecords += batch.count;
      if (isOver()) await this.unlessStopped(background.next());
    }
    cursor.onFetched(answer.logStartOffset);
  }

  /** Moves a cursor whose position is not in the leader's log. */
  private async relocate(cursor: CatalogCursor): Promise<void> {
    const [start] = await this.unlessStopped(
      this.options.channel.listOffsets(this.leader, [cursor], 'earliest'),
    );
    if (start?.errorCode !== Errors.NONE)
      throw new KafkaError(start?.errorCode ?? Errors.UNKNOWN_SERVER_ERROR);
    if (start.offset > cursor.offset) cursor.skipTo(start.offset);
    // The leader has dropped the epoch of the last record together with that record.
    else if (start.offset === cursor.offset && cursor.lastEpoch >= 0) cursor.lastEpoch = -1;
    else if (start.offset === cursor.offset) throw new KafkaError(Errors.OFFSET_OUT_OF_RANGE);
    else cursor.startOver();
  }

  private fail(cursor: CatalogCursor, error: unknown): void {
    const nowMs = this.options.runtime.clock.monotonicMs();
    const sinceMs = cursor.failure?.sinceMs ?? nowMs;
    const reason = `${reasonOf(error)} (broker ${this.leader})`;
    cursor.failure = { reason, sinceMs, retryAtMs: nowMs + retryDelayMs(nowMs - sinceMs) };
  }

  private async unlessStopped<T>(pending: Promise<T>): Promise<T> {
    const result = await pending;
    this.stopping.signal.throwIfAborted();
    return result;
  }
}
