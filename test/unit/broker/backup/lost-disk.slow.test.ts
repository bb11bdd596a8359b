import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { createTopics } from '../../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../src/common/client/cluster/cluster-client.ts';
import { RecordProducer } from '../../../../src/common/client/producer/record-producer.ts';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  filesIn,
  manifestsIn,
  QUICK_PROPERTIES,
  RestoreSite,
  readCommitted,
} from '../../../support/tier/restore-site.ts';

/* Real brokers that lose records, and that stop. */

const site = new RestoreSite();
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'segment.ms': '1' };
const clusters: Cluster[] = [];
let client: ClusterClient;

async function start(brokers: number, properties: Record<string, string | number>): Promise<Cluster> {
  const cluster = await createCluster({
    brokers,
    tiered: true,
    properties: { ...QUICK_PROPERTIES, 'backup.key': BACKUP_KEY, ...properties },
  });
  clusters.push(cluster);
  client = site.connect(cluster.bootstrapServers);
  return cluster;
}

function configure(file: string, cluster: Cluster): Promise<string> {
  const store = ['remote.log.storage.system.enable=true', `remote.log.storage.url=${cluster.tierDirectory}`];
  return site.configure([file], `${file}-data`, [...store, `backup.key=${BACKUP_KEY}`]);
}

async function send(topic: string, keys: readonly string[], partition = 0): Promise<void> {
  for (const key of keys)
    await new RecordProducer(client, topic).send([
      { partition, key: Buffer.from(key), value: Buffer.from(key), timestamp: Date.now() },
    ]);
}

const keysIn = async (topic: string) =>
  (await readCommitted(client, topic)).map(({ key }) => String(key)).sort();

afterAll(async () => {
  await site.close();
  for (const cluster of clusters) await cluster.close();
});

test('the only replica loses its records: the advice of why tier brings them back, and then lets them go', async () => {
  const cluster = await start(1, {
    'backup.history.ms': 1000,
    'backup.interval.ms': 200,
    'log.retention.check.interval.ms': 50,
  });
  const store = cluster.tierDirectory!;
  const run = async (line: string, isOnline = true): Promise<string> => {
    const { exitCode, stdout, stderr } = await site.run(
      isOnline ? `${line} -b ${cluster.bootstrapServers}` : line,
    );
    expect(exitCode, stdout + stderr).toBe(0);
    return stdout;
  };
  const why = async () =>
    (await site.run(`odradek why tier -b ${cluster.bootstrapServers}`)).stdout.replace(/\s+/g, ' ');
  await configure('server.properties', cluster);
  await createTopics(client, [
    { name: 'plain', assignment: [[1]] },
    { name: 'tiered', assignment: [[1]], configs: new Map(Object.entries(TIERED)) },
  ]);
  await send('plain', ['a', 'b']);
  await send('tiered', ['a', 'b']);
  await expect
    .poll(async () => (await run('odradek topic describe tiered --json')).replace(/\s/g, ''))
    .toContain('"localStartOffset":2');
  await awaitBackup(store, [1]);

  const broker = cluster.brokers[0]!;
  await broker.stop();
  for (const name of ['plain-0', 'tiered-0']) rmSync(join(broker.directory, name), { recursive: true });
  await broker.restart();
  await send('plain', ['x', 'y', 'z']);
  await send('tiered', ['x', 'y', 'z']);
  // The history has passed once the manifests of this time are removed. A pin keeps only earlier ones.
  await awaitBackup(store, [1]);
  const later = manifestsIn(store).sort((a, b) => b.capturedMs - a.capturedMs)[0]!;
  await expect.poll(() => filesIn(store)).not.toContain(later.path);
  await broker.restart();
  await expect
    .poll(why)
    .toMatch(/Broker 1: the cluster has lost committed records of plain-0 below offset 2/);
  const told = await why();
  const commandsFor = (topic: string) => {
    const [, restore, release] = new RegExp(`${topic}-0 below.*?run '(.*?)'.*?run '(.*?)'`).exec(told)!;
    return { restore: restore!.replace('TOPIC', topic).replace('NEW', `${topic}-old`), release: release! };
  };

  const rehearsal = await site.run(
    `odradek cluster restore server.properties --rehearse -b ${cluster.bootstrapServers}`,
  );
  expect(rehearsal.stdout).toMatch(/lost committed records of plain-0.*: --until \d+-/);
  for (const topic of ['plain', 'tiered']) {
    await run(commandsFor(topic).restore);
    expect([await keysIn(`${topic}-old`), await keysIn(topic)]).toEqual([
      ['a', 'b'],
      ['x', 'y', 'z'],
    ]);
  }
  for (const release of new Set(['plain', 'tiered'].map(topic => commandsFor(topic).release)))
    await run(release, false);
  await expect.poll(why).not.toContain('lost committed');
  await cluster.close();
});

test.each(['at once', 'one by one'])(
  'a cluster whose nodes stop %s has all its records in the backup',
  async order => {
    const cluster = await start(3, { 'backup.interval.ms': 60_000 });
    await expect
      .poll(() => new Set(manifestsIn(cluster.tierDirectory!).map(({ brokerId }) => brokerId)).size)
      .toBe(3);
    await createTopics(client, [
      {
        name: 'shared',
        assignment: [
          [1, 2, 3],
          [2, 3, 1],
          [3, 1, 2],
        ],
      },
      { name: 'single', assignment: [[1], [2], [3]] },
    ]);
    for (const topic of ['shared', 'single'])
      for (const partition of [0, 1, 2]) await send(topic, [`${partition}`], partition);
    if (order === 'at once') await Promise.all(cluster.brokers.map(each => each.stop()));
    else for (const each of cluster.brokers) await each.stop();

    const file = `${order.replaceAll(' ', '-')}.properties`;
    const address = await configure(file, cluster);
    expect(JSON.parse((await site.run(`odradek cluster restore ${file} --json`)).stdout)).toMatchObject({
      lost: [],
    });
    await site.start(file);
    client = site.connect(address);
    for (const topic of ['shared', 'single']) expect(await keysIn(topic)).toEqual(['0', '1', '2']);
    await site.stop();
  },
);
