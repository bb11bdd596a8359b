import { Slots } from '../../../common/base/slots.ts';
import type { Timer, Timers } from '../../../common/runtime/runtime.ts';

/** The longest time without progress of a call that has its turn. */
const STALL_MS = 60_000;
const STALLED = `the file system has not answered for ${STALL_MS / 1000} s`;

/**
 * Runs calls to a file system that may hang, such as NFS. A call that hangs keeps its thread, so a lane has only a few
 * of the threads that the logs need too. Its callers do not hang: a call fails after {@link STALL_MS} without progress,
 * and while such calls have all threads, the other calls fail at once.
 */
export class DiskLane {
  private readonly timers: Timers;
  private readonly slots: Slots;
  private readonly cancellable = new Set<(reason: string) => void>();
  /** The threads that no stalled call holds. */
  private usableThreads: number;
  private isClosed = false;

  constructor(timers: Timers, threads: number) {
    this.timers = timers;
    this.slots = new Slots(threads);
    this.usableThreads = threads;
  }

  /**
   * `work` may go on after the promise has rejected. It calls `proceed` between its steps, and just before it writes to
   * the caller's memory or hands over a file. That throws if the promise has rejected, and else starts the limit anew.
   */
  run<T>(work: (proceed: () => void) => Promise<T>): Promise<T> {
    if (this.isClosed) return Promise.reject(new Error('the store is closed'));
    if (this.usableThreads === 0) return Promise.reject(new Error(STALLED));
    return new Promise((resolve, reject) => {
      let cancellation: Error | undefined;
      let timer: Timer | undefined;
      let isStalled = false;
      const cancel = (reason: string): void => {
        timer?.cancel();
        this.cancellable.delete(cancel);
        cancellation = new Error(reason);
        reject(cancellation);
      };
      const proceed = (): void => {
        if (cancellation !== undefined) throw cancellation;
        timer?.cancel();
        timer = this.timers.after(STALL_MS, () => {
          isStalled = true;
          cancel(STALLED);
          if (--this.usableThreads === 0) this.cancelAll(STALLED);
        });
      };
      this.cancellable.add(cancel);
      void this.slots.run(async () => {
        try {
          proceed();
          resolve(await work(proceed));
        } catch (error) {
          reject(error);
        }
        timer?.cancel();
        this.cancellable.delete(cancel);
        if (isStalled) this.usableThreads++;
      });
    });
  }

  close(): void {
    this.isClosed = true;
    this.cancelAll('the store is closed');
  }

  private cancelAll(reason: string): void {
    for (const cancel of this.cancellable) cancel(reason);
  }
}
