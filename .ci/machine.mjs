/* A step waits until the programs outside the run leave it the disk space and the quiet that it needs. */
import { statfsSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

const LOOK_MS = 1_000;
/** A machine is quiet while programs keep less than this share of its cores busy. */
const QUIET_SHARE = 0.25;
const PATIENCE_MINUTES = 30;

/** The time of all cores so far. A program with a lowered priority gives way to a step, so its time counts as idle. */
function coreTimes() {
  const sum = (...kinds) =>
    cpus().reduce((total, { times }) => kinds.reduce((each, kind) => each + times[kind], total), 0);
  return { busy: sum('user', 'sys', 'irq'), idle: sum('idle', 'nice') };
}

/** Looks at this machine for a second. */
async function lookAtMachine() {
  const before = coreTimes();
  await sleep(LOOK_MS);
  const after = coreTimes();
  const [busy, idle] = [after.busy - before.busy, after.idle - before.idle];
  const { bavail, bsize } = statfsSync(tmpdir());
  return { busyShare: busy / (busy + idle), freeGigabytes: (bavail * bsize) / 1e9 };
}

function lackOf({ isQuiet, gigabytes = 0 }, { busyShare, freeGigabytes }) {
  if (freeGigabytes < gigabytes)
    return `${gigabytes} GB in ${tmpdir()}, which has ${Math.floor(freeGigabytes)} GB free`;
  if (isQuiet && busyShare > QUIET_SHARE)
    return `a quiet machine, but its cores are ${Math.round(busyShare * 100)} % busy`;
  return undefined;
}

/**
 * Says once a minute what the step waits for. After half an hour the step starts all the same, and its output says so.
 *
 * @param {Pick<import('./steps.mjs').Step, 'isQuiet' | 'gigabytes'>} step
 * @param {(text: string) => void} show
 */
export async function waitForMachine(step, show, look = lookAtMachine) {
  if (!step.isQuiet && step.gigabytes === undefined) return;
  const looksPerMinute = 60_000 / LOOK_MS;
  for (let looks = 0; ; looks++) {
    const lack = lackOf(step, await look());
    if (lack === undefined) return;
    if (looks === PATIENCE_MINUTES * looksPerMinute) {
      show(
        `This step starts after ${PATIENCE_MINUTES} minutes of waiting, and may fail: it needs ${lack}.\n`,
      );
      return;
    }
    if (looks % looksPerMinute === 0) show(`Waiting: this step needs ${lack}.\n`);
  }
}
