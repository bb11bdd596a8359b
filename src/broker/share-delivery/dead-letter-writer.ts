import { Backoff } from '../../common/base/backoff.ts';
import { add64, diff64, type Offset } from '../../common/base/int64.ts';
import type { LogFields } from '../../common/base/logger.ts';
import { Errors, errorName, isRetriable, KafkaError } from '../../common/protocol/errors.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import { type DeadLetter, deadLetterBatch, RecordsPending, readCopies } from './dead-letter-batch.ts';
import type { DeadLetterQueue } from './dead-letter-queue.ts';
import { RecordSelector } from './record-selector.ts';
import { RecordState, type StateBatch } from './record-state.ts';
import type { ShareDeliveryConfig } from './delivery-config.ts';
import type { ShareLog, ShareTopicPartition } from './share-log.ts';

/** The most letters in one batch. Building and appending them takes a few ms. */
const LETTERS_MAX = 250;
/** The pause after the first failure. It doubles with each further one. */
const BACKOFF = new Backoff(100, 10_000);
/** The retries without a warning, for about 3 s. A new topic or a new leader takes a moment to become known. */
const QUIET_RETRIES = 5;

const GIVEN_UP =
  'a share group has given up records; their dead letters name them, and the console sends them again from there';

/** Errors that a single letter can cause for its whole batch. */
const LETTER_ERRORS: ReadonlySet<number> = new Set([
  Errors.MESSAGE_TOO_LARGE,
  Errors.RECORD_LIST_TOO_LARGE,
  Errors.INVALID_RECORD,
]);

export interface DeadLetterWriterOptions {
  readonly runtime: Runtime;
  readonly queue: DeadLetterQueue;
  readonly groupId: string;
  readonly source: ShareTopicPartition;
  readonly log: ShareLog;
  /** The offset to which the offsets of {@link StateBatch} are relative. */
  readonly origin: Offset;
  readonly config: () => ShareDeliveryConfig;
  /** The start offset of the share partition, relative to `origin`. It follows the start of the log. */
  readonly startOffset: () => number;
  /** Called with records that need no dead letter any more, so that they can be archived. */
  readonly onDone: (records: readonly StateBatch[]) => void;
  /** Called before each attempt that follows a pause. */
  readonly onRetry: () => void;
}

/** Consecutive records that wait for their dead letters. */
interface Pending extends StateBatch {
  /**
   * Set for a single record whose letter exceeded `max.message.bytes`: the size that it needs. This avoids rereading
   * it.
   */
  readonly neededBytes?: number;
}

/**
 * Writes the dead letters of one share partition (KIP-1191), one batch at a time: one record for each offset, in the
 * partition whose number is the source partition modulo the topic's partition count.
 *
 * | failure                                             | result                                               |
 * |-----------------------------------------------------|------------------------------------------------------|
 * | the topic or the source log cannot be used now      | all letters wait and are tried again                 |
 * | the topic refuses one letter, for its size or key   | that letter waits and is tried again; the others go  |
 * | a record is beyond its retention                    | the log keeps it: see `DeadLetterHolds`              |
 * | the log deletes a record while its letter waits     | the letter is lost, logged and counted               |
 */
export class DeadLetterWriter {
  private readonly options: DeadLetterWriterOptions;
  /** The records for the next batches. */
  private ready: Pending[] = [];
  /** Single records whose letters the topic has refused. They become ready after the pause. */
  private refused: Pending[] = [];
  private pendingCount = 0;
  /** Halved whenever the topic refuses a batch, until the refused letter is alone in its batch. */
  private lettersMax = LETTERS_MAX;
  private retries = 0;
  private retryTimer: Timer | undefined;
  private state: 'idle' | 'writing' | 'paused' | 'closed' = 'idle';

  constructor(options: DeadLetterWriterOptions) {
    this.options = options;
  }

  /** The number of letters that are not written yet. */
  get count(): number {
    return this.pendingCount;
  }

  /** Queues letters for the ARCHIVING records among `batches`. */
  add(batches: readonly StateBatch[]): void {
    for (const batch of batches) {
      if (batch.state !== RecordState.ARCHIVING) continue;
      this.ready.push(batch);
      this.pendingCount += batch.last - batch.first + 1;
    }
    if (this.state === 'idle' && this.ready.length > 0) void this.drain();
  }

