import { existsSync } from 'node:fs';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { inspect, isDeepStrictEqual } from 'node:util';
import { HeldNetwork } from './held-network.ts';
import type { Probe } from './probe.ts';
import { ThreadWatch } from './thread-watch.ts';

/** The costs of some work, summed over all nodes. */
export interface Costs {
  readonly bytesRead: number;
  readonly bytesWritten: number;
  /** Every read, write, open, stat, listing, truncation, link, rename, creation and deletion. */
  readonly fileOperations: number;
  readonly fsyncs: number;
  /** The fsyncs that the answer has waited for, one after the other. */
  readonly fsyncsInARow: number;
  readonly nodeRequests: number;
  readonly clientRequests: number;
  /** The round trips until the answer, of the client and between nodes, one after the other. */
  readonly roundTripsInARow: number;
}

type Totals = Record<Exclude<keyof Costs, `${string}InARow`>, number>;

/** The times of the processes' clock that a message and an fsync take. */
const MESSAGE_MS = 1;
const FSYNC_MS = 10;
/**
 * After the answer, the processes run until nothing was counted for this long, with a clock that advances in coarse
 * steps. Nodes delay some work by five seconds, and it must not count for the next operation.
 */
const AFTERMATH_MS = 5_500;
const AFTERMATH_STEP_MS = 500;
/** The limits for one piece of work with its aftermath, by the processes' clock and by the real one. */
const WORK_MS_MAX = 120_000;
const REAL_WORK_MS_MAX = 300_000;
/** The turns of the test's event loop in which a client of the test gets an answer and its next request arrives. */
const CLIENT_TURNS = 3;

/**
 * Runs processes in steps, so that their costs do not depend on the speed of the machine. Their clock stands still, and
 * messages and fsyncs are held, until all their threads sleep. Then the first of these that applies takes place:
 *
 * 1. All held messages are delivered. Two such steps are a round trip in a row.
 * 2. All held fsyncs end, unless a timer is due earlier. That is an fsync in a row.
 * 3. The clock advances to the next timer.
 *
 * Messages go first, so an answer that does not wait for an fsync arrives before the fsync ends.
 */
export class LockStep {
  readonly probe: Probe;
  readonly network = new HeldNetwork(() => this.nowMs);
  /** The ids of the processes, by their slot in the probe. */
  private readonly processes = new Map<number, number>();
  private readonly alarms = new Set<{ readonly dueMs: number; readonly ring: () => void }>();
  private readonly threads = new ThreadWatch();
  private nowMs = 0;
  private fsyncsEndMs = Number.POSITIVE_INFINITY;
  private deliveries = 0;

  constructor(probe: Probe) {
    this.probe = probe;
  }

  /** Adds a process that was just started with `probe.environment(slot)`. */
  watch(slot: number, pid: number): void {
    this.processes.set(slot, pid);
  }

  /** Waits by the processes' clock. Work must not wait by the real one, because theirs would race ahead meanwhile. */
  sleep(ms: number): Promise<void> {
    return new Promise(ring => this.alarms.add({ dueMs: this.nowMs + ms, ring }));
  }

  /** Runs the processes until `work` is done and they are idle again. Between two calls, they stand still. */
  async run(work: () => Promise<unknown>): Promise<Costs> {
    const before = this.totals();
    const [endMs, realEndMs] = [this.nowMs + WORK_MS_MAX, performance.now() + REAL_WORK_MS_MAX];
    const untilAsleep = async () => {
      for (; this.nowMs <= endMs && performance.now() <= realEndMs; await sleep(1))
        if (await this.areAsleep()) return;
      const limit = this.nowMs > endMs ? `${WORK_MS_MAX} ms of their clock` : `${REAL_WORK_MS_MAX} ms`;
      const seen = inspect({ ...this.since(before), ...this.network.requests });
      throw new Error(`the processes are not idle after ${limit}: ${seen}`);
    };
    const firstFsyncRound = this.probe.get('fsyncRound');
    this.deliveries = 0;
    let isDone = false;
    const done = work().finally(() => {
      isDone = true;
    });
    done.catch(() => {});
    for (await untilAsleep(); !isDone; await untilAsleep()) this.step(0);
    await done;
    const inARow = {
      fsyncsInARow: this.probe.get('fsyncRound') - firstFsyncRound,
      roundTripsInARow: Math.ceil(this.deliveries / 2),
    };

    let [last, lastChangeMs] = [this.totals(), this.nowMs];
    while (this.nowMs < lastChangeMs + AFTERMATH_MS || this.network.isHolding) {
      this.step(AFTERMATH_STEP_MS);
      await untilAsleep();
      const totals = this.totals();
      if (!isDeepStrictEqual(totals, last)) [last, lastChangeMs] = [totals, this.nowMs];
    }
    return { ...this.since(before), ...inARow };
  }

