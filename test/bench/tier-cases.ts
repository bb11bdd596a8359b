import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  ListOffsetsRequest,
  ListOffsetsResponse,
} from '../../src/common/protocol/messages/02-list-offsets.ts';
import {
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
} from '../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { localTieredProperties } from '../support/local-tiered-storage.ts';
import { odradek } from '../support/odradek-process.ts';
import { projectRoot } from '../support/project.ts';
import { startCommand } from '../support/run-command.ts';
import { type PartCase, percentiles, timed, type WarmCase } from './bench-case.ts';
import { BenchConnection, check } from './bench-connection.ts';
import { Channel } from './channel.ts';
import { dropFromCache, filledTopic } from './fetch-cases.ts';
import { PacedProducer } from './paced-producer.ts';
import { MovingFetch } from './prebuilt-requests.ts';
import { cost } from './produce-cases.ts';
import { type Setup, WarmBrokers, writeBack } from './warm-brokers.ts';

/** Copies to tiered storage, and reads from it. */

const GB = 1e9;
const MB = 1e6;
const PARTITIONS = [0, 1, 2, 3];
const MANY_PARTITIONS = Array.from({ length: 100 }, (_, partition) => partition);
const STORE_DELAY_MS = 50;
const SLOW_STORE = join(projectRoot, '.bench/build/test/bench/slow-store.js');
const PATIENCE_MS = 120_000;
const TOPIC_RESOURCE = 2;
export const Special = { LATEST: -1, EARLIEST_LOCAL: -4, LATEST_TIERED: -5 } as const;

/** Both kinds of broker notice within a fraction of a second that a segment can be copied or deleted. */
const PROPERTIES = {
  'log.segment.bytes': String(64 * 1024 * 1024),
  'log.retention.ms': '-1',
  'log.retention.check.interval.ms': '100',
  'remote.log.manager.task.interval.ms': '200',
};

const LOCAL_TIER: Setup = {
  nodes: 1,
  properties: PROPERTIES,
  propertiesIn(folder) {
    mkdirSync(join(folder, 'tier'));
    return localTieredProperties(join(folder, 'tier'));
  },
};

export const tierCopyAndRead: WarmCase = {
  name: 'tier-directory',
  about:
    '500 MB in 4 partitions go to a directory in the layout of LocalTieredStorage, and 4 consumers read them back from the disk',
  setup: LOCAL_TIER,
  warmUpSeconds: 10,
  figures: {
    'remote reads': { unit: 'MB/s', better: 'more', barRatio: 1.2 },
    'broker CPU to read': cost('s/GB'),
    'broker CPU to copy': cost('s/GB', 1),
    'resident memory': cost('MB', 0.4),
  },
  prepare: (brokers, scale) => async () => {
    const { topic } = await filledTopic(brokers, PARTITIONS.length, 0.5 * GB * scale.share);
    const sizes = PARTITIONS.map(partition => logBytes(brokers, topic, partition));
    const bytes = sizes.reduce((sum, size) => sum + size);
    const [, copyCpu] = await brokers.withCpu(() => moveToTier(brokers.port, topic, PARTITIONS));
    // Old records are not in the page cache when they are read. Only Apache Kafka's copies would be.
    await writeBack(brokers.folder.path);
    await dropFromCache([join(brokers.folder.path, 'tier')]);
    const [readMs, readCpu] = await brokers.withCpu(() =>
      timed(() =>
        Promise.all(sizes.map((size, partition) => readFromStart(brokers.port, topic, [partition], size))),
      ),
    );
    const resident = brokers.residentMb();
    await brokers.deleteTopics([topic]);
    return {
      'remote reads': bytes / MB / (readMs / 1000),
      'broker CPU to read': readCpu / (bytes / GB),
      'broker CPU to copy': copyCpu / (bytes / GB),
      'resident memory': resident,
    };
  },
};

export const tierSlowStore: PartCase = {
  name: 'tier-slow-store',
  about: `300 MB go to an S3 server that takes ${STORE_DELAY_MS} ms for each request, and one consumer reads them back, beside a client that sends 10 KB every 5 ms`,
  figures: {
    'cold consumer': { unit: 'MB/s', better: 'more', barValue: 100 },
    'its first record': { unit: 'ms', better: 'less', barValue: 300 },
    'produce p99, store idle': cost('ms'),
    'produce p99 during the copy': { unit: '× idle', better: 'less', barValue: 2 },
    'produce p99 during the read': { unit: '× idle', better: 'less', barValue: 2 },
    'downloads for a consumer of 100 partitions': { unit: '× delivered', better: 'less', barValue: 1.2 },
  },
  async runPart(scale) {
    const store = startCommand(process.execPath, [SLOW_STORE, String(STORE_DELAY_MS)], {
      timeoutMs: 600_000,
    });
    let brokers: WarmBrokers | undefined;
    let producer: PacedProducer | undefined;
    try {
      const nextLine = (): Promise<string> =>
        Promise.race([
          new Promise<string>(resolve => store.child.stdout!.once('data', line => resolve(String(line)))),
          store.result.then(({ stderr }) => Promise.reject(new Error(`the store has ended: ${stderr}`))),
        ]);
      const takeDownloaded = async (): Promise<number> => {
        store.child.kill('SIGUSR2');
        return Number(await nextLine());
      };
      const properties = { ...PROPERTIES, ...(JSON.parse(await nextLine()) as Record<string, string>) };
      brokers = await WarmBrokers.start(odradek(), { nodes: 1, properties });
      const { port } = brokers;
      const { topic } = await filledTopic(brokers, 1, 0.3 * GB * scale.share);
      const bytes = logBytes(brokers, topic, 0);
      // The first tiered topic creates the catalog and starts the workers, which happens once in a cluster's life.
      await moveToTier(port, (await filledTopic(brokers, 1, MB)).topic, [0]);
      const paced = (producer = new PacedProducer({ port }, await brokers.createTopic({ partitions: 1 })));
      const withP99 = async <T>(work: () => Promise<T>): Promise<[T, number]> => {
        paced.takeLatencies();
        return [await work(), percentiles(paced.takeLatencies(), [0.99])[0]];
      };
      await sleep(scale.roundSeconds * 250);
      const [, idle] = await withP99(() => sleep(scale.roundSeconds * 1000));
      const [, copying] = await withP99(() => moveToTier(port, topic, [0]));
      const [{ firstMs, allMs }, reading] = await withP99(() => readFromStart(port, topic, [0], bytes));
      const wide = await wideReadRatio(brokers, 0.2 * GB * scale.share, takeDownloaded);
      return {
        'cold consumer': bytes / MB / (allMs / 1000),
        'its first record': firstMs,
        'produce p99, store idle': idle,
        'produce p99 during the copy': copying / idle,
        'produce p99 during the read': reading / idle,
        'downloads for a consumer of 100 partitions': wide,
      };
    } finally {
      producer?.end();
      await brokers?.dispose();
      store.child.kill();
    }
  },
};

