import { existsSync, readFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { type Cluster, createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { ControlServer } from '../../../../../src/programs/local-cluster/remote/control-server.ts';
import { CLUSTER_METHODS, NODE_METHODS } from '../../../../../src/programs/local-cluster/remote/methods.ts';
import { projectRoot } from '../../../../support/checkout/project.ts';

let cluster: Cluster;
let server: ControlServer;
let isClosed = false;

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1, controllers: 1, topics: { orders: 1 } });
  server = await ControlServer.start(new NodeRuntime(), cluster, () => {
    isClosed = true;
  });
});

afterAll(async () => {
  await server.close();
  await cluster.close();
});

/** A GET without `fields`, and a POST with them. */
function ask(path: string, fields?: object | string, headers: object = {}, base = server.url) {
  return new Promise<{ status: number | undefined; body: unknown }>((resolve, reject) => {
    const method = fields === undefined ? 'GET' : 'POST';
    request(
      `${base}${path}`,
      { method, headers: { 'content-type': 'application/json', ...headers } },
      answer => json(answer).then(body => resolve({ status: answer.statusCode, body }), reject),
    )
      .on('error', reject)
      .end(typeof fields === 'object' ? JSON.stringify(fields) : fields);
  });
}

/** The names of the members that a public interface declares. */
function declared(name: string): { methods: string[]; properties: string[] } {
  const source = readFileSync(join(projectRoot, 'src/programs/local-cluster/cluster.ts'), 'utf8');
  const [body] = new RegExp(`^export interface ${name} \\{$.*?^\\}`, 'ms').exec(source)!;
  return {
    methods: body.match(/(?<=^ {2})\w+(?=\??[(<])/gm)!.sort(),
    properties: body.match(/(?<=^ {2}(?:readonly )?)\w+(?=\??:)/gm)!,
  };
}

test.each([
  ['Cluster', CLUSTER_METHODS, ''],
  ['Node', NODE_METHODS, '/nodes/1'],
])('every method and property of %s is there, and in the manual', async (name, served, path) => {
  const { methods, properties } = declared(name);
  expect(Object.keys(served).sort()).toEqual(methods);
  expect(Object.keys((await ask(path)).body as object)).toEqual(expect.arrayContaining(properties));
  const page = readFileSync(join(projectRoot, 'docs/applications/TESTING.md'), 'utf8');
  expect(methods.filter(method => !page.includes(`\`${method}(`))).toEqual([]);
});

test('a node is killed, started, found and stopped', async () => {
  expect(await ask('/nodes/1/kill', '')).toMatchObject({ status: 200, body: { id: 1, state: 'killed' } });
  expect(await ask('/nodes/1/restart', {})).toMatchObject({ body: { state: 'running' } });
  expect(await ask('/inSync', {})).toEqual({ status: 200, body: {} });
  expect(await ask('/leaderOf', { topic: 'orders' })).toMatchObject({ body: { id: 1 } });
  expect(await ask('/activeController', {})).toMatchObject({ body: { id: 101 } });
  expect(await ask('/nodes/1/stop', {})).toMatchObject({ body: { state: 'stopped' } });
  await ask('/nodes/1/restart', {});
});

test('faults reach a client', async () => {
  const { body } = await ask('/clientSettings', {});
  const kafka = new Kafka({
    ...(body as { kafkajs: { brokers: string[] } }).kafkajs,
    logLevel: logLevel.NOTHING,
  });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  onTestFinished(() => producer.disconnect());
  await ask('/inSync', {});
  await producer.connect();
  const send = () => producer.send({ topic: 'orders', messages: [{ value: 'tea' }] });
  await ask('/failNext', { api: 'Produce', error: 'MESSAGE_TOO_LARGE' });
  await expect(send()).rejects.toMatchObject({ type: 'MESSAGE_TOO_LARGE' });
  await ask('/loseNextAnswer', { api: 0, broker: 1 });
  expect(await send()).toMatchObject([{ baseOffset: '1' }]);
});

test.each([
  ['partition', { a: 1, b: [101] }, [1, [101]]],
  ['heal', {}, []],
  ['delay', { ms: 0 }, [0]],
  ['rebalance', { group: 'billing' }, ['billing']],
  ['expireSession', { group: 'billing', member: 'bob' }, ['billing', 'bob']],
] as const)('the fields of %s are the arguments of the method', async (name, fields, args) => {
  const method = vi.spyOn(cluster, name).mockReturnValueOnce(undefined);
  onTestFinished(() => method.mockRestore());
  expect(await ask(`/${name}`, fields)).toEqual({ status: 200, body: {} });
  expect(method.mock.calls).toEqual([args]);
});

test.each([
  ['/leaderOf', { topic: 'orders', partiton: 1 }, 400, 'unknown field partiton'],
  ['/leaderOf', { topic: 'absent' }, 409, 'there is no partition absent-0'],
  ['/delay', {}, 400, 'ms must be'],
  ['/delay', '{', 400, 'must be JSON'],
  ['/delay', { ms: 'x'.repeat(70_000) }, 400, 'at most'],
  ['/failNext', { api: 'Produce', error: 'constructor' }, 400, 'is no error'],
  ['/partition', { a: 1, b: 7 }, 400, 'no node 7'],
  ['/nodes/101/slowDown', { ms: 1 }, 400, 'no broker'],
  ['/nodes/7/kill', {}, 404, 'no node'],
  ['/constructor', {}, 404, 'no such method'],
  ['/nodes/1/kill', undefined, 404, 'no such method'],
])('a wrong request to %s is explained', async (path, fields, status, text) => {
  expect(await ask(path, fields)).toMatchObject({
    status,
    body: { error: { message: expect.stringContaining(text) } },
  });
});

describe('a request has no effect', () => {
  test.each([
    ['under the name of another host', { host: 'shop.example' }, 403],
    ['from a page of another site', { origin: 'http://shop.example' }, 403],
    ['from a page of another port', { 'sec-fetch-site': 'same-site' }, 403],
    ['from a form', { 'content-type': 'text/plain' }, 400],
  ])('%s', async (_what, headers, status) => {
    expect(await ask('/nodes/1/kill', {}, headers)).toMatchObject({ status });
    expect(cluster.brokers[0]!.state).toBe('running');
  });

  test.each(['', `/${'x'.repeat(43)}`])('without the token: %j', async token => {
    const base = new URL(server.url).origin + token;
    expect(await ask('/nodes/1/kill', {}, {}, base)).toMatchObject({ status: 401 });
    expect(await ask('/', undefined, {}, base)).toMatchObject({ status: 401 });
    expect(cluster.brokers[0]!.state).toBe('running');
  });
});

test('close is answered when the files are gone, and then reported', async () => {
  expect(await ask('/close', {})).toEqual({ status: 200, body: {} });
  expect(existsSync(cluster.brokers[0]!.directory)).toBe(false);
  await expect.poll(() => isClosed).toBe(true);
});
