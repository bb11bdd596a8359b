import type { HealthMonitor } from '../../src/broker/healing/health/health-monitor.ts';
import { Condition, type HealthReport } from '../../src/common/protocol/broker-health.ts';
import type { ScenarioSteps } from './scenario-steps.ts';
import type { ClusterNode } from './sim-node.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

/** A write that takes this long makes a disk count as slow, so that the next writes leave the event loop. */
const SLOW_WRITE_MS = 60;
const STALL_AFTER_MS = 400;

/** Makes a running broker sick for `ms`. Returns the cure. */
type Sickness = (world: World, node: ClusterNode, ms: number) => () => void;

function othersOf(world: World, node: ClusterNode): ClusterNode[] {
  return world.nodes.filter(each => each !== node);
}

function dropCalls(world: World, pairs: readonly (readonly [ClusterNode, ClusterNode])[]): () => void {
  const set = (isDropped: boolean): void => {
    for (const [from, to] of pairs) world.network.dropCalls(from.host, to.host, isDropped);
  };
  set(true);
  return () => set(false);
}

function fillDisk(node: ClusterNode, sparedPath: string | undefined): () => void {
  const { faults } = node.disk;
  faults.bytesLeft = 0;
  faults.sparedPath = sparedPath;
  return () => {
    faults.bytesLeft = Number.POSITIVE_INFINITY;
    faults.sparedPath = undefined;
  };
}

/** The ways in which a broker half works. */
export const SICKNESSES = {
  outgoing: (world, node) =>
    dropCalls(
      world,
      othersOf(world, node).map(other => [node, other]),
    ),
  incoming: (world, node) =>
    dropCalls(
      world,
      othersOf(world, node).map(other => [other, node]),
    ),
  /** The link to the next broker loses 30 % of its packets. */
  lossyLink(world, node) {
    const brokers = world.nodes.filter(each => each.isBroker);
    const peer = brokers[(brokers.indexOf(node) + 1) % brokers.length]!;
    const links = [world.network.link(node.host, peer.host), world.network.link(peer.host, node.host)];
    for (const link of links) link.loss = 0.3;
    return () => {
      for (const link of links) link.loss = 0;
    };
  },
  fullDataDisk: (_, node) => fillDisk(node, `${node.config.metadataLogDir}/__cluster_metadata-0`),
  fullMetadataDisk: (_, node) => fillDisk(node, undefined),
  stallingDisk(world, node, ms) {
    const { faults } = node.disk;
    const slow = { path: /^(?!.*__cluster_metadata).*\.log$/, ms: SLOW_WRITE_MS };
    faults.slowWrites = slow;
    world.scheduler.after(STALL_AFTER_MS, 'the disk stalls', () => {
      slow.ms = ms;
    });
    return () => {
      faults.slowWrites = undefined;
    };
  },
  /** The broker is healthy, and reports that its disks stall. One such report arrives again after the cure. */
  falseAlarm(world, node, ms) {
    const { parts, features } = Reflect.get(node.server!, 'brokerServer');
    const monitor: HealthMonitor = features.healing.monitor;
    const { brokerEpoch } = parts.lifecycle;
    const truthful = monitor.report;
    const logManager = node.server!.services!.logManager;
    const directories = node.logDirs.map(path => ({
      id: logManager.directoryIdOf(path)!,
      fullness: Condition.HEALTHY,
      stall: Condition.FAILING,
    }));
    let last: HealthReport | null = null;
    monitor.report = () => {
      const report = truthful.call(monitor);
      last = report && { ...report, directories };
      return last;
    };
    return () => {
      monitor.report = truthful;
      world.scheduler.after(ms / 2, 'a late report', () => {
        const active = world.activeController();
        if (active === undefined || active.process.isPaused) return;
        active.server?.controllerServices?.controller.healer.takeHealthReport(node.id, brokerEpoch, last);
        world.sometimes('a report of health arrived late');
      });
    };
  },
} satisfies Record<string, Sickness>;

export type SicknessKind = keyof typeof SICKNESSES;

/** A broker that leads partitions is sick for long enough to hand them over. Returns the time that this takes, in ms. */
export function beginSickBroker(world: World, random: SimRandom, steps: ScenarioSteps): number | undefined {
  const ledBy = (node: ClusterNode): number =>
    [...(node.server?.services?.replicaManager.partitions() ?? [])].filter(each => each.isLeader).length;
  const leaders = world.nodes.filter(node => node.isUp && !node.diskFailed && ledBy(node) > 0);
  if (leaders.length === 0) return undefined;
  const node = random.pick(leaders);
  const kind = random.pick(Object.keys(SICKNESSES) as SicknessKind[]);
  const isFull = kind === 'fullDataDisk' || kind === 'fullMetadataDisk';
  if (isFull ? !world.mayDie(node) : node.disk.faults.slowWrites !== undefined) return undefined;
  const ms = node.config.int('healing.handover.timeout.ms') * random.scaled(1, 4);
  world.note(`${node.process.name} is sick for ${Math.round(ms)} ms: ${kind}`);
  steps.node = node;
  steps.onEnd(SICKNESSES[kind](world, node, ms));
  if (isFull) {
    // An fsync or a truncation cannot wait for room, and takes its directory offline.
    node.diskFailed = true;
    steps.onEnd(() => {
      if (node.server?.services?.logManager.hasOfflineLogDirs === false) node.diskFailed = false;
      else {
        world.kill(node);
        world.start(node);
      }
    });
  }
  steps.when(() => {
    const hasHandedOver =
      node.isUp && ledBy(node) === 0 && world.metadata()?.cluster.isActive(node.id) === true;
    if (hasHandedOver)
      world.sometimes(kind === 'falseAlarm' ? 'a false alarm moved leaders' : 'a sick broker handed over');
    return hasHandedOver;
  });
  return ms;
}
