/**
 * A binary search: the number of leading slots of `length` for which `holds` is true. It must be false for the rest.
 */
export function countWhile(length: number, holds: (slot: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
