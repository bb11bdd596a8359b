import type { BackupContext } from '../backup-context.ts';
import { BackupSweeper } from './backup-sweeper.ts';
import { SweepTimer } from './sweep-timer.ts';

/** Removes unused objects of one backup. It goes on while rounds fail, and no round waits for it. */
export class SweepLoop extends SweepTimer {
  constructor(context: BackupContext) {
    const sweeper = new BackupSweeper(context);
    super(context, async () => (context.mayWrite() ? await sweeper.run() : undefined));
  }
}
