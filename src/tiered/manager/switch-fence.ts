import type { Offset } from '../../base/int64.ts';
import type { Uuid } from '../../base/uuid.ts';
import type { Timer } from '../../runtime/runtime.ts';
import { type RemoteSegment, SegmentState, type TopicIdPartition } from '../remote-segment.ts';
import { roundMs, type TierContext } from './tier-context.ts';

/**
 * Keeps the local segments of a topic whose tier was switched off and on again. While the tier was off, the leader may
 * have sent DELETE_STARTED for segments that are local too, and that write may take effect after the switch. So the
 * remote segments from before the switch are in doubt, and do not count as copies until the write has ended:
 *
 *     the tier is switched on -> the write has timed out -> a later write to the catalog is committed -> no doubt
 *
 * A segment that is deleted meanwhile is copied again, and the new copy counts at once.
 */
export class SwitchFence {
  private readonly context: TierContext;
  /** For each segment in doubt, the number of switches that it waits for. */
  private readonly doubts = new Map<Uuid, number>();
  private readonly timers = new Set<Timer>();
  private isClosed = false;

  constructor(context: TierContext) {
    this.context = context;
  }

  isInDoubt({ id }: RemoteSegment): boolean {
    return this.doubts.has(id);
  }

  /** Call it in the turn in which a replica learns that its tier is switched on. */
  onSwitchedOn(partition: TopicIdPartition, localStartOffset: Offset): void {
    const { catalog, config } = this.context;
    const segments = catalog.of(partition)?.segments ?? [];
    const ids = new Set(segments.filter(each => each.endOffset >= localStartOffset).map(({ id }) => id));
    if (ids.size === 0) return;
    for (const id of ids) this.doubts.set(id, (this.doubts.get(id) ?? 0) + 1);
    // The leader may learn of the switch a session later. It repeats a write for one request timeout, and the last
    // attempt has a timeout of its own.
    const writeMs = config().int('broker.session.timeout.ms') + 2 * config().int('request.timeout.ms');
    this.settleAfter(Math.min(writeMs, 0x7fff_ffff), partition, ids);
  }

  close(): void {
    this.isClosed = true;
    for (const timer of this.timers) timer.cancel();
  }

  private settleAfter(delayMs: number, partition: TopicIdPartition, ids: ReadonlySet<Uuid>): void {
    if (this.isClosed) return;
    const timer = this.context.runtime.timers.after(delayMs, () => {
      this.timers.delete(timer);
      // The catalog reports its own failures.
      this.settle(partition, ids).catch(() => this.settleAfter(roundMs(this.context), partition, ids));
    });
    this.timers.add(timer);
  }

  private async settle(partition: TopicIdPartition, ids: ReadonlySet<Uuid>): Promise<void> {
    const { catalog } = this.context;
    const { COPY_FINISHED } = SegmentState;
    await catalog.catchUp(partition);
    const kept = catalog
      .of(partition)
      ?.segments.find(({ id, state }) => ids.has(id) && state === COPY_FINISHED);
    // A write that has timed out may wait in the catalog's log for its commit. This record changes nothing, and is
    // committed after that write.
    if (kept !== undefined) await catalog.update(partition, [kept.id], COPY_FINISHED);
    for (const id of ids) {
      const left = this.doubts.get(id)! - 1;
      if (left === 0) this.doubts.delete(id);
      else this.doubts.set(id, left);
    }
  }
}
