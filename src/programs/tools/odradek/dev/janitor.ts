import { type ChildProcess, spawn } from 'node:child_process';
import { endOf } from '../../../nodes/node-supervisor.ts';

/** The last line of the input names the process to kill. The input ends when this process does. */
const SCRIPT = `while read -r line; do pid=$line; done
if [ -n "$pid" ]; then kill -s KILL -- "$pid"; fi
rm -rf -- "$1"`;

/**
 * A shell that outlives this process, and cleans up after a `kill -9` of it. On a system without `sh` it does nothing.
 */
export class Janitor {
  private readonly shell: ChildProcess;
  private readonly ended: Promise<unknown>;

  /** `directory` is a temporary directory of this process, which the janitor removes. */
  constructor(directory: string) {
    // A process group of its own keeps the shell alive when the group of this process is killed.
    this.shell = spawn('/bin/sh', ['-c', SCRIPT, 'odradek-janitor', directory], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    });
    this.ended = endOf(this.shell);
    this.shell.stdin?.on('error', () => {});
  }

  /** Names the process to kill at the end, or with a negative id the process group. `undefined` names none. */
  killLater(pid: number | undefined): void {
    this.shell.stdin?.write(`${pid ?? ''}\n`);
  }

  /** Lets the janitor clean up now, and waits for it. */
  async finish(): Promise<void> {
    this.shell.stdin?.end();
    await this.ended;
  }
}
