import { createRequire } from 'node:module';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../../src/cluster/create-cluster.ts';
import { FAULT_PATIENCE } from '../../../support/faults/fault-patience.ts';
import { patch } from '../../../support/faults/patch.ts';
import { Traffic } from '../../../support/traffic/traffic.ts';
import { until } from '../../../support/runner/until.ts';

const require = createRequire(import.meta.url);
const ConsumerGroup = require('kafkajs/src/consumer/consumerGroup');
const { KafkaJSNoBrokerAvailableError } = require('kafkajs/src/errors');

function failOnce(method: string, error: Error): void {
  const restore = patch(ConsumerGroup, method, () => () => {
    restore();
    return Promise.reject(error);
  });
  onTestFinished(restore);
}

test('the consumer starts again after a race in its restart has ended it', async () => {
  const cluster = await createCluster({ brokers: 1, topics: { [Traffic.topicOf('kafkajs')]: 1 } });
  onTestFinished(() => cluster.close());
  const traffic = await Traffic.start('kafkajs', cluster.bootstrapServers, 1, 100);
  onTestFinished(() => traffic.abandon());
  const { history } = traffic;
  await traffic.readUpTo([1], FAULT_PATIENCE.timeout);

  // The race is rare, so this stages its two errors: one that restarts the consumer, and one in that restart.
  failOnce('connect', new Error('Broker not connected'));
  failOnce('heartbeat', new KafkaJSNoBrokerAvailableError());
  await until(
    'the consumer has ended',
    () => history.notes.join().includes('not connected, ends'),
    FAULT_PATIENCE,
  );

  await traffic.drain();
  await traffic.readUpTo([history.acked.length], FAULT_PATIENCE.timeout);
  await traffic.commitUpTo([history.acked.length], FAULT_PATIENCE.timeout);
  await traffic.end();
  expect(history.problems).toEqual([]);
});
