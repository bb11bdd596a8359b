import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { ClusterOptions } from '../../../src/cluster/create-cluster.ts';
import { findCoordinator } from '../../../src/common/client/cluster/coordinator.ts';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { startTestConsole } from '../../support/console/test-console.ts';
import { ClusterWithClients } from '../../support/in-process/mirrored-clusters.ts';
import { launchChromium, Tab } from './browser-tab.ts';
import { Freezer } from './freezer.ts';

/* The pages of a cluster that has lost nodes show what the other nodes know, and say what is missing. */

let browser: Browser;
beforeAll(async () => {
  browser = await launchChromium();
});
afterAll(() => browser.close());

/** Each of three brokers has the only replica of a partition of `spread`. Every group lags by 2 in each partition. */
async function start(options: ClusterOptions = {}) {
  const served = await ClusterWithClients.start({
    brokers: 3,
    topics: { spread: { partitions: 3, replicationFactor: 1 } },
    ...options,
    properties: {
      'offsets.topic.num.partitions': 3,
      'transaction.state.log.num.partitions': 3,
      ...options.properties,
    },
  });
  const { client, cluster } = served;
  const places = [0, 1, 2].map(partition => ({ topic: 'spread', partition, offset: 0 }));
  const messages = [...places, ...places].map(({ partition }) => ({ partition, value: 'a' }));
  await (await served.producer()).send({ topic: 'spread', messages });
  /** The name of a group, by the id of its coordinator. */
  const groups = new Map<number, string>();
  for (const group of ['group-a', 'group-b', 'group-c']) {
    await commitOffsets(client, group, places);
    groups.set((await findCoordinator(client, group)).id, group);
  }
  expect(groups.size).toBe(3);
  const freezer = new Freezer();
  const page = await startTestConsole({ bootstrap: cluster.bootstrapServers, runtime: freezer.runtime });
  onTestFinished(() => page.close());
  const tab = await Tab.open(browser, page.link());
  await tab.sees('all up');
  return { served, cluster, groups, freezer, tab };
}

test('two killed brokers that take the quorum with them are not up, and the third lists its groups', async () => {
  // A coordinator that has lost both its followers and the quorum refuses to list its groups.
  const { cluster, groups, tab } = await start({ properties: { 'offsets.topic.replication.factor': 1 } });
  await Promise.all([cluster.brokers[1]!.kill(), cluster.brokers[2]!.kill()]);
  await tab.sees(
    /Broker 1 Up .* Broker 2 (Not answering|Down) .* Broker 3 (Not answering|Down)/,
    'without 2 brokers',
  );
  expect(await tab.page.innerText('.figures')).not.toMatch(/all up|all in sync/);
  await tab.inspect();

  await tab.go('/groups');
  await tab.sees(
    /The groups that broker \d coordinates are missing/,
    new RegExp(`${groups.get(1)} Empty .* at least 2`),
  );
  await tab.inspect();
  expect(tab.faults).toEqual([]);
});

test('a silent broker is not up, and every list has the rows of the other brokers', async () => {
  const { served, cluster, groups, freezer, tab } = await start();
  for (const id of ['writer-a', 'writer-b', 'writer-c'])
    await (await (await served.producer(id)).transaction()).abort();
  freezer.freeze(cluster.brokers[2]!.port);
  await tab.sees('Broker 3 Not answering', '1 not answering', 'The lag may leave out groups');

  for (const [path, query] of [['/groups'], ['/topic', { name: 'spread', tab: 'groups' }]] as const) {
    await tab.go(path, query);
    await tab.sees(
      'The groups that broker 3 coordinates are missing',
      groups.get(1)!,
      groups.get(2)!,
      '2 groups',
    );
  }
  await tab.go('/transactions');
  await tab.sees(
    'The transactions that broker 3 coordinates are missing',
    'A transaction may hang unseen in partitions for which no leader answers',
    '2 transactions',
  );
  await tab.go('/topics');
  await tab.sees('Broker 3 does not answer', /spread .* at least \d+ B/);
  await tab.inspect();
  expect(tab.faults).toEqual([]);
});

test('the killed active controller is no follower', async () => {
  const { cluster, tab } = await start({ controllers: 3 });
  const active = await cluster.activeController();
  await active.kill();
  await tab.sees(`Node ${active.id} Silent – –`, /Node 10\d Leader/, /Node 10\d Follower/);
  expect(tab.faults).toEqual([]);
});

test('totals say that they leave out a partition without a leader, whose cause is listed first', async () => {
  const { cluster, groups, tab } = await start({
    controllers: 1,
    topics: {
      spread: { partitions: 3, replicationFactor: 1 },
      wide: { partitions: 57, replicationFactor: 1 },
    },
  });
  const stopped = await cluster.leaderOf('spread', 0);
  await stopped.stop();
  await tab.sees(
    new RegExp(`Critical Broker ${stopped.id} at .* Critical 20 partitions have no leader: .* and 15 more`),
    'The lag leaves out 1 partition for which no leader answers: spread-0.',
    'group-a at least 4',
  );
  await tab.page.getByText('Show 15 more').click();
  await tab.sees(/wide-5[456]/);
  await tab.inspect();

  await tab.go('/group', { id: groups.get(stopped.id)!, tab: 'topics' });
  await tab.sees('Lag at least 4', 'spread 3 at least 4');
  await tab.go('/topic', { name: 'spread', tab: 'partitions' });
  await tab.sees(/Size at least \d+ B/, `Broker ${stopped.id} is down, so the sizes leave out its replicas.`);
  expect(tab.faults).toEqual([]);
});
