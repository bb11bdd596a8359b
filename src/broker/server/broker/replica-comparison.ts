import { add64, type LeaderEpoch, max64, min64, type Offset } from '../../../common/base/int64.ts';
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
import { batchSamples, contradicts } from '../../log/directories/batch-samples.ts';
import type { Fate, RemovedReplica } from '../../log/directories/removed-replicas.ts';
import type { LogEnvironment } from '../../log/state/log-environment.ts';

/** The clocks of two brokers may differ by this factor in their speed. */
const DRIFT = 1.01;
/** After this time, a comparison of batches lets the other removed replicas go first. */
const SAMPLING_MS = 2_000;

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

/** The fate if no other replica gives a better response; `undefined` if this one must be asked again. */
export function fateFor(replica: RemovedReplica, response: FetchResponse): Fate | undefined {
  const { verdict } = response;
  const [answer] = partitionAnswersOf(response);
  if (answer === undefined || verdict === Verdict.PENDING) return undefined;
  const startsLater = answer.logStartOffset > replica.start;
  if (verdict !== Verdict.NONE) {
    const isWhole = verdict === Verdict.WHOLE || (verdict === Verdict.WITH_GAPS && replica.mayHaveGaps);
    return isWhole && !(replica.isKept && startsLater) ? 'delete' : 'stray';
  }
  // Apache Kafka and earlier releases only fetch. They verify no files, and do not tell why their log starts later.
  if (answer.hasDiverged || answer.errorCode === Errors.OFFSET_OUT_OF_RANGE) return 'stray';
  if (answer.errorCode !== Errors.NONE) return undefined;
  return startsLater ? 'stray' : 'delete';
}

/** Compares a removed replica with the remaining ones. A rejection shows nothing: the caller must ask again. */
export class ReplicaComparison {
  private readonly environment: LogEnvironment;
  private readonly replica: RemovedReplica;
  private readonly place: Place;
  /** By broker: the samples of the segments that begin below this offset have agreed. */
  private readonly sampledUpTo = new Map<number, Offset>();

  constructor(environment: LogEnvironment, replica: RemovedReplica, place: Place) {
    this.environment = environment;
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
  async fateAt(others: OtherReplicas, brokerId: number): Promise<Fate | 'pending'> {
    const { start, end, epoch, sinceMs } = this.replica;
    const removedAgoMs = Math.ceil((this.environment.runtime.clock.monotonicMs() - sinceMs) * DRIFT);
    const positions = [{ ...this.place, offset: end, logStartOffset: start, lastFetchedEpoch: epoch }];
    const response = await others.fetch(brokerId, { positions, maxBytes: 1, removedAgoMs });
    if (response.verdict === Verdict.PENDING) return 'pending';
    const [answer] = partitionAnswersOf(response);
    const fate = fateFor(this.replica, response);
    if (fate === undefined) throw new Error(errorName((answer ?? response).errorCode));
    if (fate === 'stray') return fate;
    try {
      return await this.compareSamples(others, brokerId, max64(start, answer!.logStartOffset));
    } catch (error) {
      // ENOENT: an operator is removing the files.
      if (error instanceof CorruptCopyError || (error as DiskError).code === 'ENOENT') return 'stray';
      throw error;
    }
  }

  /** Valid files of another partition, which an operator has put there, can have the right offsets and epochs. */
  private async compareSamples(
    others: OtherReplicas,
    brokerId: number,
    from: Offset,
  ): Promise<Fate | 'pending'> {
    const { disk, runtime } = this.environment;
    const { path, end, mayHaveGaps, directory } = this.replica;
    await directory.state.changesDone(directory.path);
    const pauseMs = runtime.clock.monotonicMs() + SAMPLING_MS;
    for await (const [baseOffset, sample] of batchSamples(disk, path, this.sampledUpTo.get(brokerId) ?? 0)) {
      const { baseOffset: offset } = sample;
      if (offset < from || offset >= end) continue;
      const batch = storedBatchAt((await others.read(brokerId, { ...this.place, offset }, 1)).records, 0);
      if (batch === undefined) throw new Error(`it sends no records at offset ${offset}`);
      if (contradicts(batch, sample, mayHaveGaps)) return 'stray';
      this.sampledUpTo.set(brokerId, add64(baseOffset, 1));
      if (runtime.clock.monotonicMs() > pauseMs) return 'pending';
    }
    return 'delete';
  }
}
