import type { Runtime } from '../../../common/runtime/runtime.ts';

/**
 * Spreads many small pieces of work that become ready at one moment over turns of the event loop, in the order of their
 * arrival. Together they take one place among the loops that wait for the budget.
 */
export class EntryPacer {
  private readonly runtime: Runtime;
  private readonly waiting = new Set<() => void>();
  private isAdmitting = false;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  /** Resolves when the caller may continue. */
  admit(): Promise<void> {
    return new Promise(resolve => {
      this.waiting.add(resolve);
      if (!this.isAdmitting) void this.admitAll();
    });
  }

  private async admitAll(): Promise<void> {
    this.isAdmitting = true;
    const { answers } = this.runtime.turns;
    const isOver = answers.begin();
    for (const resolve of this.waiting) {
      this.waiting.delete(resolve);
      resolve();
      // Each wait lets the admitted callers run, so that their time counts.
      await undefined;
      if (isOver()) await answers.next();
    }
    this.isAdmitting = false;
  }
}
