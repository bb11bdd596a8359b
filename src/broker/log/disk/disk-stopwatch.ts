import type { Clock } from '../../../common/runtime/runtime.ts';

/** The wait for a core is asked for at most this often, in ms: a system call for each write would cost too much. */
const SAMPLE_MS = 5;

/** A moment of a {@link DiskStopwatch}. */
export interface StopwatchStart {
  readonly atMs: number;
  readonly coreWaitMs: number;
}

/** Measures how long a disk takes. The time in which the event loop waited for a core is not the disk's. */
export class DiskStopwatch {
  private readonly clock: Clock;
  private sampledAtMs = Number.NEGATIVE_INFINITY;
  private coreWaitMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  start(): StopwatchStart {
    const { clock } = this;
    const atMs = clock.monotonicMs();
    if (atMs - this.sampledAtMs >= SAMPLE_MS) {
      this.sampledAtMs = atMs;
      this.coreWaitMs = clock.coreWaitMs?.() ?? 0;
    }
    return { atMs, coreWaitMs: this.coreWaitMs };
  }

  /** Whether the disk has had at least `limitMs` since `start`. */
  hasPassed(start: StopwatchStart, limitMs: number): boolean {
    return this.clock.monotonicMs() - start.atMs >= limitMs && this.leftMs(start, limitMs) <= 0;
  }

  /** The time until the disk has had `limitMs` since `start`; 0 or less if it has. */
  leftMs(start: StopwatchStart, limitMs: number): number {
    const { clock } = this;
    const elapsedMs = clock.monotonicMs() - start.atMs;
    return limitMs - elapsedMs + ((clock.coreWaitMs?.() ?? 0) - start.coreWaitMs);
  }
}
