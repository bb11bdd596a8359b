import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { ConfigType } from '../../../src/common/client/admin/configs.ts';
import { reassign } from '../../../src/common/client/admin/reassignments.ts';
import { describeTier } from '../../../src/common/client/admin/tier.ts';
import { listTopics } from '../../../src/common/client/admin/topics.ts';
import { RecordReader } from '../../../src/common/client/consumer/record-reader.ts';
import { InternalTopic } from '../../../src/broker/metadata/topic-name.ts';
import { formatStorage } from '../../../src/programs/nodes/format/storage-formatter.ts';
import { recoverNode } from '../../../src/programs/nodes/recovery/recover-node.ts';
import { planRecovery } from '../../../src/programs/nodes/recovery/recovery-plan.ts';
import { readSavedNodes, saveNode } from '../../../src/programs/nodes/recovery/saved-node.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { brokerConfig } from '../../support/config/broker-config.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { numbers, TieredCluster } from '../../support/tier/tiered-cluster.ts';

/* Failures of a cluster with a tier that take too long for the slow tests. */

const KIB = 1024;

let cluster: TieredCluster;

afterEach(() => cluster.close());

test('the tier of a topic that is switched off is deleted by the next leader if the first dies', async () => {
  cluster = await TieredCluster.start();
  await cluster.create('orders', [1, 2, 3]);
  await cluster.write('orders', numbers(0, 10));
  await cluster.untilRemote('orders');
  const bringBack = cluster.takeStoreAway();
  await cluster.configure('orders', { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true });
  await cluster.write('orders', numbers(10, 20));
  const leader = await cluster.nodes.leaderOf('orders');
  await leader.kill();
  bringBack();
  await expect.poll(() => cluster.objectsOf('orders')).toEqual([]);

  // The dead leader has missed that the tier is on again, and must not delete the new segments when it returns.
  await cluster.configure('orders', { 'remote.storage.enable': true });
  await cluster.untilRemote('orders');
  await leader.restart();
  await cluster.nodes.inSync();
  await reassign(cluster.client, [{ topic: 'orders', partition: 0, replicas: [leader.id] }]);
  await expect.poll(async () => (await cluster.nodes.leaderOf('orders')).id).toBe(leader.id);
  await sleep(1_000);
  expect(await cluster.read('orders')).toEqual(numbers(10, 20));
});

test('the quotas limit the bytes to and from the store, and can be lifted while the broker runs', async () => {
  const rate = 256 * KIB;
  const keys = ['copy', 'fetch'].map(kind => `remote.log.manager.${kind}.max.bytes.per.second`);
  const properties = { [keys[0]!]: rate, [keys[1]!]: rate, 'remote.log.manager.fetch.quota.window.num': 2 };
  cluster = await TieredCluster.start({ brokers: 1, properties });
  await cluster.create('orders', [1], { 'internal.segment.bytes': 128 * KIB });
  const write = async (from: number, to: number): Promise<void> => {
    for (const text of numbers(from, to)) await cluster.write('orders', [text], { bytes: 100 * KIB });
    await cluster.untilRemote('orders');
  };
  const secondsOf = async (work: () => Promise<unknown>): Promise<number> => {
    const startMs = performance.now();
    await work();
    return (performance.now() - startMs) / 1_000;
  };
  // 2,000 KiB need 7.8 s at this rate, less the bursts. A slow machine only makes it longer.
  expect(await secondsOf(() => write(0, 20))).toBeGreaterThan(6);
  expect(
    await secondsOf(async () => expect(await cluster.read('orders')).toEqual(numbers(0, 20))),
  ).toBeGreaterThan(2);

  // At the old rate this would take longer than the test may wait.
  await cluster.configure('', Object.fromEntries(keys.map(key => [key, 2 ** 40])), ConfigType.broker);
  await write(20, 220);
  expect(await cluster.read('orders')).toEqual(numbers(0, 220));
});

