import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { applySettings, ConfigType } from '../../../../src/common/client/admin/configs.ts';
import { deleteRecords } from '../../../../src/common/client/admin/delete-records.ts';
import { awaitPropagation } from '../../../../src/common/client/admin/metadata-propagation.ts';
import { createTopics, deleteTopics } from '../../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../src/common/client/cluster/cluster-client.ts';
import { PRODUCE } from '../../../../src/common/protocol/messages/00-produce.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import {
  REGISTRY_PRODUCER_ID,
  subjectRecord,
  type TopicRecord,
} from '../../../../src/common/schemas/topic/topic-records.ts';
import type { LocalCluster } from '../../../../src/programs/local-cluster/local-cluster.ts';
import type { RegistrySettings } from '../../../../src/programs/registry/registry-settings.ts';
import { ID_GAP } from '../../../../src/programs/registry/topic/schemas-topic.ts';
import { awaitBackup, BACKUP_KEY, RestoreSite, readCommitted } from '../../../support/tier/restore-site.ts';
import {
  clientOf,
  recordSchema,
  TestRegistry,
  writeRecords,
} from '../../../support/schemas/test-registry.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';

/* No id is given twice, whatever happens to the topic and its writers. */

let cluster: Cluster;
let client: ClusterClient;

beforeAll(async () => {
  cluster = await createCluster({ brokers: 3, properties: { 'log.cleaner.backoff.ms': 50 } });
  client = clientOf(cluster.bootstrapServers);
});

afterAll(async () => {
  client.close();
  await cluster.close();
});

async function start(
  topic: string,
  settings: Partial<RegistrySettings> = {},
  bootstrap = cluster.bootstrapServers,
) {
  const registry = await TestRegistry.start(bootstrap, { topic, ...settings });
  onTestFinished(() => registry.close());
  return registry;
}

async function createTopic(
  name: string,
  records: readonly TopicRecord[] = [],
  policy = 'compact',
  partitions = 1,
) {
  await createTopics(client, [{ name, partitions, configs: new Map([['cleanup.policy', policy]]) }]);
  await awaitPropagation(client);
  await writeRecords(client, name, records);
}

async function configure(name: string, settings: Record<string, string>): Promise<void> {
  await applySettings(
    client,
    Object.entries(settings).map(([key, value]) => ({ type: ConfigType.topic, name, key, value })),
  );
  await awaitPropagation(client);
}

function foreign(
  subject: string,
  id: number,
  schema: string,
  key = `"subject":"${subject}","version":1,"magic":1`,
) {
  return {
    key: `{"keytype":"SCHEMA",${key}}`,
    value: JSON.stringify({ subject, version: 1, id, schema, deleted: false }),
  };
}

async function remove(registry: TestRegistry, subject: string): Promise<void> {
  for (const query of ['', '?permanent=true'])
    await registry.succeed('DELETE', `/subjects/${subject}${query}`);
}

/** Compacts the topic until no key has `text`, not even that of a tombstone. */
async function compactAway(name: string, text: string): Promise<void> {
  await configure(name, { 'segment.ms': '1', 'delete.retention.ms': '1', 'min.cleanable.dirty.ratio': '0' });
  const keys = async (): Promise<string> => {
    await writeRecords(client, name, [{ key: '{"keytype":"NOOP","magic":0}', value: null }]);
    return (await readCommitted(client, name)).map(({ key }) => String(key)).join();
  };
  await expect.poll(keys, { interval: 200 }).not.toContain(text);
}

const messagesOf = ({ logger }: TestRegistry): string => JSON.stringify(logger.entries);

