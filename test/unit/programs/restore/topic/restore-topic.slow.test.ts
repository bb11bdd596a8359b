import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { BackupFolder } from '../../../../../src/broker/backup/format/backup-folder.ts';
import {
  ConfigType,
  describeConfigs,
  endTopicRestore,
  isOwn,
} from '../../../../../src/common/client/admin/configs.ts';
import { deleteRecords } from '../../../../../src/common/client/admin/delete-records.ts';
import { createTopics, listTopics } from '../../../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets, committedOffsets } from '../../../../../src/common/client/cluster/group-offsets.ts';
import { RecordProducer } from '../../../../../src/common/client/producer/record-producer.ts';
import { CLOCK_SKEW_MS } from '../../../../../src/programs/restore/cut/transaction-cut.ts';
import { backupNameOf } from '../../../../../src/programs/restore/rehearsal/live-backup.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { DirectoryStore } from '../../../../../src/broker/tiered/store/directory-store.ts';
import { atBroker, snippetWith } from '../../../../support/manual/document-snippets.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  filesIn,
  manifestsIn,
  RestoreSite,
  readCommitted,
} from '../../../../support/tier/restore-site.ts';
import { ShareConsumer, AcknowledgeType } from '../../../../../src/common/client/consumer/share-consumer.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { RestoreTarget } from '../../../../../src/programs/restore/topic/restore-target.ts';
import { fetchBatch } from '../../../../../src/programs/restore/rehearsal/fetch-batch.ts';
import { batchOf } from '../../../../support/schemas/schema-records.ts';
import { whyLag } from '../../../../../src/programs/diagnosis/why/why-lag.ts';

const site = new RestoreSite();
const store = join(site.root, 'store');
const objects = new DirectoryStore(new NodeRuntime(), store);
const DAY_MS = 86_400_000;
let address: string;
let client: ClusterClient;

const run = (line: string) => site.run(`odradek ${line} -b ${address}`);
const restore = (topic: string, options = '') => run(`topic restore ${topic} server.properties ${options}`);

async function succeed(line: string, expectedCode = 0): Promise<string> {
  const { exitCode, stdout, stderr } = await run(line);
  expect(exitCode, stdout + stderr).toBe(expectedCode);
  return stdout;
}

function send(
  topic: string,
  keys: readonly string[],
  { partition = 0, timestamp = Date.now(), bytes = 1 } = {},
) {
  const headers = [{ key: 'from', value: Buffer.from(topic) }];
  return new RecordProducer(client, topic).send(
    keys.map(key => ({
      partition,
      key: Buffer.from(key),
      value: Buffer.alloc(bytes, key),
      timestamp,
      headers,
    })),
  );
}

/** All that a consumer gets. */
async function contentOf(topic: string) {
  const records = (await readCommitted(client, topic)).sort((a, b) => a.partition - b.partition);
  return records.map(({ partition, offset, key, value, timestamp, headers }) => ({
    partition,
    offset,
    key: String(key),
    value: value?.toString('latin1'),
    timestamp,
    headers: headers.map(each => `${each.key}=${each.value}`),
  }));
}

/** The base offsets of the batches in partition 0 of a running topic. An `m` marks a marker, an `e` an empty batch. */
function layoutOf(topic: string): string {
  return filesIn(join(site.root, 'data'))
    .filter(path => path.includes(`/${topic}-0/`) && path.endsWith('.log'))
    .sort()
    .flatMap(path => [...batchesOf(readFileSync(path))])
    .map(
      ({ baseOffset, isControlBatch, count }) =>
        `${baseOffset}${isControlBatch ? 'm' : count === 0 ? 'e' : ''}`,
    )
    .join(' ');
}

const keysIn = async (topic: string) => (await contentOf(topic)).map(({ key }) => key);

async function settingsOf(topic: string): Promise<Record<string, string | null>> {
  const entries = (await describeConfigs(client, ConfigType.topic, [topic])).get(topic)!;
  const own = entries.filter(entry => isOwn(ConfigType.topic, topic, entry));
  return Object.fromEntries(own.map(({ name, value }) => [name, value]));
}

/** Waits until the backup has the present state of a topic. */
async function backUp(topic: string): Promise<void> {
  const nowMs = Date.now();
  await awaitBackup(store, [1]);
  // A round leaves a new partition out if the store is slow to list.
  const folder = new BackupFolder(objects, 'odradek/backup/', await backupNameOf(client));
  const { id, partitions } = (await listTopics(client)).find(({ name }) => name === topic)!;
  const entries = async () =>
    [...(await folder.survey()).entries.values()].filter(({ topicId }) => topicId === id);
  await expect
    .poll(async () => (await entries()).filter(({ capturedMs }) => capturedMs > nowMs).length)
    .toBe(partitions.length);
}

