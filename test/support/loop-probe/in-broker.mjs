/*
 * Loaded into a broker by `--import`; `loop-probe.ts` is its other half. One SIGUSR2 starts a measurement and the next
 * one, or the exit, ends it. Each is answered in the file that LOOP_WATCH_FILE names. Needs Linux's /proc.
 */
import { openSync, readFileSync, readSync, renameSync, writeFileSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { isMainThread } from 'node:worker_threads';

/** Written to /proc/self/clear_refs, it sets the peak of resident memory back to the present size. */
const RESET_PEAK = '5';

function listen(file) {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc');
  const schedstat = openSync('/proc/thread-self/schedstat', 'r');
  const line = Buffer.alloc(64);
  /** The thread's CPU time, and the wall clock less the thread's waits for a core. */
  const threadTimesMs = () => {
    const [cpuNs, waitNs] = line
      .toString('latin1', 0, readSync(schedstat, line, 0, line.length, 0))
      .split(' ');
    return [cpuNs / 1e6, performance.now() - waitNs / 1e6];
  };
  const statusBytes = name =>
    Number(new RegExp(`${name}:\\s+(\\d+) kB`).exec(readFileSync('/proc/self/status', 'utf8'))[1]) * 1024;
  const bytesRead = () => Number(/rchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))[1]);
  const liveBytes = () => {
    if (process.env.LOOP_WATCH_COLLECTS === 'false') return Number.NaN;
    // The second collection finishes freeing the buffers that the first one found.
    collectGarbage();
    collectGarbage();
    const { heapUsed, external } = process.memoryUsage();
    return heapUsed + external;
  };

  /** Starts a measurement. Returns the function that ends it. */
  function start() {
    const liveBefore = liveBytes();
    writeFileSync('/proc/self/clear_refs', RESET_PEAK);
    const residentBefore = statusBytes('VmRSS');
    let [cpuMs, wallMs] = threadTimesMs();
    const readBefore = bytesRead();
    const firstCpuMs = cpuMs;
    let longestTurnMs = 0;
    let longestStallMs = 0;
    const endTurn = () => {
      const [nowCpuMs, nowWallMs] = threadTimesMs();
      longestTurnMs = Math.max(longestTurnMs, nowCpuMs - cpuMs);
      longestStallMs = Math.max(longestStallMs, nowWallMs - wallMs);
      [cpuMs, wallMs] = [nowCpuMs, nowWallMs];
    };
    const timer = setInterval(endTurn, 1).unref();
    return () => {
      clearInterval(timer);
      endTurn();
      return {
        longestTurnMs,
        longestStallMs,
        cpuMs: cpuMs - firstCpuMs,
        readMiB: (bytesRead() - readBefore) / 2 ** 20,
        peakGrowthMiB: (statusBytes('VmHWM') - residentBefore) / 2 ** 20,
        liveGrowthMiB: (liveBytes() - liveBefore) / 2 ** 20,
      };
    };
  }

  let end;
  const answer = () => {
    const figures = end?.() ?? null;
    end = figures === null ? start() : undefined;
    writeFileSync(`${file}.new`, JSON.stringify(figures));
    renameSync(`${file}.new`, file);
  };
  process.on('SIGUSR2', answer);
  process.on('exit', () => end && answer());
}

if (isMainThread) listen(process.env.LOOP_WATCH_FILE);
