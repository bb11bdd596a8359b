import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { writeOldTopic } from '../support/old-cluster/old-broker.ts';
import { runCommand } from '../support/processes/run-command.ts';
import { writeBack } from '../support/volume/write-back.ts';
import { cost, type Figures, type Scale, type WarmCase, type WarmRound } from './bench-case.ts';
import { waitForLeaders } from '../support/wire/serving-topics.ts';
import { ConsumerThread } from './consumer-thread.ts';
import { provenFloor } from './floor-proof.ts';
import { Load, type LoadResult } from './load.ts';
import { leadIn, measure, sendersTo, UNCOMPRESSED, WINDOW } from './produce-cases.ts';
import { type LoadTarget, ONE_BROKER } from './warm-brokers.ts';

/** Loads of prebuilt Fetch requests. */

const GB = 1e9;
const MB = 1e6;
const PATIENCE_SECONDS = 30;
const PARTITIONS = [0, 1, 2, 3];

/** A topic with uncompressed batches, all written back to the disk. */
async function filledTopic(brokers: LoadTarget, partitions: number, bytes: number): Promise<string> {
  const shape = { ...UNCOMPRESSED, partitions, connections: partitions };
  const topic = await brokers.createTopic(shape);
  const load = Load.produce(await sendersTo(brokers, topic, shape), WINDOW);
  await load.run(600, bytes);
  await load.stop();
  brokers.checkStored?.(load.acknowledgedBytes);
  await writeBack(brokers.folder.path);
  return topic;
}

function segmentsBelow(folder: string): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return names.filter(name => name.endsWith('.log')).map(name => join(folder, name));
}

/** Drops the segments below these folders from the page cache. They must have been written back. */
async function dropFromCache(folders: readonly string[]): Promise<void> {
  for (const path of folders.flatMap(segmentsBelow))
    await runCommand('dd', [`if=${path}`, 'iflag=nocache', 'count=0', 'status=none']);
}

/** Some machines drop idle pages from the page cache although they have free memory. */
export async function readIntoCache(paths: readonly string[]): Promise<void> {
  for (const path of paths) await runCommand('dd', [`if=${path}`, 'of=/dev/null', 'bs=1M', 'status=none']);
}

const READ_FIGURES: WarmCase['figures'] = {
  throughput: { unit: 'MB/s', better: 'more', barRatio: 1 },
  'broker CPU': cost('s/GB', 1.5),
  'latency p99': cost('ms'),
};

function readFigures([{ bytes, seconds, p99Ms, generatorShare }, cpu]: [LoadResult, number]): Figures {
  return {
    throughput: bytes / MB / seconds,
    'broker CPU': cpu / (bytes / GB),
    'latency p99': p99Ms,
    'load generator': 100 * generatorShare,
  };
}

async function fetchRound(target: LoadTarget, scale: Scale): Promise<WarmRound> {
  const topic = await filledTopic(target, PARTITIONS.length, GB * scale.share);
  const readers = PARTITIONS.map(partition => ({ port: target.port, topic, partitions: [partition] }));
  return async () => {
    await readIntoCache(segmentsBelow(target.folder.path));
    return readFigures(await measure(target, Load.fetch(readers, 'rewind'), scale));
  };
}

export const rawFetch: WarmCase = {
  name: 'raw-fetch',
  about: '4 consumers read 1 GB of new records again and again',
  setup: ONE_BROKER,
  figures: READ_FIGURES,
  prepare: fetchRound,
  prepareFloor: async (scale, atEnd) =>
    fetchRound(await provenFloor((await UNCOMPRESSED.batches())[0]!, atEnd), scale),
};

export const coldFetch: WarmCase = {
  name: 'cold-fetch',
  about: '4 consumers read 800 MB that are not in the page cache',
  setup: ONE_BROKER,
  figures: READ_FIGURES,
  async prepare(brokers, scale) {
    const topic = await filledTopic(brokers, PARTITIONS.length, 0.8 * GB * scale.share);
    return async () => {
      await dropFromCache(brokers.partitionFolders(topic));
      const readers = PARTITIONS.map(partition => ({ port: brokers.port, topic, partitions: [partition] }));
      const readOnce = (): Promise<LoadResult> => {
        const load = Load.fetch(readers, 'end');
        return load.run(600).finally(() => load.stop());
      };
      return readFigures(await brokers.withCpu(readOnce));
    };
  },
};

/** The first period of a load that has answers. The TLS handshakes of a cold JVM can outlast a quick round. */
async function firstAnswers(load: Load, seconds: number): Promise<LoadResult> {
  for (let waited = 0; waited < PATIENCE_SECONDS; waited += seconds) {
    const result = await load.run(seconds);
    if (result.requests > 0) return result;
  }
  throw new Error('the broker does not answer');
}

/** Each round needs four partitions that no earlier round has read. */
const UNREAD_PARTITIONS = { full: 320, quick: 16 };

