import type { Offset } from '../../../common/base/int64.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { invalidRequest } from '../../../common/protocol/errors.ts';
import type { CopyProgress, MirrorNote, MirrorTopicId } from '../../../common/protocol/mirror-structs.ts';
import { isPromoting } from '../../metadata/mirrors.ts';
import { note } from '../shared/notes.ts';
import type { SourceTopic } from '../source/source-cluster.ts';
import {
  type GroupReading,
  groupsWithMembers,
  groupsWithPendingOffsets,
  readGroups,
  type SourceGroup,
} from '../source/source-groups.ts';
import { holdUpNote, NO_LEADER_HERE, originalsOf, type TopicReading } from './checkpoint.ts';
import type { CheckpointTaker } from './checkpoint-taker.ts';
import type { CoordinatorTerm } from './coordinator-term.ts';

/** The ends of the source must stand still for this long before a planned promotion. */
const QUIET_MS = 2_000;

/** The topics of a planned promotion, and its obstacles. */
export interface PromotionVerdict {
  readonly topics: readonly MirrorTopicId[];
  readonly notes: readonly MirrorNote[];
}

/**
 * Finds out whether a planned promotion would lose nothing, and then takes the last checkpoint. Only its topics count,
 * and the groups that have offsets in them. A group that cannot be read may have some, so it counts too.
 */
export class PromotionCheck {
  private readonly term: CoordinatorTerm;
  private readonly checkpoints: CheckpointTaker;
  private readonly names: ReadonlySet<string> | undefined;

  /** For null `names`, all topics are to be promoted. */
  constructor(term: CoordinatorTerm, checkpoints: CheckpointTaker, names: readonly string[] | null) {
    this.term = term;
    this.checkpoints = checkpoints;
    this.names = names === null ? undefined : new Set(names);
  }

  /** `copyTopics` copies all topics and settings once more. Rejects with `KafkaError`. */
  async run(copyTopics: () => Promise<TopicReading>): Promise<PromotionVerdict> {
    const { term, checkpoints, concerns } = this;
    const { clock } = term.broker.runtime;
    this.requireCopying();
    const before = await this.readEnds();
    const begunMs = clock.monotonicMs();
    const checkpoint = await checkpoints.read();
    const reading = await copyTopics();
    await checkpoint.mark(term, reading);
    await checkpoints.awaitMarks(checkpoint, concerns);
    await term.pause(begunMs + QUIET_MS - clock.monotonicMs());
    const after = await this.readEnds();
    const progress = await term.peers.progress(term.mirror);
    const elapsedMs = clock.monotonicMs() - begunMs;
    const topics = this.chosen().map(name => term.broker.metadata().topics.topic(name)!);
    const notes = reading.notes.filter(each => each.level === 'problem' && concerns(each));
    const counts = new Map(after.originals.map(({ name, leaders }) => [name, leaders.length]));
    for (const { name: topic, partitions } of topics) {
      for (let partition = 0; partition < Math.max(partitions.length, counts.get(topic) ?? 0); partition++) {
        const key = partitionKey(topic, partition);
        const ends = { before: before.offsets.get(key), after: after.offsets.get(key), elapsedMs };
        const obstacle = reasonNotToPromote(progress.get(key), ends);
        if (obstacle !== undefined)
          notes.push(note('problem', `partition ${partition}: ${obstacle}`, { topic }));
      }
    }
    notes.push(...(await this.runningGroups(checkpoint.reading, after.originals)));
    if (notes.length === 0) notes.push(...checkpoint.awaited(progress).filter(concerns).map(holdUpNote));
    if (notes.length === 0) {
      this.requireCopying();
      const readers = new Set(this.readersOf(checkpoint.reading).map(({ id }) => id));
      const ofCommits = await checkpoints.commit(checkpoint, progress);
      notes.push(...ofCommits.filter(each => readers.has(each.group) && concerns(each)));
    }
    return {
      topics: topics.map(({ name, id }) => ({ name, topicId: id })),
      notes: notes.map(each => ({ ...each, level: 'problem' })),
    };
  }

