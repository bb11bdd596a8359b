import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kafka, type KafkaConfig, logLevel } from 'kafkajs';
import { afterEach, describe, expect, test } from 'vitest';
import { type Cluster, type ClusterOptions, createCluster } from '../../../src/cluster/create-cluster.ts';
import { freePort } from '../../support/processes/free-ports.ts';

/** What a test leaves open, closed in reverse. */
const open: (() => Promise<unknown>)[] = [];

afterEach(async () => {
  for (const close of open.splice(0).reverse()) await close();
});

async function start(options: ClusterOptions): Promise<Cluster> {
  const cluster = await createCluster(options);
  open.push(() => cluster.close());
  return cluster;
}

async function topicsSeenBy(config: KafkaConfig): Promise<string[]> {
  const admin = new Kafka({ ...config, logLevel: logLevel.NOTHING, retry: { retries: 1 } }).admin();
  open.push(() => admin.disconnect());
  await admin.connect();
  return (await admin.listTopics()).toSorted();
}

async function send(config: KafkaConfig, topic: string, value: string): Promise<void> {
  const producer = new Kafka({ ...config, logLevel: logLevel.NOTHING }).producer({ retry: { retries: 3 } });
  open.push(() => producer.disconnect());
  await producer.connect();
  await producer.send({ topic, acks: -1, messages: [{ value }] });
}

describe('a secured cluster in this process', () => {
  test('lets each user do what its rights say, by SCRAM and by PLAIN', async () => {
    const cluster = await start({
      topics: { orders: 2, secrets: 1 },
      security: {
        users: {
          shop: { allow: { producer: true, topic: 'orders' } },
          billing: {
            password: String.raw`a "quoted" \ password`,
            mechanism: 'PLAIN',
            allow: [{ consumer: true, topic: 'ord', group: 'bill', resourcePatternType: 'prefixed' }],
          },
          guest: { mechanism: 'SCRAM-SHA-256', allow: { topic: '*' }, deny: { topic: 'secrets' } },
        },
      },
    });
    const seenBy = (user?: string): Promise<string[]> => topicsSeenBy(cluster.clientSettings(user).kafkajs);
    expect(await seenBy()).toEqual(['orders', 'secrets']);
    expect(await seenBy('billing')).toEqual(['orders']);
    expect(await seenBy('guest')).toEqual(['orders']);
    await send(cluster.clientSettings('shop').kafkajs, 'orders', 'an order');
    await expect(send(cluster.clientSettings('billing').kafkajs, 'orders', 'no')).rejects.toThrow(
      /not authorized/i,
    );
    const leader = await cluster.leaderOf('orders');
    await leader.kill();
    await send(cluster.clientSettings('shop').kafkajs, 'orders', 'another one');
    await leader.restart();
    await cluster.inSync();

    const { brokers, ssl } = cluster.clientSettings('shop').kafkajs;
    const wrong = { mechanism: 'scram-sha-512', username: 'shop', password: 'wrong' } as const;
    await expect(topicsSeenBy({ brokers, ssl: ssl!, sasl: wrong })).rejects.toThrow('invalid credentials');
    await expect(topicsSeenBy({ brokers, ssl: ssl! })).rejects.toThrow('Closed connection');
    await expect(topicsSeenBy({ brokers })).rejects.toThrow('Closed connection');
    expect(() => cluster.clientSettings('nobody')).toThrow(
      "there is no user 'nobody'; there are admin, shop, billing, guest",
    );
  });

  test('is made by security: true, on the port that is asked for, and goes on on its directory', async () => {
    const port = await freePort();
    const directory = mkdtempSync(join(tmpdir(), 'odradek-secured-'));
    open.push(async () => rmSync(directory, { recursive: true }));
    const options: ClusterOptions = {
      ...{ brokers: 2, controllers: 1, port, directory, security: true },
      topics: { events: { partitions: 2, replicationFactor: 1, configs: { 'cleanup.policy': 'compact' } } },
    };
    const first = await start(options);
    expect(first.brokers[0]!.port).toBe(port);
    expect(first.ca).toContain('BEGIN CERTIFICATE');
    await send(first.clientSettings().kafkajs, 'events', 'an event').catch(error => {
      // A compacted topic takes no records without a key: the topic has its configuration.
      expect(error).toMatchObject({ type: 'INVALID_RECORD' });
    });
    await first.close();
    const second = await start({
      ...options,
      security: { users: { reader: { allow: { topic: 'events' } } } },
    });
    expect(second.clusterId).toBe(first.clusterId);
    expect(await topicsSeenBy(second.clientSettings('reader').kafkajs)).toEqual(['events']);
    await expect(createCluster({ port })).rejects.toThrow(`port: ${port} is in use`);
  });

  test('is not needed for topics and settings of clients', async () => {
    const cluster = await start({ brokers: 1, topics: { orders: 3 } });
    expect(cluster.ca).toBeUndefined();
    const { kafkajs, librdkafka, java } = cluster.clientSettings();
    expect(await topicsSeenBy(kafkajs)).toEqual(['orders']);
    expect([librdkafka, java]).toEqual(Array(2).fill({ 'bootstrap.servers': cluster.bootstrapServers }));
    expect(() => cluster.clientSettings('shop')).toThrow('createCluster was called without security');
  });
});

