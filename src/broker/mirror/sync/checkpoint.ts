import { min64, type Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { CopyProgress, MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import type { LoopShare } from '../../../common/runtime/turn-budget.ts';
import type { Mirror } from '../../metadata/mirrors.ts';
import { note } from '../shared/notes.ts';
import { isOriginalOf, type SourceTopic, type SourceView } from '../source/source-cluster.ts';
import type { GroupReading } from '../source/source-groups.ts';
import type { CoordinatorTerm } from './coordinator-term.ts';
import type { CopiedGroup } from './copied-offsets.ts';

export const NO_LEADER_HERE = 'its leader in this cluster is unavailable';

/** The result of one look at the source's topics. */
export interface TopicReading {
  readonly view: SourceView;
  /** The topics that are being copied. */
  readonly copied: ReadonlySet<string>;
  readonly notes: readonly MirrorNote[];
}

/** A partition that has stopped, or has not reached its mark. */
export interface AwaitedPartition {
  readonly topic: string;
  readonly partition: number;
  readonly mark: Offset | undefined;
  readonly copy: CopyProgress | undefined;
  readonly cause: string;
}

export function holdUpNote({ topic, partition, cause }: AwaitedPartition): MirrorNote {
  return note('warning', `partition ${partition} delays the copying of group offsets: ${cause}`, { topic });
}

interface MarkedTopic {
  /** `undefined` until the source has shown the original of the copy. */
  sourceTopicId: Uuid | undefined;
  /** By partition; `undefined` until the source has told it. */
  readonly marks: (Offset | undefined)[];
}

/** The topics of `names` that the source has now, and that are the originals of their copies. */
export function originalsOf(mirror: Mirror, view: SourceView, names: Iterable<string>): SourceTopic[] {
  return [...names].flatMap(name => {
    const [topic, copy] = [view.topics.get(name), mirror.copies.get(name)];
    return topic?.errorCode === Errors.NONE && (copy === undefined || isOriginalOf(topic, copy))
      ? [topic]
      : [];
  });
}

/**
 * The offsets of the source's groups at one time, and the *marks*: the source's high watermarks at a later time. The
 * offsets are committed here once every last stable offset has reached its mark. So no group skips input whose mirrored
 * output is missing, or undecided. That does not hold for the output in a partition that is left out.
 */
export class Checkpoint {
  /** Before the offsets were read, in ms since the epoch. */
  readonly timeMs: number;
  readonly reading: GroupReading;
  private topics: Map<string, MarkedTopic> | undefined;

  constructor(timeMs: number, reading: GroupReading) {
    this.timeMs = timeMs;
    this.reading = reading;
  }

  /**
   * Reads the marks. `view` must be later than the offsets. A further call adds the marks that were missing, and lowers
   * those of a source that has lost records.
   */
  async mark({ broker, source, mirror }: CoordinatorTerm, { view, copied }: TopicReading): Promise<void> {
    const image = broker.metadata();
    const originals = new Map(originalsOf(mirror, view, copied).map(topic => [topic.name, topic]));
    this.topics ??= new Map(
      Array.from(copied, name => {
        const counts = [originals.get(name)?.leaders.length, image.topics.topic(name)?.partitions.length];
        const length = Math.max(...counts.map(count => count ?? 0));
        return [name, { sourceTopicId: undefined, marks: Array.from({ length }, () => undefined) }];
      }),
    );
    const ends = await source.offsets([...originals.values()]);
    for (const [name, topic] of this.topics) {
      const id = originals.get(name)?.id;
      topic.sourceTopicId ??= id;
      // The offsets belong to an earlier topic of this name, whose copy was discarded.
      if (!copied.has(name) || (id !== undefined && id !== topic.sourceTopicId)) this.topics.delete(name);
      for (const [partition, mark] of topic.marks.entries()) {
        const end = ends.get(partitionKey(name, partition));
        if (end !== undefined) topic.marks[partition] = min64(mark ?? end, end);
      }
    }
  }

  /** A commit with this progress would leave these partitions out. */
  awaited(progress: ReadonlyMap<string, CopyProgress>): AwaitedPartition[] {
    const awaited: AwaitedPartition[] = [];
    for (const [topic, { marks }] of this.topics!) {
      for (const [partition, mark] of marks.entries()) {
        const copy = progress.get(partitionKey(topic, partition));
        const cause = causeOfWait(copy, mark);
        if (cause !== undefined) awaited.push({ topic, partition, mark, copy, cause });
      }
    }
    return awaited;
  }

  /** The offsets to commit. One beyond the end of the source or of the copy would make its group skip records. */
  async offsets(progress: ReadonlyMap<string, CopyProgress>, turns: LoopShare): Promise<CopiedGroup[]> {
    const groups: CopiedGroup[] = [];
    await turns.each(this.reading.groups, ({ id: groupId, offsets: read }) => {
      const offsets = read.flatMap(({ topic, partition, offset, metadata }) => {
        const { sourceTopicId, marks = [] } = this.topics!.get(topic) ?? {};
        const copy = progress.get(partitionKey(topic, partition));
        const isMarked = sourceTopicId !== undefined && partition in marks;
        if (!isMarked || copy === undefined || copy.state === 'stopped' || offset < 0) return [];
        const limit = min64(marks[partition] ?? copy.endOffset, copy.endOffset);
        return [{ topicId: copy.topicId, partition, offset: min64(offset, limit), metadata: metadata ?? '' }];
      });
      if (offsets.length > 0) groups.push({ groupId, offsets });
    });
    return groups;
  }
}

function causeOfWait(copy: CopyProgress | undefined, mark: Offset | undefined): string | undefined {
  if (copy === undefined) return NO_LEADER_HERE;
  if (copy.state !== 'stopped' && mark !== undefined && copy.stableOffset >= mark) return undefined;
  if (copy.reason !== '') return copy.reason;
  if (mark === undefined) return 'the source does not return its end offset';
  if (copy.endOffset < mark) return `it is copied up to offset ${copy.endOffset} of ${mark}`;
  return `a transaction is open from offset ${copy.stableOffset} on`;
}
