import { expect, it } from 'vitest';
import { internalTopic } from '../../../../../src/broker/controller/topics/internal-topics.ts';
import { ControllerHarness, testConfig } from '../support/controller-harness.ts';

it('creates internal topics with their own settings, and leaves other names alone', async () => {
  const config = testConfig({ 'offsets.topic.replication.factor': '1' });
  expect(internalTopic('x', config, 1)).toBeUndefined();
  const { controller } = await ControllerHarness.started([1]);
  const topics = [internalTopic('__consumer_offsets', config, 1)!];
  await controller.createTopics({ topics, timeoutMs: 1000, validateOnly: false });
  const image = controller.image();
  expect(image.topics.topic('__consumer_offsets')?.partitions).toHaveLength(50);
  expect(image.configs.topic('__consumer_offsets')).toEqual(
    new Map([
      ['compression.type', 'producer'],
      ['cleanup.policy', 'compact'],
      ['segment.bytes', '104857600'],
    ]),
  );
});

it('keeps share group state for good, until its coordinator deletes it', () => {
  const { configs, numPartitions } = internalTopic('__share_group_state', testConfig({}), 3)!;
  expect(numPartitions).toBe(50);
  expect(Object.fromEntries(configs.map(({ name, value }) => [name, value]))).toEqual({
    'cleanup.policy': 'delete',
    'compression.type': 'producer',
    'segment.bytes': '104857600',
    'min.insync.replicas': '2',
    'retention.ms': '-1',
  });
});

it('has as many replicas as there are brokers, up to the default, unless the file says how many', () => {
  const factorOf = (topic: string, brokers: number, properties: Record<string, string> = {}) =>
    internalTopic(topic, testConfig(properties), brokers)!.replicationFactor;
  for (const topic of ['__consumer_offsets', '__transaction_state', '__share_group_state']) {
    expect([0, 1, 2, 3, 9].map(brokers => factorOf(topic, brokers))).toEqual([1, 1, 2, 3, 3]);
  }
  expect(factorOf('__consumer_offsets', 1, { 'offsets.topic.replication.factor': '3' })).toBe(3);
  expect(factorOf('__consumer_offsets', 3, { 'offsets.topic.replication.factor': '1' })).toBe(1);
});