  /** The empty topic stands for the whole mirror. */
  private readonly concerns = ({ topic }: { readonly topic: string }): boolean =>
    topic === '' || (this.names?.has(topic) ?? true);

  private requireCopying(): void {
    if (this.term.mirror.state !== 'copying')
      throw invalidRequest("the mirror is not copying. If it is paused, run 'odradek mirror resume'");
  }

  private chosen(): string[] {
    const { mirror } = this.term;
    return [...mirror.copies].flatMap(([topic, copy]) =>
      !isPromoting(mirror, copy) && this.concerns({ topic }) ? [topic] : [],
    );
  }

  /** Records that wait for their delay would be lost too. */
  private async readEnds() {
    const { term } = this;
    const view = await term.source.describe(this.chosen(), 'all');
    const originals = originalsOf(term.mirror, view, this.chosen());
    return { originals, offsets: await term.source.offsets(originals, { ignoresDelay: true }) };
  }

  private readersOf({ groups }: GroupReading): SourceGroup[] {
    const topics = new Set(this.chosen());
    return groups.filter(({ offsets }) => offsets.some(({ topic }) => topics.has(topic)));
  }

  /**
   * Names the groups that still read the topics at the source. `first` is the reading of the last checkpoint. A
   * consumer need not be a member of its group, so the offsets must stand still too.
   */
  private async runningGroups(first: GroupReading, originals: readonly SourceTopic[]): Promise<MirrorNote[]> {
    const { broker, source, mirror } = this.term;
    const topics = new Set(this.chosen());
    const positionsOf = ({ offsets }: SourceGroup): string =>
      offsets
        .filter(({ topic }) => topics.has(topic))
        .map(({ topic, partition, offset }) => `${partitionKey(topic, partition)} ${offset}`)
        .sort()
        .join();
    const { background } = broker.runtime.turns;
    const before = new Map<string, string>();
    await background.each(first.groups, group => before.set(group.id, positionsOf(group)));
    // In this order, an offset is found even if its transaction ends between the two requests.
    const pending = await groupsWithPendingOffsets(source, first, originals);
    const second = await readGroups(source, mirror.selection, before.keys());
    const running = await groupsWithMembers(source, this.readersOf(second));
    await background.each(second.groups, group => {
      if (positionsOf(group) !== (before.get(group.id) ?? '')) running.add(group.id);
    });
    const about = (groups: Iterable<string>, text: string): MirrorNote[] =>
      Array.from(groups, group => note('problem', text, { group }));
    return [
      ...(first.notes.length > 0 ? first : second).notes,
      ...about(pending, 'a transaction with offsets of this group is still open at the source'),
      ...about(
        running,
        'the group still has members at the source, or commits offsets there. Stop its consumers',
      ),
    ];
  }
}

/** The ends of a partition at the source, before and after the last checkpoint, which took `elapsedMs`. */
interface Ends {
  readonly before: Offset | undefined;
  readonly after: Offset | undefined;
  readonly elapsedMs: number;
}

/** Why a planned promotion of a partition would lose records; `undefined` if the copy is complete. */
function reasonNotToPromote(
  copy: CopyProgress | undefined,
  { before, after, elapsedMs }: Ends,
): string | undefined {
  if (copy === undefined) return NO_LEADER_HERE;
  if (copy.state !== 'copying') return copy.reason || `it is ${copy.state}`;
  if (before === undefined || after === undefined) return 'the source does not return its end offset';
  if (before !== after) return 'it still receives records at the source. Stop its producers';
  if (copy.endOffset !== after) return `it is copied up to offset ${copy.endOffset} of ${after}`;
  if (copy.stableOffset < after)
    return `a transaction is open at the source from offset ${copy.stableOffset} on`;
  return copy.isFirstCopy || copy.lagMs > elapsedMs
    ? 'its leader has no recent response from the source'
    : undefined;
}
