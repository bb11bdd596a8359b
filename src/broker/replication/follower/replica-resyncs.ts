import { invariant } from '../../../common/base/assert.ts';
import { type HealingRecorder, logHealing, type OpenHealing } from '../../../common/base/healing.ts';
import { max64, type Offset } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import type { ReplacementLogs } from '../../log/directories/replacement-logs.ts';
import type { Removals } from '../../log/state/removal-history.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { Partition } from '../partition/partition.ts';
import type { FetchedPartition, FetcherPartition } from './fetcher-partition.ts';
import { mayHaveMissed, NO_REMOVALS, noteRemovals } from '../../log/state/missed-removals.ts';

export interface ReplicaResyncsOptions {
  readonly brokerId: number;
  readonly config: () => KafkaConfig;
  readonly replacements: ReplacementLogs;
  /** Lets the partition's fetcher append to `replacement` from now on; without it, to the partition's own log. */
  readonly fetchInto: (partition: Partition, replacement?: UnifiedLog) => void;
  /** Called after a replacement has become the partition's log. */
  readonly onReplaced: (partition: Partition) => void;
  readonly healing: HealingRecorder | undefined;
}

/** A replica that must be copied anew. */
interface Resync {
  readonly partition: Partition;
  /** The log that may lack tombstones or markers. */
  readonly current: UnifiedLog;
  /** The end of the leader's removals. The new log replaces the log when it reaches this offset. */
  goal: Offset;
  /** The estimated size of the replacement, in bytes. */
  neededBytes: number;
  /** The number of replacements that were begun. */
  attempts: number;
  /** The latest of them. Any other replacement of the log belongs to a repair. */
  replacement?: UnifiedLog;
  /**
   * Set while the disk has no room for a replacement, and too few other replicas are in sync for the log to go
   * first.
   */
  isBlocked?: boolean;
  /** Set while the emptied log itself is fetched anew. */
  isInPlace?: boolean;
}

/** The wait for new metadata, room, a cleaning or a slow disk, and the period of {@link ReplicaResyncs.review}. */
const RETRY_MS = 500;
/** After a replacement has run out of space, the next one needs this many times the size that it had reached. */
const ROOM_GROWTH = 1.25;

/**
 * Keeps a follower from passing tombstones and transaction markers that the leader has removed (R14). Such a follower
 * fetches the leader's log anew into a replacement, and keeps its old log until the replacement is past all removals.
 *
 * ```text
 *                 may have missed one              room            copy reaches the goal
 *   follows ─────────────────────────► waits ───────────► copies ───────────────────────► follows with the new log
 *      ▲                                 │  ◄── no room ──  │ ▲ │
 *      └─ leads, or a new leader has ────┴──────────────────┘ └─┘ the copy may have missed one too
 *         removed nothing that it lacks
 * ```
 *
 * If the disk has room for no replacement, the log is emptied, provided that `min.insync.replicas` others are in sync.
 *
 * The leader sees the fetch offsets of the replacement. They cannot bring the replica into the ISR, because they are
 * below the goal, and the goal is at most the leader's high watermark or the start of its epoch (R6).
 */
export class ReplicaResyncs {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: ReplicaResyncsOptions;
  private readonly resyncs = new Map<Partition, Resync>();
  private readonly pauses: Sleepers;
  private reviewTimer: Timer | undefined;

  constructor(runtime: Runtime, logger: Logger, options: ReplicaResyncsOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    this.pauses = new Sleepers(runtime.timers);
    this.options.healing?.addSource(() => Array.from(this.resyncs.values(), resync => this.describe(resync)));
  }

  /**
   * Judges an answer of the leader. Returns `undefined` if its records may be appended. Otherwise the answer must be
   * dropped, and the partition must wait for the promise. Throws KAFKA_STORAGE_ERROR.
   */
  admit(
    state: FetcherPartition,
    { removals: told, logStartOffset }: FetchedPartition,
  ): Promise<void> | undefined {
    const { log, partition, leaderEpoch } = state;
    const { removals } = log;
    if (told === null && this.resyncs.size === 0 && removals.cleanOffset <= log.logEndOffset)
      return undefined;
    const leader = told ?? NO_REMOVALS;
    if (mayHaveMissed(log, leaderEpoch, leader) && this.isOn(log))
      return this.onMissed(state, leader, logStartOffset);
    const resync = this.resyncs.get(partition);
    if (!state.isReplacement && resync?.isInPlace !== true) this.cancel(partition);
    else if (leader.endOffset > log.logEndOffset) resync!.goal = leader.endOffset;
    return noteRemovals(log, leaderEpoch, leader);
  }