async function remove(topic: string): Promise<void> {
  await backUp(topic);
  await succeed(`topic delete ${topic}`);
  await awaitBackup(store, [1]);
}

const kafka = () =>
  new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, retry: { initialRetryTime: 50, retries: 20 } });

async function transaction(transactionalId: string, key: string, end?: 'commit' | 'abort'): Promise<void> {
  const producer = kafka().producer({ transactionalId, createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const open = await producer.transaction();
  await open.send({ topic: 'orders', messages: [{ partition: 0, key, value: key }] });
  if (end !== undefined) await open[end]();
  await producer.disconnect();
}

beforeAll(async () => {
  mkdirSync(store);
  address = await site.configure(['server.properties'], 'data', [
    'remote.log.storage.system.enable=true',
    `remote.log.storage.url=${store}`,
    `backup.key=${BACKUP_KEY}`,
    'backup.exclude.topics=cache',
    // The tests share one backup, and each restore reads the manifests of all its rounds.
    'backup.interval.ms=500',
    'log.retention.check.interval.ms=100',
    'log.initial.task.delay.ms=0',
  ]);
  site.format('server.properties');
  await site.start('server.properties');
  client = site.connect(address);
});

afterAll(() => site.close());

test('a deleted topic comes back with its committed records, its settings and the places of its groups', async () => {
  await succeed('topic create orders -p 2 -c retention.ms=999999999 -c min.compaction.lag.ms=5');
  const original = await settingsOf('orders');
  await send('orders', ['deleted', 'a', 'b'], { timestamp: Date.now() - DAY_MS });
  await deleteRecords(client, [{ topic: 'orders', partition: 0, offset: 1 }]);
  // A restore from several rounds brings back what was deleted just before the oldest of them.
  await client.pause(CLOCK_SKEW_MS);
  await awaitBackup(store, [1]);
  await transaction('one', 'aborted', 'abort');
  await transaction('one', 'c', 'commit');
  await send('orders', ['x', 'y'], { partition: 1 });
  await send('orders', ['d']);
  await expect.poll(() => keysIn('orders')).toEqual(['a', 'b', 'c', 'd', 'x', 'y']);
  const before = await contentOf('orders');
  await transaction('two', 'open');
  const places = [
    { topic: 'orders', partition: 0, offset: 3, metadata: 'note' },
    { topic: 'orders', partition: 1, offset: 2 },
  ];
  await commitOffsets(client, 'billing', places);
  await remove('orders');

  const { exitCode, stdout, stderr } = await site.run(
    atBroker(snippetWith('topic restore orders server.properties -b'), address),
  );
  expect(exitCode, stdout + stderr).toBe(0);
  expect(await contentOf('orders')).toEqual(before);
  expect([...(await committedOffsets(client, 'billing')).values()]).toMatchObject([
    { partition: 0, offset: 3, metadata: 'note' },
    { partition: 1, offset: 2 },
  ]);
  expect(stdout).toMatch(/0 +1 +10 +6\n *1 +0 +2 +2/);
  // The log has the original's markers, and one that aborts the open transaction.
  expect(layoutOf('orders')).toBe('0 3 4m 5 6m 7 8 9m');
  expect(await settingsOf('orders')).toEqual(original);
});

test('kafkajs gets past the aborted transactions of that topic, also with one batch in each response', async () => {
  const consumer = kafka().consumer({ groupId: 'small', maxBytesPerPartition: 1, maxWaitTimeInMs: 50 });
  const keys: string[] = [];
  await consumer.subscribe({ topic: 'orders', fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ message }) => void keys.push(String(message.key)),
  });
  try {
    await expect.poll(() => keys.toSorted()).toEqual((await keysIn('orders')).sort());
  } finally {
    await consumer.disconnect();
  }
});

test('an earlier state comes back beside the topic, and no group is touched', async () => {
  await succeed('topic create prices -c cleanup.policy=compact -c message.timestamp.type=LogAppendTime');
  await send('prices', ['a', 'b'], { timestamp: 5 });
  await commitOffsets(client, 'shop', [{ topic: 'prices', partition: 0, offset: 1 }]);
  const before = await contentOf('prices');
  await backUp('prices');
  const until = new Date().toISOString();
  await send('prices', ['wrong']);
  await awaitBackup(store, [1]);

  expect((await restore('prices')).stderr).toContain('the cluster has a topic prices');
  const result = JSON.parse(
    await succeed(`topic restore prices server.properties --as old --until ${until} --json`),
  );
  expect(await contentOf('old')).toEqual(before);
  expect(await settingsOf('old')).toMatchObject(await settingsOf('prices'));
  expect(result.positions).toEqual([
    { group: 'shop', partition: 0, oldOffset: 1, offset: 1, isCommitted: false },
  ]);
  expect([...(await committedOffsets(client, 'shop')).keys()]).toEqual(['prices-0']);
});

