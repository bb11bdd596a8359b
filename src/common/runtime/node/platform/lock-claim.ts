import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import type { DiskError } from '../../runtime.ts';
import { processExists, readProc } from './processes.ts';

/*
 * The line in a lock file that names its holder:
 *
 *     pid | start time in clock ticks @ boot id | token of 16 hexadecimal digits
 *     token = mark (5): whether the holder has the kernel's lock | PID namespace (5) | random (6)
 *
 * Earlier versions accept no further field, and their tokens are wholly random.
 */

export interface Claim {
  /** In the holder's own PID namespace. 0 if the file holds no claim, as Apache Kafka's. */
  readonly pid: number;
  /** Process ids are reused, so the start time tells the holder from a later process. '' if unavailable. */
  readonly startTime: string;
  readonly token: string;
}

/** The id of a claim's process in this PID namespace; `unknown` if it may run where this process cannot see it. */
export type ClaimHolder = number | 'ended' | 'unknown';

const LOCKED_MARK = '0d10c';
const UNLOCKED_MARK = '0d100';
/** The machine's own PID namespace, which sees the processes of all others. Its inode number is fixed. */
const ROOT_NAMESPACE = 'ffffc';

export function ownClaim(hasKernelLock: boolean): Claim {
  const mark = hasKernelLock ? LOCKED_MARK : UNLOCKED_MARK;
  return {
    pid: process.pid,
    startTime: startTimeOf('self'),
    token: `${mark}${namespaceOf('self') ?? '00000'}${randomBytes(3).toString('hex')}`,
  };
}

export function formatClaim({ pid, startTime, token }: Claim): string {
  return `${pid} ${startTime || '-'} ${token}\n`;
}

export function readIfPresent(path: string): string | undefined {
  try {
    return fs.readFileSync(path, 'latin1');
  } catch (error) {
    if ((error as DiskError).code === 'ENOENT') return undefined;
    throw error;
  }
}

/** Reads the claim in the file; `undefined` if there is no file. */
export function readClaim(path: string): Claim | undefined {
  const text = readIfPresent(path);
  return text === undefined ? undefined : parseClaim(text);
}

export function parseClaim(text: string): Claim {
  // While a holder overwrites a longer claim, the end of that claim follows the line.
  const [, pid, startTime, token] = /^(\d{1,10}) (\S{1,40}) ([0-9a-f]{16})\n/.exec(text) ?? [];
  if (pid === undefined) return { pid: 0, startTime: '', token: 'none' };
  return { pid: Number(pid), startTime: startTime === '-' ? '' : startTime!, token: token! };
}

/** Whether the claim's process took the kernel's lock too. */
export function hadKernelLock({ token }: Claim): boolean {
  return token.startsWith(LOCKED_MARK);
}

/** `undefined` outside Linux. */
export function ownBoot(): string | undefined {
  return bootOf(startTimeOf('self'));
}

export function bootOf(startTime: string): string | undefined {
  return startTime.split('@')[1];
}

/** Judges a claim by the processes that are visible here. The caller has ruled out a foreign system. */
export function holderOfClaim(claim: Claim): ClaimHolder {
  if (claim.pid === 0) return 'ended';
  const ownStart = startTimeOf('self');
  if (claim.startTime === '' || ownStart === '') return processExists(claim.pid) ? claim.pid : 'ended';
  if (bootOf(claim.startTime) !== bootOf(ownStart)) return 'ended';

  const isMarked = hadKernelLock(claim) || claim.token.startsWith(UNLOCKED_MARK);
  const namespace = isMarked ? claim.token.slice(5, 10) : undefined;
  const ownNamespace = namespaceOf('self') ?? '00000';
  if (namespace === undefined || namespace === ownNamespace) {
    // `/proc` may hide the processes of other users.
    if (processExists(claim.pid) && ['', claim.startTime].includes(startTimeOf(claim.pid))) return claim.pid;
    if (isMarked) return 'ended';
  }
  const nested = nestedProcess(claim, namespace);
  if (nested !== undefined) return nested;
  if (ownNamespace === ROOT_NAMESPACE && startTimeOf(1) !== '') return 'ended';
  return isMarked || isFromElsewhere(claim) ? 'unknown' : 'ended';
}

/** Whether this process has a PID namespace that hides other processes of the machine. */
export function isInContainer(): boolean {
  return (namespaceOf('self') ?? ROOT_NAMESPACE) !== ROOT_NAMESPACE;
}

/** Finds the claim's process in a PID namespace below this one, where it has another id. */
function nestedProcess(claim: Claim, namespace: string | undefined): number | undefined {
  return fs
    .readdirSync('/proc')
    .map(Number)
    .find(
      pid =>
        pid > 0 &&
        startTimeOf(pid) === claim.startTime &&
        new RegExp(`^NSpid:.*\\s${claim.pid}$`, 'm').test(readProc(`${pid}/status`)) &&
        (namespace === undefined || (namespaceOf(pid) ?? namespace) === namespace),
    );
}

/**
 * Whether a claim that names no namespace cannot come from this one: it is older than the namespace, or its id already
 * belonged to another process here.
 */
function isFromElsewhere({ pid, startTime }: Claim): boolean {
  const ticksOf = (time: string): number => Number.parseInt(time, 10);
  return ticksOf(startTime) < ticksOf(startTimeOf(1)) || ticksOf(startTimeOf(pid)) < ticksOf(startTime);
}

/** Field 22 of /proc/PID/stat, in clock ticks since boot, together with the boot id. '' if unavailable. */
function startTimeOf(pid: number | 'self'): string {
  // qemu makes up a process's own `stat`, but not that of its first thread.
  const stat = (pid === 'self' && readProc(`self/task/${process.pid}/stat`)) || readProc(`${pid}/stat`);
  const boot = readProc('sys/kernel/random/boot_id').slice(0, 8);
  if (stat === '' || boot === '') return '';
  // The second field is the name of the program in parentheses and may hold anything.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // A zombie has exited and only waits to be reaped.
  return fields[0] === 'Z' ? 'ended' : `${fields[19]}@${boot}`;
}

/** The last digits of the inode number of a process's PID namespace. Linux counts these numbers up from 0xf0000000. */
function namespaceOf(pid: number | 'self'): string | undefined {
  try {
    return fs.statSync(`/proc/${pid}/ns/pid`).ino.toString(16).padStart(5, '0').slice(-5);
  } catch {
    return undefined;
  }
}
