import type { Timer } from '../runtime/runtime.ts';
import type { BackupContext } from './backup-context.ts';
import { DamagedPointError } from './backup-history.ts';

/** A broker sweeps this soon after its start, so that frequent restarts do not stop the sweeps. */
const FIRST_SWEEP_MS = 5_000;
/** Damage lasts, so the pause after it grows, up to so many intervals. */
const DAMAGE_INTERVALS_MAX = 10;

/** Repeats a sweep of the store, and keeps its problem. */
export class SweepTimer {
  /** Why the last sweep has failed, as a sentence for the operator. */
  problem: string | undefined;
  private readonly context: Pick<BackupContext, 'runtime' | 'logger' | 'config'>;
  private readonly sweep: () => Promise<number | undefined>;
  private readonly intervalMs: number;
  private timer: Timer | undefined;
  private isClosed = false;
  private damagedSweeps = 0;

  /** `sweep` resolves with the time until the next one; with `undefined` that is `backup.interval.ms`. */
  constructor(context: SweepTimer['context'], sweep: () => Promise<number | undefined>) {
    this.context = context;
    this.sweep = sweep;
    this.intervalMs = context.config.int('backup.interval.ms');
  }

  start(): void {
    this.runAfter(Math.min(FIRST_SWEEP_MS, this.intervalMs));
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  private runAfter(delayMs: number): void {
    if (!this.isClosed) this.timer = this.context.runtime.timers.after(delayMs, () => void this.run());
  }

  private async run(): Promise<void> {
    let delayMs: number | undefined;
    try {
      delayMs = await this.sweep();
      this.problem = undefined;
      this.damagedSweeps = 0;
    } catch (error) {
      const problem = `the backup cannot free space: ${(error as Error).message}`;
      this.damagedSweeps = error instanceof DamagedPointError ? this.damagedSweeps + 1 : 0;
      // A point that another sweep is removing looks damaged too, but it is gone at the next look.
      if (this.damagedSweeps === 0 || this.damagedSweeps > 2) {
        if (this.problem === undefined && !this.isClosed) this.context.logger.warn(problem);
        this.problem = problem;
      }
      delayMs = this.intervalMs * Math.min(Math.max(1, this.damagedSweeps - 2), DAMAGE_INTERVALS_MAX);
    }
    this.runAfter(delayMs ?? this.intervalMs);
  }
}
