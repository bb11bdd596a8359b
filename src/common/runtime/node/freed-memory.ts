import { performance } from 'node:perf_hooks';
import { loadKoffi } from './koffi.ts';

const PERIOD_MS = 60_000;
/** A process that has never been larger has freed little. */
const PEAK_KIB_MIN = 128 * 1024;
/** A busier event loop would use the memory again at once, and would wait for the allocator's lock during a trim. */
const UTILIZATION_MAX = 0.5;

interface Trim {
  async(padding: 0, done: () => void): void;
}

interface Koffi {
  load(library: null): { func(declaration: string): Trim };
}

/**
 * Gives freed memory back to the system once a minute, in a thread of Node's pool. glibc keeps it otherwise, and
 * that part grows for hours as it fragments. Does nothing with another C library.
 */
export function returnFreedMemory(): void {
  let before = performance.eventLoopUtilization();
  let trim: Trim | undefined;
  const wait = (): void => void setTimeout(look, PERIOD_MS).unref();
  function look(): void {
    const { utilization } = performance.eventLoopUtilization(before);
    before = performance.eventLoopUtilization();
    if (utilization > UTILIZATION_MAX || process.resourceUsage().maxRSS < PEAK_KIB_MIN) wait();
    else (trim ??= loadTrim())?.async(0, wait);
  }
  wait();
}

function loadTrim(): Trim | undefined {
  try {
    return loadKoffi<Koffi>().load(null).func('int malloc_trim(size_t)');
  } catch {
    return undefined;
  }
}
