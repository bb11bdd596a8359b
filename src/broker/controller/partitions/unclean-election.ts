import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { isDirectoryOnline } from '../../metadata/image/broker-registration.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { LastResort } from './partition-change-builder.ts';

/** A held request and an automatic election try again much sooner than this. */
const PENDING_MS = 5_000;
/** Each join prolongs the wait, and a broker that keeps restarting must not prevent the election. */
const JOINS_MAX = 2;

/**
 * The state of an unclean election from its first attempt. Apache Kafka would have elected at that moment, so a replica
 * that was a candidate since then still counts if its broker restarts.
 */
export class UncleanElection {
  /** The present and the former candidates, with the broker epochs in which they have joined. */
  readonly participants = new Map<number, readonly BrokerEpoch[]>();
  /** The replica that would have led without a comparison. */
  readonly first: number;
  /** The participants that the last attempt had to wait for. */
  missing: readonly number[] = [];
  private readonly clock: Clock;
  /** The log directory of each replica at the first attempt. */
  private readonly directories: ReadonlyMap<number, Uuid | undefined>;
  private lastJoinMs = 0;
  private lastAttemptMs = 0;

  constructor(clock: Clock, { lastLeader, candidates, replicas, directories }: LastResort) {
    this.clock = clock;
    this.first = lastLeader ?? candidates[0]!;
    this.directories = new Map(replicas.map((id, slot) => [id, directories[slot]]));
  }

  noteAttempt({ cluster }: MetadataImage, candidates: readonly number[]): void {
    this.lastAttemptMs = this.clock.monotonicMs();
    for (const id of candidates) {
      const [epochs = [], epoch] = [this.participants.get(id), cluster.broker(id)!.epoch];
      if (epochs.includes(epoch) || epochs.length === JOINS_MAX) continue;
      this.participants.set(id, [...epochs, epoch]);
      this.lastJoinMs = this.lastAttemptMs;
    }
  }

  /**
   * Whether the broker still has the log directory of its replica. A wiped disk gets a new id. If the metadata names
   * no directory, the replica counts as kept, as in Apache Kafka.
   */
  hasKeptDisk({ cluster }: MetadataImage, brokerId: number): boolean {
    const directory = this.directories.get(brokerId);
    return directory === undefined || isDirectoryOnline(cluster.broker(brokerId)!, directory);
  }

  mayWait(waitMs: number): boolean {
    return this.participants.size > 1 && this.clock.monotonicMs() - this.lastJoinMs < waitMs;
  }

  /** Whether it is still being tried, or was until `graceMs` ago. */
  isPending(graceMs = 0): boolean {
    return this.clock.monotonicMs() - this.lastAttemptMs < PENDING_MS + graceMs;
  }
}
