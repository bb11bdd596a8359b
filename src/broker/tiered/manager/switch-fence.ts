import { isUuid, type Uuid } from '../../../common/base/uuid.ts';
import { CheckpointFile } from '../../log/disk/checkpoint-file.ts';
import { ReplacedFile } from '../../log/disk/replaced-file.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { Scheduler } from '../../../common/runtime/scheduler.ts';
import { type RemoteSegment, SegmentState, type TopicIdPartition } from '../remote-segment.ts';
import { roundMs, type TierContext } from './tier-context.ts';

const SWITCHES_FILE = 'tier-switches-checkpoint';

/** A replica of a topic whose tier is switched on. */
export interface SwitchedReplica {
  readonly partition: TopicIdPartition;
  readonly log: Pick<UnifiedLog, 'localLogStartOffset'>;
}

/**
 * Keeps the local segments of a topic whose tier was switched off and on again. While the tier was off, the leader may
 * have sent DELETE_STARTED for segments that are local too, and that write may take effect after the switch. So the
 * remote segments from before the switch are in doubt, and do not count as copies until the write has ended:
 *
 *     the tier is switched on -> the write has timed out -> a later write to the catalog is committed -> no doubt
 *
 * A segment that is deleted meanwhile is copied again, and the new copy counts at once.
 *
 * A file lists the ids of the topics from their switching off to the end of the doubt. After a start the wait begins
 * anew for these topics, and for those that may have been switched while the broker was down.
 */
export class SwitchFence {
  /** The file could not be read, so it may have listed any topic. */
  readonly isFileLost: boolean;
  private readonly context: TierContext;
  private readonly file: ReplacedFile;
  /** For each segment in doubt, the number of switches that it waits for. */
  private readonly doubts = new Map<Uuid, number>();
  /** The topics of the file. `open` counts their replicas that wait for the catalog, or for the end of a doubt. */
  private readonly topics = new Map<Uuid, { isOff: boolean; open: number }>();
  /** The replicas whose segments are not known yet, by topic id. */
  private readonly unloaded = new Map<Uuid, Map<number, SwitchedReplica>>();
  private readonly scheduler: Scheduler;
  /** The content of the file as ids with spaces between them; `undefined` if it is not known. */
  private written: string | undefined;

  constructor(context: TierContext, directory: string) {
    this.context = context;
    this.scheduler = new Scheduler(context.runtime.timers);
    this.file = new ReplacedFile(context.runtime.disk, `${directory}/${SWITCHES_FILE}`);
    try {
      const ids = (CheckpointFile.read(context.runtime.disk, this.file.path) ?? []).map(line => line.trim());
      this.isFileLost = !ids.every(isUuid);
      for (const id of ids.filter(isUuid)) this.topics.set(id, { isOff: true, open: 0 });
      this.written = ids.join(' ');
    } catch {
      this.isFileLost = true;
    }
  }

  isInDoubt({ id, partition }: RemoteSegment): boolean {
    this.look(partition);
    return this.doubts.has(id);
  }

  /** Call it when this broker learns that the topic gives up its tier. */
  onSwitchedOff(topicId: Uuid): void {
    this.topicOf(topicId).isOff = true;
  }

  /**
   * Call it in the turn in which the replicas learn that their tier is on: at a switch, and with the first metadata.
   * `mayHaveBeenOff` tells of a switch that this broker may have missed.
   */
  onSwitchedOn(topicId: Uuid, replicas: readonly SwitchedReplica[], mayHaveBeenOff: boolean): void {
    if (!mayHaveBeenOff && !this.topics.has(topicId)) return;
    const topic = this.topicOf(topicId);
    const unloaded = this.unloaded.get(topicId) ?? new Map<number, SwitchedReplica>();
    this.unloaded.set(topicId, unloaded);
    topic.isOff = false;
    for (const replica of replicas) {
      if (!unloaded.has(replica.partition.partition)) topic.open++;
      unloaded.set(replica.partition.partition, replica);
      this.look(replica.partition);
    }
    if (unloaded.size === 0) this.unloaded.delete(topicId);
  }

  /** Puts the segments of a switched replica in doubt as soon as they are known. Call it before a new one is copied. */
  look({ topicId, partition: index }: TopicIdPartition): void {
    const { catalog, config } = this.context;
    const unloaded = this.unloaded.get(topicId);
    const replica = unloaded?.get(index);
    const segments = replica && catalog.of(replica.partition)?.segments;
    if (unloaded === undefined || replica === undefined || segments === undefined) return;
    unloaded.delete(index);
    if (unloaded.size === 0) this.unloaded.delete(topicId);
    const { localLogStartOffset } = replica.log;
    const ids = new Set(segments.filter(each => each.endOffset >= localLogStartOffset).map(({ id }) => id));
    if (ids.size === 0) {
      this.topicOf(topicId).open--;
      return;
    }
    for (const id of ids) this.doubts.set(id, (this.doubts.get(id) ?? 0) + 1);
    // The leader may learn of the switch a session later. It repeats a write for one request timeout, and the last
    // attempt has a timeout of its own.
    const writeMs = config().int('broker.session.timeout.ms') + 2 * config().int('request.timeout.ms');
    this.settleAfter(Math.min(writeMs, 0x7fff_ffff), replica.partition, ids);
  }

  /** Writes the file in the background if it is out of date. */
  save(image: MetadataImage): void {
    for (const [id, { isOff, open }] of this.topics) {
      const isGone = image.topics.topicById(id) === undefined;
      if (isGone) this.unloaded.delete(id);
      if (isGone || (!isOff && open <= 0)) this.topics.delete(id);
    }
    const ids = [...this.topics.keys()].join(' ');
    if (ids === this.written) return;
    this.written = ids;
    const contentNow = () => ({
      content: CheckpointFile.format([...this.topics.keys()]),
      onReplaced: () => {},
    });
    this.file.replace(contentNow).catch(() => {
      // The next round writes it again. The log directory reports the state of its disk.
      this.written = undefined;
    });
  }

  close(): void {
    this.scheduler.shutdown();
  }

  private topicOf(topicId: Uuid): { isOff: boolean; open: number } {
    if (!this.topics.has(topicId)) this.topics.set(topicId, { isOff: false, open: 0 });
    return this.topics.get(topicId)!;
  }

  private settleAfter(delayMs: number, partition: TopicIdPartition, ids: ReadonlySet<Uuid>): void {
    this.scheduler.after(delayMs, () => {
      // The catalog reports its own failures.
      this.settle(partition, ids).catch(() => this.settleAfter(roundMs(this.context), partition, ids));
    });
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
    this.topicOf(partition.topicId).open--;
    for (const id of ids) {
      const left = this.doubts.get(id)! - 1;
      if (left === 0) this.doubts.delete(id);
      else this.doubts.set(id, left);
    }
  }
}
