import { join } from 'node:path';
import { ConfigResourceTypes, Kafka, type KafkaMessage, logLevel, type Message } from 'kafkajs';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { Decoders } from '../../../src/programs/decoding/decoders.ts';
import { SchemaRegistry } from '../../../src/programs/decoding/schema-registry.ts';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import { fetchPythonClients } from '../../support/clients/client-tools.ts';
import {
  connectHeaders,
  STACK_TRACE,
  springHeaders,
  springRetryHeaders,
} from '../../support/groups/dead-letter-headers.ts';
import { createTopicsWithLeaders } from '../../support/clients/kafkajs-topics.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { framed, SchemaRegistryMock } from '../../support/schemas/schema-registry-mock.ts';
import { startTestConsole, type TestConsole } from '../../support/console/test-console.ts';
import { until, untilPasses } from '../../support/runner/until.ts';
import { order, SHOP_PROPERTIES, Shop } from './browser-shop.ts';
import { launchChromium, Tab, TIME_ZONE } from './browser-tab.ts';

/* Everyday jobs with records, each from the list of topics to its end. kafkajs and Python check the results. */

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

let target: StartedTarget;
let registry: SchemaRegistryMock;
let served: TestConsole;
let shop: Shop;
let browser: Browser;
let tab: Tab;
let python: string;

beforeAll(async () => {
  const properties = { ...SHOP_PROPERTIES, 'group.initial.rebalance.delay.ms': '0' };
  python = await fetchPythonClients('newest');
  browser = await launchChromium();
  target = await startTarget('console-jobs', { properties });
  registry = await SchemaRegistryMock.start();
  const { bootstrap } = target.broker;
  const runtime = new NodeRuntime();
  const settings = { urls: [registry.url], authorization: undefined, tls: undefined };
  const decoders = new Decoders({ registry: new SchemaRegistry(runtime, runtime.http, settings) });
  served = await startTestConsole({ bootstrap, decoders });
  shop = new Shop(bootstrap);
  await Promise.all([shop.admin.connect(), shop.producer.connect()]);
  tab = await Tab.open(browser, served.link());
  await tab.sees('Brokers');
  // The message of an action is shown for a moment only, so the page looks for it itself.
  await tab.page.addInitScript(`new MutationObserver(() => {
    window.told = document.querySelector('.toast')?.textContent || window.told;
  }).observe(document, { subtree: true, childList: true, characterData: true })`);
});

afterEach(() => {
  expect(tab.faults.splice(0)).toEqual([]);
});

afterAll(async () => {
  await browser?.close();
  await shop?.close();
  await registry?.close();
  await target?.dispose();
  await served?.close();
});

async function filled(topic: string, messages: Message[], numPartitions = 1): Promise<void> {
  await createTopicsWithLeaders(shop.admin, [{ topic, numPartitions }]);
  // If one partition is not ready, kafkajs sends the records of the others twice.
  await untilPasses(() => shop.admin.fetchTopicOffsets(topic), { timeout: 20_000 });
  if (messages.length > 0) await shop.producer.send({ topic, messages });
}

async function openTopic(topic: string): Promise<void> {
  await tab.go('/topics');
  await tab.link(topic).click();
  await tab.button('Produce').waitFor();
}

/** All records of a topic as a consumer of kafkajs gets them, by partition and offset. */
async function consumed(topic: string): Promise<(KafkaMessage & { partition: number })[]> {
  const offsets = await shop.admin.fetchTopicOffsets(topic);
  const count = offsets.reduce((sum, { low, high }) => sum + Number(high) - Number(low), 0);
  const kafka = new Kafka({ brokers: [target.broker.bootstrap], logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: `check-${topic}`, maxWaitTimeInMs: 50, retry: { retries: 10 } });
  const records: Awaited<ReturnType<typeof consumed>> = [];
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ partition, message }) => void records.push({ ...message, partition }),
  });
  await until(`${count} records`, () => records.length >= count, { timeout: 60_000 }).finally(() =>
    consumer.disconnect(),
  );
  return records.sort((a, b) => a.partition - b.partition);
}

const column = (selector: string) => expect.poll(() => tab.rows('Records').locator(selector).allInnerTexts());
const told = () => expect.poll(() => tab.page.evaluate('window.told'));
const timeIn = (timeZone: string, ms: number): string => new Date(ms).toLocaleString('sv-SE', { timeZone });

