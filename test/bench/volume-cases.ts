import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createTopic, reassign, waitForReassignment } from '../support/processes/cluster-process-admin.ts';
import { until } from '../support/runner/until.ts';
import type { FileSystem, VolumeLimits } from '../support/volume/cloud-volume.ts';
import { batch } from '../support/wire/raw-batch.ts';
import { waitForLeaders } from '../support/wire/serving-topics.ts';
import { writeBack } from '../support/volume/write-back.ts';
import { cost, type Figures, percentiles, type Scale, timed, type WarmCase } from './bench-case.ts';
import { Load, produceRequests } from './load.ts';
import { UNCOMPRESSED, WINDOW } from './produce-cases.ts';
import { type Services, serviceClients, steadySchedule } from './service-load.ts';
import type { Setup, WarmBrokers } from './warm-brokers.ts';

/** Brokers on imitated cloud volumes. */

const MB = 1e6;
const PATIENCE_MS = 300_000;
const BUSY_VOLUME: VolumeLimits = { latencyMs: 1, bytesPerSecond: 60 * MB, operationsPerSecond: 3_000 };
const REBOOT_VOLUME: VolumeLimits = { ...BUSY_VOLUME, bytesPerSecond: 125 * MB };
const BACKLOG_BYTES = 1_500 * MB;
const BACKLOG_PARTITIONS = [0, 1, 2, 3];
const LIVE_RATE = 1_000;
const LIVE: Services = {
  producers: 4,
  lingerMs: 5,
  valueBytes: 1_000,
  groups: [{ topics: [0], members: 2 }],
};

const setupOn = (fileSystem: FileSystem): Setup => ({
  nodes: 3,
  hasTls: true,
  fileSystem,
  properties: { 'group.initial.rebalance.delay.ms': '500' },
});
const SETUPS = { ext4: setupOn('ext4'), xfs: setupOn('xfs') };

/** A topic of four partitions whose only replicas are on the broker `id`. */
async function backlogOn(brokers: WarmBrokers, id: number, scale: Scale): Promise<string> {
  const name = brokers.newTopicName();
  const partitions = BACKLOG_PARTITIONS.length;
  const assignments = BACKLOG_PARTITIONS.map(() => [id]);
  await createTopic(brokers.cluster, {
    name,
    partitions,
    assignments,
    configs: { 'min.insync.replicas': '1' },
  });
  await waitForLeaders(brokers.port, [name], partitions);
  const [{ port }, batches] = [brokers.nodes[id - 1]!, await UNCOMPRESSED.batches()];
  const senders = BACKLOG_PARTITIONS.map(at => ({ port, requests: produceRequests(name, [at], batches) }));
  const load = Load.produce(senders, WINDOW);
  await load.run(600, BACKLOG_BYTES * scale.share);
  await load.stop();
  await writeBack(brokers.volumes[id - 1]!.mountPoint);
  return name;
}

function bytesIn(folders: readonly string[]): number {
  const paths = folders.flatMap(folder => readdirSync(folder).map(name => join(folder, name)));
  return paths.filter(path => path.endsWith('.log')).reduce((sum, path) => sum + statSync(path).size, 0);
}

/** The work of one round beside the live traffic. */
interface Backlog {
  before(): Promise<void>;
  /** Resolves with the number of bytes that it has moved. */
  move(): Promise<number>;
}

function besideBacklog(
  kind: string,
  about: string,
  fileSystem: FileSystem,
  backlogOf: (brokers: WarmBrokers, scale: Scale) => Promise<Backlog>,
): WarmCase {
  return {
    name: `volume-${kind}${fileSystem === 'xfs' ? '-xfs' : ''}`,
    about: `1,000 records a second on three brokers with ${fileSystem} at 60 MB/s, while ${about}`,
    setup: SETUPS[fileSystem],
    warmUpSeconds: 20,
    figures: {
      'live p99': { ...cost('ms'), barValue: 100 },
      'rate of the backlog': {
        unit: 'MB/s',
        barValue: (0.7 * BUSY_VOLUME.bytesPerSecond) / MB,
        better: 'more',
      },
    },
    async prepare(brokers, scale) {
      const topic = await brokers.createTopic({ partitions: 24 });
      const backlog = await backlogOf(brokers, scale);
      const run = await serviceClients(brokers, LIVE);
      const schedule = steadySchedule(LIVE, LIVE_RATE, [2 * scale.roundSeconds, scale.sustainedSeconds]);
      return async (): Promise<Figures> => {
        await backlog.before();
        await brokers.limitVolumes(BUSY_VOLUME);
        let moving: Promise<number> | undefined;
        const rateOfMove = async (): Promise<number> => {
          const startedAt = performance.now();
          return (await backlog.move()) / MB / ((performance.now() - startedAt) / 1_000);
        };
        const [live] = await run([topic], schedule, () => void (moving ??= rateOfMove()).catch(() => {}));
        const rate = await moving!;
        await brokers.limitVolumes(undefined);
        return { 'live p99': percentiles(live!.endToEndMs, [0.99])[0], 'rate of the backlog': rate };
      };
    },
  };
}

