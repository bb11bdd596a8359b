import type { ResponseBudget } from './response-budget.ts';

/**
 * The memory that the reads for one response take beyond their plan. A first batch may exceed the limit of its fetch,
 * and its size is known only when its header has been read.
 */
export class BatchRoom {
  private readonly budget: ResponseBudget;
  private bytes = 0;
  private isReleased = false;

  constructor(budget: ResponseBudget) {
    this.budget = budget;
  }

  /** Counts `bytes` more until {@link release}, or returns false. The read must then end without records. */
  take(bytes: number): boolean {
    const { budget } = this;
    if (this.isReleased || !budget.hasRoomForBatch) return false;
    this.bytes += bytes;
    budget.batchBytes += bytes;
    budget.take(bytes);
    return true;
  }

  release(): void {
    const { budget, bytes } = this;
    this.isReleased = true;
    if (bytes === 0) return;
    this.bytes = 0;
    budget.batchBytes -= bytes;
    budget.release(bytes);
  }
}
