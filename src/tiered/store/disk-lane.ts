import { Slots } from '../../base/slots.ts';
import type { Timers } from '../../runtime/runtime.ts';

/** The time limit of one call, with its wait for a turn. */
const TIMEOUT_MS = 60_000;

/**
 * Runs calls to a file system that may hang, such as NFS. A call that hangs keeps its thread, so a lane has only a few
 * of the threads that the logs need too. Its callers do not hang: they get an error after {@link TIMEOUT_MS}.
 */
export class DiskLane {
  private readonly timers: Timers;
  private readonly slots: Slots;
  private readonly cancellable = new Set<(reason: string) => void>();
  private isClosed = false;

  constructor(timers: Timers, threads: number) {
    this.timers = timers;
    this.slots = new Slots(threads);
  }

  /**
   * `work` may go on after the promise has rejected. Before it writes to the caller's memory or hands over a file, it
   * calls `commit`. That throws if the promise has rejected, and else makes it wait for `work` without a limit.
   */
  run<T>(work: (commit: () => void) => Promise<T>): Promise<T> {
    if (this.isClosed) return Promise.reject(new Error('the store is closed'));
    return new Promise((resolve, reject) => {
      let cancellation: Error | undefined;
      const timer = this.timers.after(TIMEOUT_MS, () =>
        cancel(`the file system has not answered for ${TIMEOUT_MS / 1000} s`),
      );
      const endLimit = (): void => {
        timer.cancel();
        this.cancellable.delete(cancel);
      };
      const cancel = (reason: string): void => {
        endLimit();
        cancellation = new Error(reason);
        reject(cancellation);
      };
      const commit = (): void => {
        if (cancellation !== undefined) throw cancellation;
        endLimit();
      };
      this.cancellable.add(cancel);
      this.slots
        .run(() => (cancellation === undefined ? work(commit) : Promise.reject(cancellation)))
        .finally(endLimit)
        .then(resolve, reject);
    });
  }

  close(): void {
    this.isClosed = true;
    for (const cancel of this.cancellable) cancel('the store is closed');
  }
}
