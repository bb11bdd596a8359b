import { Backoff } from '../../../common/base/backoff.ts';
import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { type LeaderEpoch, max64, min64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import type { PartitionAnswer } from '../../../common/client/cluster/fetch.ts';
import type { CopyProgress, CopyState } from '../../../common/protocol/mirror-structs.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { type CopyRecord, checkpointOf, isPromoting, type Mirror, stopOf } from '../../metadata/mirrors.ts';
import { installBatches } from '../../replication/append/install-batches.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { reasonOf } from '../shared/notes.ts';
import type { SourceLeader } from '../source/source-cluster.ts';
import { CopyLag } from './copy-lag.ts';
import { CopySeal, type SealFlushes } from './copy-seal.ts';
import { type Comparison, compareBatches, lastGapEnd, runsToInstall } from './source-batches.ts';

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
  isHeard = false;
  /** Where an empty log goes on, if that is beyond its end. */
  skipTo: Offset = 0;
  /** Since when the source has returned no records although it has some. Monotonic, ms. */
  silentSinceMs: number | undefined;

  constructor(leader: SourceLeader, sourceTopicId: Uuid | undefined, localEpoch: LeaderEpoch) {
    this.leader = leader;
    this.sourceTopicId = sourceTopicId;
    this.localEpoch = localEpoch;
  }
}

/**
 * The copy of one partition, on its local leader. The log's end is all the progress there is, and the copy never
 * truncates it. A new {@link Link} first fetches the last copied batch again.
 *
 * | the source                                           | the copy                                          |
 * |------------------------------------------------------|---------------------------------------------------|
 * | has raised its start                                 | follows, up to its own high watermark             |
 * | starts beyond the copy's end                         | stops for good; a first copy begins again there   |
 * | ends below the copy's end                            | is stopped while that lasts                       |
 * | has other records at the copy's end                  | stops for good                                    |
 * | has a gap, and the lag exceeds `delete.retention.ms` | stops for good, if the topic is compacted         |
 * | refuses, or returns bad bytes                        | waits, and tries again                            |
 */
export class PartitionCopy {
  readonly partition: Partition;
  link: Link | undefined;
  /** When a new link may begin. Monotonic, ms. */
  retryAtMs = Number.NEGATIVE_INFINITY;
  /** The reason of a stop for good that this leader has found. */
  ownStop: string | undefined;
  /** The appends that the fetch loop has not taken over yet. They never reject. */
  readonly commits: Promise<unknown>[] = [];
  private readonly broker: MirrorBroker;
  private readonly onTrouble: (copy: PartitionCopy, reason: string, isStopped: boolean) => void;
  private readonly lag = new CopyLag();
  private readonly seal: CopySeal;
  private mirror: Mirror;
  private copy: CopyRecord;
  private problem: { readonly reason: string; readonly state: CopyState } | undefined;
  private failures = 0;
  private sourceStart: Offset = 0;
  private sourceEnd: Offset = -1;
  /** When the log was last seen empty, in ms since the epoch. */
  private emptyMs = -1;
  private hasSeenLoss = false;
  private isUnverified = false;
  /** The copy was stopped since it last followed its source, so checkpoints may have left it out. */
  private wasStopped = false;

