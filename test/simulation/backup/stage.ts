import { ClusterClient } from '../clients/cluster-client.ts';
import { WALL_START_MS } from '../sim-process.ts';
import { SimRandom } from '../sim-random.ts';
import { SimScheduler } from '../sim-scheduler.ts';
import type { Violation } from '../simulation-types.ts';
import { World } from '../world.ts';
import { describeOptions } from '../world-options.ts';
import { type BackupOptions, drawBackupOptions, drawCluster } from './backup-options.ts';
import { SharedStore } from './shared-store.ts';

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

/** The clock, the store and the clusters of one backup seed. Its waits reject with {@link SeedFailure}. */
export class Stage {
  readonly scheduler: SimScheduler;
  readonly random: SimRandom;
  readonly options: BackupOptions;
  readonly store: SharedStore;
  readonly reached = new Map<string, number>();
  readonly worlds: World[] = [];

  constructor(seed: number) {
    this.scheduler = new SimScheduler(seed);
    this.random = new SimRandom(seed, 'backup');
    this.options = drawBackupOptions(this.random.fork('options'));
    this.store = new SharedStore(
      this.scheduler,
      this.random.fork('store'),
      this.options.store,
      this.options.pace,
    );
  }

  /** The time on a right clock. */
  get wallMs(): number {
    return WALL_START_MS + Math.floor(this.scheduler.nowMs);
  }

  /** Adds the machines of a cluster, with empty disks. */
  addCluster(name: string, nodesMax: number): World {
    const { random, scheduler, store, reached } = this;
    const options = drawCluster(random.fork(name), this.options, nodesMax);
    const world = new World(random.below(2 ** 31), options, {
      scheduler,
      store,
      reached,
      prefix: `${name}/`,
    });
    this.worlds.push(world);
    this.note(`cluster ${name}: ${describeOptions(options)}`);
    return world;
  }

  client(world: World, name: string, otherTopics: readonly string[] = []): ClusterClient {
    const options = {
      name,
      runtime: world.runtimeFor(name),
      random: world.randomFor(name),
      bootstrap: world.bootstrap(),
      requestTimeoutMs: 2_000,
      metadataMaxAgeMs: this.options.pace * 1_000,
      onProtocolError: (message: string) => world.violation({ invariant: 'protocol', message }),
    };
    return new ClusterClient(options, [...this.options.topics.map(topic => topic.name), ...otherTopics]);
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
}
