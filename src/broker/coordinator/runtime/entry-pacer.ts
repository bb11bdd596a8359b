import type { Runtime } from '../../../common/runtime/runtime.ts';

/**
 * Spreads work that becomes ready at one moment over turns of the event loop, in the order of its arrival. An example
 * is the encoding of all answers that wait for the same records. It counts entries, because the work follows too late
 * for the node's budget to measure it.
 */
export class EntryPacer {
  private readonly runtime: Runtime;
  private readonly entriesPerTurn: number;
  private readonly waiting: { readonly entries: number; readonly resolve: () => void }[] = [];
  /** The entries admitted since the last pause. They may span several turns, which only makes a pause come early. */
  private entries = 0;

  constructor(runtime: Runtime, entriesPerTurn: number) {
    this.runtime = runtime;
    this.entriesPerTurn = entriesPerTurn;
  }

  /** Resolves when the caller may work on this many entries. */
  async admit(entries: number): Promise<void> {
    if (this.waiting.length === 0 && this.entries < this.entriesPerTurn) {
      this.entries += entries;
      return;
    }
    if (this.waiting.length === 0) this.runtime.turns.answers.wait(this.nextTurn);
    return new Promise(resolve => this.waiting.push({ entries, resolve }));
  }

  private readonly nextTurn = (): void => {
    this.entries = 0;
    while (this.waiting.length > 0 && this.entries < this.entriesPerTurn) {
      const { entries, resolve } = this.waiting.shift()!;
      this.entries += entries;
      resolve();
    }
    if (this.waiting.length > 0) this.runtime.turns.answers.wait(this.nextTurn);
  };
}