test('a topic that was created again is not taken for the deleted one', async () => {
  await succeed('topic create twice');
  await send('twice', ['first']);
  await remove('twice');
  await succeed('topic create twice');
  await remove('twice');

  const { exitCode, stderr } = await restore('twice');
  expect(exitCode).toBe(1);
  const choices = stderr.match(/--until=\S+/g)!;
  expect(choices).toHaveLength(2);
  await succeed(`topic restore twice server.properties ${choices[1]}`);
  expect(await keysIn('twice')).toEqual(['first']);
});

test('a group with members is named, with the command that sets its offset', async () => {
  await succeed('topic create jobs');
  await send('jobs', ['a', 'b']);
  await commitOffsets(client, 'busy', [{ topic: 'jobs', partition: 0, offset: 1 }]);
  await remove('jobs');
  const consumer = kafka().consumer({ groupId: 'busy', maxWaitTimeInMs: 50 });
  await consumer.subscribe({ topic: 'old' });
  await consumer.run({ eachMessage: async () => {} });
  const { exitCode, stdout } = await restore('jobs');
  await consumer.disconnect();
  expect(exitCode).toBe(1);
  expect(stdout).toMatch(/busy +0 +1 +no: the group has members/);
  const advice = /odradek (group reset .*)/.exec(stdout)![1]!;
  await succeed(advice.replace('GROUP', 'busy').replace('PARTITION', '0').replace('OFFSET', '1'));
  expect((await committedOffsets(client, 'busy')).get('jobs-0')?.offset).toBe(1);
});

test('a deleted tiered topic comes back from its remote segments, and a corrupt one is named', async () => {
  const tiered = '-c remote.storage.enable=true -c segment.bytes=1048576 -c local.retention.bytes=1';
  await succeed(`topic create clicks ${tiered}`);
  for (const key of ['a', 'b', 'c', 'd']) await send('clicks', [key], { bytes: 600_000 });
  const before = await contentOf('clicks');
  const logsIn = (directory: string) => filesIn(directory).filter(path => /\/clicks-.*\.log$/.test(path));
  await expect.poll(() => logsIn(join(site.root, 'data')).length).toBe(1);
  const [, second] = logsIn(store);
  await remove('clicks');
  await succeed('topic restore clicks server.properties --as whole');
  expect(await contentOf('whole')).toEqual(before);

  writeFileSync(second!, readFileSync(second!).fill(0, 1_000, 1_001));
  const failed = await restore('clicks', '--as part');
  expect(failed.exitCode).toBe(1);
  expect(failed.stderr).toMatch(
    /offsets 1 to 1 of clicks-0.*--skip-damaged.*\nThe topic part is not complete/,
  );
  await succeed('topic delete part');
  const { lost } = JSON.parse(
    await succeed('topic restore clicks server.properties --as part --skip-damaged --json', 2),
  );
  expect(lost).toEqual([{ partition: 'clicks-0', firstOffset: 1, lastOffset: 1, reason: 'damaged' }]);
  expect(await keysIn('part')).toEqual(['a', 'c', 'd']);
});

