import { closeSync, openSync } from 'node:fs';
import { loadKoffi } from '../koffi.ts';

/*
 * Calls of Linux that Node lacks: `sendfile` gives the pages of a file to a socket without a copy, and `mincore` says
 * whether a page is still in memory. They are reached through the optional package `koffi`, which is loaded at the
 * first use. Without it callers read and write the bytes.
 */

const PROT_READ = 1;
const MAP_SHARED = 1;
const MAP_FAILED = -1;
const POSIX_FADV_DONTNEED = 4;
/** Linux caches and drops files in aligned units of up to this size, if a page has 4 KiB. */
const FOLIO_BYTES = 2 * 1024 * 1024;
/** The most bytes of one call. Linux lets the send buffer of a socket grow to this size. */
const STEP_BYTES = 4 * 1024 * 1024;

/** An address, as `koffi` returns an integer of 64 bits. */
type Address = number | bigint;

interface SystemCalls {
  readonly pageBytes: number;
  mmap(hint: 0, length: number, protection: number, flags: number, file: number, position: number): Address;
  mincore(address: Address, length: number, pages: Uint8Array): number;
  fadvise(file: number, position: number, length: number, advice: number): number;
  munmap(address: Address, length: number): number;
  /** Returns the address of `target`. */
  memset(target: Uint8Array, value: 0, length: 0): Address;
  sendfile(socket: number, file: number, position: BigInt64Array, length: number): number;
}

interface Koffi {
  load(library: null): { func<Call>(declaration: string): Call };
}

function loadSystemCalls(): SystemCalls | null {
  // The declarations below assume positions of 64 bits.
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return null;
  try {
    const library = loadKoffi<Koffi>().load(null);
    return {
      pageBytes: library.func<() => number>('int getpagesize()')(),
      mmap: library.func('intptr_t mmap(intptr_t, size_t, int, int, int, int64_t)'),
      mincore: library.func('int mincore(intptr_t, size_t, void *)'),
      fadvise: library.func('int posix_fadvise(int, int64_t, int64_t, int)'),
      munmap: library.func('int munmap(intptr_t, size_t)'),
      memset: library.func('uintptr_t memset(void *, int, size_t)'),
      sendfile: library.func('intptr_t sendfile(int, int, void *, size_t)'),
    };
  } catch {
    return null;
  }
}

/** Files and sockets are named by their descriptors. */
class PageCache {
  /** `undefined` before the first use; `null` if the calls are not available. */
  private calls: SystemCalls | null | undefined;
  private readonly sendPosition = new BigInt64Array(1);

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

  /** See `Runtime.pageCache`. */
  drop(path: string, position: number): boolean {
    const calls = this.load();
    if (calls === null) return true;
    try {
      const file = openSync(path, 'r');
      try {
        calls.fadvise(file, position - (position % FOLIO_BYTES), FOLIO_BYTES, POSIX_FADV_DONTNEED);
        return isDropped(calls, file, position);
      } finally {
        closeSync(file);
      }
    } catch {
      return false;
    }
  }

  /** Memory that starts at the border of a page, as a write past the cache needs it. Any memory without `koffi`. */
  alignedBuffer(size: number): Buffer {
    const calls = this.load();
    if (calls === null) return Buffer.allocUnsafeSlow(size);
    const memory = Buffer.allocUnsafeSlow(size + calls.pageBytes);
    const start = calls.pageBytes - Number(BigInt(calls.memset(memory, 0, 0)) % BigInt(calls.pageBytes));
    return memory.subarray(start, start + size);
  }

  private load(): SystemCalls | null {
    if (this.calls === undefined) this.calls = loadSystemCalls();
    return this.calls;
  }
}

/** Whether the kernel says that the page with the byte at `position` is not in memory. */
function isDropped(calls: SystemCalls, file: number, position: number): boolean {
  // The mapping is never read: a disk error or a truncation would end the process with SIGBUS.
  const address = calls.mmap(0, 1, PROT_READ, MAP_SHARED, file, position - (position % calls.pageBytes));
  if (address === MAP_FAILED) return false;
  const page = new Uint8Array(1);
  const isKnown = calls.mincore(address, 1, page) === 0;
  calls.munmap(address, 1);
  return isKnown && (page[0]! & 1) === 0;
}

export const pageCache = new PageCache();