describe('several instances', () => {
  test('give each schema one id and each id one schema, while answers get lost and leaders die', async () => {
    const registries = await Promise.all([1, 2, 3].map(() => start('writers')));
    const given = new Map<number, string>();
    let isOver = false;
    const write = async (registry: TestRegistry, writer: number): Promise<void> => {
      for (let count = 0; !isOver; count++) {
        // Writers share subjects, and every third schema.
        const schema = recordSchema('R', count % 3 === 0 ? `all${count}` : `f${writer}_${count}`);
        const { status, json } = await registry.ask('POST', `/subjects/s${count % 4}/versions`, { schema });
        if (status !== 200) expect([50001, 50002], json.message).toContain(json.error_code);
        else expect(given.get(json.id) ?? given.set(json.id, schema).get(json.id)).toBe(schema);
      }
    };
    const strike = async (): Promise<void> => {
      const more = (count = given.size + 10) => expect.poll(() => given.size).toBeGreaterThan(count);
      for (let round = 0; round < 2; round++) {
        cluster.loseNextAnswer('Produce', { times: 2 });
        await more();
        const leader = await cluster.leaderOf('writers');
        await leader.kill();
        await more();
        await leader.restart();
        await cluster.inSync();
      }
    };
    const struck = strike().finally(() => {
      isOver = true;
    });
    await Promise.all([struck, ...registries.map(write)]);
    const fresh = await start('writers');
    const stored: { id: number; schema: string }[] = await fresh.succeed('GET', '/schemas');
    expect(new Map(stored.filter(({ id }) => given.has(id)).map(({ id, schema }) => [id, schema]))).toEqual(
      given,
    );
    expect(new Set(stored.map(({ schema }) => schema)).size).toBe(new Set(stored.map(({ id }) => id)).size);
    expect(messagesOf(fresh)).not.toContain('two schemas');
    for (const registry of registries)
      await expect.poll(() => registry.succeed('GET', '/schemas')).toEqual(stored);
  });

  test('undo a batch that arrives after the leader has forgotten their producer', async () => {
    const properties = { 'producer.id.expiration.ms': 300, 'producer.id.expiration.check.interval.ms': 50 };
    const single = await createCluster({ brokers: 1, properties });
    const own = clientOf(single.bootstrapServers);
    onTestFinished(() => {
      own.close();
      return single.close();
    });
    const registry = await start('late', {}, single.bootstrapServers);
    await registry.register('s', '"int"');
    const late = new RecordBatchBuilder({
      producerId: REGISTRY_PRODUCER_ID,
      producerEpoch: 0,
      baseSequence: 1,
    });
    const deletion = subjectRecord('DELETE_SUBJECT', 's', { version: 1 });
    for (const { key, value } of [foreign('s', 1, '"long"'), foreign('t', 2, '"string"'), deletion])
      late.append({ key: Buffer.from(key), value: Buffer.from(value!), timestamp: Date.now(), headers: [] });
    const topicData = [{ name: 'late', partitionData: [{ index: 0, records: late.build() }] }];
    const send = async (): Promise<number> => {
      const request = { transactionalId: null, acks: -1, timeoutMs: 5_000, topicData };
      const [broker] = (await own.brokers()).values();
      const { responses } = await own.send('write', broker!, PRODUCE, request, { maxVersion: 12 });
      return responses[0]!.partitionResponses[0]!.errorCode;
    };
    await expect.poll(send, { interval: 100 }).toBe(0);
    // What compaction keeps, and all that another registry reads.
    const lastValues = async () =>
      new Map(
        (await readCommitted(own, 'late')).map(({ key, value }) => [String(key), value && String(value)]),
      );
    await expect.poll(async () => (await lastValues()).get(deletion.key)).toBeNull();
    const values = await lastValues();
    expect(JSON.parse(values.get(foreign('s', 1, '').key)!)).toMatchObject({
      schema: '"int"',
      deleted: false,
    });
    expect(values.get(foreign('t', 2, '').key)).toBeNull();
    for (const each of [registry, await start('late', {}, single.bootstrapServers)])
      expect(await each.succeed('GET', '/schemas')).toMatchObject([{ subject: 's', id: 1, schema: '"int"' }]);
    expect(await registry.register('u', '"long"')).toBe(2);
  });

  test('each show at once what another one has stored', async () => {
    const [one, other] = await Promise.all([start('fresh'), start('fresh')]);
    for (let count = 1; count <= 20; count++) {
      const id = await one.register('s', recordSchema('R', `f${count}`));
      const path = count % 2 === 0 ? `/schemas/ids/${id}` : `/subjects/s/versions/${count}`;
      expect((await other.succeed('GET', path)).version).toBe(count);
    }
  });
});

