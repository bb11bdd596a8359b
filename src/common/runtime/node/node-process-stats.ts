import { type IntervalHistogram, monitorEventLoopDelay, performance } from 'node:perf_hooks';
import type { ProcessStats } from '../runtime.ts';

/** The period of the timer whose lateness is measured. */
const DELAY_RESOLUTION_MS = 20;
const NS_PER_MS = 1e6;

/** Node's statistics about this process. */
export class NodeProcessStats implements ProcessStats {
  readonly startedMs = Math.round(performance.timeOrigin);
  private delays: IntervalHistogram | undefined;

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
    if (this.delays === undefined) {
      this.delays = monitorEventLoopDelay({ resolution: DELAY_RESOLUTION_MS });
      this.delays.enable();
    }
    const { delays } = this;
    // The histogram has the time from one run of the timer to the next.
    const late = (ns: number): number => Math.max(0, ns / NS_PER_MS - DELAY_RESOLUTION_MS);
    const isEmpty = delays.count === 0;
    const result = isEmpty
      ? { meanMs: 0, p99Ms: 0, maxMs: 0 }
      : { meanMs: late(delays.mean), p99Ms: late(delays.percentile(99)), maxMs: late(delays.max) };
    delays.reset();
    return result;
  }
}
