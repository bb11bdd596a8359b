import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '../support/run-command.ts';
import type { Scale, WarmCase, WarmRound } from './bench-case.ts';
import { clientBatches } from './client-batches.ts';
import { ConsumerThread } from './consumer-thread.ts';
import { proveFloor } from './floor-proof.ts';
import { Load, type Reader } from './load.ts';
import { produceFrame } from './prebuilt-requests.ts';
import { cost, leadIn, measure, sendersTo, UNCOMPRESSED, WINDOW } from './produce-cases.ts';
import { type LoadTarget, ONE_BROKER, writeBack } from './warm-brokers.ts';

/** Loads of prebuilt Fetch requests. */

const GB = 1e9;
const MB = 1e6;
const PARTITIONS = [0, 1, 2, 3];

/** A topic with uncompressed batches, all written back to the disk. Also returns the number of batches. */
export async function filledTopic(
  brokers: LoadTarget,
  partitions: number,
  bytes: number,
): Promise<{ topic: string; requests: number }> {
  const shape = { ...UNCOMPRESSED, partitions, connections: partitions };
  const topic = await brokers.createTopic(shape);
  const load = Load.produce(await sendersTo(brokers, topic, shape), WINDOW);
  await load.run(600, bytes);
  const requests = await load.stop();
  brokers.checkStored?.(load.acknowledgedBytes);
  await writeBack(brokers.folder.path);
  return { topic, requests };
}

function segmentsBelow(folder: string): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return names.filter(name => name.endsWith('.log')).map(name => join(folder, name));
}

/** Drops the segments below these folders from the page cache. They must have been written back. */
export async function dropFromCache(folders: readonly string[]): Promise<void> {
  for (const path of folders.flatMap(segmentsBelow))
    await runCommand('dd', [`if=${path}`, 'iflag=nocache', 'count=0', 'status=none']);
}

/** Some machines drop idle pages from the page cache although they have free memory. */
export async function readIntoCache(paths: readonly string[]): Promise<void> {
  for (const path of paths) await runCommand('dd', [`if=${path}`, 'of=/dev/null', 'bs=1M', 'status=none']);
}

async function fetchRound(target: LoadTarget, scale: Scale): Promise<WarmRound> {
  const { topic } = await filledTopic(target, PARTITIONS.length, GB * scale.share);
  const readers = PARTITIONS.map(partition => ({ port: target.port, topic, partitions: [partition] }));
  return async () => {
    await readIntoCache(segmentsBelow(target.folder.path));
    const [{ bytes, seconds, p99Ms }, cpu] = await measure(target, Load.fetch(readers, 'rewind'), scale);
    return { throughput: bytes / MB / seconds, 'broker CPU': cpu / (bytes / GB), 'latency p99': p99Ms };
  };
}

export const rawFetch: WarmCase = {
  name: 'raw-fetch',
  about: 'fetches of up to 1 MiB from 1 GB in the page cache, 4 connections',
  setup: ONE_BROKER,
  figures: {
    throughput: { unit: 'MB/s', better: 'more', barRatio: 1.1 },
    'broker CPU': cost('s/GB', 1.1),
    'latency p99': cost('ms'),
  },
  prepare: fetchRound,
  async prepareFloor(floor, scale) {
    await proveFloor(floor, (await UNCOMPRESSED.batches())[0]!);
    return fetchRound(floor, scale);
  },
};

const FOLLOWERS = 100;

export const manyFollowers: WarmCase = {
  name: 'followers',
  about: `${FOLLOWERS} consumers follow the same 4 partitions; a producer of lz4 batches stays ${WINDOW} batches ahead of them`,
  setup: ONE_BROKER,
  figures: {
    delivered: { unit: 'MB/s', better: 'more', barRatio: 1 },
    'broker CPU': cost('s/GB', 1),
  },
  async prepare(brokers, scale) {
    const { port } = brokers;
    const batches = await clientBatches('java', 'lz4', 'small');
    return () =>
      brokers.withTopic({ partitions: PARTITIONS.length }, async topic => {
        const requests = batches.map((records, turn) =>
          produceFrame(topic, [{ index: turn % PARTITIONS.length, records }]),
        );
        const readers = Array.from(
          { length: FOLLOWERS },
          (): Reader => ({ port, topic, partitions: PARTITIONS }),
        );
        const [{ bytes, seconds }, cpu] = await measure(
          brokers,
          Load.follow(readers, { port, requests }, WINDOW),
          scale,
        );
        return { delivered: bytes / MB / seconds, 'broker CPU': cpu / (bytes / GB) };
      });
  },
};

export const oldData: WarmCase = {
  name: 'old-data',
  about: 'the load of raw-produce, while a consumer reads 4 other partitions that are not in the page cache',
  setup: ONE_BROKER,
  figures: {
    produced: { unit: 'MB/s', better: 'more', barRatio: 1 },
    'read from disk': { unit: 'MB/s', better: 'more', barRatio: 1 },
    'produce p99': cost('ms', 1),
    'broker CPU': cost('s/GB of both', 1),
  },
  async prepare(brokers, scale, onClose) {
    const { topic: old } = await filledTopic(brokers, PARTITIONS.length, GB * scale.share);
    const reader = { port: brokers.port, topic: old, partitions: PARTITIONS };
    const consumer = new ConsumerThread();
    onClose(() => consumer.close());
    return () =>
      brokers.withTopic(UNCOMPRESSED, async topic => {
        await dropFromCache(brokers.partitionFolders(old));
        const producers = Load.produce(await sendersTo(brokers, topic, UNCOMPRESSED), WINDOW);
        await leadIn(producers, scale);
        // The round ends early if the consumer has read everything.
        const reading = () => consumer.read(reader, scale.roundSeconds).finally(() => producers.stop());
        const [[produced, read], cpu] = await brokers.withCpu(() =>
          Promise.all([producers.run(scale.roundSeconds), reading()]),
        );
        return {
          produced: produced.bytes / MB / produced.seconds,
          'read from disk': read.bytes / MB / read.seconds,
          'produce p99': produced.p99Ms,
          'broker CPU': cpu / ((produced.bytes + read.bytes) / GB),
        };
      });
  },
};