async function replay(brokers: WarmBrokers, scale: Scale): Promise<Backlog> {
  const topic = await backlogOn(brokers, 1, scale);
  const readers = BACKLOG_PARTITIONS.map(at => ({ port: brokers.port, topic, partitions: [at] }));
  return {
    before: () => brokers.volumes[0]!.forget(brokers.partitionFolders(topic)),
    async move() {
      const load = Load.fetch(readers, 'end');
      return (await load.run(PATIENCE_MS / 1_000).finally(() => load.stop())).bytes;
    },
  };
}

async function newReplica(brokers: WarmBrokers, scale: Scale): Promise<Backlog> {
  const topic = await backlogOn(brokers, 2, scale);
  const bytes = bytesIn(brokers.partitionFolders(topic));
  const moveTo = async (...ids: number[]): Promise<void> => {
    const replicas = new Map(BACKLOG_PARTITIONS.map(partition => [partition, ids]));
    await reassign(brokers.cluster, topic, replicas);
    await waitForReassignment(brokers.cluster, topic, replicas, PATIENCE_MS);
  };
  return {
    async before() {
      await moveTo(2);
      const isRemoved = () => brokers.partitionFolders(topic).length === BACKLOG_PARTITIONS.length;
      await until('the removal of the copies', isRemoved, { timeout: PATIENCE_MS });
      await writeBack(brokers.volumes[0]!.mountPoint);
    },
    // The copy counts when it is on the volume, and not when it has reached the page cache.
    async move() {
      await moveTo(2, 1);
      await writeBack(brokers.volumes[0]!.mountPoint);
      return bytes;
    },
  };
}

const SEGMENTS = 8;

const reboot: WarmCase = {
  name: 'volume-reboot',
  about: 'one broker with 1,000 partitions and cold caches, on ext4 at 3,000 operations a second',
  setup: { nodes: 1, fileSystem: 'ext4' },
  warmUpSeconds: 1,
  figures: {
    start: cost('ms'),
    'start after kill -9': cost('ms'),
    stop: cost('ms'),
    'operations of a start': { unit: 'operations' },
    'operations of a stop': { unit: 'operations' },
  },
  async prepare(brokers, scale) {
    const [broker, volume, partitions] = [brokers.nodes[0]!, brokers.volumes[0]!, scale.partitionsPerTopic];
    const topic = await brokers.createTopic({ partitions, configs: { 'segment.ms': '1' } });
    const all = Array.from({ length: partitions }, (_, partition) => partition);
    /** Begins a new segment in each partition. */
    const write = async (): Promise<void> => {
      await volume.limit(undefined);
      const requests = produceRequests(topic, all, [batch({ baseTimestamp: Date.now() })]);
      const load = Load.produce([{ port: broker.port, requests }], 1);
      await load.run(600, 1);
      await load.stop();
      await sleep(scale.settleMs / 5);
      await writeBack(volume.mountPoint);
    };
    const start = async (): Promise<number> => {
      await volume.remount();
      await volume.limit(REBOOT_VOLUME);
      return timed(() => broker.start().then(() => waitForLeaders(broker.port, [topic], partitions)));
    };
    for (let count = 1; count < SEGMENTS; count++) await write();
    return async () => {
      await write();
      await volume.limit(REBOOT_VOLUME);
      const figures: Figures = { stop: await broker.stop() };
      figures['operations of a stop'] = (await volume.limit(undefined)).operations;
      figures['start'] = await start();
      figures['operations of a start'] = (await volume.limit(undefined)).operations;
      await write();
      await broker.kill();
      figures['start after kill -9'] = await start();
      await volume.limit(undefined);
      return figures;
    };
  },
};

export const VOLUME_CASES: readonly WarmCase[] = [
  ...(['ext4', 'xfs'] as const).flatMap(fileSystem => [
    besideBacklog('replay', 'consumers read 1.5 GB of old records', fileSystem, replay),
    besideBacklog('new-replica', 'a broker receives 1.5 GB of new replicas', fileSystem, newReplica),
  ]),
  reboot,
];
