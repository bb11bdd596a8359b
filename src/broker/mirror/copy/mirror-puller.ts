import { LimitedLogger } from '../../../common/base/logger.ts';
import { ZERO_UUID } from '../../../common/base/uuid.ts';
import { addressKey } from '../../../common/client/connection/network-client.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import type { CopyProgress } from '../../../common/protocol/mirror-structs.ts';
import type { Timer } from '../../../common/runtime/runtime.ts';
import type { Mirror } from '../../metadata/mirrors.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import { lacksRoom } from '../../replication/partition/write-gate.ts';
import { type MirrorBroker, updateMirror } from '../shared/mirror-broker.ts';
import { reasonOf } from '../shared/notes.ts';
import {
  isOriginalOf,
  OtherClusterError,
  SourceCluster,
  type SourceTopic,
} from '../source/source-cluster.ts';
import { SealFlushes } from './copy-seal.ts';
import type { FetchLimits } from './fetch-limits.ts';
import type { LoopContext } from './fetch-loop.ts';
import { type CopyOwner, Link, PartitionCopy, type Problem } from './partition-copy.ts';
import { SourceLanes } from './source-lanes.ts';

/** The least time between two steps, so that many events share one request. */
const STEP_MS = 200;
/** A frozen leader of the source sends no error, so its metadata is also read this often. */
const REFRESH_MS = 5_000;
/** A broker of the source that is behind may not know a topic for a while. */
const VANISHED_AFTER_MS = 10_000;
const LOG_PERIOD_MS = 10_000;

/**
 * Copies the partitions of one mirror that this broker leads. Their followers see ordinary appends. A copy that follows
 * its source needs only its fetch loop. New metadata, a new leadership or a failure makes it pending for a while.
 */
export class MirrorPuller implements CopyOwner {
  /** The bytes of records that this process has fetched. */
  fetchedBytes = 0;
  private readonly broker: MirrorBroker;
  private readonly source: SourceCluster;
  private readonly loopContext: LoopContext;
  private readonly logger: LimitedLogger;
  private readonly copies = new Map<Partition, PartitionCopy>();
  /** The copies that need a link, a step of their promotion, or the report of a stop. */
  private readonly pending = new Set<PartitionCopy>();
  private readonly flushes = new SealFlushes();
  /** By `addressKey`. */
  private readonly lanes = new Map<string, SourceLanes>();
  /** Since when the source has denied that it has a topic. Monotonic, ms. */
  private readonly missingSinceMs = new Map<string, number>();
  private mirror: Mirror;
  private refreshedMs = Number.NEGATIVE_INFINITY;
  private steppedMs = Number.NEGATIVE_INFINITY;
  private nextStep: { readonly atMs: number; readonly timer: Timer } | undefined;
  private isRefreshing = false;
  private isReporting = false;
  private isClosed = false;

  constructor(broker: MirrorBroker, mirror: Mirror, limits: FetchLimits) {
    const { clock } = broker.runtime;
    this.broker = broker;
    this.mirror = mirror;
    this.source = new SourceCluster(broker, mirror.name, mirror.sourceClusterId);
    const onFetched = (bytes: number): void => {
      this.fetchedBytes += bytes;
    };
    this.loopContext = { broker, mirrorName: mirror.name, limits, onFetched };
    this.logger = new LimitedLogger(broker.logger, () => clock.monotonicMs(), LOG_PERIOD_MS);
    broker.replicaManager.leaderListeners.add(this.onLeading);
  }

  /** Takes the present metadata and leaderships. */
  update(mirror: Mirror): void {
    this.mirror = mirror;
    for (const copy of this.copies.values()) this.follow(copy.partition);
    for (const partition of this.broker.replicaManager.partitions())
      if (!this.copies.has(partition)) this.follow(partition);
    this.pruneLoops();
    if (![...this.copies.values()].some(copy => copy.isWanted)) this.source.disconnect();
  }

  progress(): CopyProgress[] {
    return [...this.copies.values()].flatMap(copy => {
      const { log, isLeader } = copy.partition;
      return isLeader && log !== undefined ? [copy.progress(log)] : [];
    });
  }

