import { type Admin, CompressionTypes, Kafka, logLevel, Partitioners, type Producer } from 'kafkajs';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { clientAt } from '../../support/console/console-fixture.ts';
import { launchChromium, Tab } from './browser-tab.ts';

const HOUR_MS = 3_600_000;
const WIDE = 130;
let cluster: Cluster;
let browser: Browser;
let kafka: Kafka;
let admin: Admin;
let producer: Producer;

beforeAll(async () => {
  browser = await launchChromium();
  const one = { partitions: 1 };
  cluster = await createCluster({
    brokers: 1,
    console: true,
    topics: { orders: { partitions: 2 }, payments: one, trimmed: one, wide: { partitions: WIDE } },
    properties: { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 },
  });
  kafka = new Kafka({ ...cluster.clientSettings().kafkajs, clientId: 'shop', logLevel: logLevel.NOTHING });
  admin = kafka.admin();
  producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await Promise.all([admin.connect(), producer.connect()]);
});

afterAll(async () => {
  await Promise.all([browser?.close(), admin?.disconnect(), producer?.disconnect()]);
  await cluster?.close();
});

const aged = (hours: number, partition = 0) => ({
  partition,
  value: `${hours} hours old`,
  timestamp: `${Date.now() - hours * HOUR_MS}`,
});

async function commit(group: string, topic: string, ...offsets: number[]): Promise<void> {
  const client = clientAt(cluster.bootstrapServers);
  const positions = offsets.map((offset, partition) => ({ topic, partition, offset }));
  await commitOffsets(client, group, positions).finally(() => client.close());
}

async function openConsole(): Promise<Tab> {
  const tab = await Tab.open(browser, cluster.consoleUrl!);
  onTestFinished(() => tab.page.close());
  return tab;
}

/** Runs a consumer that commits after each record. */
async function consume(groupId: string, topic: string, handle: (value: string) => Promise<void>) {
  const consumer = kafka.consumer({
    groupId,
    sessionTimeout: 300_000,
    maxWaitTimeInMs: 100,
    retry: { retries: 3, restartOnFailure: async () => false },
  });
  onTestFinished(() => consumer.disconnect());
  const crashed = new Promise(resolve => consumer.on(consumer.events.CRASH, resolve));
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ autoCommitThreshold: 1, eachMessage: ({ message }) => handle(`${message.value}`) });
  return { crashed };
}

test('explain a lag: the list shows its size and age, and the group its cause, above the charts', async () => {
  const messages = [aged(9), aged(3), aged(2), aged(1), aged(8, 1)];
  await producer.send({ topic: 'orders', messages, compression: CompressionTypes.GZIP });
  await commit('archive', 'orders', 4, 1);
  await commit('billing', 'orders', 0, 1);
  const hang = new AbortController();
  const released = new Promise<void>(resolve => hang.signal.addEventListener('abort', () => resolve()));
  await consume('billing', 'orders', async value => (value.startsWith('3') ? released : undefined));
  onTestFinished(() => hang.abort());
  const committed = async () =>
    (await admin.fetchOffsets({ groupId: 'billing', topics: ['orders'] }))[0]!.partitions;
  await expect.poll(committed).toContainEqual(expect.objectContaining({ partition: 0, offset: '1' }));
  expect(await admin.fetchTopicOffsets('orders')).toContainEqual(
    expect.objectContaining({ partition: 0, high: '4' }),
  );

  const tab = await openConsole();
  await tab.sees(/billing 3 3(\.\d)? hours/);
  await tab.link('Groups').click();
  await tab.button('Lag').click();
  await tab.sees(/billing Stable Classic orders 1 3 3(\.\d)? hours archive Empty Classic orders 0 0 –/);
  const colourOf = (selector: string) =>
    tab.page.evaluate(`getComputedStyle(document.querySelector('${selector}')).color`);
  const barColour = await colourOf('.meter progress');
  await tab.link('billing').click();
  await tab.sees(
    /Lag 3 Oldest unread 3(\.\d)? hours/,
    /orders-0 is 3 records behind: client shop at 127.0.0.1 has committed nothing.* Committed .*records\/s/,
    /orders-0 shop 127.0.0.1 1 4 3 3(\.\d)? hours/,
  );
  expect(barColour).toBe(await colourOf('.plot.violet'));
  await tab.inspect();
  hang.abort();
  await tab.sees('Lag 0 Members', 'has no lag');
  expect(tab.faults).toEqual([]);
});

test('skip a poison record that follows a transaction marker, and lose no other record', async () => {
  const writer = kafka.producer({
    transactionalId: 'payer',
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  onTestFinished(() => writer.disconnect());
  await writer.connect();
  const transaction = await writer.transaction();
  await transaction.send({ topic: 'payments', messages: [{ value: '{"cents":1}' }] });
  await transaction.commit();
  await expect.poll(async () => (await admin.fetchTopicOffsets('payments'))[0]!.high).toBe('2');
  await producer.send({
    topic: 'payments',
    messages: [{ value: '{"cents":oops' }, { value: '{"cents":3}' }],
  });
  const paid: number[] = [];
  const pay = async (value: string): Promise<void> => void paid.push(JSON.parse(value).cents);
  await (await consume('payout', 'payments', pay)).crashed;
  expect(paid).toEqual([1]);

  const tab = await openConsole();
  await tab.link('Groups').click();
  await tab.link('payout').click();
  await tab.sees('payments-0 is 2 records behind: the group has no members');
  await tab.link('payments-0').click();
  await tab.sees('oops');
  await tab.page.goBack();
  await tab.button('Skip a record').click();
  await tab.sees('Skip record 2 of payments-0', 'up to 1 record.', 'payments-0 1 3');
  await tab.inspect();
  await tab.button('Skip the record').click();
  await tab.sees('Lag 1 ');
  await consume('payout', 'payments', pay);
  await expect.poll(() => paid).toEqual([1, 3]);
  await tab.sees('Lag 0 ');
  expect(tab.faults).toEqual([]);
});

test('the age of a lag is of the oldest record that is left', async () => {
  await producer.send({ topic: 'trimmed', messages: [aged(7), aged(5), aged(4)] });
  await commit('late', 'trimmed', 0);
  // kafkajs deletes only in a topic whose leaders it has looked up.
  await admin.fetchTopicOffsets('trimmed');
  await admin.deleteTopicRecords({ topic: 'trimmed', partitions: [{ partition: 0, offset: '1' }] });
  const api = await ConsoleClient.open(cluster.consoleUrl!);
  const row = async () => (await api.call('GET /api/group-partitions', { group: 'late' })).rows[0]!;
  await expect.poll(row).toMatchObject({ nextRecord: '1', lagTime: { bound: 'exact' } });
  expect(Math.round((await row()).lagTime!.ms / HOUR_MS)).toBe(5);
});

test('one answer reads a limited number of partitions and says so, and the next ones read the rest', async () => {
  const messages = Array.from({ length: WIDE }, (_, partition) =>
    aged(partition === WIDE - 1 ? 6 : 1, partition),
  );
  await producer.send({ topic: 'wide', messages });
  await commit('broad', 'wide', ...messages.map(() => 0));
  const api = await ConsoleClient.open(cluster.consoleUrl!);
  const answers: string[] = [];
  await expect
    .poll(async () => {
      const { lagTime } = await api.call('GET /api/group', { group: 'broad' });
      if (lagTime !== null) answers.push(`${lagTime.bound} ${Math.round(lagTime.ms / HOUR_MS)}`);
      return answers.at(-1);
    })
    .toBe('exact 6');
  expect(answers[0]).toBe('at-least 1');
});
