import { diff64, type Offset } from '../../base/int64.ts';
import type { Clock } from '../../runtime/runtime.ts';
import type { PartitionAnswer } from '../cluster/fetch.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

/** How long a reader waits for an open transaction before it says so. Most transactions end sooner. */
export const TRANSACTION_PATIENCE_MS = 1_000;

/** A partition in which a reader of committed records waits for an open transaction. */
export interface HeldPartition extends TopicPartition {
  /** The reader's position. */
  readonly offset: Offset;
  /** The number of offsets from there to the high watermark. */
  readonly heldOffsets: number;
}

type Answer = Pick<PartitionAnswer, 'topic' | 'partition' | 'lastStableOffset' | 'highWatermark'>;

/** Finds out from the answers to fetches of committed records where open transactions hold records back. */
export class HeldBack {
  private readonly clock: Clock;
  private readonly waits = new Map<string, { held: HeldPartition; sinceMs: number; seenMs: number }>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** The partitions whose answers have shown the same obstacle for {@link TRANSACTION_PATIENCE_MS}. */
  get partitions(): HeldPartition[] {
    return [...this.waits.values()]
      .filter(({ sinceMs, seenMs }) => seenMs - sinceMs >= TRANSACTION_PATIENCE_MS)
      .map(({ held }) => held);
  }

  /** `offset` is the reader's position after the records of the answer. */
  see({ topic, partition, lastStableOffset, highWatermark }: Answer, offset: Offset): void {
    const key = partitionKey(topic, partition);
    if (lastStableOffset < 0 || offset < lastStableOffset || offset >= highWatermark) {
      this.waits.delete(key);
      return;
    }
    const seenMs = this.clock.monotonicMs();
    const earlier = this.waits.get(key);
    this.waits.set(key, {
      held: { topic, partition, offset, heldOffsets: diff64(highWatermark, offset) },
      sinceMs: earlier?.held.offset === offset ? earlier.sinceMs : seenMs,
      seenMs,
    });
  }
}