  close(): void {
    this.isClosed = true;
    this.update(this.mirror);
    this.source.close();
    this.broker.replicaManager.leaderListeners.delete(this.onLeading);
    this.nextStep?.timer.cancel();
  }

  onFailure(copy: PartitionCopy, news: Problem | undefined): void {
    this.attend(copy);
    if (news === undefined) return;
    const fields = { mirror: this.mirror.name, partition: copy.partition.name, reason: news.reason };
    if (news.state === 'stopped')
      this.logger.warn('stopped', "a mirrored partition has stopped: see 'odradek mirror status'", fields);
    else this.logger.info('waiting', 'a mirrored partition waits, and will try again', fields);
  }

  private readonly onLeading = (partition: Partition): void => this.follow(partition);

  /** Begins, updates or ends the copy of a partition, as the metadata and its role say. */
  private follow(partition: Partition): void {
    const { copies, mirror } = this;
    const record = mirror.copies.get(partition.topicPartition.topic);
    let copy = copies.get(partition);
    if (record !== undefined && partition.isLeader && !this.isClosed) {
      if (copy !== undefined) copy.update(mirror, record);
      else copies.set(partition, (copy = new PartitionCopy(this.broker, partition, mirror, record, this)));
      this.attend(copy);
    } else if (copy !== undefined) {
      copy.link = undefined;
      copies.delete(partition);
      this.pending.delete(copy);
    }
  }

  private attend(copy: PartitionCopy): void {
    const { dueMs } = copy;
    if (dueMs === Number.POSITIVE_INFINITY) this.pending.delete(copy);
    else {
      this.pending.add(copy);
      this.stepAt(dueMs);
    }
  }

  /** Makes sure that a step runs at `dueMs`, or sooner. */
  private stepAt(dueMs: number): void {
    const { clock, timers } = this.broker.runtime;
    const nowMs = clock.monotonicMs();
    const atMs = Math.max(dueMs, nowMs, this.steppedMs + STEP_MS);
    if (this.isClosed || (this.nextStep !== undefined && this.nextStep.atMs <= atMs)) return;
    this.nextStep?.timer.cancel();
    this.nextStep = { atMs, timer: timers.after(Math.ceil(atMs - nowMs), () => this.step()) };
  }

  private step(): void {
    const nowMs = this.broker.runtime.clock.monotonicMs();
    this.nextStep = undefined;
    this.steppedMs = nowMs;
    // A replica whose disk fails stops leading without a change of the metadata.
    for (const { partition } of this.pending) this.follow(partition);
    const due = [...this.pending].filter(copy => copy.dueMs <= nowMs);
    for (const copy of due) copy.advancePromotion(this.flushes);
    if (!this.isReporting) void this.reportStops(due);
    if (this.isRefreshing) return;
    if (nowMs < this.refreshedMs + REFRESH_MS && !due.some(copy => copy.isWanted)) {
      this.stepAt(this.refreshedMs + REFRESH_MS);
      return;
    }
    const wanted = [...this.copies.values()].filter(copy => copy.isWanted);
    if (wanted.length > 0) void this.refresh(wanted);
    else this.source.disconnect();
  }

  private pruneLoops(): void {
    for (const [key, lanes] of this.lanes) {
      lanes.prune();
      if (lanes.isEmpty) this.lanes.delete(key);
    }
  }

