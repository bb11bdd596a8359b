import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { ClusterWithClients } from '../../support/in-process/mirrored-clusters.ts';
import { launchChromium, Tab } from './browser-tab.ts';

/* Times, ages and long lists, as the pages put them into words. */

const HOUR_MS = 3_600_000;

let browser: Browser;
beforeAll(async () => {
  browser = await launchChromium();
});
afterAll(() => browser.close());

async function start(topics: Record<string, object> = { orders: {} }, timeZone?: string) {
  const served = await ClusterWithClients.start({ console: true, topics });
  const tab = await Tab.open(browser, served.cluster.consoleUrl!, timeZone);
  await tab.sees('Brokers');
  return { served, tab };
}

test('a record in a batch that spans hours has one age', async () => {
  const { served, tab } = await start();
  const messages = [9, 2.5, 0].map(hours => ({ value: 'a', timestamp: `${Date.now() - hours * HOUR_MS}` }));
  await (await served.producer()).send({ topic: 'orders', messages });
  await commitOffsets(served.client, 'stuck', [{ topic: 'orders', partition: 0, offset: 1 }]);
  const consumer = await served.connected(served.kafka.consumer({ groupId: 'stuck', maxWaitTimeInMs: 100 }));
  await consumer.subscribe({ topic: 'orders' });
  await consumer.run({ autoCommit: false, eachMessage: async () => {} });

  await tab.go('/group', { id: 'stuck' });
  await tab.sees('Oldest unread 2.5 hours', 'its oldest unread record is 2.5 hours old');
  expect(tab.faults).toEqual([]);
});

test("the times in an answer are in the page's time zone, and name it", async () => {
  const { served, tab } = await start(undefined, 'Asia/Kathmandu');
  await served.must('topic delete orders');
  const { causes } = JSON.parse(await served.must('why topic orders --json'));
  const timeIn = (timeZone: string): string =>
    new Date(causes.at(-1).timestamp).toLocaleString('sv-SE', { timeZone });

  await tab.go('/topic', { name: 'orders' });
  await tab.page.getByText('journals, newest first').click();
  const local = `${timeIn('Asia/Kathmandu')} GMT+5:45`;
  await tab.sees(`At ${local}: `, `${local} · node 1`);
  await tab.button('UTC').click();
  await tab.sees(`At ${timeIn('UTC')} UTC: `, `${timeIn('UTC')} UTC · node 1`);
  expect(tab.faults).toEqual([]);
});

test('settings have their durations in words', async () => {
  const { served, tab } = await start();
  await served.must('config set topic orders retention.ms=-1');
  await served.must('topic create clicks -c retention.ms=172800000');
  await served.must('produce clicks a');
  await tab.go('/topic', { name: 'orders', tab: 'config' });
  await tab.sees('retention.ms -1 forever', 'max.compaction.lag.ms 9223372036854775807 no limit');
  await tab.go('/broker', { id: '1' });
  await tab.sees('offsets.retention.minutes 10080 7 days', 'log.roll.hours 168 7 days');
  await tab.button('Why not emptier?').click();
  await tab.sees(/clicks .* 172800000 2 days/);
  await tab.inspect();
  expect(tab.faults).toEqual([]);
});

test("the count of a group's further topics opens them", async () => {
  const names = Array.from({ length: 17 }, (_, index) => `topic-${10 + index}`);
  const { served, tab } = await start(Object.fromEntries(names.map(name => [name, {}])));
  const offsets = names.map(topic => ({ topic, partition: 0, offset: 0 }));
  await commitOffsets(served.client, 'wide', offsets);
  await tab.go('/groups');
  await tab.link('14 more').click();
  await tab.sees('topic-26');
  expect(await tab.rows('Topics').count()).toBe(17);
  expect(tab.faults).toEqual([]);
});
