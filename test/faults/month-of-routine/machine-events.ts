import { cpSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { alterConfigs, ConfigType } from '../../../src/common/client/admin/configs.ts';
import { describeLogDirs, moveReplicas } from '../../../src/common/client/admin/log-dirs.ts';
import { describeQuorum, replaceVoter } from '../../support/cluster-process-admin.ts';
import { FAULT_PATIENCE } from '../../support/fault-patience.ts';
import type { CommandResult } from '../../support/run-command.ts';
import { runTool } from '../../support/tool-runner.ts';
import { lastSeen } from '../../support/until.ts';
import { CHORES } from './chores.ts';
import { deletedBytes } from '../../support/leftovers.ts';
import { activeSizes, loseUnsyncedBytes } from './power-loss.ts';
import { type Scene, shuffled } from './scene.ts';
import { directoriesIn, NEW_BROKER, type Site, VOTERS } from './site.ts';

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
    candidates: ({ site }) => [...site.options.released],
    isAlone: true,
    strike: ({ site }, id) => whileStopped(site, id, () => site.upgrade(id)),
  },

  restart: { strike: ({ site, random }, id) => whileStopped(site, id, () => sleep(random.below(1_000))) },

  kill: {
    crashes: true,
    async strike({ site, random }, id) {
      await site.processOf(id).kill();
      await sleep(random.below(3_000));
      await site.start(id);
    },
  },

  powerLoss: {
    crashes: true,
    losesData: true,
    async strike({ site, random, note }, id) {
      const before = activeSizes(site.disksOf(id));
      await sleep(2_000);
      await site.processOf(id).kill();
      for (const change of loseUnsyncedBytes(site.disksOf(id), before, random)) note(change);
      await sleep(random.below(2_000));
      await site.start(id);
    },
  },

  pause: { strike: ({ site, random }, id) => pauseFor(site, id, random.between(1_000, 7_000)) },

  /** The process gets a fifth of the time, in slices. */
  busyMachine: {
    async strike({ site, random }, id) {
      for (let slice = 0; slice < 10; slice++) {
        await pauseFor(site, id, random.between(100, 700));
        await sleep(100);
      }
    },
  },

  /** The broker misses the deletion of a topic, a reassignment, and tombstones that the other replicas then remove. */
  awayForDays: {
    candidates: withoutSolo,
    crashes: true,
    async strike(scene, id) {
      const { site, applications, random, note } = scene;
      await (random.chance(0.5) ? site.processOf(id).stop() : site.processOf(id).kill());
      const days = sleep(AWAY_MS);
      const keys = new Set(await applications.table.deleteKeys(random));
      await CHORES.deleteTopic(scene);
      await CHORES.move(scene);
      await days;
      const isGone = async () => {
        await sleep(1_000);
        const others = site.listDisks().filter(({ broker }) => broker !== id);
        return deletedBytes(others, keys).length === 0;
      };
      note(
        `the other brokers have ${(await lastSeen(isGone, { ...FAULT_PATIENCE, timeout: 25_000 })) ? 'removed' : 'kept'} the tombstones`,
      );
      await site.start(id);
    },
  },

  addBroker: {
    candidates: () => [NEW_BROKER],
    async strike(scene, id) {
      await scene.site.start(id);
      scene.site.members.add(id);
      await command(scene, 'cluster rebalance --execute');
    },
  },

  replaceBroker: {
    crashes: true,
    losesData: true,
    isAlone: true,
    async strike({ site }, id) {
      // The other voters must have all metadata that the lost one has acknowledged.
      const { highWatermark } = await describeQuorum(site.cluster, 'the quorum', () => true);
      await describeQuorum(site.cluster, 'voters that have caught up', ({ currentVoters }) =>
        currentVoters.every(({ logEndOffset }) => logEndOffset >= highWatermark),
      );
      await site.processOf(id).kill();
      for (const disk of site.disksOf(id)) empty(disk);
      await site.format(id);
      await site.start(id);
      if (site.options.quorum === 'dynamic' && VOTERS.includes(id))
        await replaceVoter(site.cluster, site.cluster.node(id));
    },
  },

  removeBroker: {
    candidates: () => [4, NEW_BROKER],
    isAlone: true,
    async strike(scene, id) {
      const { site, complain } = scene;
      await site.retire(id);
      const { exitCode, stdout, stderr } = await command(scene, `cluster decommission ${id}`, result =>
        /is unregistered/.test(result.stdout + result.stderr),
      );
      if (exitCode !== 0) complain(`its disks cannot be given up: ${stdout}${stderr}`);
      await site.processOf(id).stop();
    },
  },

  addDisk: {
    candidates: preferringSolo,
    strike: ({ site }, id) =>
      whileStopped(site, id, () => {
        const disks = site.disksOf(id);
        site.configure(id, 'log.dirs', [...disks, join(dirname(disks[0]!), 'added')].join());
      }),
  },

  /** The new disk is empty. */
  replaceDisk: {
    candidates: withSeveralDisks,
    losesData: true,
    isAlone: true,
    strike: (scene, id) =>
      whileStopped(scene.site, id, () => {
        empty(spareDisk(scene, id));
        return scene.site.format(id);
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
      whileStopped(scene.site, id, async () => {
        const disk = spareDisk(scene, id);
        const old = `${disk}.old`;
        renameSync(disk, old);
        mkdirSync(disk);
        await scene.site.format(id);
        for (const name of directoriesIn(old)) cpSync(join(old, name), join(disk, name), { recursive: true });
        rmSync(old, { recursive: true });
      }),
  },

  removeDisk: {
    candidates: withSeveralDisks,
    isAlone: true,
    async strike(scene, id) {
      const { site } = scene;
      const disk = spareDisk(scene, id);
      const others = site.disksOf(id).filter(each => each !== disk);
      const cordon = (value: string | null) =>
        site.admin(`cordoned.log.dirs=${value}`, client =>
          alterConfigs(
            client,
            ConfigType.broker,
            `${id}`,
            new Map([['cordoned.log.dirs', value]]),
            site.addressOf(id),
          ),
        );
      await cordon(disk);
      await site.admin(`emptying ${disk}`, async client => {
        const broker = site.addressOf(id);
        const { replicas, isCordoned } = (await describeLogDirs(client, broker)).find(
          ({ path }) => path === disk,
        )!;
        if (isCordoned && replicas.length === 0) return;
        const places = replicas.map(({ topic, partition }) => ({ topic, partition, directory: others[0]! }));
        await moveReplicas(client, broker, places);
        throw new Error(`it has ${JSON.stringify(replicas)}`);
      });
      await whileStopped(site, id, () => {
        site.configure(id, 'log.dirs', others.join());
        rmSync(disk, { recursive: true });
      });
      await cordon(null);
    },
  },

  moveFolders: {
    candidates: withSeveralDisks,
    strike: ({ site, random, note }, id) =>
      whileStopped(site, id, () => {
        const [from, to] = shuffled(random, site.disksOf(id)) as [string, string];
        const all = site.disksOf(id).flatMap(directoriesIn);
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
export async function withoutSolo({ site, applications }: Scene): Promise<number[]> {
  const { replicas } = (await site.partitions()).find(({ topic }) => topic === applications.solo.name)!;
  return [...site.members].filter(id => !replicas.includes(id));
}

/** The members, among which the broker with the only replica of a partition appears several times. */
async function preferringSolo(scene: Scene): Promise<number[]> {
  const others = await withoutSolo(scene);
  return [...scene.site.members].flatMap(id => (others.includes(id) ? [id] : others.map(() => id)));
}

function withSeveralDisks({ site }: Scene): number[] {
  return [...site.members].filter(id => site.disksOf(id).length > 1);
}

/** Chooses a disk without the metadata log. */
function spareDisk({ site, random, note }: Scene, id: number): string {
  const disk = random.pick(site.disksOf(id).slice(1));
  note(`the disk is ${disk}`);
  return disk;
}

function empty(disk: string): void {
  rmSync(disk, { recursive: true });
  mkdirSync(disk);
}

async function whileStopped(site: Site, id: number, work: () => unknown): Promise<void> {
  await site.processOf(id).stop();
  await work();
  await site.start(id);
}

async function pauseFor(site: Site, id: number, ms: number): Promise<void> {
  site.processOf(id).pause();
  await sleep(ms);
  site.processOf(id).resume();
}

/** Runs a command of `odradek` until `isDone` accepts its result. Other reassignments may interrupt it. */
function command(
  { site, note }: Scene,
  line: string,
  isDone = ({ exitCode }: CommandResult) => exitCode === 0,
): Promise<CommandResult> {
  return site.admin(line, async () => {
    const result = await runTool([...line.split(' '), '-b', site.bootstrap]);
    if (isDone(result)) return result;
    note(`${line} is repeated: ${result.stderr.trim()}`);
    throw new Error(JSON.stringify(result));
  });
}
