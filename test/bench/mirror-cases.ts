import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  BATCH_LENGTH_POSITION,
  LOG_OVERHEAD,
  RECORD_BATCH_OVERHEAD,
} from '../../src/common/record/record-batch.ts';
import { NODES_VARIABLE } from '../../src/common/runtime/memory-budget.ts';
import type { BrokerLaunch } from '../support/processes/broker-process.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { fetchConnect } from '../support/apache-kafka-connect/connect-worker.ts';
import { installDelayLine } from '../support/distance/far-hosts.ts';
import { freePort } from '../support/processes/free-ports.ts';
import { odradek } from '../support/processes/odradek-process.ts';
import { Sandbox } from '../support/faults/sandbox.ts';
import { TURN_MAX_MS } from '../support/loop-probe/turn-bound.ts';
import { writeBack } from '../support/volume/write-back.ts';
import { LoopProbe } from '../support/loop-probe/loop-probe.ts';
import {
  type AtEnd,
  cost,
  type Figures,
  type PartCase,
  percentiles,
  type Scale,
  timed,
  type WarmCase,
} from './bench-case.ts';
import { clientBatches } from './client-batches.ts';
import { clientOf, mirrorMaker, ownMirror, SOURCE_CLUSTER_ID, TARGET_PROPERTIES } from './copiers.ts';
import { awaitRecords, checkCopy, type Filling, fill, lagsOf, recordsOf, slowLink } from './mirror-loads.ts';
import { MODE_PROPERTIES, type Properties } from './modes.ts';
import { WarmBrokers } from './warm-brokers.ts';

const MB = 1e6;
const PARTITIONS = 4;
/** The batches of each partition in a first copy. */
const DEPTH = 400;
const BATCH_EVERY_MS = 10;

/** The source is not measured, so it has the same mode in every run. */
async function startSource(atEnd: AtEnd, own: Properties = {}): Promise<WarmBrokers> {
  const properties = { ...MODE_PROPERTIES.odradek['page-cache'], ...own };
  const source = await WarmBrokers.start(odradek(), { nodes: 1, clusterId: SOURCE_CLUSTER_ID, properties });
  atEnd(() => source.dispose());
  return source;
}

async function filled(source: WarmBrokers, shape: Omit<Filling, 'topic'>): Promise<Filling> {
  const filling = { ...shape, topic: await source.createTopic(shape) };
  await fill(source.port, filling);
  return filling;
}

const bytesOf = ({ partitions, depth, batches }: Filling): number =>
  (partitions * depth * Buffer.concat(batches).length) / batches.length;

/** Both sides of the case copy the same topic of the same broker. */
let shared: { readonly source: WarmBrokers; readonly old: Filling } | undefined;

