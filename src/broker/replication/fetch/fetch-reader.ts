import { max64, min64 } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { PLEASE_REPORT } from '../../../common/base/please-report.ts';
import { ZERO_UUID } from '../../../common/base/uuid.ts';
import type { FetchDataInfo } from '../../log/read/fetch-data-info.ts';
import { lastWriteAt } from '../../log/segment/last-write.ts';
import { isLimited } from '../../log/state/read-limit.ts';
import { type TopicPartition, topicPartitionKey } from '../../log/format/topic-partition.ts';
import { removalsOf } from '../../log/state/removal-history.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { ClusterImage } from '../../metadata/image/cluster-image.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import type { Clock, Random, Runtime, Timers } from '../../../common/runtime/runtime.ts';
import type { FetchRead } from './delayed-fetch.ts';
import { isInMemory, loadFetch } from './fetch-loader.ts';
import {
  CONSUMER,
  type FetchParams,
  type FetchPartition,
  type FetchPartitionResult,
  failedFetch,
} from './fetch-params.ts';
import type { FetchContext } from './fetch-session.ts';
import type { FetchTarget, TargetRead } from './fetch-target.ts';
import type { Partition } from '../partition/partition.ts';
import type { FetchSource } from '../partition/replica.ts';
import { rackAwareReplica } from './replica-selector.ts';
import { isThrottledReplica, type ReplicationQuota } from '../replication-quota.ts';
import type { TopicTraffic } from '../topic-traffic.ts';
import type { ResponseBudget } from '../../../common/runtime/response-budget.ts';
import { availableBytes } from './available-bytes.ts';
import type { VolumeUser } from '../../log/disk/volume-user.ts';

/** The dependencies of a {@link FetchReader}. */
export interface FetchReaderOptions {
  readonly brokerId: number;
  /** Throws UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER. */
  readonly partition: (topicPartition: TopicPartition) => Partition;
  readonly cluster: () => ClusterImage;
  /** Consumers are sent to replicas in their rack. */
  readonly selectsByRack: () => boolean;
  readonly leaderQuota: ReplicationQuota;
  /** The traffic counters for all topics together. */
  readonly traffic: TopicTraffic;
}

/**
 * Reads what fetches ask for. A follower's fetch also tells how far its replica is.
 *
 * | fetcher                        | reads from        | up to                                     |
 * |--------------------------------|-------------------|-------------------------------------------|
 * | follower                       | the leader        | the log end offset                        |
 * | consumer before Fetch v11      | the leader        | the high watermark or last stable offset  |
 * | consumer                       | any replica       | that replica's own (R12)                  |
 *
 * A consumer also stops at that replica's read limit.
 * A consumer also gets records from the tier. A follower gets OFFSET_MOVED_TO_TIERED_STORAGE in their place.
 */
export class FetchReader {
  private readonly clock: Clock;
  private readonly timers: Timers;
  private readonly random: Random;
  private readonly budget: ResponseBudget;
  private readonly logger: Logger;
  private readonly options: FetchReaderOptions;

  constructor({ clock, timers, random, memory }: Runtime, logger: Logger, options: FetchReaderOptions) {
    this.clock = clock;
    this.timers = timers;
    this.random = random;
    this.budget = memory.responses;
    this.logger = logger;
    this.options = options;
  }

