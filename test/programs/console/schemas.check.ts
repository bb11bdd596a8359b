import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { HostFolder } from '../../support/commands/host-folder.ts';
import { askRegistry, recordSchema, TestRegistry } from '../../support/schemas/test-registry.ts';
import { MARKUP } from './browser-shop.ts';
import { launchChromium, Tab } from './browser-tab.ts';

let browser: Browser;

beforeAll(async () => {
  browser = await launchChromium();
});

afterAll(() => browser?.close());

const order = (...more: object[]): string =>
  JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'sum', type: 'Money' }, ...more] });

test('the console finds a registry that starts later, and shows its subjects, versions and differences', async () => {
  const cluster = await createCluster({ brokers: 1, console: true, topics: { orders: 1 } });
  let registry: TestRegistry | undefined;
  onTestFinished(async () => {
    await registry?.close();
    await cluster.close();
  });
  const tab = await Tab.open(browser, cluster.consoleUrl!);
  const { page } = tab;
  await tab.link('Schemas').click();
  await tab.sees('has found no schema registry', `odradek registry -b ${cluster.bootstrapServers}`);
  await tab.inspect();

  registry = await TestRegistry.start(cluster.bootstrapServers);
  await tab.sees('No subjects yet');
  const references = [{ name: 'Money', subject: 'shop.Money', version: 1 }];
  await registry.register('shop.Money', recordSchema('Money', 'cents'));
  await registry.register('orders-value', order(), { references });
  for (const name of ['note', 'remark'])
    await registry.register('orders-value', order({ name, type: 'string', doc: MARKUP, default: '' }), {
      references,
    });
  await registry.succeed('PUT', '/config/orders-value', { compatibility: 'FULL_TRANSITIVE' });
  await registry.register(MARKUP, 'syntax = "proto3"; message Visit { string page = 1; }', {
    schemaType: 'PROTOBUF',
  });
  for (let n = 10; n < 60; n++)
    await registry.register(`till-${n}-value`, '{"type":"string"}', { schemaType: 'JSON' });
  await tab.sees(
    '1–50 of 53 subjects',
    'orders-value Avro FULL_TRANSITIVE 3',
    'till-10-value JSON Schema BACKWARD 1',
  );
  await tab.inspect();
  await tab.button('Next').click();
  await expect.poll(() => tab.rows('subjects').count()).toBe(3);
  await tab.field('Filter subjects').fill('bold');
  await tab.link(MARKUP).click();
  await tab.sees('Format Protobuf', 'message Visit { string page = 1; }');
  await tab.inspect();
  await tab.link('Differences').click();
  await tab.sees('There is only one version');

  await tab.go('/topic', { name: 'orders' });
  await tab.link('Subjects').click();
  await tab.sees('1 subject');
  await tab.link('orders-value').click();
  await tab.sees('Version 3, id 4', '"name": "remark"', '<img src=x');
  await tab.inspect();
  await tab.link('Differences').click();
  const lines = (kind: string) => async () =>
    (await page.locator(`.diff .${kind}`).allInnerTexts()).map(line => line.replace(/\s+/g, ' '));
  await expect.poll(lines('added')).toEqual(['+ "name": "remark",']);
  expect(await lines('removed')()).toEqual(['- "name": "note",']);
  await tab.field('From version').selectOption('1');
  await tab.field('To version').selectOption('2');
  await expect.poll(lines('added')).toContain('+ "name": "note",');
  await tab.inspect();
  await tab.link('Schema').click();
  await tab.sees('Version 2, id 3');
  await tab.link('shop.Money').click();
  await tab.sees('"name": "cents"');
  await page.goBack();

  await tab.link('orders').click();
  await tab.button('Produce').click();
  await tab.sees('with orders-value (id 4)');
  await tab.field('Value').fill('{"sum": {"cents": "250"}, "remark": "by the window"}');
  await tab.button('Produce').click();
  await tab.sees('Wrote the record', /cents: "250".*by the window/);
  expect(tab.faults).toEqual([]);
});

test('with logins, the login of --command-config reads the schemas for a user who may not read their topic', async () => {
  const users = {
    reader: { allow: { topic: '_schemas', operation: 'Read' } },
    clerk: { allow: { topic: 'orders', operation: 'Describe' } },
  } as const;
  const cluster = await createCluster({ brokers: 1, security: { users } });
  onTestFinished(() => cluster.close());
  const folder = await HostFolder.create();
  const start = async (user: string, words: string): Promise<string> => {
    const lines = Object.entries(cluster.clientSettings(user).java).map(
      ([key, value]) => `${key}=${value.replaceAll('\n', '\\n')}`,
    );
    writeFileSync(join(folder.path, user), lines.join('\n'));
    const running = folder.start(
      `odradek ${words} -b ${cluster.bootstrapServers} -p 0 --command-config ${user}`,
    );
    await running.printed(/http:\S+\s/);
    return /http:\/\/[\d.:]+/.exec(running.output)![0];
  };
  const [registryUrl, link] = await Promise.all([
    start('admin', 'registry'),
    start('reader', 'console --login'),
  ]);
  for (const subject of ['orders-value', 'wages-value']) {
    const register = () =>
      askRegistry(registryUrl, 'POST', `/subjects/${subject}/versions`, { schema: '"string"' });
    await expect.poll(async () => (await register()).status).toBe(200);
  }
  const tab = await Tab.open(browser, `${link}/schemas`);
  await tab.field('User').fill('clerk');
  await tab.field('Password').fill('clerk-secret');
  await tab.button('Log in').click();
  await tab.sees('orders-value', '1 subject');
  await tab.go('/subject', { name: 'wages-value' });
  await tab.sees('may not read the subject wages-value', 'Describe on the topic wages');
  expect(tab.faults).toEqual([]);
});