test('find an order from yesterday', async () => {
  // The page's clock stands still, so that the day cannot end during the test. It is 12:10 in the browser's zone.
  const now = Math.floor(Date.now() / DAY_MS - 1) * DAY_MS + 3 * HOUR_MS + 600_000;
  await tab.page.clock.setFixedTime(now);
  // One order in each full hour, so that one lies on each midnight.
  const messages = Array.from({ length: 72 }, (_, n) => order(n, now - 600_000 - (71 - n) * HOUR_MS));
  await filled('orders', messages, 3);
  const all = (await consumed('orders')).sort((a, b) => Number(b.timestamp) - Number(a.timestamp));
  const ofYesterday = (zone: string) =>
    all.filter(({ timestamp }) =>
      timeIn(zone, Number(timestamp)).startsWith(timeIn(zone, now - DAY_MS).slice(0, 10)),
    );
  const keysOf = (records: KafkaMessage[]): string[] => records.map(({ key }) => `${key}`);
  const isOlgas = ({ value }: KafkaMessage): boolean => `${value}`.includes('Olga');

  await openTopic('orders');
  await tab.field('Time').selectOption('Last hour');
  await column('.key').toEqual(keysOf(all.slice(0, 1)));
  await tab.field('Time').selectOption('Yesterday');
  await column('.key').toEqual(keysOf(ofYesterday(TIME_ZONE)));
  await tab.button('Columns').click();
  for (const path of ['value.amount', 'value.customer.name', 'headers.source']) await tab.field(path).check();
  await tab.inspect();
  await tab.button('Show').click();
  await tab.field('Search this topic').fill('olga');
  await tab.page.keyboard.press('Enter');
  const olgas = ofYesterday(TIME_ZONE).filter(isOlgas);
  await tab.sees(`Complete ${olgas.length} hits`);
  await column('.column').toEqual(
    olgas.flatMap(({ value, headers }) => [
      `${JSON.parse(`${value}`).amount}`,
      'Olga Amalia',
      `${headers!['source']}`,
    ]),
  );
  const { partition, offset, timestamp, key } = olgas[0]!;
  await tab.rows('Records').first().getByText(`${key}`).click();
  await tab.sees(
    `Partition ${partition} Offset ${offset} Time ${timeIn(TIME_ZONE, Number(timestamp))}.000 GMT+9`,
  );
  await tab.inspect();

  await tab.button('UTC').click();
  await tab.sees('Time (UTC)', `Time ${timeIn('UTC', Number(timestamp))}.000 UTC`);
  expect(await tab.field('From (UTC)').inputValue()).toContain('15:00');
  await tab.page.reload();
  await tab.field('Text').fill('');
  await tab.button('Yesterday').click();
  await column('.key').toEqual(keysOf(ofYesterday('UTC')));
  await tab.button('UTC').click();
  await tab.sees('Local time');
});

test('a search keeps its times in the hour that the end of summer time repeats', async () => {
  const berlin = await Tab.open(browser, served.link(), 'Europe/Berlin');
  const toTime = Date.parse('2026-10-25T01:30:00Z');
  const inAddress = (name: string) => expect.poll(() => new URL(berlin.page.url()).searchParams.get(name));
  await filled('clocks', [{ value: 'tick' }]);
  await berlin.link('Topics').waitFor();
  await berlin.page.clock.setFixedTime(toTime + 20 * 60_000);
  await berlin.go('/search', { topic: 'clocks', toTime: `${toTime}` });
  await berlin.field('Text').fill('tick');
  await berlin.button('Search').click();
  await inAddress('text').toBe('tick');
  await inAddress('toTime').toBe(`${toTime}`);
  await berlin.button('Last 15 minutes').click();
  await inAddress('fromTime').toBe(`${toTime + 5 * 60_000}`);
});

