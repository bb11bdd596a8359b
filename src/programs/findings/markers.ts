import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { diff64, type Offset } from '../../common/base/int64.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import type { Position } from '../../common/client/cluster/list-offsets.ts';
import { TopicLeaders } from '../../common/client/cluster/topic-leaders.ts';
import { byTopic, partitionKey, type TopicPartition } from '../../common/client/cluster/topic-partition.ts';
import type { HostAndPort } from '../../common/client/connection/network-client.ts';
import { BatchFilter, type FetchedPartition } from '../../common/client/consumer/fetched-records.ts';
import { Errors } from '../../common/protocol/errors.ts';
import { FetchRequest, FetchResponse } from '../../common/protocol/messages/01-fetch.ts';
import {
  HEADER_SIZE_UP_TO_MAGIC,
  MAGIC_POSITION,
  MAGIC_V2,
  RecordBatch,
} from '../../common/record/record-batch.ts';
import { ifGiven } from './refusals.ts';

/** Markers are looked for only in a lag up to this size. In a larger one they hide nothing that matters. */
const LAG_MAX = 1_000;
/** The most bytes from one leader in one round. A marker has 78. */
const ANSWER_BYTES = 1024 * 1024;
const PARTITION_MIN_BYTES = 1024;
/** A fetch names a partition once, so groups at different offsets of a partition may need further rounds. */
const ROUNDS = 3;
const LAST_VERSION_WITH_NAMES = 12;
/** A batch that holds more is not decompressed to find one record. */
const DECOMPRESSED_MAX_BYTES = 16 * 1024 * 1024;

/** The offsets from `offset` up to `end`, which a group has not read. */
export interface Unread extends Position {
  readonly end: Offset;
}

/**
 * Finds the transaction markers in short ranges, from the headers of their batches. A marker has an offset but is never
 * given to a consumer, so a group that has read everything would seem to lag. Resolves to the offsets of the markers,
 * by {@link partitionKey}. It finds none in a topic that the user may not read.
 */
export async function findMarkers(
  client: ClusterClient,
  ranges: readonly Unread[],
): Promise<Map<string, Set<Offset>>> {
  const markers = new Map<string, Set<Offset>>();
  let open = ranges
    .filter(range => lengthOf(range) > 0 && lengthOf(range) <= LAG_MAX)
    .sort((a, b) => lengthOf(a) - lengthOf(b));
  const leaders = new TopicLeaders(client, [...new Set(open.map(({ topic }) => topic))]);
  await ifGiven(leaders.refresh());
  for (let round = 1; round <= ROUNDS && open.length > 0; round++) {
    // The longest range of a partition may cover all others. If it does not, the shortest ones matter most.
    const chosen = new Map<string, Unread>();
    for (const range of open) if (round === 1 || !chosen.has(keyOf(range))) chosen.set(keyOf(range), range);
    const answers = await Promise.all(
      leaders.group([...chosen.values()]).groups.map(({ leader, items }) => fetchOnce(client, leader, items)),
    );
    const reached = new Map<string, Offset>();
    for (const fetched of answers.flat()) {
      const key = keyOf(fetched);
      for (const batch of batchesOf(fetched.bytes)) {
        reached.set(key, batch.nextOffset);
        if (batch.isControlBatch)
          markers.set(key, (markers.get(key) ?? new Set<Offset>()).add(batch.baseOffset));
      }
    }
    open = open.filter(range => {
      const from = chosen.get(keyOf(range))!.offset;
      const isCovered = range.offset >= from && (reached.get(keyOf(range)) ?? -1) >= range.end;
      return range.offset !== from && !isCovered;
    });
  }
  return markers;
}

/**
 * Whether a consumer of committed records gets any record from each range, by {@link partitionKey}. The ranges are in
 * different partitions, and end at or before the last stable offset. A range that cannot be read far enough is absent.
 */
