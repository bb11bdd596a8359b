import { createWorkload } from './clients/workload.ts';
import { type RunOptions, runSeed, type SeedResult } from './run-seed.ts';
import type { ClusterNode } from './sim-node.ts';
import { SimRandom } from '../support/runtime/sim-random.ts';
import { brokersAndController, testNode, testWorld } from './test-world.ts';
import type { World } from './world.ts';
import type { FaultKind, NodeOptions } from './world-options.ts';

const BOTH = { isBroker: true, isController: true };
const BROKER = { isBroker: true, isController: false };
const CONTROLLER = { isBroker: false, isController: true };
const LAYOUTS: readonly (readonly NodeOptions[])[] = [
  brokersAndController(3),
  [1, 2, 3].map(id => testNode(id, BOTH)),
  [1, 2, 3].map(id => testNode(id, BOTH)),
  [1, 2, 3].map(id => testNode(id, id === 1 ? BOTH : BROKER)),
  [1, 2, 3, 4, 5, 6].map(id => testNode(id, id <= 3 ? BROKER : CONTROLLER)),
];
const FAULTS: readonly FaultKind[] = ['kill', 'restart', 'pause', 'isolate'];
const SAFETY_MS = 14_000;
const LOOK_MS = 100;
const REPLACED = 'a process has lost its registration';

/**
 * Runs a seed in which snapshots of running machines are booted beside their originals, one after the other. The
 * addresses lead to the originals. In two seeds of three the originals have faults, so that a copy can get a broker's id.
 */
export async function runCopies(seed: number, more: Pick<RunOptions, 'onTrace'> = {}): Promise<SeedResult> {
  const random = new SimRandom(seed, 'copies');
  // A copy that is switched off takes its records along, so no other replica may lose any.
  const durability = random.pick(['page-cache', 'fsync'] as const);
  const faults: FaultKind[] = durability === 'fsync' ? [...FAULTS, 'powerLoss'] : [...FAULTS];
  const options = testWorld(
    {
      nodes: random.pick(LAYOUTS),
      quorum: random.pick(['static', 'dynamic'] as const),
      replicationFactor: 3,
      minInsyncReplicas: 2,
      durability,
      faults: new Set(seed % 3 === 0 ? [] : faults),
      favourites: [],
      faultIntervalMs: 700,
      faultsMax: 1,
      safetyMs: SAFETY_MS,
      latencyMaxMs: 5,
      partialReads: 0,
      hasCopies: true,
    },
    {
      'broker.session.timeout.ms': '1000',
      'controller.quorum.fetch.timeout.ms': '600',
      'controller.quorum.election.timeout.ms': '300',
      'replica.lag.time.max.ms': '1500',
      'replica.fetch.wait.max.ms': '300',
      'auto.leader.rebalance.enable': 'true',
      'leader.imbalance.check.interval.seconds': '1',
    },
  );
  const workload = (world: World) => {
    new CopiedMachines(world).start();
    return createWorkload(world);
  };
  const result = await runSeed(seed, { ...more, world: options, workload });
  if (!result.reached.has(REPLACED)) return result;
  // Until a replaced original reads of its replacement, it judges sequences by its old log. It acknowledges nothing.
  const violations = result.violations.filter(
    ({ message }) => !message.includes('got OUT_OF_ORDER_SEQUENCE'),
  );
  return { ...result, violations };
}

/** Boots the copies, judges both processes of each id, and follows the advice of the nodes when the copies are off. */
class CopiedMachines {
  private readonly world: World;
  private readonly random: SimRandom;
  private copy: ClusterNode | undefined;

  constructor(world: World) {
    this.world = world;
    this.random = world.randomFor('copied machines');
  }

  start(): void {
    const { world } = this;
    world.scheduler.after(2_000, 'snapshot', () => this.takeSnapshot());
    world.onTick(process => {
      const node = [...world.nodes, this.copy].find(each => each?.process === process);
      if (node?.server !== undefined) this.judge(node);
    });
    world.onPeriod(LOOK_MS, () => this.look());
  }

  private takeSnapshot(): void {
    const { world, random } = this;
    if (world.phase !== 'safety') return;
    const running = world.nodes.filter(node => node.isUp);
    if (running.length === 0) {
      world.scheduler.after(500, 'snapshot', () => this.takeSnapshot());
      return;
    }
    const original = (random.chance(0.4) ? world.activeController() : undefined) ?? random.pick(running);
    // A copy with an address of its own is taken for a voter that has moved if its original is down.
    const copy = world.copyOf(original, {
      advertisesItself: world.options.faults.size === 0 && random.chance(0.5),
    });
    world.scheduler.after(random.scaled(100, 1_500), 'the copy boots', () => {
      if (world.phase !== 'safety') return;
      this.copy = copy;
      world.note(`${copy.process.name} boots`);
      copy.start();
      if (world.options.faults.size > 0 && random.chance(0.3)) this.pause(original);
      world.scheduler.after(random.between(2_500, 6_000), 'the copy is off', () => {
        this.switchOff();
        this.takeSnapshot();
      });
    });
  }

  /** Long enough for the copy to get the id. */
  private pause({ process }: ClusterNode): void {
    if (!process.isAlive) return;
    this.world.note(`${process.name} is paused beside its copy`);
    process.pause();
    this.world.scheduler.after(this.random.between(1_500, 3_000), 'resume', () => process.resume());
  }

  private switchOff(): void {
    const { world, copy } = this;
    if (copy === undefined) return;
    world.note(`${copy.process.name} is switched off`);
    // An original that has started beside its registered copy stays refused. The manual says to restart it.
    const original = world.nodes.find(({ id }) => id === copy.id)!;
    if (copy.isRegistered && original.process.isAlive && !original.isUp) this.restart(original);
    copy.losePower();
    this.copy = undefined;
  }

  private restart(node: ClusterNode): void {
    node.process.schedule(node.process.incarnation, 0, 'stop', () => node.stop());
  }

  private judge(node: ClusterNode): void {
    const { world } = this;
    const { name } = node.process;
    const [partition] = node.server!.services?.replicaManager.partitions() ?? [];
    if (partition !== undefined && !node.isRegistered)
      world.violation({
        invariant: 'R10',
        message: `${name} has ${partition.name} without its registration`,
      });
    const raft = node.server!.sharedServer?.raft;
    if (node !== this.copy || raft?.isRunning !== true || !raft.isVoter) return;
    world.sometimes(raft.voters.size === 1 ? 'a copy is a quorum of its own' : 'a copy of a voter runs');
    if (raft.voters.size > 1 && ['candidate', 'leader'].includes(raft.status().state))
      world.violation({ invariant: 'M13', message: `${name} runs for leader` });
  }

  private look(): void {
    const { world } = this;
    if (world.phase !== 'safety') this.switchOff();
    for (const node of world.nodes) {
      const open = node.server?.controllerServices?.causes.healing.open() ?? [];
      if (open.some(({ act }) => act === 'identity')) world.sometimes('a controller reports two processes');
      if (!node.isUp || !node.server!.status().text.includes('stop the copy and then restart')) continue;
      world.sometimes(REPLACED);
      if (world.options.faults.size === 0) {
        const message = `${node.process.name} was replaced while it sent heartbeats`;
        world.violation({ invariant: 'R16', message });
      } else if (this.copy?.id !== node.id) this.restart(node);
    }
  }
}
