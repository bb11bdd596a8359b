import { readFileSync } from 'node:fs';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { CREATE_DELEGATION_TOKEN } from '../../../src/common/protocol/messages/38-create-delegation-token.ts';
import { logInByScram } from '../../support/wire/sasl-login.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess, type NodeOptions } from '../../support/processes/cluster-process.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { createTopicsWithLeaders } from '../../support/clients/kafkajs-topics.ts';
import { ONE_REPLICA } from '../../support/config/node-properties.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import type { WireClient } from '../../support/wire/wire-client.ts';

/* Two nodes of ours and one of Apache Kafka, each broker and controller, that log in to each other. */

const MODULES = 'org.apache.kafka.common.security';
const SCRAM = `${MODULES}.scram.ScramLoginModule required`;
const PLAIN = `${MODULES}.plain.PlainLoginModule required`;

const folder = temporaryFolder('sasl-cluster');
let cluster: ClusterProcess;
/** Of the listeners at which brokers log in. */
const loginPorts: number[] = [];

beforeAll(async () => {
  const nodes: NodeOptions[] = [];
  for (const [index, launch] of [odradek(), odradek(), await apacheKafka()].entries()) {
    const [port, controllerPort, loginPort] = [await freePort(), await freePort(), await freePort()];
    loginPorts.push(loginPort);
    const listeners = `PLAINTEXT://127.0.0.1:${port},BROKERS://127.0.0.1:${loginPort}`;
    const properties = {
      listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
      'advertised.listeners': listeners,
    };
    nodes.push({ id: index + 1, roles: ['broker', 'controller'], launch, port, controllerPort, properties });
  }
  cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes,
    formatArguments: ['--add-scram', 'SCRAM-SHA-256=[name=node,password=secret]', '--release-version', '4.3'],
    baseProperties: ONE_REPLICA,
    properties: {
      'listener.security.protocol.map':
        'PLAINTEXT:PLAINTEXT,BROKERS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      'inter.broker.listener.name': 'BROKERS',
      'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
      'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256',
      'listener.name.brokers.scram-sha-256.sasl.jaas.config': `${SCRAM} username="node" password="secret";`,
      'sasl.mechanism.controller.protocol': 'PLAIN',
      'listener.name.controller.sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.controller.plain.sasl.jaas.config': `${PLAIN} username="node" password="x" user_node="x";`,
      'connections.max.reauth.ms': '5000',
      'delegation.token.secret.key': 'a secret',
      'default.replication.factor': '3',
      'min.insync.replicas': '3',
    },
  });
  await cluster.start();
});

afterAll(async () => {
  await cluster?.dispose();
  folder.remove();
});

test('nodes of both kinds log in to each other, and again, and every leader has its followers', async () => {
  const brokers = cluster.bootstrap.split(',');
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { retries: 10 } });
  const admin = kafka.admin();
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, idempotent: true });
  await Promise.all([admin.connect(), producer.connect()]);
  await createTopicsWithLeaders(admin, [{ topic: 'events', numPartitions: 6, replicationFactor: 3 }]);
  // Longer than the logins are valid.
  for (let second = 0; second < 8; second++) {
    const messages = [0, 1, 2, 3, 4, 5].map(partition => ({ partition, value: String(second) }));
    // If one broker of a send fails, kafkajs repeats the pending requests to the others with new sequence numbers.
    for (const message of messages) await producer.send({ topic: 'events', acks: -1, messages: [message] });
    await new Promise(resolve => setTimeout(resolve, 1_000));
  }
  const { topics } = await admin.fetchTopicMetadata({ topics: ['events'] });
  expect(new Set(topics[0]!.partitions.map(({ leader }) => leader)).size).toBe(3);
  expect(topics[0]!.partitions.map(({ isr }) => isr.length)).toEqual([3, 3, 3, 3, 3, 3]);
  const offsets = await admin.fetchTopicOffsets('events');
  expect(offsets.map(({ offset }) => offset)).toEqual(['8', '8', '8', '8', '8', '8']);
  await Promise.all([admin.disconnect(), producer.disconnect()]);
  for (const { process } of cluster.nodes) {
    expect(readFileSync(process.logFile, 'utf8')).not.toMatch(
      /session has ended|cannot log in|closed the connection/,
    );
  }
});

test('a delegation token of any node is one of all of them', async () => {
  const forItself = { ownerPrincipalType: null, ownerPrincipalName: null, renewers: [], maxLifetimeMs: -1 };
  const logIn = async (
    port: number,
    user: string,
    password: string,
    isToken: boolean,
  ): Promise<WireClient> => {
    // Apache Kafka's broker may hear of a token a little later than the client does.
    for (let attempt = 0; ; attempt++) {
      try {
        return (await logInByScram(port, user, password, { isToken })).client;
      } catch (error) {
        if (attempt === 200) throw error;
        await new Promise(resolve => setTimeout(resolve, 100));
      }
    }
  };
  for (const port of loginPorts) {
    const owner = await logIn(port, 'node', 'secret', false);
    const token = await owner.send(CREATE_DELEGATION_TOKEN, 3, forItself);
    owner.close();
    expect(token).toMatchObject({ errorCode: 0, principalName: 'node' });
    for (const other of loginPorts) {
      const client = await logIn(other, token.tokenId, token.hmac.toString('base64'), true);
      const refused = await client.send(CREATE_DELEGATION_TOKEN, 3, forItself);
      expect(refused.errorCode).toBe(Errors.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
      client.close();
    }
  }
});
