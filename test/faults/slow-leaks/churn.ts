import { setTimeout as sleep } from 'node:timers/promises';
import type { ChurnConnections } from './churn-connections.ts';
import { VISITS } from './visits.ts';

/** Kills and elections make some visits fail. A kind that mostly fails has not been tested. */
const DONE_SHARE_MIN = 0.5;

interface Tally {
  done: number;
  failed: number;
  lastError: string;
}

/** Repeats each kind of visit until it is stopped. */
export class Churn {
  readonly tallies = new Map<string, Tally>();
  private readonly stopped = new AbortController();
  private readonly loops: readonly Promise<void>[];

  constructor(connections: ChurnConnections) {
    this.loops = Object.entries(VISITS).map(async ([name, visit]) => {
      const tally = { done: 0, failed: 0, lastError: '' };
      this.tallies.set(name, tally);
      while (!this.stopped.signal.aborted) {
        try {
          await visit.run(connections);
          tally.done++;
        } catch (error) {
          tally.failed++;
          tally.lastError = error instanceof Error ? error.message : String(error);
        }
        await sleep(visit.pauseMs);
      }
    });
  }

  async stop(): Promise<void> {
    this.stopped.abort();
    await Promise.all(this.loops);
  }

  problems(): string[] {
    return [...this.tallies].flatMap(([name, { done, failed, lastError }]) =>
      done > DONE_SHARE_MIN * (done + failed)
        ? []
        : [`${name}: ${failed} of ${done + failed} visits failed, the last one with: ${lastError}`],
    );
  }
}
