// A test against three real brokers that run inside the test's process.
// Usage: node --test test-with-cluster.mjs
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { createCluster } from 'odradek';

let cluster;
let producer;

before(async () => {
  cluster = await createCluster({ brokers: 3, topics: { orders: 1 } });
  const kafka = new Kafka({
    brokers: cluster.bootstrapServers.split(','),
    logLevel: logLevel.NOTHING,
    retry: { retries: 20, maxRetryTime: 1000 },
  });
  producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
});

after(async () => {
  await producer?.disconnect();
  await cluster?.close();
});

test('an order survives the crash of its broker', async () => {
  await producer.send({ topic: 'orders', messages: [{ value: 'first' }] });

  const leader = await cluster.leaderOf('orders', 0);
  await leader.kill();

  // The new leader has the first order at offset 0, so the second one gets offset 1.
  const [written] = await producer.send({ topic: 'orders', messages: [{ value: 'second' }] });
  assert.equal(written.baseOffset, '1');
  assert.notEqual((await cluster.leaderOf('orders', 0)).id, leader.id);
});
