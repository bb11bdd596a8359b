import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { LastResort } from './partition-change-builder.ts';

/** A held request and an automatic election try again much sooner than this. */
const PENDING_MS = 5_000;

/**
 * The state of an unclean election from its first attempt. Apache Kafka would have elected at that moment, so a replica
 * that was a candidate since then still counts if its broker restarts.
 */
export class UncleanElection {
  /** The present and the former candidates. */
  readonly participants = new Set<number>();
  /** The replica that would have led without a comparison. */
  readonly first: number;
  /** The participants that the last attempt had to wait for. */
  missing: readonly number[] = [];
  private readonly clock: Clock;
  private readonly firstEpoch: BrokerEpoch | undefined;
  private lastJoinMs = 0;
  private lastAttemptMs = 0;

  constructor(clock: Clock, { cluster }: MetadataImage, first: number) {
    this.clock = clock;
    this.first = first;
    this.firstEpoch = cluster.broker(first)?.epoch;
  }

  noteAttempt({ candidates }: LastResort): void {
    this.lastAttemptMs = this.clock.monotonicMs();
    if (candidates.some(id => !this.participants.has(id))) this.lastJoinMs = this.lastAttemptMs;
    for (const id of candidates) this.participants.add(id);
  }

  /** Whether {@link first} can still lead, and no restart may have emptied its log. */
  isFirstUnchanged({ cluster }: MetadataImage, { candidates }: LastResort): boolean {
    return candidates.includes(this.first) && cluster.broker(this.first)?.epoch === this.firstEpoch;
  }

  /** Only a new participant prolongs the wait, so a broker that keeps restarting cannot prevent the election. */
  mayWait(waitMs: number): boolean {
    return this.participants.size > 1 && this.clock.monotonicMs() - this.lastJoinMs < waitMs;
  }

  /** Whether it is still being tried, or was until `graceMs` ago. */
  isPending(graceMs = 0): boolean {
    return this.clock.monotonicMs() - this.lastAttemptMs < PENDING_MS + graceMs;
  }
}