describe('an id is not given again', () => {
  test('after a hard deletion, a compaction and a restart', async () => {
    const first = await start('compacted');
    await first.register('stays', recordSchema('A'));
    expect([
      await first.register('gone', recordSchema('B')),
      await first.register(':.dev:gone', recordSchema('B')),
    ]).toEqual([2, 1]);
    for (const subject of ['gone', ':.dev:gone']) await remove(first, subject);
    await compactAway('compacted', 'gone","version"');
    await first.succeed('PUT', '/config', { compatibility: 'FULL' });
    await first.close();
    const second = await start('compacted');
    expect([
      await second.register('new', recordSchema('C')),
      await second.register(':.dev:new', recordSchema('C')),
    ]).toEqual([3, 2]);
    expect(await second.succeed('GET', '/subjects?deleted=true')).toEqual([':.dev:new', 'new', 'stays']);
  });

  test('if another registry has deleted it before the take-over', async () => {
    const gone = foreign('gone', 7, '"int"');
    await createTopic('taken', [gone, { ...gone, value: null }]);
    await (await start('taken')).close();
    await compactAway('taken', 'gone');
    expect(await (await start('taken')).register('new', '"long"')).toBe(8);
  });

  test('after all records of the topic were deleted', async () => {
    const first = await start('emptied');
    await first.register('s', '"int"');
    await first.close();
    await configure('emptied', { 'cleanup.policy': 'delete' });
    const deleted = await deleteRecords(client, [{ topic: 'emptied', partition: 0, offset: -1 }]);
    expect(deleted.get('emptied-0')).toBeGreaterThan(0);
    await configure('emptied', { 'cleanup.policy': 'compact' });
    const second = await start('emptied');
    expect(messagesOf(second)).toContain('were deleted');
    expect(await second.register('s', '"long"')).toBeGreaterThan(ID_GAP);
  });

  test('after records were deleted under a running instance, whose advice saves all schemas', async () => {
    const first = await start('cut');
    for (const subject of ['s', 'soft', ':.dev:s']) await first.register(subject, '"int"');
    await first.succeed('DELETE', '/subjects/soft');
    const refusal = async () =>
      (await first.ask('POST', '/subjects/t/versions', { schema: '"long"' })).json.message;
    await configure('cut', { 'cleanup.policy': 'delete' });
    expect(await refusal()).toContain('cleanup.policy=compact');
    await deleteRecords(client, [{ topic: 'cut', partition: 0, offset: 3 }]);
    await expect.poll(refusal, { interval: 200 }).toContain('restart it');
    expect(await first.succeed('GET', /GET (\S+),/.exec(await refusal())![1]!)).toHaveLength(3);
  });

  test('after the topic was made anew under a running instance, which goes on serving its schemas', async () => {
    const first = await start('anew');
    await first.register('s', '"int"');
    await deleteTopics(client, ['anew']);
    await createTopic('anew');
    await expect.poll(async () => (await readCommitted(client, 'anew')).length).toBe(1);
    expect((await first.succeed('GET', '/schemas')).length).toBe(1);
    expect((await first.ask('GET', '/schemas/ids/2')).json).toMatchObject({ error_code: 50001 });
    expect((await first.ask('POST', '/subjects/t/versions', { schema: '"long"' })).json.message).toContain(
      'restart it',
    );
    expect(await (await start('anew')).register('t', '"long"')).toBeGreaterThan(ID_GAP);
  });

  test('with a first id, which a new topic asks for', async () => {
    const registry = await start('first', { firstId: 500 });
    expect(messagesOf(registry)).toContain('give --first-id');
    expect([
      await registry.register('s', '"int"'),
      await (await start('first')).register(':.dev:s', '"int"'),
    ]).toEqual([500, 500]);
  });

  test('after a restore of the topic, or of the cluster', async () => {
    const site = new RestoreSite();
    onTestFinished(() => site.close());
    const store = join(site.root, 'store');
    mkdirSync(store);
    writeFileSync(join(site.root, 'backup.key'), BACKUP_KEY);
    const properties = [
      'remote.log.storage.system.enable=true',
      `remote.log.storage.url=${store}`,
      'backup.key.file=backup.key',
    ];
    const address = await site.configure(['server.properties'], 'data', properties);
    site.format('server.properties');
    await site.start('server.properties');
    const succeed = async (line: string) => expect(await site.run(line)).toMatchObject({ exitCode: 0 });
    const ids: number[] = [];
    /** Registers a schema that the backup has, and one that a restore to the returned time loses. */
    const useAndStop = async (): Promise<string> => {
      const registry = await start('_schemas', {}, address);
      const versions: { id: number }[] = await registry.succeed('GET', '/schemas');
      expect(versions.map(({ id }) => id)).toEqual(ids.filter((_, slot) => slot % 2 === 0));
      ids.push(await registry.register('s', recordSchema('R', `kept${ids.length}`)));
      await awaitBackup(store, [1]);
      const until = new Date().toISOString();
      await awaitBackup(store, [1]);
      ids.push(await registry.register('s', recordSchema('R', `lost${ids.length}`)));
      await registry.close();
      return until;
    };
    const beforeDeletion = await useAndStop();
    await deleteTopics(site.connect(address), ['_schemas']);
    await succeed(`odradek topic restore _schemas server.properties --until ${beforeDeletion} -b ${address}`);
    const beforeLoss = await useAndStop();
    await site.stop();
    const restored = await site.configure(['restored.properties'], 'restored', properties);
    await succeed(`odradek cluster restore restored.properties --until ${beforeLoss}`);
    await site.start('restored.properties');
    const registry = await start('_schemas', {}, restored);
    expect((await registry.succeed('GET', '/schemas')).map(({ id }: { id: number }) => id)).toEqual([
      ids[0],
      ids[2],
    ]);
    ids.push(await registry.register('s', recordSchema('R', 'last')));
    expect(ids).toEqual([...new Set(ids)].sort((a, b) => a - b));
  });

  test('at the highest id and version, which end in refusals', async () => {
    const registry = await start('highest');
    const post = async (subject: string, body: object) =>
      (await registry.ask('POST', `/subjects/${subject}/versions`, body)).json;
    await registry.succeed('PUT', '/mode', { mode: 'IMPORT' });
    expect(await post('s', { schema: '"int"', id: 0 })).toMatchObject({ error_code: 42205 });
    for (const number of [{ id: 2 ** 31 }, { id: 1, version: 2 ** 31 }, { id: 1.5 }])
      expect(await post('s', { schema: '"int"', ...number })).toMatchObject({ error_code: 400 });
    await registry.register('s', '"int"', { id: 2 ** 31 - 1, version: 2 ** 31 - 1 });
    await registry.succeed('PUT', '/mode', { mode: 'READWRITE' });
    expect(await post('s', { schema: '"long"' })).toMatchObject({ error_code: 42202 });
    expect(await post('t', { schema: '"long"' })).toMatchObject({ error_code: 42205 });
    expect(await (await start('highest')).succeed('GET', '/subjects')).toEqual(['s']);
  });
});

