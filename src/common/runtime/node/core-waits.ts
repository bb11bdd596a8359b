import { openSync, readSync } from 'node:fs';

/** Linux's account of the calling thread: ns on a core, ns of waiting for one, and the number of turns. */
const SCHEDULER_STATISTICS = '/proc/thread-self/schedstat';
const NS_PER_MS = 1e6;

/** The waits of this thread for a core. All clocks share one descriptor, which stays open. */
class CoreWaits {
  private readonly text = Buffer.alloc(64);
  /** `undefined` before the first use; `null` if the system has no such file. */
  private file: number | null | undefined;

  /** See `Clock.coreWaitMs`. */
  totalMs(): number {
    if (this.file === null) return 0;
    const { text } = this;
    try {
      this.file ??= openSync(SCHEDULER_STATISTICS, 'r');
      const length = readSync(this.file, text, 0, text.length, 0);
      return Number(text.toString('latin1', 0, length).split(' ')[1]) / NS_PER_MS || 0;
    } catch {
      this.file = null;
      return 0;
    }
  }
}

export const coreWaits = new CoreWaits();
