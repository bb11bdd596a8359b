import { type Int64, type LeaderEpoch, max64, min64, type Offset } from '../../../common/base/int64.ts';
import {
  type FetchPosition,
  type FetchQuery,
  partitionAnswersOf,
} from '../../../common/client/cluster/fetch.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import { type FetchResponse, Verdict } from '../../../common/protocol/messages/01-fetch.ts';
import { storedBatchAt } from '../../../common/record/stored-batch.ts';
import type { DiskError } from '../../../common/runtime/runtime.ts';
import { type Copy, CorruptCopyError } from '../../log-features/repair/copy-source.ts';
import { batchSample, segmentFiles } from '../../log-features/comparison/batch-samples.ts';
import { STEP_BYTES } from '../../log-features/comparison/digest-task.ts';
import { RecordComparison } from '../../log-features/comparison/record-comparison.ts';
import type { Fate, RemovedReplica } from '../../log/directories/removed-replicas.ts';
import type { LogManager } from '../../log/directories/log-manager.ts';

/** The clocks of two brokers may differ by this factor in their speed. */
const DRIFT = 1.01;
/** An agreement counts for this long, because the other broker's files may have changed since. */
const AGREEMENT_MS = 60_000;
/** After an error, a comparison pauses for this multiple of the time that it has taken. */
const PAUSE_FACTOR = 4;

export interface EpochQuery {
  readonly partition: number;
  readonly currentLeaderEpoch: LeaderEpoch;
  readonly leaderEpoch: LeaderEpoch;
}

export interface OtherReplicas {
  fetch(brokerId: number, query: FetchQuery): Promise<FetchResponse>;
  /** As `CopySource.read`. */
  read(brokerId: number, position: FetchPosition, maxBytes: number): Promise<Copy>;
  /** Sends OffsetForLeaderEpoch. */
  epochEnd(
    brokerId: number,
    topic: string,
    query: EpochQuery,
  ): Promise<{ errorCode: number; leaderEpoch: LeaderEpoch; endOffset: Offset } | undefined>;
}

type Place = Omit<FetchPosition, 'offset'>;

/** The parts that all comparisons of a broker share. */
export interface ComparisonContext {
  readonly logManager: LogManager;
  readonly signal: AbortSignal;
  /** One comparison of each kind runs at a time. These never reject. */
  readonly queues: Record<'samples' | 'records', Promise<void>>;
}

/** The comparison of the contents with one broker's. */
interface Attempt {
  readonly kind: keyof ComparisonContext['queues'];
  /** The last verdict shows that the records below this offset were deleted on purpose. */
  from: Offset;
  /** An error stays until the next attempt has ended. */
  result: Fate | 'pending' | Error;
  /** When the next attempt may begin. Monotonic clock. */
  expiresMs: number;
}

/** The fate if no other replica gives a better response; `undefined` if this one must be asked again. */
export function fateFor(replica: RemovedReplica, response: FetchResponse): Fate | undefined {
  const { verdict } = response;
  const [answer] = partitionAnswersOf(response);
  if (answer === undefined || verdict === Verdict.PENDING) return undefined;
  const startsLater = answer.logStartOffset > replica.start;
  if (verdict !== Verdict.NONE) {
    const isVerified = verdict === Verdict.WHOLE || verdict === Verdict.WITH_GAPS;
    return isVerified && !(replica.isKept && startsLater) ? 'delete' : 'stray';
  }
  // Apache Kafka and earlier releases only fetch. They verify no files, and do not tell why their log starts later.
  if (answer.hasDiverged || answer.errorCode === Errors.OFFSET_OUT_OF_RANGE) return 'stray';
  if (answer.errorCode !== Errors.NONE) return undefined;
  return startsLater ? 'stray' : 'delete';
}

/** Compares a removed replica with the remaining ones. A rejection shows nothing: the caller must ask again. */
export class ReplicaComparison {
  private readonly context: ComparisonContext;
  private readonly replica: RemovedReplica;
  private readonly place: Place;
  /** By kind, broker id and broker epoch, because a broker can return with other files. */
  private readonly attempts = new Map<string, Attempt>();

  constructor(context: ComparisonContext, replica: RemovedReplica, place: Place) {
    this.context = context;
    this.replica = replica;
    this.place = place;
  }

