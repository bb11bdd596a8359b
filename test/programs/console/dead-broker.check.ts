import { expect, onTestFinished, test } from 'vitest';
import { alterConfigs, ConfigType } from '../../../src/common/client/admin/configs.ts';
import { awaitPropagation } from '../../../src/common/client/admin/metadata-propagation.ts';
import { shareOffsets } from '../../../src/common/client/admin/share-groups.ts';
import { commitOffsets, committedOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { ShareConsumer } from '../../../src/common/client/consumer/share-consumer.ts';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { Runtime } from '../../../src/common/runtime/runtime.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { clientAt } from '../../support/records/searching.ts';
import { startTestConsole } from '../../support/console/test-console.ts';
import { searched } from '../../support/console/console-fixture.ts';
import { Freezer } from './freezer.ts';

/* A dead broker must delay only the answers that need it. The tests wait for the console's real timers. */

async function start(runtime: Runtime = new NodeRuntime()) {
  const cluster = await createCluster({
    brokers: 2,
    controllers: 1,
    topics: { jobs: { replicationFactor: 2 }, spread: { partitions: 2, replicationFactor: 1 } },
    properties: {
      'min.insync.replicas': 1,
      'offsets.topic.num.partitions': 1,
      'share.coordinator.state.topic.num.partitions': 1,
      'share.coordinator.state.topic.replication.factor': 1,
      'share.coordinator.state.topic.min.isr': 1,
      'group.share.min.heartbeat.interval.ms': 100,
      'group.share.heartbeat.interval.ms': 100,
    },
  });
  onTestFinished(() => cluster.close());
  const served = await startTestConsole({ bootstrap: cluster.bootstrapServers, runtime });
  onTestFinished(() => served.close());
  const client = clientAt(cluster.bootstrapServers, runtime);
  onTestFinished(() => client.close());
  return { cluster, client, api: await ConsoleClient.open(served.link()) };
}

test('a share group whose state has no leader holds up neither the charts nor the other pages', async () => {
  const { cluster, client, api } = await start();
  await api.call('POST /api/produce', { topic: 'jobs', records: [{ value: 'a' }, { value: 'b' }] });
  await commitOffsets(client, 'readers', [{ topic: 'jobs', partition: 0, offset: 1 }]);
  await alterConfigs(client, ConfigType.group, 'workers', new Map([['share.auto.offset.reset', 'earliest']]));
  await awaitPropagation(client);
  const consumer = new ShareConsumer(client, 'workers', 'jobs');
  await expect.poll(async () => (await consumer.poll(50)).length).toBeGreaterThan(0);
  await consumer.close();
  await (await cluster.leaderOf('__share_group_state')).kill();
  await expect.poll(async () => (await client.brokers()).size).toBe(1);
  await committedOffsets(client, 'readers');

  // The broker holds this request as long as the console's, so it is a yardstick that does not depend on the machine.
  let isHeld = true;
  const release = (): void => {
    isHeld = false;
  };
  shareOffsets(client, 'workers').then(release, release);
  expect(await api.call('GET /api/history', {})).toMatchObject({
    samples: [{ lag: 1 }],
    note:
      'The lag leaves out 1 group whose offsets cannot be read. ' +
      'The throughput leaves out 1 partition for which no leader answers.',
  });
  expect((await api.call('GET /api/groups', {})).rows).toMatchObject([
    { id: 'readers', lag: '1', problem: null },
    { id: 'workers', lag: null, problem: expect.stringContaining('__share_group_state') },
  ]);
  expect(await api.call('GET /api/topic', { topic: 'jobs' })).toMatchObject({ records: '2' });
  await api.call('POST /api/logout', {});
  expect(isHeld).toBe(true);
});

test('a frozen broker at the first address leaves the pages to the other broker, and is shown again when it answers', async () => {
  const freezer = new Freezer();
  const { cluster, client, api } = await start(freezer.runtime);
  const frozen = cluster.brokers[0]!;
  const partition = (await cluster.leaderOf('spread', 0)) === frozen ? 1 : 0;
  await api.call('POST /api/produce', { topic: 'spread', records: [{ partition, value: 'a' }] });
  freezer.freeze(frozen.port);
  const firstAnswer = client.brokers();

  const disks = async () => (await api.call('GET /api/cluster', {})).brokers.map(({ disks }) => disks);
  expect(await disks()).toMatchObject([
    { absent: expect.stringContaining('does not answer') },
    [{ error: null }],
  ]);
  expect(await api.call('GET /api/history', {})).toMatchObject({
    samples: [{ bytes: expect.any(Number) }],
    note: expect.stringContaining('a broker has not listed its groups'),
  });
  expect((await searched(api, { topic: 'spread', partitions: [partition] })).values).toEqual(['a']);
  // The client of a command, which has had no answer yet, also goes on to the second address.
  expect((await firstAnswer).size).toBe(2);

  freezer.thaw();
  await expect.poll(disks, { interval: 200 }).toMatchObject([[{ error: null }], [{ error: null }]]);
});
