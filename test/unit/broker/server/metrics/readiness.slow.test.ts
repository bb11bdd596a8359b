import { Kafka, logLevel } from 'kafkajs';
import { expect, onTestFinished, test } from 'vitest';
import { TestCluster } from '../../../../support/in-process/test-cluster.ts';

test('a partition without a leader keeps a broker from being ready, except for clients', async () => {
  const cluster = await TestCluster.start({
    roles: ['controller', 'broker', 'broker'],
    brokerProperties: { 'metrics.listener': '127.0.0.1:0' },
  });
  onTestFinished(() => cluster.close());
  const [first, last] = [cluster.node(2), cluster.node(3)];
  const admin = new Kafka({ brokers: [first.bootstrap], logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  await admin.createTopics({
    topics: [{ topic: 'orders', replicaAssignment: [{ partition: 0, replicas: [2, 3] }] }],
  });
  await admin.disconnect();
  const statuses = () =>
    Promise.all(
      ['', '/clients', '?strict'].map(
        async kind => (await fetch(`http://127.0.0.1:${first.server.metricsPort}/readyz${kind}`)).status,
      ),
    );
  await expect.poll(statuses).toEqual([200, 200, 200]);

  await first.server.stop();
  await last.server.stop();
  await first.restart();
  await expect.poll(statuses).toEqual([503, 200, 503]);
  await last.restart();
  await expect.poll(statuses).toEqual([200, 200, 200]);
});
