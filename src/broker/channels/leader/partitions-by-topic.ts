import { groupBy } from '../../../common/base/collections/lists.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';

/** Groups partitions by topic for a request: one entry per topic, built by `entry`, in order of first appearance. */
export function partitionsByTopic<T>(
  partitions: readonly TopicPartition[],
  entry: (topic: string, indexes: number[]) => T,
): T[] {
  const byTopic = groupBy(
    partitions,
    each => each.topic,
    each => each.partition,
  );
  return Array.from(byTopic, ([topic, indexes]) => entry(topic, indexes));
}
