import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { RecordProducer } from '../../../../src/common/client/producer/record-producer.ts';
import { SCHEMAS_TOPIC, schemaRecord } from '../../../../src/common/schemas/topic/topic-records.ts';
import { ID_GAP } from '../../../../src/programs/registry/topic/schemas-topic.ts';
import { snippetWith } from '../../../support/manual/document-snippets.ts';
import { ClusterWithClients, startEastAndWest } from '../../../support/in-process/mirrored-clusters.ts';
import { framed, versionOf } from '../../../support/schemas/schema-records.ts';
import {
  askRegistry,
  recordSchema,
  TestRegistry,
  writeRecords,
} from '../../../support/schemas/test-registry.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';

async function registryAt({ cluster }: ClusterWithClients, topic = SCHEMAS_TOPIC): Promise<TestRegistry> {
  const registry = await TestRegistry.start(cluster.bootstrapServers, { topic });
  onTestFinished(() => registry.close());
  return registry;
}

/** A topic as another registry leaves it: without id marks, and with its own way to print a schema. */
async function foreignSchemas(site: ClusterWithClients): Promise<void> {
  await site.must(`topic create ${SCHEMAS_TOPIC} --config cleanup.policy=compact`);
  const version = versionOf('orders-value', 1, { id: 7, schema: '{ "type": "boolean" }' });
  await writeRecords(site.client, SCHEMAS_TOPIC, [schemaRecord(version)]);
}

describe('a registry on a mirrored topic', { timeout: 120_000 }, () => {
  test('reads until the promotion, then writes, and records are checked with its schemas', async () => {
    const { east, west } = await startEastAndWest();
    const source = await registryAt(east);
    const id = await source.register('orders-value', '"boolean"');
    await east.must('topic create orders --config value.schema.bytes.validation=true');

    const early = await registryAt(west);
    const refusal = await west.run('mirror check east');
    expect(refusal.stdout).toContain('topic _schemas: a registry of this cluster has created it');
    await west.must(`topic delete ${SCHEMAS_TOPIC}`);
    expect(await west.must('mirror create east')).toContain('Schemas are copied with _schemas');
    await west.checkpoint();
    await early.close();
    const registry = await registryAt(west);

    const later = await source.register('later-value', '"int"');
    await west.checkpoint();
    expect(await registry.succeed('GET', `/schemas/ids/${later}`)).toMatchObject({ schema: '"int"' });
    expect(await registry.register('orders-value', '"boolean"')).toBe(id);
    expect((await registry.ask('POST', '/subjects/new/versions', { schema: '"long"' })).json).toEqual({
      error_code: 42205,
      message: expect.stringContaining("a copy of the mirror 'east'"),
    });
    expect(registry.logger.entries.map(({ level }) => level)).toEqual(['info']);

    await west.must('mirror promote east');
    expect(await registry.register('new', '"long"')).toBeGreaterThan(later + ID_GAP);
    const send = (value: Buffer) =>
      new RecordProducer(west.client, 'orders').send([{ key: null, value, timestamp: Date.now() }]);
    await send(framed(id, Buffer.of(1)));
    await expect(send(Buffer.from('invalid'))).rejects.toThrow('INVALID_RECORD');
  });

  test('skips ids after the failover from another kind of registry', async () => {
    const { east, west } = await startEastAndWest();
    expect(await west.must('mirror check east')).toContain("run 'odradek schema import'");
    await foreignSchemas(east);
    await west.must('mirror create east');
    await west.checkpoint();
    const registry = await registryAt(west);
    await west.must('mirror promote east --force');
    expect(await registry.register('new', '"long"')).toBeGreaterThan(ID_GAP);
  });
});

