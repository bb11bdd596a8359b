import { get } from 'node:http';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { parseConnectionSecurity } from '../../../../src/common/client/connection/connection-security.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { PASSWORD_MECHANISMS } from '../../../../src/programs/console/console-settings.ts';
import { recordSchema, TestRegistry } from '../../../support/schemas/test-registry.ts';

let cluster: Cluster;
let registry: TestRegistry;

const MONEY = { name: 'Money', subject: 'shop.Money', version: 1 };
const ORDER = {
  schema: '{"type":"record","name":"Order","fields":[{"name":"sum","type":"Money"}]}',
  references: [MONEY],
};

function ask(user: string, method: string, path: string, body?: unknown, password = `${user}-secret`) {
  return registry.ask(method, path, body, { authorization: `Basic ${btoa(`${user}:${password}`)}` });
}

const statusOf = async (...call: Parameters<typeof ask>): Promise<number> => (await ask(...call)).status;

beforeAll(async () => {
  const users = {
    registry: {
      allow: [
        { topic: '_schemas', operation: ['Create', 'Read', 'Write', 'DescribeConfigs'] },
        { group: 'schema-registry', operation: 'Describe' },
      ],
    },
    producer: { allow: { producer: true, topic: 'orders' }, mechanism: 'SCRAM-SHA-256' },
    consumer: { allow: { consumer: true, topic: 'orders', group: 'g' } },
    owner: { allow: { topic: 'orders' } },
    auditor: { allow: { topic: '_schemas', operation: 'Read' } },
    mender: { allow: { topic: 'orders.DLT', operation: 'Read' } },
    retrier: { allow: { topic: 'orders-retry-5000', operation: 'Read' } },
    neighbour: { allow: [{ topic: 'orders.eu' }, { topic: 'orders-dlq' }] },
    author: {
      allow: [
        { topic: 'bills', operation: 'Write' },
        { topic: '_schemas.shop.tax.proto', operation: 'Write' },
      ],
    },
    biller: { allow: { topic: 'bills', operation: 'Write' } },
    stranger: {},
  } as const;
  cluster = await createCluster({
    brokers: 1,
    topics: { 'orders.DLT': 1, 'orders-retry-5000': 1, 'orders.eu': 1 },
    security: { users },
  });
  const properties = new Map(Object.entries(cluster.clientSettings('registry').java));
  const security = parseConnectionSecurity(new NodeRuntime(), properties, { name: 'test', directory: '/' });
  if (!security.ok) throw new Error(security.problem);
  registry = await TestRegistry.start(cluster.bootstrapServers, {
    security: security.value,
    mechanisms: PASSWORD_MECHANISMS,
  });
  const subjects = {
    'shop.Money': { schema: recordSchema('Money') },
    'orders-value': ORDER,
    'wages-value': { schema: recordSchema('Wage') },
  };
  for (const [subject, body] of Object.entries(subjects))
    expect(await ask('admin', 'POST', `/subjects/${subject}/versions`, body)).toMatchObject({ status: 200 });
});

afterAll(async () => {
  await registry?.close();
  await cluster.close();
});

test('a request needs the password of a Kafka user', async () => {
  expect((await registry.ask('GET', '/subjects')).json.message).toContain('basic.auth.user.info');
  expect(await statusOf('consumer', 'GET', '/subjects', undefined, 'wrong')).toBe(401);
  expect(await statusOf('consumer', 'GET', '/subjects')).toBe(200);
});

