import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { constants } from 'node:os';
import { loadKoffi } from '../koffi.ts';
import { fileMode } from './permissions.ts';

/*
 * Linux's lock of an open file description: `fcntl(F_OFD_SETLK)`. It conflicts with the `fcntl` lock that Apache Kafka
 * takes, holds across containers, and ends when the description is closed, also by a crash. Unlike Apache Kafka's lock
 * it survives the close of another descriptor of the same file. On macOS and the BSDs, `flock` has these properties.
 *
 * Node lacks both calls. The optional package `koffi` makes them, or else a short child process that inherits the
 * descriptor: the lock belongs to the description, so it stays with this process when the child has ended.
 *
 * On Windows the lock is a second file that is open without sharing, so that the first one stays readable.
 */

/** `unavailable`: the system, the file system or this installation cannot take the lock. */
export type LockOutcome = 'taken' | 'held' | 'unavailable';

/** Tries to lock the whole file of a descriptor that is open for writing. It never waits for the holder. */
export type KernelLocker = (fd: number) => LockOutcome;

const F_OFD_SETLK = 37;
const F_WRLCK = 1;
/** `LOCK_EX | LOCK_NB` */
const FLOCK_NOW = 6;
/** libuv's `UV_FS_O_EXLOCK | UV_FS_O_TEMPORARY` on Windows: no other open succeeds, and the close removes the file. */
const O_UNSHARED = 0x1000_0040;
const O_WRITABLE = fs.constants.O_RDWR | fs.constants.O_CREAT;
const IS_LINUX = process.platform === 'linux';
const { EAGAIN, EACCES } = constants.errno;
/** The exit code of a child that found the lock held. */
const HELD_CODE = 75;
const CHILD_MS_MAX = 10_000;

interface Koffi {
  load(library: null): { func(declaration: string): (...values: unknown[]) => number };
  errno(): number;
}

export const lockWithKoffi: KernelLocker = fd => {
  // `struct flock` begins with the type. Zeros in all other fields mean the whole file.
  const request = new Int16Array(32).fill(F_WRLCK, 0, 1);
  try {
    const koffi = loadKoffi<Koffi>();
    const library = koffi.load(null);
    const result = IS_LINUX
      ? library.func('int fcntl(int, int, void *)')(fd, F_OFD_SETLK, request)
      : library.func('int flock(int, int)')(fd, FLOCK_NOW);
    if (result === 0) return 'taken';
    return [EAGAIN, EACCES].includes(koffi.errno()) ? 'held' : 'unavailable';
  } catch {
    return 'unavailable';
  }
};

function lockWithProgram(program: string, ...args: string[]): KernelLocker {
  return fd => {
    const { status } = spawnSync(program, args, {
      stdio: ['ignore', 'ignore', 'ignore', fd],
      timeout: CHILD_MS_MAX,
    });
    if (status === 0) return 'taken';
    return status === HELD_CODE ? 'held' : 'unavailable';
  };
}

export const lockWithPerl = lockWithProgram(
  'perl',
  '-e',
  `open(F, '+<&=', 3) or exit 1; $request = pack('s x62', ${F_WRLCK});
exit 0 if ${IS_LINUX ? `fcntl(F, ${F_OFD_SETLK}, $request)` : `flock(F, ${FLOCK_NOW})`};
exit($! == ${EAGAIN} || $! == ${EACCES} ? ${HELD_CODE} : 1)`,
);

export const lockWithPython = lockWithProgram(
  'python3',
  '-ISc',
  `import fcntl, struct, sys
try: fcntl.fcntl(3, ${F_OFD_SETLK}, struct.pack('h62x', ${F_WRLCK}))
except OSError as error: sys.exit(${HELD_CODE} if error.errno in (${EAGAIN}, ${EACCES}) else 1)`,
);

/** The ways to lock a descriptor, the quickest first. */
const KERNEL_LOCKERS = [lockWithKoffi, lockWithPerl, ...(IS_LINUX ? [lockWithPython] : [])];

