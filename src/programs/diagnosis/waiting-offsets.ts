import { diff64 } from '../../common/base/int64.ts';
import type { TopicState } from '../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { LATEST, listOffsets } from '../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../common/client/cluster/topic-partition.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import { ifGiven } from './refusals.ts';

/**
 * Counts the offsets that `delivery.delay.ms` still hides from consumers. Resolves to a function that gives the sum over
 * the partitions of one of `topics`, or `null` if a leader has not answered.
 */
export async function waitingOffsets(
  client: ClusterClient,
  topics: readonly TopicState[],
): Promise<(topic: TopicState) => number | null> {
  const queries = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partition }) => ({ topic: name, partition, timestamp: LATEST })),
  );
  const ends = (ignoresDelay: boolean) =>
    queries.length === 0 ? undefined : ifGiven(listOffsets(client, queries, { ignoresDelay, waitMs: 0 }));
  // In this order, a record that arrives in between does not look like a waiting one.
  const answers = [await ends(true), await ends(false)];
  return ({ name, partitions }) => {
    let sum = 0;
    for (const { partition } of partitions) {
      const [all, due] = answers.map(each => each?.get(partitionKey(name, partition)));
      if (!all || !due || all instanceof KafkaError || due instanceof KafkaError) return null;
      sum += Math.max(0, diff64(all.offset, due.offset));
    }
    return sum;
  };
}
