import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterEach, expect, test } from 'vitest';
import {
  launchOf,
  type TargetName,
  targetName,
  temporaryFolder,
} from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { createTopicsWithLeaders } from '../../support/clients/kafkajs-topics.ts';

const TOPIC = 'events';
const CONTROLLER = 1;
const KILLED = 2;
/** Much longer than any start, so that a start which waits for the end of the session is told from a slow one. */
const SESSION_MS = 60_000;

const open: (() => Promise<void> | void)[] = [];

afterEach(async () => {
  for (const close of open.splice(0).reverse()) await close();
});

test.each<TargetName>([targetName(), 'apache-kafka-4.4.0'])(
  'under a controller of %s a broker that was killed is let in as soon as it starts again',
  { timeout: 240_000 },
  async controller => {
    const folder = temporaryFolder('broker-restart');
    open.push(folder.remove);
    const launch = await launchOf(targetName());
    const cluster = await ClusterProcess.create({
      workDirectory: folder.path,
      nodes: [
        { id: CONTROLLER, roles: ['controller'], launch: await launchOf(controller) },
        { id: KILLED, roles: ['broker'], launch },
        { id: 3, roles: ['broker'], launch },
        { id: 4, roles: ['broker'], launch },
      ],
      properties: {
        'broker.heartbeat.interval.ms': `${SESSION_MS / 3}`,
        'broker.session.timeout.ms': `${SESSION_MS}`,
      },
    });
    open.push(() => cluster.dispose());
    await cluster.start();

    const kafka = new Kafka({
      brokers: cluster.bootstrap.split(','),
      logLevel: logLevel.NOTHING,
      connectionTimeout: 10_000,
      requestTimeout: 10_000,
      retry: { initialRetryTime: 20, maxRetryTime: 100, retries: 1000 },
    });
    const admin = kafka.admin();
    await admin.connect();
    const replicaAssignment = [{ partition: 0, replicas: [KILLED, 3, 4] }];
    await createTopicsWithLeaders(admin, [{ topic: TOPIC, replicaAssignment }]);
    await admin.disconnect();
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    open.push(() => producer.disconnect());

    const times: number[] = [];
    let writing = true;
    const load = (async () => {
      while (writing) {
        await producer.send({ topic: TOPIC, acks: -1, messages: [{ value: 'v' }] });
        times.push(performance.now());
      }
    })();
    load.catch(() => undefined);
    try {
      await expect.poll(() => times.length, { timeout: SESSION_MS }).toBeGreaterThan(20);
      const { process } = cluster.node(KILLED);
      await process.kill();
      await process.start();
      const before = times.length;
      await expect.poll(() => times.length, { timeout: 2 * SESSION_MS }).toBeGreaterThan(before + 20);
    } finally {
      writing = false;
    }
    await load;
    const longestMs = Math.max(...times.slice(1).map((time, at) => time - times[at]!));
    expect(longestMs).toBeLessThan(SESSION_MS / 2);
  },
);
