import { Scheduler } from '../../../common/runtime/scheduler.ts';
import type { BackupContext } from '../backup-context.ts';
import { logIfBroken } from '../log-if-broken.ts';
import { CorruptPointError } from '../points/backup-history.ts';

/** A broker sweeps this soon after its start, so that frequent restarts do not stop the sweeps. */
const FIRST_SWEEP_MS = 5_000;
/** Corruption lasts, so the pause after it grows, up to so many intervals. */
const CORRUPTION_INTERVALS_MAX = 10;

/** Repeats a sweep of the store, and keeps its problem. */
export class SweepTimer {
  /** Why the last sweep has failed, as a sentence for the operator. */
  problem: string | undefined;
  private readonly context: Pick<BackupContext, 'runtime' | 'logger' | 'config'>;
  private readonly sweep: () => Promise<number | undefined>;
  private readonly intervalMs: number;
  private readonly scheduler: Scheduler;
  private corruptSweeps = 0;

  /** `sweep` resolves with the time until the next one; with `undefined` that is `backup.interval.ms`. */
  constructor(context: SweepTimer['context'], sweep: () => Promise<number | undefined>) {
    this.context = context;
    this.scheduler = new Scheduler(context.runtime.timers);
    this.sweep = sweep;
    this.intervalMs = context.config.int('backup.interval.ms');
  }

  start(): void {
    this.scheduler.repeat(Math.min(FIRST_SWEEP_MS, this.intervalMs), () => this.run());
  }

  close(): void {
    this.scheduler.shutdown();
  }

  private async run(): Promise<number> {
    let delayMs: number | undefined;
    try {
      delayMs = await this.sweep();
      this.problem = undefined;
      this.corruptSweeps = 0;
    } catch (error) {
      logIfBroken(this.context.logger, error);
      const problem = `the backup cannot free space: ${(error as Error).message}`;
      this.corruptSweeps = error instanceof CorruptPointError ? this.corruptSweeps + 1 : 0;
      // A point that another sweep is removing looks corrupt too, but it is gone at the next look.
      if (this.corruptSweeps === 0 || this.corruptSweeps > 2) {
        if (this.problem === undefined && !this.scheduler.isStopped) this.context.logger.warn(problem);
        this.problem = problem;
      }
      delayMs = this.intervalMs * Math.min(Math.max(1, this.corruptSweeps - 2), CORRUPTION_INTERVALS_MAX);
    }
    return delayMs ?? this.intervalMs;
  }
}
