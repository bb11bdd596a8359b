import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ConfigResourceType } from '../../../../src/broker/metadata/config-resource.ts';
import { InternalTopic } from '../../../../src/broker/metadata/topic-name.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { METADATA } from '../../../../src/common/protocol/messages/03-metadata.ts';
import { CREATE_TOPICS } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import { CREATE_PARTITIONS } from '../../../../src/common/protocol/messages/37-create-partitions.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { DeadLetterChannel } from '../../../../src/broker/share-delivery/dead-letter-channel.ts';
import { TestCluster } from '../../../support/in-process/test-cluster.ts';
import { until } from '../../../support/runner/until.ts';
import { sendOnce } from '../../../support/wire/wire-client.ts';

/** Node 1 is only a controller, and its file lacks the keys of the brokers 2, 3 and 4. */
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({
    roles: ['controller', 'broker', 'broker', 'broker'],
    brokerProperties: {
      'num.partitions': '4',
      'log.retention.hours': '720',
      'default.replication.factor': '3',
      'offsets.topic.replication.factor': '3',
      'transaction.state.log.num.partitions': '5',
    },
  });
});

afterAll(() => cluster?.close());

/** Waits for the topic, and returns the number of replicas of each partition. */
async function replicaCounts(name: string, of = cluster): Promise<number[]> {
  const topic = () => of.node(2).server.services!.metadata().topics.topic(name);
  await until(`topic ${name} exists`, () => topic() !== undefined);
  return topic()!.partitions.map(({ replicas }) => replicas.length);
}

function askFor(name: string, of = cluster) {
  const request = { topics: [{ name }], allowAutoTopicCreation: true };
  return sendOnce(of.node(2).port, METADATA, 9, request);
}

async function create(name: string, numPartitions: number, replicationFactor: number): Promise<number> {
  const answer = await sendOnce(cluster.node(2).port, CREATE_TOPICS, 5, {
    topics: [{ name, numPartitions, replicationFactor }],
    timeoutMs: 10_000,
  });
  return answer!.topics[0]!.errorCode;
}

/** The channel of broker 2, with the parts that the creation of a topic needs. */
function deadLetters(): DeadLetterChannel {
  const services = cluster.node(2).server.services!;
  const options = { config: () => services.config, controllerChannel: services.controllerChannel };
  return new DeadLetterChannel(options as ConstructorParameters<typeof DeadLetterChannel>[0]);
}

describe('the counts of a new topic', () => {
  test("are the broker's for a topic that is created on demand", async () => {
    await askFor('on-demand');
    expect(await replicaCounts('on-demand')).toEqual([3, 3, 3, 3]);
  });

  test("are the broker's for an internal topic", async () => {
    await askFor(InternalTopic.TRANSACTION_STATE);
    expect(await replicaCounts(InternalTopic.TRANSACTION_STATE)).toEqual([3, 3, 3, 3, 3]);
  });

  test("are the broker's for a dead-letter topic", async () => {
    await deadLetters().create('dlq.letters', true);
    expect(await replicaCounts('dlq.letters')).toEqual([3, 3, 3, 3]);
  });

  test("are the controller's for CreateTopics without counts, as in Apache Kafka", async () => {
    expect(await create('asked', -1, -1)).toBe(Errors.NONE);
    expect(await replicaCounts('asked')).toEqual([3]);
  });

  test("are the controller's on demand if the broker's file has none", async () => {
    const other = await TestCluster.start({
      roles: ['controller', 'broker'],
      controllerProperties: { 'num.partitions': '2' },
    });
    try {
      await askFor('on-demand', other);
      expect(await replicaCounts('on-demand', other)).toEqual([1, 1]);
    } finally {
      await other.close();
    }
  });
});

