import type { LeaderEpoch, Offset } from '../../base/int64.ts';
import { type Uuid, ZERO_UUID } from '../../base/uuid.ts';
import { FETCH, type FetchRequest, type FetchResponse } from '../../protocol/messages/01-fetch.ts';
import type { Input } from '../../protocol/schema.ts';
import type { HostAndPort, SendOptions } from '../connection/network-client.ts';
import { type ClusterClient, failOn } from './cluster-client.ts';
import type { Position } from './list-offsets.ts';
import { byTopic, type TopicPartition } from './topic-partition.ts';

const FIRST_VERSION_WITH_BATCHES = 4;
export const LAST_VERSION_WITH_NAMES = 12;
const NO_BYTES = Buffer.alloc(0);

export interface FetchPosition extends Position {
  readonly topicId?: Uuid;
  /** Overrides {@link FetchQuery.partitionMaxBytes}. */
  readonly maxBytes?: number;
  readonly logStartOffset?: Offset;
  readonly currentLeaderEpoch?: LeaderEpoch;
  /** The leader epoch of the record before `offset`. */
  readonly lastFetchedEpoch?: LeaderEpoch;
}

/** A fetch without a session. The broker answers when it has any record, or after `maxWaitMs` (default: at once). */
export interface FetchQuery extends Omit<Input<typeof FetchRequest>, 'topics' | 'isolationLevel'> {
  readonly positions: readonly FetchPosition[];
  readonly maxBytes: number;
  /** Default: `maxBytes`. */
  readonly partitionMaxBytes?: number;
  readonly onlyCommitted?: boolean | undefined;
}

type PartitionData = FetchResponse['responses'][number]['partitions'][number];

/** The answer for one partition. `topic` is empty in the versions that have topic ids. */
export interface PartitionAnswer extends TopicPartition, Omit<PartitionData, 'partitionIndex' | 'records'> {
  /** The zero id in the versions that have names. */
  readonly topicId: Uuid;
  /** The batches, as a view of the response. The last one may be cut off. */
  readonly bytes: Buffer;
  /** Whether the broker's log lacks the record that `lastFetchedEpoch` describes. */
  readonly hasDiverged: boolean;
}

/** Fetches once from one broker. Rejects with `KafkaError` if the whole request fails. */
export async function fetchFrom(
  client: ClusterClient,
  what: string,
  broker: HostAndPort,
  query: FetchQuery,
  options: Partial<SendOptions> = {},
): Promise<PartitionAnswer[]> {
  const needsNames = query.positions.some(({ topicId }) => topicId === undefined);
  const response = await client.send(what, broker, FETCH, fetchRequestOf(query), {
    minVersion: FIRST_VERSION_WITH_BATCHES,
    ...(needsNames && { maxVersion: LAST_VERSION_WITH_NAMES }),
    ...options,
  });
  failOn(what, response);
  return partitionAnswersOf(response);
}

export function fetchRequestOf(query: FetchQuery): Input<typeof FetchRequest> {
  const { positions, partitionMaxBytes = query.maxBytes, onlyCommitted, ...fields } = query;
  const topics = Array.from(byTopic(positions), ([topic, own]) => ({
    topic,
    topicId: own[0]!.topicId ?? ZERO_UUID,
    partitions: own.map(each => ({
      partition: each.partition,
      fetchOffset: each.offset,
      logStartOffset: each.logStartOffset ?? -1,
      partitionMaxBytes: each.maxBytes ?? partitionMaxBytes,
      currentLeaderEpoch: each.currentLeaderEpoch ?? -1,
      lastFetchedEpoch: each.lastFetchedEpoch ?? -1,
    })),
  }));
  const minBytes = fields.maxWaitMs === undefined ? 0 : 1;
  return { minBytes, ...fields, isolationLevel: onlyCommitted === true ? 1 : 0, topics };
}

/** The caller checks the error code of the whole response. */
export function partitionAnswersOf({ responses }: FetchResponse): PartitionAnswer[] {
  return responses.flatMap(({ topic, topicId, partitions }) =>
    partitions.map(each => ({
      ...each,
      topic,
      topicId,
      partition: each.partitionIndex,
      bytes: each.records ?? NO_BYTES,
      hasDiverged: each.divergingEpoch.endOffset >= 0,
    })),
  );
}