test('while the metadata topic is away, the cause is shown, clients do not spin, and all goes on later', async () => {
  const catalogKeys = 'rlmm.config.remote.log.metadata.topic';
  const properties = { [`${catalogKeys}.num.partitions`]: 1, [`${catalogKeys}.replication.factor`]: 1 };
  cluster = await TieredCluster.start({ controllers: 1, properties });
  await cluster.create('first', [1]);
  await expect.poll(async () => (await listTopics(cluster.client)).length).toBe(2);
  const keeper = await cluster.nodes.leaderOf(InternalTopic.REMOTE_LOG_METADATA);
  const leader = cluster.nodes.brokers.find(each => each !== keeper)!;
  await cluster.create('orders', [leader.id]);
  await cluster.write('orders', numbers(0, 10));
  await cluster.untilRemote('orders');
  await keeper.kill();
  await leader.restart();
  await cluster.write('orders', numbers(10, 20));
  expect(await cluster.read('orders', { from: 10 })).toEqual(numbers(10, 20));

  const reader = new RecordReader(cluster.client, [{ topic: 'orders', partition: 0, offset: 0 }]);
  const startMs = performance.now();
  for (let i = 0; i < 5; i++) expect(await reader.poll(200)).toEqual([]);
  expect(performance.now() - startMs).toBeGreaterThan(900);
  const why = async () => (await runTool(['why', 'tier', '--bootstrap-server', leader.address])).stdout;
  await expect.poll(why).toContain(InternalTopic.REMOTE_LOG_METADATA);

  await keeper.restart();
  await cluster.untilRemote('orders');
  expect(await cluster.read('orders')).toEqual(numbers(0, 20));
});

test('a topic that a recovery of the quorum has lost keeps its objects', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-recovery-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const [metadata, older] = [join(directory, 'node-1', '__cluster_metadata-0'), join(directory, 'older')];
  cluster = await TieredCluster.start({ directory });
  await cluster.create('kept', [1]);
  await cluster.write('kept', numbers(0, 10));
  await cluster.untilRemote('kept');
  await cluster.nodes.inSync();
  cpSync(metadata, older, { recursive: true });
  await cluster.create('lost', [1]);
  await cluster.write('lost', numbers(0, 10));
  await cluster.untilRemote('lost');
  await cluster.nodes.inSync();
  const objects = cluster.objectsOf('lost');
  const { clusterId } = cluster.nodes;
  await Promise.all(cluster.nodes.brokers.map(each => each.kill()));
  await cluster.close();

  // Nodes 2 and 3 are lost. Node 1 has seen the topic, but its metadata log is from the time before.
  const runtime = new NodeRuntime();
  const configs = [1, 2, 3].map(id =>
    brokerConfig(
      `node.id=${id}\nlog.dirs=${directory}/node-${id}\ncontroller.quorum.voters=1@a:1,2@b:1,3@c:1`,
    ),
  );
  rmSync(metadata, { recursive: true });
  cpSync(older, metadata, { recursive: true });
  for (const config of configs.slice(1)) {
    rmSync(config.metadataLogDir, { recursive: true });
    formatStorage(runtime, config, { clusterId, initialVoters: { kind: 'fixed' }, ignoreFormatted: false });
  }
  const saved = join(directory, 'saved');
  for (const config of configs) saveNode(runtime.disk, config, saved);
  const plan = planRecovery(readSavedNodes(runtime.disk, saved), [1, 2, 3]);
  for (const config of configs) recoverNode(runtime.disk, config, plan);

  cluster = await TieredCluster.start({ directory });
  const unknown = async () =>
    (await describeTier(cluster.client)).flatMap(({ state }) =>
      state?.unknownTopics.map(({ topic }) => topic),
    );
  await expect.poll(unknown).toEqual(['lost', 'lost', 'lost']);
  // The broker of the last rank would have removed the topic by now.
  await sleep(3_000);
  expect(cluster.objectsOf('lost')).toEqual(objects);
  expect(await cluster.read('kept')).toEqual(numbers(0, 10));
});