test('replay dead letters of Spring and Connect, and not one whose header names another place', async () => {
  await filled('parcels', [], 3);
  await filled('salaries', []);
  const failures = [
    springHeaders('parcels', 2, 4_294_967_297),
    springRetryHeaders('parcels', 1, 7),
    connectHeaders('parcels', 0, 9),
    springHeaders('salaries', 0, 0),
    {},
  ];
  const letters = failures.map((headers, n) => ({ ...order(n), headers: { source: 'web', ...headers } }));
  await filled('parcels-dlt', letters);

  await openTopic('parcels-dlt');
  await tab.rows('Records').getByText('order-48000').click();
  await tab.sees(
    'Dead letter of parcels-2, offset 4294967297',
    'kafka_dlt-original-partition 2 ',
    'kafka_dlt-original-timestamp 1769846400000 2026-01-31 17:00:00.000 GMT+9',
  );
  const trace = tab.page.locator('.headers pre');
  await expect.poll(() => trace.innerText()).toBe(STACK_TRACE);
  expect((await trace.boundingBox())!.width).toBeGreaterThan(900);
  await tab.inspect();
  await tab.field('Select all').check();
  await tab.button('Send 5 again').click();
  await tab.sees(
    'parcels, partition 0 1 partition 0, offset 2 parcels, partition 1 1 partition 0, offset 1',
    'parcels, partition 2 1 partition 0, offset 0 salaries, partition 0 1 partition 0, offset 3',
    'Left out: 1 record without',
  );
  await tab.field('salaries, partition 0').uncheck();
  await tab.sees('Send 3 records again');
  await tab.inspect();
  await tab.button('Send').click();
  await told().toBe('Wrote 3 records to parcels.');

  const returned = await consumed('parcels');
  expect(
    returned.map(({ partition, key, value, headers }) => [partition, `${key}`, `${value}`, headers]),
  ).toEqual(
    [2, 1, 0].map((n, partition) => [
      partition,
      order(n).key,
      order(n).value,
      { source: Buffer.from('web') },
    ]),
  );
  expect(await shop.admin.fetchTopicOffsets('salaries')).toMatchObject([{ high: '0' }]);
});

test('produce Avro, Protobuf and JSON with their schemas', async () => {
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'name', type: ['null', 'string'] },
  ];
  const properties = { id: { type: 'integer' }, name: { type: 'string' } };
  const schemas = [
    ['avro', 'AVRO', ' as shop.Item', JSON.stringify({ type: 'record', name: 'shop.Item', fields })],
    [
      'protobuf',
      'PROTOBUF',
      ' as shop.Item',
      'syntax = "proto3"; package shop; message Item { int64 id = 1; string name = 2; }',
    ],
    ['json', 'JSON', '', JSON.stringify({ title: 'Item', type: 'object', properties })],
  ] as const;
  for (const [topic, schemaType, name, schema] of schemas) {
    const [key, value] = ['key', 'value'].map(part =>
      registry.register(`${topic}-${part}`, { schemaType, schema }),
    );
    await filled(topic, []);
    await openTopic(topic);
    await tab.button('Produce').click();
    await tab.sees(`The key is written${name} with ${topic}-key (id ${key!.id})`);
    await tab.page.getByText(`The value is written${name} with ${topic}-value (id ${value!.id})`).click();
    await tab.field('Key').fill('{"id": 7, "name": "k"}');
    await tab.field('Value').fill('{"id": "many", "name": "Zoë"}');
    await tab.button('Produce').click();
    await tab.sees(/Nothing was written: .* value\.id must be/);
    if (topic === 'avro') await tab.inspect();
    await tab.field('Value').fill('{"id": 9223372036854775807, "name": "Zoë"}');
    await tab.button('Produce').click();
    await told().toBe(`Wrote the record to ${topic}, partition 0, offset 0.`);
    await column('.format').toEqual([topic === 'json' ? 'json schema' : topic]);
  }
  const script = join(projectRoot, 'test/programs/console/python/deserialize.py');
  const words = [script, target.broker.bootstrap, registry.url, ...schemas.map(([topic]) => topic)];
  expect((await runCommand(python, words)).stdout.split('\n')).toEqual([
    '[{"id": 7, "name": "k"}, {"id": 9223372036854775807, "name": "Zoë"}]',
    '[{"id": "7", "name": "k"}, {"id": "9223372036854775807", "name": "Zoë"}]',
    '[{"id": 7, "name": "k"}, {"id": 9223372036854775807, "name": "Zoë"}]',
    '',
  ]);
});

test('text goes into a topic with a schema only after a warning, and its row shows the difference', async () => {
  const { id } = registry.register('notes-value', { schema: '"string"' });
  for (const [topic, warning] of [
    ['notes', `have the schema notes-value (id ${id})`],
    ['notes-copy', 'seem to have a schema id, but the console has no schema'],
  ] as const) {
    await filled(topic, [{ value: framed(id, Buffer.from('\x04hi')), timestamp: `${Date.now() - 1000}` }]);
    await openTopic(topic);
    await tab.button('Produce').click();
    await tab.field('Kind of value').selectOption('text');
    await tab.field('Value').fill('{"id":1}');
    await tab.button('Produce').click();
    await tab.sees(warning, 'Nothing was written.');
    await tab.field('Write text all the same').check();
    if (topic === 'notes-copy') await tab.inspect();
    await tab.button('Produce').click();
    await column('.format').toEqual(['json', 'avro']);
  }
});

