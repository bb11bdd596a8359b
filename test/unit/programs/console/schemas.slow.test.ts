import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { parseConnectionSecurity } from '../../../../src/common/client/connection/connection-security.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import {
  type ConsoleSettings,
  PASSWORD_MECHANISMS,
} from '../../../../src/programs/console/console-settings.ts';
import { Decoders } from '../../../../src/programs/decoding/decoders.ts';
import { SchemaRegistry } from '../../../../src/programs/decoding/schema-registry.ts';
import { ConsoleClient } from '../../../support/console/console-client.ts';
import { startTestConsole, type TestConsole } from '../../../support/console/test-console.ts';
import { recordSchema, TestRegistry } from '../../../support/schemas/test-registry.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';

const runtime = new NodeRuntime();
const ORDER = '{"type":"record","name":"Order","fields":[{"name":"sum","type":"Money"}]}';
const MONEY = { name: 'Money', subject: 'shop.Money', version: 1 };

const namesFor = async (api: ConsoleClient): Promise<string[]> =>
  (await api.call('GET /api/subjects', {})).rows.map(({ name }) => name);

describe('with logins', () => {
  const ALL = [':.dev:orders-key', 'orders-value', 'shop.Money', 'wages-value'];
  let cluster: Cluster;
  let registry: TestRegistry;
  const consoles: TestConsole[] = [];

  function securityOf(user: string) {
    const properties = new Map(Object.entries(cluster.clientSettings(user).java));
    const security = parseConnectionSecurity(runtime, properties, { name: 'test', directory: '/' });
    if (!security.ok) throw new Error(security.problem);
    return security.value;
  }

  /** Resolves to a function that logs a user in. */
  async function start(settings: Partial<Pick<ConsoleSettings, 'ownLogin' | 'decoders'>>) {
    const security = { ...securityOf('admin'), sasl: undefined };
    const bootstrap = cluster.bootstrapServers;
    const started = await startTestConsole({
      bootstrap,
      security,
      mechanisms: PASSWORD_MECHANISMS,
      ...settings,
    });
    consoles.push(started);
    return async (user: string): Promise<ConsoleClient> => {
      const api = new ConsoleClient(started.url);
      await api.call('POST /api/login', { user, password: `${user}-secret` });
      return api;
    };
  }

  beforeAll(async () => {
    const users = {
      owner: { allow: { topic: 'orders' } },
      auditor: { allow: { topic: '_schemas', operation: 'Read' } },
      stranger: {},
    } as const;
    cluster = await createCluster({ brokers: 1, topics: { orders: 1 }, security: { users } });
    registry = await TestRegistry.start(cluster.bootstrapServers, { security: securityOf('admin') });
    await registry.register('shop.Money', recordSchema('Money', 'cents'));
    await registry.register('orders-value', ORDER, { references: [MONEY] });
    await registry.register('wages-value', recordSchema('Wage', 'bonus'));
    await registry.register(':.dev:orders-key', '"string"');
    await registry.succeed('PUT', '/config/:.alias:orders-value', { alias: ':.:wages-value' });
  });

  afterAll(async () => {
    await Promise.all(consoles.map(each => each.close()));
    await registry?.close();
    await cluster.close();
  });

  test.each(['its own login', 'a named registry'])(
    'a console with %s shows what the ACLs allow',
    async way => {
      const settings = { urls: [registry.url], authorization: undefined, tls: undefined };
      const decoders = new Decoders({ registry: new SchemaRegistry(runtime, runtime.http, settings) });
      const logIn = await start(way === 'its own login' ? { ownLogin: securityOf('auditor') } : { decoders });
      const [owner, auditor, stranger] = [
        await logIn('owner'),
        await logIn('auditor'),
        await logIn('stranger'),
      ];
      expect(await Promise.all([owner, auditor, stranger].map(namesFor))).toEqual([ALL.slice(0, 2), ALL, []]);
      expect(await auditor.call('GET /api/subjects', { filter: 'VALUE', skip: 1 })).toEqual({
        total: 2,
        rows: [{ name: 'wages-value', format: 'AVRO', version: 1, level: 'BACKWARD' }],
      });
      expect(await owner.call('GET /api/subject', { subject: 'orders-value' })).toMatchObject({
        id: 2,
        versions: [1],
        topic: 'orders',
        references: [MONEY],
      });
      for (const subject of ['wages-value', 'unknown-value', ':.alias:orders-value']) {
        const denial = { status: 403, advice: expect.stringContaining('Read on the topic _schemas') };
        expect(await owner.problem('GET /api/subject', { subject }), subject).toMatchObject(denial);
        expect(await owner.problem('GET /api/subject-diff', { subject, from: 1, to: 1 })).toMatchObject(
          denial,
        );
      }
      for (const request of [{ subject: 'unknown-value' }, { subject: 'wages-value', version: 2 }])
        expect(await auditor.problem('GET /api/subject', request)).toMatchObject({ status: 404 });
    },
  );

  test('a user writes and reads with a schema and its references, but not with a foreign schema', async () => {
    const owner = await (await start({ ownLogin: securityOf('auditor') }))('owner');
    const value = '{"sum":{"cents":"7"}}';
    const read = async (
      written: Promise<{ written: { topic: string; partition: number; offset: string }[] }>,
    ) => JSON.stringify((await owner.call('GET /api/record', (await written).written[0]!)).value);
    const own = await read(
      owner.call('POST /api/produce', { topic: 'orders', valueSchema: 2, records: [{ value }] }),
    );
    expect(JSON.parse(own)).toMatchObject({ format: 'avro', text: value });
    const wage = { base64: Buffer.from([0, 0, 0, 0, 3, 0]).toString('base64') };
    const foreign = await read(
      owner.call('POST /api/produce', { topic: 'orders', records: [{ value: wage }] }),
    );
    expect(foreign).toContain('needs Describe');
    expect(foreign).not.toContain('bonus');
  });

  test('without a login of the console, only users who may read the topic get schemas', async () => {
    const logIn = await start({});
    const [first, second, owner] = [await logIn('auditor'), await logIn('admin'), await logIn('owner')];
    expect(await namesFor(first)).toEqual(ALL);
    expect(await owner.problem('GET /api/subjects', {})).toMatchObject({
      code: 'unsupported',
      advice: expect.stringContaining('needs Read'),
    });
    await first.call('POST /api/logout', {});
    expect(await namesFor(second)).toEqual(ALL);
  });
});

test('a console creates no topic, finds a later registry, and follows a topic that is made anew', async () => {
  const cluster = await createCluster({ brokers: 1, console: true });
  onTestFinished(() => cluster.close());
  const api = await ConsoleClient.open(cluster.consoleUrl!);
  expect(await api.problem('GET /api/subjects', {})).toMatchObject({ status: 501 });
  expect((await api.call('GET /api/topics', { internal: true })).rows).toEqual([]);
  for (const subject of ['first-value', 'second-value']) {
    const registry = await TestRegistry.start(cluster.bootstrapServers);
    await registry.register(subject, '"string"').finally(() => registry.close());
    await expect.poll(() => namesFor(api), { timeout: 30_000 }).toEqual([subject]);
    const deletion = await runTool(['topic', 'delete', '_schemas', '-b', cluster.bootstrapServers]);
    expect(deletion.exitCode, deletion.stderr).toBe(0);
  }
});
