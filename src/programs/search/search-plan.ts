import { add64, diff64, INT64_MAX, max64, min64, type Offset } from '../../common/base/int64.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import { type ClusterClient, failOn, topLevel } from '../../common/client/cluster/cluster-client.ts';
import { EARLIEST, LATEST, listOffsets } from '../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../common/client/cluster/topic-partition.ts';
import { TRANSACTION_PATIENCE_MS } from '../../common/client/consumer/held-back.ts';
import { partitionForKey } from '../../common/client/producer/partitioner.ts';
import type { RecordDecoder } from '../decoding/decoders.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { METADATA } from '../../common/protocol/messages/03-metadata.ts';
import { AclOperationCode } from '../../common/security/acl/acl.ts';
import { type CursorOwner, cursorText, type OffsetRange, parseCursor } from './search-cursor.ts';
import type { SearchStart } from './search-events.ts';
import { isNewestFirst, type SearchQuery } from './search-query.ts';

/** The special timestamp of ListOffsets for the first offset on the leader's own disk (KIP-405). */
const EARLIEST_LOCAL = -4;
/** Longer than the session of a broker that has died. */
const LEADER_WAIT_MS = 12_000;
const STABLE_POLL_MS = 100;
const OPERATIONS_UNKNOWN = -0x8000_0000;

/** The offsets that a search will read. They are fixed at its start, unless it follows. */
export interface SearchPlan {
  /** The query, with the times of its cursor. */
  readonly query: SearchQuery;
  readonly owner: CursorOwner;
  readonly ranges: readonly OffsetRange[];
  /** The end of each partition at the start. */
  readonly ends: ReadonlyMap<number, Offset>;
  /** The partitions whose offsets could not be looked up, with the reason. */
  readonly unplanned: ReadonlyMap<number, string>;
  readonly start: SearchStart;
  /** `SearchEnd` explains this. */
  readonly hasEarlierGaps: boolean;
}