export async function findCommitted(
  client: ClusterClient,
  ranges: readonly Unread[],
): Promise<Map<string, boolean>> {
  const found = new Map(ranges.filter(range => lengthOf(range) <= 0).map(range => [keyOf(range), false]));
  const open = new Map(ranges.filter(range => lengthOf(range) > 0).map(range => [keyOf(range), range]));
  const leaders = new TopicLeaders(client, [...new Set(Array.from(open.values(), ({ topic }) => topic))]);
  await ifGiven(leaders.refresh());
  for (let round = 1; round <= ROUNDS && open.size > 0; round++) {
    const answers = await Promise.all(
      leaders
        .group([...open.values()])
        .groups.map(({ leader, items }) => fetchOnce(client, leader, items, { onlyCommitted: true })),
    );
    for (const fetched of answers.flat()) {
      const key = keyOf(fetched);
      const filter = new BatchFilter(fetched.abortedTransactions);
      for (const batch of batchesOf(fetched.bytes)) {
        const range = open.get(key);
        if (range === undefined) break;
        const isGiven = !filter.skips(batch) && batch.baseOffset < range.end;
        if (isGiven || batch.nextOffset >= range.end) {
          found.set(key, isGiven);
          open.delete(key);
        } else {
          open.set(key, { ...range, offset: batch.nextOffset });
        }
      }
    }
  }
  return found;
}

/** The result of {@link findFirstRecord}. */
export interface FirstRecord {
  /** `undefined` if no record was found. The timestamp is -1 if the record has none. */
  readonly record: { readonly offset: Offset; readonly timestamp: number } | undefined;
  /** The user may not read the topic. */
  readonly isDenied: boolean;
  /** The bytes that were fetched. */
  readonly bytes: number;
}

/** Finds the first record at or after a position. It fetches little more than the batch of that record. */
export async function findFirstRecord(
  client: ClusterClient,
  leader: HostAndPort,
  position: Position,
): Promise<FirstRecord> {
  let { offset } = position;
  let bytes = 0;
  for (let round = 1; round <= ROUNDS; round++) {
    // A broker gives the first batch whole, however small the limit is.
    const [fetched] = await fetchOnce(client, leader, [{ ...position, offset }], {
      maxBytes: PARTITION_MIN_BYTES,
    });
    if (fetched === undefined || fetched.bytes.length === 0) {
      return { record: undefined, isDenied: fetched?.errorCode === Errors.TOPIC_AUTHORIZATION_FAILED, bytes };
    }
    bytes += fetched.bytes.length;
    try {
      for (const batch of batchesOf(fetched.bytes)) {
        for (const each of batch.isControlBatch ? [] : batch.records(DECOMPRESSED_MAX_BYTES)) {
          if (each.offset < position.offset) continue;
          return {
            record: { offset: each.offset, timestamp: Number(each.timestamp) },
            isDenied: false,
            bytes,
          };
        }
        offset = batch.nextOffset;
      }
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      break;
    }
  }
  return { record: undefined, isDenied: false, bytes };
}

async function fetchOnce(
  client: ClusterClient,
  leader: HostAndPort,
  ranges: readonly Position[],
  { onlyCommitted = false, maxBytes = ANSWER_BYTES } = {},
): Promise<(FetchedPartition & { readonly errorCode: number })[]> {
  const partitionMaxBytes = Math.max(PARTITION_MIN_BYTES, Math.floor(maxBytes / ranges.length));
  const answer = await ifGiven(
    client.send(
      'look for transaction markers',
      leader,
      { request: FetchRequest, response: FetchResponse },
      {
        maxWaitMs: 0,
        minBytes: 0,
        maxBytes,
        isolationLevel: onlyCommitted ? 1 : 0,
        topics: Array.from(byTopic(ranges), ([topic, own]) => ({
          topic,
          partitions: own.map(({ partition, offset }) => ({
            partition,
            fetchOffset: offset,
            partitionMaxBytes,
          })),
        })),
        forgottenTopicsData: [],
      },
      { minVersion: 4, maxVersion: LAST_VERSION_WITH_NAMES },
    ),
  );
  return (answer?.responses ?? []).flatMap(({ topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, records, abortedTransactions, errorCode }) => ({
      topic,
      partition,
      bytes: records ?? Buffer.alloc(0),
      abortedTransactions,
      errorCode,
    })),
  );
}

/** Ends at a batch that is cut off, or of a format from before transactions. */
function* batchesOf(bytes: Buffer): Generator<RecordBatch> {
  for (let position = 0; bytes.length - position >= HEADER_SIZE_UP_TO_MAGIC; ) {
    const batch =
      bytes.readInt8(position + MAGIC_POSITION) === MAGIC_V2 ? RecordBatch.at(bytes, position) : undefined;
    if (batch === undefined) return;
    yield batch;
    position = batch.end;
  }
}

function lengthOf({ offset, end }: Unread): number {
  return diff64(end, offset);
}

function keyOf({ topic, partition }: TopicPartition): string {
  return partitionKey(topic, partition);
}
