import { type Int64, max64, type Offset, sub64 } from '../../common/base/int64.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { EARLIEST, listOffsets } from '../../common/client/cluster/list-offsets.ts';
import { partitionKey, type TopicPartition } from '../../common/client/cluster/topic-partition.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import { findMarkers } from './markers.ts';
import { ifGiven } from './refusals.ts';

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
}

/**
 * Gives each entry its `lag` without transaction markers, or else `uncommitted`. The console, `odradek why lag` and
 * `odradek group describe` all take their figures from here.
 */
export async function withRecordLags<Entry extends Progress>(
  client: ClusterClient,
  all: readonly Entry[],
): Promise<(Entry & Progress)[]> {
  const ranges = all.flatMap(({ topic, partition, offset, end, lag }) =>
    offset === undefined || end === undefined || lag === 0 ? [] : [{ topic, partition, offset, end }],
  );
  const unbegun = all
    .filter(({ offset, end }) => offset === undefined && end !== undefined)
    .map(
      ({ topic, partition }) =>
        [partitionKey(topic, partition), { topic, partition, timestamp: EARLIEST }] as const,
    );
  const [markers, starts] = await Promise.all([
    findMarkers(client, ranges),
    ifGiven(listOffsets(client, [...new Map(unbegun).values()], { waitMs: 0 })),
  ]);
  return all.map(entry => {
    const { offset, end, lag } = entry;
    const key = partitionKey(entry.topic, entry.partition);
    if (end === undefined) return entry;
    if (offset === undefined) {
      const start = starts?.get(key);
      const from = start === undefined || start instanceof KafkaError ? 0 : start.offset;
      return { ...entry, uncommitted: max64<Int64>(0, sub64(end, from)) };
    }
    // A share group that has finished some of these offsets may have passed their markers too.
    const offsets = sub64(end, offset);
    if (lag !== undefined && lag !== offsets) return entry;
    let count = 0;
    for (const marker of markers.get(key) ?? []) if (marker >= offset && marker < end) count++;
    return { ...entry, lag: sub64(offsets, count) };
  });
}

/** Whether the group has, or may have, records left to read in the partition. */
export function mayLag({ lag, uncommitted }: Progress): boolean {
  return (lag ?? uncommitted ?? 1) > 0;
}