  /** A tiered log is not compacted, and its follower starts from the tier. */
  private isOn(log: UnifiedLog): boolean {
    return this.options.config().boolean('healing.resync.enable') && !log.isTiered;
  }

  private async onMissed(state: FetcherPartition, leader: Removals, leaderStart: Offset): Promise<void> {
    const { partition } = state;
    const { replacements, brokerId, fetchInto } = this.options;
    // The high watermark follows the fetch offsets of a member of the ISR. The leader drops this one for its lag.
    if (partition.isInSync(brokerId)) return this.pauses.sleep(RETRY_MS);
    const resync = this.resyncs.get(partition) ?? this.begin(state, leader);
    const { current } = resync;
    resync.goal = leader.endOffset;
    // Logs are created within the budget of a turn, since one answer may name thousands of partitions.
    await this.runtime.turns.background.next();
    const startOffset = () => max64(current.logStartOffset, leaderStart);
    if (resync.isInPlace) replacements.discard(current);
    resync.isInPlace = false;
    for (; ; await this.pauses.sleep(RETRY_MS)) {
      if (state.status !== 'waiting') return;
      const admission = replacements.admit(current, resync.neededBytes);
      resync.isBlocked = admission === 'full' && !this.mayGoFirst(partition);
      if (admission === 'admitted' || replacements.of(current) !== undefined) break;
      if (admission === 'full' && !resync.isBlocked) return this.refill(resync, startOffset());
    }
    let replacement = replacements.of(current) === resync.replacement ? resync.replacement : undefined;
    // The new log from an earlier leader goes on, if this leader can still check it before it replaces the log.
    if (replacement === undefined || state.isReplacement || replacement.logEndOffset >= resync.goal) {
      if (resync.attempts++ > 0)
        this.logger.info('the new copy of a replica begins again', evidenceOf(resync));
      try {
        replacement = replacements.create(current, startOffset());
      } catch (error) {
        replacements.discard(current);
        if (state.isReplacement) fetchInto(partition);
        throw error;
      }
    }
    resync.replacement = replacement;
    fetchInto(partition, replacement);
  }

  private begin({ partition, log, leaderId }: FetcherPartition, leader: Removals): Resync {
    const resync = {
      partition,
      current: log,
      goal: leader.endOffset,
      neededBytes: log.sizeInBytes,
      attempts: 0,
    };
    this.resyncs.set(partition, resync);
    this.reviewLater();
    logHealing(
      { logger: this.logger, healing: this.options.healing },
      'resync',
      { type: 'topic', name: partition.topicPartition.topic },
      'a replica is copied anew: the leader has removed tombstones or transaction markers that it may lack',
      { ...evidenceOf(resync), leaderId },
      'routine',
    );
    return resync;
  }

  /** With so many others in sync, this replica is not among the eligible leaders either. */
  private mayGoFirst(partition: Partition): boolean {
    return !partition.isUnderMinIsr && !partition.isInSync(this.options.brokerId);
  }

  private refill(resync: Resync, startOffset: Offset): void {
    const { partition, current, neededBytes } = resync;
    const isNeeded = partition.isLeader || partition.isInSync(this.options.brokerId);
    invariant(!isNeeded, 'R4', 'the log of a member of the ISR is emptied');
    const message = 'the disk has no room for a new copy of a replica, so its old log is deleted first';
    this.logger.warn(message, { ...evidenceOf(resync), logDir: current.logDirectory, neededBytes });
    this.options.replacements.emptyForResync(current, startOffset, neededBytes);
    resync.isInPlace = true;
    this.options.fetchInto(partition);
  }

  /** Whether `state` has a new log that must replace the log before it is fetched again: see {@link finish}. */
  isComplete(state: FetcherPartition): boolean {
    return state.isReplacement && state.fetchOffset >= this.resyncs.get(state.partition)!.goal;
  }

