import { INT64_MAX, type Offset } from '../../common/base/int64.ts';
import { ToolError } from '../../common/base/tool-error.ts';
import type { FormatChoice } from '../decoding/decoded.ts';

/** A header that a record must have. Without `value`, any value will do. */
export interface HeaderCondition {
  readonly key: string;
  readonly value?: string | undefined;
}

/** The records to find. A hit meets all conditions, so a query without conditions lists the topic. */
export interface SearchQuery extends FormatChoice {
  readonly topic: string;
  /** Default: all. */
  readonly partitions?: readonly number[] | undefined;
  /** The hits of a partition come by offset, and the partitions are merged by time. Default: `oldest`. */
  readonly order?: 'oldest' | 'newest' | undefined;
  /** Inclusive, in each partition. */
  readonly fromOffset?: Offset | undefined;
  /** Inclusive, in each partition. */
  readonly toOffset?: Offset | undefined;
  /** Inclusive, ms since the epoch. */
  readonly fromTimeMs?: number | undefined;
  /** Exclusive, ms since the epoch. */
  readonly toTimeMs?: number | undefined;
  /**
   * Ends each partition at its first record at or after `toTimeMs`. It is faster, and misses records that came late.
   */
  readonly assumesTimeOrder?: boolean | undefined;
  /** Text that occurs in the decoded key, the decoded value or a header. */
  readonly text?: string | undefined;
  /** Applies to `text`. */
  readonly ignoresCase?: boolean | undefined;
  /** The whole decoded key. */
  readonly key?: string | undefined;
  /** Reads only the partition to which Java's producer sends `key`. */
  readonly onlyKeyPartition?: boolean | undefined;
  readonly headers?: readonly HeaderCondition[] | undefined;
  /** A CEL expression on `key`, `value`, `headers`, `partition`, `offset` and `timestamp`. */
  readonly where?: string | undefined;
  /** Looks only at the newest record of each key, and leaves out deleted keys. The order is then `newest`. */
  readonly latestPerKey?: boolean | undefined;
  /** Leaves out aborted records, and ends each partition before its first open transaction. Default: true. */
  readonly onlyCommitted?: boolean | undefined;
  /** Waits for new records, and never completes. It starts at the end, unless a cursor, offset or time is given. */
  readonly follows?: boolean | undefined;
  /** Stops after so many hits. Default: no limit. */
  readonly limit?: number | undefined;
  /** Continues an earlier search with the same query. */
  readonly cursor?: string | undefined;
}

const TEXT_CHARACTERS_MAX = 500;

export function isNewestFirst({ order, latestPerKey }: SearchQuery): boolean {
  return order === 'newest' || latestPerKey === true;
}

/** Throws `ToolError` if the parts of a query are out of range, or do not go together. */
export function checkQuery(query: SearchQuery): void {
  const { fromOffset, toOffset, fromTimeMs, toTimeMs, limit = 1, text = '' } = query;
  const isCount = (value: Offset | undefined): boolean =>
    value === undefined ||
    (value >= 0 && value < INT64_MAX && (typeof value === 'bigint' || Number.isSafeInteger(value)));
  const hasEnd = toOffset !== undefined || toTimeMs !== undefined;
  const rules: readonly (readonly [boolean, string])[] = [
    [isCount(fromOffset) && isCount(toOffset), 'An offset must be a whole number from 0 on.'],
    [isCount(fromTimeMs) && isCount(toTimeMs), 'A time must be in 1970 or later.'],
    [toOffset === undefined || (fromOffset ?? 0) <= toOffset, 'The last offset is before the first one.'],
    [toTimeMs === undefined || (fromTimeMs ?? 0) <= toTimeMs, 'The end time is before the start time.'],
    [Number.isInteger(limit) && limit >= 1, 'The number of hits must be a whole number from 1 on.'],
    [text.length <= TEXT_CHARACTERS_MAX, `The text may have ${TEXT_CHARACTERS_MAX} characters at most.`],
    [
      query.onlyKeyPartition !== true || query.key !== undefined,
      "Reading only a key's partition needs the key.",
    ],
    [
      query.follows !== true || !(hasEnd || isNewestFirst(query)),
      'A search that follows a topic reads from old to new, and has no last offset or end time.',
    ],
  ];
  for (const [holds, message] of rules) if (!holds) throw new ToolError(message);
}