describe('dynamic configuration', () => {
  const DAY_MS = 86_400_000;
  const CONTROLLER = 1;

  /** Sends changes of brokers, by name, to a node. `null` deletes a key. Returns the error code of each name. */
  async function alter(nodeId: number, changes: Record<string, Record<string, string | null>>) {
    const { server } = cluster.node(nodeId);
    const port = server.port(nodeId === CONTROLLER ? 'CONTROLLER' : 'PLAINTEXT')!;
    const resources = Object.entries(changes).map(([resourceName, values]) => ({
      resourceType: ConfigResourceType.BROKER,
      resourceName,
      configs: Object.entries(values).map(([name, value]) => ({
        name,
        configOperation: value === null ? 1 : 0,
        value,
      })),
    }));
    const answer = await sendOnce(port, INCREMENTAL_ALTER_CONFIGS, 1, {
      resources,
    });
    return Object.fromEntries(
      answer!.responses.map(({ resourceName, errorCode }) => [resourceName, errorCode]),
    );
  }

  const controller = () => cluster.node(CONTROLLER).server.controllerServices!;
  const stored = (id: number) => Object.fromEntries(controller().metadata().configs.broker(id));

  test('is taken by a node that is only a controller', async () => {
    expect(await alter(CONTROLLER, { 1: { 'max.connections.per.ip': '77' } })).toEqual({ 1: Errors.NONE });
    expect(controller().config.int('max.connections.per.ip')).toBe(77);
    expect(
      await alter(CONTROLLER, { 1: { 'max.connections.per.ip': 'x' }, 9: { 'max.connections': '7' } }),
    ).toEqual({
      1: Errors.INVALID_REQUEST,
      9: Errors.INVALID_REQUEST,
    });
  });

  test.each(['2', ''])(
    "of broker '%s' is judged by the broker's file, not by the controller's",
    async name => {
      const key = 'log.local.retention.ms';
      expect(await alter(2, { [name]: { [key]: String(20 * DAY_MS) } })).toEqual({ [name]: Errors.NONE });
      expect(await alter(2, { [name]: { [key]: String(40 * DAY_MS) } })).toEqual({
        [name]: Errors.INVALID_REQUEST,
      });
      expect(await alter(2, { [name]: { [key]: null } })).toEqual({ [name]: Errors.NONE });
    },
  );

  test('that the broker refuses for one resource leaves the others to be changed', async () => {
    const answer = await alter(2, { 2: { 'num.io.threads': '100' }, 3: { 'max.connections': '500' } });
    expect(answer).toEqual({ 2: Errors.INVALID_REQUEST, 3: Errors.NONE });
    expect([stored(2), stored(3)]).toEqual([{}, { 'max.connections': '500' }]);
  });

  test('of a listener is made although the controller refuses another resource', async () => {
    const values = { 'listener.name.plaintext.ssl.client.auth': 'none' };
    expect(await alter(3, { 3: values, 9: values })).toEqual({ 3: Errors.NONE, 9: Errors.INVALID_REQUEST });
    expect(stored(3)).toMatchObject(values);
  });

  test('cordons only directories that the broker has, and frees them through any node', async () => {
    const cordon = (nodeId: number, value: string) => alter(nodeId, { 2: { 'cordoned.log.dirs': value } });
    const { directory } = cluster.node(2);
    expect(await cordon(2, '/unknown')).toEqual({ 2: Errors.INVALID_REQUEST });
    for (const other of [CONTROLLER, 3])
      expect(await cordon(other, '/unknown')).toEqual({ 2: Errors.INVALID_CONFIG });
    const cordoned = () => controller().metadata().cluster.broker(2)!.cordonedDirectories?.length;
    expect(await cordon(2, directory)).toEqual({ 2: Errors.NONE });
    await until('the directory is cordoned', () => cordoned() === 1);
    expect(await cordon(CONTROLLER, '')).toEqual({ 2: Errors.NONE });
    await until('the directory is free', () => cordoned() === 0);
  });

  test('changes the rules for dead-letter topics', async () => {
    const channel = deadLetters();
    const values = {
      'errors.deadletterqueue.topic.name.prefix': 'dead.',
      'errors.deadletterqueue.auto.create.topics.enable': 'true',
    };
    expect(await alter(2, { '': values })).toEqual({ '': Errors.NONE });
    await until('the broker has the values', () => channel.namePrefix === 'dead.' && channel.createsTopics);
  });
});

test('topics and partitions get three replicas while one of three brokers is stopped, which catches up later', async () => {
  const image = () => cluster.node(2).server.services!.metadata();
  expect(await create('before', 3, 3)).toBe(Errors.NONE);
  await cluster.node(4).server.stop();
  await until('broker 4 is fenced', () => image().cluster.broker(4)!.fenced);

  expect(await create('meanwhile', 3, 3)).toBe(Errors.NONE);
  const grown = await sendOnce(cluster.node(2).port, CREATE_PARTITIONS, 2, {
    topics: [{ name: 'meanwhile', count: 4, assignments: null }],
    timeoutMs: 10_000,
  });
  expect(grown!.results[0]!.errorCode).toBe(Errors.NONE);
  await askFor(InternalTopic.CONSUMER_OFFSETS);
  expect(await replicaCounts(InternalTopic.CONSUMER_OFFSETS)).toEqual([3, 3, 3, 3, 3, 3]);
  expect(await replicaCounts('meanwhile')).toEqual([3, 3, 3, 3]);
  const inSync = () =>
    image()
      .topics.topic('meanwhile')!
      .partitions.map(({ isr }) => isr.toSorted().join());
  expect(new Set(inSync())).toEqual(new Set(['2,3']));

  await cluster.node(4).restart();
  await until('broker 4 is in sync', () => inSync().every(isr => isr === '2,3,4'));
});
