import { type LeaderEpoch, min64, type Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { tierOf } from '../local/log-tier.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { ReplicaRemoteLog } from '../read/replica-remote-log.ts';
import type { RemoteSegment } from '../remote-segment.ts';

/** A replica on this broker, as the manager sees it. */
export interface TierReplica {
  readonly log: UnifiedLog | undefined;
  readonly isLeader: boolean;
  readonly leaderEpoch: LeaderEpoch;
  /** The followers of a leader. Their log start offset is -1 until they have fetched. */
  readonly remoteReplicas: Iterable<{ readonly brokerId: number; readonly logStartOffset: Offset }>;
  readonly partitionState: { readonly maximalIsr: readonly number[] };
  addHighWatermarkListener(listener: () => void): void;
  removeHighWatermarkListener(listener: () => void): void;
}

/** Ends a step that is no longer wanted: the role, the log or the configuration has changed. It is no failure. */
export class Superseded extends Error {
  constructor() {
    super('the step is no longer wanted');
    this.name = 'Superseded';
  }
}

/** The kinds of work that can have a problem, in the order in which problems are shown. */
export const WORK_KINDS = ['catalog', 'history', 'copy', 'audit', 'deletion'] as const;
export type WorkKind = (typeof WORK_KINDS)[number];

/** One replica with one log, in one role and one leader epoch. All work of the manager belongs to one term. */
export class ReplicaTerm {
  readonly log: UnifiedLog;
  readonly remote: ReplicaRemoteLog;
  readonly isLeader: boolean;
  readonly leaderEpoch: LeaderEpoch;
  /** Monotonic clock. */
  readonly beganMs: number;
  /** Whether the catalog has all that was written before the term began. */
  isCaughtUp = false;
  /** A segment whose objects are stored, and whose COPY_FINISHED is not confirmed yet. */
  uploaded: { readonly segment: RemoteSegment; mayBeFinished: boolean } | undefined;
  /** The attempts of this term for which COPY_FINISHED is never sent. */
  failedUploads: readonly Uuid[] = [];
  /** The {@link gap} that the latest look into the store could not close, and the monotonic time of that look. */
  lastingGap: { readonly offset: Offset; readonly examinedMs: number } | undefined;
  /** The monotonic times of the latest steps of `SegmentAudit`. */
  readonly audit = { surveyedMs: -Infinity, recheckedMs: -Infinity, repairedMs: -Infinity };
  /** Sentences for the operator. */
  readonly problems: { [Kind in WorkKind]?: string | undefined } = {};
  private readonly replica: TierReplica;
  private readonly onHighWatermark: () => void;
  private isEnded = false;

  /** `onSegmentStable` is called inside an append, when the last stable offset has passed the end of a segment. */
  constructor(
    replica: TierReplica,
    remote: ReplicaRemoteLog,
    nowMs: number,
    onSegmentStable: (replica: TierReplica) => void,
  ) {
    const log = replica.log!;
    this.replica = replica;
    this.log = log;
    this.remote = remote;
    this.isLeader = replica.isLeader;
    this.leaderEpoch = replica.leaderEpoch;
    this.beganMs = nowMs;
    let reported = log.lastStableOffset;
    this.onHighWatermark = () => {
      const next = log.segments.higher(reported);
      if (next === undefined || next.baseOffset > log.lastStableOffset) return;
      reported = log.lastStableOffset;
      onSegmentStable(replica);
    };
    if (this.isLeader) replica.addHighWatermarkListener(this.onHighWatermark);
  }

  get isCurrent(): boolean {
    const { replica, log } = this;
    const isSameRole = replica.isLeader === this.isLeader && replica.leaderEpoch === this.leaderEpoch;
    return !this.isEnded && isSameRole && replica.log === log && !log.isOffline;
  }

  get hasFollowers(): boolean {
    return [...this.replica.remoteReplicas].length > 0;
  }

  /** The name of the partition, for messages. */
  get name(): string {
    return `${this.remote.partition.topic}-${this.remote.partition.partition}`;
  }

  /**
   * The lowest log start offset of the in-sync replicas. A leader that was replaced without knowing it gets no
   * fetches, so this offset stands still there.
   */
  get agreedStart(): Offset {
    const { maximalIsr } = this.replica.partitionState;
    let start = this.log.logStartOffset;
    for (const { brokerId, logStartOffset } of this.replica.remoteReplicas) {
      if (maximalIsr.includes(brokerId)) start = min64(start, logStartOffset);
    }
    return start;
  }

  /**
   * The first offset from the log start on that this replica cannot serve: its leader epoch is lost, or neither the
   * disk nor a segment of the catalog has it. Only a leader looks at the catalog.
   */
  get gap(): Offset | undefined {
    const { config, logStartOffset, localLogStartOffset } = this.log;
    const { hasAllEpochs } = tierOf(this.log);
    if (!config.remoteStorageEnable || logStartOffset === localLogStartOffset) return undefined;
    if (!hasAllEpochs) return logStartOffset;
    const lineage = this.isLeader ? this.remote.soundLineage : undefined;
    if (lineage === undefined) return undefined;
    const first = lineage.chain[lineage.slotFrom(logStartOffset)];
    // The epochs of a segment begin at the log start of the time of its copy.
    if ((first?.epochs[0]?.startOffset ?? 0) > logStartOffset) return logStartOffset;
    const missing = lineage.firstMissingFrom(logStartOffset);
    return missing < localLogStartOffset ? missing : undefined;
  }

  /** Whether the store may have segments for a gap. They are kept until the replica has looked. */
  get hasUnexaminedGap(): boolean {
    const { gap } = this;
    return gap !== undefined && gap !== this.lastingGap?.offset;
  }

  /** Throws {@link Superseded} if the term is over. Call it after every `await`. */
  check(): void {
    if (!this.isCurrent) throw new Superseded();
  }

  end(): void {
    this.isEnded = true;
    this.replica.removeHighWatermarkListener(this.onHighWatermark);
  }
}
