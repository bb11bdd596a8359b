import type { LeaderEpoch, Offset, Timestamp } from '../../base/int64.ts';
import { Errors, isRetriable, KafkaError } from '../../protocol/errors.ts';
import { LIST_OFFSETS } from '../../protocol/messages/02-list-offsets.ts';
import { type ClusterClient, RefusedError } from './cluster-client.ts';
import { TopicLeaders } from './topic-leaders.ts';
import { byTopic, partitionKey, type TopicPartition } from './topic-partition.ts';
import { RetryTimer } from './retry-timer.ts';
import type { HostAndPort } from '../connection/network-client.ts';

/** The special timestamps of ListOffsets for the end and the start of a log. */
export const LATEST = -1;
export const EARLIEST = -2;

/** The next offset to read in a partition. */
export interface Position extends TopicPartition {
  readonly offset: Offset;
}

export interface OffsetQuery extends TopicPartition {
  /** Finds the first record at or after this time, in ms. A negative value is special, such as {@link LATEST}. */
  readonly timestamp: Timestamp;
  /** If set, a broker that leads the partition in another epoch refuses. */
  readonly currentLeaderEpoch?: LeaderEpoch;
}

export interface FoundOffset {
  /** -1 if there is no such record. */
  readonly offset: Offset;
  readonly timestamp: Timestamp;
}

const RETRY_TIMEOUT_MS = 15_000;
/** The `waitMs` for a report. A partition without a leader is part of the report, and must not hold it up. */
export const REPORT_WAIT_MS = 1_000;
const RETRY_MS = 250;
const READ_UNCOMMITTED = 0;
const READ_COMMITTED = 1;

/**
 * Looks up offsets at the partitions' leaders, and waits up to `waitMs` for leader elections. The result has an offset
 * or a `KafkaError` for each query, by {@link partitionKey}. With `ignoresDelay`, {@link LATEST} also counts the records
 * that are not due yet.
 */
export async function listOffsets(
  client: ClusterClient,
  queries: readonly OffsetQuery[],
  { onlyCommitted = false, ignoresDelay = false, waitMs = RETRY_TIMEOUT_MS } = {},
): Promise<Map<string, FoundOffset | KafkaError>> {
  const found = new Map<string, FoundOffset | KafkaError>();
  const retry = new RetryTimer(client.runtime, waitMs, RETRY_MS);
  const leaders = new TopicLeaders(client, [...new Set(queries.map(({ topic }) => topic))]);
  let open = queries;
  for (;;) {
    await leaders.refresh();
    const { groups, leaderless } = leaders.group(open);
    for (const item of leaderless)
      found.set(partitionKey(item.topic, item.partition), leaders.noLeaderError(item));
    await Promise.all(
      groups.map(async ({ leader, items }) => {
        const answers = await offsetsAt(client, leader, items, onlyCommitted, ignoresDelay).catch(
          (error: unknown) => {
            if (!(error instanceof KafkaError)) throw error;
            return items.map(({ topic, partition }) => [partitionKey(topic, partition), error] as const);
          },
        );
        for (const [key, answer] of answers) found.set(key, answer);
      }),
    );
    open = queries.filter(({ topic, partition }) => {
      const answer = found.get(partitionKey(topic, partition));
      const mayRetry = answer instanceof KafkaError && isRetriable(answer.code);
      return mayRetry && answer.code !== Errors.UNKNOWN_TOPIC_OR_PARTITION;
    });
    if (open.length === 0 || retry.isExpired) return found;
    await retry.pause();
  }
}

/** Asks one leader once. */
export async function offsetsAt(
  client: ClusterClient,
  leader: HostAndPort,
  queries: readonly OffsetQuery[],
  onlyCommitted: boolean,
  ignoresDelay = false,
): Promise<(readonly [string, FoundOffset | KafkaError])[]> {
  const { topics } = await client.send(
    'look up offsets',
    leader,
    LIST_OFFSETS,
    {
      replicaId: -1,
      ignoresDelay,
      isolationLevel: onlyCommitted ? READ_COMMITTED : READ_UNCOMMITTED,
      topics: Array.from(byTopic(queries), ([name, items]) => ({
        name,
        partitions: items.map(({ partition, timestamp, currentLeaderEpoch = -1 }) => ({
          partitionIndex: partition,
          timestamp,
          currentLeaderEpoch,
        })),
      })),
    },
    { minVersion: versionFor(queries) },
  );
  return topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, errorCode, offset, timestamp }) => {
      const key = partitionKey(name, partitionIndex);
      const answer =
        errorCode === Errors.NONE
          ? { offset, timestamp }
          : new RefusedError(errorCode, `look up offsets of ${key}`, undefined);
      return [key, answer] as const;
    }),
  );
}

/** The first version that knows the queries' special timestamps. Older versions would read them as real times. */
function versionFor(queries: readonly OffsetQuery[]): number {
  const lowest = Number(
    queries.reduce((least, { timestamp }) => (timestamp < least ? timestamp : least), 0 as Timestamp),
  );
  return [1, 1, 1, 7, 8, 9, 11][-lowest] ?? 1;
}

/**
 * For each partition, the position of the first record at or after `timestamp`, or the end if there is no such record.
 * `timestamp` may be {@link EARLIEST} or {@link LATEST}. With `onlyCommitted`, {@link LATEST} lies before the first open
 * transaction, so that a reader gets no transaction in part.
 */
export async function positionsAt(
  client: ClusterClient,
  partitions: readonly TopicPartition[],
  timestamp: number,
  { onlyCommitted = false } = {},
): Promise<Position[]> {
  const found = await listOffsets(
    client,
    partitions.map(each => ({ ...each, timestamp })),
    { onlyCommitted: onlyCommitted && timestamp === LATEST },
  );
  const positions = partitions.map(each => {
    const answer = found.get(partitionKey(each.topic, each.partition))!;
    if (answer instanceof KafkaError) throw answer;
    return { ...each, offset: answer.offset };
  });
  const past = positions.filter(({ offset }) => offset === -1);
  if (past.length === 0 || timestamp === LATEST) return positions;
  const ends = await positionsAt(client, past, LATEST);
  return [...positions.filter(({ offset }) => offset !== -1), ...ends];
}
