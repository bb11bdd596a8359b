import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { describeTopics } from '../../common/client/admin/topics.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import { TopicLeaders } from '../../common/client/cluster/topic-leaders.ts';
import type { TopicPartition } from '../../common/client/cluster/topic-partition.ts';

/** A topic, or one of its partitions. */
export interface NamedPartition {
  readonly topic: string;
  readonly partition?: number;
}

/**
 * Reads `orders`, `orders/0`, `orders:0` or `orders-0`. The last form is also a legal name of a topic, so it means a
 * partition only if the cluster says that there is no topic `orders-0`, and that there is a topic `orders`.
 */
export async function partitionNamed(client: ClusterClient, text: string): Promise<NamedPartition> {
  const [, topic, number] = /^([^/:]+)(?:[/:](\d{1,9}))?$/.exec(text) ?? [];
  if (topic === undefined) throw new ToolError(`${text}: it must be TOPIC/PARTITION, as in orders/0`);
  if (number !== undefined) return { topic, partition: Number(number) };
  const [, start, end] = /^(.+)-(\d{1,9})$/.exec(text) ?? [];
  if (start === undefined || (await exists(client, text)) || !(await exists(client, start))) return { topic };
  return { topic: start, partition: Number(end) };
}

async function exists(client: ClusterClient, topic: string): Promise<boolean> {
  try {
    await describeTopics(client, [topic]);
    return true;
  } catch (error) {
    if (error instanceof KafkaError && error.code === Errors.UNKNOWN_TOPIC_OR_PARTITION) return false;
    throw error;
  }
}

/** Reads `--topic` words: `topic` stands for all partitions of the topic, and `topic:0,1` for some. */
export async function partitionsNamed(
  client: ClusterClient,
  words: readonly string[],
): Promise<TopicPartition[]> {
  const wanted = words.map(word => {
    const [topic, numbers, more] = word.split(':');
    if (
      more !== undefined ||
      topic === '' ||
      (numbers !== undefined && !/^\d{1,9}(,\d{1,9})*$/.test(numbers))
    ) {
      throw new ToolError(`--topic ${word}: it must be a topic, or topic:0,1 for some of its partitions`);
    }
    return { topic: topic!, partitions: numbers?.split(',').map(Number) };
  });
  const whole = wanted.filter(({ partitions }) => partitions === undefined).map(({ topic }) => topic);
  const leaders = new TopicLeaders(client, whole);
  await leaders.refresh();
  const some = wanted.flatMap(({ topic, partitions = [] }) =>
    partitions.map(partition => ({ topic, partition })),
  );
  return [...some, ...leaders.partitions];
}
