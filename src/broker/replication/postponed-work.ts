import type { LoopShare } from '../../common/runtime/turn-budget.ts';
import { type TopicPartition, topicPartitionKey } from '../log/format/topic-partition.ts';

/** Work on partitions that is done over the next turns of the event loop, or as soon as its partition is needed. */
export class PostponedWork {
  private readonly share: LoopShare;
  private readonly waiting = new Map<string, () => void>();
  /** Resolves when no work waits. */
  done: Promise<void> | undefined;

  constructor(share: LoopShare) {
    this.share = share;
  }

  /** Replaces any work that waits for the same partition. */
  add(topicPartition: TopicPartition, work: () => void): void {
    this.waiting.set(topicPartitionKey(topicPartition), work);
    this.done ??= this.runAll();
  }

  /** Does the work of one partition now. Returns whether there was any. */
  finish(topicPartition: TopicPartition): boolean {
    return this.waiting.size > 0 && this.run(topicPartitionKey(topicPartition));
  }

  cancelAll(): void {
    this.waiting.clear();
  }

  private async runAll(): Promise<void> {
    while (this.waiting.size > 0) {
      await this.share.next();
      await this.share.each(this.waiting.keys(), key => this.run(key));
    }
    this.done = undefined;
  }

  private run(key: string): boolean {
    const work = this.waiting.get(key);
    this.waiting.delete(key);
    work?.();
    return work !== undefined;
  }
}
