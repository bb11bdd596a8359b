import { Backoff } from '../../../common/base/backoff.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import { StoreError } from '../store/object-store.ts';

export interface WorkQueueOptions<Item> {
  readonly config: () => KafkaConfig;
  /** Returns how many items may be worked on at a time. */
  readonly parallelism: () => number;
  /** Does one step. Resolves with whether there was anything to do; the item then gets another turn. */
  readonly work: (item: Item) => Promise<boolean>;
}

/** The pause after `failures` failures in a row. */
export function backoffMs(runtime: Runtime, config: KafkaConfig, failures: number): number {
  const plainMs = new Backoff(
    config.long('remote.log.manager.task.retry.backoff.ms'),
    Math.min(config.long('remote.log.manager.task.retry.backoff.max.ms'), 2 ** 30),
  ).delayMs(failures - 1);
  const share = runtime.random.below(2_001) / 1_000 - 1;
  return plainMs * (1 + share * config.double('remote.log.manager.task.retry.jitter'));
}

/**
 * Works on items in turns, a limited number at a time, and on one item never twice at a time. An item that fails waits
 * longer after each failure. While the store fails, the whole queue pauses too and tries one item at a time: each
 * attempt to copy leaves a record in the catalog for ever, so an outage must not cause one for every partition.
 */
export class WorkQueue<Item> {
  private readonly runtime: Runtime;
  private readonly options: WorkQueueOptions<Item>;
  private readonly waiting = new Set<Item>();
  /** The value is true if the item was added again during its step. */
  private readonly running = new Map<Item, boolean>();
  /** The timer is set while the item waits for its next attempt. */
  private readonly failing = new Map<Item, { failures: number; timer: Timer | undefined }>();
  private storeFailures = 0;
  private pause: Timer | undefined;
  private isClosed = false;

  constructor(runtime: Runtime, options: WorkQueueOptions<Item>) {
    this.runtime = runtime;
    this.options = options;
  }

  add(item: Item): void {
    if (this.isClosed || this.failing.get(item)?.timer !== undefined) return;
    if (this.running.has(item)) this.running.set(item, true);
    else this.waiting.add(item);
    this.startMore();
  }

  close(): void {
    this.isClosed = true;
    this.waiting.clear();
    this.pause?.cancel();
    for (const { timer } of this.failing.values()) timer?.cancel();
  }

  private startMore(): void {
    if (this.pause !== undefined) return;
    const limit = this.storeFailures > 0 ? 1 : this.options.parallelism();
    for (const item of this.waiting) {
      if (this.running.size >= limit) return;
      this.waiting.delete(item);
      this.running.set(item, false);
      // Not now: the caller may be inside an append.
      this.runtime.timers.soon(() => void this.run(item));
    }
  }

  private async run(item: Item): Promise<void> {
    let hasWorked = false;
    try {
      if (!this.isClosed) hasWorked = await this.options.work(item);
      this.failing.delete(item);
      if (hasWorked) this.storeFailures = 0;
    } catch (error) {
      if (!this.isClosed) this.fail(item, error);
    }
    const isAgain = hasWorked || this.running.get(item) === true;
    this.running.delete(item);
    if (isAgain) this.add(item);
    this.startMore();
  }

  private fail(item: Item, error: unknown): void {
    const { runtime, options } = this;
    const failures = (this.failing.get(item)?.failures ?? 0) + 1;
    const timer = runtime.timers.after(backoffMs(runtime, options.config(), failures), () => {
      this.failing.set(item, { failures, timer: undefined });
      this.add(item);
    });
    this.failing.set(item, { failures, timer });
    if (!(error instanceof StoreError) || this.pause !== undefined) return;
    this.pause = runtime.timers.after(backoffMs(runtime, options.config(), ++this.storeFailures), () => {
      this.pause = undefined;
      this.startMore();
    });
  }
}
