import { Kafka, logLevel } from 'kafkajs';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import {
  BAD_ORDER,
  CHECKS_BYTES,
  framed,
  ORDER,
  ORDER_SCHEMA,
} from '../../support/schemas/schema-records.ts';
import { askRegistry } from '../../support/schemas/test-registry.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { launchChromium, Tab } from './browser-tab.ts';

/* Jobs with topics that validate or delay their records, which Apache Kafka does not have. */

let cluster: Cluster;
let browser: Browser;
let tab: Tab;
let api: ConsoleClient;

beforeAll(async () => {
  const topics = {
    orders: 1,
    parcels: { partitions: 1, configs: CHECKS_BYTES },
    letters: 1,
    later: { partitions: 2, configs: { 'delivery.delay.ms': '3600000' } },
  };
  cluster = await createCluster({ brokers: 1, console: true, registry: true, topics });
  const schemas = {
    'parcels-value': ORDER_SCHEMA,
    ':.dev:orders-value': '"int"',
    ':.prod:orders-value': ORDER_SCHEMA,
  };
  for (const [subject, schema] of Object.entries(schemas))
    await askRegistry(cluster.registryUrl!, 'POST', `/subjects/${subject}/versions`, { schema });
  api = await ConsoleClient.open(cluster.consoleUrl!);
  browser = await launchChromium();
  tab = await Tab.open(browser, cluster.consoleUrl!);
  await tab.sees('Brokers');
});

afterEach(() => {
  expect(tab.faults.splice(0)).toEqual([]);
});

afterAll(async () => {
  await browser?.close();
  await cluster?.close();
});

test('switch validation on in a context, and produce from a template and from a pasted row', async () => {
  await tab.go('/topic', { name: 'orders', tab: 'config' });
  await tab.button('Schema validation').click();
  await tab.field('Validation of values').selectOption('bytes');
  await tab.field('Context').fill('.prod');
  await tab.inspect();
  await tab.button('Preview').click();
  await tab.sees('INVALID_RECORD for values');
  await tab.button('Apply').click();
  await tab.sees('value.schema.bytes.validation true Set here');
  expect(
    await api.problem('POST /api/produce', { topic: 'orders', records: [{ value: 'text' }] }),
  ).toMatchObject({ kafkaError: 'INVALID_RECORD' });

  await tab.link('Records').click();
  await tab.button('Produce').click();
  await tab.button('Fill in a template of the value').click();
  await tab.field('Key').fill('k1');
  await tab.field('Value').fill((await tab.field('Value').inputValue()).replace('""', '"a: b"'));
  await tab.inspect();
  await tab.button('Produce').click();
  const rows = tab.rows('Records');
  for (const [index, copied] of [rows.first(), rows.first().locator('.value')].entries()) {
    await expect.poll(() => rows.count()).toBe(index + 1);
    await copied.selectText();
    await tab.page.keyboard.press('Control+C');
    await tab.button('Produce').click();
    await tab.sees('with :.prod:orders-value');
    await tab.field('Value').press('Control+V');
    await expect.poll(() => tab.field('Value').inputValue()).toMatch(/^\{id/);
    await tab.button('Produce').click();
  }
  await expect.poll(() => rows.locator('.key').allInnerTexts()).toEqual(['null', 'k1', 'k1']);
  expect(await rows.locator('.value').allInnerTexts()).toEqual(Array(3).fill('{id: 0, sku: "a: b"}'));
});

test('a replay names the refused letters, sends each other one once, and comes back after its page is left', async () => {
  const records = Array.from({ length: 130 }, (_, n) => ({
    value: { base64: framed(1, n === 7 || n === 120 ? BAD_ORDER : ORDER).toString('base64') },
    headers: [{ key: '__connect.errors.topic', value: n === 125 ? 'gone' : 'parcels' }],
  }));
  await api.call('POST /api/produce', { topic: 'letters', records });
  await tab.go('/topics');
  await tab.link('letters').click();
  await tab.sees('Show more');
  await tab.field('Select all').check();
  await tab.button('Send all again').click();
  const asksBeforeLeaving = () =>
    tab.page.evaluate("!dispatchEvent(new Event('beforeunload', { cancelable: true }))");
  let hasAsked: unknown;
  await tab.page.route(
    '**/api/resend',
    async route => {
      hasAsked = await asksBeforeLeaving();
      await tab.page.goBack();
      await route.continue();
    },
    { times: 1 },
  );
  await tab.button('Send').click();
  await tab.sees(
    'Sending has stopped',
    '99 of 130 are sent',
    'offset 7 of partition 0 was refused by parcels: with schema 1',
  );
  expect([hasAsked, await asksBeforeLeaving()]).toEqual([true, false]);
  await tab.button('Send the rest').click();
  await tab.sees(
    '127 of 130 are sent',
    'offset 120 of partition 0 was refused',
    'offset 125 of partition 0 cannot go back',
  );
  await tab.inspect();
  await api.call('POST /api/create-topic', { topic: 'gone' });
  await tab.button('Retry the refused').click();
  await tab.sees('128 of 130 are sent', 'Not sent: 2 records');
  expect(await api.call('GET /api/topic', { topic: 'parcels' })).toMatchObject({ records: '127' });
});

test('waiting records are shown wherever records are counted, and so is a group that has not committed', async () => {
  const bootstrap = cluster.bootstrapServers;
  const consumer = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).consumer({
    groupId: 'patient',
    maxWaitTimeInMs: 500,
    retry: { retries: 10 },
  });
  onTestFinished(() => consumer.disconnect());
  await consumer.subscribe({ topic: 'later' });
  await consumer.run({ eachMessage: async () => {} });
  await api.call('POST /api/produce', { topic: 'later', records: Array(1000).fill({ value: 'x' }) });
  await tab.go('/topics');
  await tab.sees('+ 1,000 waiting');
  await tab.link('later').click();
  await tab.sees('Records 0 + 1,000 waiting', 'Not read: 1000 records waiting');
  await tab.inspect();
  await tab.link('Partitions').click();
  await tab.sees(/End offset.*\+ 1,000 waiting/i);
  await tab.go('/topic', { name: 'later', tab: 'groups' });
  await tab.sees('patient');
  await tab.link('Empty or delete').click();
  await tab.button('Delete').click();
  await tab.sees('up to 1000 records', '1000 records waiting', 'These groups read it: patient');
  expect(
    (await api.problem('POST /api/preview', { action: 'empty-topic', topic: 'later' })).advice,
  ).toContain('1000 waiting records');
  expect((await runTool(['topic', 'describe', 'later', '-b', bootstrap])).stdout).toContain(
    'their delay: 1000',
  );
  expect(await runTool(['search', 'later', 'x', '-b', bootstrap])).toMatchObject({
    exitCode: 2,
    stderr: expect.stringMatching(/incomplete.*1,000 records waiting/s),
  });
});
