import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { CREATE_ACLS } from '../../../src/common/protocol/messages/30-create-acls.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { PatternType } from '../../../src/common/security/acl/acl.ts';
import type { Access } from '../../../src/broker/access/access.ts';
import { createBroker, type SecuredBroker } from '../../support/authorization/authorization-brokers.ts';
import { errorCodes } from '../../support/wire/sample-request.ts';
import { targetName, temporaryFolder } from '../../support/processes/broker-target.ts';
import {
  compileConformanceProgram,
  fetchKafkaStreams,
  JAVA_FLAGS,
} from '../../support/clients/client-tools.ts';
import { type RunningCommand, startCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';
import type { WireClient } from '../../support/wire/wire-client.ts';
import { aclFor } from '../../support/authorization/acl-for.ts';
import { connectAs, SUPER_USER } from '../../support/authorization/connect-as.ts';
import { type ConnectorStatus, ConnectWorker } from '../../support/apache-kafka-connect/connect-worker.ts';

/* Kafka Streams and Kafka Connect, unmodified, as users with no other rights than Apache Kafka's manual asks for. */

const PATIENCE = { timeout: 120_000, interval: 200 };
/** Those of the application `shop` in Kafka Streams. */
const INPUTS = ['customers', 'orders', 'payments', 'clicks'];
const RESULTS = ['paid', 'enriched', 'region-counts', 'page-windows'];

const folder = temporaryFolder('restricted-users');
const commands: RunningCommand[] = [];
let broker: SecuredBroker;
let admin: WireClient;
let worker: ConnectWorker | undefined;

beforeAll(async () => {
  broker = await createBroker(targetName(), folder.path, { users: ['streams', 'connect'], properties: {} });
  await broker.process.start();
  admin = await connectAs(broker.ports, SUPER_USER);
  const topics = [...INPUTS, ...RESULTS, 'lines'].map(name => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
  }));
  const created = await admin.send(CREATE_TOPICS, 7, {
    topics,
    timeoutMs: 30_000,
  });
  expect(new Set(errorCodes(created))).toEqual(new Set([0]));
});

afterAll(async () => {
  for (const { child } of commands) child.kill('SIGKILL');
  await worker?.dispose();
  admin?.close();
  await broker?.process.dispose();
  folder.remove();
});

/** How a Java client logs in as a user; the password is the name. */
const loginOf = (user: string) => ({
  'security.protocol': 'SASL_PLAINTEXT',
  'sasl.mechanism': 'PLAIN',
  'sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required username="${user}" password="${user}";`,
});

async function allow(user: string, rights: readonly (readonly [Access, name: string, isPrefix?: true])[]) {
  const creations = rights.map(([access, resourceName, isPrefix]) => {
    const resourcePatternType = isPrefix ? PatternType.PREFIXED : PatternType.LITERAL;
    return aclFor(user, access, { resourceName, resourcePatternType });
  });
  const answer = await admin.send(CREATE_ACLS, 3, { creations });
  expect(new Set(errorCodes(answer))).toEqual(new Set([0]));
}

async function endOf(name: string): Promise<number> {
  const answer = await admin.send(LIST_OFFSETS, 5, {
    replicaId: -1,
    topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }],
  });
  return Number(answer.topics[0]!.partitions[0]!.offset);
}

async function write(name: string, key: string, value: string): Promise<void> {
  const record = { timestamp: Date.now(), key: Buffer.from(key), value: Buffer.from(value) };
  const records = new RecordBatchBuilder().append(record).build();
  const topicData = [{ name, partitionData: [{ index: 0, records }] }];
  const body = { acks: -1, timeoutMs: 30_000, topicData };
  expect(errorCodes(await admin.send(PRODUCE, 9, body))).toEqual([0]);
}

/** The denials in the audit log, as "access resource". */
function denials(user: string): string[] {
  return readFileSync(broker.process.logFile, 'utf8')
    .split('\n')
    .filter(line => line.includes('an operation was denied') && line.includes(`"User:${user}"`))
    .map(line => JSON.parse(line) as { access: string; resource: string; rule: string })
    .map(({ access, resource, rule }) => `${access} ${resource}: ${rule}`);
}

