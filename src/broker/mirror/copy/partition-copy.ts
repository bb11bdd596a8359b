import { invariant } from '../../../common/base/assert.ts';
import { Backoff } from '../../../common/base/backoff.ts';
import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { type LeaderEpoch, max64, min64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import type { PartitionAnswer } from '../../../common/client/cluster/fetch.ts';
import { addressKey } from '../../../common/client/connection/network-client.ts';
import type { CopyProgress, CopyState } from '../../../common/protocol/mirror-structs.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { type CopyRecord, checkpointOf, isPromoting, type Mirror, stopOf } from '../../metadata/mirrors.ts';
import { installBatches } from '../../replication/append/install-batches.ts';
import { batchAt } from '../../replication/partition/batch-at.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { reasonOf } from '../shared/notes.ts';
import type { SourceLeader } from '../source/source-cluster.ts';
import { CopyLag } from './copy-lag.ts';
import {
  type Decision,
  decide,
  type Finding,
  findingOfBounds,
  mayBeRemoved,
  type Offsets,
} from './copy-rules.ts';
import { CopySeal, type SealFlushes } from './copy-seal.ts';
import { compareBatches, lastGapEnd, runsToInstall } from './source-batches.ts';

const RETRY = new Backoff(100, 5_000);
/** So long a source may show further offsets and return no records, before the copy says so. */
const SILENCE_MS = 30_000;
/** Kafka Streams deletes the records of these topics as soon as it has processed them. */
const PURGED_TOPIC = /-repartition$/;
const NO_RECORDS = Buffer.alloc(0);

/** One connection of a copy to the leader of its source. Any failure or change of a leader ends it. */
export class Link {
  readonly leader: SourceLeader;
  /** `undefined` if the source has no topic ids. */
  readonly sourceTopicId: Uuid | undefined;
  readonly localEpoch: LeaderEpoch;
  /** The source has the copy's last batch, or can no longer show it. */
  isCompared = false;
  /** The source has given an answer that the copy could use. */
  isHeard = false;
  /**
   * The source had nothing beyond `offset` at `timeMs`, in ms since the epoch. Only ListOffsets gives the first value,
   * because a new leader answers fetches with a high watermark that may be below acknowledged records.
   */
  end: { readonly offset: Offset; readonly timeMs: number } | undefined;
  /** Where an empty log goes on, if that is beyond its end. */
  skipTo: Offset = 0;
  /** Since when the source has returned no records although it has some. Monotonic, ms. */
  silentSinceMs: number | undefined;

  constructor(leader: SourceLeader, sourceTopicId: Uuid | undefined, localEpoch: LeaderEpoch) {
    this.leader = leader;
    this.sourceTopicId = sourceTopicId;
    this.localEpoch = localEpoch;
  }

  leadsTo(other: SourceLeader | undefined): boolean {
    const { leaderEpoch, address } = this.leader;
    return other?.leaderEpoch === leaderEpoch && addressKey(other.address) === addressKey(address);
  }
}

/** The puller of a copy. */
export interface CopyOwner {
  /** The copy's link has failed. `news` is set unless the reason is that of the last failure. */
  onFailure(copy: PartitionCopy, news: Problem | undefined): void;
}

export interface Problem {
  readonly state: 'waiting' | 'stopped';
  readonly reason: string;
}

/**
 * The copy of one partition, on its local leader. The log's end is all the progress there is, and the copy never
 * truncates it. Its start follows the source's, up to its own high watermark. A new {@link Link} first fetches the last
 * copied batch again. If the source refuses or returns bad bytes, the copy waits and tries again. `copy-rules.ts`
 * decides about all other findings.
 */
export class PartitionCopy {
  readonly partition: Partition;
  link: Link | undefined;
  /** When a new link may begin. Monotonic, ms. */
  retryAtMs = Number.NEGATIVE_INFINITY;
  /** The appends that the fetch loop has not taken over yet. They never reject. */
  readonly commits: Promise<unknown>[] = [];
  private readonly broker: MirrorBroker;
  private readonly owner: CopyOwner;
  private readonly lag = new CopyLag();
  /** Only the ends from a leader that was not deposed at their time: see {@link onLeaderConfirmed}. */
  private readonly confirmedLag = new CopyLag();
  private readonly seal: CopySeal;
  private mirror: Mirror;
  private copy: CopyRecord;
  /** With `isFinal`, this leader has found a reason to stop for good. */
  private problem: (Problem & { readonly isFinal?: true }) | undefined;
  private failures = 0;
  private source: Omit<Offsets, 'copyEnd'> = { sourceStart: 0, sourceEnd: -1 };
  /** When the log was last seen empty, in ms since the epoch. */
  private emptyMs = -1;
  /** The result of the latest comparison of the copy's last records with the source. */
  private lastRecords: 'confirmed' | 'unverified' | 'lost' = 'confirmed';
  /** The copy was stopped since it last followed its source, so checkpoints may have left it out. */
  private wasStopped = false;

  constructor(
    broker: MirrorBroker,
    partition: Partition,
    mirror: Mirror,
    copy: CopyRecord,
    owner: CopyOwner,
  ) {
    this.broker = broker;
    this.partition = partition;
    this.mirror = mirror;
    this.copy = copy;
    this.owner = owner;
    this.seal = new CopySeal(broker, partition);
  }

  get record(): CopyRecord {
    return this.copy;
  }

  /** Whether the partition may take records from its source. */
  get isWanted(): boolean {
    const { mirror, copy } = this;
    return mirror.state === 'copying' && !isPromoting(mirror, copy) && this.stopReason === undefined;
  }

  /** The reason of a stop for good that this leader has found, until the controller has stored one. */
  get unreportedStop(): string | undefined {
    return this.problem?.isFinal && this.storedStop === undefined ? this.problem.reason : undefined;
  }

  /** When the puller next has work for this copy; infinite if the fetch loop does all of it. Monotonic, ms. */
  get dueMs(): number {
    if (isPromoting(this.mirror, this.copy) || this.unreportedStop !== undefined)
      return Number.NEGATIVE_INFINITY;
    return this.isWanted && this.link === undefined ? this.retryAtMs : Number.POSITIVE_INFINITY;
  }

  private get storedStop(): string | undefined {
    return stopOf(this.copy, this.partition.topicPartition.partition);
  }

  private get stopReason(): string | undefined {
    return this.storedStop ?? this.unreportedStop;
  }

  /** Takes new metadata. No record is appended afterwards that it does not allow. */
  update(mirror: Mirror, copy: CopyRecord): void {
    this.mirror = mirror;
    this.copy = copy;
    if (!this.isWanted || this.link?.localEpoch !== this.partition.leaderEpoch) this.link = undefined;
  }

  /** Ends the link. The copy asks for a new one after a pause. */
  fail(reason: string, state: Problem['state'] = 'waiting'): void {
    this.endLink({ reason, state });
  }

  private endLink(problem: NonNullable<PartitionCopy['problem']>): void {
    invariant(!this.problem?.isFinal, 'mirror', 'a copy that has stopped for good has tried again');
    const isNews = this.problem?.reason !== problem.reason;
    this.link = undefined;
    this.retryAtMs = this.broker.runtime.clock.monotonicMs() + RETRY.delayMs(this.failures++);
    this.problem = problem;
    this.wasStopped ||= problem.state === 'stopped';
    this.owner.onFailure(this, isNews ? problem : undefined);
  }

  /** Runs a step of `link`, unless that has ended. An error ends it. */
  attempt<T>(link: Link, step: (log: UnifiedLog) => T): T | undefined {
    try {
      return this.link === link ? step(this.partition.leaderLog()) : undefined;
    } catch (error) {
      this.failLink(link, error);
      return undefined;
    }
  }

  failLink(link: Link, error: unknown): void {
    if (this.link !== link) return;
    const reason = reasonOf(error, this.broker.logger);
    const isBad = error instanceof MalformedError || (error as KafkaError).code === Errors.INVALID_RECORD;
    this.fail(isBad ? `the source returns a batch that cannot be copied: ${reason}` : reason);
  }

  /** The offset of the next fetch. */
  positionOf(link: Link, log: UnifiedLog): Offset {
    const end = log.stagedEndOffset;
    if (log.logStartOffset < end) return link.isCompared ? end : sub64(end, 1);
    link.isCompared = true;
    return max64(end, link.skipTo);
  }

  /** Whether the source has shown records that the link has not fetched. */
  isBehind(link: Link, log: UnifiedLog): boolean {
    return this.positionOf(link, log) < this.source.sourceEnd;
  }

  /** Appends the records of an answer. Returns whether the caller must ask for the source's start and end. */
  async take(link: Link, answer: PartitionAnswer, askedMs: number): Promise<boolean> {
    const { errorCode, highWatermark, logStartOffset, bytes } = answer;
    if (errorCode === Errors.OFFSET_OUT_OF_RANGE) return true;
    if (errorCode === Errors.TOPIC_AUTHORIZATION_FAILED)
      throw new KafkaError(errorCode, "the mirror's user needs Read on this topic");
    if (errorCode !== Errors.NONE)
      throw new KafkaError(errorCode, `the source returns ${errorName(errorCode)}`);
    const log = this.partition.leaderLog();
    if (highWatermark < log.stagedEndOffset) return true;
    this.source = { sourceStart: logStartOffset, sourceEnd: highWatermark };
    link.isHeard = true;
    if (link.end !== undefined && link.end.timeMs < askedMs)
      link.end = { offset: highWatermark, timeMs: askedMs };
    if (log.logStartOffset === log.stagedEndOffset) this.emptyMs = askedMs;
    const { background } = this.broker.runtime.turns;
    const isOver = background.begin();
    for (let records of runsToInstall(bytes, this.copy.mask, log.config.maxDecompressedBatchBytes)) {
      link.silentSinceMs = undefined;
      if (!link.isCompared) {
        const first = new RecordBatch(records);
        await this.compare(link, log, first);
        if (overlaps(first, log)) {
          // A source that encodes its batches anew for each fetch begins the next one at the copy's end.
          link.isHeard = false;
          return false;
        }
        if (first.nextOffset <= log.stagedEndOffset) records = records.subarray(first.end);
      }
      if (this.link !== link) return false;
      if (records.length > 0) await this.append(link, this.partition.leaderLog(), records);
      if (isOver()) await background.next();
    }
    return false;
  }

  /** Takes the end that the link's leader has listed for a request of `askedMs`. */
  onEnd(link: Link, log: UnifiedLog, sourceEnd: Offset, askedMs: number): void {
    // A source that ends below the copy refuses the next fetch.
    if (sourceEnd < log.stagedEndOffset) return;
    this.source = { ...this.source, sourceEnd };
    link.end = { offset: sourceEnd, timeMs: askedMs };
    this.noteEnd(this.lag, link, log);
  }

  /**
   * The source has shown that the link's leader still led at `timeMs`. A leader that is cut off from its cluster goes on
   * answering with its old end, so a promotion reports no later time.
   */
  onLeaderConfirmed(link: Link, log: UnifiedLog, timeMs: number): void {
    this.noteEnd(this.confirmedLag, link, log, timeMs);
  }

  /** Follows an answer of the link's leader. `hadRoom`: it would have had this partition's records, if any. */
  onAnswered(link: Link, log: UnifiedLog, hadRoom: boolean): void {
    if (!link.isHeard) return;
    const nowMs = this.broker.runtime.clock.monotonicMs();
    const { sourceStart, sourceEnd } = this.source;
    const position = this.positionOf(link, log);
    link.silentSinceMs = hadRoom && sourceEnd > position ? (link.silentSinceMs ?? nowMs) : undefined;
    const isSilent = nowMs - (link.silentSinceMs ?? nowMs) >= SILENCE_MS;
    if (isSilent && sourceEnd === log.stagedEndOffset) this.onFinding(link, log, 'unknown');
    else if (isSilent) {
      // The link stays, because a new one would begin the wait anew.
      const { action, reason } = this.decisionOn('silence', log);
      this.problem = { reason, state: action === 'stop' ? 'stopped' : 'waiting' };
    } else if (link.isCompared && this.link === link) {
      this.problem = undefined;
      this.wasStopped = false;
      this.failures = 0;
      this.noteEnd(this.lag, link, log);
      // Otherwise the first batch decides where an empty log begins, because the source may start inside it.
      const isEmptySource = sourceEnd === position && position > log.stagedEndOffset;
      if (isEmptySource || min64(sourceStart, log.highWatermark) > log.logStartOffset)
        void this.install(link, log, NO_RECORDS, isEmptySource ? position : log.stagedEndOffset);
    }
  }

  /** An end counts only if the source has the copy's records, and at most for the time `untilMs`. */
  private noteEnd(
    lag: CopyLag,
    { end, isHeard, isCompared }: Link,
    log: UnifiedLog,
    untilMs = Number.POSITIVE_INFINITY,
  ): void {
    if (end !== undefined && isHeard && isCompared) lag.note(end.offset, Math.min(end.timeMs, untilMs));
    lag.completeMs(log.highWatermark);
  }

  /** Takes the source's start and end, after it has refused a fetch. */
  onBounds(link: Link, log: UnifiedLog, sourceStart: Offset, sourceEnd: Offset): void {
    this.source = { sourceStart, sourceEnd };
    const offsets = { ...this.source, copyEnd: log.stagedEndOffset };
    this.onFinding(link, log, findingOfBounds(offsets, link.isCompared));
  }

  /** Takes the next step of a promotion, if there is one. */
  advancePromotion(flushes: SealFlushes): void {
    const { mirror, partition } = this;
    if (!isPromoting(mirror, this.copy) || partition.log === undefined || partition.awaitsRepair) return;
    this.seal.advance(partition.log, mirror.promotions.has(partition.topicPartition.topic), flushes);
  }

  progress(log: UnifiedLog): CopyProgress {
    const { partition, copy } = this;
    const completeMs = this.completeMs(log);
    const { state, reason } = this.stateOf(log);
    // Checkpoints go on without a stopped partition, so they say nothing about it.
    const isLeftOut = this.wasStopped || this.stopReason !== undefined;
    // The lag of a promotion becomes its "complete as of".
    const lag = isPromoting(this.mirror, copy) ? this.confirmedLag : this.lag;
    const knownMs = isLeftOut ? lag.completeMs(log.highWatermark) : this.completeMs(log, lag);
    const sinceMs = completeMs < 0 ? copy.sinceMs : knownMs;
    return {
      topic: partition.topicPartition.topic,
      partition: partition.topicPartition.partition,
      topicId: partition.topicId,
      state,
      reason,
      startOffset: log.logStartOffset,
      endOffset: log.highWatermark,
      stableOffset: log.lastStableOffset,
      sourceEndOffset: this.source.sourceEnd,
      lagMs: sinceMs < 0 ? -1 : Math.max(0, Math.round(this.broker.runtime.clock.wallMs() - sinceMs)),
      isFirstCopy: completeMs < 0,
      isUnverified: this.lastRecords === 'unverified',
    };
  }

  private stateOf(log: UnifiedLog): { readonly state: CopyState; readonly reason: string } {
    const { mirror, link, stopReason, partition } = this;
    if (partition.awaitsRepair) return { state: 'waiting', reason: 'the local replica waits for a repair' };
    if (isPromoting(mirror, this.copy)) return this.seal.stateOf(log);
    if (stopReason !== undefined) return { state: 'stopped', reason: stopReason };
    if (mirror.state === 'paused') return { state: 'paused', reason: '' };
    if (this.problem !== undefined) return this.problem;
    return link?.isHeard && link.isCompared
      ? { state: 'copying', reason: '' }
      : { state: 'waiting', reason: 'connecting to the source' };
  }

  /** The copy has all records that the source had at this time; -1 during the first copy. */
  private completeMs(log: UnifiedLog, lag = this.lag): number {
    const checkpointMs = checkpointOf(this.mirror, this.copy, this.partition.topicPartition.partition);
    return Math.max(lag.completeMs(log.highWatermark), checkpointMs);
  }

  private decisionOn(finding: Finding, log: UnifiedLog): Decision {
    const { config, topicPartition, logStartOffset, stagedEndOffset: copyEnd } = log;
    const completeMs = this.completeMs(log);
    // A tombstone or marker that the copy needs was written after this time.
    const ageMs = this.broker.runtime.clock.wallMs() - Math.max(completeMs, this.copy.sinceMs, this.emptyMs);
    const situation = {
      finding,
      hasSeenLoss: this.lastRecords === 'lost',
      isFirstCopy: completeMs < 0,
      isPurged: PURGED_TOPIC.test(topicPartition.topic),
      isCompacted: config.cleanupPolicy.has('compact'),
      isLate: logStartOffset < copyEnd && mayBeRemoved(ageMs, config.deleteRetentionMs),
    };
    return decide(situation, { ...this.source, copyEnd });
  }

  /** Does what the rules say. The link has ended afterwards, unless the copy goes on or begins again. */
  private onFinding(link: Link, log: UnifiedLog, finding: Finding): void {
    const { action, reason } = this.decisionOn(finding, log);
    const { sourceStart } = this.source;
    if (finding === 'endsBelow') this.lastRecords = 'lost';
    if (action === 'stopForGood') this.endLink({ reason, state: 'stopped', isFinal: true });
    else if (action === 'stop') this.fail(reason, 'stopped');
    else if (action === 'wait') this.fail(reason);
    else if (action === 'beginAgain') {
      // The log is empty after this, or once its last records are committed.
      void this.install(link, log, NO_RECORDS, log.stagedEndOffset);
      link.skipTo = sourceStart;
    } else if (finding !== 'gap') {
      link.isCompared = true;
      link.silentSinceMs = undefined;
      // A source that has deleted all of the copy's records has nothing that could differ from them.
      this.lastRecords =
        finding === 'unknown' && sourceStart < log.stagedEndOffset ? 'unverified' : 'confirmed';
    }
  }

  /** Compares the first batch of a link with the copy's last one. */
  private async compare(link: Link, log: UnifiedLog, theirs: RecordBatch): Promise<void> {
    const isNew = theirs.baseOffset >= log.stagedEndOffset;
    if (!isNew) await log.settled();
    const ours = isNew ? undefined : await batchAt(log, sub64(log.logEndOffset, 1));
    const comparison = ours ? compareBatches(ours, theirs, log.config.maxDecompressedBatchBytes) : 'unknown';
    if (this.link === link) this.onFinding(link, log, comparison);
  }

  private async append(link: Link, log: UnifiedLog, records: Buffer): Promise<void> {
    invariant(link.isCompared, 'mirror', 'records are copied before the comparison with the source');
    const gapEnd = lastGapEnd(records, log.stagedEndOffset);
    if (gapEnd > this.source.sourceEnd)
      throw new MalformedError(`offset ${gapEnd} lies beyond the end of its log`);
    if (overlaps(new RecordBatch(records), log)) this.onFinding(link, log, 'overlap');
    else if (gapEnd >= 0) this.onFinding(link, log, 'gap');
    if (this.link !== link) return;
    const committed = this.install(link, log, records, this.positionOf(link, log));
    // A refusal must end the link before the next run, which would otherwise leave a gap.
    if (log.stagedEndOffset < new RecordBatch(records).nextOffset) await committed;
  }

  /** The log's start follows the source's up to `startLimit`. Resolves when the records are committed, or have failed. */
  private install(link: Link, log: UnifiedLog, records: Buffer, startLimit: Offset): Promise<unknown> {
    invariant(this.link === link && this.isWanted, 'mirror', 'a copy that has ended changes its log');
    const { stagedEndOffset: fromOffset, logStartOffset: before } = log;
    const logStartOffset = min64(this.source.sourceStart, startLimit);
    const { runtime, logger } = this.broker;
    const committed = installBatches(runtime.timers, this.partition, { fromOffset, logStartOffset, records })
      .catch(error => this.failLink(link, error))
      .then(() => {
        // After a crash the source may be gone, and nothing would delete its deleted records again.
        // A slow disk must not hold up the other partitions of the fetch. The seal saves the start again.
        if (log.logStartOffset > before)
          log.start.persistLogStartOffset(true).catch(error => reasonOf(error, logger));
      });
    this.commits.push(committed);
    return committed;
  }
}

/** Whether the end of a log that has records lies inside the batch. */
function overlaps(
  { baseOffset, nextOffset }: RecordBatch,
  { logStartOffset, stagedEndOffset: end }: UnifiedLog,
): boolean {
  return logStartOffset < end && baseOffset < end && end < nextOffset;
}