test('change the retention', async () => {
  const retention = async () => {
    const resources = [{ type: ConfigResourceTypes.TOPIC, name: 'invoices', configNames: ['retention.ms'] }];
    const described = await shop.admin.describeConfigs({ resources, includeSynonyms: false });
    return Number(described.resources[0]!.configEntries[0]!.configValue);
  };
  await filled('invoices', [order(0, Date.now() - 2 * DAY_MS), order(1)]);
  await openTopic('invoices');
  await tab.link('Configuration').click();
  await tab.field('Filter keys').fill('retention');
  await tab.button('Change retention.ms').click();
  await tab.field('retention.ms').fill('1d');
  await tab.button('Preview').click();
  await tab.sees('Up to 1 record is that old now');
  await tab.button('Back').click();
  await tab.field('retention.ms').fill('30d');
  await tab.button('Preview').click();
  await tab.sees(`${7 * DAY_MS} 7 days ${30 * DAY_MS} 30 days`, 'odradek topic alter invoices');
  expect(await tab.page.locator('dialog .notice').count()).toBe(0);
  expect(await retention()).toBe(7 * DAY_MS);
  await tab.button('Apply').click();
  await tab.sees('Retention 30 days', `retention.ms ${30 * DAY_MS} 30 days Set here`);
  expect(await retention()).toBe(30 * DAY_MS);
});

test('empty a topic, which keeps a record that arrives after the preview', async () => {
  await filled(
    'drafts',
    [0, 1, 2].map(n => ({ ...order(n), partition: n % 2 })),
    2,
  );
  await openTopic('drafts');
  expect(await tab.button('Delete').count()).toBe(0);
  await tab.link('Empty or delete').click();
  await tab.inspect();
  await tab.button('Empty').click();
  await tab.sees('Deletes 3 offsets', 'drafts-0 offsets 0 to 1 empty, next offset 2');
  await shop.producer.send({ topic: 'drafts', messages: [{ partition: 1, value: 'late' }] });
  await tab.field('Type drafts to confirm').fill('drafts');
  await tab.inspect();
  await tab.button('Delete the records').click();
  await told().toBe('Deleted 3 offsets of drafts. Kept 1 offset of later writes in drafts-1.');
  await tab.sees('Records 1 ');
  expect((await consumed('drafts')).map(({ value }) => `${value}`)).toEqual(['late']);
});

test('export all hits of a search, also those that the page does not show', async () => {
  await filled(
    'sales',
    Array.from({ length: 300 }, (_, n) => order(n)),
    3,
  );
  const wanted = (await consumed('sales')).filter(({ value }) => JSON.parse(`${value}`).status === 'paid');
  await openTopic('sales');
  await tab.field('Search this topic').fill('"status": "paid"');
  await tab.page.keyboard.press('Enter');
  await tab.sees('Stopped 100 hits');
  await tab.button('Export').click();
  await tab.inspect();
  const expected = wanted
    .map(({ partition, offset, key, value }) => `${partition} ${offset} ${key} ${value}`)
    .sort();
  expect(expected.length).toBeGreaterThan(100);

  const lines = `${await tab.downloaded('JSON lines')}`.trimEnd().split('\n');
  const fromJson = lines.map(line => JSON.parse(line));
  expect(
    fromJson.map(({ partition, offset, key, value }) => `${partition} ${offset} ${key} ${value}`).sort(),
  ).toEqual(expected);
  const program = `import csv, sys
for row in csv.DictReader(open(0, encoding="utf-8-sig", newline="")):
    print(row["partition"], row["offset"], row["key"], row["value"])`;
  const { stdout } = await runCommand('python3', ['-c', program], {
    input: `${await tab.downloaded('CSV')}`,
  });
  expect(stdout.trimEnd().split('\n').sort()).toEqual(expected);
});

test('watch a topic live, and pause it', async () => {
  await filled('clicks', [], 60);
  await openTopic('clicks');
  await tab.sees('No records');
  await tab.button('Live').click();
  await tab.sees('New records appear at the top.');
  const places: string[] = [];
  for (const value of ['first click', 'second click']) {
    const [written] = await shop.producer.send({ topic: 'clicks', messages: [{ value }] });
    places.unshift(`partition ${written!.partition}, offset ${written!.baseOffset}`);
    await tab.sees(value);
  }
  await tab.inspect();
  await tab.button('Live').click();
  await tab.sees(/second click.*first click/);
  await column('.unseen').toEqual(places);
  expect(new URL(tab.page.url()).search).toBe('?name=clicks');
});
