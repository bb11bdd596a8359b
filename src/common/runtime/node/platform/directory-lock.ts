import * as fs from 'node:fs';
import { basename, dirname } from 'node:path';
import { type DiskError, type DiskLock, LockedError } from '../../runtime.ts';
import { posixLockHolder, tryLockDirectory, tryLockFile } from './kernel-lock.ts';
import { fileMode } from './permissions.ts';
import { isSameFile, processExists, readProc } from './processes.ts';
import { blockFor } from './refusals.ts';
import { removeFileSync } from './remove-files.ts';

/*
 * The kernel's lock on a file keeps other processes out of a directory. The line in the file names the holder:
 *
 *     pid | platform | PID namespace, on Linux
 *
 * Apache Kafka writes nothing, so the line may be that of a process which crashed earlier.
 */

/** A check holds the lock for a moment, and a holder writes its line just after it has the lock. */
const WAITS_MAX = 20;
const WAIT_MS = 10;
/** The line of release 0.3.0 if it could not take the kernel's lock. */
const WITHOUT_KERNEL_LOCK = /^\d+ \S+ 0d100[0-9a-f]{11}\n/;
const PLATFORM_NAMES = new Map(Object.entries({ linux: 'Linux', darwin: 'macOS', win32: 'Windows' }));

/** Takes the lock, or throws {@link LockedError} or `DiskError`. */
export function takeLock(path: string): DiskLock {
  const opened = lock(path, fs.constants.O_CREAT);
  const fd = opened[0]!;
  try {
    // Not through `fd`: another system may see the line only after a close.
    fs.writeFileSync(path, `${process.pid} ${ownPlace()}\n`);
  } catch (error) {
    closeAll(opened);
    throw error;
  }
  return {
    release() {
      try {
        // The file goes first: after the close it may be the lock of another process.
        if (opened.length > 0 && isNamed(fd, path)) removeFileSync(path);
      } finally {
        closeAll(opened);
      }
    },
  };
}

/** Throws {@link LockedError} if the lock is held, and `DiskError` if that cannot be checked. Leaves the file as it is. */
export function checkLock(path: string): void {
  try {
    closeAll(lock(path, 0));
  } catch (error) {
    if ((error as DiskError).code !== 'ENOENT') throw error;
  }
}

/** Returns the descriptors that hold the lock. The first is that of the file. */
function lock(path: string, flags: number): number[] {
  for (let waits = 0; ; waits++) {
    const fd = fs.openSync(path, fs.constants.O_RDWR | flags, fileMode());
    const opened = [fd];
    try {
      // The last holder may have removed the file after the open.
      if (tryLockFile(path, fd, opened) && isNamed(fd, path)) {
        refuseHolderWithoutLock(path, readLine(fd));
        // Somebody may have removed a node's file while the node runs. Other lock files share its directory.
        if (basename(path) !== '.lock' || tryLockDirectory(dirname(path), opened)) return opened.splice(0);
      }
      const pid = posixLockHolder(fd) ?? namedHolder(path, readLine(fd));
      if (pid !== undefined || waits === WAITS_MAX) throw new LockedError(path, pid ?? anyHolder(path));
    } finally {
      closeAll(opened);
    }
    blockFor(WAIT_MS);
  }
}

/** A virtual machine and its host can share a folder without its locks, as with Docker Desktop and WSL. */
function refuseHolderWithoutLock(path: string, line: string): void {
  const platform = /^\d+ (\w+)/.exec(line)?.[1] ?? '';
  if (platform !== process.platform && PLATFORM_NAMES.has(platform))
    throw new LockedError(path, undefined, `a ${PLATFORM_NAMES.get(platform)} system`);
  if (WITHOUT_KERNEL_LOCK.test(line)) throw new LockedError(path, undefined, 'an earlier release');
}

/** The process of the line, unless its id means another process here. */
function namedHolder(path: string, line: string): number | undefined {
  const pid = Number(/^[1-9]\d{0,8}(?= )/.exec(line)?.[0]);
  if (Number.isNaN(pid) || !processExists(pid)) return undefined;
  if (process.platform !== 'linux') return pid;
  return (holdsLock(pid, path) ?? line === `${pid} ${ownPlace()}\n`) ? pid : undefined;
}

/** Finds a holder in a container of this machine, which has another id there. */
function anyHolder(path: string): number | undefined {
  const pids = process.platform === 'linux' ? fs.readdirSync('/proc').map(Number) : [];
  return pids.find(pid => pid > 0 && pid !== process.pid && holdsLock(pid, path));
}

/** `undefined` if Linux does not tell, as for the process of another user. */
function holdsLock(pid: number, path: string): boolean | undefined {
  try {
    return fs.readdirSync(`/proc/${pid}/fd`).some(fd => {
      const link = `/proc/${pid}/fd/${fd}`;
      return isSameFile(path, link) && /^lock:/m.test(readProc(`${pid}/fdinfo/${fd}`));
    });
  } catch {
    return undefined;
  }
}

function ownPlace(): string {
  return `${process.platform} ${fs.statSync('/proc/self/ns/pid', { throwIfNoEntry: false })?.ino ?? '-'}`;
}

function readLine(fd: number): string {
  const bytes = Buffer.alloc(128);
  return bytes.toString('latin1', 0, fs.readSync(fd, bytes, 0, bytes.length, 0));
}

function isNamed(fd: number, path: string): boolean {
  const named = fs.statSync(path, { bigint: true, throwIfNoEntry: false });
  return named?.ino === fs.fstatSync(fd, { bigint: true }).ino;
}

function closeAll(opened: number[]): void {
  for (const fd of opened.splice(0).reverse()) fs.closeSync(fd);
}
