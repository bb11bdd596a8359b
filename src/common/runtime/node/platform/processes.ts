import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import type { DiskError } from '../../runtime.ts';

/** Starts a program that a user has named. On Windows it may be a batch file, as `npm`, `mvn` and `gradlew` are. */
export function spawnProgram(file: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  if (process.platform !== 'win32') return spawn(file, args, options);
  const crossSpawn: typeof import('cross-spawn') = createRequire(import.meta.url)('cross-spawn');
  return crossSpawn.spawn(file, args, options);
}

/** Signals a user's program, or with a negative id its group. Windows can only end it, with all its children. */
export function signalProgram(pid: number, signal: NodeJS.Signals): void {
  if (process.platform === 'win32')
    spawnSync('taskkill', ['/pid', String(pid), '/t', '/f'], { stdio: 'ignore' });
  else sendSignal(pid, signal);
}

/** Returns whether the signal was sent. On Windows every signal kills. */
export function sendSignal(pid: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}

export function processExists(pid: number): boolean {
  try {
    return process.kill(pid, 0) && !isZombie(pid);
  } catch (error) {
    // EPERM: the process exists and belongs to another user.
    return (error as DiskError).code === 'EPERM';
  }
}

/** Whether all threads of the process have ended, and it only waits for its parent to notice. */
function isZombie(pid: number): boolean {
  const status = readProc(`${pid}/status`);
  return /^State:\s*Z/m.test(status) && /^Threads:\s*1$/m.test(status);
}

/** Asks Linux's `/proc`, and `ps` on other systems. Windows tells neither the parent nor the command line. */
export function describeProcess(pid: number): { parent: number | undefined; command: string } {
  const command = readProc(`${pid}/cmdline`).replaceAll('\0', ' ');
  if (command !== '' || process.platform === 'win32') return { parent: parentInProc(pid), command };
  const { stdout } = spawnSync('ps', ['-ww', '-o', 'ppid=', '-o', 'args=', '-p', String(pid)], {
    encoding: 'utf8',
  });
  const [, parent, args = ''] = /^\s*(\d+) (.*)/.exec(stdout ?? '') ?? [];
  return { parent: parent === undefined ? undefined : Number(parent), command: args };
}

export function parentInProc(pid: number): number | undefined {
  const [, parent] = /^PPid:\s*(\d+)$/m.exec(readProc(`${pid}/status`)) ?? [];
  return parent === undefined ? undefined : Number(parent);
}

/** The directory in which a process has opened the file at `path`, if that is another one. Only Linux tells. */
export function otherDirectoryOf(pid: number, path: string): string | undefined {
  try {
    if (statSync(path).nlink < 2) return undefined;
    const fd = readdirSync(`/proc/${pid}/fd`).find(each => isSameFile(path, `/proc/${pid}/fd/${each}`));
    const directory = dirname(readlinkSync(`/proc/${pid}/fd/${fd}`));
    const seenByProcess = `/proc/${pid}/root${directory}`;
    return existsSync(seenByProcess) && !isSameFile(seenByProcess, dirname(path)) ? directory : undefined;
  } catch {
    return undefined;
  }
}

/** Whether two paths lead to one file, as those of two processes may. `false` if one cannot be followed. */
export function isSameFile(one: string, other: string): boolean {
  try {
    const [first, second] = [statSync(one, { bigint: true }), statSync(other, { bigint: true })];
    return first.ino === second.ino && first.dev === second.dev;
  } catch {
    return false;
  }
}

/** A file below `/proc`; '' if the system has none, or the process has ended. */
export function readProc(name: string): string {
  try {
    return readFileSync(`/proc/${name}`, 'utf8');
  } catch {
    return '';
  }
}
