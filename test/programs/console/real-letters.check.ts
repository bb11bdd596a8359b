import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { quietLogging } from '../../support/apache-kafka/apache-kafka.ts';
import { CONNECT_FLAGS, ConnectWorker } from '../../support/apache-kafka-connect/connect-worker.ts';
import { fetchKafkaStreams } from '../../support/clients/client-tools.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { searched } from '../../support/console/console-fixture.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { startCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';
import { launchChromium, Tab } from './browser-tab.ts';
import { told } from './lost-answers.ts';

/* Kafka Connect and Kafka Streams write the dead letters, and the console sends them back. */

const folder = temporaryFolder('console-letters');
let cluster: Cluster;
let browser: Browser;
let api: ConsoleClient;

beforeAll(async () => {
  browser = await launchChromium();
  const two = { partitions: 2 };
  const topics = { lines: two, 'lines-dlq': {}, numbers: two, 'numbers-dlq': {} };
  cluster = await createCluster({ brokers: 1, console: true, topics });
  api = await ConsoleClient.open(cluster.consoleUrl!);
});

afterAll(async () => {
  await browser?.close();
  await cluster?.close();
  folder.remove();
});

/** Writes a record that fails, lets `runProgram` make a letter of it, and replays that. */
async function replayLetterOf(
  topic: string,
  runProgram: () => Promise<() => Promise<unknown>>,
): Promise<void> {
  const headers = [{ key: 'source', value: 'web' }];
  const records = ['1234', '{broken'].map(value => ({ partition: 1, key: 'k', value, headers }));
  await api.call('POST /api/produce', { topic, records });
  const stop = await runProgram();
  const hasLetter = async () => (await searched(api, { topic: `${topic}-dlq` })).records.length > 0;
  await until('a dead letter', hasLetter, { timeout: 180_000 }).finally(stop);

  const tab = await Tab.open(browser, cluster.consoleUrl!);
  onTestFinished(() => tab.page.close());
  await tab.link('Topics').waitFor();
  await tab.go('/topic', { name: `${topic}-dlq`, open: '0-0' });
  await tab.sees(`Dead letter of ${topic}-1, offset 1`);
  await tab.button('Send again').click();
  await tab.button('Send').click();
  await told(tab, `Wrote the record to ${topic}, partition 1, offset 2.`);
  const [, original, copy] = (await searched(api, { topic, order: 'oldest' })).records;
  expect(copy).toMatchObject({ key: original!.key, value: original!.value, headers: original!.headers });
  expect(tab.faults).toEqual([]);
}

test('a dead letter of Kafka Connect goes back as the record that it was', async () => {
  await replayLetterOf('lines', async () => {
    const worker = await ConnectWorker.create({
      workDirectory: join(folder.path, 'connect'),
      name: 'worker',
      bootstrap: cluster.bootstrapServers,
      replicationFactor: 1,
    });
    onTestFinished(() => worker.kill());
    await worker.start();
    await worker.ask('PUT', '/connectors/sink/config', {
      'connector.class': 'FileStreamSink',
      file: join(folder.path, 'lines.txt'),
      topics: 'lines',
      'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
      'value.converter.schemas.enable': 'false',
      'errors.tolerance': 'all',
      'errors.deadletterqueue.topic.name': 'lines-dlq',
      'errors.deadletterqueue.context.headers.enable': 'true',
    });
    return () => worker.kill();
  });
});

test('a dead letter of Kafka Streams goes back as the record that it was', async () => {
  await replayLetterOf('numbers', async () => {
    const source = join(import.meta.dirname, 'java/IntegerReader.java');
    const flags = [...CONNECT_FLAGS, ...quietLogging(), '-cp', `${await fetchKafkaStreams()}/*`];
    const words = [...flags, source, cluster.bootstrapServers, 'numbers', 'numbers-dlq'];
    const program = startCommand('java', words, { cwd: folder.path, timeoutMs: 240_000 });
    return async () => {
      program.child.kill('SIGKILL');
      await Promise.allSettled([program.result]);
    };
  });
});
