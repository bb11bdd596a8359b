import { LimitedLogger } from '../../../common/base/logger.ts';
import { ZERO_UUID } from '../../../common/base/uuid.ts';
import { addressKey } from '../../../common/client/connection/network-client.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import type { CopyProgress } from '../../../common/protocol/mirror-structs.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import { type Mirror, stopOf } from '../../metadata/mirrors.ts';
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
import { FetchLoop } from './fetch-loop.ts';
import { type FetchLimits, FetchPace } from './fetch-pace.ts';
import { Link, PartitionCopy } from './partition-copy.ts';

const TICK_MS = 200;
/** A frozen leader of the source sends no error, so its metadata is also read this often. */
const REFRESH_MS = 5_000;
/** A broker of the source that is behind may not know a topic for a while. */
const VANISHED_AFTER_MS = 10_000;
const LOG_PERIOD_MS = 10_000;

/** Copies the partitions of one mirror that this broker leads. Their followers see ordinary appends. */
export class MirrorPuller {
  /** The bytes of records that this process has fetched. */
  fetchedBytes = 0;
  private readonly broker: MirrorBroker;
  private readonly source: SourceCluster;
  private readonly pace: FetchPace;
  private readonly logger: LimitedLogger;
  private readonly pauses: Sleepers;
  private readonly copies = new Map<Partition, PartitionCopy>();
  private readonly flushes = new SealFlushes();
  /** By `addressKey`. */
  private readonly loops = new Map<string, FetchLoop>();
  /** Since when the source has denied that it has a topic. Monotonic, ms. */
  private readonly missingSinceMs = new Map<string, number>();
  private mirror: Mirror;
  private refreshedMs = Number.NEGATIVE_INFINITY;
  private isRefreshing = false;
  private isReporting = false;
  private isClosed = false;

  constructor(broker: MirrorBroker, mirror: Mirror, limits: FetchLimits) {
    const { clock, timers } = broker.runtime;
    this.broker = broker;
    this.mirror = mirror;
    this.source = new SourceCluster(broker, mirror.name, mirror.sourceClusterId);
    this.pace = new FetchPace(limits);
    this.logger = new LimitedLogger(broker.logger, () => clock.monotonicMs(), LOG_PERIOD_MS);
    this.pauses = new Sleepers(timers);
    void this.run();
  }

  /** Takes the present metadata and leaderships. */
  update(mirror: Mirror): void {
    const { copies, broker } = this;
    this.mirror = mirror;
    const led = new Set<Partition>();
    for (const partition of this.isClosed ? [] : broker.replicaManager.partitions()) {
      const record = mirror.copies.get(partition.topicPartition.topic);
      if (record === undefined || !partition.isLeader) continue;
      led.add(partition);
      const copy = copies.get(partition);
      if (copy !== undefined) copy.update(mirror, record);
      else copies.set(partition, new PartitionCopy(broker, partition, mirror, record, this.onTrouble));
    }
    for (const [partition, copy] of copies) {
      if (led.has(partition)) continue;
      copy.link = undefined;
      copies.delete(partition);
    }
    this.pruneLoops();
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
    this.pauses.wakeAll();
  }

  private readonly onTrouble = ({ partition }: PartitionCopy, reason: string, isStopped: boolean): void => {
    const fields = { mirror: this.mirror.name, partition: partition.name, reason };
    if (isStopped)
      this.logger.warn('stopped', "a mirrored partition has stopped: see 'odradek mirror status'", fields);
    else this.logger.info('waiting', 'a mirrored partition waits, and will try again', fields);
  };

  private async run(): Promise<void> {
    const { clock } = this.broker.runtime;
    while (!this.isClosed) {
      // A replica can get its log without a change of the metadata.
      this.update(this.mirror);
      const nowMs = clock.monotonicMs();
      const copies = [...this.copies.values()];
      const wanted = copies.filter(copy => copy.isWanted);
      const isDue =
        nowMs - this.refreshedMs >= REFRESH_MS || wanted.some(copy => !copy.link && copy.retryAtMs <= nowMs);
      if (wanted.length === 0) this.source.disconnect();
      else if (isDue && !this.isRefreshing) void this.refresh(wanted);
      for (const copy of copies) copy.advancePromotion(this.flushes);
      if (!this.isReporting) void this.reportStops(copies);
      await this.pauses.sleep(TICK_MS);
    }
  }

