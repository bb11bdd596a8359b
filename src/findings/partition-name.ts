import { Errors, KafkaError } from '../protocol/errors.ts';
import type { ClusterClient } from '../client/cluster/cluster-client.ts';
import { describeTopics } from '../client/admin/topics.ts';
import { ToolError } from '../base/tool-error.ts';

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
