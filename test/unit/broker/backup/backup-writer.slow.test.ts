import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createTopics, deleteTopics } from '../../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../src/common/client/cluster/cluster-client.ts';
import { committedOffsets } from '../../../../src/common/client/cluster/group-offsets.ts';
import { RecordProducer } from '../../../../src/common/client/producer/record-producer.ts';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { snippetWith } from '../../../support/manual/document-snippets.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  contentOf,
  filesIn,
  manifestsIn,
  QUICK_PROPERTIES,
  RestoreSite,
  readCommitted,
} from '../../../support/tier/restore-site.ts';

/* The backup of three brokers. Each test builds on the ones before. */

const site = new RestoreSite();
const MEBIBYTE = 1024 * 1024;
let cluster: Cluster;
let store: string;
let client: ClusterClient;

/** The objects of the backup that have a text. The brokers may remove any of them meanwhile. */
function objectsWith(text: string): string[] {
  return filesIn(join(store, 'odradek/backup')).filter(path => {
    try {
      return /\/objects\/[\d-]+$/.test(path) && readFileSync(path).includes(text);
    } catch {
      return false;
    }
  });
}

function send(topic: string, key: string, size = 0): Promise<unknown> {
  const record = { key: Buffer.from(key), value: Buffer.alloc(size), timestamp: Date.now() };
  return new RecordProducer(client, topic).send([record]);
}

beforeAll(async () => {
  const properties = {
    ...QUICK_PROPERTIES,
    'backup.key': BACKUP_KEY,
    'backup.history.ms': 1000,
    'backup.interval.ms': 200,
  };
  cluster = await createCluster({ tiered: true, properties });
  store = cluster.tierDirectory!;
  client = site.connect(cluster.bootstrapServers);
  await createTopics(client, [
    {
      name: 'large',
      assignment: [[3, 1, 2]],
      configs: new Map([['max.message.bytes', String(6 * MEBIBYTE)]]),
    },
    { name: 'pair', assignment: [[1], [2]] },
    { name: 'doomed', assignment: [[1]] },
  ]);
});

afterAll(async () => {
  await site.close();
  await cluster.close();
});

test('a transaction that one broker has not backed up is aborted everywhere, with its offsets, on every machine', async () => {
  const kafka = new Kafka({
    ...cluster.clientSettings().kafkajs,
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 50, retries: 20 },
  });
  const producer = kafka.producer({
    transactionalId: 'writer',
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  // kafkajs gives up if it reaches the group's coordinator before the new offsets topic does.
  await committedOffsets(client, 'readers');
  const commit = async (offset: string): Promise<void> => {
    const open = await producer.transaction();
    await open.send({
      topic: 'pair',
      messages: [0, 1].map(partition => ({ partition, key: offset, value: '' })),
    });
    await open.sendOffsets({
      consumerGroupId: 'readers',
      topics: [{ topic: 'pair', partitions: [{ partition: 0, offset }] }],
    });
    await open.commit();
    await readCommitted(client, 'pair');
  };
  // The copy of the store gets the backup of broker 2 from before the second transaction.
  const copy = join(site.root, 'store');
  const saveManifests = async (brokerIds: number[]): Promise<void> => {
    await awaitBackup(store, [1, 2, 3]);
    const wanted = (path: string) =>
      brokerIds.some(id => path.includes(`/manifests/${id}-`)) || path.includes('/objects/');
    for (const path of filesIn(join(store, 'odradek/backup')).filter(wanted).reverse()) {
      try {
        cpSync(path, path.replace(store, copy));
      } catch {
        // A broker has removed an object that no recent manifest needs.
      }
    }
  };
  await commit('1');
  // A marker that the coordinator's backup does not explain takes the cut back by the greatest skew of the clocks.
  await client.pause(2_100);
  await saveManifests([2]);
  await commit('2');
  await producer.disconnect();
  await saveManifests([1, 3]);
  expect(new Set(manifestsIn(copy).map(({ brokerId }) => brokerId)).size).toBe(3);

  const settings = [
    'remote.log.storage.system.enable=true',
    `remote.log.storage.url=${copy}`,
    `backup.key=${BACKUP_KEY}`,
  ];
  const addresses = await site.configure(['nodes/a.properties', 'nodes/b.properties'], 'data', settings);
  expect((await site.run('odradek cluster restore nodes/a.properties')).stderr).toContain(
    'Give the files of all nodes',
  );
  const first = JSON.parse((await site.run('odradek cluster restore nodes/ --node 1 --json')).stdout);
  expect(first).toMatchObject({
    undoesCommits: true,
    nodes: [1],
    doubtfulTransactions: [],
    notCovered: [],
    damaged: [],
  });
  expect((await site.run(snippetWith('--node 2'))).stdout).toContain(
    `The new cluster id is ${first.clusterId}.`,
  );
  for (const name of ['__consumer_offsets-0', '__consumer_offsets-1', '__cluster_metadata-0'])
    expect(contentOf(join(site.root, 'data/2', name))).toEqual(contentOf(join(site.root, 'data/1', name)));

  await site.start('nodes');
  const restored = site.connect(addresses);
  const records = (await readCommitted(restored, 'pair')).map(({ partition, key }) => `${partition}:${key}`);
  expect(records.sort()).toEqual(['0:1', '1:1']);
  expect((await committedOffsets(restored, 'readers')).get('pair-0')!.offset).toBe(1);
  await site.stop();
  client = site.connect(cluster.bootstrapServers);
});

test('the records of a deleted topic leave the store, and a new topic with its name is backed up', async () => {
  await send('doomed', 'first life');
  await expect.poll(() => objectsWith('first life')).not.toEqual([]);
  await deleteTopics(client, ['doomed']);
  await createTopics(client, [{ name: 'doomed', assignment: [[1]] }]);
  await send('doomed', 'second life');
  await expect
    .poll(() => [objectsWith('first life').length, objectsWith('second life').length > 0], { interval: 200 })
    .toEqual([0, true]);
});

test('a new leader goes on with the objects of a broker that is gone, and replaces one that the store has lost', async () => {
  await send('large', 'bulk', 5 * MEBIBYTE);
  await expect.poll(() => objectsWith('bulk')).toEqual([expect.stringContaining('/objects/3-')]);
  const sealed = objectsWith('bulk');
  await awaitBackup(store, [3]);
  await cluster.brokers[2]!.kill();
  await expect.poll(async () => (await cluster.leaderOf('large')).id).toBe(1);
  await send('large', 'after');
  await awaitBackup(store, [1]);
  // The object has survived the history once the manifests of that time are removed.
  const nowMs = Date.now();
  await expect
    .poll(() => manifestsIn(store).some(each => each.brokerId === 1 && each.capturedMs < nowMs))
    .toBe(false);
  expect(objectsWith('bulk')).toEqual(sealed);

  rmSync(sealed[0]!);
  await expect
    .poll(() => objectsWith('bulk'), { interval: 200 })
    .toEqual([expect.stringContaining('/objects/1-')]);
});
