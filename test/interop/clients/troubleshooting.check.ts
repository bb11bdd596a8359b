import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, type KafkaConfig, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import { fetchKcat, NEWEST_JAVA_CLIENT, runJava } from '../../support/clients/client-tools.ts';
import { atBroker } from '../../support/manual/document-snippets.ts';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { RestoreSite } from '../../support/tier/restore-site.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';
import { type Terminal, TroubleshootingEntry } from '../../support/manual/troubleshooting.ts';
import { until } from '../../support/runner/until.ts';
import { sendOnce } from '../../support/wire/wire-client.ts';

/* The client errors of TROUBLESHOOTING.md: three real clients print them, and work again after the page's fix. */

interface Settings {
  readonly java: Readonly<Record<string, string>>;
  readonly librdkafka: Readonly<Record<string, string>>;
  readonly kafkajs: KafkaConfig;
}

const VALUE = 'x'.repeat(2_000);
const site = new RestoreSite();
let cluster: Cluster;

function propertiesFile(name: string, values: object): string {
  const lines = Object.entries(values).map(entry => `${entry.join('=')}\n`);
  writeFileSync(join(site.root, name), lines.join(''));
  return join(site.root, name);
}

function plaintext(address: string): Settings {
  const keys = { 'bootstrap.servers': address };
  return { java: keys, librdkafka: keys, kafkajs: { brokers: [address] } };
}

/** Sends a record with each client. Returns the error of each, or an empty text. */
async function errorsOf(settings: Settings, topic: string, waitMs: number): Promise<Record<string, string>> {
  const java = propertiesFile('client.properties', {
    ...settings.java,
    'max.block.ms': waitMs,
    'request.timeout.ms': waitMs - 100,
    'delivery.timeout.ms': waitMs,
  });
  const kcat = propertiesFile('kcat.conf', {
    ...settings.librdkafka,
    'message.timeout.ms': waitMs,
    'topic.metadata.propagation.max.ms': waitMs / 10,
  });
  const kafka = new Kafka({
    ...settings.kafkajs,
    connectionTimeout: waitMs,
    retry: { retries: 1 },
    logLevel: logLevel.NOTHING,
  });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const options = { input: VALUE, allowedExitCodes: [1] };
  const errorOf = ({ exitCode, stderr }: CommandResult) => (exitCode === 0 ? '' : `failed: ${stderr}`);
  return {
    Java: errorOf(await runJava('send-one', NEWEST_JAVA_CLIENT, [java, topic, VALUE], options)),
    librdkafka: errorOf(await runCommand(await fetchKcat(), ['-F', kcat, '-P', '-t', topic], options)),
    kafkajs: await producer
      .connect()
      .then(() => producer.send({ topic, messages: [{ value: VALUE }] }))
      .then(() => '', String)
      .finally(() => producer.disconnect()),
  };
}

/** `byHand` does what the fix says in words, and returns the clients' settings after it. */
async function resolve(
  heading: string,
  topic: string,
  settings: Settings,
  byHand = async () => settings,
): Promise<void> {
  const address = settings.java['bootstrap.servers']!;
  const terminal: Terminal = command => {
    const line = atBroker(
      command.includes('localhost:9092') ? command : `${command} -b ${address}`,
      address,
    ).replaceAll("'", '');
    return site.run(command.includes(' doctor ') ? line : `${line} --command-config admin.conf`);
  };
  const entry = new TroubleshootingEntry(heading);
  for (const [client, error] of Object.entries(await errorsOf(settings, topic, 15_000)))
    entry.expectClientError(client, error);
  await entry.diagnose(terminal);
  await entry.fix(terminal);
  expect(await errorsOf(await byHand(), topic, 60_000)).toEqual({ Java: '', librdkafka: '', kafkajs: '' });
}

beforeAll(async () => {
  cluster = await createCluster({
    brokers: 1,
    topics: { events: 1, orders: 1, images: { configs: { 'max.message.bytes': 1_000 } } },
    security: { users: { shop: { allow: { producer: true, topic: 'events' } } } },
    properties: { 'auto.create.topics.enable': 'false' },
  });
  propertiesFile('admin.conf', cluster.clientSettings().java);
});

afterAll(async () => {
  await cluster?.close();
  await site.close();
});

test('a broker advertises a wrong port', async () => {
  const [port] = await freePorts(1);
  const wrong = `advertised.listeners=PLAINTEXT://127.0.0.1:${port}`;
  const address = await site.configure(['server.properties'], 'data', [wrong]);
  site.format('server.properties');
  await site.start('server.properties');
  // The Java producer can miss a topic that is created on demand while no broker is reachable, and then has another error.
  const body = { topics: [{ name: 'events' }], allowAutoTopicCreation: true };
  await until('the topic has a leader', () => sendOnce(Number(address.split(':')[1]), METADATA, 12, body), {
    ...FAULT_PATIENCE,
    holds: ({ topics }) => (topics[0]?.partitions[0]?.leaderId ?? -1) >= 0,
  });
  await resolve('Connection refused, or a timeout', 'events', plaintext(address), async () => {
    await site.stop();
    const file = join(site.root, 'server.properties');
    writeFileSync(file, readFileSync(file, 'utf8').replace(`127.0.0.1:${port}`, address));
    await site.start('server.properties');
    return plaintext(address);
  });
});

test('a client lacks TLS', () =>
  resolve('The broker disconnects', 'events', plaintext(cluster.bootstrapServers), async () =>
    cluster.clientSettings(),
  ));

test('a user lacks a permission', () => resolve('Not authorized', 'orders', cluster.clientSettings('shop')));

test('a client has another password than the cluster', () => {
  const settings = JSON.stringify(cluster.clientSettings('shop')).replaceAll('shop-secret', 'new-secret');
  return resolve('Authentication failed', 'events', JSON.parse(settings) as Settings);
});

test('a topic is missing', () => resolve('Unknown topic or partition', 'refunds', cluster.clientSettings()));

test('a record is too large', () => resolve('Message too large', 'images', cluster.clientSettings()));
