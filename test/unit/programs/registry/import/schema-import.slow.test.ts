import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { recordSchema, TestRegistry } from '../../../../support/schemas/test-registry.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

let cluster: Cluster;
let topics = 0;

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1 });
});
afterAll(() => cluster.close());

async function registries(): Promise<[source: TestRegistry, target: TestRegistry]> {
  const start = async () => {
    const registry = await TestRegistry.start(cluster.bootstrapServers, { topic: `schemas-${topics++}` });
    onTestFinished(() => registry.close());
    return registry;
  };
  return [await start(), await start()];
}

type Answer = readonly [status: number, body: unknown, headers?: Record<string, string>];
type Rule = (url: URL, method: string) => Answer | undefined | Promise<Answer | undefined>;

/** Stands before a registry. `rule` may answer a request or change its URL. Lists are cut to `pageMax` items. */
async function proxyOf(registry: TestRegistry, rule: Rule, pageMax?: number): Promise<{ url: string }> {
  const server = createServer(async (request, response) => {
    const [url, body] = [new URL(request.url!, registry.url), await text(request)];
    const pass = async (): Promise<Answer> => {
      const { status, json } = await registry.ask(
        request.method!,
        url.pathname + url.search,
        body || undefined,
      );
      return [status, Array.isArray(json) ? json.slice(0, pageMax) : json];
    };
    const [status, answer, headers] = (await rule(url, request.method!)) ?? (await pass());
    response.writeHead(status, headers).end(typeof answer === 'string' ? answer : JSON.stringify(answer));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

const run = (source: { url: string }, target: { url: string }, ...more: string[]) =>
  runTool(['schema', 'import', source.url, '--schema-registry', target.url, ...more]);

const NO_PATH: Answer = [404, { error_code: 404 }];
const SCOPES = ['', ':.__GLOBAL:', ':.dev:', ':.dev:a', ':.empty:', 'a', 'b', 'gone', 'nick', 'unused'];

/** The versions, and the settings of all scopes that the tests use: their own, and those in effect. */
async function stateOf(registry: TestRegistry) {
  const paths = SCOPES.flatMap(scope =>
    ['config', 'mode'].flatMap(kind => [`/${kind}/${scope}`, `/${kind}/${scope}?defaultToGlobal=true`]),
  );
  const settings = await Promise.all(paths.map(async path => [path, (await registry.ask('GET', path)).json]));
  const versions = await registry.succeed('GET', '/schemas?deleted=true&subjectPrefix=:*:');
  return { versions: versions.map((each: object) => ({ ...each, ts: 0 })), ...Object.fromEntries(settings) };
}

async function expectCopied(source: TestRegistry, target: TestRegistry, through: { url: string } = source) {
  const result = await run(through, target);
  expect(result.exitCode, result.stdout + result.stderr).toBe(0);
  expect(await stateOf(target)).toEqual(await stateOf(source));
  return result;
}

async function put(registry: TestRegistry, bodies: Record<string, object>): Promise<void> {
  for (const [path, body] of Object.entries(bodies)) await registry.succeed('PUT', path, body);
}

describe('an import of settings', { timeout: 120_000 }, () => {
  test('copies those of every scope, and a second run brings changes and removals', async () => {
    const [source, target] = await registries();
    for (const subject of ['a', 'b', 'gone', ':.dev:a']) await source.register(subject, recordSchema('R'));
    await source.succeed('DELETE', '/subjects/gone');
    const rules = { domainRules: [{ name: 'check', kind: 'CONDITION', type: 'CEL', mode: 'WRITE' }] };
    await put(source, {
      '/config': { compatibility: 'FULL', validateFields: true },
      '/config/:.__GLOBAL:': { compatibility: 'FORWARD' },
      '/config/:.dev:': { normalize: true },
      '/config/:.empty:': { compatibility: 'NONE' },
      '/config/a': {
        compatibilityGroup: 'major',
        defaultMetadata: { properties: { x: '1' } },
        overrideRuleSet: rules,
      },
      '/config/b': { compatibility: 'BACKWARD' },
      '/config/gone': { compatibility: 'NONE' },
      '/config/nick': { alias: 'a' },
      '/mode/unused': { mode: 'READONLY' },
      '/mode/b': { mode: 'READONLY' },
      '/mode/:.dev:': { mode: 'READONLY' },
    });
    expect((await expectCopied(source, target)).stderr).toBe('');

    for (const path of ['/mode/b', '/mode/:.dev:', '/config/b', '/config'])
      await source.succeed('DELETE', path);
    for (const subject of ['b', ':.dev:a']) await source.register(subject, recordSchema('R', 'more'));
    await put(source, { '/config/a': { compatibilityGroup: null }, '/config/nick': { alias: 'b' } });
    const { stderr } = await expectCopied(source, target);
    expect(stderr).toContain('the configuration of nick was {"alias":"a"} here, and is replaced');

    const writes: string[] = [];
    const watched = await proxyOf(
      target,
      (url, method) => void (method !== 'GET' && writes.push(url.pathname)),
    );
    expect(await run(source, watched)).toMatchObject({ exitCode: 0, stderr: '' });
    expect(writes).toEqual([]);
  });

  test('is not hindered by the modes, aliases and normalising of an earlier run', async () => {
    const [source, target] = await registries();
    const withDoc = (name: string) => JSON.stringify({ type: 'record', name, fields: [], z: 1, a: 2 });
    for (const subject of ['a', 'b']) await source.register(subject, withDoc('First'));
    const obstacles = {
      '/config': { compatibility: 'NONE', normalize: true },
      '/config/b': { alias: 'a' },
      '/mode': { mode: 'READONLY_OVERRIDE' },
    };
    await put(source, obstacles);
    expect((await expectCopied(source, target)).stderr).toContain(
      'the global mode here is READONLY_OVERRIDE',
    );

    for (const path of Object.keys(obstacles).reverse()) await source.succeed('DELETE', path);
    await put(source, { '/config': { compatibility: 'NONE' } });
    for (const subject of ['a', 'b']) await source.register(subject, withDoc('Second'));
    await put(source, obstacles);
    await expectCopied(source, target);
    await put(target, { '/mode': { mode: 'READWRITE' } });
    await target.register('new', '"int"');
  });

  test('keeps the level of a context that inherits the global one at the source', async () => {
    const [source, target] = await registries();
    await source.register(':.dev:a', '"int"');
    await put(source, { '/config': { compatibility: 'FULL' } });
    const older = await proxyOf(source, url =>
      url.searchParams.has('defaultToGlobal') ? [200, { compatibilityLevel: 'FULL', later: 1 }] : undefined,
    );
    expect(await run(older, target)).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining('does not have these settings of the source: later'),
    });
    expect(await target.succeed('GET', '/config/:.dev:a?defaultToGlobal=true')).toEqual({
      compatibilityLevel: 'FULL',
    });
  });

  test("finds aliases as Confluent's registry lists them, and says what it cannot find", async () => {
    const [source, target] = await registries();
    await source.register('a', '"int"');
    await put(source, { '/config/nick': { alias: 'a' } });
    const confluent = await proxyOf(source, async ({ pathname, searchParams }) => {
      if (pathname.startsWith('/odradek')) return NO_PATH;
      if (!searchParams.has('aliases')) return undefined;
      return [200, [{ ...(await source.succeed('GET', '/subjects/a/versions/1')), aliases: ['nick'] }]];
    });
    expect((await expectCopied(source, target, confluent)).stderr).toContain(
      'subjects that have only settings',
    );
  });

  test('leaves the modes alone if the source has none', async () => {
    const [source, target] = await registries();
    await source.register('a', '"int"');
    await put(target, { '/mode/a': { mode: 'READONLY' } });
    const plain = await proxyOf(source, ({ pathname }) =>
      /^\/(mode|contexts|odradek)/.test(pathname) ? NO_PATH : undefined,
    );
    expect(await run(plain, target)).toMatchObject({
      exitCode: 0,
      stdout: expect.stringContaining('1 of 1'),
    });
    expect(await target.succeed('GET', '/mode/a')).toEqual({ mode: 'READONLY' });
  });

  test.each<[string, Answer, string]>([
    ['/config/a', [500, { error_code: 50001 }], 'the configuration of a'],
    ['/config/a', [403, { error_code: 40301 }], 'the configuration of a'],
    ['/config/a', [404, '<html>'], 'the configuration of a'],
    ['/config/a', [200, '<html>'], 'the configuration of a'],
    ['/config/a', [200, { compatibilityLevel: 'SIDEWAYS' }], 'the configuration of a'],
    ['/config', [200, {}], 'the global configuration'],
    ['/mode/a', [404, '<html>'], 'the mode of a'],
    ['/mode', [403, {}], 'the global mode'],
    ['/contexts', [403, {}], 'the list of contexts'],
  ])('does not take the answer of %s with %j for a missing setting', async (path, answer, name) => {
    const [source, target] = await registries();
    await source.register('a', '"int"');
    await put(source, {
      '/config': { compatibility: 'FULL' },
      '/config/a': { compatibility: 'NONE' },
      '/mode/a': { mode: 'READONLY' },
    });
    await expectCopied(source, target);
    await source.register('b', '"long"');
    const faulty = await proxyOf(source, ({ pathname }) => (pathname === path ? answer : undefined));
    expect(await run(faulty, target)).toMatchObject({
      exitCode: 1,
      stdout: expect.stringContaining(`at the source, ${name} cannot be read`),
    });
    expect(await stateOf(target)).toEqual(await stateOf(source));
  });
});

describe('an import of versions', { timeout: 120_000 }, () => {
  async function filled(): Promise<[source: TestRegistry, target: TestRegistry]> {
    const [source, target] = await registries();
    for (const subject of ['a', 'b', 'c', ':.dev:a', ':.other:a'])
      for (const field of 'vwxyz') await source.register(subject, recordSchema('R', field));
    await source.succeed('DELETE', '/subjects/a/versions/2');
    await put(source, { '/config/b': { compatibility: 'FULL' } });
    return [source, target];
  }

  test.each<[string, Rule, number?]>([
    ['gives short pages', () => undefined, 2],
    ['ignores the offset', url => void url.searchParams.delete('offset')],
  ])('reads all lists of a source that %s', async (_, rule, pageMax) => {
    const [source, target] = await filled();
    const paging = await proxyOf(source, rule, pageMax);
    expect((await expectCopied(source, target, paging)).stdout).toBe(
      'Imported 25 of 25 versions, and soft-deleted 1.\n',
    );
    const { stdout } = await runTool(['schema', 'list', '--json', '--schema-registry', paging.url]);
    expect(JSON.parse(stdout)).toHaveLength(5);
  });

  test('waits for a busy source and a busy target, and keeps that out of its JSON', async () => {
    const [source, target] = await filled();
    const busy = (answer: Answer, ...paths: string[]): Rule => {
      const left = new Set(paths);
      return ({ pathname }) => (left.delete(pathname) ? answer : undefined);
    };
    const { exitCode, stdout, stderr } = await run(
      await proxyOf(source, busy([429, {}, { 'retry-after': '1' }], '/subjects', '/config/b')),
      await proxyOf(target, busy([503, 'away'], '/subjects/c/versions')),
      '--json',
    );
    expect([exitCode, JSON.parse(stdout)]).toMatchObject([0, { imported: 25, failures: [] }]);
    expect(stderr).toMatch(/Waiting 1 s, because the source.*429.*this registry.*503/s);
    expect(await stateOf(target)).toEqual(await stateOf(source));
  });

  test.each<[string, Answer]>([
    ['/subjects/b/versions', [404, '<html>']],
    ['/subjects/a/versions?offset=4', [404, { error_code: 40401 }]],
    ['/subjects/b/versions/3?deleted=true', [500, {}]],
    ['/subjects?deleted=true&offset=5', [500, {}]],
    ['/config/b', [429, {}, { 'retry-after': '3600' }]],
  ])('writes nothing if %s gives %j', async (path, answer) => {
    const [source, target] = await filled();
    const faulty = await proxyOf(source, url => (url.pathname + url.search === path ? answer : undefined));
    expect(await run(faulty, target)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('the source cannot be read'),
    });
    expect((await stateOf(target)).versions).toEqual([]);
  });

  test('names what the target has refused, or has confirmed and not stored, and the next run adds it', async () => {
    const [source, target] = await filled();
    await source.register('one', '"int"');
    const faulty = await proxyOf(target, ({ pathname }, method) => {
      if (method === 'POST' && pathname === '/subjects/one/versions') return [422, { message: 'No.' }];
      return method === 'PUT' && pathname === '/config/b' ? [200, {}] : undefined;
    });
    const { exitCode, stdout } = await run(source, faulty);
    expect([exitCode, ...stdout.trim().split('\n')]).toEqual([
      1,
      'Imported 25 of 26 versions, and soft-deleted 1.',
      'version 1 of one: the registry has refused it with 422: No.',
      expect.stringContaining('the configuration of b: it differs from the source'),
    ]);
    expect(await target.succeed('GET', '/mode')).toEqual({ mode: 'READWRITE' });
    await expectCopied(source, target);
  });

  test('brings what the source gets while the command writes', async () => {
    const [source, target] = await filled();
    const slow = await proxyOf(target, async (_, method) => {
      if (method === 'DELETE') await source.register('late', '"int"');
      return undefined;
    });
    expect((await run(source, slow)).stdout).toContain('Imported 26 of 26');
    expect(await stateOf(target)).toEqual(await stateOf(source));
  });

  test('restores a version that is deleted only here, and names those that are only here', async () => {
    const [source, target] = await filled();
    await expectCopied(source, target);
    await target.succeed('DELETE', '/subjects/b/versions/5');
    await expectCopied(source, target);

    for (const query of ['', '?permanent=true'])
      await source.succeed('DELETE', `/subjects/c/versions/5${query}`);
    await put(target, { '/config/own': { compatibility: 'NONE' } });
    expect(await run(source, target)).toMatchObject({
      exitCode: 0,
      stderr: expect.stringMatching(/they stay.*: version 5 of c, the settings of own\./),
    });
    expect(await target.succeed('GET', '/subjects/c/versions')).toEqual([1, 2, 3, 4, 5]);
  });

  test('knows schemas that the source prints in another way, also behind an alias and with normalising', async () => {
    const [source, target] = await registries();
    await source.register('a', '{"type":"object","description":"x"}', { schemaType: 'JSON' });
    await source.register('b', 'syntax = "proto3"; message M { int32 y = 2; int32 x = 1; }', {
      schemaType: 'PROTOBUF',
    });
    await put(source, { '/config': { normalize: true }, '/config/b': { alias: 'a' } });
    const spaced = (each: { schema: string }) => ({ ...each, schema: each.schema.replace('{', '{  ') });
    const printing = await proxyOf(source, async ({ pathname, search }) => {
      if (!['/schemas', '/subjects/a/versions/1'].includes(pathname)) return undefined;
      const answer = await source.succeed('GET', pathname + search);
      return [200, Array.isArray(answer) ? answer.map(spaced) : spaced(answer)];
    });
    await expectCopied(source, target, printing);
    await expectCopied(source, target, printing);
  });

  test('lets a name without a context stand for the same context', async () => {
    const [source, target] = await registries();
    await source.register(':.z:a', '"int"');
    const [{ ts }] = await source.succeed('GET', '/schemas?subjectPrefix=:*:');
    await expect.poll(() => Date.now()).toBeGreaterThan(ts);
    await source.register(':.dev:a', '"long"');
    await expectCopied(source, target);
    expect((await target.succeed('GET', '/subjects/a/versions/1')).subject).toBe(':.z:a');
  });
});