/**
 * The segments are written while the broker is stopped, and no record is fetched twice, so the broker cannot rely on an
 * earlier check. All partitions share the same files by hard links, which keeps them in the page cache.
 */
export const firstFetch: WarmCase = {
  name: 'first-fetch',
  about: '4 consumers read old records that the process has never written or read',
  setup: ONE_BROKER,
  warmUpSeconds: 8,
  // CPU time has no target, because Odradek checks the batches that Apache Kafka sends unread.
  figures: { ...READ_FIGURES, 'broker CPU': cost('s/GB') },
  async prepare(brokers, scale) {
    const [broker, partitions] = [brokers.nodes[0]!, UNREAD_PARTITIONS[scale.name]];
    const topic = await brokers.createTopic({ partitions });
    await broker.stop();
    const { endOffset } = writeOldTopic([broker.dataDirectory], {
      topic,
      partitions,
      firstOffset: 0,
      closedSegments: 2,
      segmentBytes: Math.round(GB * Math.min(1, scale.share)),
      activeBytes: 0,
      batchBytes: (await UNCOMPRESSED.batches())[0]!.length,
    });
    await writeBack(brokers.folder.path);
    await broker.start();
    await waitForLeaders(broker.port, [topic], partitions);
    let unread = 0;
    return async () => {
      if (unread === partitions) throw new Error('all partitions have been read: use fewer rounds');
      await readIntoCache(segmentsBelow(brokers.partitionFolders(topic)[0]!));
      // The readers are far apart in the shared files, so that none finds another's bytes in the processor's cache.
      const readers = PARTITIONS.map(at => ({
        port: brokers.tls?.port ?? broker.port,
        hasTls: brokers.tls !== undefined,
        topic,
        partitions: [unread++],
        offset: Math.floor((at * endOffset) / 8),
      }));
      const readOnce = async (): Promise<LoadResult> => {
        const load = Load.fetch(readers, 'end');
        return firstAnswers(load, scale.roundSeconds).finally(() => load.stop());
      };
      return readFigures(await brokers.withCpu(readOnce));
    };
  },
};

/** With TLS, Apache Kafka also copies the records that it sends. */
export const firstFetchOverTls: WarmCase = {
  ...firstFetch,
  name: 'tls-first-fetch',
  about: 'the load of first-fetch over TLS',
  setup: { nodes: 1, hasTls: true },
  // A JVM encrypts slowly until it has compiled its cipher.
  warmUpSeconds: 20,
  figures: {
    throughput: { unit: 'MB/s', better: 'more' },
    'broker CPU': cost('s/GB', 1),
    'latency p99': cost('ms'),
    'load generator': { unit: '% of a core' },
  },
};

export const oldData: WarmCase = {
  name: 'old-data',
  about:
    'the load of raw-produce for 35 s, while a consumer reads 4 other partitions that are not in the page cache',
  setup: ONE_BROKER,
  isSustained: true,
  figures: {
    produced: { unit: 'MB/s', better: 'more', barRatio: 1 },
    'read from disk': { unit: 'MB/s', better: 'more' },
    'smaller share': { unit: '% of both', better: 'more', barValue: 33 },
    'produce p99': cost('ms', 1),
    'broker CPU': cost('s/GB of both', 1),
  },
  async prepare(brokers, scale, onClose) {
    const old = await filledTopic(brokers, PARTITIONS.length, GB * scale.share);
    const reader = { port: brokers.port, topic: old, partitions: PARTITIONS };
    const consumer = new ConsumerThread();
    onClose(() => consumer.close());
    const readAgainAndAgain = async (seconds: number): Promise<number> => {
      let bytes = 0;
      for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs;) {
        await dropFromCache(brokers.partitionFolders(old));
        bytes += (await consumer.read(reader, Math.max(0, endMs - performance.now()) / 1000)).bytes;
      }
      return bytes;
    };
    return warmUpSecondsLeft =>
      brokers.withTopic(UNCOMPRESSED, async topic => {
        const seconds = warmUpSecondsLeft === undefined ? scale.sustainedSeconds : scale.roundSeconds;
        const producers = Load.produce(await sendersTo(brokers, topic, UNCOMPRESSED), WINDOW);
        await leadIn(producers, scale);
        const [[produced, readBytes], cpu] = await brokers
          .withCpu(() => Promise.all([producers.run(seconds), readAgainAndAgain(seconds)]))
          .finally(() => producers.stop());
        const bytes = produced.bytes + readBytes;
        return {
          produced: produced.bytes / MB / produced.seconds,
          'read from disk': readBytes / MB / produced.seconds,
          'smaller share': (100 * Math.min(produced.bytes, readBytes)) / bytes,
          'produce p99': produced.p99Ms,
          'broker CPU': cpu / (bytes / GB),
        };
      });
  },
};