  constructor(
    broker: MirrorBroker,
    partition: Partition,
    mirror: Mirror,
    copy: CopyRecord,
    onTrouble: PartitionCopy['onTrouble'],
  ) {
    this.broker = broker;
    this.partition = partition;
    this.mirror = mirror;
    this.copy = copy;
    this.onTrouble = onTrouble;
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

  private get stopReason(): string | undefined {
    return stopOf(this.copy, this.partition.topicPartition.partition) ?? this.ownStop;
  }

  /** Takes new metadata. No record is appended afterwards that it does not allow. */
  update(mirror: Mirror, copy: CopyRecord): void {
    this.mirror = mirror;
    this.copy = copy;
    if (!this.isWanted || this.link?.localEpoch !== this.partition.leaderEpoch) this.link = undefined;
  }

  /** Ends the link. The copy asks for a new one after a pause. */
  fail(reason: string, state: 'waiting' | 'stopped' = 'waiting'): void {
    this.link = undefined;
    this.retryAtMs = this.broker.runtime.clock.monotonicMs() + RETRY.delayMs(this.failures++);
    if (this.problem?.reason !== reason) this.onTrouble(this, reason, state === 'stopped');
    this.problem = { reason, state };
    this.wasStopped ||= state === 'stopped';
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

  /** Appends the records of an answer. Returns whether the caller must ask for the source's start and end. */
  async take(link: Link, answer: PartitionAnswer, askedMs: number): Promise<boolean> {
    const { errorCode, highWatermark, logStartOffset, bytes } = answer;
    if (errorCode === Errors.OFFSET_OUT_OF_RANGE) return true;
    if (errorCode === Errors.TOPIC_AUTHORIZATION_FAILED)
      throw new KafkaError(errorCode, 'the login needs Read on this topic');
    if (errorCode !== Errors.NONE)
      throw new KafkaError(errorCode, `the source answers ${errorName(errorCode)}`);
    const log = this.partition.leaderLog();
    if (highWatermark < log.stagedEndOffset) return true;
    this.sourceEnd = highWatermark;
    this.sourceStart = logStartOffset;
    link.isHeard = true;
    if (log.logStartOffset === log.stagedEndOffset) this.emptyMs = askedMs;
    const { background } = this.broker.runtime.turns;
    const isOver = background.begin();
    for (let records of runsToInstall(bytes, this.copy.mask, log.config.maxDecompressedBatchBytes)) {
      link.silentSinceMs = undefined;
      if (!link.isCompared) records = await this.compare(link, log, records);
      if (this.link !== link) return false;
      if (records.length > 0) await this.append(link, this.partition.leaderLog(), records);
      if (isOver()) await background.next();
    }
    return false;
  }

  /** Follows an answer of the link's leader. `hadRoom`: it would have had this partition's records, if any. */
  onAnswered(link: Link, log: UnifiedLog, timeMs: number, hadRoom: boolean): void {
    if (!link.isHeard) return;
    const nowMs = this.broker.runtime.clock.monotonicMs();
    const position = this.positionOf(link, log);
    link.silentSinceMs = hadRoom && this.sourceEnd > position ? (link.silentSinceMs ?? nowMs) : undefined;
    const isSilent = nowMs - (link.silentSinceMs ?? nowMs) >= SILENCE_MS;
    if (isSilent && this.sourceEnd === log.stagedEndOffset) this.onCompared(link, log, 'unknown');
    else if (isSilent) {
      // Some brokers compact the end of a log away. No answer proves that, so the copy does not count as complete.
      const reason = `the source returns no records from offset ${position} to its end, ${this.sourceEnd}. If compaction has removed them, write a record to the partition`;
      this.problem = { reason, state: log.config.cleanupPolicy.has('compact') ? 'stopped' : 'waiting' };
    } else if (link.isCompared && this.link === link) {
      this.problem = undefined;
      this.wasStopped = false;
      this.failures = 0;
      this.lag.note(this.sourceEnd, timeMs);
      this.lag.completeMs(log.highWatermark);
      // Otherwise the first batch decides where an empty log begins, because the source may start inside it.
      const isEmptySource = this.sourceEnd === position && position > log.stagedEndOffset;
      if (isEmptySource || min64(this.sourceStart, log.highWatermark) > log.logStartOffset)
        void this.install(link, log, NO_RECORDS, isEmptySource ? position : log.stagedEndOffset);
    }
  }

  /** Decides what it means that the copy's end is not between the source's start and end. */
  onBounds(link: Link, log: UnifiedLog, start: Offset, end: Offset): void {
    const ownEnd = log.stagedEndOffset;
    this.sourceStart = start;
    this.sourceEnd = end;
    if (end < ownEnd) {
      this.hasSeenLoss = true;
      this.fail(
        `the source has lost records: it ends at offset ${end}, and the copy at ${ownEnd}`,
        'stopped',
      );
    } else if (start === ownEnd && !link.isCompared) this.onCompared(link, log, 'unknown');
    else if (start <= ownEnd) this.fail('the leader of the source does not have all committed records yet');
    else if (this.hasSeenLoss) this.onCompared(link, log, 'different');
    else if (this.completeMs(log) >= 0 && !PURGED_TOPIC.test(log.topicPartition.topic))
      this.stop(`the source has deleted the offsets ${ownEnd} to ${sub64(start, 1)} before they were copied`);
    else {
      // The log is empty after this, or once its last records are committed.
      void this.install(link, log, NO_RECORDS, ownEnd);
      link.skipTo = start;
    }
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
    const knownMs = isLeftOut ? this.lag.completeMs(log.highWatermark) : completeMs;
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
      sourceEndOffset: this.sourceEnd,
      lagMs: sinceMs < 0 ? -1 : Math.max(0, Math.round(this.broker.runtime.clock.wallMs() - sinceMs)),
      isFirstCopy: completeMs < 0,
      isUnverified: this.isUnverified,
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
      : { state: 'waiting', reason: 'it connects to the source' };
  }

  /** The copy has all records that the source had at this time; -1 during the first copy. */
  private completeMs(log: UnifiedLog): number {
    return Math.max(this.lag.completeMs(log.highWatermark), checkpointOf(this.mirror, this.copy));
  }

  private stop(reason: string): void {
    this.ownStop = reason;
    this.fail(reason, 'stopped');
  }

  /** Compares the first batch of `records` with the copy, and returns the batches that are new. */
  private async compare(link: Link, log: UnifiedLog, records: Buffer): Promise<Buffer> {
    const theirs = new RecordBatch(records);
    const isNew = theirs.baseOffset >= log.stagedEndOffset;
    const ours = isNew ? undefined : await lastBatchOf(log);
    const comparison = ours ? compareBatches(ours, theirs, log.config.maxDecompressedBatchBytes) : 'unknown';
    if (this.link === link) this.onCompared(link, log, comparison);
    return theirs.nextOffset <= log.stagedEndOffset ? records.subarray(theirs.end) : records;
  }

  private onCompared(link: Link, log: UnifiedLog, comparison: Comparison): void {
    if (comparison === 'different' || (comparison === 'unknown' && this.hasSeenLoss)) {
      this.stop(
        `the source has lost records that the copy has, and has written others below offset ${log.stagedEndOffset}`,
      );
      return;
    }
    link.isCompared = true;
    link.silentSinceMs = undefined;
    this.hasSeenLoss = false;
    // A source that has deleted all of the copy's records has nothing that could differ from them.
    this.isUnverified = comparison === 'unknown' && this.sourceStart < log.stagedEndOffset;
  }

  private async append(link: Link, log: UnifiedLog, records: Buffer): Promise<void> {
    const { cleanupPolicy, deleteRetentionMs } = log.config;
    const end = log.stagedEndOffset;
    const gapEnd = lastGapEnd(records, end);
    // A tombstone or marker that the copy needs was written after this time, and stays for delete.retention.ms.
    const safeMs = Math.max(this.completeMs(log), this.copy.sinceMs, this.emptyMs);
    const isLate =
      log.logStartOffset < end && this.broker.runtime.clock.wallMs() - safeMs > deleteRetentionMs;
    if (gapEnd > this.sourceEnd) throw new MalformedError(`offset ${gapEnd} lies beyond the end of its log`);
    if (isLate && cleanupPolicy.has('compact') && gapEnd >= 0) {
      this.stop(
        `the copy was more than delete.retention.ms behind, so the source may have removed tombstones or transaction markers from offset ${end} on`,
      );
      return;
    }
    const committed = this.install(link, log, records, this.positionOf(link, log));
    // A refusal must end the link before the next run, which would otherwise leave a gap.
    if (log.stagedEndOffset < new RecordBatch(records).nextOffset) await committed;
  }

  /** The log's start follows the source's up to `startLimit`. Resolves when the records are committed, or have failed. */
  private install(link: Link, log: UnifiedLog, records: Buffer, startLimit: Offset): Promise<unknown> {
    const fromOffset = log.stagedEndOffset;
    const logStartOffset = min64(this.sourceStart, startLimit);
    const { timers } = this.broker.runtime;
    const committed = installBatches(timers, this.partition, { fromOffset, logStartOffset, records }).catch(
      error => this.failLink(link, error),
    );
    this.commits.push(committed);
    return committed;
  }
}

async function lastBatchOf(log: UnifiedLog): Promise<RecordBatch | undefined> {
  await log.settled();
  for (;;) {
    const { slices, pending } = log.read(sub64(log.logEndOffset, 1), 1, 'logEnd', true);
    if (pending !== undefined) await pending;
    else return slices[0] && RecordBatch.at(await slices[0].load(), 0);
  }
}
