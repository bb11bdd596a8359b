import { afterAll, beforeAll, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import type { Input, Message } from '../../../../src/common/protocol/schema.ts';
import { brokerHandlers } from '../../../../src/broker/server/handlers/index.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { ask } from '../server/handlers/handler-harness.ts';

const SECRET = 'a secret value';
const logger = new MemoryLogger();
let broker: TestBroker;

beforeAll(async () => {
  const listeners = 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0';
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin;User:ANONYMOUS',
    listeners: `${listeners},CONTROLLER://127.0.0.1:0`,
    'advertised.listeners': listeners,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    'delegation.token.secret.key': SECRET,
    'metrics.listener': '127.0.0.1:0',
  };
  broker = await TestBroker.start({ logger, properties });
});

afterAll(() => broker.close());

/** Sends a request in its latest version. Returns the answer and the audit lines of the principal that it caused. */
async function send(name: string, body: object, principal = 'User:admin') {
  const handler = brokerHandlers.find(each => each.name === name)!;
  const before = logger.entries.length;
  const listener = { name: 'CLIENTS', kind: 'broker' } as const;
  const answer = await ask(
    handler,
    broker.services,
    handler,
    handler.maxVersion,
    body as Input<Message>,
    listener,
    principal,
  );
  const lines = logger.entries
    .slice(before)
    .filter(
      ({ name: loggerName, fields }) => loggerName === 'authorizer' && fields['principal'] === principal,
    )
    .map(({ message, fields }): Record<string, unknown> => ({ message, ...fields }));
  const changes = lines.filter(({ message }) => message !== 'an administrative change was allowed');
  return { answer: answer as Record<string, unknown>, lines, changes };
}

const topicOf = (name: string) => ({ name, numPartitions: 1, replicationFactor: 1 });

test('names the topics that were created, changed and deleted, and no others', async () => {
  expect(
    (await send('CreateTopics', { topics: [topicOf('orders'), topicOf('no good')] })).changes,
  ).toMatchObject([
    { message: 'the topic was created', topic: 'orders', clientAddress: '10.0.0.1', api: 'CREATE_TOPICS' },
  ]);
  expect((await send('CreateTopics', { topics: [topicOf('trial')], validateOnly: true })).changes).toEqual(
    [],
  );
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, replicas: [1] }] }];
  expect((await send('AlterPartitionReassignments', { topics })).changes).toMatchObject([
    { topic: 'orders', partitions: [0] },
  ]);
  expect((await send('DeleteRecords', { topics, timeoutMs: 0 })).changes).toMatchObject([
    { topic: 'orders', partitions: [0] },
  ]);
  const topicId = broker.services.metadata().topics.topic('orders')!.id;
  expect((await send('DeleteTopics', { topics: [{ topicId }] })).changes).toMatchObject([
    { message: 'the topic was deleted', topic: 'orders' },
  ]);
});

test('names a topic that a client may create by asking for its metadata', async () => {
  const { lines } = await send('Metadata', { topics: [{ name: 'on-demand' }], allowAutoTopicCreation: true });
  expect(lines).toMatchObject([{ access: 'Create Cluster', target: 'on-demand' }]);
});

test('names the keys of a configuration and loggers, never the values', async () => {
  const resources = [
    {
      resourceType: 4,
      resourceName: '1',
      configs: [{ name: 'listener.name.clients.ssl.key.password', value: SECRET }],
    },
    { resourceType: 8, resourceName: '1', configs: [{ name: 'root', value: 'INFO' }] },
  ];
  const { lines, changes } = await send('IncrementalAlterConfigs', { resources });
  expect(changes).toMatchObject([
    { broker: '1', keys: ['listener.name.clients.ssl.key.password'] },
    { brokerLogger: '1', keys: ['root'] },
  ]);
  expect(JSON.stringify(lines)).not.toContain(SECRET);
});

test('names the quota that was changed when another one of the request is refused', async () => {
  const entries = ['nonsense', 'producer_byte_rate'].map(key => ({
    entity: [{ entityType: 'user', entityName: `user of ${key}` }],
    ops: [{ key, value: 1000 }],
  }));
  expect((await send('AlterClientQuotas', { entries })).changes).toMatchObject([
    { quota: 'user of producer_byte_rate', limits: ['producer_byte_rate=1000'] },
  ]);
});

test('names the user whose password was set or removed', async () => {
  const credential = { name: 'bob', mechanism: 1 };
  const upsertions = [
    { ...credential, iterations: 4096, salt: Buffer.from('salt'), saltedPassword: Buffer.alloc(32, 7) },
  ];
  const who = { principal: 'User:admin', clientAddress: '10.0.0.1', api: 'ALTER_USER_SCRAM_CREDENTIALS' };
  expect((await send('AlterUserScramCredentials', { upsertions })).changes).toEqual([
    { message: 'a password was set', user: 'bob', ...who },
  ]);
  expect((await send('AlterUserScramCredentials', { deletions: [credential] })).changes).toEqual([
    { message: 'a password was removed', user: 'bob', ...who },
  ]);
});

test('names a token by its id, never by its HMAC', async () => {
  const { answer, changes } = await send('CreateDelegationToken', { maxLifetimeMs: -1 }, 'User:bob');
  const { tokenId: token, hmac } = answer;
  const who = { principal: 'User:bob', clientAddress: '10.0.0.1', api: expect.any(String) };
  expect(changes).toEqual([
    { message: 'the token was created', token, owner: 'User:bob', renewers: [], ...who },
  ]);
  const expiryTimestampMs = expect.any(Number);
  expect((await send('RenewDelegationToken', { hmac }, 'User:bob')).changes).toEqual([
    { message: 'the token was renewed', token, expiryTimestampMs, ...who },
  ]);
  expect((await send('ExpireDelegationToken', { hmac, expiryTimePeriodMs: -1 }, 'User:bob')).changes).toEqual(
    [{ message: 'the token was set to expire', token, expiryTimestampMs, ...who }],
  );
});

test('leaves out transaction markers', async () => {
  const markers = [{ producerId: 1, topics: [{ name: 'on-demand', partitionIndexes: [0] }] }];
  expect((await send('WriteTxnMarkers', { markers })).lines).toEqual([]);
});

test('has the first 100 denials of a request with short names, and the metric counts all', async () => {
  const topics = Array.from({ length: 300 }, (_, index) => ({ name: `${index}`.padEnd(1000, '-') }));
  const { lines } = await send('Metadata', { topics }, 'User:stranger');
  expect(lines).toHaveLength(101);
  expect(lines[0]!['resource']).toBe(`${'0'.padEnd(255, '-')}...`);
  expect(lines[100]!['message']).toBe('further decisions on this request are not logged');
  const page = await (await fetch(`http://127.0.0.1:${broker.metricsPort}/metrics`)).text();
  expect(page).toContain(
    'odradek_authorization_denials_total{operation="Describe",resource_type="Topic"} 300\n',
  );
});
