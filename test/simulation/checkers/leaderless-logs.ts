import type { Offset } from '../../../src/common/base/int64.ts';
import type { PartitionKey } from './history.ts';

/** A partition in a leader epoch in which nobody leads it. */
interface Place {
  readonly partition: PartitionKey;
  readonly leaderEpoch: number;
}

interface SeenLog {
  readonly stagedEndOffset: Offset;
  readonly epochEntries: readonly { readonly epoch: number; readonly startOffset: Offset }[];
}

/** The logs of partitions without a leader, as the brokers have them and not as they tell the controller. */
export class LeaderlessLogs {
  /** A node has several logs in one epoch if it has lost records in between. */
  private readonly seen = new Map<string, SeenLog[]>();

  observe(place: Place, node: number, { stagedEndOffset, epochEntries }: SeenLog): void {
    const logs = this.logsOf(place, node);
    if (logs.at(-1)?.stagedEndOffset === stagedEndOffset) return;
    this.seen.set(keyOf(place, node), [...logs, { stagedEndOffset, epochEntries: [...epochEntries] }]);
  }

  /** Whether the log of `node` was longer than that of `other`, and no record is known in which they differ. */
  continues(place: Place, node: number, other: number): boolean {
    return this.logsOf(place, other).some(shorter => {
      const end = shorter.stagedEndOffset;
      const epochOf = (log: SeenLog) => log.epochEntries.findLast(each => each.startOffset < end)?.epoch;
      return this.logsOf(place, node).some(log => {
        const [one, two] = [epochOf(log), epochOf(shorter)];
        return log.stagedEndOffset > end && (one === undefined || two === undefined || one === two);
      });
    });
  }

  private logsOf(place: Place, node: number): readonly SeenLog[] {
    return this.seen.get(keyOf(place, node)) ?? [];
  }
}

function keyOf({ partition, leaderEpoch }: Place, node: number): string {
  return `${partition} ${leaderEpoch} ${node}`;
}
