import { invariant } from '../../../common/base/assert.ts';
import { diff64, type LeaderEpoch, type Offset } from '../../../common/base/int64.ts';
import { logCause, type LogFields } from '../../../common/base/logger.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import { DirectoryId } from '../../metadata/directory-id.ts';
import { isDirectoryOnline } from '../../metadata/image/broker-registration.ts';
import type { PartitionRegistration } from '../../metadata/image/partition-registration.ts';
import type { HealthAdvice } from '../../../common/protocol/broker-health.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import type { AlterPartitionResult } from './alter-partition-manager.ts';
import type { IsrOwner, PartitionContext } from './partition-context.ts';
import {
  type BrokerState,
  committedState,
  type PartitionState,
  pendingExpandState,
  pendingShrinkState,
} from './partition-state.ts';
import type { Replica } from './replica.ts';
import { IsrCause } from '../../../common/base/topic-causes.ts';

/** The time for which an unhealthy follower may be behind, in ms. */
export function sickLagMaxMs({ timeoutMs }: HealthAdvice): number {
  return timeoutMs / 5;
}

/** The partition that owns a {@link PartitionIsr}. */
export interface LedPartition extends IsrOwner {
  readonly topicPartition: TopicPartition;
  readonly topicId: Uuid;
  readonly name: string;
  readonly registration: PartitionRegistration;
  readonly leaderEpoch: LeaderEpoch;
  readonly leaderEpochStartOffset: Offset | undefined;
  readonly isLeader: boolean;
  readonly isUnderReplicated: boolean;
  readonly effectiveMinIsr: number;
  readonly log:
    | { readonly logStartOffset: Offset; readonly highWatermark: Offset; readonly logEndOffset: Offset }
    | undefined;
  readonly remoteReplicas: Iterable<Replica>;
  replica(brokerId: number): Replica | undefined;
  onIsrCommitted(): void;
}

/**
 * A partition's ISR as committed by the controller and, on the leader, the one pending proposal to change it. See
 * {@link PartitionState} for the rules while a proposal is pending.
 */
export class PartitionIsr {
  private readonly partition: LedPartition;
  private readonly context: PartitionContext;
  private current: PartitionState;

  constructor(partition: LedPartition, context: PartitionContext, registration: PartitionRegistration) {
    this.partition = partition;
    this.context = context;
    this.current = committedState(registration.isr, registration.partitionEpoch);
  }

  get state(): PartitionState {
    return this.current;
  }

  /** Adopts the ISR from the metadata, which settles any earlier proposal. */
  adopt({ isr, partitionEpoch, leader }: PartitionRegistration): void {
    if (leader === this.context.localId) {
      const removed = this.current.isr.filter(brokerId => !isr.includes(brokerId));
      for (const replica of this.partition.remoteReplicas)
        if (removed.includes(replica.brokerId)) replica.removedMs = this.context.clock.monotonicMs();
      if (removed.length > 0 && this.current.kind === 'committed') this.noteShrink(removed, isr);
    }
    this.current = committedState(isr, partitionEpoch);
  }

  /** The controller takes brokers out of every ISR at once. One line for each partition would flood the log. */
  private noteShrink(removed: readonly number[], isr: readonly number[]): void {
    const { cluster, logger } = this.context;
    const reasons = removed.map(brokerId => {
      const broker = cluster().broker(brokerId);
      if (broker === undefined) return `broker ${brokerId} is not registered`;
      if (broker.inControlledShutdown) return `broker ${brokerId} is being stopped`;
      return broker.fenced
        ? `broker ${brokerId} is fenced: it has not sent heartbeats`
        : `broker ${brokerId} has no replica any more, or was fenced for a moment`;
    });
    const { topicPartition, name } = this.partition;
    logCause(
      logger,
      { type: 'topic', name: topicPartition.topic },
      IsrCause.shrunkByController,
      { partition: name, to: isr, reasons },
      'debug',
    );
  }

  /** Whether the replica is about to join the ISR. The high watermark waits for it, or it might never catch up. */
  isJoining(replica: Replica, leaderEndOffset: Offset): boolean {
    if (this.isSick(replica.brokerId)) return false;
    const nowMs = this.context.clock.monotonicMs();
    // A replica that has left the ISR must have caught up since. Otherwise producers would wait for the whole backlog
    // of a restarted broker, or for a sick one that a new controller does not know yet.
    const outMs = nowMs - Math.max(replica.droppedEarlyMs, replica.removedMs);
    const lagMaxMs = Math.min(this.context.replicaLagTimeMaxMs(), outMs);
    return replica.isCaughtUp(leaderEndOffset, nowMs, lagMaxMs) && this.isEligible(replica);
  }

  /** Whether the replica is outside the ISR and unhealthy, so that it may not fetch for a long time. */
  isSickOutside(brokerId: number): boolean {
    return !this.state.maximalIsr.includes(brokerId) && this.isSick(brokerId);
  }

