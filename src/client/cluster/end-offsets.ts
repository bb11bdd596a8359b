import type { Offset } from '../../base/int64.ts';
import { Errors } from '../../protocol/errors.ts';
import { ListOffsetsRequest, ListOffsetsResponse } from '../../protocol/messages/02-list-offsets.ts';
import type { HostAndPort, NetworkClient } from '../connection/network-client.ts';
import { byTopic, partitionKey, type TopicPartition } from './topic-partition.ts';

const CONSUMER = -1;
const LATEST = -1;
/** The first version that answers with one offset, not with the offsets of segments. */
const ONE_OFFSET_MIN_VERSION = 1;

/**
 * Asks one leader, once, for the high watermarks of partitions. Resolves to the results in the order of `partitions`.
 * This is for brokers, which know the leaders from their own metadata. Other callers use `listOffsets`.
 */
export async function askEndOffsets(
  client: NetworkClient,
  leader: HostAndPort,
  partitions: readonly TopicPartition[],
  timeoutMs: number,
): Promise<{ readonly errorCode: number; readonly offset: Offset }[]> {
  const { topics } = await client.send(
    leader,
    { request: ListOffsetsRequest, response: ListOffsetsResponse },
    {
      replicaId: CONSUMER,
      topics: Array.from(byTopic(partitions), ([name, own]) => ({
        name,
        partitions: own.map(({ partition }) => ({ partitionIndex: partition, timestamp: LATEST })),
      })),
    },
    { timeoutMs, minVersion: ONE_OFFSET_MIN_VERSION },
  );
  const found = new Map(
    topics.flatMap(({ name, partitions: own }) =>
      own.map(({ partitionIndex, errorCode, offset }) => [
        partitionKey(name, partitionIndex),
        { errorCode, offset },
      ]),
    ),
  );
  const missing = { errorCode: Errors.UNKNOWN_SERVER_ERROR, offset: -1 };
  return partitions.map(({ topic, partition }) => found.get(partitionKey(topic, partition)) ?? missing);
}
