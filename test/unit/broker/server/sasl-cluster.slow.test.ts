import { setTimeout as sleep } from 'node:timers/promises';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterEach, describe, expect, test } from 'vitest';
import { CertificateAuthority } from '../../../support/security/certificate-authority.ts';
import { TestCluster, type TestClusterOptions } from '../../../support/in-process/test-cluster.ts';

/* Nodes that log in to each other: brokers by SCRAM, everybody at the controllers by PLAIN. */

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required';
const REAUTHENTICATION_MS = 1_200;

const PROPERTIES = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
  'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-512',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.plaintext.scram-sha-512.sasl.jaas.config': `${SCRAM} username="node" password="node secret";`,
  'listener.name.controller.sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.controller.plain.sasl.jaas.config': `${PLAIN} username="node" password="a" user_node="a";`,
  'connections.max.reauth.ms': String(REAUTHENTICATION_MS),
};

let cluster: TestCluster | undefined;

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

async function create(
  roles: TestClusterOptions['roles'],
  more: Record<string, string> = {},
): Promise<TestCluster> {
  cluster = await TestCluster.create({
    roles,
    properties: { ...PROPERTIES, ...more },
    scramUsers: ['SCRAM-SHA-512=[name=node,password=node secret]'],
  });
  return cluster;
}

describe('a cluster whose nodes log in to each other', () => {
  test('replicates, also after the first logins have ended', async () => {
    const { nodes } = await create(['broker,controller', 'broker,controller', 'broker,controller']);
    await Promise.all(nodes.map(node => node.server.start()));
    const kafka = new Kafka({
      brokers: nodes.map(node => node.bootstrap),
      sasl: { mechanism: 'scram-sha-512', username: 'node', password: 'node secret' },
      // By default kafkajs logs in again 10 s before the end.
      reauthenticationThreshold: 100,
      logLevel: logLevel.NOTHING,
    });
    const admin = kafka.admin();
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await Promise.all([admin.connect(), producer.connect()]);
    await admin.createTopics({
      topics: [
        {
          topic: 'events',
          replicationFactor: 3,
          configEntries: [{ name: 'min.insync.replicas', value: '3' }],
        },
      ],
    });
    const send = () => producer.send({ topic: 'events', acks: -1, messages: [{ value: 'x' }] });
    await send();
    await sleep(2.5 * REAUTHENTICATION_MS);
    await send();
    await Promise.all([admin.disconnect(), producer.disconnect()]);

    const lines = nodes.flatMap(({ logger }) => logger.entries.map(entry => JSON.stringify(entry)));
    expect(
      lines.filter(line => /session has ended|cannot log in|authentication has failed/.test(line)),
    ).toEqual([]);
    expect(lines.filter(line => line.includes('node secret'))).toEqual([]);
  });

  test('does so over TLS too', async () => {
    const authority = new CertificateAuthority();
    const { privateKey, certificate } = authority.issue({
      subject: [['CN', 'node']],
      hosts: ['localhost', '127.0.0.1'],
    });
    const { nodes } = await create(['broker,controller', 'broker'], {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.key': privateKey,
      'ssl.keystore.certificate.chain': certificate,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.certificates': authority.certificate,
    });
    await Promise.all(nodes.map(node => node.server.start()));
    const kafka = new Kafka({
      brokers: nodes.map(node => node.bootstrap),
      ssl: { ca: authority.certificate },
      sasl: { mechanism: 'scram-sha-512', username: 'node', password: 'node secret' },
      reauthenticationThreshold: 100,
      logLevel: logLevel.NOTHING,
    });
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
    const admin = kafka.admin();
    await Promise.all([admin.connect(), producer.connect()]);
    const configEntries = [{ name: 'min.insync.replicas', value: '2' }];
    await admin.createTopics({ topics: [{ topic: 'events', replicationFactor: 2, configEntries }] });
    const [sent] = await producer.send({ topic: 'events', acks: -1, messages: [{ value: 'x' }] });
    expect(sent).toMatchObject({ errorCode: 0, baseOffset: '0' });
    await Promise.all([admin.disconnect(), producer.disconnect()]);
  });

  test('keeps a broker out that has a wrong password, which says so', async () => {
    const { nodes } = await create(['controller', 'broker'], {
      'listener.name.controller.plain.sasl.jaas.config': `${PLAIN} username="node" password="b" user_node="a";`,
    });
    const [controller, broker] = nodes;
    await controller!.server.start();
    const started = broker!.server.start().then(
      () => 'started',
      () => 'stopped',
    );
    const refusal = () =>
      broker!.logger.entries.find(({ message }) => message === 'this node cannot log in at another one');
    await expect.poll(refusal, { timeout: 10_000 }).toMatchObject({
      fields: {
        mechanism: 'PLAIN',
        user: 'node',
        reason: 'Authentication failed: Invalid username or password',
      },
    });
    await broker!.server.stop();
    expect(await started).toBe('stopped');
  });
});