export const mirrorCopy: WarmCase = {
  name: 'mirror-copy',
  about: 'a first copy of 200 MB in lz4 batches of 500 × 1 KB, and then 16,000 new records a second',
  setup: { nodes: 1, properties: TARGET_PROPERTIES },
  rival: 'MirrorMaker',
  warmUpSeconds: 15,
  figures: {
    'first copy': { unit: 'MB/s', better: 'more', barRatio: 2 },
    'CPU of the first copy': cost('s/GB', 0.5),
    'median lag': cost('ms'),
    'lag p99': { ...cost('ms'), barValue: 1000 },
    'CPU in the steady state': cost('% of a core'),
  },
  async prepare(target, scale, atEnd) {
    if (shared === undefined) {
      const source = await startSource(atEnd);
      const [batches, depth] = [await clientBatches('lz4', 'large'), Math.ceil(DEPTH * scale.share)];
      shared = { source, old: await filled(source, { partitions: PARTITIONS, batches, depth }) };
      atEnd(() => (shared = undefined));
    }
    const { source, old } = shared;
    const copier = target.name.startsWith('odradek')
      ? ownMirror(source.port, target.port, atEnd)
      : await mirrorMaker(
          `127.0.0.1:${source.port}`,
          {
            bootstrap: `127.0.0.1:${target.port}`,
            folder: target.folder.path,
            deleteTopics: topics => target.deleteTopics(topics),
          },
          atEnd,
        );
    const client = clientOf(target.port);
    atEnd(() => client.close());
    const copied = (filling: Filling, count = recordsOf(filling)) =>
      awaitRecords(client, target.port, filling, count);
    const verify = (filling: Filling) =>
      checkCopy(client, target.port, filling, batch => Array.from(batch.records(), ({ value }) => value!));

    /** Returns the seconds that `work` took, and the CPU seconds of the copier and the target's broker. */
    async function costOf(work: () => Promise<unknown>): Promise<[seconds: number, cpuSeconds: number]> {
      const before = copier.cpuSeconds();
      const [ms, cpuSeconds] = await target.withCpu(() => timed(work));
      return [ms / 1000, cpuSeconds + copier.cpuSeconds() - before];
    }

    async function steadyState(): Promise<Figures> {
      const batches = await clientBatches('lz4', 'small');
      const start = await filled(source, { partitions: PARTITIONS, batches, depth: 1 });
      const all = { ...start, depth: Math.ceil((2500 * scale.roundSeconds) / BATCH_EVERY_MS / PARTITIONS) };
      return copier.withCopy(all.topic, async () => {
        await copied(start);
        let lags: number[] = [];
        const [seconds, cpuSeconds] = await costOf(async () => {
          lags = await lagsOf(source.port, target.port, all, PARTITIONS, BATCH_EVERY_MS);
        });
        await verify(all);
        const [median, p99] = percentiles(lags, [0.5, 0.99]);
        return {
          'median lag': median,
          'lag p99': p99,
          'CPU in the steady state': (100 * cpuSeconds) / seconds,
        };
      });
    }

    async function firstCopy(isWarmUp: boolean): Promise<Figures> {
      await writeBack(target.folder.path);
      return copier.withCopy(old.topic, async () => {
        // The time counts from the first copied record, so it leaves out the start of connectors and tasks.
        const bytes = bytesOf(old) * (1 - (await copied(old, 1)) / recordsOf(old));
        const [seconds, cpuSeconds] = await costOf(() => copied(old));
        if (!isWarmUp) await verify(old);
        return { 'first copy': bytes / MB / seconds, 'CPU of the first copy': (cpuSeconds * 1e9) / bytes };
      });
    }

    return async warmUpSecondsLeft => ({
      ...(await steadyState()),
      ...(await firstCopy(warmUpSecondsLeft !== undefined)),
    });
  },
};

const LINK_BYTES_PER_SECOND = 5 * MB;
const NOISE_BYTES = 48 * 1024;
const SAMPLE_EVERY_MS = 50;

export const mirrorMemory: PartCase = {
  name: 'mirror-memory',
  about: 'a first copy of 1,000 partitions with 147 MB, over a link of 5 MB/s',
  isSustained: true,
  figures: {
    'use of the link': { unit: '%', better: 'more' },
    'peak of accounted memory': { ...cost('% of the total'), barValue: 100 },
    'peak resident memory': cost('MB'),
    'longest turn': { ...cost('ms'), barValue: TURN_MAX_MS },
    'most CPU time of a turn': cost('ms'),
  },
  async runPart(scale, properties) {
    const closers: (() => unknown)[] = [];
    try {
      return await copyOverSlowLink(scale, properties, close => closers.unshift(close));
    } finally {
      for (const close of closers) await close();
    }
  },
};