  /** Stops writing. The next leader finds the records in the stored state. */
  close(): void {
    const isWriting = this.state === 'writing';
    this.state = 'closed';
    this.retryTimer?.cancel();
    // A drain in progress holds some of the letters, and does this when it ends.
    if (!isWriting) this.dropPassed();
  }

  private get isClosed(): boolean {
    return this.state === 'closed';
  }

  private async drain(isRetry = false): Promise<void> {
    const { queue, groupId, runtime, log, origin } = this.options;
    this.state = 'writing';
    let hasFailed = false;
    try {
      if (isRetry) this.dropBelow(diff64(log.logStartOffset, origin));
      while (this.ready.length > 0 && !this.isClosed) {
        // Write each batch in a new turn of the event loop, not in the turn of the acknowledgement.
        await runtime.turns.answers.next();
        try {
          await queue.inTurn(groupId, () => this.writeBatch());
        } catch (error) {
          if (!(error instanceof RecordsPending)) throw error;
          await error.pending;
        }
      }
    } catch (error) {
      hasFailed = true;
      const isPassing =
        error instanceof KafkaError && isRetriable(error.code) && this.retries < QUIET_RETRIES;
      if (!this.isClosed && !isPassing) this.warnOfWait(reasonOf(error));
    }
    if (this.isClosed) {
      this.dropPassed();
      return;
    }
    this.state = hasFailed ? 'paused' : 'idle';
    this.lettersMax = LETTERS_MAX;
    if (this.pendingCount === 0) this.retries = 0;
    else this.retryTimer ??= runtime.timers.after(BACKOFF.delayMs(this.retries), () => this.retry());
  }

  private retry(): void {
    this.retryTimer = undefined;
    this.retries++;
    this.options.onRetry();
    // A drain in progress sets the timer again when it ends.
    if (this.state === 'writing') return;
    this.ready = this.ready.concat(this.refused);
    this.refused = [];
    if (!this.isClosed) void this.drain(true);
  }

  /** The start offset has passed deleted records, so the next leader will not find their letters in the state. */
  private dropPassed(): void {
    this.ready = this.ready.concat(this.refused.splice(0));
    this.dropBelow(this.options.startOffset());
  }

  /**
   * Gives up the letters of the records below `start`, which the log has deleted. These records no longer count as in
   * flight, so nothing else would limit the number of their letters.
   */
  private dropBelow(start: number): void {
    const { queue, groupId, source, origin } = this.options;
    const lost = this.ready
      .filter(({ first }) => first < start)
      .map(each => ({ ...each, last: Math.min(each.last, start - 1) }))
      .sort((a, b) => a.first - b.first);
    if (lost.length === 0) return;
    this.ready = this.ready
      .filter(({ last }) => last >= start)
      .map(each => ({ ...each, first: Math.max(each.first, start) }));
    const count = countOf(lost);
    queue.countLoss(groupId, source.topic, count);
    queue.lossLogger.warn(
      'dead letters are lost: the log deleted their records while they waited; DeleteRecords and a disk that is short of space do not wait for letters, so remove the cause of the wait',
      {
        ...this.subject,
        count,
        offsets: `${add64(origin, lost[0]!.first)}-${add64(origin, lost.at(-1)!.last)}`,
      },
    );
    this.finish(lost);
  }

  private async writeBatch(): Promise<void> {
    if (this.isClosed) return;
    const { deadLetterTopic, usesDefaultTopic, copiesDeadLetters } = this.options.config();
    if (deadLetterTopic === '') {
      const all = this.ready.splice(0);
      const message =
        'records are archived without dead letters: the group has no dead-letter topic any more';
      this.warn(message, { count: countOf(all) });
      this.finish(all);
      return;
    }
    const { queue, source } = this.options;
    const { partitionCount, maxMessageBytes } = await queue.topic(deadLetterTopic);
    const taken = this.take(copiesDeadLetters ? maxMessageBytes : Number.POSITIVE_INFINITY);
    if (taken.length === 0) return;
    try {
      const { records, count, uncopied } = await this.build(taken, copiesDeadLetters, maxMessageBytes);
      if (this.isClosed) return;
      if (records.length > maxMessageBytes) {
        this.refuseAsTooLarge({ ...taken.shift()!, neededBytes: records.length });
        return;
      }
      const refusal = await refusalOf(
        queue.append(deadLetterTopic, source.partition % partitionCount, records),
      );
      if (refusal === undefined) {
        this.warnOfUncopied(uncopied);
        // Nobody has chosen the default topic, so nobody may be watching it.
        if (usesDefaultTopic) this.warn(GIVEN_UP, { count });
        this.finish(taken.splice(0, count));
        this.lettersMax = Math.min(2 * this.lettersMax, LETTERS_MAX);
      } else if (count > 1) this.lettersMax = count >> 1;
      else this.refuse(taken.shift()!, reasonOf(refusal));
    } finally {
      this.ready = taken.concat(this.ready);
    }
  }

