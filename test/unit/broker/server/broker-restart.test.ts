import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterEach, describe, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { createTopicsWithLeaders } from '../../../support/clients/kafkajs-topics.ts';

const TOPIC = 'events';
/** Much longer than any start, so that a start which waits for the end of the session is told from a slow one. */
const SESSION_MS = 30_000;

let cluster: Cluster;

afterEach(async () => {
  await cluster?.close();
});

describe('a broker that was killed and starts again within its session', () => {
  test.each([
    ['of a partition with three replicas', 3],
    ['of a partition of its own', 1],
  ])('is let in at once: writes %s go on', { timeout: 120_000 }, async (_, replicationFactor) => {
    const properties = {
      'broker.session.timeout.ms': `${SESSION_MS}`,
      'broker.heartbeat.interval.ms': `${SESSION_MS / 3}`,
    };
    cluster = await createCluster({ brokers: 3, controllers: 1, properties });
    const kafka = new Kafka({
      brokers: cluster.bootstrapServers.split(','),
      logLevel: logLevel.NOTHING,
      connectionTimeout: 1000,
      requestTimeout: 1000,
      retry: { initialRetryTime: 20, maxRetryTime: 100, retries: 1000 },
    });
    const admin = kafka.admin();
    await admin.connect();
    await createTopicsWithLeaders(admin, [{ topic: TOPIC, numPartitions: 1, replicationFactor }]);
    await admin.disconnect();
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();

    let longestMs = 0;
    let written = 0;
    let writing = true;
    const load = (async () => {
      for (let last = performance.now(); writing;) {
        await producer.send({ topic: TOPIC, acks: -1, messages: [{ value: 'v' }] });
        written++;
        longestMs = Math.max(longestMs, performance.now() - last);
        last = performance.now();
      }
    })();
    // A write that fails is an error of the test at its end, not of the process before.
    load.catch(() => undefined);

    try {
      const leader = await cluster.leaderOf(TOPIC);
      await expect.poll(() => written, { timeout: 20_000 }).toBeGreaterThan(10);
      await leader.kill();
      await leader.restart();
      const before = written;
      await expect.poll(() => written, { timeout: 2 * SESSION_MS }).toBeGreaterThan(before + 10);
    } finally {
      writing = false;
    }
    await load;
    await producer.disconnect();
    expect(longestMs).toBeLessThan(SESSION_MS / 2);
  });
});