describe("another registry's topic", () => {
  test('keeps the first of two schemas with one id, and the second gets a new one as advised', async () => {
    await createTopic('twice', [foreign('a', 1, '"int"'), foreign('b', 1, '"long"')]);
    const registry = await start('twice');
    expect(messagesOf(registry)).toMatch(/version 1 of a.*version 1 of b/);
    expect((await registry.succeed('GET', '/schemas/ids/1?subject=b')).schema).toBe('"int"');
    expect((await registry.ask('POST', '/subjects/b/versions', { schema: '"long"' })).json.message).toContain(
      "Delete version 1 of 'b'",
    );
    await registry.succeed('DELETE', '/subjects/b/versions/1');
    expect(await registry.register('b', '"long"')).toBe(2);
  });

  test('keeps stored texts and unknown fields, passes over what is unknown, and has a tombstone for each key', async () => {
    const sorted = '{"fields": [], "name": "R", "type": "record"}';
    const old = foreign('s', 3, sorted, '"magic":0,"version":1,"subject":"s","seq":4');
    const odd = [
      { key: 'no JSON', value: '' },
      { key: '{"keytype":"ASSOC","magic":0}', value: '{}' },
      {
        key: '{"keytype":"DELETE_SUBJECT","subject":"unknown","magic":0}',
        value: '{"subject":"unknown","version":2}',
      },
      { key: '{"keytype":"CONFIG","subject":null,"magic":0}', value: '{"compatibilityLevel":"FULL"}' },
      { ...foreign('broken', 9, ''), value: '{"id":9}' },
    ];
    await createTopic('odd', [...odd, { ...old, value: old.value.replace('{', '{"later":[1],') }]);
    const registry = await start('odd');
    expect(
      await registry.succeed('POST', '/subjects/s/versions', { schema: recordSchema('R') }),
    ).toMatchObject({ id: 3, schema: sorted });
    expect(await registry.succeed('GET', '/config')).toEqual({ compatibilityLevel: 'FULL' });
    for (const query of ['', '?permanent=true'])
      await registry.succeed('DELETE', `/subjects/s/versions/1${query}`);
    const written = (await readCommitted(client, 'odd'))
      .slice(odd.length + 1)
      .filter(({ key }) => key!.includes('SCHEMA'));
    const own = foreign('s', 0, '').key;
    expect(written.map(({ key, value }) => [String(key), value && JSON.parse(String(value)).later])).toEqual([
      [own, [1]],
      [own, null],
      [old.key, null],
    ]);
    expect(await registry.register('s', '"int"')).toBe(10);
  });

  test('is only read while that registry runs', async () => {
    await createTopic('shared', [foreign('a', 1, '"int"')]);
    const member = new Kafka({
      brokers: cluster.bootstrapServers.split(','),
      logLevel: logLevel.NOTHING,
    }).consumer({ groupId: 'theirs', maxWaitTimeInMs: 100 });
    await member.connect();
    await member.subscribe({ topic: 'shared' });
    await member.run({ eachMessage: async () => {} });
    const registry = await start('shared', { otherGroup: 'theirs' });
    await writeRecords(client, 'shared', [foreign('b', 2, '"long"')]);
    expect(await registry.register('b', '"long"')).toBe(2);
    expect((await registry.ask('POST', '/subjects/c/versions', { schema: '"string"' })).json).toMatchObject({
      error_code: 42205,
    });
    expect(await readCommitted(client, 'shared')).toHaveLength(2);
    await member.disconnect();
    expect(await registry.register('c', '"string"')).toBe(3);
  });

  test('is refused if it expires records or has several partitions, and the remedy works', async () => {
    await createTopic('wide', [], 'compact', 2);
    await expect(start('wide')).rejects.toThrow('has 2 partitions');
    await createTopic('expiring', [], 'compact,delete');
    const { message } = await start('expiring').catch(error => error);
    const words = /odradek (.*)$/.exec(message)![1]!.split(' ');
    expect(await runTool([...words, '-b', cluster.bootstrapServers])).toMatchObject({ exitCode: 0 });
    expect(await (await start('expiring')).register('s', '"int"')).toBe(1);
  });
});

