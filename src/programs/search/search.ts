import type { Offset } from '../../common/base/int64.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import type { TopicPartition } from '../../common/client/cluster/topic-partition.ts';
import type { FormatChoice } from '../decoding/decoded.ts';
import type { Decoders } from '../decoding/decoders.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { RecordMatcher } from './record-matcher.ts';
import type { SearchEvent, SearchHit } from './search-events.ts';
import { planSearch } from './search-plan.ts';
import { checkQuery, type SearchQuery } from './search-query.ts';
import { SearchRun } from './search-run.ts';

/**
 * Searches a topic with plain Fetch requests, without a group. It gives one `start`, then hits and progress, then one
 * `end`. It works in short turns of the event loop, and only while its events are asked for. After `signal`, it ends
 * as `stopped`; a caller that needs no end may just leave its loop.
 *
 * The first event rejects with `ToolError` for a wrong query, and with `KafkaError` if the topic cannot be read.
 * A later event rejects only if the right to read is taken away.
 */
export async function* search(
  client: ClusterClient,
  decoders: Decoders,
  query: SearchQuery,
  signal?: AbortSignal,
): AsyncGenerator<SearchEvent, void, undefined> {
  checkQuery(query);
  const decoder = decoders.forTopic(query.topic, query);
  const matcher = await RecordMatcher.of(query, decoder);
  const plan = await planSearch(client, query, decoder);
  yield plan.start;
  yield* new SearchRun(
    client,
    { query: plan.query, matcher, turns: client.runtime.turns.answers, signal },
    decoder,
    plan,
  ).events();
}

/**
 * Reads one record. Resolves to `undefined` if the offset has none: it is deleted, compacted, a marker, not committed
 * or not written yet. Rejects as {@link search} does, and with `KafkaError` if the partition cannot be read now.
 */
export async function readRecord(
  client: ClusterClient,
  decoders: Decoders,
  {
    topic,
    partition,
    offset,
    keyFormat,
    valueFormat,
    onlyCommitted,
  }: TopicPartition & FormatChoice & Pick<SearchQuery, 'onlyCommitted'> & { readonly offset: Offset },
): Promise<SearchHit | undefined> {
  const query = {
    topic,
    partitions: [partition],
    fromOffset: offset,
    toOffset: offset,
    keyFormat,
    valueFormat,
    onlyCommitted,
  };
  for await (const event of search(client, decoders, query)) {
    if (event.type === 'hit') return event;
    const [unread] = event.type === 'end' ? event.unread : [];
    if (unread !== undefined) throw new KafkaError(Errors.REPLICA_NOT_AVAILABLE, unread.reason);
  }
  return undefined;
}
