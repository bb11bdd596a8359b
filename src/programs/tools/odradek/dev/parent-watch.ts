import { spawnSync } from 'node:child_process';
import type { Disk, Runtime } from '../../../../common/runtime/runtime.ts';
import { sleep } from '../../../../common/runtime/waits.ts';

const POLL_MS = 100;

/** The command lines of programs that only start another one and wait for it: `sh -c`, and package managers. */
const LAUNCHER = /^(\S*\/)?((ba|da|z)?sh -c|(node (\S*\/)?)?(npm|npx|pnpm|yarn|bunx)(-cli)?(\.c?js)?) /;

interface Link {
  readonly pid: number;
  readonly parent: number;
}

/**
 * Resolves when the program that started this process has ended, however it ended, or when `signal` is aborted. Under
 * `npx` that program is the parent of npm, which is the parent of a shell. Neither of them notices its end.
 */
export async function whenParentEnds({ disk, timers }: Runtime, signal: AbortSignal): Promise<void> {
  const links: Link[] = [{ pid: process.pid, parent: process.ppid }];
  for (let pid = process.ppid; pid > 1; ) {
    const { parent, command } = describeProcess(disk, pid);
    if (parent === undefined || !LAUNCHER.test(command)) break;
    links.push({ pid, parent });
    pid = parent;
  }
  while (!signal.aborted && !links.some(link => isBroken(disk, link))) await sleep(timers, POLL_MS, signal);
}

/** A parent that has ended exists until its own parent has waited for it, but its children get a new parent at once. */
function isBroken(disk: Disk, { pid, parent }: Link): boolean {
  const present = pid === process.pid ? process.ppid : parentInProc(disk, pid);
  return (present ?? parent) !== parent || !exists(parent);
}

function exists(pid: number): boolean {
  try {
    // A parent outside of this container has the id 0.
    return pid === 0 || process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

/** Asks Linux's `/proc`, and `ps` on other systems. */
function describeProcess(disk: Disk, pid: number): { parent: number | undefined; command: string } {
  const command = readProc(disk, pid, 'cmdline');
  if (command !== undefined)
    return { parent: parentInProc(disk, pid), command: command.replaceAll('\0', ' ') };
  const { stdout } = spawnSync('ps', ['-o', 'ppid=', '-o', 'args=', '-p', String(pid)], { encoding: 'utf8' });
  const [, parent, args = ''] = /^\s*(\d+) (.*)/.exec(stdout ?? '') ?? [];
  return { parent: parent === undefined ? undefined : Number(parent), command: args };
}

function parentInProc(disk: Disk, pid: number): number | undefined {
  const [, parent] = /^PPid:\s*(\d+)$/m.exec(readProc(disk, pid, 'status') ?? '') ?? [];
  return parent === undefined ? undefined : Number(parent);
}

function readProc(disk: Disk, pid: number, name: string): string | undefined {
  try {
    return disk.readFileSync(`/proc/${pid}/${name}`).toString();
  } catch {
    // The system has no /proc, or the process has ended.
    return undefined;
  }
}
