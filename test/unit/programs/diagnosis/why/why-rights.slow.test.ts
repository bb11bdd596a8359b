import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { wordsOfAdvice } from '../../../../support/commands/suggested-commands.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

/* `odradek why` tells a user only what the user's rights allow, and does not take hidden things for missing ones. */

let cluster: Cluster;
let folder: string;

const everything = { topic: '*', group: '*', cluster: true };

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'odradek-why-'));
  const users = {
    reader: {
      allow: [
        { operation: 'Describe', ...everything },
        { operation: 'Read', topic: '*' },
      ],
    },
    auditor: { allow: { operation: ['Describe', 'DescribeConfigs'], ...everything } },
  } as const;
  cluster = await createCluster({ brokers: 1, security: { users } });
  for (const user of ['admin', 'reader', 'auditor']) {
    const settings = Object.entries(cluster.clientSettings(user).java);
    const lines = settings.map(([key, value]) => `${key}=${value.replaceAll('\n', '\\n')}`);
    writeFileSync(join(folder, user), lines.join('\n'));
  }
  await as('admin', 'topic create orders -c segment.ms=600000');
  await as('admin', 'config set topic orders retention.ms=60000');
  await as('admin', 'config set group billing consumer.session.timeout.ms=50000');
  await as('admin', 'config set broker all log.retention.ms=70000');
  await as('admin', 'quota set producer_byte_rate=5000000 --user shop');
});

afterAll(async () => {
  await cluster?.close();
  rmSync(folder, { recursive: true, force: true });
});

const as = (user: string, line: string) =>
  runTool([...line.split(' '), '-b', cluster.bootstrapServers, '--command-config', join(folder, user)]);

test.each([
  ['topic orders', ['User:admin', '127.0.0.1', 'odradek-admin', 'segment.ms', 'retention.ms']],
  ['group billing', ['User:admin', 'consumer.session.timeout.ms']],
  ['throttled', ['User:admin', 'producer_byte_rate']],
])('why %s: administrators and their settings need DescribeConfigs', async (question, secrets) => {
  const [hidden, shown] = await Promise.all(
    ['reader', 'auditor'].map(user => as(user, `why ${question} --json`)),
  );
  expect(secrets.filter(secret => !shown!.stdout.includes(secret))).toEqual([]);
  expect(secrets.filter(secret => hidden!.stdout.includes(secret))).toEqual([]);
});

test('why topic still says when the topic was created', async () => {
  expect((await as('reader', 'why topic orders')).stdout).toMatch(
    /was created by CreateTopics\..*DescribeConfigs/,
  );
});

test('why lso advises no abort to a user who may not see the transactional id', async () => {
  const kafka = new Kafka({
    ...cluster.clientSettings('admin').kafkajs,
    logLevel: logLevel.NOTHING,
  } as never);
  const producer = kafka.producer({ transactionalId: 'secret', maxInFlightRequests: 1, idempotent: true });
  await producer.connect();
  await (await producer.transaction()).send({ topic: 'orders', messages: [{ value: '1' }] });
  await producer.disconnect();
  const { stdout } = await as('reader', 'why lso orders/0');
  expect(stdout).not.toMatch(/abort|secret/);
  expect(stdout).toContain('Describe on all transactional ids');
  const { advice } = JSON.parse((await as('admin', 'why lso orders/0 --json')).stdout);
  expect(await runTool(await wordsOfAdvice(advice.at(-1)))).toMatchObject({ exitCode: 0, stderr: '' });
  await expect.poll(async () => (await as('reader', 'why lso orders/0')).stdout).toMatch(/^No transaction/);
});
