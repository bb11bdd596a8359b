import { ClusterClient } from './clients/cluster-client.ts';
import type { RunOptions, SeedResult } from './run-seed.ts';
import { WALL_START_MS } from './sim-process.ts';
import { SimRandom } from '../support/runtime/sim-random.ts';
import { SimScheduler } from './sim-scheduler.ts';
import type { Violation } from './simulation-types.ts';
import { type Site, World } from './world.ts';
import { describeOptions, type WorldOptions } from './world-options.ts';

/** Ends a seed at its first failure. */
export class SeedFailure extends Error {
  readonly violations: readonly Violation[];

  constructor(violations: readonly Violation[]) {
    super(violations[0]!.message);
    this.violations = violations;
  }
}

/** The time limit of every wait, in virtual ms. */
const LIMIT_MS = 120_000;
const LOOK_MS = 50;
const TIMELINE_LINES = 50;

/** The clock and the clusters of a seed that has several clusters. Its waits reject with {@link SeedFailure}. */
export class Stage {
  readonly scheduler: SimScheduler;
  readonly random: SimRandom;
  readonly reached = new Map<string, number>();
  readonly worlds: World[] = [];
  private onTrace: RunOptions['onTrace'];

  constructor(seed: number, kind: string) {
    this.scheduler = new SimScheduler(seed);
    this.random = new SimRandom(seed, kind);
    this.scheduler.trace.listener = item => this.onTraced(item);
  }

  /** The time on a right clock. */
  get wallMs(): number {
    return WALL_START_MS + Math.floor(this.scheduler.nowMs);
  }

  /** Runs the course of the seed. `heading` is the first line of its timeline. */
  async play(
    story: () => Promise<void>,
    heading: string,
    { onTrace }: Pick<RunOptions, 'onTrace'> = {},
  ): Promise<SeedResult> {
    const { scheduler, worlds } = this;
    this.onTrace = onTrace;
    const onRejection = (error: unknown): void => {
      const node = worlds
        .flatMap(({ nodes }) => nodes)
        .find(({ process }) => process.name === scheduler.current);
      // A process that died in the middle of its turn rejects what it was doing.
      if (node?.process.isAlive !== false) worlds[0]!.uncaught(scheduler.current, error);
    };
    process.on('unhandledRejection', onRejection);
    let violations: readonly Violation[] = [];
    try {
      await story();
    } catch (error) {
      violations =
        error instanceof SeedFailure
          ? error.violations
          : [{ invariant: 'X10', message: String((error as Error).stack) }];
    } finally {
      process.off('unhandledRejection', onRejection);
    }
    return {
      seed: scheduler.seed,
      digest: scheduler.trace.digest,
      violations,
      timeline: [heading, ...scheduler.trace.timeline(TIMELINE_LINES - 1)],
      reached: this.reached,
      events: scheduler.eventCount,
      virtualMs: scheduler.nowMs,
    };
  }

  note(line: string): void {
    this.scheduler.trace.note(this.scheduler.nowMs, line);
  }

  sometimes(state: string): void {
    this.reached.set(state, (this.reached.get(state) ?? 0) + 1);
  }

  /** Lets time pass, at most until `isDone` holds. */
  async pass(ms: number, isDone = (): boolean => false): Promise<void> {
    const { scheduler, worlds } = this;
    const failed = (): World | undefined => worlds.find(({ failure }) => failure !== undefined);
    await scheduler.run(scheduler.nowMs + ms, () => isDone() || failed() !== undefined);
    const failure = failed()?.failure;
    if (failure !== undefined) throw new SeedFailure([failure]);
  }

  /** Waits until all nodes are up and all replicas are in sync. */
  async untilWhole(world: World): Promise<void> {
    for (let waitedMs = 0; world.lack() !== undefined; waitedMs += LOOK_MS) {
      if (waitedMs > LIMIT_MS) throw new SeedFailure([{ invariant: 'M11', message: world.lack()! }]);
      await this.pass(LOOK_MS);
    }
  }

  /** Lets time pass until `work` is done. `describe` says what has not ended in time. */
  async finish<Value>(work: Promise<Value>, describe: () => string, limitMs = LIMIT_MS): Promise<Value> {
    let isDone = false;
    const done = (): void => {
      isDone = true;
    };
    work.then(done, done);
    await this.pass(limitMs, () => isDone);
    if (isDone) return work;
    throw new SeedFailure([{ invariant: 'liveness', message: `after ${limitMs / 1000} s: ${describe()}` }]);
  }

  /** Hears each item of the trace, with every line that a server logs. */
  protected onTraced(item: string): void {
    this.onTrace?.(`${this.scheduler.nowMs.toFixed(0)} ${item}`);
  }

  /** Adds the machines of a cluster, with empty disks. */
  protected addWorld(name: string, options: WorldOptions, site: Pick<Site, 'store' | 'network'>): World {
    const { random, scheduler, reached } = this;
    const world = new World(random.below(2 ** 31), options, {
      ...site,
      scheduler,
      reached,
      prefix: `${name}/`,
    });
    this.worlds.push(world);
    this.note(`cluster ${name}: ${describeOptions(options)}`);
    return world;
  }

  protected connect(world: World, name: string, topics: readonly string[], maxAgeMs: number): ClusterClient {
    const options = {
      name,
      runtime: world.runtimeFor(name),
      random: world.randomFor(name),
      bootstrap: world.bootstrap(),
      requestTimeoutMs: 2_000,
      metadataMaxAgeMs: maxAgeMs,
      onProtocolError: (message: string) => world.violation({ invariant: 'protocol', message }),
    };
    return new ClusterClient(options, topics);
  }
}
