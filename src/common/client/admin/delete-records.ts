import type { Offset } from '../../base/int64.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { DELETE_RECORDS } from '../../protocol/messages/21-delete-records.ts';
import { TopicLeaders } from '../cluster/topic-leaders.ts';
import { type ClusterClient, RefusedError, REQUEST_TIMEOUT_MS } from '../cluster/cluster-client.ts';
import { byTopic, partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

/** Records before this offset are deleted. */
export interface DeletionPoint extends TopicPartition {
  /** -1 stands for the high watermark. */
  readonly offset: Offset;
}

/** Deletes records. Resolves to each partition's new log start offset or its error, by {@link partitionKey}. */
export async function deleteRecords(
  client: ClusterClient,
  points: readonly DeletionPoint[],
): Promise<Map<string, Offset | KafkaError>> {
  const results = new Map<string, Offset | KafkaError>();
  const leaders = new TopicLeaders(client, [...new Set(points.map(({ topic }) => topic))]);
  try {
    await leaders.refresh();
  } catch (error) {
    // If one topic does not exist, no records are deleted from any topic.
    if (!(error instanceof KafkaError)) throw error;
    return new Map(points.map(({ topic, partition }) => [partitionKey(topic, partition), error]));
  }
  const { groups, leaderless } = leaders.group(points);
  for (const point of leaderless)
    results.set(partitionKey(point.topic, point.partition), leaders.noLeaderError(point));
  await Promise.all(
    groups.map(async ({ leader, items }) => {
      const { topics } = await client.send('delete records', leader, DELETE_RECORDS, {
        topics: Array.from(byTopic(items), ([name, each]) => ({
          name,
          partitions: each.map(({ partition, offset }) => ({ partitionIndex: partition, offset })),
        })),
        timeoutMs: REQUEST_TIMEOUT_MS,
      });
      for (const { name, partitions } of topics) {
        for (const { partitionIndex, lowWatermark, errorCode } of partitions) {
          const key = partitionKey(name, partitionIndex);
          const failure = new RefusedError(errorCode, `delete records of ${key}`, undefined);
          results.set(key, errorCode === Errors.NONE ? lowWatermark : failure);
        }
      }
    }),
  );
  return results;
}
