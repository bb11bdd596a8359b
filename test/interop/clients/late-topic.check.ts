import { readFileSync } from 'node:fs';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import { buildKafkaGo } from '../../support/clients/client-tools.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { createTopic } from '../../support/clients/client-records.ts';

/** Long enough for all, and much less than the 5 minutes after which clients look at all topics again. */
const PATIENCE_MS = 120_000;

let target: StartedTarget;
let kafkaGo: string;

beforeAll(async () => {
  kafkaGo = await buildKafkaGo();
  target = await startTarget(
    'late-topic',
    { properties: { 'auto.create.topics.enable': 'false' } },
    'odradek',
  );
});

afterAll(async () => {
  await target?.dispose();
});

/** The lines of the broker's log with a message, by group. */
function groupLines(message: string): string[] {
  return readFileSync(target.broker.logFile, 'utf8')
    .split('\n')
    .filter(line => line.startsWith('{'))
    .map(line => JSON.parse(line) as { msg: string; groupId: string })
    .filter(line => line.msg === message)
    .map(line => line.groupId);
}

test('consumers that subscribed to a topic before it was there read it within seconds', async () => {
  const { bootstrap } = target.broker;
  const options = { timeoutMs: 280_000 };
  const java = (group: string, ...args: string[]) =>
    runKafkaTool(
      'org.apache.kafka.tools.consumer.ConsoleConsumer',
      ['--bootstrap-server', bootstrap, '--group', group, '--from-beginning', '--max-messages', '1', ...args],
      options,
    );
  const reading = {
    'kafka-go': runCommand(kafkaGo, [bootstrap, 'kafka-go', 'late'], options),
    java: java('java', '--topic', 'late'),
    'java-pattern': java('java-pattern', '--include', 'la.*'),
  };
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING });
  const admin = kafka.admin();
  await admin.connect();
  const groups = Object.keys(reading);
  const states = async () => (await admin.describeGroups(groups)).groups.map(({ state }) => state);
  await expect.poll(states, { timeout: PATIENCE_MS }).toEqual(groups.map(() => 'Stable'));
  await admin.disconnect();
  const before = groupLines('a group has a new generation');

  await createTopic(bootstrap, 'late', 2);
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: 'late', messages: [{ value: 'hello' }] });
  await producer.disconnect();
  const createdAt = performance.now();
  const times = await Promise.all(
    Object.entries(reading).map(async ([group, result]) => {
      expect((await result).stdout.trim()).toBe('hello');
      return [group, performance.now() - createdAt] as const;
    }),
  );
  for (const [group, ms] of times) expect(ms, group).toBeLessThan(PATIENCE_MS);
  // A Java consumer that names its topic finds it by itself; the coordinator helps the others, once each.
  const started = groupLines('a group is rebalanced because topics have appeared that its members miss');
  expect(started.sort()).toEqual(['java-pattern', 'kafka-go']);
  // One generation with the topic, and one without members after the consumer has left.
  const generations = groupLines('a group has a new generation').slice(before.length);
  expect(generations.sort()).toEqual(
    Object.keys(reading)
      .sort()
      .flatMap(group => [group, group]),
  );
});
