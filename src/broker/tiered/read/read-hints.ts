import type { Offset } from '../../../common/base/int64.ts';
import type { RemoteSegment, TopicIdPartition } from '../remote-segment.ts';

/** The number of places that a broker remembers, over all partitions. One takes about 300 bytes. */
const HINTS_MAX = 32_000;

/** Where a read has ended. A reader that continues there reads in order, so its next records are prefetched. */
export interface ReadHint {
  readonly segmentId: RemoteSegment['id'];
  readonly position: number;
  readonly aheadBytes: number;
  /** The size of the largest batch of the read. */
  readonly batchBytes: number;
  /** Monotonic clock. */
  readonly endedMs: number;
}

/** The places at which the readers of the tier will continue. The oldest ones are forgotten first. */
export class ReadHints {
  private readonly hints = new Map<string, ReadHint>();

  at(partition: TopicIdPartition, offset: Offset): ReadHint | undefined {
    return this.hints.get(keyOf(partition, offset));
  }

  /** Notes a read from `startOffset` up to `nextOffset`. */
  move(partition: TopicIdPartition, startOffset: Offset, nextOffset: Offset, hint: ReadHint): void {
    const { hints } = this;
    hints.delete(keyOf(partition, startOffset));
    hints.set(keyOf(partition, nextOffset), hint);
    if (hints.size > HINTS_MAX) hints.delete(hints.keys().next().value!);
  }
}

function keyOf({ topicId, partition }: TopicIdPartition, offset: Offset): string {
  return `${topicId} ${partition} ${offset}`;
}