  /**
   * Ends the claim where a follower would truncate its log. The leader that the reassignment has elected had all
   * committed records then. It responds only within that epoch, so it cannot have lost any in a crash since.
   */
  async closeTail(others: OtherReplicas, leader: number, currentLeaderEpoch: LeaderEpoch): Promise<void> {
    const { replica, place } = this;
    const { openTail, partition, epoch: leaderEpoch } = replica;
    if (openTail?.electedEpoch !== currentLeaderEpoch || replica.end <= openTail.highWatermark) return;
    const end = await others.epochEnd(leader, place.topic, { partition, currentLeaderEpoch, leaderEpoch });
    if (end?.errorCode !== Errors.NONE)
      throw new Error(errorName(end?.errorCode ?? Errors.UNKNOWN_SERVER_ERROR));
    if (end.leaderEpoch === leaderEpoch && end.endOffset >= openTail.highWatermark)
      replica.end = min64(replica.end, end.endOffset);
    replica.openTail = undefined;
  }

  /** The fate if no other replica gives a better one. `pending`: the broker's check or the comparison goes on. */
  async fateAt(others: OtherReplicas, brokerId: number, brokerEpoch?: Int64): Promise<Fate | 'pending'> {
    const { start, end, epoch, sinceMs } = this.replica;
    const removedAgoMs = Math.ceil((this.nowMs - sinceMs) * DRIFT);
    const positions = [{ ...this.place, offset: end, logStartOffset: start, lastFetchedEpoch: epoch }];
    const response = await others.fetch(brokerId, { positions, maxBytes: 1, removedAgoMs });
    if (response.verdict === Verdict.PENDING) return 'pending';
    const [answer] = partitionAnswersOf(response);
    const fate = fateFor(this.replica, response);
    if (fate === undefined) throw new Error(errorName((answer ?? response).errorCode));
    if (fate === 'stray') return fate;
    const kind = this.replica.mayHaveGaps || response.verdict === Verdict.WITH_GAPS ? 'records' : 'samples';
    const key = `${kind} ${brokerId} ${brokerEpoch}`;
    const attempt = this.attempts.get(key) ?? { kind, from: start, result: 'pending', expiresMs: -Infinity };
    this.attempts.set(key, attempt);
    attempt.from = max64(start, answer!.logStartOffset);
    if (this.nowMs >= attempt.expiresMs) {
      const { queues } = this.context;
      attempt.expiresMs = Infinity;
      if (attempt.result === 'delete') attempt.result = 'pending';
      queues[kind] = queues[kind].then(() => this.run(attempt, others, brokerId));
    }
    if (typeof attempt.result !== 'string') throw attempt.result;
    return attempt.result;
  }

  private get nowMs(): number {
    return this.context.logManager.environment.runtime.clock.monotonicMs();
  }

  private async run(attempt: Attempt, others: OtherReplicas, brokerId: number): Promise<void> {
    const { logManager, signal } = this.context;
    const { path, end, directory } = this.replica;
    const isByRecord = attempt.kind === 'records';
    const read = (offset: Offset) =>
      others.read(brokerId, { ...this.place, offset }, isByRecord ? STEP_BYTES : 1);
    const startMs = this.nowMs;
    try {
      signal.throwIfAborted();
      await directory.state.changesDone(directory.path);
      const isCompacted = logManager.configOf(this.place.topic).cleanupPolicy.has('compact');
      const agrees = isByRecord
        ? new RecordComparison(logManager.environment, { path, end, read, isCompacted, signal }).agreesFrom(
            attempt.from,
          )
        : this.samplesAgree(attempt, read);
      attempt.result = (await agrees) ? 'delete' : 'stray';
    } catch (error) {
      // ENOENT: an operator is removing the files.
      const isFinal = error instanceof CorruptCopyError || (error as DiskError).code === 'ENOENT';
      attempt.result = isFinal ? 'stray' : (error as Error);
    }
    const { nowMs } = this;
    if (attempt.result !== 'stray')
      attempt.expiresMs =
        nowMs + (attempt.result === 'delete' ? AGREEMENT_MS : (nowMs - startMs) * PAUSE_FACTOR);
  }

  /** Valid files of another partition, which an operator has put there, can have the right offsets and epochs. */
  private async samplesAgree(attempt: Attempt, read: (offset: Offset) => Promise<Copy>): Promise<boolean> {
    const { disk } = this.context.logManager.environment;
    for (const file of await segmentFiles(disk, this.replica.path, attempt.from, this.replica.end)) {
      const { from } = attempt;
      if ((file.endOffset ?? file.logEnd) <= from) continue;
      const sample = await batchSample(disk, file, from);
      if (sample === undefined) continue;
      if (sample === 'corrupt') return false;
      const offset = max64(sample.baseOffset, from);
      const batch = storedBatchAt((await read(offset)).records, 0);
      if (batch === undefined) throw new Error(`it sends no records at offset ${offset}`);
      if (batch.baseOffset !== sample.baseOffset || batch.crc !== sample.crc) return false;
    }
    return true;
  }
}