async function copyOverSlowLink(scale: Scale, properties: Properties, atEnd: AtEnd): Promise<Figures> {
  const linkPort = await freePort();
  const source = await startSource(atEnd, {
    'advertised.listeners': `PLAINTEXT://127.0.0.1:${linkPort}`,
    'log.compressed.batch.validation': 'header',
  });
  await slowLink(linkPort, source.port, LINK_BYTES_PER_SECOND, atEnd);
  // An lz4 header before random bytes: a mirror that decompressed its batches could not copy these.
  const header = (await clientBatches('lz4', 'large'))[0]!.subarray(0, RECORD_BATCH_OVERHEAD);
  const noise = Buffer.concat([header, randomBytes(NOISE_BYTES)]);
  noise.writeInt32BE(noise.length - LOG_OVERHEAD, BATCH_LENGTH_POSITION);
  const filling = await filled(source, { partitions: scale.partitionsPerTopic, batches: [noise], depth: 3 });

  const probe = new LoopProbe(source.folder.path);
  const metrics = `127.0.0.1:${await freePort()}`;
  const target = await ClusterProcess.createSingle(withLeastMemory(probe.watched(odradek(), false)), {
    workDirectory: `${source.folder.path}/target`,
    properties: { ...TARGET_PROPERTIES, ...properties, 'metrics.listener': metrics },
  });
  atEnd(() => target.kill());
  await target.start();
  const client = clientOf(target.port);
  atEnd(() => client.close());

  let [seconds, accounted] = [0, 0];
  const copyAll = async () => {
    const copy = timed(() => awaitRecords(client, target.port, filling, recordsOf(filling), 250));
    for (; seconds === 0; seconds = (await Promise.race([copy, sleep(SAMPLE_EVERY_MS, 0)])) / 1000)
      accounted = Math.max(accounted, await accountedShare(metrics));
    await checkCopy(client, target.port, filling, ({ payload }) => [payload]);
  };
  const mirror = ownMirror(linkPort, target.port, atEnd);
  const residentBefore = target.residentBytes();
  const load = await probe.measure(target, () => mirror.withCopy(filling.topic, copyAll));
  return {
    'use of the link': (100 * bytesOf(filling)) / seconds / LINK_BYTES_PER_SECOND,
    'peak of accounted memory': 100 * accounted,
    'peak resident memory': (residentBefore + load.peakGrowthMiB * 2 ** 20) / MB,
    'longest turn': load.longestStallMs,
    'most CPU time of a turn': load.longestTurnMs,
  };
}

export const mirrorDistance: PartCase = {
  name: 'mirror-distance',
  about: 'a first copy of 100 partitions from a source that is 80 ms away',
  figures: {
    'rate with 0.05 % loss': { unit: 'MB/s', better: 'more' },
    'rate of MirrorMaker 2 with eight tasks': { unit: 'MB/s' },
    'rate beside MirrorMaker 2': { unit: '×', better: 'more', barValue: 1 },
    'use of a link of 100 Mbit/s': { unit: '%', better: 'more', barValue: 70 },
    'median lag of a live topic meanwhile': cost('ms'),
    'lag p99 of a live topic meanwhile': { ...cost('ms'), barValue: 1000 },
  },
  async runPart(scale, properties) {
    await Promise.all([installDelayLine(), fetchConnect()]);
    const sandbox = await Sandbox.of<Figures>('test/bench/distant-copies.ts');
    try {
      return await sandbox.run(scale.name, JSON.stringify(properties));
    } finally {
      sandbox.remove();
    }
  },
};

/** A broker that shares its machine with so many others has the smallest memory total, 64 MiB. */
function withLeastMemory(launch: BrokerLaunch): BrokerLaunch {
  return {
    ...launch,
    command(...args) {
      const command = launch.command(...args);
      return { ...command, env: { ...command.env, [NODES_VARIABLE]: '100000' } };
    },
  };
}

/** The use of all memory budgets of a broker, divided by its total. */
async function accountedShare(metricsAddress: string): Promise<number> {
  const page = await (await fetch(`http://${metricsAddress}/metrics`)).text();
  const sumOf = (name: string): number =>
    [...page.matchAll(new RegExp(`^${name}\\S* (\\S+)$`, 'gm'))].reduce(
      (sum, [, value]) => sum + Number(value),
      0,
    );
  return sumOf('odradek_memory_used_bytes') / sumOf('odradek_memory_total_bytes');
}