/** The bytes that the broker downloads for each byte that a consumer of many partitions gets. */
async function wideReadRatio(
  brokers: WarmBrokers,
  topicBytes: number,
  takeDownloaded: () => Promise<number>,
): Promise<number> {
  const { topic } = await filledTopic(brokers, MANY_PARTITIONS.length, topicBytes);
  const bytes = MANY_PARTITIONS.reduce((sum, partition) => sum + logBytes(brokers, topic, partition), 0);
  await moveToTier(brokers.port, topic, MANY_PARTITIONS);
  await takeDownloaded();
  await readFromStart(brokers.port, topic, MANY_PARTITIONS, bytes);
  return (await takeDownloaded()) / bytes;
}

function logBytes(brokers: WarmBrokers, topic: string, partition: number): number {
  const folder = join(brokers.nodes[0]!.dataDirectory, `${topic}-${partition}`);
  const names = readdirSync(folder).filter(name => name.endsWith('.log'));
  return names.reduce((sum, name) => sum + statSync(join(folder, name)).size, 0);
}

/** Makes a topic tiered, and waits until the broker's disk has none of its records. */
async function moveToTier(port: number, topic: string, partitions: readonly number[]): Promise<void> {
  const connection = await BenchConnection.open(port);
  const configs = Object.entries({ 'remote.storage.enable': 'true', 'local.retention.ms': '1' }).map(
    ([name, value]) => ({ name, value, configOperation: 0 }),
  );
  const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configs }];
  const ends = await offsetsAt(connection, topic, partitions, Special.LATEST);
  const { responses } = await connection.send(
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
    1,
    {
      resources,
    },
  );
  check('IncrementalAlterConfigs', responses[0]!.errorCode);
  await untilOffsets(connection, topic, Special.EARLIEST_LOCAL, ends, 100);
  connection.close();
}

/** In the order of `partitions`; -1 for a partition with an error. */
async function offsetsAt(
  connection: BenchConnection,
  name: string,
  partitions: readonly number[],
  timestamp: number,
): Promise<number[]> {
  const topics = [{ name, partitions: partitions.map(partitionIndex => ({ partitionIndex, timestamp })) }];
  const answer = await connection.send(ListOffsetsRequest, ListOffsetsResponse, 9, { replicaId: -1, topics });
  const found = answer.topics[0]!.partitions;
  return partitions.map(partition => Number(found.find(each => each.partitionIndex === partition)!.offset));
}

/** Waits until ListOffsets answers `wanted`, which has an offset for each partition from 0 on. */
export async function untilOffsets(
  connection: BenchConnection,
  topic: string,
  timestamp: number,
  wanted: readonly number[],
  everyMs: number,
): Promise<void> {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    const offsets = await offsetsAt(connection, topic, [...wanted.keys()], timestamp);
    if (offsets.join() === wanted.join()) return;
    if (performance.now() > deadline)
      throw new Error(`${topic} has the offsets ${offsets} at ${timestamp}, not ${wanted}`);
    await sleep(everyMs);
  }
}

/** Fetches `bytes` as a consumer with default settings does: 1 MiB of each partition, one request after another. */
function readFromStart(
  port: number,
  topic: string,
  partitions: readonly number[],
  bytes: number,
): Promise<{ firstMs: number; allMs: number }> {
  return new Promise((resolve, reject) => {
    const fetch = new MovingFetch(topic, partitions, 500);
    const startedAt = performance.now();
    let firstMs: number | undefined;
    let left = bytes;
    const onAnswer = (answer: Buffer, start: number): void => {
      const allMs = performance.now() - startedAt;
      fetch.take(answer, start);
      left -= fetch.bytes;
      if (left < bytes) firstMs ??= allMs;
      if (allMs > PATIENCE_MS) throw new Error(`${left} bytes of ${topic} do not come`);
      if (left > 0) {
        channel.write(fetch.request);
        return;
      }
      channel.end();
      resolve({ firstMs: firstMs!, allMs });
    };
    const channel = new Channel({ port }, { onAnswer, onFailure: reject });
    channel.write(fetch.request);
  });
}
