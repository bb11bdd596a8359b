import type { Runtime } from '../../../../common/runtime/runtime.ts';
import { sleep } from '../../../../common/runtime/waits.ts';
import {
  describeProcess,
  parentInProc,
  processExists,
} from '../../../../common/runtime/node/platform/processes.ts';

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
export async function whenParentEnds({ timers }: Runtime, signal: AbortSignal): Promise<void> {
  const links: Link[] = [{ pid: process.pid, parent: process.ppid }];
  for (let pid = process.ppid; pid > 1;) {
    const { parent, command } = describeProcess(pid);
    if (parent === undefined || !LAUNCHER.test(command)) break;
    links.push({ pid, parent });
    pid = parent;
  }
  while (!signal.aborted && !links.some(link => isBroken(link))) await sleep(timers, POLL_MS, signal);
}

/** A parent that has ended exists until its own parent has waited for it, but its children get a new parent at once. */
function isBroken({ pid, parent }: Link): boolean {
  const present = pid === process.pid ? process.ppid : parentInProc(pid);
  // A parent outside of this container has the id 0.
  return (present ?? parent) !== parent || (parent !== 0 && !processExists(parent));
}
