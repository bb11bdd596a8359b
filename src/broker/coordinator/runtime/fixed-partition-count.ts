import type { TopicImage } from '../../metadata/image/topics-image.ts';

/**
 * Returns the number of partitions that an internal topic had when this broker first saw it; `undefined` if it does not
 * exist. Groups and transactional ids are mapped to partitions by this number, so it must not change while coordinators
 * run. This broker's controller refuses to add partitions, but a controller of another program may not. If the topic is
 * deleted and created again, the new number applies.
 */
export function fixedPartitionCount(find: () => TopicImage | undefined): () => number | undefined {
  let seen: { readonly id: TopicImage['id']; readonly count: number } | undefined;
  return () => {
    const topic = find();
    if (topic === undefined) return undefined;
    if (seen?.id !== topic.id) seen = { id: topic.id, count: topic.partitions.length };
    return seen.count;
  };
}
