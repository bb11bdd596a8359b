import { invariant } from '../../../common/base/assert.ts';
import { add64, type LeaderEpoch, min64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { LogAppendInfo } from '../../log/append/log-append-info.ts';
import type { LogOffsetsListener } from '../../log/state/log-state.ts';
import { type TopicPartition, topicPartitionKey } from '../../log/format/topic-partition.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { VerificationGuard } from '../../log/producers/verification-guard.ts';
import {
  LeaderRecoveryState,
  type PartitionRegistration,
} from '../../metadata/image/partition-registration.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { comparedDuplicate } from './compared-duplicate.ts';
import { refuseIfMirrored } from './mirrored-log.ts';
import type { PartitionContext } from './partition-context.ts';
import { PartitionIsr } from './partition-isr.ts';
import type { PartitionState } from './partition-state.ts';
import { type HighWatermarkCallback, PartitionWaits, type PartitionWatcher } from './partition-waits.ts';
import { type LowWatermarkCallback, LowWatermarkWaits } from './low-watermark-waits.ts';
import { type FollowerFetch, Replica } from './replica.ts';
import { TopicTraffic } from '../topic-traffic.ts';
import { appendThroughGate, type WriteOptions } from './write-gate.ts';

/**
 * A replica of a partition on this broker: its role as the controller decided it, its log, what a leader knows of its
 * followers, and the waits for its high watermark.
 *
 * ```text
 *            makeLeader(epoch)                     makeFollower(epoch)
 *  offline ─────────────────────► leader ◄──────────────────────────────► follower
 *     ▲                             │                                        │
 *     └──── markOffline(error) ─────┴────────────────────────────────────────┘
 *                   waits end with NOT_LEADER_OR_FOLLOWER or KAFKA_STORAGE_ERROR
 * ```
 *
 * A leader that stays leader in a new epoch keeps its log, so waits for the high watermark go on (R4).
 */
export class Partition implements LogOffsetsListener {
  readonly topicPartition: TopicPartition;
  readonly topicId: Uuid;
  /** Counts the traffic of all partitions of the topic. */
  readonly traffic: TopicTraffic;
  /** The log has an unsynced range, and may still be truncated there. Only repairs may use it until {@link release}. */
  awaitsRepair = false;
  /** When the replicas or their order last changed while this broker led. Monotonic clock, ms. */
  reassignedMs = Number.NEGATIVE_INFINITY;
  private readonly context: PartitionContext;
  private current: PartitionRegistration;
  private readonly isr: PartitionIsr;
  private localLog: UnifiedLog | undefined;
  private offlineError: KafkaError | undefined;
  private readonly replicas = new Map<number, Replica>();
  /** The log end offset when this leader epoch began; undefined where this broker does not lead. */
  private epochStartOffset: Offset | undefined;
  /** The first of the leader epochs in which this broker has led without a break. */
  private firstLeaderEpoch: LeaderEpoch = 0;
  /** The log end offset that the followers' lag was last measured against. */
  private knownEndOffset: Offset = 0;
  /** Since when each other replica has been outside the ISR, in any role of this one. Monotonic clock, ms. */
  private absences: readonly { readonly brokerId: number; readonly sinceMs: number }[] = [];
  private readonly waits = new PartitionWaits();
  private readonly lowWatermarkWaits = new LowWatermarkWaits();

  constructor(
    topicPartition: TopicPartition,
    topicId: Uuid,
    context: PartitionContext,
    registration: PartitionRegistration,
    traffic = new TopicTraffic(),
  ) {
    this.topicPartition = topicPartition;
    this.topicId = topicId;
    this.traffic = traffic;
    this.context = context;
    this.current = registration;
    this.isr = new PartitionIsr(this, context, registration);
  }

  // State.

  /** The latest registration from the controller. For the current ISR see {@link partitionState}. */
  get registration(): PartitionRegistration {
    return this.current;
  }

  get partitionState(): PartitionState {
    return this.isr.state;
  }

  get leaderEpoch(): LeaderEpoch {
    return this.current.leaderEpoch;
  }

  /** The broker id of the leader; -1 if there is none. */
  get leaderId(): number {
    return this.current.leader;
  }

  get isLeader(): boolean {
    return this.epochStartOffset !== undefined;
  }

  get isOffline(): boolean {
    return this.offlineError !== undefined;
  }

  /** Where this leader epoch began; undefined where this broker does not lead. */
  get leaderEpochStartOffset(): Offset | undefined {
    return this.epochStartOffset;
  }

  /** The log, if this replica has one that works. */
  get log(): UnifiedLog | undefined {
    return this.localLog;
  }

  /** The replicas on other brokers, if this broker is the leader. */
  get remoteReplicas(): Iterable<Replica> {
    return this.replicas.values();
  }

  replica(brokerId: number): Replica | undefined {
    return this.replicas.get(brokerId);
  }

  get name(): string {
    return topicPartitionKey(this.topicPartition);
  }

  /** `min.insync.replicas`, or all replicas where there are fewer. */
  get effectiveMinIsr(): number {
    return Math.min(this.localLog?.config.minInsyncReplicas ?? 1, this.current.replicas.length);
  }

  get isUnderMinIsr(): boolean {
    return this.isr.state.isr.length < this.effectiveMinIsr;
  }

  /** A leader whose followers are not all in its ISR. */
  get isUnderReplicated(): boolean {
    return this.isLeader && this.isr.state.isr.length < this.current.replicas.length;
  }

  isInSync(brokerId: number): boolean {
    return this.isr.state.isr.includes(brokerId);
  }

  /**
   * The smallest saved log start of the replicas that may lead next, and of the healthy ones on live brokers; -1 while
   * one is not known. Any other advances its own before it rejoins the ISR. Throws what {@link leaderLog} throws.
   */
  get lowWatermark(): Offset {
    let low = this.leaderLog().start.savedStartOffset;
    for (const { brokerId, logStartOffset } of this.replicas.values()) {
      // Below `min.insync.replicas`, former members of the ISR stay eligible, and only the controller knows which.
      const mayLead = this.isUnderMinIsr || this.isr.state.maximalIsr.includes(brokerId);
      const isLive = this.context.cluster().broker(brokerId)?.fenced === false;
      if (mayLead || (isLive && !this.isr.isSickOutside(brokerId))) low = min64(low, logStartOffset);
    }
    return low;
  }

  /**
   * The log of a leader. Throws NOT_LEADER_OR_FOLLOWER, or KAFKA_STORAGE_ERROR if its disk has failed. A request's
   * `currentLeaderEpoch` is checked before the role, as in Apache Kafka: see {@link checkLeaderEpoch}.
   */
  leaderLog(currentLeaderEpoch: LeaderEpoch = -1): UnifiedLog {
    const log = this.anyLog();
    this.checkLeaderEpoch(currentLeaderEpoch);
    if (!this.isLeader) {
      throw new KafkaError(
        Errors.NOT_LEADER_OR_FOLLOWER,
        `broker ${this.context.localId} does not lead ${this.name}: the leader is ${this.current.leader}`,
      );
    }
    return log;
  }

  /** The log, whatever the role. Throws NOT_LEADER_OR_FOLLOWER, or KAFKA_STORAGE_ERROR if its disk has failed. */
  anyLog(): UnifiedLog {
    if (this.offlineError !== undefined) throw this.offlineError;
    if (this.awaitsRepair)
      throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, `${this.name} waits for a repair`);
    if (this.localLog !== undefined) return this.localLog;
    throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, `${this.name} has no log here yet`);
  }

  /** As {@link anyLog}, but also while the replica {@link awaitsRepair}. */
  logForRepair(): UnifiedLog {
    return this.awaitsRepair ? this.localLog! : this.anyLog();
  }

  // Roles.

  /**
   * Becomes the leader in the epoch of `registration`, with `log` as its log. Metadata older than the controller's last
   * AlterPartition answer is ignored.
   */
  makeLeader(registration: PartitionRegistration, log: UnifiedLog): void {
    const { leaderEpoch, partitionEpoch } = registration;
    this.checkEpoch(leaderEpoch);
    invariant(registration.leader === this.context.localId, 'R2', 'a replica leads the epoch of another one');
    const isNewLeader = !this.isLeader;
    const isNewEpoch = isNewLeader || leaderEpoch !== this.current.leaderEpoch;
    if (!isNewEpoch && partitionEpoch < this.isr.state.partitionEpoch) return;
    const isSameState = !isNewEpoch && partitionEpoch === this.isr.state.partitionEpoch;
    // If this broker missed an epoch, the followers may have truncated to another leader's log.
    const knowsFollowers = !isNewLeader && leaderEpoch - this.current.leaderEpoch <= 1;
    if (!isNewLeader && registration.replicas.join() !== this.current.replicas.join())
      this.reassignedMs = this.context.clock.monotonicMs();
    const hasOtherDirectories = registration.directories !== this.current.directories;
    this.current = registration;
    this.attach(log);
    if (!isSameState) this.isr.adopt(registration);
    this.updateReplicas(registration);
    if (isNewEpoch) {
      if (isNewLeader) {
        this.noteLoss(log);
        // An unclean election can choose a replica that has not reached the removals of its source.
        log.removals.truncateTo(log.stagedEndOffset);
        this.firstLeaderEpoch = leaderEpoch;
        this.waits.onRole(() => this.movedError());
      } else this.waits.onLeaderEpoch();
      this.beginEpoch(log, knowsFollowers);
    }
    this.maybeIncrementHighWatermark();
    this.noteExactHighWatermark(log);
    this.checkLowWatermark();
    if (hasOtherDirectories && !isNewEpoch) this.maybeExpandIsrs();
  }

  private beginEpoch(log: UnifiedLog, knowsFollowers: boolean): void {
    log.assignEpochStartOffset(this.leaderEpoch, log.stagedEndOffset);
    this.epochStartOffset = log.stagedEndOffset;
    this.knownEndOffset = log.logEndOffset;
    const nowMs = this.context.clock.monotonicMs();
    for (const replica of this.replicas.values())
      replica.reset(nowMs, !knowsFollowers, this.isInSync(replica.brokerId), log.logEndOffset);
  }

  /** Ends {@link awaitsRepair}. Nobody has seen this leader epoch, so it can begin at the new log end. */
  release(log: UnifiedLog): void {
    this.awaitsRepair = false;
    if (!this.isLeader) return;
    this.noteLoss(log);
    this.beginEpoch(log, false);
    this.maybeIncrementHighWatermark();
    this.noteExactHighWatermark(log);
  }

  /**
   * Remembers a leader epoch that is new to the log, if its leader may lack committed records. The election has settled
   * all doubts about earlier crashes.
   */
  private noteLoss(log: UnifiedLog): void {
    const { leader, leaderEpoch, leaderRecoveryState } = this.current;
    const mayLack =
      leaderRecoveryState === LeaderRecoveryState.RECOVERING ||
      (leader === this.context.localId && log.completeness.lacksCommittedRecords);
    log.completeness.lacksCommittedRecords = log.completeness.hasAllConfirmed = false;
    log.completeness.enrol();
    if (mayLack && leaderEpoch > (log.latestEpoch ?? -1)) log.completeness.noteLoss(leaderEpoch);
  }

  private noteExactHighWatermark(log: UnifiedLog): void {
    const start = this.epochStartOffset;
    if (start !== undefined && log.highWatermark >= start) log.completeness.isHighWatermarkExact = true;
  }

  /**
   * Follows the leader of `registration`, if there is one. Returns whether the leader epoch is new; then the log may
   * need truncating, and fetching restarts.
   */
  makeFollower(registration: PartitionRegistration, log: UnifiedLog): boolean {
    const { leaderEpoch, partitionEpoch } = registration;
    this.checkEpoch(leaderEpoch);
    const isNewEpoch =
      this.isLeader || this.localLog === undefined || leaderEpoch !== this.current.leaderEpoch;
    if (!isNewEpoch && partitionEpoch < this.isr.state.partitionEpoch) return false;
    this.current = registration;
    this.isr.adopt(registration);
    this.epochStartOffset = undefined;
    this.replicas.clear();
    if (registration.leader >= 0) {
      log.completeness.isHighWatermarkExact = false;
      this.noteLoss(log);
    }
    this.attach(log);
    if (isNewEpoch) this.failWaits(() => this.movedError());
    return isNewEpoch;
  }

  private checkEpoch(leaderEpoch: LeaderEpoch): void {
    invariant(
      leaderEpoch >= this.current.leaderEpoch,
      'R2',
      () => `${this.name}: leader epoch ${leaderEpoch} after ${this.current.leaderEpoch}`,
    );
  }

  private attach(log: UnifiedLog): void {
    const { replicas, isr } = this.current;
    const sinceMs = this.context.clock.monotonicMs();
    this.absences = replicas
      .filter(id => id !== this.context.localId && !isr.includes(id))
      .map(brokerId => this.absences.find(each => each.brokerId === brokerId) ?? { brokerId, sinceMs });
    log.corruption.checker?.onLeaderEpoch(this.current.leaderEpoch);
    this.awaitsRepair ||= log.corruption.unsyncedFrom !== undefined;
    this.localLog = log;
    this.offlineError = undefined;
    log.readers.listener = this;
  }

  /** Changes the log after a move to another log directory, or after a follower was copied anew. */
  replaceLog(log: UnifiedLog): void {
    const former = this.localLog;
    if (former !== undefined) former.readers.listener = undefined;
    this.localLog = log;
    log.readers.listener = this;
    if (former?.completeness.isEnrolled === true) log.completeness.enrol();
    // The new log is durable up to its end.
    this.maybeIncrementHighWatermark();
  }

  private updateReplicas({ replicas }: PartitionRegistration): void {
    for (const brokerId of this.replicas.keys())
      if (!replicas.includes(brokerId)) this.replicas.delete(brokerId);
    for (const brokerId of replicas) {
      if (brokerId !== this.context.localId && !this.replicas.has(brokerId)) {
        this.replicas.set(brokerId, new Replica(brokerId));
      }
    }
  }

  /** Takes the partition offline after a disk failure. Pending appends are never acknowledged (S8). */
  markOffline(error: KafkaError): void {
    this.offlineError = error;
    this.epochStartOffset = undefined;
    this.failWaits(() => error);
  }

  onBroken(error: Error): void {
    this.context.onBroken(this.topicPartition, error);
  }

  /** The partition leaves this broker. */
  close(): void {
    this.awaitsRepair = false;
    this.epochStartOffset = undefined;
    this.offlineError = undefined;
    if (this.localLog !== undefined) this.localLog.readers.listener = undefined;
    this.localLog = undefined;
    this.failWaits(() => new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, `${this.name} has left this broker`));
  }

  private movedError(): KafkaError {
    return new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, `the leader of ${this.name} changed`);
  }

  /**
   * Checks a client's current leader epoch; -1 skips the check. Throws FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH
   * (R7).
   */
  checkLeaderEpoch(epoch: LeaderEpoch): void {
    const { leaderEpoch } = this.current;
    if (epoch < 0 || epoch === leaderEpoch) return;
    throw new KafkaError(
      epoch < leaderEpoch ? Errors.FENCED_LEADER_EPOCH : Errors.UNKNOWN_LEADER_EPOCH,
      `${this.name} is in leader epoch ${leaderEpoch}, the request says ${epoch}`,
    );
  }

  // Appending.

  /** See {@link UnifiedLog.maybeStartTransactionVerification}. Throws what {@link leaderLog} throws, too. */
  maybeStartTransactionVerification(
    producerId: ProducerId,
    sequence: number,
    producerEpoch: number,
    supportsEpochBump: boolean,
  ): VerificationGuard | undefined {
    const log = this.leaderLog();
    refuseIfMirrored(log);
    return log.maybeStartTransactionVerification(producerId, sequence, producerEpoch, supportsEpochBump);
  }

  /**
   * The synchronous half of an append. With `acks` = -1 the ISR must have `min.insync.replicas` members.
   * Throws the codes of {@link appendThroughGate}, NOT_LEADER_OR_FOLLOWER and NOT_ENOUGH_REPLICAS.
   */
  appendAsLeader(records: Buffer, acks: number, options: WriteOptions): LogAppendInfo {
    const log = this.leaderLog();
    if (acks === -1 && this.isUnderMinIsr) {
      const { isr } = this.isr.state;
      throw new KafkaError(
        Errors.NOT_ENOUGH_REPLICAS,
        `${this.name} has ${isr.length} replicas in sync (${isr.join(', ')}), ` +
          `min.insync.replicas asks for ${this.effectiveMinIsr}`,
      );
    }
    try {
      const info = appendThroughGate(log, records, this.current.leaderEpoch, options);
      return info.duplicate && this.context.mayShareProducerIds()
        ? comparedDuplicate(log, records, info)
        : info;
    } catch (error) {
      throw log.stopIfBroken(error) ? this.offlineError : error;
    }
  }

  /**
   * Calls `callback` when the high watermark has come to `offset`, with NOT_ENOUGH_REPLICAS_AFTER_APPEND if the ISR has
   * become too small by then; or with another error when this broker does not lead any more, or has not led all the
   * time since `leaderEpoch`, in which the records were appended (R7).
   */
  awaitHighWatermark(offset: Offset, leaderEpoch: LeaderEpoch, callback: HighWatermarkCallback): void {
    const error = this.errorUnlessLedSince(leaderEpoch);
    if (error !== undefined) callback(error);
    else if (this.localLog!.highWatermark >= offset) callback(this.tooFewReplicas());
    else this.waits.awaitHighWatermark(offset, callback);
  }

  /** Lets the empty log of a leader begin at a later offset. Its followers see that as a deletion of records. */
  startEmptyLogAt(offset: Offset): void {
    const log = this.leaderLog();
    invariant(log.logStartOffset === log.stagedEndOffset, 'S9', `${this.name} is not empty`);
    log.truncateFullyAndStartAt(offset);
    log.assignEpochStartOffset(this.leaderEpoch, offset);
    this.epochStartOffset = offset;
    this.onLogEndOffsetAdvanced();
    this.onLogStartOffsetIncremented();
  }

  /** The error for an append in `leaderEpoch`, unless this broker has led the partition ever since. */
  errorUnlessLedSince(leaderEpoch: LeaderEpoch): KafkaError | undefined {
    const hasLed = this.localLog !== undefined && this.isLeader && leaderEpoch >= this.firstLeaderEpoch;
    return this.offlineError ?? (hasLed ? undefined : this.movedError());
  }

  private tooFewReplicas(): KafkaError | undefined {
    if (this.isr.state.maximalIsr.length >= this.effectiveMinIsr) return undefined;
    return new KafkaError(
      Errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
      `${this.name} has fewer than ${this.effectiveMinIsr} replicas in sync since the records were appended`,
    );
  }

  // Deleting.

  /**
   * Moves the log start offset up to `offset`, -1 for the due offset; returns which offset that was. Throws
   * POLICY_VIOLATION if the topic is mirrored or `cleanup.policy` has no `delete`, OFFSET_OUT_OF_RANGE above the due
   * offset (S9) and below 0, OFFSET_NOT_AVAILABLE while the due offset is not known, and what {@link leaderLog} throws.
   */
  deleteRecordsOnLeader(offset: Offset): Offset {
    const log = this.leaderLog();
    refuseIfMirrored(log);
    const { cleanupPolicy, unreadableKeys } = log.config;
    if (unreadableKeys.includes('cleanup.policy')) {
      throw new KafkaError(Errors.POLICY_VIOLATION, `the cleanup.policy of ${this.name} cannot be read`);
    }
    if (cleanupPolicy.has('compact') && !cleanupPolicy.has('delete')) {
      throw new KafkaError(
        Errors.POLICY_VIOLATION,
        `the cleanup.policy of ${this.name} does not delete records`,
      );
    }
    const visibleEnd = log.upperBound('highWatermark');
    if (offset === -1 || offset > visibleEnd) log.readers.readLimit?.checkKnown();
    const start = offset === -1 ? visibleEnd : offset;
    if (start < 0) throw new KafkaError(Errors.OFFSET_OUT_OF_RANGE, `${start} is no offset of ${this.name}`);
    if (log.readers.readLimit !== undefined && start > visibleEnd) {
      throw new KafkaError(
        Errors.OFFSET_OUT_OF_RANGE,
        `the records of ${this.name} from offset ${visibleEnd} on are not due yet`,
      );
    }
    log.maybeIncrementLogStartOffset(start, 'DeleteRecords', 'request');
    return start;
  }

  /**
   * Calls `callback` when the low watermark has come to `offset`, or with an error when this broker does not lead any
   * more. Returns a function that ends the wait.
   */
  awaitLowWatermark(offset: Offset, callback: LowWatermarkCallback): () => void {
    return this.lowWatermarkWaits.add(offset, callback);
  }

  onLogStartOffsetIncremented(): void {
    this.waits.onLogStart();
  }

  /** The followers' sessions tell them of the new clean offset. */
  onCompacted(): void {
    this.waits.onLogEnd();
  }

  private checkLowWatermark(): void {
    if (!this.isLeader || this.lowWatermarkWaits.isEmpty) return;
    this.lowWatermarkWaits.onLowWatermark(this.lowWatermark);
  }

  private failWaits(makeError: () => KafkaError): void {
    this.waits.onRole(makeError);
    this.lowWatermarkWaits.failAll(makeError);
  }

  // Watching.

  /** Registers a watcher. A follower watches the log end offset, a consumer the high watermark. */
  watch(watcher: PartitionWatcher, isFollower: boolean): void {
    this.waits.watch(watcher, isFollower);
  }

  unwatch(watcher: PartitionWatcher): void {
    this.waits.unwatch(watcher);
  }

  /** Calls `listener` at each change of the high watermark, until it is removed. */
  addHighWatermarkListener(listener: (offset: Offset) => void): void {
    this.waits.addHighWatermarkListener(listener);
  }

  removeHighWatermarkListener(listener: (offset: Offset) => void): void {
    this.waits.removeHighWatermarkListener(listener);
  }

  onLogEndOffsetAdvanced(): void {
    if (!this.isLeader) return;
    for (const replica of this.replicas.values()) replica.onLeaderAppend(this.knownEndOffset);
    this.knownEndOffset = this.localLog!.logEndOffset;
    this.maybeIncrementHighWatermark();
    this.waits.onLogEnd();
  }

  onDurableEndOffsetAdvanced(): void {
    this.maybeIncrementHighWatermark();
  }

  onReadable(): void {
    this.waits.onReadable();
  }

  onHighWatermarkUpdated(): void {
    const log = this.localLog!;
    invariant(this.isLeader || !this.waits.hasWrites, 'R7', 'a deposed leader still has waiting writes');
    this.noteExactHighWatermark(log);
    this.waits.onHighWatermark(log.highWatermark, () => this.tooFewReplicas());
  }

  // Followers.

  /**
   * Records a follower's fetch, which shows that it has all records below the fetch offset. This may expand the ISR and
   * advance the high watermark. Throws NOT_LEADER_OR_FOLLOWER for another broker epoch (R10) or an unknown replica. An
   * unknown replica that sends a leader epoch gets UNKNOWN_LEADER_EPOCH, since its metadata may be newer.
   * Returns false, and records no offsets, if the fetch may be a late one: see {@link Replica.noteArrival}.
   */
  updateFollowerFetchState(brokerId: number, fetch: FollowerFetch): boolean {
    const replica = this.replicas.get(brokerId);
    if (replica === undefined) {
      throw new KafkaError(
        fetch.currentLeaderEpoch === -1 ? Errors.NOT_LEADER_OR_FOLLOWER : Errors.UNKNOWN_LEADER_EPOCH,
        `broker ${brokerId} is no replica of ${this.name} in leader epoch ${this.current.leaderEpoch}`,
      );
    }
    const registered = this.context.cluster().broker(brokerId)?.epoch;
    // A later epoch is usually news to this leader's metadata. But the copy of a sole controller gives out epochs too, and
    // the log of its broker must not stand for that of a member of the ISR.
    const isStranger =
      registered !== undefined &&
      fetch.brokerEpoch !== registered &&
      (fetch.brokerEpoch < registered || this.isr.state.maximalIsr.includes(brokerId));
    if (fetch.brokerEpoch !== -1 && isStranger) {
      throw new KafkaError(
        Errors.NOT_LEADER_OR_FOLLOWER,
        `broker ${brokerId} fetches with broker epoch ${fetch.brokerEpoch}, it is registered with ${registered}`,
      );
    }
    if (!replica.noteArrival(fetch.connectionId)) return false;
    const hasMoved = replica.logEndOffset !== fetch.fetchOffset;
    const hasDeleted = replica.logStartOffset !== fetch.logStartOffset;
    replica.update(fetch);
    this.isr.maybeExpandIsr(replica);
    if (hasMoved) this.maybeIncrementHighWatermark();
    if (hasDeleted) this.checkLowWatermark();
    return true;
  }

  /**
   * The high watermark is the smallest durable end offset of the maximal ISR (R3), and of the replicas that are about
   * to join it. It does not advance while the ISR is smaller than `min.insync.replicas`: records on fewer replicas are
   * not committed (KIP-966).
   */
  private maybeIncrementHighWatermark(): void {
    const log = this.localLog;
    if (log === undefined || !this.isLeader || this.awaitsRepair || this.isUnderMinIsr) return;
    const end = log.logEndOffset;
    let offset = log.durableEndOffset;
    for (const replica of this.replicas.values()) {
      if (replica.logEndOffset >= offset) continue;
      if (!this.isr.state.maximalIsr.includes(replica.brokerId)) {
        if (!this.isr.isJoining(replica, end)) continue;
        // No fetch shows that a replica has stopped joining, and the waiting producers may send nothing more.
        this.context.checkIsrLater(this);
      }
      offset = replica.logEndOffset;
    }
    if (offset <= log.highWatermark) return;
    for (const brokerId of this.isr.state.maximalIsr) {
      const memberEnd = this.replicas.get(brokerId)?.logEndOffset ?? end;
      invariant(offset <= memberEnd, 'R3', 'the high watermark passes a member of the ISR');
    }
    log.maybeIncrementHighWatermark(offset);
  }

  /**
   * Keeps the tombstones and markers that another replica may lack, for `healing.resync.wait.ms` after it has left the
   * ISR or made progress. A follower waits too, because it may lead when that replica returns. Nothing is removed if
   * the replica's end is unknown, or is below earlier removals: a further removal would restart its copy.
   */
  removalLimit(log: UnifiedLog): Offset | undefined {
    const oldestMs = this.context.clock.monotonicMs() - this.context.resyncWaitMs();
    let limit: Offset | undefined;
    for (const id of this.current.replicas) {
      const replica = this.replicas.get(id);
      const end = replica?.logEndOffset ?? -1;
      const hasJustLeft = this.absences.some(
        ({ brokerId, sinceMs }) => brokerId === id && sinceMs > oldestMs,
      );
      if (!hasJustLeft && (end < 0 || replica!.lastProgressMs(log.logEndOffset) <= oldestMs)) continue;
      if (end < log.removals.endOffset) return 0;
      limit = min64(limit ?? end, end);
    }
    return limit;
  }

  // The ISR.

  /** Rechecks the ISR and the low watermark after brokers have registered, left or been fenced. */
  onBrokersChanged(): void {
    this.checkLowWatermark();
    if (!this.isUnderReplicated) return;
    this.maybeIncrementHighWatermark();
    this.maybeExpandIsrs();
  }

  /** Repeats the decisions that `PartitionContext.checkIsrLater` has put off. */
  checkIsr(): void {
    this.maybeShrinkIsr();
    this.maybeExpandIsrs();
    this.maybeIncrementHighWatermark();
  }

  /** See {@link PartitionIsr.maybeExpandIsrs}. */
  maybeExpandIsrs(): void {
    this.isr.maybeExpandIsrs();
  }

  /** See {@link PartitionIsr.maybeShrinkIsr}. */
  maybeShrinkIsr(): void {
    this.isr.maybeShrinkIsr();
  }

  /** Called by {@link PartitionIsr} after an ISR change: the high watermark may advance, and more replicas may join. */
  onIsrCommitted(): void {
    this.checkLowWatermark();
    this.maybeIncrementHighWatermark();
    this.maybeExpandIsrs();
  }
}

/** The high watermark that covers all of an append. */
export function requiredOffset(info: LogAppendInfo): Offset {
  return add64(info.lastOffset, 1);
}