test('a subject with more versions than a batch holds is removed in parts, and a refusal of one part says so', async () => {
  const versions = Array.from({ length: 1200 }, (_, slot) => slot + 1);
  await createTopic(
    'many',
    versions.map(version =>
      foreign('s', version, recordSchema(`R${version}`), `"subject":"s","version":${version},"magic":1`),
    ),
  );
  const registry = await start('many');
  await registry.succeed('DELETE', '/subjects/s');
  let batches = 0;
  (cluster as LocalCluster).onRequest = ({ api }) => {
    if (api === 'Produce' && ++batches === 2) cluster.failNext('Produce', 'TOPIC_AUTHORIZATION_FAILED');
  };
  expect((await registry.ask('DELETE', '/subjects/s?permanent=true')).json).toMatchObject({
    error_code: 50002,
    message: expect.stringContaining('A part of the change is stored'),
  });
  expect(await registry.succeed('DELETE', '/subjects/s?permanent=true')).toEqual(versions.slice(0, 700));
  expect(await (await start('many')).succeed('GET', '/subjects?deleted=true')).toEqual([]);
});

test.each([
  [50001, ['TOPIC_AUTHORIZATION_FAILED']],
  [50002, ['UNKNOWN_SERVER_ERROR']],
  [50002, ['REQUEST_TIMED_OUT', 'TOPIC_AUTHORIZATION_FAILED']],
] as const)('a change ends with %i after the answers %j', async (code, answers) => {
  const registry = await start(`doubt-${answers.join('-')}`);
  await registry.register('s', '"int"');
  for (const answer of answers) cluster.failNext('Produce', answer);
  const { json } = await registry.ask('POST', '/subjects/t/versions', { schema: '"long"' });
  expect(json).toMatchObject({ error_code: code });
  expect(await registry.register('t', '"long"')).toBe(2);
});

test('without brokers, known schemas are served, and unknown ones are not called missing', async () => {
  const single = await createCluster({ brokers: 1 });
  onTestFinished(() => single.close());
  const registry = await start('_schemas', {}, single.bootstrapServers);
  await registry.register('s', '"int"');
  await single.brokers[0]!.kill();
  expect(await registry.register('s', '"int"')).toBe(1);
  expect((await registry.succeed('GET', '/subjects/s/versions/latest')).id).toBe(1);
  expect((await registry.ask('GET', '/schemas/ids/2')).json).toMatchObject({ error_code: 50001 });
  await single.brokers[0]!.restart();
  expect(await registry.register('s', '"long"')).toBe(2);
});