test("a user reads the subjects of the user's topics, and what they refer to", async () => {
  const lists = await Promise.all(
    ['consumer', 'auditor', 'stranger'].map(async user => (await ask(user, 'GET', '/subjects')).json),
  );
  expect(lists).toEqual([['orders-value'], ['orders-value', 'shop.Money', 'wages-value'], []]);
  expect((await ask('consumer', 'GET', '/schemas')).json).toMatchObject([{ id: 2 }]);
  for (const path of ['/schemas/ids/2', '/schemas/ids/1', '/subjects/shop.Money/versions/1', '/config'])
    expect(await statusOf('consumer', 'GET', path), path).toBe(200);
  const { guid } = (await ask('admin', 'GET', '/schemas/ids/3')).json;
  const paths = [
    '/schemas/ids/3',
    '/schemas/ids/3/versions',
    `/schemas/guids/${guid}`,
    '/config/wages-value',
    '/mode/wages-value',
  ];
  for (const subject of ['wages-value', 'unknown-value'])
    paths.push(
      `/subjects/${subject}/versions`,
      `/subjects/${subject}/versions/1`,
      `/subjects/${subject}/metadata`,
    );
  for (const path of paths) expect((await ask('consumer', 'GET', path)).json.error_code, path).toBe(40301);
  for (const path of ['/subjects/wages-value', '/compatibility/subjects/wages-value/versions/latest'])
    expect(await statusOf('consumer', 'POST', path, { schema: '"int"' }), path).toBe(403);
});

test('neither a reference nor an alias shows a foreign schema', async () => {
  const wage = { schema: '"Wage"', references: [{ name: 'Wage', subject: 'wages-value', version: 1 }] };
  expect(await statusOf('owner', 'POST', '/subjects/orders-key/versions', wage)).toBe(403);
  expect(await statusOf('owner', 'PUT', '/config/:.x:orders-key', { alias: ':.:wages-value' })).toBe(200);
  expect(await statusOf('owner', 'GET', '/subjects/:.x:orders-key/versions/1')).toBe(403);
  expect(
    await statusOf('owner', 'POST', '/subjects/:.x:orders-key/versions', {
      schema: recordSchema('Wage', 'a'),
    }),
  ).toBe(403);
});

test('each change needs its right', async () => {
  const changes = [
    ['POST', '/subjects/orders-key/versions', { schema: '"int"' }, 'producer'],
    ['PUT', '/config/orders-key', { compatibility: 'BACKWARD' }, 'producer'],
    ['PUT', '/config/orders-key', { compatibility: 'NONE' }, 'owner'],
    ['PUT', '/mode/orders-key', { mode: 'READWRITE' }, 'owner'],
    ['DELETE', '/mode/orders-key', undefined, 'owner'],
    ['DELETE', '/config/orders-key', undefined, 'owner'],
    ['DELETE', '/subjects/orders-key/versions/1', undefined, 'owner'],
    ['DELETE', '/subjects/orders-key?permanent=true', undefined, 'owner'],
    ['PUT', '/mode/orders-key', { mode: 'IMPORT' }, 'admin'],
    ['POST', '/subjects/orders-key/versions', { schema: '"int"', id: 99 }, 'admin'],
    ['PUT', '/config', { compatibility: 'FULL' }, 'admin'],
    ['PUT', '/mode/:.x:', { mode: 'READONLY' }, 'admin'],
  ] as const;
  const users = ['stranger', 'auditor', 'consumer', 'producer', 'owner', 'admin'];
  for (const [method, path, body, least] of changes) {
    for (const user of users.slice(0, users.indexOf(least) + 1))
      expect(await statusOf(user, method, path, body), `${user}: ${method} ${path}`).toBe(
        user === least ? 200 : 403,
      );
  }
  const { message } = (await ask('consumer', 'POST', '/subjects/orders-value/versions', { schema: '"int"' }))
    .json;
  expect(message).toContain('Write on the topic orders');
});

test('a producer can neither create a context nor move its topic to another one', async () => {
  const offer = (user: string, subject: string) =>
    ask(user, 'POST', `/subjects/${subject}/versions`, { schema: '"int"' });
  expect((await offer('biller', ':.prod:bills-key')).json.message).toContain("to create the context '.prod'");
  await ask('admin', 'PUT', '/config/:.prod:', { compatibility: 'FULL' });
  expect((await offer('biller', ':.prod:bills-key')).status).toBe(200);
  expect((await offer('biller', 'bills-key')).json.message).toContain('AlterConfigs on the topic bills');
  expect((await ask('biller', 'GET', '/contexts?contextPrefix=.p')).json).toEqual(['.prod']);
});

