import { add64, compare64, max64, type Offset, sub64 } from '../../../common/base/int64.ts';

/** Consecutive records with the same delivery state and delivery count. */
export interface StateBatch {
  readonly firstOffset: Offset;
  /** Inclusive. */
  readonly lastOffset: Offset;
  /** 0 available, 1 acquired, 2 acknowledged, 3 archiving, 4 archived. */
  readonly deliveryState: number;
  readonly deliveryCount: number;
}

/** `startOffset` of a state whose partition has not been read by its group yet. */
export const NO_START_OFFSET = -1;

const [ACKNOWLEDGED, ARCHIVED] = [2, 4];

/** The stored start offset lags behind: a leader writes its new one only with its next state. */
export function firstUnfinished(batches: readonly StateBatch[], startOffset: Offset): Offset {
  let offset = startOffset;
  for (const { firstOffset, lastOffset, deliveryState } of combineStateBatches(batches, startOffset)) {
    if (firstOffset > offset || (deliveryState !== ACKNOWLEDGED && deliveryState !== ARCHIVED)) break;
    offset = add64(lastOffset, 1);
  }
  return offset;
}

/**
 * Merges batches into an ascending list without overlaps, and joins equal neighbours. Where batches overlap, the
 * highest delivery count wins, and then the highest delivery state. Records below `startOffset` are left out, unless it
 * is -1.
 *
 *     1: |---available, count 1---|                |-available-|-acknowledged-|-available-|
 *     2:         |-acknowledged, count 1-|    =>
 */
export function combineStateBatches(batches: readonly StateBatch[], startOffset: Offset): StateBatch[] {
  const sorted = cutBelow(batches, startOffset).sort((a, b) => compare64(a.firstOffset, b.firstOffset));
  const combined: StateBatch[] = [];
  const open = new OpenBatches();
  let next = 0;
  let position: Offset = startOffset;
  while (next < sorted.length || !open.isEmpty) {
    if (open.isEmpty) position = sorted[next]!.firstOffset;
    while (next < sorted.length && sorted[next]!.firstOffset <= position) open.add(sorted[next++]!);
    const top = open.topAt(position);
    if (top === undefined) continue;
    // The next batch may have a higher priority, so end this part where it starts.
    const nextOffset = sorted[next]?.firstOffset;
    const isCut = nextOffset !== undefined && nextOffset <= top.lastOffset;
    const lastOffset = isCut ? sub64(nextOffset, 1) : top.lastOffset;
    append(combined, { ...top, firstOffset: position, lastOffset });
    position = add64(lastOffset, 1);
  }
  return combined;
}

function cutBelow(batches: readonly StateBatch[], startOffset: Offset): StateBatch[] {
  if (startOffset === NO_START_OFFSET) return [...batches];
  return batches
    .filter(({ lastOffset }) => lastOffset >= startOffset)
    .map(batch => ({ ...batch, firstOffset: max64(batch.firstOffset, startOffset) }));
}

function append(combined: StateBatch[], batch: StateBatch): void {
  const last = combined.at(-1);
  const continues =
    last !== undefined && priority(last, batch) === 0 && add64(last.lastOffset, 1) === batch.firstOffset;
  if (continues) combined[combined.length - 1] = { ...last, lastOffset: batch.lastOffset };
  else combined.push(batch);
}

/** Positive if `a` wins over `b` where they overlap. */
function priority(a: StateBatch, b: StateBatch): number {
  return a.deliveryCount - b.deliveryCount || a.deliveryState - b.deliveryState;
}

/** The batches that have begun, as a heap: the one with the highest priority first. */
class OpenBatches {
  private readonly heap: StateBatch[] = [];

  get isEmpty(): boolean {
    return this.heap.length === 0;
  }

  add(batch: StateBatch): void {
    const { heap } = this;
    let at = heap.length;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (priority(batch, heap[parent]!) <= 0) break;
      heap[at] = heap[parent]!;
      at = parent;
    }
    heap[at] = batch;
  }

  /** The batch that wins at `offset`. Batches that end before it are dropped, so `offset` must never decrease. */
  topAt(offset: Offset): StateBatch | undefined {
    while (this.heap.length > 0 && this.heap[0]!.lastOffset < offset) this.removeTop();
    return this.heap[0];
  }

  private removeTop(): void {
    const { heap } = this;
    const last = heap.pop()!;
    if (heap.length === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child + 1 < heap.length && priority(heap[child + 1]!, heap[child]!) > 0) child++;
      if (child >= heap.length || priority(last, heap[child]!) >= 0) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
  }
}
