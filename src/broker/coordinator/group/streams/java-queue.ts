/**
 * A queue that gives out the item with the smallest value first. Among equal values it has the order of Java's
 * `PriorityQueue`, a binary heap, so that assignments come out as Apache Kafka's do.
 */
export class JavaQueue<T> {
  private readonly rankOf: (item: T) => number;
  private readonly heap: T[] = [];

  constructor(rankOf: (item: T) => number) {
    this.rankOf = rankOf;
  }

  add(item: T): void {
    const { heap } = this;
    const value = this.rankOf(item);
    let place = heap.length;
    while (place > 0) {
      const parent = (place - 1) >>> 1;
      if (value >= this.rankOf(heap[parent]!)) break;
      heap[place] = heap[parent]!;
      place = parent;
    }
    heap[place] = item;
  }

  poll(): T | undefined {
    const { heap } = this;
    const first = heap[0];
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return first;
    const value = this.rankOf(last);
    const half = heap.length >>> 1;
    let place = 0;
    while (place < half) {
      let child = 2 * place + 1;
      const right = child + 1;
      if (right < heap.length && this.rankOf(heap[child]!) > this.rankOf(heap[right]!)) child = right;
      if (value <= this.rankOf(heap[child]!)) break;
      heap[place] = heap[child]!;
      place = child;
    }
    heap[place] = last;
    return first;
  }
}
