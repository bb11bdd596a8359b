import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import type { Partition } from '../partition/partition.ts';
import type { HighWatermarkCallback } from '../partition/partition-waits.ts';

/** A time without a tick that counts as a pause, in ms. It is less if sessions are short. */
const PAUSE_MS = 1_000;
/** For this long after a pause or a reassignment, in ms, an election may still be on its way. */
const ELECTION_MS = 2_000;
/** How long deferred acknowledgements wait for the followers before other nodes are asked, in ms. */
const FOLLOWERS_MS = 500;

/** The sources from which a broker can learn that it is being replaced, before its metadata says so. */
export interface LeadershipEvidence {
  /** Rejects with NOT_LEADER_OR_FOLLOWER if another node knows of a later leader epoch. Settles within seconds. */
  confirm(partition: Partition): Promise<void>;
  /** The offset of an unapplied record in the metadata log that changes the partition's leader or replicas. */
  pendingChange(topicId: Uuid, partition: number): Offset | undefined;
  /** Whether this broker has applied all metadata that was committed at `timeMs`, on the monotonic clock. */
  isMetadataCurrentAt(timeMs: number): boolean;
}

/** The reasons for doubt about one partition. Equal values are the same reason. */
interface Doubt {
  readonly wokeMs: number | undefined;
  readonly reassignedMs: number;
  readonly change: Offset | undefined;
}

/** The deferred acknowledgements of one partition. */
interface Deferral {
  readonly releases: Set<HighWatermarkCallback>;
  timer: Timer;
}

/**
 * Decides when a write with `acks=1` is acknowledged. A successor fetches no more, so the records that its predecessor
 * acknowledges after the election are lost. Acknowledgements are therefore deferred while the leadership is in doubt:
 *
 * - **After a pause of the process,** for all partitions, until the broker has applied the metadata that was
 *   committed {@link ELECTION_MS} after the pause.
 * - **While the metadata log has an unapplied change** of the leader or the replicas. The record usually arrives before
 *   it is committed, so before a successor acts on it.
 * - **For {@link ELECTION_MS} after a change of the replicas,** which an election often follows.
 *
 * A deferred record is acknowledged as soon as the ISR has it, because every successor then has it too. If that takes
 * longer than {@link FOLLOWERS_MS}, other nodes are asked. The doubt about that partition ends unless one of them knows
 * of a successor, so a broker that reaches nobody goes on serving, as in Apache Kafka.
 */
export class AcknowledgementGuard {
  private readonly runtime: Pick<Runtime, 'clock' | 'timers'>;
  private readonly evidence: LeadershipEvidence;
  private readonly pauseMs: number;
  private readonly deferrals = new Map<Partition, Deferral>();
  /** The latest doubt about a partition that other nodes were asked about, and did not bear out. */
  private readonly cleared = new WeakMap<Partition, Doubt>();
  /** When the process was last seen running, on both clocks: the monotonic one stops in a suspended machine. */
  private seenMs = 0;
  private seenWallMs = 0;
  /** When the last pause ended; undefined once the metadata after it is applied. Monotonic clock, ms. */
  private wokeMs: number | undefined;
  private ticker: Timer | undefined;

  constructor(runtime: Pick<Runtime, 'clock' | 'timers'>, evidence: LeadershipEvidence, sessionMs: number) {
    this.runtime = runtime;
    this.evidence = evidence;
    this.pauseMs = Math.min(PAUSE_MS, sessionMs / 2);
  }

  /** Watches for pauses, and for the metadata after them, until {@link close}. */
  readonly watch = (): void => {
    this.lookForPause();
    if (this.wokeMs !== undefined && this.evidence.isMetadataCurrentAt(this.wokeMs + ELECTION_MS)) {
      this.wokeMs = undefined;
      for (const partition of this.deferrals.keys()) if (!this.isInDoubt(partition)) this.release(partition);
    }
    this.ticker = this.runtime.timers.after(Math.ceil(this.pauseMs / 2), this.watch);
  };

  close(): void {
    this.ticker?.cancel();
    for (const partition of this.deferrals.keys()) this.release(partition, replaced(partition));
  }

  /** Calls `callback` once: without an error if the written records below `offset` may be acknowledged. */
  admit(
    partition: Partition,
    offset: Offset,
    leaderEpoch: LeaderEpoch,
    callback: HighWatermarkCallback,
  ): void {
    const error = partition.errorUnlessLedSince(leaderEpoch);
    if (error === undefined && this.isInDoubt(partition))
      this.defer(partition, offset, leaderEpoch, callback);
    else callback(error);
  }

  private isInDoubt(partition: Partition): boolean {
    // Requests that have waited during a pause may be served before the first timer.
    this.lookForPause();
    const { wokeMs, reassignedMs, change } = this.doubtAbout(partition);
    const cleared = this.cleared.get(partition);
    return (
      (wokeMs !== undefined && wokeMs !== cleared?.wokeMs) ||
      (change !== undefined && change !== cleared?.change) ||
      (this.seenMs - reassignedMs < ELECTION_MS && reassignedMs !== cleared?.reassignedMs)
    );
  }

  private doubtAbout({ topicId, topicPartition, reassignedMs }: Partition): Doubt {
    const change = this.evidence.pendingChange(topicId, topicPartition.partition);
    return { wokeMs: this.wokeMs, reassignedMs, change };
  }

  private lookForPause(): void {
    const { clock } = this.runtime;
    const nowMs = clock.monotonicMs();
    const wallMs = clock.wallMs();
    const unseenMs = Math.max(nowMs - this.seenMs, wallMs - this.seenWallMs);
    if (this.ticker !== undefined && unseenMs >= this.pauseMs) this.wokeMs = nowMs;
    this.seenMs = nowMs;
    this.seenWallMs = wallMs;
  }

  private defer(
    partition: Partition,
    offset: Offset,
    leaderEpoch: LeaderEpoch,
    callback: HighWatermarkCallback,
  ): void {
    const deferral = this.deferrals.get(partition) ?? {
      releases: new Set(),
      timer: this.askLater(partition),
    };
    this.deferrals.set(partition, deferral);
    const release: HighWatermarkCallback = error => {
      if (!deferral.releases.delete(release)) return;
      if (deferral.releases.size === 0) {
        deferral.timer.cancel();
        this.deferrals.delete(partition);
      }
      callback(error ?? partition.errorUnlessLedSince(leaderEpoch));
    };
    deferral.releases.add(release);
    partition.awaitHighWatermark(offset, leaderEpoch, error =>
      release(error?.code === Errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND ? undefined : error),
    );
  }

  private askLater(partition: Partition): Timer {
    return this.runtime.timers.after(FOLLOWERS_MS, async () => {
      const deferral = this.deferrals.get(partition)!;
      this.lookForPause();
      const doubt = this.doubtAbout(partition);
      const code = await this.evidence.confirm(partition).then(() => Errors.NONE, errorCodeOf);
      if (this.deferrals.get(partition) !== deferral) return;
      if (code === Errors.NOT_LEADER_OR_FOLLOWER) return this.release(partition, replaced(partition));
      this.cleared.set(partition, doubt);
      // The answer may be older than another reason.
      if (this.isInDoubt(partition)) deferral.timer = this.askLater(partition);
      else this.release(partition);
    });
  }

  private release(partition: Partition, error?: KafkaError): void {
    for (const release of this.deferrals.get(partition)!.releases) release(error);
  }
}

function replaced({ name }: Partition): KafkaError {
  return new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, `this broker no longer leads ${name}`);
}
