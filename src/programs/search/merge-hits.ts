import { countWhile } from '../../common/base/collections/count-while.ts';
import type { ReadRecord } from '../../common/client/consumer/fetched-records.ts';
import type { PartitionSearch } from './partition-search.ts';

/** The place of a time in the order of a search: lower comes first. A partition that was not read yet is lowest. */
export function rankOf(ms: number | undefined, isNewestFirst: boolean): number {
  if (ms === undefined) return -Number.MAX_VALUE;
  return isNewestFirst ? -ms : ms;
}

/**
 * Takes hits from the partitions in the order of their time, as long as no partition that `isAwaited` can still bring
 * an earlier one. A hit is taken only when it is asked for.
 */
export function* mergeHits(
  partitions: readonly PartitionSearch[],
  isNewestFirst: boolean,
  isAwaited: (partition: PartitionSearch) => boolean,
): Generator<ReadRecord, void, undefined> {
  let bound = Number.POSITIVE_INFINITY;
  /** The partitions with hits. The one with the next hit is last. */
  const queue: { readonly partition: PartitionSearch; readonly rank: number }[] = [];
  const add = (partition: PartitionSearch): void => {
    const { nextHit } = partition;
    if (nextHit === undefined) {
      if (isAwaited(partition)) bound = Math.min(bound, rankOf(partition.reachedMs, isNewestFirst));
      return;
    }
    const rank = rankOf(Number(nextHit.timestamp), isNewestFirst);
    const place = countWhile(queue.length, at => queue[at]!.rank >= rank);
    queue.splice(place, 0, { partition, rank });
  };
  for (const partition of partitions) add(partition);
  for (let next = queue.pop(); next !== undefined && next.rank <= bound; next = queue.pop()) {
    yield next.partition.takeHit();
    add(next.partition);
  }
}
