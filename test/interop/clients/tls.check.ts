import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerLaunch, BrokerProcess } from '../../support/processes/broker-process.ts';
import { fetchKcat } from '../../support/clients/client-tools.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import {
  knowsBrokers,
  makeCertificates,
  STORE_PASSWORD,
  tlsCluster,
} from '../../support/security/tls-cluster.ts';
import { KafkaToolDriver } from '../../support/kafka-tools/kafka-tool-driver.ts';

/* Clusters whose every listener has TLS and asks for certificates, between nodes and for clients. */

const PATIENCE_MS = 120_000;

let directory: string;
let tools: KafkaToolDriver;

beforeAll(async () => {
  tools = await KafkaToolDriver.start();
  await fetchKcat();
  directory = mkdtempSync(join(tmpdir(), 'odradek-tls-'));
  await makeCertificates(directory);
});

afterAll(async () => {
  await tools?.close();
  if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
});

const KEY_STORES = ['broker1.pem', 'broker1.p12', 'broker1.jks'] as const;

/** Another format for each node. */
function keyStore(index: number): Record<string, string> {
  const name = KEY_STORES[index]!;
  const type = { pem: 'PEM', p12: 'PKCS12', jks: 'JKS' }[name.slice(-3)]!;
  return {
    'ssl.keystore.type': type,
    'ssl.keystore.location': join(directory, name),
    ...(type === 'PEM'
      ? {}
      : { 'ssl.keystore.password': STORE_PASSWORD, 'ssl.key.password': STORE_PASSWORD }),
  };
}

describe.each([
  ['three nodes', async () => [odradek(), odradek(), odradek()]],
  ['two nodes and one of Apache Kafka', async () => [odradek(), await apacheKafka(), odradek()]],
] as [string, () => Promise<BrokerLaunch[]>][])('%s', (_name, launches) => {
  let cluster: ClusterProcess;
  let nodes: BrokerProcess[];

  beforeAll(async () => {
    cluster = await ClusterProcess.create(await tlsCluster(directory, await launches(), keyStore));
    nodes = cluster.nodes.map(node => node.process);
    await cluster.start();
    for (const deadline = performance.now() + PATIENCE_MS; performance.now() < deadline; await sleep(100)) {
      const complete = await Promise.all(
        nodes.map(({ port }) => knowsBrokers(directory, port, nodes.length)),
      );
      if (!complete.includes(false)) return;
    }
    throw new Error(`the cluster does not form:\n${cluster.logTails()}`);
  });

  afterAll(async () => {
    await cluster?.dispose();
    for (const { id } of cluster?.nodes ?? []) rmSync(join(directory, `node-${id}`), { recursive: true });
  });

  test("replicate what Java's producer writes, and kcat reads it", async () => {
    const config = join(directory, 'client.properties');
    const lines = [
      'security.protocol=SSL',
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${join(directory, 'authority.pem')}`,
      'ssl.keystore.type=PKCS12',
      `ssl.keystore.location=${join(directory, 'broker1.p12')}`,
      `ssl.keystore.password=${STORE_PASSWORD}`,
      `ssl.key.password=${STORE_PASSWORD}`,
    ];
    writeFileSync(config, `${lines.join('\n')}\n`);
    const bootstrap = nodes.map(({ port }) => `localhost:${port}`).join(',');
    const topic = ['--create', '--topic', 'events', '--partitions', '3', '--replication-factor', '3'];
    const admin = ['--bootstrap-server', bootstrap, '--command-config', config];
    await tools.runWell('org.apache.kafka.tools.TopicCommand', [...admin, ...topic]);
    const written = Array.from({ length: 2_000 }, (_, index) => `record-${index}`);
    await tools.runWell(
      'org.apache.kafka.tools.ConsoleProducer',
      [...admin, '--topic', 'events', '--command-property', 'acks=all'],
      `${written.join('\n')}\n`,
    );
    const tls = [
      ...['-X', 'security.protocol=ssl', '-X', `ssl.ca.location=${join(directory, 'authority.pem')}`],
      ...['-X', `ssl.certificate.location=${join(directory, 'broker1.crt')}`],
      ...['-X', `ssl.key.location=${join(directory, 'broker1.key')}`],
    ];
    const read = ['-C', '-q', '-t', 'events', '-o', 'beginning', '-e'];
    const { stdout } = await runCommand('kcat', ['-b', bootstrap, ...tls, ...read], {
      timeoutMs: PATIENCE_MS,
    });
    expect(stdout.trim().split('\n').sort()).toEqual(written.sort());
  });
});
