import { createHistogram, performance, type RecordableHistogram } from 'node:perf_hooks';
import type { ProcessStats } from '../runtime.ts';
import { clearTimeout, monotonicMs, setTimeout } from './real-time.ts';

/** The period of the timer whose lateness is measured. */
const DELAY_RESOLUTION_MS = 20;
const US_PER_MS = 1_000;

/** Node's statistics about this process. */
export class NodeProcessStats implements ProcessStats {
  readonly startedMs = Math.round(performance.timeOrigin);
  private delays: RecordableHistogram | undefined;

  cpuSeconds(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }

  memory() {
    const { rss, heapUsed, external } = process.memoryUsage();
    return { residentBytes: rss, heapUsedBytes: heapUsed, externalBytes: external };
  }

  eventLoop() {
    const { active, idle } = performance.eventLoopUtilization();
    return { activeMs: active, idleMs: idle };
  }

  timerDelays() {
    this.delays ??= watchDelays();
    const { count, mean, max } = this.delays;
    const result =
      count === 0
        ? { meanMs: 0, p99Ms: 0, maxMs: 0 }
        : { meanMs: mean / US_PER_MS, p99Ms: this.delays.percentile(99) / US_PER_MS, maxMs: max / US_PER_MS };
    this.delays.reset();
    return result;
  }
}

/**
 * Records how late a timer runs, in µs. Node's `monitorEventLoopDelay` skips the first period after each reset, and so
 * misses a stall that begins then.
 */
function watchDelays(): RecordableHistogram {
  const delays = createHistogram();
  const wait = (): void => {
    const dueMs = monotonicMs() + DELAY_RESOLUTION_MS;
    const timeout = setTimeout(() => {
      delays.record(Math.max(1, Math.round((monotonicMs() - dueMs) * US_PER_MS)));
      wait();
    }, DELAY_RESOLUTION_MS);
    // The watch never ends, so it must not keep the process alive.
    if (timeout.unref === undefined) clearTimeout(timeout);
    else timeout.unref();
  };
  wait();
  return delays;
}
