import type { LoopShare } from '../../../common/runtime/turn-budget.ts';
import type { StoredObject } from './object-store.ts';

/** A list of this length is sorted in one step. */
const RUN_OBJECTS = 2048;

/** Sorts the result of a list, in as many turns as that takes. A backup has 130,000 objects for each TiB. */
export async function sortedByKey(objects: StoredObject[], share: LoopShare): Promise<StoredObject[]> {
  if (objects.length <= RUN_OBJECTS)
    return objects.sort((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)));
  const left = await sortedByKey(objects.slice(0, objects.length >> 1), share);
  const right = await sortedByKey(objects.slice(left.length), share);
  const sorted: StoredObject[] = [];
  for (let inLeft = 0, inRight = 0; sorted.length < objects.length;) {
    const isLeftNext =
      inRight === right.length || (inLeft < left.length && left[inLeft]!.key < right[inRight]!.key);
    sorted.push(isLeftNext ? left[inLeft++]! : right[inRight++]!);
    if (share.isOver) await share.next();
  }
  return sorted;
}
