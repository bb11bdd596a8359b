import type { Offset } from '../../../common/base/int64.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import type { UpdateMirrorRequest } from '../../../common/protocol/messages/30010-update-mirror.ts';
import type { Mirror } from '../../metadata/mirrors.ts';
import type { AwaitedPartition } from './checkpoint.ts';

/** The mark that a partition has missed. */
interface Miss {
  readonly mark: Offset | undefined;
  /** The start of the checkpoint that had this mark. */
  readonly timeMs: number;
  /** The start of an earlier checkpoint whose mark the partition has reached late; -1 if there is none. */
  readonly reachedMs: number;
}

/**
 * The partitions that the last checkpoint has left out. No checkpoint waits for one of them until it has reached the
 * mark that it missed. So a stuck partition costs one wait, and one that merely lags still gets its checkpoints, late.
 */
export class Stragglers {
  /** By `partitionKey`. */
  private misses = new Map<string, Miss>();
  /** Until its first commit, a coordinator goes by the partitions that its predecessor has left out. */
  private inherited: Mirror['copies'] | undefined;

  constructor({ copies }: Mirror) {
    this.inherited = copies;
  }

  /** Whether a checkpoint goes on without the partition at once. */
  excuses({ topic, partition, mark, copy }: AwaitedPartition): boolean {
    if (copy?.state === 'stopped') return true;
    const leftOut = this.inherited?.get(topic)?.leftOut;
    if (leftOut !== undefined) return leftOut.partitions?.includes(partition) ?? true;
    const miss = this.misses.get(partitionKey(topic, partition));
    if (miss === undefined) return false;
    if (copy === undefined) return true;
    return miss.mark === undefined ? mark === undefined : copy.stableOffset < miss.mark;
  }

  /** Notes all partitions that the checkpoint of `timeMs` leaves out, and returns them as the controller takes them. */
  leaveOut(awaited: readonly AwaitedPartition[], timeMs: number): UpdateMirrorRequest['leftOutTopics'] {
    this.inherited = undefined;
    this.misses = new Map(
      awaited.map(each => [partitionKey(each.topic, each.partition), this.missOf(each, timeMs)]),
    );
    // The time of a partition also dates the offsets in it, so it moves only when offsets are committed there.
    const reachedMsOf = ({ topic, partition, mark, copy }: AwaitedPartition): number =>
      mark === undefined || copy === undefined || copy.state === 'stopped'
        ? -1
        : this.misses.get(partitionKey(topic, partition))!.reachedMs;
    return Array.from(
      Map.groupBy(awaited, ({ topic }) => topic),
      ([name, own]) => ({
        name,
        partitions: own.map(({ partition }) => partition),
        reachedMs: own.reduce((least, each) => Math.min(least, reachedMsOf(each)), timeMs),
        isStopped: own.every(({ copy }) => copy?.state === 'stopped'),
      }),
    );
  }

  private missOf(awaited: AwaitedPartition, timeMs: number): Miss {
    const before = this.misses.get(partitionKey(awaited.topic, awaited.partition));
    if (before !== undefined && this.excuses(awaited)) return before;
    return { mark: awaited.mark, timeMs, reachedMs: before?.mark === undefined ? -1 : before.timeMs };
  }
}
