import { readdirSync, renameSync, rmSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { ConfigType } from '../../../src/common/client/admin/configs.ts';
import { reassign } from '../../../src/common/client/admin/reassignments.ts';
import { listTopics } from '../../../src/common/client/admin/topics.ts';
import { InternalTopic } from '../../../src/broker/metadata/topic-name.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { numbers, TieredCluster } from '../../support/tier/tiered-cluster.ts';

/* Losses of the store and of the catalog, and full disks. Each test does what `odradek why tier` advises. */

const CATALOG = InternalTopic.REMOTE_LOG_METADATA;

let cluster: TieredCluster;
let directory: string;

afterEach(() => cluster.close());

async function start(brokers: number, properties: Record<string, string> = {}): Promise<void> {
  directory = await mkdtemp(join(tmpdir(), 'odradek-advice-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  cluster = await TieredCluster.start({ brokers, directory, properties });
}

const node = (id: number) => cluster.nodes.brokers.find(each => each.id === id)!;
const why = async (): Promise<string> => (await runTool(['why', 'tier', '-b', node(1).address])).stdout;
const localSegments = (id: number): string[] =>
  readdirSync(join(directory, `node-${id}`, 'orders-0')).filter(name => name.endsWith('.log'));

/** Runs the command of the advice that begins with `start`. */
async function follow(start: string): Promise<string> {
  const [name, ...words] = new RegExp(`${start}.*`).exec(await why())![0].split(' ');
  const { exitCode, stdout, stderr } = await runTool(
    name === 'odradek' ? words : [name!.replace('.sh', ''), ...words],
  );
  expect({ exitCode, stderr }).toEqual({ exitCode: 0, stderr: '' });
  return stdout;
}

/** Only broker 2 has the offsets 0 to 9. The store has lost them while it was down. */
async function loseAllButBroker2(beforeLoss: () => Promise<void> = async () => {}): Promise<void> {
  await start(3);
  await cluster.create('orders', [1, 2], {
    'local.retention.ms': -1,
    'segment.ms': 1,
    'min.insync.replicas': 1,
  });
  await cluster.write('orders', numbers(0, 10), { timestamp: Date.now() - 1_000 });
  await cluster.write('orders', numbers(10, 20));
  await expect.poll(async () => (await cluster.tierOf('orders')).remoteSegments).toBeGreaterThan(0);
  await node(2).stop();
  await cluster.configure('orders', { 'local.retention.ms': 1 });
  await cluster.untilRemote('orders');
  await beforeLoss();
  for (const path of cluster.objectsOf('orders').slice(0, 3))
    rmSync(join(cluster.nodes.tierDirectory!, path));
  await node(2).restart();
}

test('a follower with the last copy of records copies them again when it is made the leader', async () => {
  await loseAllButBroker2();
  await expect.poll(why).toContain('Broker 2 keeps the offsets 0 to 9 of orders-0');
  expect(await why()).not.toMatch(/delet(e|ing)[ -](the )?records/);
  await cluster.nodes.inSync();
  await reassign(cluster.client, [{ topic: 'orders', partition: 0, replicas: [2, 1] }]);
  await expect
    .poll(async () => (await runTool(['topic', 'describe', 'orders', '-b', node(1).address])).stdout)
    .toMatch(/ 2, ?1 /);
  await follow('kafka-leader-election.sh');
  await expect.poll(why).toContain('their records were copied again');
  await expect.poll(() => localSegments(2)).toHaveLength(1);
  expect(await cluster.read('orders')).toEqual(numbers(0, 20));
});

test('a follower that stays behind with the last copy catches up when its folder is moved away', async () => {
  await loseAllButBroker2(async () => {
    await cluster.write('orders', numbers(20, 30));
    await cluster.untilRemote('orders');
  });
  await expect.poll(why).toMatch(/stays out of sync[\s\S]*stop broker 2, move its folder orders-0/);
  expect(localSegments(2)[0]).toMatch(/^0+\.log/);
  await node(2).stop();
  renameSync(join(directory, 'node-2', 'orders-0'), join(directory, 'saved'));
  await node(2).restart();
  await cluster.nodes.inSync();
  expect(await cluster.read('orders', { from: 10 })).toEqual(numbers(10, 30));
});

test('a catalog that all brokers have lost is rebuilt without help', async () => {
  await start(3);
  await cluster.create('orders', [1, 2, 3]);
  for (const from of [0, 10]) {
    await cluster.write('orders', numbers(from, from + 10));
    await cluster.untilRemote('orders');
  }
  await cluster.close();
  for (const id of [1, 2, 3]) {
    const own = join(directory, `node-${id}`);
    for (const name of readdirSync(own).filter(each =>
      /^(__remote_log_metadata-|remote-segments)/.test(each),
    ))
      rmSync(join(own, name), { recursive: true });
  }
  cluster = await TieredCluster.start({ directory });
  expect(await cluster.read('orders')).toEqual(numbers(0, 20));
  await expect.poll(why).toMatch(/^Tiered storage works/);
});

test('disks that are short of space are freed, also if the catalog must be created and rolled first', async () => {
  // A follower that first reads the new catalog after the copy keeps its segment for a session and two such timeouts.
  await start(3, { 'request.timeout.ms': '3000' });
  for (const topic of ['orders', 'clicks']) {
    await cluster.create(topic, [1, 2, 3], { 'remote.storage.enable': false });
    await cluster.write(topic, numbers(0, 10));
  }
  await cluster.configure('', { 'log.dirs.min.free.bytes': 2 ** 52 }, ConfigType.broker);
  await expect
    .poll(() => cluster.logger.messages('error').filter(line => /short of space/.test(line)))
    .toHaveLength(3);
  expect(JSON.stringify(await listTopics(cluster.client))).not.toContain(CATALOG);
  await cluster.configure('orders', { 'remote.storage.enable': true });
  await cluster.untilRemote('orders');
  await cluster.configure(CATALOG, { 'internal.segment.bytes': 200, 'min.insync.replicas': 3 });
  await cluster.configure('clicks', { 'remote.storage.enable': true });
  await cluster.untilRemote('clicks');
  for (const id of [1, 2, 3])
    await expect.poll(() => localSegments(id)).toEqual([`${'10'.padStart(20, '0')}.log`]);
  expect(await cluster.read('clicks')).toEqual(numbers(0, 10));
});

test('segments that wait are copied when the lag of the topic is taken back', async () => {
  await start(1);
  const lag = { 'remote.copy.lag.ms': 3_600_000, 'remote.copy.lag.bytes': 2 ** 30 };
  await cluster.create('orders', [1], { 'local.retention.ms': -1, 'internal.segment.bytes': 200, ...lag });
  for (const text of numbers(0, 4)) await cluster.write('orders', [text], { bytes: 100 });
  await expect.poll(why).toContain('Segments wait for remote.copy.lag.ms');
  expect(await follow('odradek why lso')).toContain('orders');
  await cluster.configure('orders', { 'remote.copy.lag.ms': 0 });
  await expect.poll(why).toMatch(/^Tiered storage works/);
});
