import { setTimeout } from 'node:timers/promises';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { alterConfigs, ConfigType } from '../../../src/common/client/admin/configs.ts';
import { awaitPropagation } from '../../../src/common/client/admin/metadata-propagation.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { ProducerTransaction } from '../../../src/common/client/producer/producer-transaction.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { clientAt } from '../../support/records/searching.ts';
import { untilPasses } from '../../support/runner/until.ts';
import { launchChromium, Tab } from './browser-tab.ts';

/* The page, its exports and `odradek search` tell of records that a delay or a dead leader hides. */

let cluster: Cluster;
let client: ClusterClient;
let browser: Browser;
let tab: Tab;

beforeAll(async () => {
  const single = { partitions: 1, replicationFactor: 1 };
  cluster = await createCluster({
    brokers: 2,
    controllers: 1,
    console: true,
    topics: { reminders: single, retries: single, ledger: single, spread: { ...single, partitions: 2 } },
    properties: { 'min.insync.replicas': 1, 'transaction.state.log.num.partitions': 1 },
  });
  client = clientAt(cluster.bootstrapServers);
  browser = await launchChromium();
  tab = await Tab.open(browser, cluster.consoleUrl!);
  await tab.sees('Brokers');
});

afterAll(async () => {
  await browser?.close();
  client?.close();
  await cluster?.close();
});

const recordOf = (value: string) => ({ timestamp: Date.now(), key: null, value: Buffer.from(value) });
const searched = (...words: string[]) => runTool(['search', ...words, '-b', cluster.bootstrapServers]);

async function setDelay(topic: string, ms: number): Promise<void> {
  await alterConfigs(client, ConfigType.topic, topic, new Map([['delivery.delay.ms', `${ms}`]]));
  await awaitPropagation(client);
}

test('a live view is incomplete while new records wait for their delay', async () => {
  await setDelay('retries', 3_600_000);
  await tab.go('/search', { topic: 'retries', text: 'retry', live: 'true' });
  await tab.sees('Complete 0 hits', 'New records appear at the top.');
  await new RecordProducer(client, 'retries').send([recordOf('retry')]);
  await tab.sees('Incomplete 0 hits', 'Not read yet: 1 record waiting for delivery.delay.ms');
  await setDelay('retries', 1);
  await tab.sees('Complete 1 hit');
});

test('a search stays incomplete if a delay that hid a hit ends before the search is resumed', async () => {
  const producer = new RecordProducer(client, 'reminders');
  await setDelay('reminders', 1);
  await producer.send(Array(150).fill(recordOf('due reminder')));
  await untilPasses(async () => expect((await searched('reminders')).exitCode).toBe(0));
  await setDelay('reminders', 3_600_000);
  await producer.send([recordOf('waiting reminder')]);
  await tab.go('/search', { topic: 'reminders', text: 'reminder' });
  await tab.sees('Stopped 100 hits', '1 record waiting for delivery.delay.ms');
  const newest = await searched('reminders', '--newest', '-n', '1');
  const [, cursor] = /--cursor (\S+)/.exec(newest.stderr)!;

  await setDelay('reminders', 1);
  await untilPasses(async () => expect((await searched('reminders')).exitCode).toBe(0));
  await tab.button('Resume').click();
  await tab.sees('Incomplete 150 hits', '1 record waiting for delivery.delay.ms');
  expect(newest.exitCode).toBe(2);
  expect(await searched('reminders', '--newest', '--cursor', cursor!)).toMatchObject({
    exitCode: 2,
    stderr: expect.stringContaining('The search is incomplete: 149 hits'),
  });
});

test('a search that has waited for a leader still sees an open transaction', async () => {
  const transaction = new ProducerTransaction(client, 'bookkeeper', 'ledger', 600_000);
  await new RecordProducer(client, 'ledger', { transaction }).send([recordOf('entry')]);
  const leader = await cluster.leaderOf('ledger');
  await leader.stop();
  await tab.go('/search', { topic: 'ledger', text: 'entry' });
  await tab.sees('Searching');
  // The first look-ups of the search meet no leader.
  await setTimeout(1_500);
  await leader.restart();
  await tab.sees('Incomplete 0 hits', 'An open transaction holds back 1 offset');
});

test('a partition without a leader is named by a live view, a search and an export', async () => {
  await tab.go('/search', { topic: 'spread', text: 'news', live: 'true' });
  await tab.sees('Complete 0 hits', 'New records appear at the top.');
  const leader = await cluster.leaderOf('spread', 1);
  await leader.stop();
  onTestFinished(() => leader.restart());
  await tab.sees('Incomplete 0 hits', 'Partition 1 cannot be read now');

  await tab.go('/search', { topic: 'spread', text: 'news' });
  await tab.button('Export').click();
  const [download, command] = await Promise.all([
    tab.page.waitForEvent('download', { timeout: 60_000 }),
    searched('spread', 'news'),
    tab.link('CSV').click({ noWaitAfter: true }),
  ]);
  expect(download.suggestedFilename()).toBe('spread-incomplete.csv');
  expect(command).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('Not read: partition 1') });
  await tab.page.keyboard.press('Escape');
  await tab.sees('Incomplete 0 hits', 'Partition 1 was not read');
});
