import { silentLogger } from '../../../src/common/base/logger.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { EARLIEST, LATEST, positionsAt } from '../../../src/common/client/cluster/list-offsets.ts';
import { TopicLeaders } from '../../../src/common/client/cluster/topic-leaders.ts';
import { consumePartitions } from '../../../src/common/client/consumer/consume-loop.ts';
import type { ReadRecord } from '../../../src/common/client/consumer/fetched-records.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { Runtime } from '../../../src/common/runtime/runtime.ts';
import type {
  SearchEnd,
  SearchEvent,
  SearchHit,
  SearchStart,
} from '../../../src/programs/search/search-events.ts';

export function clientAt(bootstrap: string, runtime: Runtime = new NodeRuntime()): ClusterClient {
  const addresses = bootstrap
    .split(',')
    .map(each => ({ host: each.split(':')[0]!, port: Number(each.split(':')[1]) }));
  return new ClusterClient(runtime, silentLogger, addresses);
}

export function placeOf({ partition, offset }: ReadRecord): string {
  return `${partition}:${offset}`;
}

/** The places of the records that pass `filter`, sorted. They are read by the consumer, and not by the search. */
export async function fullRead(
  client: ClusterClient,
  topic: string,
  filter: (record: ReadRecord) => boolean,
): Promise<string[]> {
  const leaders = new TopicLeaders(client, [topic]);
  await leaders.refresh();
  const ends = await positionsAt(client, leaders.partitions, LATEST);
  const places: string[] = [];
  await consumePartitions(client, await positionsAt(client, leaders.partitions, EARLIEST), {
    isOver: () => false,
    async take(records) {
      for (const record of records) if (filter(record)) places.push(placeOf(record));
      return records.length;
    },
    afterPoll: next =>
      next.every(({ partition, offset }) => offset >= ends.find(end => end.partition === partition)!.offset),
  });
  return places.sort();
}

export interface Found {
  readonly start: SearchStart;
  readonly hits: SearchHit[];
  /** The places of the hits, in their order. */
  readonly places: string[];
  readonly end: SearchEnd;
}

/** Runs a search to its end. The search waits while `onEvent` runs. */
export async function collect(
  events: AsyncIterable<SearchEvent>,
  onEvent?: (event: SearchEvent, hits: number) => unknown,
): Promise<Found> {
  const hits: SearchHit[] = [];
  let start: SearchStart | undefined;
  for await (const event of events) {
    if (event.type === 'start') start = event;
    if (event.type === 'hit') hits.push(event);
    if (event.type === 'end')
      return { start: start!, hits, places: hits.map(hit => placeOf(hit.record)), end: event };
    await onEvent?.(event, hits.length);
  }
  throw new Error('the search had no end');
}