/** Rejects with `ToolError` for a wrong partition or cursor, and with `KafkaError` if the topic cannot be read. */
export async function planSearch(
  client: ClusterClient,
  asked: SearchQuery,
  decoder: RecordDecoder,
): Promise<SearchPlan> {
  const { topic, follows = false } = asked;
  const { topicId, count } = await describeReadable(client, topic);
  const ordered = isNewestFirst(asked) ? 'newest' : 'oldest';
  const owner = {
    topic,
    topicId,
    mode: follows ? 'follow' : asked.latestPerKey ? 'latest' : ordered,
  } as const;
  const cursor = asked.cursor === undefined ? undefined : parseCursor(asked.cursor, owner);
  const query = {
    ...asked,
    fromTimeMs: cursor?.fromTimeMs ?? asked.fromTimeMs,
    toTimeMs: cursor?.toTimeMs ?? asked.toTimeMs,
  };
  const resumed = new Map(cursor?.ranges.map(range => [range.partition, range]));
  const retried = new Set(cursor?.unplanned);
  const partitions = partitionsOf(query, count, decoder);

  /** Whether this search fixes the end of the partition, and so must count the offsets that are hidden behind it. */
  const fixesEnd = (partition: number): boolean =>
    !follows && (cursor === undefined || retried.has(partition));

  const offsets = new OffsetLookup(client, query);
  // The high watermarks come before the stable ends, so that a new record does not look like an open transaction.
  const watermarks = await offsets.at(
    query.onlyCommitted === false ? [] : partitions.filter(fixesEnd),
    LATEST,
    { ignoresDelay: true, onlyCommitted: false },
  );
  // The ends come before the starts: a record that arrives between two look-ups must lie behind the end.
  let undelayedEnds = await offsets.at(partitions, LATEST, { ignoresDelay: true });
  for (let waitedMs = 0; waitedMs < TRANSACTION_PATIENCE_MS; waitedMs += STABLE_POLL_MS) {
    if (offsetsBetween(undelayedEnds, watermarks, query) === 0) break;
    await client.pause(STABLE_POLL_MS);
    undelayedEnds = await offsets.at([...undelayedEnds.keys()], LATEST, { ignoresDelay: true });
  }
  const ends = await offsets.at([...undelayedEnds.keys()], LATEST);
  const reached = [...ends.keys()];
  const [starts, localStarts, firsts, lasts] = await Promise.all([
    offsets.at(reached, EARLIEST),
    new OffsetLookup(client, query).at(reached, EARLIEST_LOCAL, { waitMs: 0 }),
    offsets.at(reached, query.fromTimeMs),
    offsets.at(reached, query.assumesTimeOrder === true ? query.toTimeMs : undefined),
  ]);
  const rangeOf = (partition: number): OffsetRange => {
    const end = ends.get(partition)!;
    const orEnd = (offset: Offset): Offset => (offset < 0 ? end : min64(offset, end));
    const from = [starts.get(partition), query.fromOffset, firsts.get(partition)]
      .map(each => orEnd(each ?? 0))
      .reduce(max64);
    const last = query.toOffset === undefined ? end : add64(query.toOffset, 1);
    if (!follows)
      return { partition, from, to: max64(from, min64(last, orEnd(lasts.get(partition) ?? end))) };
    // A partition that a cursor does not know was added later, so all its records are new.
    const isAdded = cursor !== undefined && !retried.has(partition);
    const hasStart = isAdded || query.fromOffset !== undefined || query.fromTimeMs !== undefined;
    return { partition, from: hasStart ? from : end, to: INT64_MAX };
  };

  const ranges: OffsetRange[] = [];
  const unplanned = new Map<number, string>();
  for (const partition of partitions) {
    if (resumed.has(partition)) ranges.push(resumed.get(partition)!);
    else if (cursor !== undefined && !follows && !retried.has(partition)) continue;
    else if (offsets.failures.has(partition)) unplanned.set(partition, offsets.failures.get(partition)!);
    else ranges.push(rangeOf(partition));
  }
  const offsetsBelow = (limits: ReadonlyMap<number, Offset> | undefined): number =>
    ranges.reduce((sum, { partition, from, to }) => {
      const limit = limits === undefined ? to : min64(to, limits.get(partition) ?? 0);
      return sum + Math.max(0, diff64(limit, from));
    }, 0);
  // A later run plans these partitions, and counts their hidden offsets then.
  for (const partition of unplanned.keys()) watermarks.delete(partition);
  const fixedEnds = new Map(
    [...ends].filter(([partition]) => fixesEnd(partition) && !unplanned.has(partition)),
  );
  const start: SearchStart = {
    type: 'start',
    partitions: partitions.length,
    unreadPartitions: unplanned.size,
    totalOffsets: offsetsBelow(follows ? ends : undefined),
    remoteOffsets: offsetsBelow(localStarts),
    unstableOffsets: (cursor?.unstableOffsets ?? 0) + offsetsBetween(undelayedEnds, watermarks, query),
    waitingOffsets:
      (cursor?.waitingOffsets ?? 0) + (await waitingIn(client, query, fixedEnds, undelayedEnds)),
    followCursor: cursorText(
      { ...owner, mode: 'follow' },
      {
        ranges: Array.from(ends, ([partition, from]) => ({ partition, from, to: INT64_MAX })),
        unplanned: partitions.filter(partition => !ends.has(partition)),
      },
    ),
  };
  return {
    query,
    owner,
    ranges,
    ends,
    unplanned,
    start,
    hasEarlierGaps: cursor?.hasGaps === true,
  };
}

/** Counts the offsets that a delay hides now, in those of `partitions` that have a leader. */
export async function waitingNow(
  client: ClusterClient,
  query: SearchQuery,
  partitions: readonly number[],
): Promise<number> {
  const offsets = new OffsetLookup(client, query);
  const undelayedEnds = await offsets.at(partitions, LATEST, { waitMs: 0, ignoresDelay: true });
  return offsetsBetween(await offsets.at(partitions, LATEST, { waitMs: 0 }), undelayedEnds, query);
}

