import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { ReplacementLogs } from '../../log/directories/replacement-logs.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import { NO_LEADER } from '../../metadata/image/partition-registration.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { FetcherPartition } from './fetcher-partition.ts';
import type { LeaderEndPoint } from './leader-end-point.ts';
import type { Partition } from '../partition/partition.ts';
import { ReplicaFetcher } from './replica-fetcher.ts';
import { ReplicaResyncs } from './replica-resyncs.ts';
import type { FollowerThrottle } from './follower-throttle.ts';
import type { TopicTraffic } from '../topic-traffic.ts';
import type { HealingRecorder } from '../../../common/base/healing.ts';

export interface ReplicaFetcherManagerOptions {
  readonly brokerId: number;
  readonly brokerEpoch: () => BrokerEpoch;
  readonly incarnationId?: Uuid | undefined;
  readonly config: () => KafkaConfig;
  readonly leaderEndPoint: (leaderId: number, fetcherId: number) => LeaderEndPoint;
  /** Shared by all fetchers. */
  readonly throttle: FollowerThrottle;
  /** The traffic counters for all topics together. */
  readonly traffic: TopicTraffic;
  readonly replacements: ReplacementLogs;
  /** Called after a replacement from the leader has become the partition's log. */
  readonly onReplaced: (partition: Partition) => void;
  readonly healing: HealingRecorder | undefined;
}

interface Assignment {
  readonly state: FetcherPartition;
  readonly fetcher: ReplicaFetcher;
}

/**
 * The fetchers of a broker, made and closed as needed. Each leader has `num.replica.fetchers` for the partitions that
 * producers wait for. The partitions that catch up have as many again, and at least one for each log directory, since
 * they wait for its volume.
 */
export class ReplicaFetcherManager {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: ReplicaFetcherManagerOptions;
  /** By leader id and fetcher id, and by log directory for those that catch up. */
  private readonly fetchers = new Map<string, ReplicaFetcher>();
  private readonly assignments = new Map<Partition, Assignment>();
  private readonly resyncs: ReplicaResyncs;
  /** `num.replica.fetchers`, for each leader. */
  private fetcherCount: number;
  private isSweepScheduled = false;
  private stopped = false;

  constructor(runtime: Runtime, logger: Logger, options: ReplicaFetcherManagerOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    const fetchInto = (partition: Partition, replacement?: UnifiedLog): void =>
      this.assign(partition, replacement);
    this.resyncs = new ReplicaResyncs(runtime, logger, { ...options, fetchInto });
    this.fetcherCount = options.config().int('num.replica.fetchers');
  }

  /** The count of fetchers that have partitions, or had until just now. */
  get size(): number {
    return this.fetchers.size;
  }

  /** The fetchers that {@link size} counts. */
  all(): Iterable<Readonly<Pick<ReplicaFetcher, 'fetchCount'>>> {
    return this.fetchers.values();
  }

  /** Yields each follower replica with its lag in committed records. */
  *lags(): Iterable<[partition: Partition, lag: number]> {
    for (const [partition, { state }] of this.assignments) yield [partition, state.lag];
  }

  /** Fetches `partition` from its leader from now on; from nobody if it has none. */
  follow(partition: Partition, wasLeader = false): void {
    const { leaderId, leaderEpoch } = partition;
    const present = this.assignments.get(partition)?.state;
    const isSame = present?.leaderId === leaderId && present.leaderEpoch === leaderEpoch;
    if (isSame && present.status !== 'removed') return;
    // A change of leader alone makes no backlog, even if it takes this replica out of the ISR.
    this.assign(partition, partition.log, wasLeader || present?.catchesUp === false);
  }

  private assign(partition: Partition, log = partition.log, isInStep = false): void {
    const { leaderId } = partition;
    this.unassign(partition);
    if (
      this.stopped ||
      partition.isOffline ||
      partition.awaitsRepair ||
      leaderId === NO_LEADER ||
      log === undefined
    )
      return;
    const catchesUp = !(isInStep || partition.isInSync(this.options.brokerId));
    this.addToFetcher(new FetcherPartition(partition, log, catchesUp));
  }

  private handOver(state: FetcherPartition): void {
    this.unassign(state.partition);
    state.onSideChanged();
    this.addToFetcher(state);
  }

  private addToFetcher(state: FetcherPartition): void {
    const fetcher = this.fetcherFor(state);
    this.assignments.set(state.partition, { state, fetcher });
    fetcher.add(state);
  }

  /** Stops fetching a partition that this broker now leads, or no longer has a working replica of. */
  remove(partition: Partition): void {
    this.unassign(partition);
    this.resyncs.cancel(partition);
  }

  private unassign(partition: Partition): void {
    const assignment = this.assignments.get(partition);
    if (assignment === undefined) return;
    this.assignments.delete(partition);
    assignment.fetcher.remove(assignment.state);
    this.sweepLater();
  }

  /** Redistributes the partitions if `num.replica.fetchers` has changed. */
  onConfigChanged(): void {
    const count = this.options.config().int('num.replica.fetchers');
    if (count === this.fetcherCount) return;
    this.fetcherCount = count;
    for (const [partition, { state, fetcher }] of [...this.assignments]) {
      if (this.fetcherFor(state) === fetcher) continue;
      this.assign(partition);
    }
    this.sweepLater();
  }

  /** Retries at once, because an unreachable broker may be back. */
  onBrokersChanged(): void {
    for (const fetcher of this.fetchers.values()) fetcher.retryNow();
  }

  async shutdown(): Promise<void> {
    this.stopped = true;
    this.assignments.clear();
    for (const fetcher of this.fetchers.values()) fetcher.close();
    this.fetchers.clear();
    this.resyncs.shutdown();
  }

  private fetcherFor({ partition, log, leaderId, catchesUp }: FetcherPartition): ReplicaFetcher {
    const directories = catchesUp ? this.options.config().logDirs.length : 1;
    const fetcherId = hashOf(partition.topicPartition) % Math.ceil(this.fetcherCount / directories);
    const key = `${leaderId}-${fetcherId}-${catchesUp ? log.logDirectory : ''}`;
    let fetcher = this.fetchers.get(key);
    if (fetcher === undefined) {
      const endPoint = this.options.leaderEndPoint(leaderId, fetcherId);
      fetcher = new ReplicaFetcher(this.runtime, this.logger, endPoint, {
        ...this.options,
        resyncs: this.resyncs,
        catchesUp,
        handOver: state => this.handOver(state),
        onSessionEnded: () => this.sweepLater(),
      });
      this.fetchers.set(key, fetcher);
    }
    return fetcher;
  }

  /** Closes idle fetchers later: one metadata delta may remove all partitions of a fetcher and add others. */
  private sweepLater(): void {
    if (this.isSweepScheduled) return;
    this.isSweepScheduled = true;
    this.runtime.timers.soon(() => {
      this.isSweepScheduled = false;
      for (const [key, fetcher] of this.fetchers) {
        if (!fetcher.isEmpty) continue;
        fetcher.close();
        this.fetchers.delete(key);
      }
    });
  }
}

function hashOf({ topic, partition }: TopicPartition): number {
  let hash = 0;
  for (let i = 0; i < topic.length; i++) hash = (Math.imul(hash, 31) + topic.charCodeAt(i)) | 0;
  return (Math.imul(hash, 31) + partition) & 0x7fff_ffff;
}
