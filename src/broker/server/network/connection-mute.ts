import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';

/**
 * A client that has used more than its quota allows is answered at once, and told for how long it is throttled. Its
 * connection is then muted for that time: it reads nothing and starts nothing, which costs other connections nothing.
 */
export class ConnectionMute {
  private readonly runtime: Runtime;
  private readonly onEnded: (nowMs: number) => void;
  /** Monotonic, ms. */
  private untilMs = 0;
  private timer: Timer | undefined;

  constructor(runtime: Runtime, onEnded: (nowMs: number) => void) {
    this.runtime = runtime;
    this.onEnded = onEnded;
  }

  get isMuted(): boolean {
    return this.timer !== undefined;
  }

  /** Mutes the connection for at least `forMs` from now. */
  extend(forMs: number): void {
    this.untilMs = Math.max(this.untilMs, this.runtime.clock.monotonicMs() + forMs);
    if (this.timer === undefined) this.endAfter(forMs);
  }

  /** Stops the timer of a closed connection. */
  cancel(): void {
    this.timer?.cancel();
  }

  private endAfter(delayMs: number): void {
    this.timer = this.runtime.timers.after(delayMs, () => {
      const nowMs = this.runtime.clock.monotonicMs();
      if (nowMs < this.untilMs) {
        this.endAfter(this.untilMs - nowMs);
        return;
      }
      this.timer = undefined;
      this.onEnded(nowMs);
    });
  }
}
