import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess, combinedNodes } from '../../support/processes/cluster-process.ts';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import { odradek } from '../../support/processes/odradek-process.ts';

/* CONTRIBUTING.md shows these tests. */

test('a partition gets another leader when its leader is killed', async () => {
  const cluster = await createCluster({ brokers: 3, topics: { orders: 1 } });
  onTestFinished(() => cluster.close());
  const first = await cluster.leaderOf('orders');
  await first.kill();
  const second = await cluster.leaderOf('orders');
  expect(second.id).not.toBe(first.id);
});

test('a broker is in sync again after kill -9 and a start', async () => {
  const folder = temporaryFolder('example');
  onTestFinished(folder.remove);
  const nodes = combinedNodes(odradek(), [1, 2, 3]);
  const cluster = await ClusterProcess.create({ workDirectory: folder.path, nodes });
  onTestFinished(() => cluster.dispose());
  await cluster.start();
  await createTopic(cluster, { name: 'orders', partitions: 1 });
  await cluster.node(2).process.kill();
  await cluster.node(2).process.start();
  await cluster.waitUntilHealthy(['orders']);
  expect((await cluster.metadata(['orders'])).topics[0]?.partitions[0]?.isrNodes).toContain(2);
});