test('an incomplete topic is closed and not backed up, and the next run continues from the same restore point', async () => {
  await succeed(
    'topic create big -c remote.storage.enable=true -c segment.bytes=1048576 -c local.retention.bytes=1',
  );
  for (const key of 'abcde') await send('big', [key], { bytes: 600_000 });
  const before = await contentOf('big');
  const logsIn = (directory: string) => filesIn(directory).filter(path => /\/big-.*\.log$/.test(path));
  await expect.poll(() => logsIn(join(site.root, 'data')).length).toBe(1);
  await backUp('big');
  const path = logsIn(store)[3]!;
  const whole = readFileSync(path);
  writeFileSync(path, Buffer.from(whole).fill(0, 1_000, 1_001));
  expect((await restore('big', '--as half')).stderr).toContain('half is not complete');
  writeFileSync(path, whole);
  await send('big', ['later']);
  await backUp('big');

  const leader = (await client.brokers()).get(1)!;
  for (const offset of [0, 5])
    expect(await fetchBatch(client, leader, { topic: 'half', partition: 0 }, offset)).toMatchObject({
      code: Errors.NOT_LEADER_OR_FOLLOWER,
    });
  const record = { key: null, value: null, timestamp: 1 };
  await expect(new RecordProducer(client, 'half', { timeoutMs: 1 }).send([record])).rejects.toThrow(
    'being restored',
  );
  const deletion = await deleteRecords(client, [{ topic: 'half', partition: 0, offset: 1 }]);
  expect(deletion.get('half-0')).toMatchObject({ code: Errors.OFFSET_NOT_AVAILABLE });
  for (const change of [
    'half --delete-config backup.restore.in.progress',
    'big -c backup.restore.in.progress=x',
    'big -c backup.retention.paused=true',
  ])
    expect((await run(`topic alter ${change}`)).stderr).toContain("only 'odradek topic restore'");
  expect((await restore('half', '--as other')).stderr).toContain('no topic half was found');
  expect((await run('cluster restore server.properties --rehearse --json')).stdout).not.toContain('half-0');
  expect((await restore('orders', '--as half')).stderr).toContain('was begun with another topic');
  const points = async () => (await site.run('odradek cluster points server.properties')).stdout;
  expect(await points()).toContain('pinned as restore-half-');
  expect(await succeed('topic describe half')).toContain('backup.restore.in.progress');
  expect(await succeed('topic list')).toMatch(/big .* ok\nhalf .* restore not complete/);
  expect((await run('why topic half')).stdout).toContain('its restore is not complete');
  await commitOffsets(client, 'waiting', [{ topic: 'half', partition: 0, offset: 1 }]);
  expect((await whyLag(client, 'waiting', 0, String)).answers[0]).toContain('the restore of its topic');

  expect(await succeed('topic restore big server.properties --as half')).toContain(
    '4, continued at offset 1',
  );
  expect(await contentOf('half')).toEqual(before);
  expect(await points()).not.toContain('pinned');
  await backUp('half');
});

test('a broker installs batches only at the log end, and only for the restore that has created the topic', async () => {
  await succeed('topic create far -c backup.restore.in.progress=mine');
  const target = new RestoreTarget(client, 'far', 'mine');
  const at = (baseOffset: number) => batchOf([Buffer.from('v')], { baseOffset });
  await expect(new RestoreTarget(client, 'far', 'other').send(0, { records: at(0) })).rejects.toThrow(
    'another command',
  );
  await expect(endTopicRestore(client, 'far', 'other', false)).rejects.toThrow('INVALID_CONFIG');
  expect(await target.send(0, { fromOffset: 1, records: at(1) })).toMatchObject({ endOffset: 0 });

  const start = 5_000_000_000;
  const request = {
    fromOffset: 0,
    logStartOffset: start,
    records: Buffer.concat([at(start), at(start + 2)]),
  };
  for (const each of [request, request]) expect((await target.send(0, each)).endOffset).toBe(start + 3);
  await endTopicRestore(client, 'far', 'mine', false);
  await send('far', ['new']);
  for (const mark of ['mine', ''])
    await expect(
      new RestoreTarget(client, 'far', mark).send(0, { fromOffset: start + 4, records: at(start + 4) }),
    ).rejects.toThrow('is complete');
  await remove('far');
  await succeed('topic restore far server.properties');
  expect(layoutOf('far')).toBe(`${start} ${start + 2} ${start + 3}`);
  const offsets: number[] = [];
  const consumer = kafka().consumer({ groupId: 'far', maxWaitTimeInMs: 50 });
  await consumer.subscribe({ topic: 'far', fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void offsets.push(Number(message.offset)) });
  await expect.poll(() => offsets).toEqual([start, start + 2, start + 3]);
  await consumer.disconnect();
});

test('a topic whose records were all deleted comes back empty, at its old end', async () => {
  await succeed('topic create drained');
  await send('drained', ['a', 'b']);
  await deleteRecords(client, [{ topic: 'drained', partition: 0, offset: 2 }]);
  await client.pause(CLOCK_SKEW_MS);
  await awaitBackup(store, [1]);
  await remove('drained');
  expect(await succeed('topic restore drained server.properties')).toMatch(/0 +2 +2 +0/);
  await send('drained', ['c']);
  expect(layoutOf('drained')).toBe('2');
});

