import { randomBytes } from 'node:crypto';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

const PATIENCE = { timeout: 60_000, interval: 100 };
const PARTITIONS = 4;

test('a dead broker is replaced under traffic, by two controllers in turn, and is filled when it returns', async () => {
  const cluster = await createCluster({
    brokers: 4,
    controllers: 3,
    topics: { orders: { partitions: PARTITIONS, replicationFactor: 3 } },
    properties: {
      'healing.replacement.delay.ms': 500,
      'broker.session.timeout.ms': 10_000,
      'healing.replacement.min.free.percent': 0,
      'replica.fetch.max.bytes': 50_000,
      'offsets.topic.num.partitions': 1,
      'group.initial.rebalance.delay.ms': 0,
    },
  });
  onTestFinished(() => cluster.close());
  const { address } = cluster.brokers[0]!;
  const odradek = async (line: string): Promise<string> => {
    const { exitCode, stdout, stderr } = await runTool([...line.split(' '), '-b', address]);
    expect(exitCode, stderr).toBe(0);
    return stdout;
  };
  const healing = async () => JSON.parse(await odradek('why healing --json'));
  const retry = { retries: 50, initialRetryTime: 50, maxRetryTime: 200 };
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, retry });
  const admin = kafka.admin();
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: 'readers', maxWaitTimeInMs: 100 });
  onTestFinished(
    async () => void (await Promise.all([admin, producer, consumer].map(each => each.disconnect()))),
  );
  await Promise.all([admin.connect(), producer.connect()]);
  const partitions = async () =>
    (await admin.fetchTopicMetadata({ topics: ['orders'] })).topics[0]!.partitions;
  const countOn = async (id: number) =>
    (await partitions()).filter(({ replicas }) => replicas.includes(id)).length;
  const acknowledged = new Set<string>();
  const write = async (bytes: number): Promise<void> => {
    // One send for each partition: kafkajs does not repeat a record whose new leader has answered another part of a send.
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const key = `${acknowledged.size}`;
      await producer.send({ topic: 'orders', messages: [{ key, partition, value: randomBytes(bytes) }] });
      acknowledged.add(key);
    }
  };
  const underTraffic = <T>(look: () => Promise<T>) => expect.poll(() => write(10).then(look), PATIENCE);
  for (let round = 0; round < 10; round++) await write(40_000);

  await odradek(
    'config set broker all healing.replacement.enable=true healing.replacement.bytes.per.second=1000',
  );
  const victim = cluster.brokers[3]!;
  const share = await countOn(victim.id);
  await victim.kill();
  const first = await cluster.activeController();
  await underTraffic(healing).toMatchObject({
    open: [{ node: first.id, subject: '4', details: { moving: `${share}` } }],
  });

  // At this rate the copies take minutes, so they are still in progress when the next controller has waited its delay.
  await first.stop();
  const second = await cluster.activeController();
  await underTraffic(healing).toMatchObject({ open: [{ node: second.id, details: { moving: `${share}` } }] });
  expect(await odradek('why healing')).toContain(`Controller ${first.id} does not answer`);

  await odradek('config set broker all healing.replacement.bytes.per.second=50000000');
  await underTraffic(() => countOn(victim.id)).toBe(0);
  await expect
    .poll(async () => (await partitions()).map(({ isr }) => isr.length), PATIENCE)
    .toEqual([3, 3, 3, 3]);
  await expect
    .poll(() => odradek('why topic orders'), PATIENCE)
    .toMatch(new RegExp(`${second.id} +a replica has moved.*from: 4`));

  await victim.restart();
  await underTraffic(() => odradek('why healing')).toMatch(/^Nothing is being healed.*\n.*has its share/);
  await cluster.inSync();
  await expect.poll(() => Promise.all([1, 2, 3, 4].map(countOn)), PATIENCE).toEqual([3, 3, 3, 3]);

  const unread = new Set(acknowledged);
  await consumer.connect();
  await consumer.subscribe({ topic: 'orders', fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void unread.delete(String(message.key)) });
  await expect.poll(() => unread.size, PATIENCE).toBe(0);
}, 300_000);