  private pruneLoops(): void {
    for (const [key, loop] of this.loops) {
      loop.prune();
      if (loop.isEnded) this.loops.delete(key);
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
      const { topics } = await this.source.describe([...names], 'one if quick');
      for (const name of new Set([...names, ...this.missingSinceMs.keys()])) {
        if (topics.get(name)?.errorCode !== Errors.UNKNOWN_TOPIC_OR_PARTITION)
          this.missingSinceMs.delete(name);
        else if (!this.missingSinceMs.has(name)) this.missingSinceMs.set(name, clock.monotonicMs());
      }
      const started: FetchLoop[] = [];
      for (const copy of copies.filter(isCurrent)) {
        if (copy.link !== undefined || copy.retryAtMs <= clock.monotonicMs())
          this.place(copy, topics.get(copy.partition.topicPartition.topic), started);
      }
      for (const loop of started) void loop.run();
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
    }
  }

  private place(copy: PartitionCopy, topic: SourceTopic | undefined, started: FetchLoop[]): void {
    const { partition, link } = copy;
    const obstacle = topic && this.obstacleOf(copy, topic);
    const leader = topic?.leaders[partition.topicPartition.partition];
    if (obstacle !== undefined) copy.fail(...obstacle);
    else if (leader === undefined) copy.fail('the partition has no leader at the source');
    else {
      const key = addressKey(leader.address);
      const isSame =
        link?.leader.leaderEpoch === leader.leaderEpoch && addressKey(link.leader.address) === key;
      if (isSame || leader.leaderEpoch < (link?.leader.leaderEpoch ?? -1)) return;
      let loop = this.loops.get(key);
      if (loop === undefined || loop.isEnded) {
        loop = new FetchLoop(this.broker, this.mirror.name, leader.address, this.pace, bytes => {
          this.fetchedBytes += bytes;
        });
        this.loops.set(key, loop);
        started.push(loop);
      }
      copy.link = new Link(leader, topic!.id === ZERO_UUID ? undefined : topic!.id, partition.leaderEpoch);
      loop.add(copy, copy.link);
    }
  }

  private obstacleOf(
    { partition, record }: PartitionCopy,
    topic: SourceTopic,
  ): [string, 'stopped'?] | undefined {
    const missingSinceMs = this.missingSinceMs.get(topic.name);
    if (missingSinceMs !== undefined) {
      const isGone = this.broker.runtime.clock.monotonicMs() - missingSinceMs >= VANISHED_AFTER_MS;
      return isGone
        ? ['the source has deleted the topic', 'stopped']
        : ['the source does not know the topic'];
    }
    if (topic.errorCode === Errors.TOPIC_AUTHORIZATION_FAILED) return ['the login needs Read on this topic'];
    if (topic.errorCode !== Errors.NONE) return [`the source answers ${errorName(topic.errorCode)}`];
    if (!isOriginalOf(topic, record))
      return ['the source has deleted the topic, and created another one', 'stopped'];
    if (partition.topicPartition.partition >= topic.leaders.length)
      return ['the topic has fewer partitions at the source than here'];
    if (partition.isUnderMinIsr) return ['the copy has fewer replicas in sync than min.insync.replicas'];
    return partition.log && lacksRoom(partition.log) ? ['the disk of the copy is short of space'] : undefined;
  }

  /** A later leader could not always tell why a partition has stopped, so the controller stores it. */
  private async reportStops(copies: readonly PartitionCopy[]): Promise<void> {
    const stops = copies.flatMap(({ partition: { topicId, topicPartition }, record, ownStop: reason }) =>
      reason === undefined || stopOf(record, topicPartition.partition) !== undefined
        ? []
        : [{ topicId, partition: topicPartition.partition, reason }],
    );
    if (stops.length === 0) return;
    this.isReporting = true;
    await updateMirror(this.broker, this.mirror, { stops }).catch(error =>
      reasonOf(error, this.broker.logger),
    );
    this.isReporting = false;
  }
}
