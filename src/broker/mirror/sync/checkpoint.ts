import { min64, type Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { CopyProgress, MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import type { LoopShare } from '../../../common/runtime/turn-budget.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { Mirror } from '../../metadata/mirrors.ts';
import { note } from '../shared/notes.ts';
import {
  isOriginalOf,
  type SourceCluster,
  type SourceTopic,
  type SourceView,
} from '../source/source-cluster.ts';
import type { SourceGroup } from '../source/source-groups.ts';
import type { CopiedGroup } from './mirror-peers.ts';

export const NO_LEADER_HERE = 'no leader in this cluster answers for it';

interface MarkedTopic {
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
 * output is missing, or undecided. Only a stopped partition is left out, with its offsets.
 */
export class Checkpoint {
  /** Before the offsets were read, in ms since the epoch. */
  readonly timeMs: number;
  readonly groups: readonly SourceGroup[];
  private topics: Map<string, MarkedTopic> | undefined;

  constructor(timeMs: number, groups: readonly SourceGroup[]) {
    this.timeMs = timeMs;
    this.groups = groups;
  }

  /**
   * Reads the marks. `view` must be later than the offsets. A further call adds the marks that were missing, and lowers
   * those of a source that has lost records.
   */
  async mark(
    source: SourceCluster,
    view: SourceView,
    mirror: Mirror,
    copied: ReadonlySet<string>,
    image: MetadataImage,
  ) {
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

  /** The partitions that hold the checkpoint up. */
  awaited(progress: ReadonlyMap<string, CopyProgress>): MirrorNote[] {
    const notes: MirrorNote[] = [];
    for (const [topic, { marks }] of this.topics!) {
      for (const [partition, mark] of marks.entries()) {
        const cause = causeOfWait(progress.get(partitionKey(topic, partition)), mark);
        if (cause !== undefined)
          notes.push(
            note('warning', `partition ${partition} holds up the offsets of groups: ${cause}`, { topic }),
          );
      }
    }
    return notes;
  }

  /** The offsets to commit when nothing is {@link awaited}. One beyond the source's end would make its group skip. */
  async offsets(progress: ReadonlyMap<string, CopyProgress>, turns: LoopShare): Promise<CopiedGroup[]> {
    const groups: CopiedGroup[] = [];
    await turns.each(this.groups, ({ id: groupId, offsets: read }) => {
      const offsets = read.flatMap(({ topic, partition, offset, metadata }) => {
        const mark = this.topics!.get(topic)?.marks[partition];
        const copy = progress.get(partitionKey(topic, partition));
        if (mark === undefined || copy === undefined || copy.state === 'stopped' || offset < 0) return [];
        return [{ topicId: copy.topicId, partition, offset: min64(offset, mark), metadata: metadata ?? '' }];
      });
      if (offsets.length > 0) groups.push({ groupId, offsets });
    });
    return groups;
  }
}

function causeOfWait(copy: CopyProgress | undefined, mark: Offset | undefined): string | undefined {
  if (copy === undefined) return NO_LEADER_HERE;
  if (copy.state === 'stopped' || (mark !== undefined && copy.stableOffset >= mark)) return undefined;
  if (copy.reason !== '') return copy.reason;
  if (mark === undefined) return 'the source does not tell its end';
  if (copy.endOffset < mark) return `it is copied up to offset ${copy.endOffset} of ${mark}`;
  return `a transaction is open from offset ${copy.stableOffset} on`;
}