describe('an option that makes no sense is refused', () => {
  const users = (alice: unknown): unknown => ({ security: { users: { alice } } });

  test.each<[string, unknown]>([
    ["createCluster has no option 'broker'; its options are brokers, port, topics, security,", { broker: 1 }],
    ['port: 70000: it is a number between 1 and 65535', { port: 70_000 }],
    ['topics: ["orders"]: it is an object such as { orders: 3 }', { topics: ['orders'] }],
    ['topics.orders: 0 partitions: it is a whole number from 1 on', { topics: { orders: 0 } }],
    [
      "topics.orders has no option 'partition'; its options are partitions,",
      { topics: { orders: { partition: 1 } } },
    ],
    ["security: 'yes': it is an object with users", { security: 'yes' }],
    ["security has no option 'user'; its options are users", { security: { user: 'alice' } }],
    ["security.users: 'a b': a name has letters", { security: { users: { 'a b': {} } } }],
    [
      "security.users.alice has no option 'alow'; its options are password, mechanism, allow, deny",
      users({ alow: {} }),
    ],
    ['security.users.alice.password: 1: it is a text', users({ password: 1 })],
    [
      "security.users.alice.mechanism: 'GSSAPI': it is one of SCRAM-SHA-512, SCRAM-SHA-256, PLAIN",
      users({ mechanism: 'GSSAPI' }),
    ],
    [
      "security.users.alice.allow.operation: 'Reed': it is one of All, Read,",
      users({ allow: { operation: 'Reed', topic: 't' } }),
    ],
    ['security.users.alice.allow: name a resource: topic, group,', users({ allow: { producer: true } })],
    ['security.users.alice.deny.topic: 5: it is a name', users({ deny: { topic: 5 } })],
    [
      'security.users.alice.allow.group: a producer needs none',
      users({ allow: { producer: true, group: 'g' } }),
    ],
    [
      "security.users.alice.allow.resourcePatternType: 'any': it is one of literal, prefixed",
      users({ allow: { topic: 't', resourcePatternType: 'any' } }),
    ],
  ])('%s', async (message, options) => {
    const refused = createCluster(options as ClusterOptions);
    await expect(refused).rejects.toThrow(RangeError);
    await expect(refused).rejects.toThrow(message);
  });

  test('and so is a topic that the controller refuses', async () => {
    const options = { brokers: 1, topics: { orders: { replicationFactor: 2 } } };
    await expect(createCluster(options)).rejects.toThrow(/^topics\.orders: .*replica/i);
  });
});
