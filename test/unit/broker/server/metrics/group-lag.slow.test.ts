import { Kafka, logLevel } from 'kafkajs';
import { expect, onTestFinished, test } from 'vitest';
import { GroupLag } from '../../../../../src/broker/server/metrics/group-lag.ts';
import { TestCluster } from '../../../../support/in-process/test-cluster.ts';

test("a group's coordinator knows the lag in a partition of which it has no replica", async () => {
  const cluster = await TestCluster.start({
    roles: ['broker,controller', 'broker'],
    properties: { 'offsets.topic.num.partitions': '1', 'offsets.topic.replication.factor': '1' },
  });
  onTestFinished(() => cluster.close());
  const kafka = new Kafka({ brokers: [cluster.node(1).bootstrap], logLevel: logLevel.NOTHING });
  const [admin, producer] = [kafka.admin(), kafka.producer()];
  onTestFinished(() => admin.disconnect());
  onTestFinished(() => producer.disconnect());
  await Promise.all([admin.connect(), producer.connect()]);
  const topic = 'events';
  const partitions = [0, 1];
  const replicaAssignment = partitions.map(partition => ({ partition, replicas: [partition + 1] }));
  await admin.createTopics({ topics: [{ topic, replicaAssignment }] });
  await producer.send({ topic, messages: [0, 0, 1, 1, 1].map(partition => ({ partition, value: 'v' })) });
  const committed = partitions.map(partition => ({ partition, offset: '1' }));
  await admin.setOffsets({ groupId: 'g', topic, partitions: committed });

  const brokers = cluster.nodes.map(({ server }) => server.services!);
  const lag = new GroupLag(
    brokers.find(({ groupCoordinator }) => [...groupCoordinator.groupOffsets()].length > 0)!,
  );
  onTestFinished(() => lag.close());
  const lags = () => partitions.map(partition => lag.lagOf({ topic, partition }, 1)?.records);
  expect(lags()).toContain(undefined);
  await lag.sample();
  expect(lags()).toEqual([1, 2]);
});
