/** One partition of a topic, by name. Compare by {@link topicPartitionKey}, not by identity. */
export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

/**
 * Returns `topic-partition`, for `Map` keys and messages. It is unique, because the partition follows the last dash.
 */
export function topicPartitionKey({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`;
}