/** A file that is open for writing, and locked until its close. */
export interface LockedFile {
  readonly fd: number;
  close(): void;
}

/** Takes the kernel's lock. By default it creates the file if that is missing. */
export function lockFile(
  path: string,
  lockers: readonly KernelLocker[] = KERNEL_LOCKERS,
  flags = O_WRITABLE,
): LockedFile | 'held' | 'unavailable' {
  if (lockers.length > 0) {
    if (process.platform === 'win32') return lockOnWindows(path);
    const fd = fs.openSync(path, flags, fileMode());
    let outcome: LockOutcome = 'unavailable';
    try {
      for (const locker of lockers) if (outcome === 'unavailable') outcome = locker(fd);
    } finally {
      if (outcome !== 'taken') fs.closeSync(fd);
    }
    if (outcome !== 'unavailable')
      return outcome === 'taken' ? { fd, close: () => fs.closeSync(fd) } : outcome;
  }
  return listedLock(path) === undefined ? 'unavailable' : 'held';
}

/** Finds out whether the kernel's lock is held. It creates and removes no file. */
export function probeLock(path: string, lockers?: readonly KernelLocker[]): 'free' | 'held' | 'unavailable' {
  try {
    if (process.platform === 'win32') fs.closeSync(fs.openSync(`${path}.held`, 'r'));
    else {
      const file = lockFile(path, lockers, fs.constants.O_RDWR);
      if (typeof file === 'string') return file;
      file.close();
    }
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EBUSY') return 'held';
    if (code !== 'ENOENT') throw error;
  }
  return 'free';
}

function lockOnWindows(path: string): LockedFile | 'held' {
  const opened: number[] = [];
  const close = (): void => {
    for (const fd of opened) fs.closeSync(fd);
  };
  try {
    opened.unshift(fs.openSync(`${path}.held`, O_WRITABLE | O_UNSHARED));
    opened.unshift(fs.openSync(path, O_WRITABLE));
    return { fd: opened[0]!, close };
  } catch (error) {
    close();
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return 'held';
    throw error;
  }
}

/**
 * Looks for a lock on the file in Linux's `/proc/locks`. The list has the locks of all open file descriptions, without
 * their processes, and Apache Kafka's lock only if its process is visible in this PID namespace.
 */
export function listedLock(path: string): { readonly pid: number | undefined } | undefined {
  const stat = fs.statSync(path, { throwIfNoEntry: false });
  if (stat === undefined) return undefined;
  let table: string;
  try {
    table = fs.readFileSync('/proc/locks', 'latin1');
  } catch {
    return undefined;
  }
  const lines = table.matchAll(/^\d+: (POSIX|OFDLCK) .* (-?\d+) ([0-9a-f]+):([0-9a-f]+):(\d+) /gm);
  for (const [, kind, pid, major, minor, inode] of lines) {
    if (Number(inode) !== stat.ino) continue;
    if (kind === 'POSIX' && hasOpen(Number(pid), stat)) return { pid: Number(pid) };
    if (kind === 'OFDLCK' && deviceOf(major!, minor!) === stat.dev) return { pid: undefined };
  }
  return undefined;
}

/** Joins the two hexadecimal parts of a device number as `stat` does. */
function deviceOf(major: string, minor: string): number {
  const low = Number.parseInt(minor, 16);
  return (low >>> 8) * 2 ** 20 + Number.parseInt(major, 16) * 256 + (low & 0xff);
}

/** Whether the process has the file open; also true if it cannot be asked. Inode numbers repeat across file systems. */
function hasOpen(pid: number, stat: fs.Stats): boolean {
  try {
    for (const fd of fs.readdirSync(`/proc/${pid}/fd`)) {
      const open = fs.statSync(`/proc/${pid}/fd/${fd}`, { throwIfNoEntry: false });
      if (open !== undefined && open.ino === stat.ino && open.dev === stat.dev) return true;
    }
    return false;
  } catch {
    return true;
  }
}
