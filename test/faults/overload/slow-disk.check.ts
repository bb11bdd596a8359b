import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Kafka, logLevel, Partitioners, type Producer } from 'kafkajs';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { createTopicsWithLeaders } from '../../support/clients/kafkajs-topics.ts';
import { TURN_MAX_MS } from '../../support/loop-probe/turn-bound.ts';
import { LoopWatch } from './loop-watch.ts';
import { SlowDevice } from './slow-device.ts';

const BYTES_PER_SECOND = 20_000;
const SEGMENT_BYTES = 1024 * 1024;
const TOPIC = 'orders';
const PARTITIONS = 16;
const SLOW_RECORD_BYTES = 100_000;
const LOAD_MS = 12_000;
/** For the fast disk, as its client sees it. An answer that waits for the slow disk takes many seconds. */
const ANSWER_MAX_MS = 1_000;

function partitionsIn(logDir: string): number[] {
  const names = readdirSync(logDir).filter(name => name.startsWith(`${TOPIC}-`));
  return names.map(name => Number(name.slice(TOPIC.length + 1)));
}

/**
 * Sends one record to each partition in `logDir`, again and again for {@link LOAD_MS}. Returns the number of records per
 * partition and the longest wait, in ms.
 */
async function produce(producer: Producer, logDir: string, bytes: number) {
  const messages = partitionsIn(logDir).map(partition => ({ partition, value: Buffer.alloc(bytes, 'x') }));
  const endMs = performance.now() + LOAD_MS;
  let records = 0;
  let longestMs = 0;
  for (let startMs = performance.now(); startMs < endMs; startMs = performance.now()) {
    await producer.send({ topic: TOPIC, messages });
    records++;
    longestMs = Math.max(longestMs, performance.now() - startMs);
    await sleep(50);
  }
  return { records, longestMs };
}

test.for([
  // The first answer waits for the slow disk until the load ends.
  { durability: 'fsync', waits: true },
  // The load goes on, and segments roll.
  { durability: 'page-cache', waits: false },
])(
  'with $durability, a log directory at 20 KB/s holds up neither the event loop nor the other one',
  async ({ durability, waits }) => {
    // The hooks run in reverse order.
    const folder = temporaryFolder('slow-disk');
    onTestFinished(folder.remove);
    const device = new SlowDevice(folder.path);
    onTestFinished(() => device.remove());
    await device.create();
    const [fastDir, slowDir] = [join(folder.path, 'fast'), join(device.mountPoint, 'slow')];
    const watch = await LoopWatch.start('slow-disk', {
      dataDirectory: fastDir,
      properties: {
        'log.dirs': `${fastDir},${slowDir}`,
        'log.segment.bytes': String(SEGMENT_BYTES),
        'log.durability': durability,
      },
    });
    onTestFinished(() => watch.dispose());
    device.add(watch.broker.pid);

    const kafka = new Kafka({
      brokers: [watch.broker.bootstrap],
      logLevel: logLevel.NOTHING,
      requestTimeout: 120_000,
      retry: { retries: 0 },
    });
    const admin = kafka.admin();
    const [toFast, toSlow] = [0, 1].map(() =>
      kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner }),
    );
    onTestFinished(async () => {
      device.throttle(undefined);
      await Promise.all([admin, toFast!, toSlow!].map(client => client.disconnect()));
    });
    await Promise.all([admin, toFast!, toSlow!].map(client => client.connect()));
    await createTopicsWithLeaders(admin, [{ topic: TOPIC, numPartitions: PARTITIONS }]);
    await expect.poll(() => partitionsIn(slowDir).length).toBe(PARTITIONS / 2);

    device.throttle(BYTES_PER_SECOND);
    const loads: ReturnType<typeof produce>[] = [];
    const { longestStallMs } = await watch.measure(async () => {
      loads.push(produce(toFast!, fastDir, 100), produce(toSlow!, slowDir, SLOW_RECORD_BYTES));
      await sleep(LOAD_MS);
      device.throttle(undefined);
      await Promise.all(loads);
    });
    const [fast, slow] = await Promise.all(loads);
    if (waits) expect(slow!.longestMs).toBeGreaterThan(ANSWER_MAX_MS);
    else expect(slow!.records * SLOW_RECORD_BYTES).toBeGreaterThan(SEGMENT_BYTES);
    expect(longestStallMs).toBeLessThan(TURN_MAX_MS);
    expect(fast!.longestMs).toBeLessThan(ANSWER_MAX_MS);

    await watch.broker.stop();
    await watch.broker.start();
    const reader = kafka.admin();
    onTestFinished(() => reader.disconnect());
    await reader.connect();
    const ends = await reader.fetchTopicOffsets(TOPIC);
    const slowEnds = ends.filter(({ partition }) => partitionsIn(slowDir).includes(partition));
    expect(slowEnds.map(({ high }) => Number(high))).toEqual(Array(PARTITIONS / 2).fill(slow!.records));
  },
);
