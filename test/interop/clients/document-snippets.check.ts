import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { fetchApacheKafka, quietLogging } from '../../support/apache-kafka/apache-kafka.ts';
import { fetchJq, fetchPrometheus, JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { atBroker, propertiesOf, snippetWith } from '../../support/manual/document-snippets.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';
import { TestBroker } from '../../support/in-process/test-broker.ts';

/* The snippets of README.md and docs/ that need programs: they run as they are printed, but for the address. */

let root: string;
let cluster: Cluster;
let libraries: string;

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'odradek-snippets-'));
  libraries = await fetchApacheKafka('4.4.0');
  cluster = await createCluster({ brokers: 3, controllers: 1 });
  const admin = new Kafka({ brokers: [cluster.brokers[0]!.address], logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  const topics = ['orders', 'events'].map(topic => ({ topic, replicationFactor: 2 }));
  await admin.createTopics({ topics, waitForLeaders: false });
  await admin.disconnect();

  // The programs that the snippets name, as somebody has them who has installed both.
  mkdirSync(join(root, 'bin'));
  const program = (name: string, command: string): void =>
    writeFileSync(join(root, 'bin', name), `#!/bin/sh\nexec ${command}\n`, { mode: 0o755 });
  const java = `java ${[...JAVA_FLAGS, ...quietLogging()].join(' ')} -cp '${libraries}/*'`;
  program('kafka-configs.sh', `${java} org.apache.kafka.tools.ConfigCommand "$@"`);
  // Its default is the port of Apache Kafka, where another broker of this machine may listen.
  const odradek = join(projectRoot, 'bin/odradek.mjs');
  program('odradek.mjs', `${odradek} "$@" --bootstrap-server ${cluster.bootstrapServers}`);
});

afterAll(async () => {
  await cluster?.close();
  rmSync(root, { recursive: true, force: true });
});

function sh(text: string): Promise<CommandResult> {
  const env = { ...process.env, PATH: `${join(root, 'bin')}:${process.env['PATH']}` };
  const command = atBroker(text, cluster.brokers[0]!.address);
  return runCommand('sh', ['-e', '-c', command], { cwd: root, env, timeoutMs: 280_000 });
}

test.each([
  ['sets quotas', snippetWith('connection_creation_rate=20')],
  ['names another key store', snippetWith('broker1-2027.pem')],
])('the command of Apache Kafka %s', async (_what, text) => {
  await sh(text);
});

test('a node publishes its metrics, and curl waits until it is ready', async () => {
  const properties = propertiesOf(snippetWith('^metrics.listener=').replace(':9404', ':0'));
  const broker = await TestBroker.start({ properties });
  onTestFinished(() => broker.close());
  const wait = snippetWith('^until curl').replace(':9404', `:${broker.metricsPort}`);
  expect((await sh(wait)).stdout).toBe('ready\n');
});

test('Prometheus accepts its configuration, with the shipped rules', async () => {
  writeFileSync(join(root, 'prometheus.yml'), snippetWith('rule_files:'));
  copyFileSync(join(projectRoot, 'config/prometheus-rules.yml'), join(root, 'prometheus-rules.yml'));
  const promtool = join(await fetchPrometheus(), 'promtool');
  const { stdout } = await runCommand(promtool, ['check', 'config', 'prometheus.yml'], { cwd: root });
  expect(stdout).toContain('1 rule files found');
});

test('a node with a certificate of openssl serves a client that has only the authority', async () => {
  await sh(snippetWith('openssl req -x509'));
  const [port, controllerPort] = await freePorts(2);
  const node = snippetWith('listeners=SSL://')
    .replace('//:9092', `//127.0.0.1:${port}`)
    .replace('//:9093', `//127.0.0.1:${controllerPort}`)
    .replaceAll('location=', `location=${root}/`);
  const broker = await TestBroker.start({
    properties: {
      ...propertiesOf(node),
      'advertised.listeners': `SSL://127.0.0.1:${port}`,
      'controller.quorum.voters': `1@127.0.0.1:${controllerPort}`,
    },
  });
  onTestFinished(() => broker.close());
  writeFileSync(join(root, 'client.properties'), snippetWith('security.protocol=SSL\n'));
  const create = `topic create secret -b 127.0.0.1:${port} --command-config client.properties`;
  expect((await sh(`'${projectRoot}/bin/odradek.mjs' ${create}`)).stdout).toContain('secret');
});

test('the log says who is throttled, picked out by jq', async () => {
  await fetchJq();
  const line = {
    msg: 'a client is held back by its quota',
    time: 't',
    quota: 'q',
    user: 'u',
    bound: 1,
    rate: 2,
  };
  writeFileSync(join(root, 'server.log'), `a line of text\n${JSON.stringify({ ...line, throttleMs: 3 })}\n`);
  expect((await sh(snippetWith('jq -R'))).stdout).toBe('t\tq\tu\t\t1\t2\t3\n');
});

test('the cluster is shown, evened out and rid of a broker', async () => {
  const { stdout } = await sh(snippetWith('odradek.mjs cluster status'));
  expect(stdout).toContain('Broker 3 holds nothing and is unregistered');
});
