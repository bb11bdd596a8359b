import type { Timer } from '../runtime/runtime.ts';
import type { BackupContext } from './backup-context.ts';
import { BackupSweeper } from './backup-sweeper.ts';

const SWEEPS_PER_HISTORY = 12;

/** Removes unused objects of one backup. It goes on while rounds fail, and no round waits for it. */
export class SweepLoop {
  private readonly context: BackupContext;
  private readonly sweeper: BackupSweeper;
  private readonly intervalMs: number;
  private readonly periodMs: number;
  private timer: Timer | undefined;
  private isClosed = false;
  /** Why the last sweep has failed, as a sentence for the operator. */
  problem: string | undefined;

  constructor(context: BackupContext) {
    const historyMs = context.config.long('backup.history.ms');
    this.context = context;
    this.sweeper = new BackupSweeper(historyMs);
    this.intervalMs = context.config.int('backup.interval.ms');
    this.periodMs = Math.max(this.intervalMs, historyMs / SWEEPS_PER_HISTORY);
  }

  start(): void {
    this.runAfter(this.intervalMs);
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  private runAfter(delayMs: number): void {
    if (!this.isClosed) this.timer = this.context.runtime.timers.after(delayMs, () => void this.run());
  }

  private async run(): Promise<void> {
    try {
      if (this.context.mayWrite()) await this.sweep();
      this.problem = undefined;
    } catch (error) {
      this.problem = `the backup cannot free space: ${(error as Error).message}`;
    }
    this.runAfter(this.problem === undefined ? this.periodMs : this.intervalMs);
  }

  private async sweep(): Promise<void> {
    const { folder, pause, metadata, runtime, mayWrite } = this.context;
    const survey = await folder.survey(pause);
    const keys = this.sweeper.due(survey, metadata(), runtime.clock.monotonicMs());
    if (keys.length > 0 && mayWrite()) await folder.store.remove(keys);
  }
}
