import { setTimeout as sleep } from 'node:timers/promises';
import type { FileSystem, VolumeLimits } from '../support/volume/cloud-volume.ts';
import { batch } from '../support/wire/raw-batch.ts';
import { waitForLeaders } from '../support/wire/serving-topics.ts';
import { writeBack } from '../support/volume/write-back.ts';
import { type Backlog, cleaning, newReplica, replay, restore } from './backlogs.ts';
import {
  cost,
  type FigureInfo,
  type Figures,
  percentiles,
  type Scale,
  timed,
  type WarmCase,
} from './bench-case.ts';
import { Load, produceRequests } from './load.ts';
import { sendersTo, UNCOMPRESSED, WINDOW } from './produce-cases.ts';
import { type Services, serviceClients, steadySchedule } from './service-load.ts';
import type { Setup, WarmBrokers } from './warm-brokers.ts';

/** Brokers on imitated cloud volumes. */

const MB = 1e6;
const BUSY_VOLUME: VolumeLimits = { latencyMs: 1, bytesPerSecond: 60 * MB, operationsPerSecond: 3_000 };
const REBOOT_VOLUME: VolumeLimits = { ...BUSY_VOLUME, bytesPerSecond: 125 * MB };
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
  properties: { 'group.initial.rebalance.delay.ms': '500', 'log.cleaner.backoff.ms': '500' },
});
const [EXT4, XFS] = [setupOn('ext4'), setupOn('xfs')];
const WITH_BACKUP: Setup = { ...EXT4, hasBackup: true };
const ONE_VOLUME: Setup = { nodes: 1, fileSystem: 'ext4' };
const THIRD: FigureInfo = { unit: '% of the volume', barValue: 33, better: 'more' };

function besideBacklog(
  kind: string,
  about: string,
  setup: Setup,
  backlogOf: (brokers: WarmBrokers, scale: Scale) => Promise<Backlog>,
): WarmCase {
  const { fileSystem } = setup;
  return {
    name: `volume-${kind}${fileSystem === 'xfs' ? '-xfs' : ''}`,
    about: `1,000 records a second on three brokers with ${fileSystem} at 60 MB/s, while ${about}`,
    setup,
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

const shared: WarmCase = {
  name: 'volume-shared',
  about: 'one broker with ext4 at 60 MB/s gets the load of raw-produce, while consumers read old records',
  setup: ONE_VOLUME,
  isAboutOdradek: true,
  isSustained: true,
  // The volume sets the rates, so no compiler matters.
  warmUpSeconds: 0,
  figures: { writes: THIRD, reads: THIRD },
  async prepare(brokers, scale) {
    const backlog = await replay(brokers, scale);
    const volume = brokers.volumes[0]!;
    return () =>
      brokers.withTopic(UNCOMPRESSED, async topic => {
        await backlog.before();
        await volume.limit(BUSY_VOLUME);
        const producers = Load.produce(await sendersTo(brokers, topic, UNCOMPRESSED), WINDOW);
        const moving = backlog.move();
        const { seconds } = await producers.run(scale.sustainedSeconds);
        const { writtenBytes, readBytes } = await volume.limit(undefined);
        await Promise.all([producers.stop(), moving]);
        const shareOf = (bytes: number) => (100 * bytes) / seconds / BUSY_VOLUME.bytesPerSecond;
        return { writes: shareOf(writtenBytes), reads: shareOf(readBytes) };
      });
  },
};

const SEGMENTS = 8;

const reboot: WarmCase = {
  name: 'volume-reboot',
  about: 'one broker with 1,000 partitions and cold caches, on ext4 at 3,000 operations a second',
  setup: ONE_VOLUME,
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
  ...[XFS, EXT4].flatMap(setup => [
    besideBacklog('replay', 'consumers read 1.5 GB of old records', setup, replay),
    besideBacklog('new-replica', 'a broker receives 1.5 GB of new replicas', setup, newReplica),
  ]),
  { ...besideBacklog('cleaner', 'a broker compacts 750 MB', EXT4, cleaning), isAboutOdradek: true },
  besideBacklog('restore', 'a topic of 1.5 GB is restored from the backup', WITH_BACKUP, restore),
  shared,
  reboot,
];