test('a restore that an earlier release has begun is not continued', async () => {
  const mark = JSON.stringify({ topic: 'prices', backup: await backupNameOf(client), skipsDamaged: false });
  await createTopics(client, [{ name: 'begun', configs: new Map([['backup.restore.in.progress', mark]]) }]);
  const { stderr } = await restore('prices', '--as begun');
  expect(stderr).toContain('begun by another version');
  await succeed(/'odradek (topic delete .*)'/.exec(stderr)![1]!);
  await succeed('topic restore prices server.properties --as begun');
});

test('records that are older than the retention stay until the printed command is run', async () => {
  await succeed('config set broker all log.retention.ms=-1');
  for (const topic of ['aged', 'witness']) {
    await succeed(`topic create ${topic}`);
    await send(topic, ['a'], { timestamp: 5 });
  }
  await succeed('topic alter witness -c retention.ms=-1');
  await remove('aged');
  await succeed(`config set broker all log.retention.ms=${7 * DAY_MS}`);
  const output = await succeed('topic restore aged server.properties');
  await succeed('topic alter witness --delete-config retention.ms');
  await expect.poll(() => keysIn('witness')).toEqual([]);
  expect(await keysIn('aged')).toEqual(['a']);
  await succeed(/odradek (topic alter .*)/.exec(output)![1]!);
  await expect.poll(() => keysIn('aged')).toEqual([]);
  expect(await settingsOf('aged')).toEqual({});
});

test.each([
  [6.5, true],
  [5, false],
])('records of %s days with a retention of 7 pause it: %s', async (days, isPaused) => {
  const topic = `aging-${isPaused}`;
  await succeed(`topic create ${topic} -c retention.ms=${7 * DAY_MS}`);
  await send(topic, ['a'], { timestamp: Date.now() - days * DAY_MS });
  await remove(topic);
  await succeed(`topic restore ${topic} server.properties`);
  expect('backup.retention.paused' in (await settingsOf(topic))).toBe(isPaused);
});

test('a partition that exceeds the present retention.bytes pauses the retention', async () => {
  await succeed('topic create heavy');
  await send('heavy', ['a'], { bytes: 500_000 });
  await remove('heavy');
  await succeed('config set broker all log.retention.bytes=400000');
  const output = await succeed('topic restore heavy server.properties');
  await succeed('config set broker all log.retention.bytes=-1');
  expect(output).toContain('Retention is paused');
});

test('a worker that runs during the restore gets only the unfinished jobs', async () => {
  await succeed('topic create queue');
  await succeed('config set group workers share.auto.offset.reset=earliest');
  await send('queue', ['done', 'open', 'done too']);
  const take = async (worker: ShareConsumer) => {
    for (; ; await client.pause(20)) {
      const records = await worker.poll(50);
      if (records.length > 0) return records;
    }
  };
  const first = new ShareConsumer(client, 'workers', 'queue');
  const [done, open, doneToo] = await take(first);
  await first.acknowledge([done!, doneToo!], AcknowledgeType.ACCEPT);
  await first.acknowledge([open!], AcknowledgeType.RELEASE);
  // The first worker stays a member, so the group refuses a reset.
  await remove('queue');
  const second = new ShareConsumer(client, 'workers', 'queue');
  const restoring = succeed('topic restore queue server.properties');
  await expect.poll(async () => (await listTopics(client)).map(({ name }) => name)).toContain('queue');
  expect(await take(second)).toMatchObject([{ offset: 1, deliveryCount: 2 }]);
  expect(await restoring).toMatch(/workers +0 +1 +yes/);
  await second.close();
});

test('nothing is created for a topic that the backup does not have whole', async () => {
  await succeed('topic create cache');
  await send('cache', ['a']);
  await remove('cache');
  expect((await restore('cache')).stderr).toContain('the backup lacks a part of cache');
  expect((await restore('typo')).stderr).toContain('no topic typo was found');
  expect((await restore('__consumer_offsets', '--as offsets')).stderr).toContain('belongs to the brokers');
  const names = (await listTopics(client)).map(({ name }) => name);
  expect(names.filter(name => ['cache', 'typo', 'offsets'].includes(name))).toEqual([]);
});

test('a topic that only the backup before the loss of the catalog has is found by the advice', async () => {
  await succeed('topic create early');
  await send('early', ['a']);
  await remove('early');
  await succeed('topic delete __remote_log_metadata');
  const backups = () => new Set(manifestsIn(store).map(({ path }) => dirname(path))).size;
  await expect.poll(backups).toBe(2);
  const { stderr } = await restore('early');
  await succeed(`topic restore early server.properties ${/--from=\S+/.exec(stderr)![0]}`);
  expect(await keysIn('early')).toEqual(['a']);
});
