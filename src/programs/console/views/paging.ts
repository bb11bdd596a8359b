import type { Int64 } from '../../../common/base/int64.ts';
import type { Long, Page, Paging } from '../api.ts';

const ROWS = 50;

type SortKey = string | number | bigint;

/**
 * Filters and sorts `items`, and returns the requested part. The first of `sorts` is the default, and orders the items
 * that are equal in the requested one.
 */
export function pageOf<Item, Sort extends string>(
  items: readonly Item[],
  { filter = '', sort, descending = false, skip = 0, limit = ROWS }: Paging<NoInfer<Sort>>,
  nameOf: (item: Item) => string,
  sorts: Readonly<Record<Sort, (item: Item) => SortKey>>,
): Page<Item> {
  const wanted = filter.toLowerCase();
  const byDefault = Object.values<(item: Item) => SortKey>(sorts)[0]!;
  const byRequest = sort === undefined ? byDefault : sorts[sort];
  const keyed = items
    .filter(item => wanted === '' || nameOf(item).toLowerCase().includes(wanted))
    .map(item => ({ item, first: byRequest(item), second: byDefault(item) }))
    .sort((a, b) => compare(a.first, b.first) * (descending ? -1 : 1) || compare(a.second, b.second));
  return { rows: keyed.slice(skip, skip + limit).map(({ item }) => item), total: keyed.length };
}

export function withNotes<Row>(page: Page<Row>, notes: readonly string[]): Page<Row> {
  return notes.length === 0 ? page : { ...page, notes: [...notes] };
}

function compare(a: SortKey, b: SortKey): number {
  if (a < b) return -1;
  return a > b ? 1 : 0;
}

export function longOf(value: Int64 | undefined): Long | null {
  return value === undefined ? null : String(value);
}

export function numberOf(value: Int64 | undefined): number | null {
  return value === undefined ? null : Number(value);
}