  /** Replaces the log of a waiting partition by its complete new log. Rejects with KAFKA_STORAGE_ERROR. */
  async finish(state: FetcherPartition): Promise<void> {
    const { partition, log: replacement } = state;
    const { replacements, fetchInto, onReplaced } = this.options;
    const resync = this.resyncs.get(partition)!;
    const { current } = resync;
    for (let isPrepared = false; ; await this.pauses.sleep(RETRY_MS)) {
      if (state.status !== 'waiting') return;
      isPrepared ||= await replacements.prepare(current);
      await this.runtime.turns.background.next();
      if (state.status !== 'waiting') return;
      // On a slow disk the swap would hold up the event loop.
      if (isPrepared && !replacement.disk.isDiskSlow) break;
    }
    replacement.disk.checkSpace();
    const evidence = { ...evidenceOf(resync), bytes: replacement.sizeInBytes };
    partition.replaceLog(replacements.promote(current));
    this.resyncs.delete(partition);
    this.logger.info('a new copy has replaced the log of a replica', evidence);
    fetchInto(partition);
    onReplaced(partition);
  }

  /** Removes the partition's replacement, if it has one. No fetcher may append to the replacement afterwards. */
  cancel(partition: Partition): void {
    const resync = this.resyncs.get(partition);
    if (resync === undefined) return;
    this.resyncs.delete(partition);
    this.options.replacements.discard(resync.current);
    if (!resync.isInPlace)
      this.logger.info('a replica keeps its log, and its new copy is given up', evidenceOf(resync));
  }

  shutdown(): void {
    for (const partition of [...this.resyncs.keys()]) this.cancel(partition);
    this.reviewTimer?.cancel();
    this.pauses.wakeAll();
  }

  private reviewLater(): void {
    this.reviewTimer ??= this.runtime.timers.after(RETRY_MS, () => {
      this.reviewTimer = undefined;
      for (const resync of [...this.resyncs.values()]) this.review(resync);
      if (this.resyncs.size > 0) this.reviewLater();
    });
  }

  /** Gives a replacement the current configuration, or removes it if it is unwanted or takes the room of other logs. */
  private review(resync: Resync): void {
    const { partition, current } = resync;
    const { replacements, fetchInto, brokerId } = this.options;
    const replacement = replacements.of(current);
    if (resync.isInPlace) {
      if (current.logEndOffset >= resync.goal || partition.isInSync(brokerId)) this.cancel(partition);
    } else if (!this.isOn(current)) {
      fetchInto(partition);
      this.cancel(partition);
    } else if (replacement?.isShortOfSpace === true) {
      resync.neededBytes = Math.max(resync.neededBytes, Math.ceil(replacement.sizeInBytes * ROOM_GROWTH));
      fetchInto(partition);
      replacements.discard(current);
      this.logger.warn(
        'the new copy of a replica is removed, because its disk is short of space',
        evidenceOf(resync),
      );
    } else if (replacement !== undefined && replacement.config !== current.config)
      replacement.updateConfig(current.config);
  }

  private describe(resync: Resync): OpenHealing {
    const { partition, current, neededBytes } = resync;
    const { replacements } = this.options;
    const replacement = replacements.of(current);
    const common = {
      act: 'resync',
      subject: { type: 'topic', name: partition.topicPartition.topic },
    } as const;
    const evidence = { ...evidenceOf(resync), copiedTo: replacement?.logEndOffset ?? 0 };
    if (resync.isBlocked !== true)
      return { ...common, state: 'working', message: 'a replica is being copied anew', evidence };
    return {
      ...common,
      state: 'blocked',
      message: 'a replica stays out of sync: its disk has no room for a new copy',
      evidence: { ...evidence, logDir: current.logDirectory, neededBytes },
      advice:
        'Bring min.insync.replicas other replicas in sync, so that the old log can go first. Or free space in that ' +
        'log directory, or move the replica to another directory or broker.',
    };
  }
}

function evidenceOf({ partition, current, goal }: Resync) {
  return { partition: partition.name, logEndOffset: current.logEndOffset, removedBelow: goal };
}
