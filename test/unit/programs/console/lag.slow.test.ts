import { renameSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import type { ClusterClient } from '../../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets } from '../../../../src/common/client/cluster/group-offsets.ts';
import { LATEST, listOffsets } from '../../../../src/common/client/cluster/list-offsets.ts';
import { GroupMember } from '../../../../src/common/client/consumer/group-member.ts';
import { ProducerTransaction } from '../../../../src/common/client/producer/producer-transaction.ts';
import { RecordProducer } from '../../../../src/common/client/producer/record-producer.ts';
import { ConsoleClient } from '../../../support/console/console-client.ts';
import { startTestConsole, type TestConsole } from '../../../support/console/test-console.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { clientAt, makeTopic } from '../../../support/console/console-fixture.ts';
import { DATA_PROPERTIES } from '../../../support/console/data-suite.ts';

/* The lag, its cause and the previews, where offsets are not plain records. Each group is named as its topic. */

const DAY_MS = 86_400_000;
const EARLIEST_LOCAL = -4;

let cluster: Cluster;
let served: TestConsole;
let client: ClusterClient;

beforeAll(async () => {
  cluster = await createCluster({
    brokers: 1,
    tiered: true,
    topics: { remote: { configs: { 'remote.storage.enable': true, 'local.retention.ms': 1 } } },
    properties: {
      ...DATA_PROPERTIES,
      'log.retention.check.interval.ms': 300,
      'log.initial.task.delay.ms': 0,
    },
  });
  served = await startTestConsole({ bootstrap: cluster.bootstrapServers });
  client = clientAt(cluster.bootstrapServers);
});

afterAll(async () => {
  client.close();
  await served.close();
  await cluster.close();
});

/** A new session has empty caches. */
const open = () => ConsoleClient.open(served.link());
const odradek = async (...words: string[]) =>
  (await runTool([...words, '-b', cluster.bootstrapServers])).stdout;
const whyLag = (group: string) => odradek('why', 'lag', group, '--watch', '0.1');

function records(count: number, bytes = 1, days = 0) {
  const record = { timestamp: Date.now() - days * DAY_MS, key: null, value: Buffer.alloc(bytes) };
  return Array.from({ length: count }, () => record);
}

async function offsetAt(topic: string, timestamp: number) {
  const found = await listOffsets(client, [{ topic, partition: 0, timestamp }], { onlyCommitted: true });
  return (found.get(`${topic}-0`) as { offset?: number }).offset;
}

/** Makes a topic, and a function that writes one transaction with a batch for each record. */
async function transactional(topic: string) {
  await makeTopic(client, topic);
  let transaction = new ProducerTransaction(client, topic, topic);
  let producer = new RecordProducer(client, topic, { transaction });
  let end = 0;
  return async (outcome: 'commit' | 'abort' | 'open', all: ReturnType<typeof records>) => {
    for (const record of all) await producer.send([record]);
    if (outcome === 'open') return;
    if (outcome === 'commit') await transaction.commit();
    // A new producer with the same id aborts the transaction.
    else await new ProducerTransaction(client, topic, topic).start();
    end += all.length + 1;
    await expect.poll(() => offsetAt(topic, LATEST), { interval: 5 }).toBe(end);
    if (outcome === 'commit') return;
    transaction = new ProducerTransaction(client, topic, topic);
    producer = new RecordProducer(client, topic, { transaction });
  };
}

async function commit(topic: string, offset: number, { withMember = false } = {}) {
  const member = withMember ? new GroupMember(client, topic) : undefined;
  await member?.join([topic]);
  await commitOffsets(client, topic, [{ topic, partition: 0, offset }], member?.identity);
}

test('the next record lies behind aborted ones, and the preview of its skip names them', async () => {
  const [topic, group] = ['poison', 'poison'];
  const write = await transactional(topic);
  await write('commit', records(1));
  await write('abort', records(5, 2_000, 1));
  await write('commit', records(2));
  await commit(topic, 1);
  const api = await open();
  const [row] = (await api.call('GET /api/group-partitions', { group })).rows;
  expect(row).toMatchObject({ nextRecord: '8', lag: '7' });
  expect(row!.lagTime!.ms).toBeLessThan(DAY_MS);
  const { warnings } = await api.call('POST /api/preview', { action: 'reset-offsets', group, to: '9' });
  expect(warnings).toEqual([
    'The group will skip up to 6 records.',
    expect.stringMatching(/aborted records: 2–6 of poison-0\. .*read_uncommitted/),
  ]);
});

test('the next record may be in an open transaction, but is never an aborted one', async () => {
  const write = await transactional('pending');
  await write('abort', records(2));
  await commit('pending', 0);
  const rows = async () =>
    (await (await open()).call('GET /api/group-partitions', { group: 'pending' })).rows;
  expect(await rows()).toMatchObject([{ nextRecord: null, lagTime: null }]);
  await write('open', records(1));
  expect(await rows()).toMatchObject([{ nextRecord: '3' }]);
});

test('deleted records are no lag, and are named', async () => {
  const [topic, group] = ['emptied', 'emptied'];
  await makeTopic(client, topic);
  const producer = new RecordProducer(client, topic);
  await producer.send(records(10));
  await commit(topic, 2, { withMember: true });
  await odradek('topic', 'empty', topic, '--execute');
  const api = await open();
  const told = expect.stringMatching(/8 records .*deleted unread.* before the log's start/);
  expect(await api.call('GET /api/group', { group })).toMatchObject({ lag: '0', problem: told });
  expect((await api.call('GET /api/why', { question: 'lag', group })).answers).toEqual([
    'Group emptied has no lag in 1 partition.',
    told,
  ]);
  expect(await odradek('group', 'describe', group)).toMatch(/ 0 records behind.*deleted unread/s);
  await producer.send(records(1));
  const answer = await whyLag(group);
  expect(answer).toMatch(/is 1 record behind.*deleted unread.*auto\.offset\.reset/s);
  expect(answer).not.toContain('fails on a record');
});

test('markers between large records are no lag, and beyond the limit the lag is called uncertain', async () => {
  const group = 'large';
  const write = await transactional(group);
  for (let count = 0; count < 20; count++) await write('commit', records(1, 200_000));
  await commit(group, 0);
  const row = async () =>
    (await (await open()).call('GET /api/groups', {})).rows.find(({ id }) => id === group);
  expect(await row()).toMatchObject({ lag: '20', problem: null });
  expect(await odradek('group', 'describe', group)).toContain(', 20 records behind');
  await write('commit', records(12, 900_000));
  expect(await row()).toMatchObject({
    lag: '33',
    problem: expect.stringContaining('may count transaction markers'),
  });
  expect((await (await open()).call('GET /api/history', { topic: group })).note).toContain('markers');
  expect(await odradek('group', 'describe', group)).toContain('up to 33 records behind');
  expect(await whyLag(group)).toContain('up to 33 records behind');
});

test('the list of groups and the page of a group give the same lag', async () => {
  const write = await transactional('shared');
  for (let count = 0; count < 40; count++) await write('commit', records(1, 5_000));
  for (const offset of [0, 40, 79])
    await commitOffsets(client, `shared-${offset}`, [{ topic: 'shared', partition: 0, offset }]);
  await makeTopic(client, 'shared-wide', 20);
  const places = Array.from({ length: 20 }, (_, partition) => ({
    topic: 'shared-wide',
    partition,
    offset: 0,
  }));
  await commitOffsets(client, 'shared-wide', places);
  const api = await open();
  const wide = places.map(({ partition }) => ({ partition, value: 'x'.repeat(120_000) }));
  await api.call('POST /api/produce', { topic: 'shared-wide', records: wide });
  const { rows } = await api.call('GET /api/groups', { filter: 'shared-' });
  expect(rows).toMatchObject(['40', '20', '0', '20'].map(lag => ({ lag, problem: null })));
  expect((await api.call('GET /api/group', { group: 'shared-0' })).lag).toBe('40');
});

test('a consumer before a long aborted tail is not blamed', async () => {
  const group = 'tail';
  const write = await transactional(group);
  await write('commit', records(1));
  await write('abort', records(20, 300_000));
  await commit(group, 1, { withMember: true });
  expect(await whyLag(group)).toContain('only aborted records and markers follow');
  await write('abort', records(36, 900_000));
  const answer = await whyLag(group);
  expect(answer).toContain('the cause is uncertain');
  expect(answer).not.toContain('fails on a record');
});

async function retentionWarning(topic: string, value = '1d') {
  const configs = [{ name: 'retention.ms', value }];
  return (
    await (await open()).call('POST /api/preview', { action: 'alter-topic', topic, configs })
  ).warnings.join();
}

test('a shorter retention does not deny old records behind a newer one', async () => {
  await makeTopic(client, 'filled');
  await new RecordProducer(client, 'filled').send([...records(1), ...records(10, 1, 3)]);
  expect(await retentionWarning('filled')).toMatch(/None can go at once.*behind a newer one are not counted/);
});

test('a longer retention warns of the old records that the default has kept', async () => {
  await makeTopic(client, 'backfilled');
  await new RecordProducer(client, 'backfilled').send(records(10, 1, 40));
  expect(await retentionWarning('backfilled', '30d')).toContain('Up to 10 records are that old now');
  expect(await retentionWarning('backfilled', '50d')).toBe('');
});

test('a shorter retention counts nothing if the remote store is away', async () => {
  await new RecordProducer(client, 'remote').send(records(5));
  await expect.poll(() => offsetAt('remote', EARLIEST_LOCAL)).toBe(5);
  const store = cluster.tierDirectory!;
  renameSync(store, `${store}.away`);
  onTestFinished(() => renameSync(`${store}.away`, store));
  expect(await retentionWarning('remote')).toContain('Their number is unknown');
});
