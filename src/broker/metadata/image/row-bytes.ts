import type { PersistentMap } from '../../../common/base/collections/persistent-map.ts';
import { heapBytesOf } from '../../../common/base/heap-bytes.ts';

/** The entries of one row in the image and in the indexes that a node builds from it. */
const ROW_BYTES = 400;

/** The memory of a configuration, quota, ACL, credential or token. Keys and indexes repeat its texts. */
export function rowBytesOf(row: object | undefined): number {
  return row === undefined ? 0 : ROW_BYTES + 2 * heapBytesOf(row);
}

/** The change in the memory of a table whose `delta` has led from `before` to `after`. */
export function tableGrowthOf<Row extends object>(
  delta: { readonly changes: ReadonlyMap<string, unknown> } | undefined,
  before: PersistentMap<string, Row>,
  after: PersistentMap<string, Row>,
): number {
  let bytes = 0;
  for (const key of delta?.changes.keys() ?? [])
    bytes += rowBytesOf(after.get(key)) - rowBytesOf(before.get(key));
  return bytes;
}