  /**
   * Reads `targets` up to `maxBytes`, and settles the targets that have nothing new. `sizeBefore` is the number of
   * bytes already in the response.
   */
  readAll(
    params: FetchParams,
    context: FetchContext,
    targets: readonly FetchTarget[] = context.due(),
    sizeBefore = 0,
  ): FetchRead {
    const isConsumer = params.replicaId === CONSUMER;
    const maxBytes = isConsumer ? Math.min(params.maxBytes, this.budget.roomBytes) : params.maxBytes;
    const reads: TargetRead[] = [];
    let sizeInBytes = sizeBefore;
    let mustAnswer = false;
    let isCold = false;
    let awaitsTier = false;
    const first = context.isFull && maxBytes < params.maxBytes ? this.fairStart(targets, maxBytes) : 0;
    for (const target of rotated(targets, first)) {
      const left = maxBytes - sizeInBytes;
      // A full response still carries new offsets and errors, because fetchers take an omitted partition for unchanged.
      if (left <= 0 && sizeInBytes > 0 && target.isKnown) continue;
      const result = this.readOne(params, context.source, target, left, sizeInBytes === 0);
      target.isIdle = result.isAtEnd;
      target.isKnown = !context.isFull && !target.awaitsNextFetch && !target.isNews(result);
      if (result.isAtEnd && target.isKnown) {
        context.settle(target);
        continue;
      }
      reads.push({ target, result });
      if (result.data !== undefined) {
        sizeInBytes += result.data.sizeInBytes;
        isCold ||= !isInMemory(result.data);
        awaitsTier ||= result.data.pending !== undefined;
        mustAnswer ||= result.data.isRemote === true && result.data.sizeInBytes > 0;
      }
      mustAnswer ||=
        target.awaitsNextFetch ||
        result.errorCode !== Errors.NONE ||
        result.divergingEpoch !== undefined ||
        result.preferredReadReplica >= 0 ||
        (params.replicaId !== CONSUMER && !params.ignoresHighWatermark && target.isNews(result)) ||
        // A DeleteRecords request may be waiting for the followers to advance their log start offsets.
        (params.replicaId !== CONSUMER && target.isNewStart(result));
    }
    const minBytes = Math.min(params.minBytes, maxBytes);
    const isEnough =
      sizeInBytes >= minBytes ||
      (sizeInBytes > 0 && reads.reduce((sum, read) => sum + availableBytes(read, params), 0) >= minBytes);
    return { reads: rotated(reads, -first), sizeInBytes, maxBytes, isEnough, mustAnswer, isCold, awaitsTier };
  }

  /**
   * The target to read first when the budget shrinks a full fetch. A client whose own limit has room for all partitions
   * need not change their order, and the last ones would never get records.
   */
  private fairStart(targets: readonly FetchTarget[], maxBytes: number): number {
    const wantedBytes = targets.reduce((sum, { wanted }) => sum + wanted.maxBytes, 0);
    return wantedBytes > maxBytes ? this.random.below(targets.length) : 0;
  }

  /** Loads the on-disk records that {@link readAll} found. If they are few, it reads other partitions too. */
  load(
    params: FetchParams,
    context: FetchContext,
    read: FetchRead,
    isOver: () => boolean,
  ): Promise<FetchRead> {
    return loadFetch(read, {
      timers: this.timers,
      isSession: !context.isFull,
      isolation: params.isolation,
      sendsFiles: params.sendsFiles === true,
      userOf: target => volumeUserOf(params, target),
      budget: params.replicaId === CONSUMER ? this.budget : undefined,
      due: () => context.due(),
      readMore: (targets, sizeInBytes) => this.readAll(params, context, targets, sizeInBytes),
      isOver,
    });
  }

  private readOne(
    params: FetchParams,
    source: FetchSource | undefined,
    target: FetchTarget,
    bytesLeft: number,
    minOneMessage: boolean,
  ): FetchPartitionResult {
    const { wanted } = target;
    if (wanted.topic === undefined) return failedFetch(Errors.UNKNOWN_TOPIC_ID);
    if (params.mayRead?.(wanted.topic) === false) return failedFetch(Errors.TOPIC_AUTHORIZATION_FAILED);
    const topicPartition = { topic: wanted.topic, partition: wanted.partition };
    let partition: Partition | undefined;
    try {
      partition = this.options.partition(topicPartition);
      // The topic may have been deleted and created again since its id was resolved: in a session, or during a wait.
      if (wanted.topicId !== ZERO_UUID && wanted.topicId !== partition.topicId) {
        return failedFetch(Errors.INCONSISTENT_TOPIC_ID);
      }
      target.watch(partition);
      const maxBytes = Math.max(0, Math.min(wanted.maxBytes, bytesLeft));
      return params.replicaId === CONSUMER
        ? this.readForConsumer(params, partition, wanted, maxBytes, minOneMessage)
        : this.readForFollower(params, source, target, partition, maxBytes, minOneMessage);
    } catch (error) {
      if (partition?.log?.stopIfBroken(error)) return failedFetch(Errors.KAFKA_STORAGE_ERROR);
      if (!(error instanceof KafkaError)) {
        const stack = String((error as Error)?.stack ?? error);
        const fields = { partition: topicPartitionKey(topicPartition), error: stack };
        this.logger.error(
          `a fetch failed for a reason that is none of the protocol's: ${PLEASE_REPORT}`,
          fields,
        );
      }
      return failedFetch(errorCodeOf(error));
    }
  }

