import { cpSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { alterConfigs, ConfigType } from '../../../src/common/client/admin/configs.ts';
import { describeLogDirs, moveReplicas } from '../../../src/common/client/admin/log-dirs.ts';
import { describeQuorum, replaceVoter } from '../../support/processes/cluster-process-admin.ts';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import type { CommandResult } from '../../support/processes/run-command.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { lastSeen } from '../../support/runner/until.ts';
import { CHORES } from './chores.ts';
import { deletedBytes } from '../../support/logs/leftovers.ts';
import { loseUnsyncedBytes } from './power-loss.ts';
import { type Scene, shuffled } from './scene.ts';
import { directoriesIn, NEW_BROKER, type Fleet, VOTERS } from './fleet.ts';

export interface MachineEvent {
  /** The nodes that the event can strike. Default: all members. */
  candidates?(scene: Scene): Promise<number[]> | number[];
  /** Whether the node loses data. It does so only while two other replicas of each of its partitions are in sync. */
  readonly losesData?: true;
  /** Whether the process may be killed. Each partition keeps a replica in sync that is not killed on that day. */
  readonly crashes?: true;
  /** Whether no other node may fail meanwhile, as the runbooks demand. */
  readonly isAlone?: true;
  /** Returns when the node serves again, or has left. */
  strike(scene: Scene, id: number): Promise<void>;
}

/** Longer than `delete.retention.ms` and `healing.resync.wait.ms` together. */
const AWAY_MS = 12_000;

/** The routine events that happen to one machine. */
export const MACHINE_EVENTS = {
  upgrade: {
    candidates: ({ fleet }) => [...fleet.options.released],
    isAlone: true,
    strike: ({ fleet }, id) => whileStopped(fleet, id, () => fleet.upgrade(id)),
  },

  restart: { strike: ({ fleet, random }, id) => whileStopped(fleet, id, () => sleep(random.below(1_000))) },

  kill: {
    crashes: true,
    async strike({ fleet, random }, id) {
      await fleet.processOf(id).kill();
      await sleep(random.below(3_000));
      await fleet.start(id);
    },
  },

  powerLoss: {
    crashes: true,
    losesData: true,
    async strike({ fleet, random, note }, id) {
      await sleep(2_000);
      await fleet.processOf(id).kill();
      for (const change of loseUnsyncedBytes(fleet.disksOf(id), random)) note(change);
      await sleep(random.below(2_000));
      await fleet.start(id);
    },
  },

  pause: { strike: ({ fleet, random }, id) => pauseFor(fleet, id, random.between(1_000, 7_000)) },

  /** The process gets a fifth of the time, in slices. */
  busyMachine: {
    async strike({ fleet, random }, id) {
      for (let slice = 0; slice < 10; slice++) {
        await pauseFor(fleet, id, random.between(100, 700));
        await sleep(100);
      }
    },
  },

  /** The broker misses the deletion of a topic, a reassignment, and tombstones that the other replicas then remove. */
  awayForDays: {
    candidates: withoutSolo,
    crashes: true,
    async strike(scene, id) {
      const { fleet, applications, random, note } = scene;
      await (random.chance(0.5) ? fleet.processOf(id).stop() : fleet.processOf(id).kill());
      const days = sleep(AWAY_MS);
      const keys = new Set(await applications.table.deleteKeys(random));
      await CHORES.deleteTopic(scene);
      await CHORES.move(scene);
      await days;
      const isGone = async () => {
        await sleep(1_000);
        const others = fleet.listDisks().filter(({ broker }) => broker !== id);
        return deletedBytes(others, keys).length === 0;
      };
      note(
        `the other brokers have ${(await lastSeen(isGone, { ...FAULT_PATIENCE, timeout: 25_000 })) ? 'removed' : 'kept'} the tombstones`,
      );
      await fleet.start(id);
    },
  },

  addBroker: {
    candidates: () => [NEW_BROKER],
    async strike(scene, id) {
      await scene.fleet.start(id);
      scene.fleet.members.add(id);
      await command(scene, 'cluster rebalance --execute');
    },
  },

  replaceBroker: {
    crashes: true,
    losesData: true,
    isAlone: true,
    async strike({ fleet }, id) {
      // The other voters must have all metadata that the lost one has acknowledged.
      const { highWatermark } = await describeQuorum(fleet.cluster, 'the quorum', () => true);
      await describeQuorum(fleet.cluster, 'voters that have caught up', ({ currentVoters }) =>
        currentVoters.every(({ logEndOffset }) => logEndOffset >= highWatermark),
      );
      await fleet.processOf(id).kill();
      for (const disk of fleet.disksOf(id)) empty(disk);
      await fleet.format(id);
      await fleet.start(id);
      if (fleet.options.quorum === 'dynamic' && VOTERS.includes(id))
        await replaceVoter(fleet.cluster, fleet.cluster.node(id));
    },
  },

  removeBroker: {
    candidates: () => [4, NEW_BROKER],
    isAlone: true,
    async strike(scene, id) {
      const { fleet, complain } = scene;
      await fleet.retire(id);
      const { exitCode, stdout, stderr } = await command(scene, `cluster decommission ${id}`, result =>
        /is unregistered/.test(result.stdout + result.stderr),
      );
      if (exitCode !== 0) complain(`its disks cannot be given up: ${stdout}${stderr}`);
      await fleet.processOf(id).stop();
    },
  },

  addDisk: {
    candidates: preferringSolo,
    strike: ({ fleet }, id) =>
      whileStopped(fleet, id, () => {
        const disks = fleet.disksOf(id);
        fleet.configure(id, 'log.dirs', [...disks, join(dirname(disks[0]!), 'added')].join());
      }),
  },

  /** The new disk is empty. */
  replaceDisk: {
    candidates: withSeveralDisks,
    losesData: true,
    isAlone: true,
    strike: (scene, id) =>
      whileStopped(scene.fleet, id, () => {
        empty(spareDisk(scene, id));
        return scene.fleet.format(id);
      }),
  },

  /** The new disk gets copies of the partitions' folders. */
  copyDisk: {
    candidates: async scene => {
      const [several, preferred] = [withSeveralDisks(scene), await preferringSolo(scene)];
      return [...several, ...preferred.filter(id => several.includes(id))];
    },
    isAlone: true,
    strike: (scene, id) =>
      whileStopped(scene.fleet, id, async () => {
        const disk = spareDisk(scene, id);
        const old = `${disk}.old`;
        renameSync(disk, old);
        mkdirSync(disk);
        await scene.fleet.format(id);
        for (const name of directoriesIn(old)) cpSync(join(old, name), join(disk, name), { recursive: true });
        rmSync(old, { recursive: true });
      }),
  },

  removeDisk: {
    candidates: withSeveralDisks,
    isAlone: true,
    async strike(scene, id) {
      const { fleet } = scene;
      const disk = spareDisk(scene, id);
      const others = fleet.disksOf(id).filter(each => each !== disk);
      const cordon = (value: string | null) =>
        fleet.admin(`cordoned.log.dirs=${value}`, client =>
          alterConfigs(
            client,
            ConfigType.broker,
            `${id}`,
            new Map([['cordoned.log.dirs', value]]),
            fleet.addressOf(id),
          ),
        );
      await cordon(disk);
      await fleet.admin(`emptying ${disk}`, async client => {
        const broker = fleet.addressOf(id);
        const { replicas, isCordoned } = (await describeLogDirs(client, broker)).find(
          ({ path }) => path === disk,
        )!;
        if (isCordoned && replicas.length === 0) return;
        const places = replicas.map(({ topic, partition }) => ({ topic, partition, directory: others[0]! }));
        await moveReplicas(client, broker, places);
        throw new Error(`it has ${JSON.stringify(replicas)}`);
      });
      await whileStopped(fleet, id, () => {
        fleet.configure(id, 'log.dirs', others.join());
        rmSync(disk, { recursive: true });
      });
      await cordon(null);
    },
  },

  moveFolders: {
    candidates: withSeveralDisks,
    strike: ({ fleet, random, note }, id) =>
      whileStopped(fleet, id, () => {
        const [from, to] = shuffled(random, fleet.disksOf(id)) as [string, string];
        const all = fleet.disksOf(id).flatMap(directoriesIn);
        for (const [source, target] of [[from, to] as const, [to, from] as const]) {
          const replicas = directoriesIn(source).filter(name => /^(?!__cluster_metadata)[^.]+$/.test(name));
          // A replica that the broker is moving itself stays where it is.
          const resting = replicas.filter(
            name => !all.some(each => each.startsWith(`${name}.`) && each.endsWith('-future')),
          );
          const moved = shuffled(random, resting).slice(0, source === from ? 4 : 1);
          for (const name of moved) renameSync(join(source, name), join(target, name));
          note(`moved ${moved} to ${target}`);
        }
      }),
  },
} satisfies Record<string, MachineEvent>;

/** The members without the only replica of a partition. */
export async function withoutSolo({ fleet, applications }: Scene): Promise<number[]> {
  const { replicas } = (await fleet.partitions()).find(({ topic }) => topic === applications.solo.name)!;
  return [...fleet.members].filter(id => !replicas.includes(id));
}

/** The members, among which the broker with the only replica of a partition appears several times. */
async function preferringSolo(scene: Scene): Promise<number[]> {
  const others = await withoutSolo(scene);
  return [...scene.fleet.members].flatMap(id => (others.includes(id) ? [id] : others.map(() => id)));
}

function withSeveralDisks({ fleet }: Scene): number[] {
  return [...fleet.members].filter(id => fleet.disksOf(id).length > 1);
}

/** Chooses a disk without the metadata log. */
function spareDisk({ fleet, random, note }: Scene, id: number): string {
  const disk = random.pick(fleet.disksOf(id).slice(1));
  note(`the disk is ${disk}`);
  return disk;
}

function empty(disk: string): void {
  rmSync(disk, { recursive: true });
  mkdirSync(disk);
}

async function whileStopped(fleet: Fleet, id: number, work: () => unknown): Promise<void> {
  await fleet.processOf(id).stop();
  await work();
  await fleet.start(id);
}

async function pauseFor(fleet: Fleet, id: number, ms: number): Promise<void> {
  fleet.processOf(id).pause();
  await sleep(ms);
  fleet.processOf(id).resume();
}

/** Runs a command of `odradek` until `isDone` accepts its result. Other reassignments may interrupt it. */
function command(
  { fleet, note }: Scene,
  line: string,
  isDone = ({ exitCode }: CommandResult) => exitCode === 0,
): Promise<CommandResult> {
  return fleet.admin(line, async () => {
    const result = await runTool([...line.split(' '), '-b', fleet.bootstrap]);
    if (isDone(result)) return result;
    note(`${line} is repeated: ${result.stderr.trim()}`);
    throw new Error(JSON.stringify(result));
  });
}
