import { diff64 } from '../../../common/base/int64.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import type { Mirror } from '../../metadata/mirrors.ts';
import { note } from '../shared/notes.ts';
import { selectsTopic } from '../shared/selection.ts';
import type { SourceCluster, SourceView } from '../source/source-cluster.ts';
import { originalsOf } from './checkpoint.ts';

/** The warning for a source that cannot be compared with the promoted topics. */
export function unknownSurplus(reason: string, topic = ''): MirrorNote {
  return note('warning', `it is not known whether the source has more records: ${reason}`, { topic });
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
    return isKnown ? [] : [unknownSurplus('the source does not return its end offset', topic)];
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
