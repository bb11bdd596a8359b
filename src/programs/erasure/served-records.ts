import { ToolError } from '../../common/base/tool-error.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { isLetterOf } from '../../common/record/key-search.ts';
import type { Decoders } from '../decoding/decoders.ts';
import { counted } from '../diagnosis/counted.ts';
import { search } from '../search/search.ts';
import type { SearchEnd, SearchProgress } from '../search/search-events.ts';
import type { ServedRecords } from './erasure-report.ts';
import { fixedFormsOf, type ShownKey } from './stored-key.ts';

export interface KeyQuery extends ShownKey {
  readonly topic: string;
  /** If there are any, only the dead letters of these topics count. */
  readonly origins?: readonly string[];
}

/** The records of a key that the leaders serve. */
export interface Served {
  readonly partitions: readonly ServedRecords[];
  /** The stored forms of the key, by their hexadecimal digits. A key with a schema has one for each version. */
  readonly forms: ReadonlyMap<string, { readonly partitions: ReadonlySet<number> }>;
  /** Whether some record has no tombstone behind it. */
  readonly hasLiveValue: boolean;
  /** Why some records were not searched. */
  readonly problems: readonly string[];
}

/** Searches all partitions, with aborted and open transactions. Rejects as {@link search} does. */
export async function findServed(
  client: ClusterClient,
  decoders: Decoders,
  { origins = [], ...query }: KeyQuery,
  onProgress: (progress: SearchProgress) => void,
): Promise<Served> {
  const fixed = fixedFormsOf(query);
  const partitions = new Map<number, ServedRecords>();
  const forms = new Map<string, { partitions: Set<number> }>();
  const live = new Set<string>();
  let problems: string[] = [];
  for await (const event of search(client, decoders, {
    ...query,
    valueFormat: 'hex',
    onlyCommitted: false,
  })) {
    if (event.type === 'progress') onProgress(event);
    if (event.type === 'end') {
      problems = problemsOf({
        ...event,
        // A key of another size is undecodable in a fixed format, and cannot be the wanted one.
        ...(fixed !== undefined && { undecodable: 0 }),
        // A retry topic may always have waiting letters. They get no tombstones, and the search of the files sees them.
        ...(origins.length > 0 && { waitingOffsets: 0 }),
      });
    }
    if (event.type !== 'hit') continue;
    const { partition, offset, timestamp, key, value, headers } = event.record;
    if (origins.length > 0 && !isLetterOf(origins, headers)) continue;
    // The search takes its key as text and as the digits of a binary key, whatever the format. An erasure must not.
    if (fixed?.some(each => each.equals(key!)) === false) continue;
    if (fixed === undefined && event.key.format === 'hex' && !key!.equals(Buffer.from(query.key))) {
      throw new ToolError(
        `${query.topic} has a binary key with the digits ${query.key}. Say which key you mean, with --key-format hex or --key-format text`,
      );
    }
    const digits = key!.toString('hex');
    const form = forms.getOrInsert(digits, { partitions: new Set() });
    const isBare = value === null && headers.length === 0;
    live[isBare ? 'delete' : 'add'](`${partition} ${digits}`);
    if (isBare) continue;
    form.partitions.add(partition);
    const { records = 0, firstOffset = offset, lastTimestamp = -1 } = partitions.get(partition) ?? {};
    const last = { lastOffset: offset, lastTimestamp: Math.max(lastTimestamp, Number(timestamp)) };
    partitions.set(partition, { partition, records: records + 1, firstOffset, ...last });
  }
  const sorted = [...partitions.values()].sort((a, b) => a.partition - b.partition);
  return { partitions: sorted, forms, hasLiveValue: live.size > 0, problems };
}

function problemsOf({ unread, undecodable, firstUndecodable, waitingOffsets }: SearchEnd): string[] {
  return [
    ...unread.map(({ partition, reason }) => `partition ${partition} cannot be read: ${reason}`),
    ...(undecodable > 0
      ? [`${counted(undecodable, 'key')} cannot be decoded: ${firstUndecodable?.reason}`]
      : []),
    ...(waitingOffsets > 0 ? [`delivery.delay.ms still hides ${counted(waitingOffsets, 'record')}`] : []),
  ];
}
