import type { HostAndPort } from '../../../common/config/listeners.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { confirmRestoreMark } from '../../../common/client/admin/configs.ts';
import { type ClusterClient, failOn } from '../../../common/client/cluster/cluster-client.ts';
import { RetryTimer } from '../../../common/client/cluster/retry-timer.ts';
import { TopicLeaders } from '../../../common/client/cluster/topic-leaders.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { errorName, Errors, isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import {
  RESTORE_PARTITION,
  type RestorePartitionRequest,
  type RestorePartitionResponse,
} from '../../../common/protocol/messages/30003-restore-partition.ts';
import type { Input } from '../../../common/protocol/schema.ts';

/** A restore should outlast the restart of a broker. */
export const RETRY_MS = 120_000;

/** The new topic of a restore, while it has its mark. */
export class RestoreTarget {
  readonly client: ClusterClient;
  readonly name: string;
  readonly mark: string;
  private readonly leaders: TopicLeaders;

  constructor(client: ClusterClient, name: string, mark: string) {
    this.client = client;
    this.name = name;
    this.mark = mark;
    this.leaders = new TopicLeaders(client, [name]);
  }

  /** Changes a group, unless the controller knows that the topic is open. The coordinator checks the mark again. */
  async whileMarked(change: (mark: string) => Promise<void>): Promise<void> {
    await this.send(0, {});
    await confirmRestoreMark(this.client, this.name, this.mark).catch((error: unknown) => {
      if (!(error instanceof KafkaError) || isPassing(error)) throw error;
      // A policy is asked only after the mark has passed.
      if (error.code !== Errors.POLICY_VIOLATION)
        throw new ToolError(
          `the controller does not confirm the restore of ${this.name}: ${errorName(error.code)}`,
        );
    });
    await change(this.mark);
  }

  /** Sends a request to the partition's leader, and repeats it across elections. Rejects with `KafkaError`. */
  async send(
    partition: number,
    fields: Input<typeof RestorePartitionRequest>,
  ): Promise<RestorePartitionResponse> {
    const { client, leaders, name: topic, mark } = this;
    const body = { ...fields, topic, partition, mark };
    const what = `restore ${partitionKey(topic, partition)}`;
    const retry = new RetryTimer(client.runtime, RETRY_MS);
    for (let isFirst = true; ; isFirst = false) {
      try {
        if (!isFirst || leaders.partitions.length === 0) await leaders.refresh();
        const leader = leaders.leaderOf(body);
        if (leader === undefined) throw leaders.noLeaderError(body);
        client.remember(leader);
        const answer = await request(client, what, leader, body);
        failOn(what, answer);
        if (answer.throttleTimeMs > 0) await client.pause(answer.throttleTimeMs);
        return answer;
      } catch (error) {
        if (!isPassing(error) || retry.isExpired || client.isClosed) throw error;
      }
      await retry.pause();
    }
  }
}

export function isPassing(error: unknown): boolean {
  return error instanceof KafkaError && isRetriable(error.code);
}

/** Rejects if the user lacks the permissions to fill `topic`, or if a running broker would ignore its mark. */
export async function checkBrokers(client: ClusterClient, topic: string): Promise<void> {
  const what = `restore ${topic}`;
  for (const address of (await client.brokers()).values()) {
    client.remember(address);
    try {
      failOn(what, await request(client, what, address, { topic, partition: -1 }));
    } catch (error) {
      if (!isPassing(error)) throw error;
    }
  }
}

/** Rejects with `ToolError` if the broker runs Apache Kafka. Any broker can become a leader of the topic. */
async function request(
  client: ClusterClient,
  what: string,
  broker: HostAndPort,
  body: Input<typeof RestorePartitionRequest>,
): Promise<RestorePartitionResponse> {
  try {
    return await client.send(what, broker, RESTORE_PARTITION, body);
  } catch (error) {
    if (!(error instanceof KafkaError) || error.code !== Errors.UNSUPPORTED_VERSION) throw error;
    throw new ToolError(
      `the broker at ${broker.host}:${broker.port} runs Apache Kafka, which cannot restore records at ` +
        'their offsets. Migrate or stop that broker, and run this command again',
    );
  }
}
