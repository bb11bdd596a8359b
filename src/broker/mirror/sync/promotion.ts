import { chunksOf } from '../../../common/base/collections/lists.ts';
import { diff64, type Offset, sub64 } from '../../../common/base/int64.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { CopyProgress, MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import { isPromoting, type Mirror } from '../../metadata/mirrors.ts';
import { type MirrorBroker, updateMirror } from '../shared/mirror-broker.ts';
import { note } from '../shared/notes.ts';
import { selectsTopic } from '../shared/selection.ts';
import type { SourceCluster, SourceView } from '../source/source-cluster.ts';
import { groupsWithMembers, readGroups, type SourceGroup } from '../source/source-groups.ts';
import { NO_LEADER_HERE, originalsOf } from './checkpoint.ts';
import type { MirrorPeers } from './mirror-peers.ts';

const TOPICS_PER_REQUEST = 100;

/** The ends of a partition at the source, before and after the last checkpoint, which took `elapsedMs`. */
interface Ends {
  readonly before: Offset | undefined;
  readonly after: Offset | undefined;
  readonly elapsedMs: number;
}

/** Why a planned promotion of a partition would lose records; `undefined` if the copy is complete. */
export function obstacleOf(
  copy: CopyProgress | undefined,
  { before, after, elapsedMs }: Ends,
): string | undefined {
  if (copy === undefined) return NO_LEADER_HERE;
  if (copy.state !== 'copying') return copy.reason || `it is ${copy.state}`;
  if (before === undefined || after === undefined) return 'the source does not tell its end';
  if (before !== after) return 'it still gets records at the source. Stop its producers';
  if (copy.endOffset !== after) return `it is copied up to offset ${copy.endOffset} of ${after}`;
  if (copy.stableOffset < after)
    return `a transaction is open at the source from offset ${copy.stableOffset} on`;
  return copy.isFirstCopy || copy.lagMs > elapsedMs
    ? 'its leader has not heard from the source lately'
    : undefined;
}

/**
 * Names the groups that still read `topics` at the source. `copied` are those of the last checkpoint. A consumer need
 * not be a member of its group, so the offsets must stand still too.
 */
export async function runningGroups(
  { runtime }: MirrorBroker,
  source: SourceCluster,
  { selection }: Mirror,
  copied: readonly SourceGroup[],
  topics: ReadonlySet<string>,
): Promise<MirrorNote[]> {
  const positionsOf = ({ offsets }: SourceGroup): string =>
    offsets
      .filter(({ topic }) => topics.has(topic))
      .map(({ topic, partition, offset }) => `${partitionKey(topic, partition)} ${offset}`)
      .sort()
      .join();
  const { background } = runtime.turns;
  const before = new Map<string, string>();
  await background.each(copied, group => before.set(group.id, positionsOf(group)));
  const readers = copied.filter(({ id }) => before.get(id) !== '');
  const running = await groupsWithMembers(source, readers);
  const { groups, notes } = await readGroups(source, selection, before.keys(), true);
  await background.each(groups, group => {
    if (positionsOf(group) !== (before.get(group.id) ?? '')) running.add(group.id);
  });
  const text = 'it still has members at the source, or commits offsets there. Stop its consumers';
  return [...notes, ...Array.from(running, group => note('problem', text, { group }))];
}

/** Tells the controller of the topics whose partitions have all halted. It needs no source. Rejects with `KafkaError`. */
export async function advancePromotions(
  broker: MirrorBroker,
  peers: MirrorPeers,
  mirror: Mirror,
): Promise<void> {
  const promoting = [...mirror.copies].filter(([, copy]) => isPromoting(mirror, copy));
  if (promoting.length === 0) return;
  const askedMs = broker.runtime.clock.wallMs();
  const progress = await peers.progress(mirror);
  const halted = promoting.flatMap(([name]) => {
    const topic = broker.metadata().topics.topic(name);
    const copies = topic?.partitions.map((_, partition) => progress.get(partitionKey(name, partition))) ?? [];
    if (topic === undefined || !copies.every(each => each?.state === 'halted' || each?.state === 'sealed'))
      return [];
    const isSealed = copies.every(each => each!.state === 'sealed');
    if (!isSealed && mirror.promotions.has(name)) return [];
    const ends = (copies as CopyProgress[]).map(each => ({
      ...each,
      completeMs: each.isFirstCopy || each.lagMs < 0 ? -1 : sub64(askedMs, each.lagMs),
    }));
    return [{ topicId: topic.id, isSealed, ends }];
  });
  for (const chunk of chunksOf(halted, TOPICS_PER_REQUEST))
    await updateMirror(broker, mirror, { halted: chunk });
}

/** The warning for a source that cannot be compared with the promoted topics. */
export function unknownSurplus(reason: string, topic = ''): MirrorNote {
  return note('warning', `it is not known whether the source has further records: ${reason}`, { topic });
}

/** Names the promoted topics in which the source has further records, and the topics that a promotion has missed. */
export async function surplusOf(
  source: SourceCluster,
  view: SourceView,
  mirror: Mirror,
): Promise<MirrorNote[]> {
  const topics = originalsOf(mirror, view, mirror.promotions.keys());
  const sourceEnds = await source.offsets(topics, { ignoresDelay: true });
  const grown = [...mirror.promotions].flatMap(([topic, { ends }]) => {
    const { errorCode = Errors.UNKNOWN_TOPIC_OR_PARTITION, leaders = [] } = view.topics.get(topic) ?? {};
    if (errorCode === Errors.UNKNOWN_TOPIC_OR_PARTITION) return [];
    let surplus = 0;
    let isKnown = errorCode === Errors.NONE;
    for (const partition of leaders.keys()) {
      const end = sourceEnds.get(partitionKey(topic, partition));
      if (end === undefined) isKnown = false;
      else surplus += Math.max(0, diff64(end, ends[partition]?.endOffset ?? 0));
    }
    const text = `the source has ${surplus} offsets beyond the promoted copy. Producers may still write there`;
    if (surplus > 0) return [note('problem', text, { topic })];
    return isKnown ? [] : [unknownSurplus('the source does not tell its end', topic)];
  });
  if (mirror.state !== 'promoting') return grown;
  const missed = [...view.topics.values()].filter(
    ({ name, errorCode }) =>
      errorCode === Errors.NONE &&
      selectsTopic(mirror.selection, name) &&
      !mirror.copies.has(name) &&
      !mirror.promotions.has(name),
  );
  const text = 'the source has this topic, but the promoted mirror has no copy of it';
  return [...grown, ...missed.map(({ name: topic }) => note('warning', text, { topic }))];
}