  private readForConsumer(
    params: FetchParams,
    partition: Partition,
    wanted: FetchPartition,
    maxBytes: number,
    minOneMessage: boolean,
  ): FetchPartitionResult {
    const { clientRack, isolation } = params;
    const log =
      clientRack === undefined ? partition.leaderLog(wanted.currentLeaderEpoch) : partition.anyLog();
    partition.checkLeaderEpoch(wanted.currentLeaderEpoch);
    log.readers.readLimit?.checkOpen?.();
    const preferredReadReplica = this.preferredReadReplica(partition, clientRack, wanted);
    if (preferredReadReplica >= 0) return { ...consumerResult(log, params, wanted), preferredReadReplica };
    // A follower without a later epoch may just be lagging, so its shorter log does not prove divergence.
    const isJudge = partition.isLeader || (log.latestEpoch ?? -1) > wanted.lastFetchedEpoch;
    const divergingEpoch = isJudge ? divergence(log, wanted) : undefined;
    if (divergingEpoch !== undefined) return { ...consumerResult(log, params, wanted), divergingEpoch };
    const data = log.read(wanted.fetchOffset, maxBytes, isolation, minOneMessage, params.connectionId);
    return consumerResult(log, params, wanted, data);
  }

  private preferredReadReplica(
    partition: Partition,
    clientRack: string | undefined,
    { fetchOffset }: FetchPartition,
  ): number {
    if (clientRack === undefined || !partition.isLeader || !this.options.selectsByRack()) return -1;
    const { brokerId, cluster } = this.options;
    const nowMs = this.clock.monotonicMs();
    return rackAwareReplica(partition, cluster(), brokerId, clientRack, fetchOffset, nowMs);
  }

  private readForFollower(
    params: FetchParams,
    source: FetchSource | undefined,
    target: FetchTarget,
    partition: Partition,
    maxBytes: number,
    minOneMessage: boolean,
  ): FetchPartitionResult {
    const { wanted, isNamed } = target;
    const { fetchOffset, logStartOffset } = wanted;
    target.isNamed = false;
    const log = partition.leaderLog(wanted.currentLeaderEpoch);
    const divergingEpoch = divergence(log, wanted);
    if (divergingEpoch !== undefined) return { ...resultOf(log, undefined, false), divergingEpoch };
    if (fetchOffset < log.localLogStartOffset && fetchOffset >= log.logStartOffset) {
      // A follower of Apache Kafka takes its log start offset from this answer.
      const { highWatermark, logStartOffset: start } = log;
      return { ...failedFetch(Errors.OFFSET_MOVED_TO_TIERED_STORAGE), highWatermark, logStartOffset: start };
    }
    const isThrottled = this.isThrottled(partition, params.replicaId);
    const data = log.read(fetchOffset, isThrottled ? 0 : maxBytes, 'logEnd', minOneMessage && !isThrottled);
    if (isNamed) {
      target.awaitsNextFetch = !partition.updateFollowerFetchState(params.replicaId, {
        fetchOffset,
        logStartOffset,
        brokerEpoch: params.replicaEpoch,
        currentLeaderEpoch: wanted.currentLeaderEpoch,
        nowMs: this.clock.monotonicMs(),
        leaderEndOffset: log.logEndOffset,
        connectionId: params.connectionId,
        source,
      });
    }
    let result = resultOf(log, data, fetchOffset >= log.logEndOffset);
    const lastWrite = result.isAtEnd ? undefined : lastWriteAt(log, fetchOffset, this.clock.wallMs());
    if (lastWrite !== undefined) result = { lastWrite, ...result };
    const cleanOffset = log.cleanerCheckpoint ?? 0;
    if (cleanOffset > target.cleanOffset) result = { cleanOffset, ...result };
    const isPast = fetchOffset >= log.removals.endOffset && fetchOffset >= cleanOffset;
    return isPast ? result : { removals: removalsOf(log), ...result };
  }

  /** Whether the leader throttles this replica. A replica that catches up must not starve in-sync replicas. */
  private isThrottled(partition: Partition, replicaId: number): boolean {
    const throttled = partition.leaderLog().config.leaderReplicationThrottledReplicas;
    if (throttled.length === 0 || partition.isInSync(replicaId)) return false;
    if (!isThrottledReplica(throttled, partition.topicPartition, this.options.brokerId)) return false;
    return this.options.leaderQuota.isExceeded();
  }

