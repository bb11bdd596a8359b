import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import type { BrokerLaunch } from '../processes/broker-process.ts';
import type { ClusterOptions, NodeOptions } from '../processes/cluster-process.ts';
import { snippetWith } from '../manual/document-snippets.ts';
import { freePort } from '../processes/free-ports.ts';
import { ONE_REPLICA } from '../config/node-properties.ts';
import { runCommand } from '../processes/run-command.ts';

/** The password of the stores that are no PEM. */
export const STORE_PASSWORD = 'store-secret';

/** Makes an authority and a certificate in `directory`, by the commands of docs/operators/SECURITY.md. */
export async function makeCertificates(directory: string): Promise<void> {
  mkdirSync(directory, { recursive: true });
  const commands = snippetWith('openssl req -x509');
  await runCommand('sh', ['-e', '-c', commands], { cwd: directory, timeoutMs: 60_000 });
  const password = `pass:${STORE_PASSWORD}`;
  const toPkcs12 = ['pkcs12', '-export', '-in', 'broker1.pem', '-name', 'broker', '-out', 'broker1.p12'];
  await runCommand('openssl', [...toPkcs12, '-passout', password], { cwd: directory });
  await runCommand(
    'keytool',
    [
      ...['-importkeystore', '-srckeystore', 'broker1.p12', '-srcstorepass', STORE_PASSWORD],
      ...['-destkeystore', 'broker1.jks', '-deststoretype', 'JKS', '-deststorepass', STORE_PASSWORD],
    ],
    { cwd: directory, timeoutMs: 60_000 },
  );
}

/**
 * The options of a cluster whose every listener has TLS and asks for certificates: nodes 1, 2, ... of the given kinds, each
 * broker and controller. `stores` gives the keys of a key store for each.
 */
export async function tlsCluster(
  directory: string,
  launches: readonly BrokerLaunch[],
  stores: (index: number) => Readonly<Record<string, string>>,
): Promise<ClusterOptions> {
  const nodes: NodeOptions[] = [];
  for (const [index, launch] of launches.entries()) {
    const [port, controllerPort] = [await freePort(), await freePort()];
    nodes.push({
      id: index + 1,
      roles: ['broker', 'controller'],
      launch,
      port,
      controllerPort,
      properties: {
        listeners: `SSL://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
        'advertised.listeners': `SSL://localhost:${port}`,
        ...stores(index),
      },
      ready: () => knowsBrokers(directory, port, 1),
    });
  }
  const properties = {
    'controller.quorum.voters': nodes.map(node => `${node.id}@localhost:${node.controllerPort}`).join(','),
    'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:SSL',
    'inter.broker.listener.name': 'SSL',
    'ssl.client.auth': 'required',
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': join(directory, 'authority.pem'),
    'offsets.topic.replication.factor': `${launches.length}`,
    'default.replication.factor': `${launches.length}`,
    'min.insync.replicas': `${launches.length}`,
    'num.partitions': '3',
  };
  return { workDirectory: directory, nodes, baseProperties: ONE_REPLICA, properties };
}

/** kafkajs with the certificate of `makeCertificates`. */
export function tlsKafka(directory: string, port: number): Kafka {
  const file = (name: string): string => readFileSync(join(directory, name), 'utf8');
  return new Kafka({
    brokers: [`localhost:${port}`],
    ssl: { ca: file('authority.pem'), key: file('broker1.key'), cert: file('broker1.crt') },
    logLevel: logLevel.NOTHING,
    connectionTimeout: 5_000,
  });
}

/** Whether the broker on the port knows at least `count` brokers. Never rejects. */
export async function knowsBrokers(directory: string, port: number, count: number): Promise<boolean> {
  const admin = tlsKafka(directory, port).admin({ retry: { retries: 0 } });
  try {
    await admin.connect();
    return (await admin.describeCluster()).brokers.length >= count;
  } catch {
    return false;
  } finally {
    await admin.disconnect();
  }
}
