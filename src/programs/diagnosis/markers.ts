import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { diff64, max64, min64, type Offset, sub64 } from '../../common/base/int64.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { fetchFrom, type PartitionAnswer } from '../../common/client/cluster/fetch.ts';
import type { Position } from '../../common/client/cluster/list-offsets.ts';
import { TopicLeaders } from '../../common/client/cluster/topic-leaders.ts';
import { keyOf, partitionKey } from '../../common/client/cluster/topic-partition.ts';
import type { HostAndPort } from '../../common/client/connection/network-client.ts';
import { BatchFilter, type FetchedPartition } from '../../common/client/consumer/fetched-records.ts';
import { Errors } from '../../common/protocol/errors.ts';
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
const ANSWER_BYTES = 2 * 1024 * 1024;
const PARTITION_MIN_BYTES = 1024;
/** No round begins at a leader after this much. Pages ask for figures every few seconds, and for causes seldom. */
const FOR_FIGURES = { rounds: 12, bytes: 8 * 1024 * 1024 };
const FOR_CAUSES = { rounds: 48, bytes: 32 * 1024 * 1024 };
/** A batch that holds more is not decompressed to find one record. */
const DECOMPRESSED_MAX_BYTES = 16 * 1024 * 1024;

/** The offsets from `offset` up to `end`, which a group has not read. */
export interface Unread extends Position {
  readonly end: Offset;
}

/**
 * Finds the transaction markers in short ranges, from the headers of their batches. A marker has an offset but is never
 * given to a consumer, so a group that has read everything would seem to lag. `markers` has their offsets, by
 * {@link partitionKey}. `unfinished` has the short ranges that may hold more. Both leave out a topic that the user may
 * not read.
 */
export async function findMarkers(client: ClusterClient, ranges: readonly Unread[]) {
  const markers = new Map<string, Set<Offset>>();
  const short = ranges.filter(range => lengthOf(range) <= LAG_MAX);
  const { stops, denied } = await scan(client, short, { limit: FOR_FIGURES }, (range, batch) => {
    const key = keyOf(range);
    if (batch.isControlBatch) markers.set(key, (markers.get(key) ?? new Set<Offset>()).add(batch.baseOffset));
    return false;
  });
  return { markers, unfinished: new Set([...stops.keys()].filter(({ topic }) => !denied.has(topic))) };
}

/** The committed records of a range. `none-so-far`: the rest of the range was not read. */
export type Committed = 'some' | 'none' | 'none-so-far';

/**
 * Looks for a committed record in each range, by {@link partitionKey}. The ranges are in different partitions, and end
 * at or before the last stable offset. A range of which nothing can be read is absent. `times` has the timestamp of the
 * first such record.
 */
export async function findCommitted(
  client: ClusterClient,
  ranges: readonly Unread[],
): Promise<{ found: Map<string, Committed>; times: Map<string, number> }> {
  const times = new Map<string, number>();
  const found = new Map<string, Committed>(ranges.map(range => [keyOf(range), 'none']));
  const options = { limit: FOR_CAUSES, onlyCommitted: true };
  const { stops } = await scan(client, ranges, options, (range, batch, isSkipped) => {
    if (isSkipped || batch.count === 0) return false;
    found.set(keyOf(range), 'some');
    try {
      const timestamp = recordFrom(batch, range.offset)?.timestamp ?? -1;
      if (timestamp >= 0) times.set(keyOf(range), timestamp);
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
    }
    return true;
  });
  for (const [range, stop] of stops) {
    if (stop > range.offset) found.set(keyOf(range), 'none-so-far');
    else found.delete(keyOf(range));
  }
  return { found, times };
}

/**
 * Finds the runs of aborted records in ranges of different partitions. `unknown` has the first offset that was not
 * read, for each range that was not read to its end.
 */
export async function findAborted(client: ClusterClient, ranges: readonly Unread[]) {
  const runs = new Map(ranges.map(range => [range, [] as { first: Offset; last: Offset }[]]));
  const options = { limit: FOR_CAUSES, onlyCommitted: true };
  const { stops } = await scan(client, ranges, options, (range, batch, isSkipped) => {
    if (!isSkipped || batch.isControlBatch || batch.count === 0) return false;
    const own = runs.get(range)!;
    const first = max64(batch.baseOffset, range.offset);
    const last = min64(batch.lastOffset, sub64(range.end, 1));
    const previous = own.at(-1);
    if (previous !== undefined && diff64(first, previous.last) === 1) previous.last = last;
    else own.push({ first, last });
    return false;
  });
  return { runs, unknown: stops };
}

/**
 * Gives `visit` the batches of each range in order, until it returns true. `isSkipped` tells a marker, and with
 * `onlyCommitted` an aborted batch. `stops` has the next offset of each range that a limit or a failure has cut off.
 */
