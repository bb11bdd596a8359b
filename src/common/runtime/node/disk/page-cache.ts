import { closeSync, openSync } from 'node:fs';
import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { loadKoffi } from '../koffi.ts';

/*
 * Calls of Linux that Node lacks: `sendfile` gives the pages of a file to a socket without a copy, `cachestat` and
 * `mincore` say whether pages are still in memory, and `sync_file_range` writes pages back. They are reached through
 * `koffi`, which is loaded at the first use. On other systems callers read and write the bytes.
 */

/** Linux has `cachestat` since 6.5, with this number on all processors. The C library has no function for it. */
const SYS_CACHESTAT = 451;
const PROT_READ = 1;
const MAP_SHARED = 1;
const MAP_FAILED = -1;
const POSIX_FADV_RANDOM = 1;
const POSIX_FADV_DONTNEED = 4;
/** SYNC_FILE_RANGE_WRITE and SYNC_FILE_RANGE_WAIT_AFTER. */
const WRITE_AND_WAIT = 2 | 4;
/** Linux caches and drops files in aligned units of up to this size, if a page has 4 KiB. */
const FOLIO_BYTES = 2 * 1024 * 1024;
/** The most bytes of one call. Linux lets the send buffer of a socket grow to this size. */
const STEP_BYTES = 4 * 1024 * 1024;

/** An address, as `koffi` returns an integer of 64 bits. */
type Address = number | bigint;

interface SystemCalls {
  readonly pageBytes: number;
  mmap(hint: 0, length: number, protection: number, flags: number, file: number, position: number): Address;
  syscall(
    call: typeof SYS_CACHESTAT,
    file: number,
    range: BigInt64Array,
    counts: BigInt64Array,
    flags: 0,
  ): number;
  mincore(address: Address, length: number, pages: Uint8Array): number;
  fadvise(file: number, position: number, length: number, advice: number): number;
  munmap(address: Address, length: number): number;
  sendfile(socket: number, file: number, position: BigInt64Array, length: number): number;
  readonly syncFileRange: ((...range: FileRange) => number) & {
    async(...values: [...FileRange, onDone: (error: Error | null, result: number) => void]): void;
  };
  errno(): number;
}

type FileRange = [file: number, position: number, length: number, flags: number];

interface Koffi {
  errno(): number;
  load(library: null): { func<Call>(declaration: string): Call };
}

function loadSystemCalls(): SystemCalls | null {
  // The declarations below assume positions of 64 bits.
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return null;
  const koffi = loadKoffi<Koffi>();
  const library = koffi.load(null);
  return {
    pageBytes: library.func<() => number>('int getpagesize()')(),
    mmap: library.func('intptr_t mmap(intptr_t, size_t, int, int, int, int64_t)'),
    syscall: library.func('long syscall(long, long, void *, void *, long)'),
    mincore: library.func('int mincore(intptr_t, size_t, void *)'),
    fadvise: library.func('int posix_fadvise(int, int64_t, int64_t, int)'),
    munmap: library.func('int munmap(intptr_t, size_t)'),
    sendfile: library.func('intptr_t sendfile(int, int, void *, size_t)'),
    syncFileRange: library.func('int sync_file_range(int, int64_t, int64_t, unsigned int)'),
    errno: () => koffi.errno(),
  };
}

/** Files and sockets are named by their descriptors. */
class PageCache {
  /** `undefined` before the first use; `null` if the calls are not available. */
  private calls: SystemCalls | null | undefined;
  private readonly sendPosition = new BigInt64Array(1);
  private readonly range = new BigInt64Array(2);
  /** The first count is that of the cached pages. */
  private readonly counts = new BigInt64Array(5);

  get canSend(): boolean {
    return this.load() !== null;
  }

  /** See `DiskFile.sendCached`. */
  send(socket: number, file: number, position: number, length: number): number {
    this.sendPosition[0] = BigInt(position);
    return Math.max(
      0,
      this.load()?.sendfile(socket, file, this.sendPosition, Math.min(STEP_BYTES, length)) ?? 0,
    );
  }

  /** Whether the three methods below work. A sandbox may lack `sync_file_range`, or forbid it. */
  get canPace(): boolean {
    const calls = this.load();
    return calls?.syncFileRange(-1, 0, 0, WRITE_AND_WAIT) === -1 && calls.errno() === constants.errno.EBADF;
  }

  /** See `Paging.stopReadAhead`. */
  stopReadAhead(file: number): void {
    this.calls!.fadvise(file, 0, 0, POSIX_FADV_RANDOM);
  }

  /** See `Paging.cachedBytes`. All bytes count as cached if the kernel does not tell. */
  cachedBytes(file: number, position: number, length: number): number {
    const { pageBytes } = this.calls!;
    const before = position % pageBytes;
    if (this.countCached(file, position, length) === Math.ceil((before + length) / pageBytes)) return length;
    const missing = cachedPages(this.calls!, file, position - before, before + length)?.indexOf(0) ?? -1;
    return missing < 0 ? length : Math.max(0, missing * pageBytes - before);
  }

  /** The number of pages, or -1 if the kernel does not tell. Much cheaper than {@link cachedPages}. */
  private countCached(file: number, position: number, length: number): number {
    const { range, counts } = this;
    range[0] = BigInt(position);
    range[1] = BigInt(length);
    return this.calls!.syscall(SYS_CACHESTAT, file, range, counts, 0) === 0 ? Number(counts[0]) : -1;
  }

  /** See `Paging.writeBack`. */
  writeBack(file: number, position: number, length: number): Promise<void> {
    const calls = this.calls!;
    return new Promise((resolve, reject) => {
      calls.syncFileRange.async(file, position, length, WRITE_AND_WAIT, (error, result) => {
        if (error === null && result === 0) return resolve();
        const code = getSystemErrorName(-(calls.errno() || constants.errno.EIO));
        const message = `${code}: records could not be written from the page cache to the disk`;
        reject(Object.assign(new Error(message), { code, syscall: 'sync_file_range' }));
      });
    });
  }

  /** See `Runtime.pageCache`. */
  drop(path: string, position: number): boolean {
    const calls = this.load();
    if (calls === null) return true;
    try {
      const file = openSync(path, 'r');
      try {
        calls.fadvise(file, position - (position % FOLIO_BYTES), FOLIO_BYTES, POSIX_FADV_DONTNEED);
        return cachedPages(calls, file, position - (position % calls.pageBytes), 1)?.[0] === 0;
      } finally {
        closeSync(file);
      }
    } catch {
      return false;
    }
  }

  private load(): SystemCalls | null {
    if (this.calls === undefined) this.calls = loadSystemCalls();
    return this.calls;
  }
}

/** One byte for each page from `start` on: 0 if it is not in memory. `undefined` if the kernel does not tell. */
function cachedPages(
  calls: SystemCalls,
  file: number,
  start: number,
  length: number,
): Uint8Array | undefined {
  // The mapping is never read: a disk error or a truncation would end the process with SIGBUS.
  const address = calls.mmap(0, length, PROT_READ, MAP_SHARED, file, start);
  if (address === MAP_FAILED) return undefined;
  const pages = Buffer.allocUnsafe(Math.ceil(length / calls.pageBytes));
  const isKnown = calls.mincore(address, length, pages) === 0;
  calls.munmap(address, length);
  return isKnown ? pages : undefined;
}

export const pageCache = new PageCache();
