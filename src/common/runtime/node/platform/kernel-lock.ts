import * as fs from 'node:fs';
import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { loadKoffi } from '../koffi.ts';

/*
 * Linux's lock of an open file description: `fcntl(F_OFD_SETLK)`. It conflicts with the `fcntl` lock that Apache Kafka
 * takes, holds across containers, and ends when the description is closed, also by a crash. Unlike Apache Kafka's lock
 * it survives the close of another descriptor of the same file. On macOS and the BSDs, `flock` has these properties.
 */

const F_OFD_GETLK = 36;
const F_OFD_SETLK = 37;
const F_WRLCK = 1;
/** `LOCK_EX | LOCK_NB` */
const FLOCK_NOW = 6;
/** The position of `l_pid` in `struct flock`. */
const PID_OFFSET = 24;
/** libuv's `UV_FS_O_EXLOCK | UV_FS_O_TEMPORARY` on Windows: no other open succeeds, and the close removes the file. */
const O_UNSHARED = 0x1000_0040;
const { EAGAIN, EACCES } = constants.errno;

interface Koffi {
  load(library: null): { func(declaration: string): (...values: unknown[]) => number };
  errno(): number;
}

/** Calls a function of the C library, and returns 0 or its `errno`. */
function call(declaration: string, ...values: unknown[]): number {
  const koffi = loadKoffi<Koffi>();
  return koffi.load(null).func(declaration)(...values) === 0 ? 0 : koffi.errno();
}

const flock = (fd: number): number => call('int flock(int, int)', fd, FLOCK_NOW);
const fcntl = (fd: number, command: number, request: Buffer): number =>
  call('int fcntl(int, int, void *)', fd, command, request);

/** `struct flock` begins with the type. Zeros in all other fields mean the whole file. */
const wholeFile = (): Buffer => Buffer.from(new Int16Array(32).fill(F_WRLCK, 0, 1).buffer);

/**
 * Tries to lock the file at `path`, which `fd` has open for writing. The lock lasts until `fd` and the descriptors that
 * this call adds to `opened` are closed. Throws `DiskError` if the file system has no locks.
 */
export function tryLockFile(path: string, fd: number, opened: number[]): boolean {
  if (process.platform === 'win32') {
    // The lock is a second file, so that the first one stays readable.
    try {
      opened.push(fs.openSync(`${path}.held`, fs.constants.O_RDWR | fs.constants.O_CREAT | O_UNSHARED));
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EBUSY') return false;
      throw error;
    }
  }
  const errno = process.platform === 'linux' ? fcntl(fd, F_OFD_SETLK, wholeFile()) : flock(fd);
  if (errno === 0 || errno === EAGAIN || errno === EACCES) return errno === 0;
  const code = getSystemErrorName(-errno);
  const message = `${code}: ${path} cannot be locked. Use a directory on a file system that has locks`;
  throw Object.assign(new Error(message), { code, errno: -errno, syscall: 'lock', path });
}

/** As {@link tryLockFile}, for a directory. It also returns true where directories have no locks, as on Windows. */
export function tryLockDirectory(path: string, opened: number[]): boolean {
  if (process.platform === 'win32') return true;
  const fd = fs.openSync(path, 'r');
  opened.push(fd);
  return flock(fd) !== EAGAIN;
}

/** The process with a lock of Apache Kafka's kind on the file. Only Linux tells, and only within a PID namespace. */
export function posixLockHolder(fd: number): number | undefined {
  const request = wholeFile();
  if (process.platform !== 'linux' || fcntl(fd, F_OFD_GETLK, request) !== 0) return undefined;
  const pid = request.readInt32LE(PID_OFFSET);
  return pid > 0 ? pid : undefined;
}