test('Kafka Streams works with the rights of its manual, and says which topic it may not write to', async () => {
  await allow('streams', [
    ...(['Read', 'Write', 'Create', 'Delete', 'DescribeConfigs'] as const).map(
      operation => [`${operation} Topic`, 'shop', true] as const,
    ),
    ['Read Group', 'shop'],
    ['Write TransactionalId', 'shop', true],
    ...INPUTS.map(name => ['Read Topic', name] as const),
    ...RESULTS.filter(name => name !== 'enriched').map(name => ['Write Topic', name] as const),
  ]);
  await write('customers', 'ada', 'north');
  await write('orders', 'first', 'ada');

  const loginFile = join(folder.path, 'streams.properties');
  const login = Object.entries(loginOf('streams')).map(([key, text]) => `${key}=${text}\n`);
  writeFileSync(loginFile, login.join(''));
  const classPath = await compileConformanceProgram('streams', await fetchKafkaStreams());
  const state = join(folder.path, 'state');
  const program = ['Main', 'app', `127.0.0.1:${broker.ports.users}`, state, '1'];
  const notes: string[] = [];
  const args = [...JAVA_FLAGS, `-Dclient.properties=${loginFile}`, '-cp', classPath, ...program];
  const command = startCommand('java', args, { timeoutMs: 400_000, onLine: line => notes.push(line) });
  command.result.catch(() => {});
  commands.push(command);
  const details = () => notes.slice(-20).join('\n');
  await until('refusal', () => details().includes('Not authorized to access topics: [enriched]'), {
    ...PATIENCE,
    details,
  });
  expect(new Set(denials('streams'))).toEqual(new Set(['Describe Topic enriched: DefaultDeny']));

  // The program begins anew after a refusal, and so goes on by itself.
  await allow('streams', [['Write Topic', 'enriched']]);
  await until('result', async () => (await endOf('enriched')) > 0, { ...PATIENCE, details });
  command.child.kill('SIGKILL');
});

test('Kafka Connect works with the rights of its manual, and says which topic it may not use', async () => {
  const own = ['connect-configs', 'connect-offsets', 'connect-status'];
  await allow('connect', [
    ['Read Group', 'connect'],
    ...own.flatMap(name =>
      (['Create', 'Read', 'Write', 'DescribeConfigs'] as const).map(
        operation => [`${operation} Topic`, name] as const,
      ),
    ),
    ['Write TransactionalId', 'connect-cluster-connect'],
    ['Write TransactionalId', 'connect-lines-', true],
  ]);
  worker = await ConnectWorker.create({
    workDirectory: join(folder.path, 'worker'),
    name: 'worker',
    bootstrap: `127.0.0.1:${broker.ports.users}`,
    replicationFactor: 1,
    security: loginOf('connect'),
  });
  await worker.start();
  const file = join(folder.path, 'lines.txt');
  writeFileSync(file, 'first\nsecond\n');
  const connector = {
    'connector.class': 'org.apache.kafka.connect.file.FileStreamSourceConnector',
    file,
    topic: 'lines',
  };
  await worker.ask('PUT', '/connectors/lines/config', connector);
  const details = () => worker!.logTail();
  const failure = async () => {
    const status = await worker!
      .ask<ConnectorStatus>('GET', '/connectors/lines/status')
      .catch(() => undefined);
    return status?.tasks.find(({ state }) => state === 'FAILED')?.trace ?? '';
  };
  await until('refusal', async () => (await failure()).includes('Not authorized to access topics: [lines]'), {
    ...PATIENCE,
    details,
  });
  expect(new Set(denials('connect'))).toEqual(new Set(['Describe Topic lines: DefaultDeny']));

  await allow('connect', [['Write Topic', 'lines']]);
  await worker.ask('POST', '/connectors/lines/restart?includeTasks=true&onlyFailed=true');
  await until('lines', async () => (await endOf('lines')) >= 2, { ...PATIENCE, details });
});
