import type { Timers } from '../../../common/runtime/runtime.ts';

/** The most requests in progress to one broker. Later items are collected for the next request. */
const IN_FLIGHT_MAX = 5;

export interface LeaderQueueOptions<Item> {
  /** A request is full with this many partitions, and so is the turn of the event loop for its broker. */
  readonly partitionsMax: number;
  /** Returns the number of partitions of an item. Default: 1. */
  readonly sizeOf?: (item: Item) => number;
  /** Only items of one kind share a request. Default: all are of one kind. */
  readonly kindOf?: (item: Item) => string;
  /** Returns the key of an item's result in the answer. Items with the same key leave in order, in separate requests. */
  readonly keyOf: (item: Item) => unknown;
  /** Sends one request and handles its outcome. Must not reject. */
  readonly send: (leader: number, items: readonly Item[]) => Promise<void>;
}

interface Destination<Item> {
  readonly leader: number;
  /** The queued items by kind. The kinds take turns. */
  readonly queued: Map<string, Set<Item>>;
  inFlight: number;
  isScheduled: boolean;
}

/** Collects items for each leader until the end of the turn of the event loop, so that they share requests. */
export class LeaderQueue<Item extends object> {
  private readonly timers: Timers;
  private readonly options: LeaderQueueOptions<Item>;
  private readonly destinations = new Map<number, Destination<Item>>();

  constructor(timers: Timers, options: LeaderQueueOptions<Item>) {
    this.timers = timers;
    this.options = options;
  }

  add(leader: number, item: Item): void {
    let destination = this.destinations.get(leader);
    if (destination === undefined) {
      destination = { leader, queued: new Map(), inFlight: 0, isScheduled: false };
      this.destinations.set(leader, destination);
    }
    const { queued } = destination;
    const kind = this.options.kindOf?.(item) ?? '';
    queued.set(kind, (queued.get(kind) ?? new Set<Item>()).add(item));
    this.schedule(destination);
  }

  private schedule(destination: Destination<Item>): void {
    const { leader, queued, inFlight, isScheduled } = destination;
    if (isScheduled || inFlight >= IN_FLIGHT_MAX) return;
    if (queued.size > 0) {
      destination.isScheduled = true;
      this.timers.soon(() => this.flush(destination));
    } else if (inFlight === 0) this.destinations.delete(leader);
  }

  private flush(destination: Destination<Item>): void {
    const { partitionsMax, send } = this.options;
    let sent = 0;
    while (sent < partitionsMax && destination.inFlight < IN_FLIGHT_MAX && destination.queued.size > 0) {
      const { items, size } = this.take(destination);
      sent += size;
      destination.inFlight++;
      void send(destination.leader, items).finally(() => {
        destination.inFlight--;
        this.schedule(destination);
      });
    }
    destination.isScheduled = false;
    this.schedule(destination);
  }

  /** Takes the items of the next request out of the queue. */
  private take({ queued }: Destination<Item>): { items: Item[]; size: number } {
    const { partitionsMax, sizeOf, keyOf } = this.options;
    const [kind, items] = queued.entries().next().value!;
    const taken = new Map<unknown, Item>();
    let size = 0;
    for (const item of items) {
      if (size >= partitionsMax) break;
      const key = keyOf(item);
      if (taken.has(key)) continue;
      taken.set(key, item);
      items.delete(item);
      size += sizeOf?.(item) ?? 1;
    }
    queued.delete(kind);
    if (items.size > 0) queued.set(kind, items);
    return { items: [...taken.values()], size };
  }
}