  /** Asks the source for the leaders of `copies`, and links those to them. */
  private async refresh(copies: readonly PartitionCopy[]): Promise<void> {
    const { clock } = this.broker.runtime;
    const isCurrent = (copy: PartitionCopy): boolean =>
      this.copies.get(copy.partition) === copy && copy.isWanted;
    this.isRefreshing = true;
    try {
      const names = new Set(copies.map(({ partition }) => partition.topicPartition.topic));
      const askedMs = clock.wallMs();
      const { topics, isCrossChecked } = await this.source.describe([...names], 'one if quick');
      for (const name of new Set([...names, ...this.missingSinceMs.keys()])) {
        if (topics.get(name)?.errorCode !== Errors.UNKNOWN_TOPIC_OR_PARTITION)
          this.missingSinceMs.delete(name);
        else if (!this.missingSinceMs.has(name)) this.missingSinceMs.set(name, clock.monotonicMs());
      }
      for (const copy of copies.filter(isCurrent)) {
        const { topic: name, partition } = copy.partition.topicPartition;
        const topic = topics.get(name);
        const { link } = copy;
        if (isCrossChecked && link?.leadsTo(topic?.leaders[partition]))
          copy.attempt(link, log => copy.onLeaderConfirmed(link, log, askedMs));
        if (copy.link !== undefined || copy.retryAtMs <= clock.monotonicMs()) this.place(copy, topic);
      }
    } catch (error) {
      this.source.disconnect();
      const reason = reasonOf(error, this.broker.logger);
      for (const copy of copies.filter(isCurrent)) {
        if (error instanceof OtherClusterError) copy.fail(reason, 'stopped');
        else if (copy.link === undefined) copy.fail(reason);
      }
    } finally {
      this.isRefreshing = false;
      this.refreshedMs = clock.monotonicMs();
      this.pruneLoops();
      this.stepAt(this.refreshedMs + REFRESH_MS);
    }
  }

  private place(copy: PartitionCopy, topic: SourceTopic | undefined): void {
    const { partition, link } = copy;
    const obstacle = topic && this.reasonNotToFetch(copy, topic);
    const leader = topic?.leaders[partition.topicPartition.partition];
    if (obstacle !== undefined) copy.fail(...obstacle);
    else if (leader === undefined) copy.fail('the partition has no leader at the source');
    else {
      if (link?.leadsTo(leader) || leader.leaderEpoch < (link?.leader.leaderEpoch ?? -1)) return;
      const key = addressKey(leader.address);
      const lanes = this.lanes.get(key) ?? new SourceLanes(this.loopContext, leader.address);
      this.lanes.set(key, lanes);
      copy.link = new Link(leader, topic!.id === ZERO_UUID ? undefined : topic!.id, partition.leaderEpoch);
      lanes.add(copy, copy.link);
    }
  }

  private reasonNotToFetch(
    { partition, record }: PartitionCopy,
    topic: SourceTopic,
  ): [string, 'stopped'?] | undefined {
    const missingSinceMs = this.missingSinceMs.get(topic.name);
    if (missingSinceMs !== undefined) {
      const isGone = this.broker.runtime.clock.monotonicMs() - missingSinceMs >= VANISHED_AFTER_MS;
      return isGone
        ? ['the source has deleted the topic', 'stopped']
        : ['the topic is unknown at the source'];
    }
    if (topic.errorCode === Errors.TOPIC_AUTHORIZATION_FAILED)
      return ["the mirror's user needs Read on this topic"];
    if (topic.errorCode !== Errors.NONE) return [`the source returns ${errorName(topic.errorCode)}`];
    if (!isOriginalOf(topic, record))
      return ['the source has deleted the topic, and created another one', 'stopped'];
    if (partition.topicPartition.partition >= topic.leaders.length)
      return ['the topic has fewer partitions at the source than here'];
    if (partition.isUnderMinIsr) return ['the copy has fewer in-sync replicas than min.insync.replicas'];
    return partition.log && lacksRoom(partition.log) ? ['the disk of the copy is short of space'] : undefined;
  }

  /** A later leader could not always tell why a partition has stopped, so the controller stores it. */
  private async reportStops(copies: readonly PartitionCopy[]): Promise<void> {
    const stops = copies.flatMap(({ partition: { topicId, topicPartition }, unreportedStop: reason }) =>
      reason === undefined ? [] : [{ topicId, partition: topicPartition.partition, reason }],
    );
    if (stops.length === 0) return;
    this.isReporting = true;
    await updateMirror(this.broker, this.mirror, { stops }).catch(error =>
      reasonOf(error, this.broker.logger),
    );
    this.isReporting = false;
  }
}
