import { openSync, readSync, renameSync, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector';
import { isMainThread } from 'node:worker_threads';
import { type Recording, STALL_MS, type Stall } from './stall-report.ts';

/**
 * `stalls.ts` loads this into a broker. One SIGUSR2 starts a recording, and the next one writes it to the file that
 * STALLS_FILE names. Until the first signal the probe does nothing.
 */

const LOOK_EVERY_MS = 2;

/** Starts a recording. Returns the function that ends it. */
function record(file: string, schedstat: number): () => void {
  const line = Buffer.alloc(64);
  const look = () => {
    const [cpuNs, queuedNs] = line
      .toString('latin1', 0, readSync(schedstat, line, 0, line.length, 0))
      .split(' ');
    // V8's samples have the same clock.
    const atUs = Number(process.hrtime.bigint() / 1000n);
    return { atUs, cpuMs: Number(cpuNs) / 1e6, queuedMs: Number(queuedNs) / 1e6 };
  };
  const session = new Session();
  session.connect();
  session.post('Profiler.enable');
  session.post('Profiler.start');
  const stalls: Stall[] = [];
  let last = look();
  const timer = setInterval(() => {
    const now = look();
    if (now.atUs - last.atUs > STALL_MS * 1000)
      stalls.push({
        fromUs: last.atUs,
        toUs: now.atUs,
        cpuMs: now.cpuMs - last.cpuMs,
        queuedMs: now.queuedMs - last.queuedMs,
      });
    last = now;
  }, LOOK_EVERY_MS);
  return () => {
    clearInterval(timer);
    session.post('Profiler.stop', (_error, { profile }) => {
      writeFileSync(`${file}.new`, JSON.stringify({ stalls, profile } satisfies Recording));
      renameSync(`${file}.new`, file);
    });
    session.disconnect();
  };
}

if (isMainThread) {
  const schedstat = openSync('/proc/thread-self/schedstat', 'r');
  let end: (() => void) | undefined;
  process.on('SIGUSR2', () => {
    end?.();
    end = end ? undefined : record(process.env['STALLS_FILE']!, schedstat);
  });
}