describe('odradek schema import', { timeout: 120_000 }, () => {
  const ALL = '/schemas?deleted=true&subjectPrefix=:*:';
  const contentOf = async (registry: TestRegistry) =>
    (await registry.succeed('GET', ALL)).map((each: object) => ({ ...each, ts: 0 }));
  const run = (source: string, target: TestRegistry) =>
    runTool(['schema', 'import', source, '--schema-registry', target.url]);

  test('copies ids, versions, references, deletions and levels, and adds later ones', async () => {
    const site = await ClusterWithClients.start();
    const [source, target] = [await registryAt(site), await registryAt(site, 'target')];
    await source.register('z-money', recordSchema('Money'));
    const order = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'sum', type: 'Money' }] });
    await source.register('orders-value', order, {
      references: [{ name: 'Money', subject: 'z-money', version: 1 }],
      metadata: { properties: { owner: 'shop' } },
    });
    await source.succeed('PUT', '/config/free', { compatibility: 'NONE' });
    for (const schema of ['"int"', '"string"', '"long"']) await source.register('free', schema);
    await source.succeed('DELETE', '/subjects/free/versions/1');
    await source.register(':.dev:free', '"boolean"');
    await target.succeed('PUT', '/mode', { mode: 'READONLY' });

    expect(await run(source.url, target)).toMatchObject({
      exitCode: 0,
      stdout: 'Imported 6 of 6 versions, and soft-deleted 1.\n',
    });
    expect(await contentOf(target)).toEqual(await contentOf(source));
    expect(await target.succeed('GET', '/config/free')).toEqual({ compatibilityLevel: 'NONE' });
    expect(await target.succeed('GET', '/mode')).toEqual({ mode: 'READONLY' });

    await source.register('free', '"double"');
    await source.succeed('DELETE', '/subjects/orders-value');
    // An interrupted run leaves this mode.
    await target.succeed('PUT', '/mode?force=true', { mode: 'IMPORT' });
    expect((await run(source.url, target)).stdout).toBe('Imported 1 of 7 versions, and soft-deleted 1.\n');
    expect(await contentOf(target)).toEqual(await contentOf(source));
    expect(await target.register('new', '"float"')).toBe(7);
    expect(await target.register(':.dev:new', '"float"')).toBe(2);
  });

  test('writes nothing if an id or a version stands for another schema, however a schema is printed', async () => {
    const site = await ClusterWithClients.start();
    await foreignSchemas(site);
    const [source, target] = [await registryAt(site), await registryAt(site, 'target')];
    expect((await run(source.url, target)).stdout).toContain('Imported 1 of 1');
    expect(await run(source.url, target)).toMatchObject({ exitCode: 0 });

    for (const [subject, schema] of Object.entries({ a: '"int"', b: '"long"', c: '"float"' }))
      await source.register(subject, schema);
    await target.register('b', '"string"');
    const before = await site.must('consume target --from beginning -e');
    const { exitCode, stdout, stderr } = await run(source.url, target);
    expect(stdout.trim().split('\n')).toEqual([
      'version 1 of b has the id 8 here, and another schema than version 1 of a at the source',
      'version 1 of b has the id 8 here, and 9 at the source',
    ]);
    expect([exitCode, stderr]).toEqual([1, expect.stringContaining('Nothing was imported')]);
    expect(await site.must('consume target --from beginning -e')).toBe(before);
  });

  test("takes the source's login from a file, and not from the command line", async () => {
    const source = (await ClusterWithClients.start({ security: true, registry: true })).cluster.registryUrl!;
    const authorization = `Basic ${btoa('admin:admin-secret')}`;
    await askRegistry(source, 'POST', '/subjects/a/versions', { schema: '"int"' }, { authorization });
    const target = await registryAt(await ClusterWithClients.start());
    expect((await run(source, target)).stderr).toContain('the source cannot be read: it needs a login');
    expect((await run(source.replace('//', '//admin:admin-secret@'), target)).stderr).toContain(
      'into a file',
    );

    const workingDirectory = mkdtempSync(join(tmpdir(), 'odradek-import-'));
    onTestFinished(() => rmSync(workingDirectory, { recursive: true }));
    const words = snippetWith('odradek schema import').trim().split(' ').slice(1);
    const file = `schema.registry.url=${source}\nbasic.auth.user.info=admin:admin-secret`;
    writeFileSync(join(workingDirectory, words.at(-1)!), file);
    const environment = { SCHEMA_REGISTRY_URL: target.url };
    expect((await runTool(words, { workingDirectory, environment })).stdout).toContain('Imported 1 of 1');
  });
});