  private isSick(brokerId: number): boolean {
    const advice = this.context.advice();
    if (advice === null || !advice.sickBrokers.includes(brokerId)) return false;
    return !advice.soundDirectories.includes(this.directoryOf(brokerId));
  }

  private directoryOf(brokerId: number): Uuid {
    const { directories, replicas } = this.partition.registration;
    return directories[replicas.indexOf(brokerId)] ?? DirectoryId.UNASSIGNED;
  }

  /** Whether the replica's directory is online, and its broker is active in the broker epoch of its last fetch. */
  private isEligible(replica: Replica): boolean {
    const { brokerEpoch } = replica;
    const broker = this.context.cluster().broker(replica.brokerId);
    if (broker === undefined || broker.fenced || broker.inControlledShutdown) return false;
    if (!isDirectoryOnline(broker, this.directoryOf(broker.id))) return false;
    return brokerEpoch !== undefined && (brokerEpoch === -1 || brokerEpoch === broker.epoch);
  }

  /** Retries ISR expansions that were not possible at the followers' last fetch. Followers that are gone stay out. */
  maybeExpandIsrs(): void {
    if (!this.partition.isUnderReplicated) return;
    const nowMs = this.context.clock.monotonicMs();
    const lagMaxMs = this.context.replicaLagTimeMaxMs();
    for (const replica of this.partition.remoteReplicas) {
      if (replica.isFetching(nowMs, lagMaxMs)) this.maybeExpandIsr(replica);
    }
  }

  /** Proposes to add a follower that has reached the high watermark and the start of this leader epoch (R6). */
  maybeExpandIsr(replica: Replica): void {
    const { state } = this;
    if (state.kind !== 'committed' || state.isr.includes(replica.brokerId)) return;
    const { log, leaderEpochStartOffset } = this.partition;
    if (log === undefined || leaderEpochStartOffset === undefined) return;
    const end = replica.logEndOffset;
    if (end < log.highWatermark || end < leaderEpochStartOffset || !this.isEligible(replica)) return;
    // It must first show that it has given up the records below our start. They cannot be compared with ours (R1), and
    // its election would bring deleted records back.
    if (replica.logStartOffset >= 0 && replica.logStartOffset < log.logStartOffset) return;
    // An unhealthy follower that came back whenever it had caught up would hold up the producers again and again.
    const outMs = this.context.clock.monotonicMs() - replica.droppedEarlyMs;
    const staysOut = outMs < this.context.replicaLagTimeMaxMs() && this.isSick(replica.brokerId);
    if (staysOut && state.isr.length >= this.partition.effectiveMinIsr) return;
    const pending = pendingExpandState(state, replica.brokerId);
    this.propose(pending, pending.maximalIsr);
  }

  /**
   * Proposes to drop the members that have not been caught up for `replica.lag.time.max.ms`. A controller that hands
   * partitions over changes that time in two cases:
   * - If all followers are late, this leader may be the cause. They stay for at least twice the timeout of a handover,
   *   so that one of them can still be elected.
   * - An unhealthy follower goes after {@link sickLagMaxMs}, if `min.insync.replicas` members remain.
   */
  maybeShrinkIsr(): void {
    const { state } = this;
    const { isLeader, log } = this.partition;
    if (!isLeader || log === undefined || state.kind !== 'committed') return;
    const { clock, localId } = this.context;
    const nowMs = clock.monotonicMs();
    const lagMaxMs = this.context.replicaLagTimeMaxMs();
    const end = log.logEndOffset;
    const laggingFor = (limitMs: number): number[] =>
      state.isr.filter(
        id => id !== localId && this.partition.replica(id)?.isCaughtUp(end, nowMs, limitMs) !== true,
      );
    let dropped = laggingFor(lagMaxMs);
    const advice = this.context.advice();
    const sick: number[] = [];
    if (advice !== null) {
      if (dropped.length === state.isr.length - 1)
        dropped = laggingFor(Math.max(lagMaxMs, 2 * advice.timeoutMs));
      for (const brokerId of laggingFor(sickLagMaxMs(advice))) {
        if (!this.isSick(brokerId) || dropped.includes(brokerId)) continue;
        if (state.isr.length - dropped.length <= this.partition.effectiveMinIsr) break;
        dropped.push(brokerId);
        sick.push(brokerId);
      }
    }
    if (dropped.length === 0) return;
    for (const replica of this.partition.remoteReplicas)
      if (sick.includes(replica.brokerId)) replica.droppedEarlyMs = nowMs;
    const isr = state.isr.filter(brokerId => !dropped.includes(brokerId));
    const late = dropped.map(brokerId => {
      const replica = this.partition.replica(brokerId);
      return replica === undefined ? `broker ${brokerId} has not fetched` : lagOf(replica, end, nowMs);
    });
    this.propose(pendingShrinkState(state), isr, {
      late,
      ...(sick.length > 0 ? { sick } : {}),
      'replica.lag.time.max.ms': lagMaxMs,
    });
  }