  private count(
    topic: TopicTraffic | undefined,
    isConsumer: boolean,
    errorCode: number,
    sizeInBytes: number,
  ): void {
    for (const traffic of [topic, this.options.traffic]) {
      if (traffic === undefined) continue;
      traffic.fetchRequests++;
      if (errorCode !== Errors.NONE) traffic.failedFetchRequests++;
      if (isConsumer) traffic.bytesOut += sizeInBytes;
      else traffic.replicationBytesOut += sizeInBytes;
    }
  }

  /** Counts the fetches, the bytes sent, and the share that goes to throttled replicas. */
  recordSent(params: FetchParams, reads: readonly TargetRead[], isWithheld: boolean): void {
    const isConsumer = params.replicaId === CONSUMER;
    for (const { target, result } of reads) {
      const { partition } = target;
      const sizeInBytes = isWithheld ? 0 : (result.data?.sizeInBytes ?? 0);
      this.count(partition?.traffic, isConsumer, result.errorCode, sizeInBytes);
      if (isConsumer) continue;
      if (sizeInBytes === 0 || partition === undefined) continue;
      const throttled = partition.log?.config.leaderReplicationThrottledReplicas ?? [];
      if (throttled.length === 0 || partition.isInSync(params.replicaId)) continue;
      if (isThrottledReplica(throttled, partition.topicPartition, this.options.brokerId)) {
        this.options.leaderQuota.record(sizeInBytes);
      }
    }
  }
}

function rotated<T>(items: readonly T[], first: number): readonly T[] {
  return first === 0 ? items : [...items.slice(first), ...items.slice(0, first)];
}

/** The offsets in the result do not count the records that a read limit holds back. */
function consumerResult(
  log: UnifiedLog,
  { isolation }: FetchParams,
  { fetchOffset }: FetchPartition,
  data?: FetchDataInfo,
): FetchPartitionResult {
  const isAtEnd = data !== undefined && fetchOffset >= log.upperBound(isolation);
  const result = resultOf(log, data, isAtEnd);
  const { readLimit } = log.readers;
  if (readLimit === undefined || !isLimited(isolation)) return result;
  // A consumer can be ahead of a limit that has fallen. It then has no lag, not a negative one.
  const end = max64(readLimit.offset, fetchOffset);
  return {
    ...result,
    highWatermark: min64(log.highWatermark, end),
    lastStableOffset: min64(log.lastStableOffset, end),
  };
}

function resultOf(log: UnifiedLog, data: FetchDataInfo | undefined, isAtEnd: boolean): FetchPartitionResult {
  return {
    errorCode: Errors.NONE,
    highWatermark: log.highWatermark,
    lastStableOffset: log.lastStableOffset,
    logStartOffset: log.logStartOffset,
    preferredReadReplica: -1,
    isAtEnd,
    data,
    abortedTransactions: data?.abortedTransactions,
    divergingEpoch: undefined,
  };
}

/** Returns the point where the fetcher's log diverges from ours, judged by its last fetched epoch (KIP-595). */
function divergence(log: UnifiedLog, wanted: FetchPartition): FetchPartitionResult['divergingEpoch'] {
  const { lastFetchedEpoch, fetchOffset } = wanted;
  if (lastFetchedEpoch < 0) return undefined;
  const end = log.endOffsetForEpoch(lastFetchedEpoch);
  if (end === undefined) {
    throw new KafkaError(Errors.OFFSET_OUT_OF_RANGE, `no epoch up to ${lastFetchedEpoch} is in the log`);
  }
  if (fetchOffset < log.logStartOffset) {
    throw new KafkaError(
      Errors.OFFSET_OUT_OF_RANGE,
      `offset ${fetchOffset} is below the log start offset ${log.logStartOffset}`,
    );
  }
  if (log.manifest.mayHideEpochStart(end.offset, fetchOffset))
    throw new KafkaError(Errors.CORRUPT_MESSAGE, `corruption hides the end of epoch ${end.leaderEpoch}`);
  const diverges = end.leaderEpoch < lastFetchedEpoch || end.offset < fetchOffset;
  return diverges ? { epoch: end.leaderEpoch, endOffset: end.offset } : undefined;
}

/** Producers wait for a follower that is in sync. */
function volumeUserOf({ replicaId, connectionId = '' }: FetchParams, { partition }: FetchTarget): VolumeUser {
  if (replicaId === CONSUMER) return { kind: 'consumer', name: connectionId };
  return { kind: partition?.isInSync(replicaId) ? 'urgent' : 'copy', name: `broker ${replicaId}` };
}