  /**
   * Takes the next records out of {@link ready}, one entry each and in order. Refuses records known to exceed
   * `maxBytes`.
   */
  private take(maxBytes: number): Pending[] {
    const { ready } = this;
    ready.sort((a, b) => a.first - b.first);
    const taken: Pending[] = [];
    let at = 0;
    while (at < ready.length && taken.length < this.lettersMax) {
      const next = ready[at]!;
      if ((next.neededBytes ?? 0) > maxBytes) this.refuseAsTooLarge(next);
      else taken.push({ ...next, last: next.first });
      if (next.first === next.last) at++;
      else ready[at] = { ...next, first: next.first + 1 };
    }
    ready.splice(0, at);
    return taken;
  }

  /** Builds a batch for the first `count` of `taken`. `uncopied` are the offsets whose record could not be copied. */
  private async build(taken: readonly Pending[], hasCopies: boolean, maxBytes: number) {
    const { runtime, groupId, source, log, origin, config } = this.options;
    // A topic that a group names gets the headers of Apache Kafka, and no others.
    const hasTopicId = config().usesDefaultTopic;
    const letters = taken.map(({ first, deliveryCount, cause = 'rejected' }): DeadLetter => {
      return { groupId, source, offset: add64(origin, first), deliveryCount, cause, hasTopicId };
    });
    const offsets = letters.map(({ offset }) => offset);
    const copies = hasCopies
      ? await readCopies(log, offsets, new RecordSelector(runtime.executor, log))
      : offsets.map(() => ({ key: null, value: null }));
    const { records, count } = deadLetterBatch(letters, copies, maxBytes, runtime.clock.wallMs());
    return { records, count, uncopied: offsets.slice(0, count).filter((_, at) => copies[at] === undefined) };
  }

  private finish(records: readonly Pending[]): void {
    this.pendingCount -= countOf(records);
    if (!this.isClosed) this.options.onDone(records);
  }

  private refuseAsTooLarge(record: Pending): void {
    const reason =
      `the letter is larger than the dead-letter topic allows; raise its max.message.bytes to ${record.neededBytes}, ` +
      'or set errors.deadletterqueue.copy.record.enable=false for the group';
    this.refuse(record, reason);
  }

  private refuse(record: Pending, reason: string): void {
    this.refused.push(record);
    this.warnOfWait(reason, { offset: String(add64(this.options.origin, record.first)) });
  }

  private warnOfWait(reason: string, fields: LogFields = {}): void {
    const message =
      'dead letters wait; once its records in flight reach their limit, the group gets no new ones';
    this.warn(message, { reason, waiting: this.pendingCount, ...fields });
  }

  private warnOfUncopied(offsets: readonly Offset[]): void {
    if (offsets.length === 0) return;
    const { queue, groupId, source } = this.options;
    queue.countLoss(groupId, source.topic, offsets.length);
    const message = 'dead letters were written without key and value: their records are gone or corrupt';
    this.warn(message, { count: offsets.length, offset: String(offsets[0]) });
  }

  private warn(message: string, fields: LogFields): void {
    const { queue, groupId } = this.options;
    queue.logger.warn(`${message} ${groupId}`, message, { ...this.subject, ...fields });
  }

  private get subject(): LogFields {
    const {
      groupId,
      source: { topic, partition },
      config,
    } = this.options;
    return { group: groupId, topic, partition, deadLetterTopic: config().deadLetterTopic };
  }
}

function countOf(records: readonly StateBatch[]): number {
  return records.reduce((sum, { first, last }) => sum + last - first + 1, 0);
}

/** Resolves with the error of `append` if it is one of {@link LETTER_ERRORS}. Rejects with any other error. */
async function refusalOf(append: Promise<void>): Promise<KafkaError | undefined> {
  try {
    await append;
    return undefined;
  } catch (error) {
    if (error instanceof KafkaError && LETTER_ERRORS.has(error.code)) return error;
    throw error;
  }
}

function reasonOf(error: unknown): string {
  return error instanceof KafkaError ? `${errorName(error.code)}: ${error.message}` : String(error);
}