  private propose(pending: PartitionState, isr: readonly number[], reason: LogFields = {}): void {
    const { topicPartition, topicId, leaderEpoch, log, name } = this.partition;
    this.checkProposal(pending, isr);
    const isAccepted = this.context.alterPartitions.submit(
      {
        topicPartition,
        topicId,
        leaderEpoch,
        partitionEpoch: pending.partitionEpoch,
        isr: isr.map(brokerId => this.brokerState(brokerId)),
      },
      result => this.onAlterPartitionResult(pending, leaderEpoch, result),
    );
    if (!isAccepted) {
      // A proposal from an earlier leader epoch is still unanswered.
      this.context.checkIsrLater(this.partition);
      return;
    }
    this.current = pending;
    const message = pending.kind === 'pendingExpand' ? IsrCause.expanding : IsrCause.shrinking;
    logCause(this.context.logger, { type: 'topic', name: topicPartition.topic }, message, {
      partition: name,
      ...reason,
      from: pending.isr,
      to: isr,
      highWatermark: log?.highWatermark,
      logEndOffset: log?.logEndOffset,
      partitionEpoch: pending.partitionEpoch,
    });
  }

  private checkProposal({ maximalIsr }: PartitionState, proposed: readonly number[]): void {
    const { kind, isr } = this.current;
    const { log, leaderEpochStartOffset } = this.partition;
    const isLeader = log !== undefined && leaderEpochStartOffset !== undefined;
    invariant(isLeader && kind === 'committed', 'R6', 'an ISR is proposed by a follower, or beside another');
    const isCounted = [...isr, ...proposed].every(brokerId => maximalIsr.includes(brokerId));
    invariant(isCounted, 'R3', 'the high watermark would not wait for a joining or leaving replica');
    for (const brokerId of proposed) {
      if (isr.includes(brokerId)) continue;
      const end = this.partition.replica(brokerId)?.logEndOffset ?? -1;
      const hasCaughtUp = end >= log.highWatermark && end >= leaderEpochStartOffset;
      invariant(hasCaughtUp, 'R6', 'a replica joins the ISR before it has caught up');
    }
  }

  private brokerState(brokerId: number): BrokerState {
    const { localId } = this.context;
    const brokerEpoch =
      brokerId === localId
        ? this.context.localBrokerEpoch()
        : (this.partition.replica(brokerId)?.brokerEpoch ?? -1);
    return { brokerId, brokerEpoch };
  }

  /**
   * | answer                                               | state afterwards                                        |
   * |------------------------------------------------------|---------------------------------------------------------|
   * | NONE                                                 | committed, as the controller says                       |
   * | INELIGIBLE_REPLICA, OPERATION_NOT_ATTEMPTED          | committed as before, and proposed again in a while      |
   * | FENCED_LEADER_EPOCH, INVALID_UPDATE_VERSION, ...     | pending, until metadata tells what the controller knows |
   */
  private onAlterPartitionResult(
    pending: PartitionState,
    leaderEpoch: LeaderEpoch,
    result: AlterPartitionResult,
  ): void {
    const { counts } = this.context.alterPartitions;
    if (!('isr' in result)) counts.failures++;
    else if (pending.kind === 'pendingExpand') counts.expands++;
    else counts.shrinks++;
    if (!this.partition.isLeader || leaderEpoch !== this.partition.leaderEpoch) return;
    if ('isr' in result) {
      const isNewer = result.leaderEpoch === leaderEpoch && result.partitionEpoch > this.state.partitionEpoch;
      const isConfirmed = this.state === pending && result.partitionEpoch === pending.partitionEpoch;
      if (!isNewer && !isConfirmed) return;
      this.current = committedState(result.isr, result.partitionEpoch);
      this.partition.onIsrCommitted();
      return;
    }
    if (this.state !== pending) return;
    const { errorCode } = result;
    if (errorCode === Errors.INELIGIBLE_REPLICA || errorCode === Errors.OPERATION_NOT_ATTEMPTED) {
      this.current = committedState(pending.isr, pending.partitionEpoch);
      // Our metadata and the controller's may differ. Retry on a timer: fetches do not list an idle partition.
      this.context.checkIsrLater(this.partition);
      return;
    }
    this.context.logger.debug('a proposed ISR waits for new metadata', {
      partition: this.partition.name,
      error: errorName(errorCode),
    });
  }
}

/** Describes a follower's lag for a log message. */
function lagOf(replica: Replica, leaderEndOffset: Offset, nowMs: number): string {
  const { brokerId, logEndOffset } = replica;
  if (logEndOffset === -1) return `broker ${brokerId} has not fetched from this leader`;
  const lateMs = Math.round(nowMs - replica.lastCaughtUpMs(leaderEndOffset));
  const since = Number.isFinite(lateMs) ? ` and was last in sync ${lateMs} ms ago` : '';
  return `broker ${brokerId} is ${diff64(leaderEndOffset, logEndOffset)} records behind${since}`;
}
