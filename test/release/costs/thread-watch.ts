import { closeSync, openSync, readdirSync, readSync } from 'node:fs';
import { processTree } from '../../support/processes/server-process.ts';

const STATUS_BYTES_MAX = 16_384;

/** Asks Linux whether all threads of some processes sleep. A thread that waits for a core or a disk does not sleep. */
export class ThreadWatch {
  /** The open status files, by the folder of their thread. Opening one costs more than reading it. */
  private readonly files = new Map<string, number>();
  private readonly buffer = Buffer.alloc(STATUS_BYTES_MAX);
  /** The thread that was awake at the last look. It usually still is. */
  private awake: string | undefined;

  /**
   * Returns how often each thread of the processes and their children has gone to sleep, or `undefined` if one of them is
   * awake or has just ended. Two equal results prove that all threads slept between the two looks.
   */
  sleepsOf(processes: Iterable<number>): string | undefined {
    try {
      if (this.awake !== undefined && this.sleepsOfThread(this.awake) === undefined) return undefined;
      let all = '';
      for (const pid of [...processes].flatMap(processTree)) {
        for (const id of readdirSync(`/proc/${pid}/task`)) {
          this.awake = `/proc/${pid}/task/${id}`;
          const sleeps = this.sleepsOfThread(this.awake);
          if (sleeps === undefined) return undefined;
          all += sleeps;
        }
      }
      this.awake = undefined;
      return all;
    } catch (error) {
      if (!['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code!)) throw error;
      this.close();
      return undefined;
    }
  }

  close(): void {
    for (const file of this.files.values()) closeSync(file);
    this.files.clear();
    this.awake = undefined;
  }

  private sleepsOfThread(folder: string): string | undefined {
    const { buffer, files } = this;
    if (!files.has(folder)) files.set(folder, openSync(`${folder}/status`, 'r'));
    const status = buffer.toString('latin1', 0, readSync(files.get(folder)!, buffer, 0, buffer.length, 0));
    return status.includes('\nState:\tS') ? /\nvoluntary_ctxt_switches:(\s\d+)/.exec(status)![1] : undefined;
  }
}
