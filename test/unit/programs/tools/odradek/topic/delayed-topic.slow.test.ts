import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../../src/cluster/create-cluster.ts';
import { keepConsuming } from '../../../../../support/clients/kafkajs-consumer.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';

const DELAY_MS = 6_000;
const HOUR_MS = 3_600_000;
const PATIENCE = { timeout: 90_000 };

let cluster: Cluster;
let kafka: Kafka;

beforeAll(async () => {
  const withDelay = (delayMs: number) => ({
    partitions: 1,
    configs: { 'delivery.delay.ms': String(delayMs) },
  });
  cluster = await createCluster({
    topics: { retries: withDelay(DELAY_MS), later: withDelay(HOUR_MS), plain: 1 },
  });
  const retry = { initialRetryTime: 20, maxRetryTime: 200, retries: 500 };
  kafka = new Kafka({ brokers: cluster.bootstrapServers.split(','), logLevel: logLevel.NOTHING, retry });
});

afterAll(() => cluster.close());

const odradek = (line: string) => runTool([...line.split(' '), '-b', cluster.bootstrapServers]);

async function endOf(topic: string): Promise<string> {
  const words = ['kafka-get-offsets', '--bootstrap-server', cluster.bootstrapServers, '--topic', topic];
  return (await runTool(words)).stdout.trim();
}

test('no record comes early or out of order through a failover and a restart of all brokers', {
  timeout: 180_000,
}, async () => {
  const sentMs = new Map<string, number>();
  const received: { offset: number; value: string; afterMs: number }[] = [];
  const send = async (value: string): Promise<void> => {
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    sentMs.set(value, performance.now());
    for (const topic of ['retries', 'later'])
      await producer.send({ topic, messages: [{ value, timestamp: '1000' }] });
    await producer.disconnect();
  };
  const consumer = kafka.consumer({
    groupId: 'readers',
    sessionTimeout: 6_000,
    heartbeatInterval: 200,
    maxWaitTimeInMs: 200,
  });
  onTestFinished(() => consumer.disconnect());
  await consumer.subscribe({ topics: ['retries', 'later'], fromBeginning: true });
  await keepConsuming(consumer, async ({ topic, message }) => {
    const value = String(message.value);
    const afterMs = performance.now() - sentMs.get(value)!;
    received.push({ offset: Number(message.offset), value: `${topic} ${value}`, afterMs });
  });
  const values = () => [...new Set(received.map(({ value }) => value))];

  await send('before the failover');
  const leader = await cluster.leaderOf('retries');
  await leader.kill();
  await send('after the failover');
  await expect.poll(values, PATIENCE).toHaveLength(2);
  await leader.restart();
  await cluster.inSync();

  await send('before the restart');
  await Promise.all(cluster.brokers.map(broker => broker.restart()));
  await expect.poll(values, PATIENCE).toHaveLength(3);

  expect(values()).toEqual([...sentMs.keys()].map(value => `retries ${value}`));
  expect(received.filter(({ afterMs }) => afterMs < DELAY_MS)).toEqual([]);
  expect(await endOf('later')).toBe('later:0:0');
  expect((await odradek('topic empty later --execute')).stdout).toContain(
    'The records that were not due are kept',
  );

  expect(await odradek('config unset topic later delivery.delay.ms')).toMatchObject({ exitCode: 0 });
  await expect.poll(values, PATIENCE).toHaveLength(6);
});

test('the key is described only where it is set, with the timestamps that it implies', async () => {
  const admin = kafka.admin();
  onTestFinished(() => admin.disconnect());
  const configNames = ['delivery.delay.ms', 'message.timestamp.type'];
  const resources = ['retries', 'plain'].map(name => ({ type: 2, name, configNames }));
  const described = await admin.describeConfigs({ resources, includeSynonyms: false });
  expect(described.resources.map(each => each.configEntries.map(({ configValue }) => configValue))).toEqual([
    [String(DELAY_MS), 'LogAppendTime'],
    ['CreateTime'],
  ]);
});

test.each([
  ['config set topic retries message.timestamp.type=CreateTime', 'cannot be CreateTime'],
  ['config set topic retries retention.ms=6000', 'must be more than delivery.delay.ms'],
  ['config set topic plain delivery.delay.ms=-1', 'delivery.delay.ms'],
  ['topic create _schemas -c delivery.delay.ms=1', 'keeps its own state'],
])('%s is refused', async (line, reason) => {
  expect(await odradek(line).catch((error: Error) => ({ stderr: error.message }))).toMatchObject({
    stderr: expect.stringContaining(reason),
  });
});
