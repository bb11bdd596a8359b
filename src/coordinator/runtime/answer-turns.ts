import type { Runtime } from '../../runtime/runtime.ts';

/** The array entries of the answers that leave in one turn. Encoding them takes a few ms. */
const ENTRIES_PER_TURN = 20_000;

/**
 * Spreads large answers over turns of the event loop. All answers that wait for the same records are ready at one
 * moment, and each is encoded as soon as its promise resolves.
 */
export class AnswerTurns {
  private readonly runtime: Runtime;
  private readonly waiting: { readonly entries: number; readonly resolve: () => void }[] = [];
  /** The entries since the last pause. They may span turns: that only makes a pause come early. */
  private entries = 0;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  /** Resolves when an answer with this number of array entries may be encoded. */
  async admit(entries: number): Promise<void> {
    if (this.waiting.length === 0 && this.entries < ENTRIES_PER_TURN) {
      this.entries += entries;
      return;
    }
    if (this.waiting.length === 0) this.runtime.timers.soon(this.nextTurn);
    return new Promise(resolve => this.waiting.push({ entries, resolve }));
  }

  private readonly nextTurn = (): void => {
    this.entries = 0;
    while (this.waiting.length > 0 && this.entries < ENTRIES_PER_TURN) {
      const { entries, resolve } = this.waiting.shift()!;
      this.entries += entries;
      resolve();
    }
    if (this.waiting.length > 0) this.runtime.timers.soon(this.nextTurn);
  };
}