  close(): void {
    this.network.close();
    this.threads.close();
    this.probe.close();
  }

  private since(before: Totals): Totals {
    const totals = this.totals();
    for (const key of Object.keys(totals) as (keyof Totals)[]) totals[key] -= before[key];
    return totals;
  }

  private totals(): Totals {
    const { probe, network } = this;
    const sum = (counts: Map<string, number>) => [...counts.values()].reduce((a, b) => a + b, 0);
    return {
      bytesRead: probe.get('bytesRead'),
      bytesWritten: probe.get('bytesWritten'),
      fileOperations: probe.get('fileOperations'),
      fsyncs: probe.get('fsyncs'),
      nodeRequests: sum(network.requests.node),
      clientRequests: sum(network.requests.client),
    };
  }

  /** `leastMs` is the least time by which the clock advances if nothing is held. */
  private step(leastMs: number): void {
    const { probe, network, nowMs } = this;
    if (probe.get('heldFsyncs') > 0) this.fsyncsEndMs = Math.min(this.fsyncsEndMs, nowMs + FSYNC_MS);
    if (network.isHolding) {
      this.advanceTo(nowMs + MESSAGE_MS);
      if (network.deliver()) this.deliveries++;
      return;
    }
    const timerMs = Math.min(
      ...[...this.processes.keys()].map(slot => probe.dueMs(slot)),
      ...[...this.alarms].map(({ dueMs }) => dueMs),
    );
    const nextMs = Math.max(timerMs, nowMs + leastMs);
    if (nextMs < this.fsyncsEndMs) this.advanceTo(nextMs);
    else if (Number.isFinite(this.fsyncsEndMs)) this.endFsyncs();
    // No process has a timer, or all have ended.
    else this.advanceTo(nowMs + leastMs);
  }

  private endFsyncs(): void {
    this.probe.set('fsyncRound', this.probe.get('fsyncRound') + 1);
    this.advanceTo(Math.max(this.nowMs, this.fsyncsEndMs));
    this.fsyncsEndMs = Number.POSITIVE_INFINITY;
    for (const pid of this.processes.values()) process.kill(pid, 'SIGURG');
  }

  private advanceTo(nowMs: number): void {
    this.nowMs = nowMs;
    this.probe.set('nowMs', nowMs);
    for (const [slot, pid] of this.processes)
      if (this.probe.dueMs(slot) <= nowMs) process.kill(pid, 'SIGURG');
    for (const alarm of this.alarms) if (alarm.dueMs <= nowMs && this.alarms.delete(alarm)) alarm.ring();
  }

  /** Whether all threads slept at two looks and did not run between them, and the test had nothing to do either. */
  private async areAsleep(): Promise<boolean> {
    const { events } = this.network;
    const first = this.sleeps();
    if (first === undefined) return false;
    for (let turn = 0; turn < CLIENT_TURNS; turn++) await nextTurn();
    return this.network.events === events && this.sleeps() === first;
  }

  private sleeps(): string | undefined {
    const sleeps = this.threads.sleepsOf(this.processes.values());
    if (sleeps === undefined)
      for (const [slot, pid] of this.processes) if (!existsSync(`/proc/${pid}`)) this.processes.delete(slot);
    return sleeps;
  }
}