test('a name stays with the context that had it first, also when its oldest version is removed', async () => {
  for (const [context, ...fields] of [['prod'], ['dev'], ['prod', 'a']])
    await ask('admin', 'POST', `/subjects/:.${context}:rents-value/versions`, {
      schema: recordSchema('Rent', ...fields),
    });
  for (const query of ['', '?permanent=true']) {
    expect(await statusOf('admin', 'DELETE', `/subjects/:.prod:rents-value/versions/1${query}`)).toBe(200);
    expect((await ask('admin', 'GET', '/subjects/rents-value/versions/latest')).json.subject).toBe(
      ':.prod:rents-value',
    );
  }
});

test('the reader of an existing dead-letter or retry topic gets the schemas of its source, and no others', async () => {
  const statuses = (user: string) =>
    Promise.all([1, 2, 3].map(id => statusOf(user, 'GET', `/schemas/ids/${id}?subject=orders.DLT-value`)));
  for (const user of ['mender', 'retrier']) expect(await statuses(user)).toEqual([200, 200, 403]);
  expect(await statuses('neighbour')).toEqual([403, 403, 403]);
  expect(await statusOf('mender', 'POST', '/subjects/orders-value/versions', ORDER)).toBe(200);
});

test('an imported file has an ACL of its own, and its readers may look it up and register it unchanged', async () => {
  const proto = (text: string) => ({ schemaType: 'PROTOBUF', schema: `syntax = "proto3"; ${text}` });
  const [first, second] = [proto('message Tax {}'), proto('message Tax { int32 rate = 1; }')];
  const path = '/subjects/shop%2Ftax.proto';
  const statuses = async (user: string, body: object) => [
    await statusOf(user, 'POST', `${path}/versions`, body),
    await statusOf(user, 'POST', path, body),
  ];
  expect((await ask('biller', 'POST', `${path}/versions`, first)).json.message).toContain(
    'Write on the topic _schemas.shop.tax.proto',
  );
  expect(await statuses('author', first)).toEqual([200, 200]);
  await ask('author', 'POST', '/subjects/bills-value/versions', {
    ...proto('import "shop/tax.proto"; message Bill { Tax tax = 1; }'),
    references: [{ name: 'shop/tax.proto', subject: 'shop/tax.proto', version: 1 }],
  });
  expect(await statuses('biller', first)).toEqual([200, 200]);
  expect(await statuses('biller', second)).toEqual([403, 403]);
  expect(await statuses('producer', first)).toEqual([403, 403]);
  for (const user of ['author', 'biller']) expect(await statuses(user, second)).toEqual([200, 200]);
});

test('a page of another site gets no answer, and other machines need a login and TLS', async () => {
  expect(
    (await registry.ask('GET', '/subjects', undefined, { origin: 'https://other.example' })).status,
  ).toBe(403);
  const status = await new Promise(resolve =>
    get(`${registry.url}/subjects`, { headers: { host: 'other.example' } }, each =>
      resolve(each.resume().statusCode),
    ),
  );
  expect(status).toBe(403);
  await expect(
    TestRegistry.listen(cluster.bootstrapServers, { listen: { host: '0.0.0.0', port: 0 } }),
  ).rejects.toThrow('--login');
});

test('the list of subjects with settings has only those that the user may read', async () => {
  expect(await statusOf('admin', 'PUT', '/config/salaries-value', { compatibility: 'FULL' })).toBe(200);
  expect((await ask('auditor', 'GET', '/odradek/scopes')).json).toContain('salaries-value');
  expect((await ask('consumer', 'GET', '/odradek/scopes')).json).not.toContain('salaries-value');
});
