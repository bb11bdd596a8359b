import { appendFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { RECENT_MS } from '../../../../src/broker/backup/upload/upload-plan.ts';
import { listAcls } from '../../../../src/common/client/admin/acls.ts';
import { deleteRecords } from '../../../../src/common/client/admin/delete-records.ts';
import { describeScramUsers } from '../../../../src/common/client/admin/scram-users.ts';
import { setShareOffsets, shareOffsets } from '../../../../src/common/client/admin/share-groups.ts';
import { createTopics, listTopics } from '../../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets, committedOffsets } from '../../../../src/common/client/cluster/group-offsets.ts';
import { ShareConsumer } from '../../../../src/common/client/consumer/share-consumer.ts';
import { RecordProducer } from '../../../../src/common/client/producer/record-producer.ts';
import type { MetadataImage } from '../../../../src/broker/metadata/image/metadata-image.ts';
import { NodeClock } from '../../../../src/common/runtime/node/node-clock.ts';
import { atBroker, snippetWith } from '../../../support/manual/document-snippets.ts';
import {
  awaitBackup,
  contentOf,
  filesIn,
  manifestsIn,
  RestoreSite,
  readCommitted,
} from '../../../support/tier/restore-site.ts';
import { runCommand } from '../../../support/processes/run-command.ts';
import { until } from '../../../support/runner/until.ts';

/* One node is backed up, lost and restored with the commands of BACKUP.md and RESTORE.md. Each test builds on the ones before. */

const site = new RestoreSite();
const store = join(site.root, 'store');
const LARGE = 'x'.repeat(600_000);
const RESTORE = snippetWith('restore server.properties\n');
const SETTINGS = snippetWith('backup.key.file=backup.key').replace('/mnt/backup', store).trim().split('\n');
const OTHER_SETTINGS = [
  'backup.exclude.topics=cache-*',
  'log.cleaner.backoff.ms=50',
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:ANONYMOUS',
];
let address: string;
let original: MetadataImage;
let client: ClusterClient;

const keysIn = async (topic: string): Promise<string[]> =>
  (await readCommitted(client, topic)).map(({ key }) => String(key));
const send = (topic: string, ...keys: string[]) =>
  new RecordProducer(client, topic).send(
    keys.map(key => ({ key: Buffer.from(key), value: Buffer.from(key), timestamp: Date.now() })),
  );
const remoteSegments = (): string[] => filesIn(store).filter(path => path.endsWith('.rsm-manifest'));

async function transaction(transactionalId: string, keys: string[], value = '') {
  const kafka = new Kafka({
    brokers: [address],
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 50, retries: 20 },
  });
  const producer = kafka.producer({ transactionalId, createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const open = await producer.transaction();
  for (const key of keys) await open.send({ topic: 'events', messages: [{ key, value }] });
  return async (end?: 'commit' | 'abort'): Promise<void> => {
    if (end !== undefined) await open[end]();
    await producer.disconnect();
  };
}

async function succeed(line: string, expectedCode = 0): Promise<string> {
  const { exitCode, stdout, stderr } = await site.run(atBroker(line, address));
  expect(exitCode, stdout + stderr).toBe(expectedCode);
  return stdout;
}

async function fail(line: string): Promise<string> {
  const { exitCode, stdout, stderr } = await site.run(atBroker(line, address));
  expect(exitCode, stdout + stderr).toBe(1);
  return stdout + stderr;
}

beforeAll(async () => {
  mkdirSync(store);
  await runCommand('sh', ['-e', '-c', snippetWith('/dev/urandom | base64 > backup.key')], { cwd: site.root });
  // The backup begins long after the first segments are in the tier, so that it does not hold their records.
  const past = vi.spyOn(NodeClock.prototype, 'wallMs').mockImplementation(() => Date.now() - 2 * RECENT_MS);
  address = await site.configure(['server.properties'], 'data', [...SETTINGS.slice(0, 2), ...OTHER_SETTINGS]);
  site.format('server.properties');
  const [server] = await site.start('server.properties');
  expect(server!.services!.tier!.backup.state).toBe('no-key');
  client = site.connect(address);
  const tiered = new Map([
    ['remote.storage.enable', 'true'],
    ['segment.bytes', '1048576'],
  ]);
  const compacted = new Map([['cleanup.policy', 'compact']]);
  await createTopics(client, [
    { name: 'events', configs: tiered },
    { name: 'state', configs: compacted },
    {
      name: 'cleaned',
      configs: new Map([...compacted, ['segment.ms', '1'], ['min.cleanable.dirty.ratio', '0']]),
    },
    { name: 'purged' },
    { name: 'jobs' },
    { name: 'cache-1' },
  ]);
  await (await transaction('writer', ['committed remote'], LARGE))('commit');
  await (await transaction('writer', ['aborted remote', 'aborted local'], LARGE))('abort');
  await send('purged', 'deleted', 'kept');
  await deleteRecords(client, [{ topic: 'purged', partition: 0, offset: 1 }]);
  for (const key of ['k', 'x', 'k', 'k', 'y']) {
    await send('cleaned', key);
    await client.pause(5);
  }
  await until('the topic is compacted', async () => (await keysIn('cleaned')).length === 3, {
    timeout: 60_000,
  });
  // A copy that the catalog does not list as finished would be made again after the start, and count as recent.
  const { tier, replicaManager } = server!.services!;
  const { log } = [...replicaManager.partitions()].find(each => each.topicPartition.topic === 'events')!;
  await until('a lineage of two logs', () => tier!.lineageOf(log!)?.chain.length === 2, { timeout: 60_000 });
  await site.stop();
  past.mockRestore();
});

afterAll(() => {
  vi.restoreAllMocks();
  return site.close();
});

test('a store without a backup, and a configuration without a key, are named', async () => {
  const elsewhere = `${RESTORE} --override log.dirs=empty`;
  expect(await fail(elsewhere)).toContain('has no backup.key.file');
  expect(await fail(`${elsewhere} --override ${SETTINGS[2]}`)).toContain(
    'has no backup. The configuration must name',
  );
});

test('a rehearsal passes, and leaves nothing behind', async () => {
  appendFileSync(join(site.root, 'server.properties'), `${SETTINGS[2]}\n`);
  const [server] = await site.start('server.properties');
  client = site.connect(address);
  await (await transaction('writer', ['committed local']))('commit');
  await (await transaction('hanging', ['open']))();
  await send('state', 'a', 'b');
  await send('jobs', '1', '2', '3');
  await send('cache-1', 'left out');
  const at = (topic: string, offset: number) => ({ topic, partition: 0, offset });
  await commitOffsets(client, 'readers', [at('jobs', 2), at('state', 1_000)]);
  const sharer = new ShareConsumer(client, 'workers', 'jobs');
  await sharer.poll(50);
  await sharer.close();
  await setShareOffsets(client, 'workers', [at('jobs', 1_000)]);
  for (const line of [
    'kafka-configs --alter --entity-type users --entity-name ann --add-config SCRAM-SHA-256=[password=secret]',
    'kafka-configs --alter --entity-type users --entity-name ann --add-config producer_byte_rate=1000',
    'kafka-acls --add --allow-principal User:ann --operation Read --topic jobs',
  ])
    await succeed(`odradek ${line} --bootstrap-server localhost:9092`);
  await awaitBackup(store, [1]);
  original = server!.services!.metadata();
  // The store shows a manifest before the broker has ended that round.
  await expect.poll(() => server!.services!.tier!.backup).toMatchObject({ state: 'on', problem: undefined });

  const before = readdirSync(site.root);
  const output = await succeed(snippetWith('server.properties --rehearse'));
  expect(output).toMatch(/and the last batch of [3-9]\./);
  expect(output).toContain('The rehearsal has passed.');
  expect(readdirSync(site.root)).toEqual(before);
});

test('the directory of a running node is refused, and so is a take-over beside it', async () => {
  expect(await fail(RESTORE)).toMatch(/in use|locked/);
  expect(await fail(`${RESTORE} --override log.dirs=empty --take-over`)).toContain(
    'the original cluster still writes',
  );
});

test('a directory with data is refused and not changed', async () => {
  await site.stop();
  const before = contentOf(join(site.root, 'data'));
  expect(await fail(RESTORE)).toContain('A restore replaces nothing');
  expect(contentOf(join(site.root, 'data'))).toEqual(before);
  rmSync(join(site.root, 'data'), { recursive: true });
});

test('a wrong key, a time before the backup and an unknown node are named', async () => {
  writeFileSync(join(site.root, 'other.key'), 'y'.repeat(40));
  expect(await fail(`${RESTORE} --override backup.key.file=other.key`)).toContain('the key is wrong');
  expect(await fail(`${RESTORE} --until 2020-01-01`)).toContain('goes back only to');
  expect(await fail(`${RESTORE} --node 7`)).toContain('none of the files has this node.id');
  // The commands that format new directories must not begin an empty cluster in place of the restored one.
  site.format('server.properties');
  await expect(site.start('server.properties')).rejects.toThrow("'odradek cluster restore' has not finished");
  await site.stop();
});

test('a missing remote segment is named as a gap', async () => {
  const path = remoteSegments()[1]!;
  const content = readFileSync(path);
  rmSync(path);
  const { gaps } = JSON.parse(await succeed(`${RESTORE} --override log.dirs=gap --json`, 2));
  writeFileSync(path, content);
  expect(gaps).toEqual([{ partition: 'events-0', firstOffset: 2, lastOffset: 2 }]);
});

test('a missing first remote segment is named', async () => {
  const path = remoteSegments()[0]!;
  const content = readFileSync(path);
  rmSync(path);
  const output = await succeed(`${RESTORE} --override log.dirs=start`, 2);
  writeFileSync(path, content);
  expect(output).toMatch(/lacks these oldest offsets.*\n {2}events-0: 0 to 1\n/);
});

test('a corrupt object stops the restore; the node does not start until a second run has finished', async () => {
  const objects = filesIn(store).filter(path => path.includes('/objects/'));
  const contents = objects.map(path => readFileSync(path));
  // The records of the topic `state` are needed only after the directories were begun.
  const record = Buffer.from([2, 0x61, 2, 0x61, 0]);
  for (const [index, content] of contents.entries()) {
    const at = content.indexOf(record);
    if (at >= 0) writeFileSync(objects[index]!, Buffer.from(content).fill(0, at, at + 2));
  }
  expect(await fail(RESTORE)).toMatch(
    /objects\/1-\d+-\d+ cannot be read: a checksum is wrong.*0 to 1 of state-0/,
  );
  await expect(site.start('server.properties')).rejects.toThrow("'odradek cluster restore' has not finished");
  await site.stop();

  const holes = await site.configure(['holes.properties'], 'holes', [...SETTINGS, ...OTHER_SETTINGS]);
  expect(await succeed('odradek cluster restore holes.properties --skip-damaged', 2)).toContain(
    'Damaged, and not used',
  );
  await site.start('holes.properties');
  client = site.connect(holes);
  expect(await send('state', 'c')).toMatchObject([{ firstOffset: 2 }]);
  expect(await keysIn('state')).toEqual(['c']);
  await site.stop();

  for (const [index, content] of contents.entries()) writeFileSync(objects[index]!, content);
  expect(await succeed(RESTORE)).toContain('Restored node 1.');
});

let storeBefore: string[];

test('aborted records in a remote segment stay hidden after a restore, and an open transaction is aborted', async () => {
  storeBefore = contentOf(store);
  const logs = filesIn(join(site.root, 'data/1/events-0')).filter(path => path.endsWith('.log'));
  expect(logs.map(path => path.slice(-8))).toEqual(['0003.log']);
  const [server] = await site.start('server.properties');
  client = site.connect(address);
  expect(await keysIn('events')).toEqual(['committed remote', 'committed local']);

  const restored = server!.services!.metadata();
  expect([...restored.clientQuotas.records()]).toEqual([...original.clientQuotas.records()]);
  expect(restored.configs.topic('state')).toEqual(original.configs.topic('state'));
  expect(restored.producerIds.nextProducerId).toBeGreaterThan(Number(original.producerIds.nextProducerId));
  expect(server!.services!.tier!.backup.state).toBe('read-only');
});

test('topics, users, ACLs and records are back, and offsets are lowered to the log ends', async () => {
  const events = (await listTopics(client)).find(({ name }) => name === 'events');
  expect(events!.id).toBe(original.topics.topic('events')!.id);
  expect(await describeScramUsers(client)).toHaveLength(1);
  expect(await listAcls(client)).toMatchObject([{ principal: 'User:ann' }]);
  expect([await keysIn('state'), await keysIn('jobs'), await keysIn('cache-1')]).toEqual([
    ['a', 'b'],
    ['1', '2', '3'],
    [],
  ]);
  const offsetsIn = async (topic: string) => (await readCommitted(client, topic)).map(({ offset }) => offset);
  expect([await offsetsIn('cleaned'), await offsetsIn('purged')]).toEqual([[1, 3, 4], [1]]);
  const offsets = await committedOffsets(client, 'readers');
  expect([offsets.get('jobs-0')!.offset, offsets.get('state-0')!.offset]).toEqual([2, 2]);
  expect(await shareOffsets(client, 'workers')).toMatchObject([{ topic: 'jobs', offset: 3 }]);
  expect(await send('cache-1', 'new')).toMatchObject([{ firstOffset: 1 }]);
});

test('the restored cluster writes to the store only after the take-over', async () => {
  await (await transaction('hanging', ['new 1', 'new 2'], LARGE))('commit');
  expect((await keysIn('events')).slice(2)).toEqual(['new 1', 'new 2']);
  // Several rounds of the tier and of the backup.
  await client.pause(400);
  expect(contentOf(store)).toEqual(storeBefore);

  const old = new Set(manifestsIn(store).map(({ path }) => path));
  await succeed(snippetWith('cluster take-over server.properties'));
  await awaitBackup(store, [1]);
  await expect.poll(() => remoteSegments().length).toBeGreaterThan(2);
  expect(manifestsIn(store).filter(({ path }) => old.has(path))).toHaveLength(old.size);
  expect(await succeed(snippetWith('cluster take-over server.properties'))).toContain('already');
  expect(await succeed(snippetWith('server.properties --rehearse'))).toContain('The rehearsal has passed.');
});

test('of two backups in a store the operator chooses one, and a second take-over is refused', async () => {
  const elsewhere = `${RESTORE} --override log.dirs=second`;
  const choices = (await fail(elsewhere)).match(/--from=\S+/g)!;
  expect(choices).toHaveLength(2);
  expect(await fail(`${elsewhere} ${choices[1]} --take-over`)).toMatch(
    /another cluster with these topics \(backup \S+\) still writes to/,
  );
  await site.stop();
  await succeed(`${elsewhere} ${choices[0]}`);
  appendFileSync(join(site.root, 'server.properties'), 'log.dirs=second\n');
  await site.start('server.properties');
  client = site.connect(address);
  expect(await keysIn('events')).toEqual(['committed remote', 'committed local', 'new 1', 'new 2']);
});
