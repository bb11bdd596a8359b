import { Backoff } from '../../../common/base/backoff.ts';
import type { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import { type BrokerEpoch, min64 } from '../../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import { type Uuid, ZERO_UUID } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { ListOffsetsTimestamp } from '../../log/read/log-offset-lookup.ts';
import { type ReadSteps, runInTurns } from '../../log/segment/read-steps.ts';
import { Errors, errorCodeOf, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import type { FetchRequest, FetchResponse } from '../../../common/protocol/messages/01-fetch.ts';
import type { Infer, Input } from '../../../common/protocol/schema.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import type { FetchedPartition, FetcherPartition } from './fetcher-partition.ts';
import { FINAL_EPOCH, NO_SESSION } from '../fetch/fetch-session.ts';
import { FetcherSession } from './fetcher-session.ts';
import type { LeaderEndPoint } from './leader-end-point.ts';
import { answerFor, LeaderOffsets } from './leader-offsets.ts';
import type { ReplicaResyncs } from './replica-resyncs.ts';
import { findTierStarts, mustStartFromTier, startFromTier } from './tier-start.ts';
import type { FollowerThrottle } from './follower-throttle.ts';
import type { TopicTraffic } from '../topic-traffic.ts';
import { lacksRoom } from '../partition/write-gate.ts';
import { SpaceRecovery } from './space-recovery.ts';

export interface ReplicaFetcherOptions {
  readonly brokerId: number;
  readonly brokerEpoch: () => BrokerEpoch;
  readonly incarnationId?: Uuid | undefined;
  readonly config: () => KafkaConfig;
  readonly resyncs: ReplicaResyncs;
  readonly throttle: FollowerThrottle;
  /** The traffic counters for all topics together. */
  readonly traffic: TopicTraffic;
  /** Whether this fetcher is for the partitions that catch up. */
  readonly catchesUp: boolean;
  /** Moves a partition to the fetcher of the other side. No fetch or append of it is in progress. */
  readonly handOver: (state: FetcherPartition) => void;
  /** Called when the fetcher has ended its session, because it has no partitions left. */
  readonly onSessionEnded: () => void;
}

type RequestedPartition = NonNullable<
  NonNullable<Input<typeof FetchRequest>['topics']>[number]['partitions']
>[number];
type ForgottenTopics = NonNullable<Input<typeof FetchRequest>['forgottenTopicsData']>;
type RequestBody = Pick<
  Input<typeof FetchRequest>,
  'maxWaitMs' | 'sessionId' | 'sessionEpoch' | 'topics' | 'forgottenTopicsData'
>;

const { LATEST, EARLIEST } = ListOffsetsTimestamp;
/** The first version in which the leader tells that logs have diverged. Every broker of a KRaft cluster has it. */
const FIRST_VERSION_OF_DIVERGENCE = 12;
const FIRST_VERSION_OF_REPLICA_STATE = 15;
/** The wait after a first failure, ms; it doubles up to `replica.fetch.backoff.ms`. */
const BACKOFF_MIN_MS = 50;
const LOG_PERIOD_MS = 10_000;
/** A log directory that takes longer than this to write something holds up its own partitions only. */
const SLOW_DISK_MS = 100;
/** The wait of a fetch at the leader while new log start offsets are saved. */
const SAVING_WAIT_MS = 10;
/** How often a paused partition checks its log directory for free space. */
const ROOM_PERIOD_MS = 1_000;

/**
 * Follows one leader for some of the partitions that it leads. There is one fetch at a time; the next one is sent as
 * soon as what the last one brought is durable, and names only what has changed since. Idle partitions cost nothing.
 *
 * ```text
 *            ┌──────────────────────────── written ◄─────────────────────────┐
 *            ▼                                                                │
 *  idle ─► request ─► leader waits ─► answer ─► each partition: ─► append ────┤
 *            ▲             │                     ├ diverged ───► truncate ────┤
 *            │             │                     ├ out of range ► ask offsets ┤
 *            │             └ no answer           ├ in the tier ─► start again ┤
 *            └── backoff ◄─────┘                 └ other error ──► backoff ───┘
 * ```
 */
export class ReplicaFetcher {
  /** Fetch requests that were sent, for metrics. */
  fetchCount = 0;
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly limitedLogger: LimitedLogger;
  private readonly endPoint: LeaderEndPoint;
  private readonly offsets: LeaderOffsets;
  private readonly space: SpaceRecovery;
  private readonly options: ReplicaFetcherOptions;
  private readonly session = new FetcherSession();
  private readonly partitions = new Map<string, FetcherPartition>();
  /** Partitions that the next incremental request must list. */
  private readonly changed = new Set<FetcherPartition>();
  /** Partitions to remove from the session with the next request. */
  private readonly forgotten = new Map<string, FetcherPartition>();
  /** The resume timers of paused partitions. */
  private readonly timers = new Map<FetcherPartition, Timer>();
  /** The timers of fetches that wait for a disk. */
  private readonly diskTimers = new Set<Timer>();
  /** The partitions that wait until their log has saved its start, and the time at which the last wait began. */
  private readonly saving = new Set<FetcherPartition>();
  private savingSinceMs = 0;
  /** The write-backs of the records in the last answer, and in the one before. Only for partitions that catch up. */
  private readonly writeBacks: Promise<void>[] = [];
  private earlierWriteBacks: Promise<void>[] = [];
  private backoffTimer: Timer | undefined;
  private failures = 0;
  /** The number of truncations in progress. */
  private truncations = 0;
  /** The number of partitions that are not paused. */
  private fetching = 0;
  private needsFullFetch = false;
  private isBusy = false;
  private isEndingSession = false;
  private isScheduled = false;
  private closed = false;

  constructor(runtime: Runtime, logger: Logger, endPoint: LeaderEndPoint, options: ReplicaFetcherOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.limitedLogger = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    this.endPoint = endPoint;
    this.offsets = new LeaderOffsets(endPoint, options.brokerId);
    this.space = new SpaceRecovery(this.offsets, logger);
    this.options = options;
  }

  get isEmpty(): boolean {
    return this.partitions.size === 0 && !this.isEndingSession;
  }

  /**
   * Adds a partition. Appends staged in an earlier leader epoch are written first: until then the log end offset and
   * the last epoch do not match, and truncation is unsafe.
   */
  add(partition: FetcherPartition): void {
    // A response for the former log or epoch may be dropped, and the session would not repeat its high watermark.
    this.needsFullFetch ||= this.forgotten.has(keyOf(partition));
    this.partitions.set(keyOf(partition), partition);
    partition.status = 'waiting';
    partition.log.writes.writeStaged();
    const settled = partition.log.settled();
    if (settled === undefined) this.begin(partition);
    else void settled.then(() => this.begin(partition));
  }

  private begin(state: FetcherPartition): void {
    if (state.status !== 'waiting') return;
    if (!state.hasUnverifiableEnd) this.resume(state);
    else {
      this.truncate(state, state.truncate(state.log.highWatermark, this.logger)).then(
        () => this.resume(state),
        error => {
          if (state.status !== 'waiting') return;
          this.onPartitionFailure(state, error);
          const retry = (): void => {
            this.timers.delete(state);
            this.begin(state);
          };
          this.timers.set(state, this.runtime.timers.after(this.backoffMs(state.failures), retry));
        },
      );
    }
  }

  /** Runs the steps of a truncation. A change of leader can cause thousands of them, so they take turns. */
  private async truncate(state: FetcherPartition, steps: ReadSteps<void>): Promise<void> {
    state.isTruncating = true;
    try {
      if (this.truncations++ > 0) await this.runtime.turns.answers.next();
      if (state.status !== 'removed') await runInTurns(steps);
    } finally {
      this.truncations--;
      state.isTruncating = false;
    }
  }

  remove(partition: FetcherPartition): void {
    if (partition.status === 'fetching') this.fetching--;
    partition.status = 'removed';
    const key = keyOf(partition);
    if (this.partitions.get(key) !== partition) return;
    this.partitions.delete(key);
    this.leaveSession(partition);
  }

  /** The leader may be reachable now: an attempt is made at once. */
  retryNow(): void {
    if (this.backoffTimer === undefined) return;
    this.backoffTimer.cancel();
    this.backoffTimer = undefined;
    this.schedule();
  }

  close(): void {
    this.closed = true;
    this.backoffTimer?.cancel();
    for (const timer of [...this.timers.values(), ...this.diskTimers]) timer.cancel();
    this.timers.clear();
    this.diskTimers.clear();
    for (const partition of this.partitions.values()) partition.status = 'removed';
    this.partitions.clear();
    this.endPoint.close();
  }

  private leaveSession(partition: FetcherPartition): void {
    this.changed.delete(partition);
    if (partition.isRequested) this.forgotten.set(keyOf(partition), partition);
    partition.isRequested = false;
  }

  // The loop.

  /** Defers the fetch, so that all partitions added by one metadata delta go into one request. */
  private schedule(): void {
    if (this.isScheduled || this.isBusy || this.closed) return;
    this.isScheduled = true;
    this.runtime.timers.soon(() => {
      this.isScheduled = false;
      this.fetch();
    });
  }

  private fetch(): void {
    if (this.isBusy || this.closed || this.backoffTimer !== undefined) return;
    if (this.space.isDue) {
      this.isBusy = true;
      void this.space.run(this.partitions.values(), state => this.reportStart(state)).then(() => this.next());
      return;
    }
    for (const state of this.changed)
      if (state.status === 'fetching' && this.isMisplaced(state)) this.options.handOver(state);
    if (this.partitions.size === 0 && this.session.id !== NO_SESSION) {
      void this.endSession();
      return;
    }
    if (this.earlierWriteBacks.length > 0) {
      this.isBusy = true;
      void Promise.all(this.earlierWriteBacks.splice(0)).then(() => this.next());
      return;
    }
    this.leaveOutEmptied();
    if (this.fetching === 0) return;
    this.earlierWriteBacks = this.writeBacks.splice(0);
    const inVersion = this.nextRequest();
    this.fetchCount++;
    this.isBusy = true;
    let frame: MemoryReference | undefined;
    this.endPoint
      .fetch(inVersion, received => {
        frame = received;
      })
      .then(
        response => {
          this.onResponse(response);
          // Each append has its own reference to the records that it has taken from the frame.
          frame?.release();
        },
        error => this.onFailure(error),
      );
  }

  /** A leader would keep the session, and watch its partitions, until it needs the slot. */
  private async endSession(): Promise<void> {
    this.isBusy = this.isEndingSession = true;
    const body = { maxWaitMs: 0, sessionId: this.session.id, sessionEpoch: FINAL_EPOCH, topics: [] };
    this.session.forget();
    await this.endPoint
      .fetch(this.requestOf(body), frame => frame.release())
      .catch(() => {
        // The leader evicts the session in time.
      });
    this.isEndingSession = false;
    this.options.onSessionEnded();
    this.next();
  }

  private isMisplaced(state: FetcherPartition): boolean {
    return state.catchesUp !== this.options.catchesUp;
  }

  /** Pauses emptied logs until their new end is on disk, since the leader relies on the offsets in a fetch. */
  private leaveOutEmptied(): void {
    for (const state of this.changed) {
      const settled = state.isEmpty ? state.log.settled() : undefined;
      if (settled === undefined || !this.leaveOut(state)) continue;
      void settled.then(() => (state.log.isOffline ? this.remove(state) : this.resume(state)));
    }
  }

  /**
   * Tells the leader the log start offset when the log has saved it. Fetches go on meanwhile, because producers wait
   * for them. A DeleteRecords request may wait for the new offset, so for a moment the leader is asked to answer soon.
   */
  private reportStart(state: FetcherPartition): void {
    if (this.saving.has(state) || state.isReplacement) return;
    this.saving.add(state);
    this.savingSinceMs = this.runtime.clock.monotonicMs();
    const { log } = state;
    // The partition may have moved to the other side's fetcher, and its status is then that fetcher's.
    const isWanted = (): boolean => this.partitions.get(keyOf(state)) === state;
    const onSaved = (): void => {
      this.saving.delete(state);
      if (!isWanted()) return;
      if (state.savedStartOffset < log.logStartOffset) this.reportStart(state);
      if (state.status === 'fetching') this.changed.add(state);
    };
    // After a failure the log is closed or offline, and is no longer fetched.
    log.start.saveLogStartOffset(isWanted).then(onSaved, () => this.saving.delete(state));
  }

  private get maxWaitMs(): number {
    const waitMs = this.options.config().int('replica.fetch.wait.max.ms');
    const isSaving =
      this.saving.size > 0 && this.runtime.clock.monotonicMs() - this.savingSinceMs < SLOW_DISK_MS;
    return isSaving ? Math.min(waitMs, SAVING_WAIT_MS) : waitMs;
  }

  /** Builds a full request with all partitions, or an incremental one with the changed and forgotten partitions. */
  private nextRequest(): (version: number) => Input<typeof FetchRequest> {
    const { session } = this;
    if (this.needsFullFetch) session.reset();
    this.needsFullFetch = false;
    const config = this.options.config();
    const partitionMaxBytes = config.int('replica.fetch.max.bytes');
    const named = session.isFull ? this.partitions.values() : this.changed;
    const topics: { topic: string; topicId: string; partitions: RequestedPartition[] }[] = [];
    for (const state of named) {
      if (state.status !== 'fetching') continue;
      if (this.options.resyncs.isComplete(state)) {
        this.leaveOut(state);
        this.resumeAfter(state, this.options.resyncs.finish(state));
        continue;
      }
      state.isRequested = true;
      state.toldStartOffset = state.savedStartOffset;
      const { topic } = state.partition.topicPartition;
      const { topicId } = state.partition;
      let last = topics.at(-1);
      if (last?.topicId !== topicId) {
        last = { topic, topicId, partitions: [] };
        topics.push(last);
      }
      last.partitions.push({
        partition: state.index,
        currentLeaderEpoch: state.leaderEpoch,
        fetchOffset: state.fetchOffset,
        lastFetchedEpoch: state.lastFetchedEpoch,
        logStartOffset: state.toldStartOffset,
        partitionMaxBytes,
      });
    }
    const forgottenTopicsData = session.isFull ? [] : this.forgottenTopics();
    this.changed.clear();
    this.forgotten.clear();
    const { id: sessionId, epoch: sessionEpoch } = session;
    return this.requestOf({
      maxWaitMs: this.maxWaitMs,
      sessionId,
      sessionEpoch,
      topics,
      forgottenTopicsData,
    });
  }

  private requestOf(body: RequestBody): (version: number) => Input<typeof FetchRequest> {
    const config = this.options.config();
    return version => {
      if (version < FIRST_VERSION_OF_DIVERGENCE) {
        throw new KafkaError(Errors.UNSUPPORTED_VERSION, `broker ${this.endPoint.brokerId} is too old`);
      }
      const { brokerId, brokerEpoch, incarnationId } = this.options;
      const hasState = version >= FIRST_VERSION_OF_REPLICA_STATE;
      return {
        replicaId: hasState ? undefined : brokerId,
        replicaState: hasState ? { replicaId: brokerId, replicaEpoch: brokerEpoch() } : undefined,
        incarnationId,
        minBytes: config.int('replica.fetch.min.bytes'),
        maxBytes: config.int('replica.fetch.response.max.bytes'),
        ...body,
      };
    };
  }

  private forgottenTopics(): ForgottenTopics {
    const topics: { topic: string; topicId: string; partitions: number[] }[] = [];
    for (const { partition, index } of this.forgotten.values()) {
      const last = topics.at(-1);
      if (last?.topicId === partition.topicId) last.partitions.push(index);
      else {
        const { topic } = partition.topicPartition;
        topics.push({ topic, topicId: partition.topicId, partitions: [index] });
      }
    }
    return topics;
  }

  /** Handles a request that failed or has an unknown outcome. The leader's session state is no longer trusted. */
  private onFailure(error: unknown): void {
    this.isBusy = false;
    if (this.closed) return;
    this.session.reset();
    const delayMs = this.backoffMs(this.failures++);
    this.limitedLogger.warn(
      `fetch-${errorCodeOf(error)}`,
      'a fetch from a leader failed: its partitions here fall behind until it answers',
      { leaderId: this.endPoint.brokerId, error: String(error), retryMs: delayMs },
    );
    this.backoffTimer = this.runtime.timers.after(delayMs, () => {
      this.backoffTimer = undefined;
      this.fetch();
    });
  }

  private backoffMs(failures: number): number {
    const maxMs = this.options.config().int('replica.fetch.backoff.ms');
    return new Backoff(BACKOFF_MIN_MS, maxMs).delayMs(failures);
  }

  private onResponse(response: Infer<typeof FetchResponse>): void {
    if (this.closed) return;
    const { errorCode } = response;
    if (errorCode !== Errors.NONE) {
      if (errorCode === Errors.FETCH_SESSION_ID_NOT_FOUND) {
        // The leader has evicted the session or has restarted.
        this.session.forget();
        this.next();
      } else this.onFailure(new KafkaError(errorCode));
      return;
    }
    this.failures = 0;
    this.session.onAnswer(response.sessionId);
    const config = this.options.config();
    const round = new Round(() => this.next());
    const outOfRange: FetcherPartition[] = [];
    const moved: FetcherPartition[] = [];
    for (const { topic, topicId, partitions } of response.responses) {
      for (const fetched of partitions) {
        const state = this.stateOf(topic, topicId, fetched.partitionIndex);
        if (state === undefined) continue;
        if (mustStartFromTier(state, fetched.errorCode, config)) moved.push(state);
        else if (fetched.errorCode === Errors.OFFSET_OUT_OF_RANGE) outOfRange.push(state);
        else this.onPartition(state, fetched, round);
      }
    }
    if (moved.length > 0) this.reposition(round, moved, this.askTierStarts(moved));
    if (outOfRange.length > 0) this.reposition(round, outOfRange, this.askRange(outOfRange));
    round.end();
    if (round.changing.size > 0) this.leaveSlowOnes(round);
  }

  /** Pauses partitions with a slow append or truncation until it is done, so that the others do not wait. */
  private leaveSlowOnes(round: Round): void {
    const timer = this.runtime.timers.after(SLOW_DISK_MS, () => {
      this.diskTimers.delete(timer);
      for (const state of round.changing) {
        round.changing.delete(state);
        this.leaveOut(state);
        round.end();
      }
    });
    this.diskTimers.add(timer);
    round.onChanged = () => {
      if (this.diskTimers.delete(timer)) timer.cancel();
    };
  }

  /** Returns the partition's state; undefined if the partition was removed or replaced since the request. */
  private stateOf(topic: string, topicId: string, index: number): FetcherPartition | undefined {
    let state: FetcherPartition | undefined;
    if (topicId !== ZERO_UUID) state = this.partitions.get(`${topicId}-${index}`);
    else {
      for (const each of this.partitions.values()) {
        if (each.index === index && each.partition.topicPartition.topic === topic) state = each;
      }
    }
    return state?.isRequested && state.status === 'fetching' ? state : undefined;
  }

  private next(): void {
    this.isBusy = false;
    this.fetch();
  }

  // One partition's answer.

  private onPartition(state: FetcherPartition, fetched: FetchedPartition, round: Round): void {
    try {
      if (fetched.errorCode !== Errors.NONE) {
        throw new KafkaError(fetched.errorCode, 'the leader refuses the fetch');
      }
      const { divergingEpoch, records } = fetched;
      if (divergingEpoch.epoch >= 0 || divergingEpoch.endOffset >= 0) {
        this.truncateIn(round, state, this.divergenceSteps(state, fetched));
        return;
      }
      if (!state.confirm(fetched.logStartOffset)) {
        this.changed.add(state);
      } else {
        const obstacle = this.options.resyncs.admit(state, fetched);
        if (obstacle !== undefined) {
          this.leaveOut(state);
          this.resumeAfter(state, obstacle);
          return;
        }
        if (records !== null && records.length > 0) this.append(state, fetched, records, round);
        else this.takeOffsets(state, fetched);
      }
      state.failures = state.contradictions;
    } catch (error) {
      this.onPartitionFailure(state, error);
    }
  }

  private *divergenceSteps(state: FetcherPartition, fetched: FetchedPartition): ReadSteps<void> {
    const { fetchOffset, lastFetchedEpoch } = state;
    const { epoch, endOffset } = fetched.divergingEpoch;
    yield* state.truncateToDivergence(epoch, endOffset, fetched.logStartOffset, this.logger);
    if (state.fetchOffset >= fetchOffset && state.lastFetchedEpoch >= lastFetchedEpoch) {
      throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, 'the leader names no point of divergence');
    }
    // The leader must have the records it sent in this epoch. Truncating and refetching could loop forever.
    if (state.hasAppended) {
      state.contradictions++;
      throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, 'the leader denies records that it has given itself');
    }
    state.failures = state.contradictions;
  }

  private truncateIn(round: Round, state: FetcherPartition, steps: ReadSteps<void>): void {
    const onEnd = this.awaitDisk(round, state, () => this.changed.add(state));
    this.truncate(state, steps).then(() => onEnd(), onEnd);
  }

  /** Lets the next fetch wait for a change of the log: see {@link leaveSlowOnes}. Returns the callback for its end. */
  private awaitDisk(round: Round, state: FetcherPartition, onDone: () => void): (error?: unknown) => void {
    round.begin();
    round.changing.add(state);
    return error => {
      const isInTime = round.changing.delete(state);
      if (!isInTime) this.resume(state);
      if (state.status === 'fetching') {
        if (error !== undefined) this.onPartitionFailure(state, error);
        else onDone();
      }
      if (!isInTime) return;
      if (round.changing.size === 0) round.onChanged?.();
      round.end();
    };
  }

  private append(state: FetcherPartition, fetched: FetchedPartition, records: Buffer, round: Round): void {
    const { log } = state;
    if (lacksRoom(state.log)) {
      // Following the leader's log start offset may free space here.
      this.takeOffsets(state, fetched);
      log.disk.checkSpace();
    }
    const info = log.appendAsFollower(records, fetched.highWatermark, fetched.lastWrite ?? undefined);
    const onEnd = this.awaitDisk(round, state, () => this.onAppended(state, fetched, records.length));
    log.writes.writeStaged();
    // The leader takes the fetch offset as proof that the records are durable here. An offset below its high watermark
    // commits nothing and admits to no ISR, so a replica that is behind fetches on while it syncs.
    const isBehind = log.stagedEndOffset < fetched.highWatermark;
    info.onWritten(error => {
      if (error !== undefined) return onEnd(error);
      const writeBack = this.options.catchesUp ? log.writes.writeBack() : undefined;
      if (writeBack !== undefined) {
        this.writeBacks.push(writeBack);
        log.writes.pauseUntilDurable();
      }
      if (isBehind) onEnd();
      else log.writes.whenDurable(onEnd);
    });
  }

  private takeOffsets(state: FetcherPartition, fetched: FetchedPartition): void {
    state.onLeaderOffsets(fetched);
    state.chooseSide(state.partition.isInSync(this.options.brokerId));
    if (this.isMisplaced(state)) this.changed.add(state);
    // Retention may have moved the start here first. A truncation may have lowered the saved one.
    const known = min64(state.toldStartOffset, state.savedStartOffset);
    if (known < min64(state.log.logStartOffset, fetched.logStartOffset)) this.reportStart(state);
  }

  private onAppended(state: FetcherPartition, fetched: FetchedPartition, bytes: number): void {
    this.changed.add(state);
    state.hasAppended = true;
    state.partition.traffic.replicationBytesIn += bytes;
    this.options.traffic.replicationBytesIn += bytes;
    try {
      this.takeOffsets(state, fetched);
    } catch (error) {
      this.onPartitionFailure(state, error);
      return;
    }
    const delayMs = this.options.throttle.delayAfter(state.partition, state.log.config, bytes);
    if (delayMs > 0) this.pause(state, delayMs);
  }

  /**
   * | error                                             | what it means, and what follows                             |
   * |---------------------------------------------------|-------------------------------------------------------------|
   * | UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER, ... | one broker's metadata is behind: retry after a wait         |
   * | FENCED_LEADER_EPOCH                               | this broker is behind: retry until it learns the new epoch  |
   * | CORRUPT_MESSAGE, INVALID_RECORD                   | the records are refused: retry after a wait                 |
   * | KAFKA_STORAGE_ERROR here                          | the log directory is lost: the partition is taken out       |
   * | the same, and the directory is short of space     | it is not fetched until there is room                       |
   */
  private onPartitionFailure(state: FetcherPartition, error: unknown): void {
    if (state.partition.log?.stopIfBroken(error) || state.log.isOffline) {
      this.remove(state);
      return;
    }
    const code = errorCodeOf(error);
    const fields = {
      partition: state.partition.name,
      leaderId: state.leaderId,
      leaderEpoch: state.leaderEpoch,
      fetchOffset: state.fetchOffset,
      error: error instanceof KafkaError ? `${errorName(code)}: ${error.message}` : String(error),
    };
    const isExpected = EXPECTED_ERRORS.has(code);
    if (isExpected) this.logger.debug('a leader refuses to serve a partition', fields);
    else if (state.log.isShortOfSpace) this.logger.debug('a partition waits for space on the disk', fields);
    else {
      const key = `partition-${code}`;
      this.limitedLogger.error(key, 'a partition cannot be replicated and is tried again', fields);
    }
    this.pause(state, this.backoffMs(state.failures++));
    if (isExpected && this.fetching === 0) this.endPoint.doubt?.();
  }

  /** Leaves the partition out of fetches for a while. */
  private pause(state: FetcherPartition, delayMs: number): void {
    if (this.leaveOut(state)) this.resumeLater(state, delayMs);
  }

  /** Leaves the partition out of fetches until {@link resume}. Returns whether it was being fetched. */
  private leaveOut(state: FetcherPartition): boolean {
    if (state.status !== 'fetching') return false;
    this.fetching--;
    state.status = 'waiting';
    this.leaveSession(state);
    return true;
  }

  /** Resumes the partition after `delayMs`, once it has disk space. Meanwhile the leader may drop it from the ISR. */
  private resumeLater(state: FetcherPartition, delayMs: number): void {
    const timer = this.runtime.timers.after(delayMs, () => {
      this.timers.delete(state);
      if (state.status !== 'waiting') return;
      if (!this.space.mustWait(state, this.runtime.clock.monotonicMs())) this.resume(state);
      else {
        this.resumeLater(state, ROOM_PERIOD_MS);
        if (this.space.isDue) this.schedule();
      }
    });
    this.timers.set(state, timer);
  }

  /** Resumes a waiting partition when `work` has ended. */
  private resumeAfter(state: FetcherPartition, work: Promise<void>, onDone?: () => void): void {
    work.then(
      () => {
        this.resume(state);
        onDone?.();
      },
      error => {
        if (state.status !== 'waiting') return;
        this.resume(state);
        this.onPartitionFailure(state, error);
      },
    );
  }

  private resume(state: FetcherPartition): void {
    if (state.status !== 'waiting') return;
    this.timers.get(state)?.cancel();
    this.timers.delete(state);
    state.status = 'fetching';
    this.fetching++;
    this.forgotten.delete(keyOf(state));
    this.changed.add(state);
    this.schedule();
  }

  // Fetch offsets that are outside the leader's local log.

  /** The next fetch waits until `ask` has the leader's offsets, and its result has moved each partition. */
  private reposition(round: Round, states: readonly FetcherPartition[], ask: Promise<Move>): void {
    const moveAll = (move: Move): void => {
      for (const state of states) {
        try {
          if (state.status === 'fetching') move(state);
        } catch (error) {
          this.onPartitionFailure(state, error);
        }
      }
    };
    const failAll = (error: unknown): void => moveAll(state => this.onPartitionFailure(state, error));
    round.begin();
    void ask.then(moveAll, failAll).then(() => round.end());
  }

  /**
   * Handles OFFSET_OUT_OF_RANGE. The leader's log was truncated (an unclean election), or the leader has deleted all
   * records that we have, or this replica is new and the leader's log does not start at 0.
   */
  private async askRange(states: readonly FetcherPartition[]): Promise<Move> {
    const latest = await this.offsets.list(states, LATEST);
    const earliest = await this.offsets.list(states, EARLIEST);
    return state => {
      const { offset: logStartOffset } = answerFor(earliest, state);
      const end = answerFor(latest, state).offset;
      if (end < state.fetchOffset) {
        this.leaveOut(state);
        this.resumeAfter(state, this.truncate(state, state.truncate(end, this.logger)));
      } else if (logStartOffset > state.fetchOffset) state.restartAt(logStartOffset, this.logger);
      if (state.status === 'fetching') this.changed.add(state);
    };
  }

  /** The partitions wait for the store after their move has begun, and the others are fetched meanwhile. */
  private async askTierStarts(states: readonly FetcherPartition[]): Promise<Move> {
    const startOf = await findTierStarts(this.offsets, states, this.options.config());
    return state => {
      const { fetchOffset } = state;
      const start = startOf(state);
      this.leaveOut(state);
      this.resumeAfter(state, startFromTier(state, start, this.logger), () => {
        if (state.fetchOffset === fetchOffset) this.pause(state, this.backoffMs(state.failures++));
      });
    };
  }
}

type Move = (state: FetcherPartition) => void;

/** Errors that clear up once the metadata has reached both brokers. */
const EXPECTED_ERRORS: ReadonlySet<number> = new Set([
  Errors.UNKNOWN_LEADER_EPOCH,
  Errors.FENCED_LEADER_EPOCH,
  Errors.NOT_LEADER_OR_FOLLOWER,
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.UNKNOWN_TOPIC_ID,
  Errors.INCONSISTENT_TOPIC_ID,
  Errors.OFFSET_NOT_AVAILABLE,
]);

/** The pending work from one fetch response. The next request is sent when all of it is done. */
class Round {
  /** The partitions whose append or truncation for this response is not done yet. */
  readonly changing = new Set<FetcherPartition>();
  /** Called when `changing` becomes empty. */
  onChanged: (() => void) | undefined;
  private readonly onDone: () => void;
  /** Starts at 1, for the handling of the response itself. */
  private pending = 1;

  constructor(onDone: () => void) {
    this.onDone = onDone;
  }

  begin(): void {
    this.pending++;
  }

  end(): void {
    if (--this.pending === 0) this.onDone();
  }
}

function keyOf({ partition, index }: FetcherPartition): string {
  return `${partition.topicId}-${index}`;
}
