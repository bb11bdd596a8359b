import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';

/** A time limit for answers that does not count the time in which names are looked up. */
export class AnswerLimit {
  private readonly runtime: Runtime;
  private readonly onOver: () => void;
  private leftMs: number;
  private sinceMs = 0;
  private lookUps = 0;
  private timer: Timer | undefined;
  private isEnded = false;

  constructor(runtime: Runtime, limitMs: number, onOver: () => void) {
    this.runtime = runtime;
    this.leftMs = limitMs;
    this.onOver = onOver;
    this.run();
  }

  /** Stops the clock until `host` is looked up. A connection that opens meanwhile shares the look-up. */
  exclude(host: string): void {
    const lookUp = this.runtime.network.lookUp?.(host);
    if (lookUp === undefined) return;
    if (this.lookUps++ === 0) {
      this.timer?.cancel();
      this.leftMs -= this.runtime.clock.monotonicMs() - this.sinceMs;
    }
    const onEnd = (): void => {
      if (--this.lookUps === 0 && !this.isEnded) this.run();
    };
    lookUp.then(onEnd, onEnd);
  }

  cancel(): void {
    this.isEnded = true;
    this.timer?.cancel();
  }

  private run(): void {
    this.sinceMs = this.runtime.clock.monotonicMs();
    this.timer = this.runtime.timers.after(Math.max(0, this.leftMs), this.onOver);
  }
}
