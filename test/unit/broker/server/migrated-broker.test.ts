import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { TestCluster, type TestClusterOptions } from '../../../support/in-process/test-cluster.ts';
import { closeRuntime, restartWith } from './stored-config-fixture.ts';

afterAll(closeRuntime);

/** A cluster whose last node has the `meta.properties` that Apache Kafka wrote when it ran with ZooKeeper. */
async function withZooKeeperFile(roles: TestClusterOptions['roles']) {
  const cluster = await TestCluster.create({ roles });
  onTestFinished(() => cluster.close());
  const node = cluster.node(roles.length);
  const path = join(node.directory, 'meta.properties');
  writeFileSync(path, `#\nbroker.id=${node.id}\nversion=0\ncluster.id=${cluster.clusterId}\n`);
  return { cluster, node, text: () => readFileSync(path, 'latin1') };
}

test('a broker that was migrated from ZooKeeper starts, gets a directory id, and keeps version 0', async () => {
  const { cluster, node, text } = await withZooKeeperFile(['controller', 'broker']);
  await Promise.all(cluster.nodes.map(({ server }) => server.start()));
  const [directoryId] = node.server.services!.metadata().cluster.broker(2)!.directories;
  expect(text()).toBe(
    `#\nbroker.id=2\ndirectory.id=${directoryId}\nversion=0\ncluster.id=${cluster.clusterId}\n`,
  );
});

test('a node starts whose file has broker.id in place of node.id', async () => {
  const cluster = await TestCluster.create({ roles: ['broker,controller'] });
  onTestFinished(() => cluster.close());
  const node = cluster.node(1);
  await restartWith(node, { 'node.id': undefined, 'broker.id': '1' });
  expect(node.server.services!.metadata().cluster.broker(1)).toBeDefined();
});

test('a controller does not begin an empty cluster on the directory of a broker that was never migrated', async () => {
  const { node, text } = await withZooKeeperFile(['broker,controller']);
  rmSync(join(node.directory, '__cluster_metadata-0'), { recursive: true });
  const before = text();
  await expect(node.server.start()).rejects.toThrow('Migrate the cluster to KRaft with Apache Kafka 3.9');
  expect(text()).toBe(before);
});