async function scan(
  client: ClusterClient,
  ranges: readonly Unread[],
  { limit, onlyCommitted = false }: { limit: typeof FOR_FIGURES; onlyCommitted?: boolean },
  visit: (range: Unread, batch: RecordBatch, isSkipped: boolean) => boolean,
): Promise<{ stops: Map<Unread, Offset>; denied: Set<string> }> {
  const stops = new Map(ranges.filter(range => lengthOf(range) > 0).map(range => [range, range.offset]));
  const denied = new Set<string>();
  const leftOf = (range: Unread): number => diff64(range.end, stops.get(range)!);

  /** Moves the ranges of one partition past the batches that were fetched from the offset `from`. */
  const advance = (own: readonly Unread[], from: Offset, fetched: FetchedPartition): void => {
    const filter = new BatchFilter(fetched.abortedTransactions);
    for (const batch of batchesOf(fetched.bytes)) {
      const isSkipped = filter.skips(batch);
      for (const range of own) {
        const next = stops.get(range);
        if (next === undefined || next < from || next >= batch.nextOffset) continue;
        const isDone = batch.baseOffset >= range.end || visit(range, batch, isSkipped);
        if (isDone || batch.nextOffset >= range.end) stops.delete(range);
        else stops.set(range, batch.nextOffset);
      }
    }
  };

  const scanAt = async (leader: HostAndPort, items: readonly Unread[]): Promise<void> => {
    const failed = new Set<string>();
    for (let round = 1, bytes = 0; round <= limit.rounds && bytes < limit.bytes; round++) {
      const open = new Map<string, Unread[]>();
      const left = items.filter(range => stops.has(range) && !failed.has(keyOf(range)));
      for (const range of left.sort((a, b) => leftOf(a) - leftOf(b))) {
        const key = keyOf(range);
        if (!open.has(key)) open.set(key, []);
        open.get(key)!.push(range);
      }
      if (open.size === 0) return;
      // A fetch names a partition once. Its longest range covers the others, but must not use up the limit alone.
      const positions = new Map(
        Array.from(open, ([key, own]) => {
          const range = own.at(round === 2 ? 0 : -1)!;
          return [key, { ...range, offset: stops.get(range)! }];
        }),
      );
      // Equal shares finish all small ranges at once. After that, one partition may fill the answer.
      const answers = await fetchOnce(client, leader, [...positions.values()], {
        onlyCommitted,
        shares: round <= 2 ? open.size : 1,
      });
      if (answers.every(fetched => fetched.bytes.length === 0 && fetched.errorCode === Errors.NONE)) return;
      for (const fetched of answers) {
        const key = keyOf(fetched);
        bytes += fetched.bytes.length;
        if (fetched.errorCode !== Errors.NONE) failed.add(key);
        if (fetched.errorCode === Errors.TOPIC_AUTHORIZATION_FAILED) denied.add(fetched.topic);
        if (open.has(key)) advance(open.get(key)!, positions.get(key)!.offset, fetched);
      }
    }
  };

  const leaders = new TopicLeaders(client, [...new Set(Array.from(stops.keys(), ({ topic }) => topic))]);
  await ifGiven(leaders.refresh());
  await Promise.all(
    leaders.group([...stops.keys()]).groups.map(({ leader, items }) => scanAt(leader, items)),
  );
  return { stops, denied };
}

/** The result of {@link findFirstRecord}. */
export interface FirstRecord {
  /** `undefined` if no record was found. The timestamp is -1 if the record has none. */
  readonly record: { readonly offset: Offset; readonly timestamp: number } | undefined;
  /** The record lies at or behind the start of an open transaction, so it may yet be aborted. */
  readonly isUnstable: boolean;
  /** The user may not read the topic. */
  readonly isDenied: boolean;
  /** The bytes that were fetched. */
  readonly bytes: number;
}

/**
 * Finds the first record at or after a position that is not aborted. Without aborted records before it, this fetches
 * little more than its batch.
 */
export async function findFirstRecord(
  client: ClusterClient,
  leader: HostAndPort,
  position: Position,
): Promise<FirstRecord> {
  let { offset } = position;
  // A broker gives the first batch whole, however small the limit is.
  let maxBytes = PARTITION_MIN_BYTES;
  const found = { record: undefined, isUnstable: false, isDenied: false, bytes: 0 };
  for (let round = 1; round <= FOR_FIGURES.rounds && found.bytes < FOR_FIGURES.bytes; round++) {
    const onlyCommitted = !found.isUnstable;
    const [fetched] = await fetchOnce(client, leader, [{ ...position, offset }], { onlyCommitted, maxBytes });
    if (fetched?.errorCode !== Errors.NONE)
      return { ...found, isDenied: fetched?.errorCode === Errors.TOPIC_AUTHORIZATION_FAILED };
    if (fetched.bytes.length === 0) {
      if (found.isUnstable) break;
      found.isUnstable = true;
    }
    found.bytes += fetched.bytes.length;
    const filter = new BatchFilter(fetched.abortedTransactions);
    try {
      for (const batch of batchesOf(fetched.bytes)) {
        const isSkipped = filter.skips(batch);
        if (isSkipped && !batch.isControlBatch) maxBytes = ANSWER_BYTES;
        const record = isSkipped ? undefined : recordFrom(batch, position.offset);
        if (record !== undefined) return { ...found, record };
        offset = batch.nextOffset;
      }
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      break;
    }
  }
  return { ...found, isUnstable: false };
}

/** The first record of a batch at or after `offset`. Throws `MalformedError` if the batch cannot be read. */
function recordFrom(batch: RecordBatch, offset: Offset): FirstRecord['record'] {
  for (const each of batch.records(DECOMPRESSED_MAX_BYTES))
    if (each.offset >= offset) return { offset: each.offset, timestamp: Number(each.timestamp) };
  return undefined;
}

async function fetchOnce(
  client: ClusterClient,
  leader: HostAndPort,
  positions: readonly Position[],
  { onlyCommitted = false, maxBytes = ANSWER_BYTES, shares = 1 } = {},
): Promise<PartitionAnswer[]> {
  const partitionMaxBytes = Math.max(PARTITION_MIN_BYTES, Math.floor(maxBytes / shares));
  const query = { positions, maxBytes, partitionMaxBytes, onlyCommitted };
  return (await ifGiven(fetchFrom(client, 'look for transaction markers', leader, query))) ?? [];
}

/** Ends at a batch that is cut off, or of a format from before transactions. */
function* batchesOf(bytes: Buffer): Generator<RecordBatch> {
  for (let position = 0; bytes.length - position >= HEADER_SIZE_UP_TO_MAGIC;) {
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
