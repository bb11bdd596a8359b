import type { Timer } from '../runtime/runtime.ts';
import type { BackupContext } from './backup-context.ts';
import { BackupSweeper } from './backup-sweeper.ts';
import { FIRST_SWEEP_MS } from './point-keeping.ts';

/** Removes unused objects of one backup. It goes on while rounds fail, and no round waits for it. */
export class SweepLoop {
  private readonly context: BackupContext;
  private readonly sweeper: BackupSweeper;
  private readonly intervalMs: number;
  private timer: Timer | undefined;
  private isClosed = false;
  /** Why the last sweep has failed, as a sentence for the operator. */
  problem: string | undefined;

  constructor(context: BackupContext) {
    this.context = context;
    this.sweeper = new BackupSweeper(context);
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
    let delayMs = this.intervalMs;
    try {
      if (this.context.mayWrite()) delayMs = await this.sweeper.run();
      this.problem = undefined;
    } catch (error) {
      this.problem = `the backup cannot free space: ${(error as Error).message}`;
    }
    this.runAfter(delayMs);
  }
}
