import { globSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { type NodeProperties, ONE_REPLICA, SHORT_TIMEOUTS } from '../../support/config/node-properties.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { FileSystem } from '../../support/volume/cloud-volume.ts';
import { PoweredMachine } from '../../support/volume/powered-machine.ts';

/** Short periods and few partitions. No key here concerns durability. */
const PROPERTIES: NodeProperties = {
  'broker.heartbeat.interval.ms': '500',
  'broker.session.timeout.ms': '3000',
  'log.cleaner.backoff.ms': '200',
  'log.segment.delete.delay.ms': '1000',
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'share.coordinator.state.topic.num.partitions': '3',
};
const ONE_SHARE_REPLICA: NodeProperties = {
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
};
const WRITTEN_BACK_FILES = 8;

/** A node that is broker and controller, with a log directory on each of its machine's two disks. */
export interface SiteNode {
  readonly id: number;
  readonly machine: PoweredMachine;
  readonly logDirs: readonly string[];
  readonly metricsPort: number;
  readonly process: BrokerProcess;
}

export interface Site {
  readonly cluster: ClusterProcess;
  readonly nodes: readonly SiteNode[];
}

export async function startSite(
  folder: string,
  fileSystem: FileSystem,
  nodeCount: number,
  properties: NodeProperties,
): Promise<Site> {
  const places: Omit<SiteNode, 'process'>[] = [];
  for (let id = 1; id <= nodeCount; id++) {
    const machine = await PoweredMachine.create(join(folder, `machine-${id}`), fileSystem, 2);
    const logDirs = machine.mountPoints.map(mountPoint => join(mountPoint, 'data'));
    places.push({ id, machine, logDirs, metricsPort: await freePort() });
  }
  const launch = odradek();
  const cluster = await ClusterProcess.create({
    workDirectory: folder,
    baseProperties: nodeCount === 1 ? { ...ONE_REPLICA, ...ONE_SHARE_REPLICA } : SHORT_TIMEOUTS,
    properties: { ...PROPERTIES, ...properties },
    nodes: places.map(({ id, machine, logDirs, metricsPort }) => ({
      id,
      roles: ['broker', 'controller'],
      launch: machine.hosting(launch),
      dataDirectory: logDirs[0]!,
      properties: { 'log.dirs': logDirs.join(), 'metrics.listener': `127.0.0.1:${metricsPort}` },
    })),
  });
  await cluster.start();
  return { cluster, nodes: places.map(place => ({ ...place, process: cluster.node(place.id).process })) };
}

export function cutPower(nodes: readonly SiteNode[]): Promise<void> {
  return PoweredMachine.cutPower(
    nodes.map(({ machine }) => machine),
    nodes.map(({ process }) => process),
  );
}

/** The kernel writes each file back at a time of its own. This makes now that time for a few segments of a node. */
export async function writeSomeSegmentsBack({ logDirs }: SiteNode, random: SimRandom): Promise<void> {
  const paths = globSync(logDirs.map(logDir => `${logDir}/*/*.log`)).sort();
  for (let count = 0; count < WRITTEN_BACK_FILES; count++) {
    const file = await open(random.pick(paths)).catch((error: NodeJS.ErrnoException) => {
      // The cleaner or a move has removed the segment.
      if (error.code !== 'ENOENT') throw error;
      return undefined;
    });
    await file?.datasync().finally(() => file.close());
  }
}
