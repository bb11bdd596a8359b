import { type Int64, max64, min64, type Offset, sub64 } from '../../common/base/int64.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { EARLIEST, listOffsets } from '../../common/client/cluster/list-offsets.ts';
import { keyOf, partitionKey, type TopicPartition } from '../../common/client/cluster/topic-partition.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import { counted } from './counted.ts';
import { findMarkers } from './markers.ts';
import { ifGiven } from './refusals.ts';
import { someOf } from './some-of.ts';

/** A group's place in one partition. */
export interface Progress extends TopicPartition {
  /** `undefined` if the group has committed nothing. */
  readonly offset: Offset | undefined;
  readonly end?: Offset | undefined;
  /** The broker tells it for a share group, whose records finish in any order. */
  readonly lag?: Int64 | undefined;
  /**
   * Without `offset`: the number of offsets that the partition holds. It is the upper bound of the lag, because only the
   * consumer knows whether it has begun at the start or at the end.
   */
  readonly uncommitted?: Int64 | undefined;
  /** The number of offsets from `offset` to the log's start, if `offset` lies before it. They are no part of `lag`. */
  readonly deleted?: Int64 | undefined;
  /** The search for markers has reached its limit or has failed, so `lag` may be too high. */
  readonly isUpperBound?: boolean | undefined;
}

/**
 * Gives each entry its `lag` without markers and deleted records, or else `uncommitted`. The console,
 * `odradek why lag` and `odradek group describe` all take their figures from here.
 */
export async function withRecordLags<Entry extends Progress>(
  client: ClusterClient,
  all: readonly Entry[],
): Promise<(Entry & Progress)[]> {
  const asked = all
    .filter(({ offset, end }) => end !== undefined && (offset === undefined || offset < end))
    .map(({ topic, partition }) => ({ topic, partition, timestamp: EARLIEST }));
  const queries = [...new Map(asked.map(each => [keyOf(each), each])).values()];
  const starts = await ifGiven(listOffsets(client, queries, { waitMs: 0 }));
  const ranges = all.map(({ topic, partition, offset = 0, end }) => {
    if (end === undefined) return undefined;
    const found = starts?.get(partitionKey(topic, partition));
    const start = found === undefined || found instanceof KafkaError ? 0 : found.offset;
    return { topic, partition, offset: max64(offset, min64(start, end)), end };
  });
  const { markers, unfinished } = await findMarkers(
    client,
    all.flatMap(({ offset, lag }, index) => (offset === undefined || lag === 0 ? [] : (ranges[index] ?? []))),
  );
  return all.map((entry, index) => {
    const { offset, lag } = entry;
    const range = ranges[index];
    if (range === undefined) return entry;
    const held = sub64(range.end, range.offset);
    if (offset === undefined) return { ...entry, uncommitted: held };
    const known = range.offset > offset ? { ...entry, deleted: sub64(range.offset, offset) } : entry;
    // A share group that has finished some of these offsets may have passed their markers too.
    if (lag !== undefined && (lag === 0 || lag < held)) return known;
    let count = 0;
    for (const marker of markers.get(keyOf(entry)) ?? [])
      if (marker >= range.offset && marker < range.end) count++;
    return { ...known, lag: sub64(held, count), ...(unfinished.has(range) && { isUpperBound: true }) };
  });
}

/** The sentences that a lag figure needs beside it: on deleted records, and on markers that it may count. */
export function notesOnLag(progress: readonly Progress[]): string[] {
  const passed = progress.filter(({ deleted }) => deleted !== undefined);
  const deleted = passed.reduce((sum, each) => sum + Number(each.deleted), 0);
  const notes = [
    passed.length > 0 &&
      `Up to ${counted(deleted, 'record')} ${deleted === 1 ? 'was' : 'were'} deleted unread: the committed offset ` +
        `lies before the log's start in ${someOf(passed.map(keyOf))}.`,
    noteOnMarkers(progress),
  ];
  return notes.filter(note => note !== false);
}

/** `false` if the search for markers was not cut off. */
export function noteOnMarkers(progress: readonly Progress[]): string | false {
  const names = [...new Set(progress.filter(({ isUpperBound }) => isUpperBound).map(keyOf))];
  return (
    names.length > 0 &&
    `The lag may count transaction markers in ${someOf(names)}, where not all unread records could be looked at.`
  );
}

/** Whether the group has, or may have, records left to read in the partition. */
export function mayLag({ lag, uncommitted }: Progress): boolean {
  return (lag ?? uncommitted ?? 1) > 0;
}