/** Counts the delayed offsets that may be hits. None is, if a due record is already too new for the query. */
async function waitingIn(
  client: ClusterClient,
  query: SearchQuery,
  ends: ReadonlyMap<number, Offset>,
  undelayedEnds: ReadonlyMap<number, Offset>,
): Promise<number> {
  const delayed = new Map([...ends].filter(([partition, end]) => end < undelayedEnds.get(partition)!));
  for (const [partition, later] of await new OffsetLookup(client, query).at(
    [...delayed.keys()],
    query.toTimeMs,
  ))
    if (later >= 0 && later < ends.get(partition)!) delayed.delete(partition);
  return offsetsBetween(delayed, undelayedEnds, query);
}

/** Counts the offsets of the query from `starts` up to `ends`, in the partitions that have both. */
function offsetsBetween(
  starts: ReadonlyMap<number, Offset>,
  ends: ReadonlyMap<number, Offset>,
  { fromOffset = 0, toOffset }: SearchQuery,
): number {
  let count = 0;
  for (const [partition, end] of ends) {
    const to = toOffset === undefined ? end : min64(end, add64(toOffset, 1));
    count += Math.max(0, diff64(to, max64(starts.get(partition) ?? end, fromOffset)));
  }
  return count;
}

/** Also tells the client of all brokers, because the broker that it was given may be the one that dies. */
async function describeReadable(
  client: ClusterClient,
  name: string,
): Promise<{ topicId: string; count: number }> {
  const what = `read topic ${name}`;
  const { brokers, topics } = await client.ask(
    what,
    METADATA,
    version => ({
      topics: [{ name }],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: version >= 8,
    }),
    topLevel,
  );
  for (const { host, port } of brokers) client.remember({ host, port });
  const [topic] = topics;
  failOn(what, topic ?? { errorCode: Errors.UNKNOWN_TOPIC_OR_PARTITION });
  const { topicId, partitions, topicAuthorizedOperations: operations } = topic!;
  if (operations !== OPERATIONS_UNKNOWN && (operations & (1 << AclOperationCode.READ)) === 0) {
    failOn(what, { errorCode: Errors.TOPIC_AUTHORIZATION_FAILED });
  }
  return { topicId, count: partitions.length };
}

function partitionsOf(query: SearchQuery, count: number, decoder: RecordDecoder): number[] {
  const { topic, partitions = [], key, onlyKeyPartition = false } = query;
  const wrong = partitions.find(each => !Number.isInteger(each) || each < 0 || each >= count);
  if (wrong !== undefined)
    throw new ToolError(`${topic} has no partition ${wrong}; it has 0 to ${count - 1}.`);
  const chosen =
    partitions.length === 0 ? Array.from({ length: count }, (_, at) => at) : [...new Set(partitions)];
  if (!onlyKeyPartition) return chosen;
  if (!decoder.key.isPlain(undefined)) {
    throw new ToolError("A key's partition is known only for keys that are text. Search all partitions.");
  }
  const own = partitionForKey(Buffer.from(key!), count);
  return chosen.filter(partition => partition === own);
}

/** Looks up offsets, and collects the reasons of the partitions that fail. It does not ask for these again. */
class OffsetLookup {
  readonly failures = new Map<number, string>();
  private readonly client: ClusterClient;
  private readonly query: SearchQuery;

  constructor(client: ClusterClient, query: SearchQuery) {
    this.client = client;
    this.query = query;
  }

  /** An offset is -1 if no record is at or after the time. Without `timestamp`, nothing is looked up. */
  async at(
    wanted: readonly number[],
    timestamp: number | undefined,
    { waitMs = LEADER_WAIT_MS, ignoresDelay = false, onlyCommitted = this.query.onlyCommitted ?? true } = {},
  ): Promise<Map<number, Offset>> {
    const partitions = wanted.filter(partition => !this.failures.has(partition));
    const offsets = new Map<number, Offset>();
    if (timestamp === undefined || partitions.length === 0) return offsets;
    const { topic } = this.query;
    const queries = partitions.map(partition => ({ topic, partition, timestamp }));
    const found = await listOffsets(this.client, queries, { onlyCommitted, ignoresDelay, waitMs });
    for (const partition of partitions) {
      const answer = found.get(partitionKey(topic, partition));
      if (answer !== undefined && !(answer instanceof KafkaError)) offsets.set(partition, answer.offset);
      else this.failures.set(partition, answer?.message ?? 'the leader did not give its offsets');
    }
    return offsets;
  }
}
