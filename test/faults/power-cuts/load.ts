import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { isRetriable, KafkaError } from '../../../src/common/protocol/errors.ts';
import { clientAt } from '../../support/records/searching.ts';
import { lastSeen } from '../../support/runner/until.ts';

/** Much longer than a cut and a start take. */
const PATIENCE_MS = 60_000;
const RETRY_MS = 100;

/** One operation of a client. Resolves to the kind of work that it has done, or to `undefined` if it found none. */
export type Step = () => Promise<string | undefined>;

/** Clients that repeat their steps. They live through all cuts, and keep their producer ids and their positions. */
export class Load {
  /** The number of finished steps, by kind of work. */
  readonly counts: Record<string, number> = {};
  /** The errors that have ended a client. The first one ends all other clients too. */
  readonly failures: string[] = [];
  private readonly bootstrap: string;
  private readonly clients: { readonly name: string; readonly step: Step; workCount: number }[] = [];
  private loops: Promise<void>[] = [];
  private isRunning = false;

  constructor(bootstrap: string) {
    this.bootstrap = bootstrap;
  }

  /** Returns a client with connections of its own. */
  connect(): ClusterClient {
    return clientAt(this.bootstrap);
  }

  add(name: string, step: Step): void {
    this.clients.push({ name, step, workCount: 0 });
  }

  start(): void {
    this.isRunning = true;
    this.loops = this.clients.map(async client => {
      try {
        while (this.isRunning && this.failures.length === 0) {
          const kind = await client.step();
          if (kind === undefined) continue;
          this.counts[kind] = (this.counts[kind] ?? 0) + 1;
          client.workCount++;
        }
      } catch (error) {
        this.failures.push(`${client.name} has failed: ${error}`);
      }
    });
  }

  /** Waits until each client has done more work, or one has failed. A client that does no work has failed. */
  async untilAllWork(): Promise<void> {
    const before = this.clients.map(({ workCount }) => workCount);
    const idle = await lastSeen(() => this.clients.filter((each, at) => each.workCount === before[at]), {
      timeout: PATIENCE_MS,
      holds: clients => clients.length === 0 || this.failures.length > 0,
    });
    if (this.failures.length === 0)
      this.failures.push(...idle.map(({ name }) => `${name} makes no progress`));
  }

  /** Lets each client finish its step. Unless one has failed, the outcome of every operation is known afterwards. */
  async pause(): Promise<void> {
    this.isRunning = false;
    await Promise.all(this.loops);
  }

  /** Repeats `attempt` after the errors that Kafka's clients retry, and while it resolves to `false`. */
  async persist<Result>(attempt: () => Promise<Result | false>): Promise<Result> {
    const deadlineMs = performance.now() + PATIENCE_MS;
    for (;;) {
      let reason: unknown = 'the operation is not finished';
      try {
        const result = await attempt();
        if (result !== false) return result;
      } catch (error) {
        if (!(error instanceof KafkaError && isRetriable(error.code))) throw error;
        reason = error;
      }
      if (performance.now() > deadlineMs || this.failures.length > 0) throw new Error(`gave up: ${reason}`);
      await sleep(RETRY_MS);
    }
  }
}
