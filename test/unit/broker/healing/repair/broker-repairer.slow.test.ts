import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { alterQuotas } from '../../../../../src/common/client/admin/quotas.ts';
import { awaitPropagation } from '../../../../../src/common/client/admin/metadata-propagation.ts';
import { READ_REPLICA } from '../../../../../src/common/protocol/messages/30006-read-replica.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { temporaryFolder } from '../../../../support/processes/broker-target.ts';
import { awaitBackup, BACKUP_KEY } from '../../../../support/tier/restore-site.ts';
import { numbers, TieredCluster } from '../../../../support/tier/tiered-cluster.ts';

const SCRUB = { 'healing.scrub.interval.ms': 1_000 };

let cluster: TieredCluster;
let folder: ReturnType<typeof temporaryFolder>;

beforeEach(() => {
  folder = temporaryFolder('repairer');
});

afterEach(async () => {
  await cluster.close();
  folder.remove();
});

async function write(): Promise<void> {
  for (let first = 0; first < 30; first += 10) await cluster.write('orders', numbers(first, first + 10));
}

async function limitConsumers(rate: number | null): Promise<void> {
  await alterQuotas(cluster.client, new Map([['client-id', null]]), new Map([['consumer_byte_rate', rate]]));
  await awaitPropagation(cluster.client);
}

/** Corrupts the second batch on broker 1, and waits for its repair. Returns the source that the broker names. */
async function corruptAndRepair(): Promise<unknown> {
  const path = join(cluster.nodes.brokers[0]!.directory, 'orders-0', '00000000000000000000.log');
  const whole = readFileSync(path);
  const corrupt = Buffer.from(whole);
  corrupt[whole.length >> 1]! ^= 1;
  writeFileSync(path, corrupt, { flag: 'r+' });
  const act = () => cluster.logger.entries.find(({ fields }) => fields.healing === 'repair');
  await expect.poll(act, { timeout: 30_000 }).toBeDefined();
  expect(readFileSync(path).equals(whole)).toBe(true);
  await limitConsumers(null);
  expect(await cluster.read('orders')).toEqual(numbers(0, 30));
  return act()!.fields.source;
}

test('a replica is repaired from another one, whatever the quota of consumers', async () => {
  cluster = await TieredCluster.start({ brokers: 2, tiered: false, properties: SCRUB });
  await cluster.create('orders', [1, 2], { 'remote.storage.enable': false });
  await write();
  await limitConsumers(1);
  expect(await corruptAndRepair()).toBe('broker 2');
});

test('a partition whose replicas all lack an unsynced batch continues at that offset', async () => {
  cluster = await TieredCluster.start({ brokers: 2, tiered: false });
  await cluster.create('orders', [1, 2], { 'remote.storage.enable': false, 'min.insync.replicas': 2 });
  await write();
  const { brokers } = cluster.nodes;
  await Promise.all(brokers.map(broker => broker.kill()));
  const paths = brokers.map(({ directory }) => join(directory, 'orders-0', '00000000000000000000.log'));
  for (const path of paths) {
    const bytes = readFileSync(path);
    writeFileSync(path, bytes.fill(0, bytes.length >> 1, (bytes.length >> 1) + 20));
  }
  await Promise.all(brokers.map(broker => broker.restart()));
  await cluster.write('orders', ['new']);
  expect(await cluster.read('orders')).toEqual([...numbers(0, 10), 'new']);
  expect(readFileSync(paths[0]!)).toEqual(readFileSync(paths[1]!));
});

test('the only replica is repaired from the tier', async () => {
  cluster = await TieredCluster.start({ brokers: 1, properties: SCRUB });
  await cluster.create('orders', [1], { 'local.retention.ms': -2 });
  await write();
  await cluster.configure('orders', { 'segment.ms': 1 });
  await expect.poll(() => cluster.offsetAt('orders', -5), { timeout: 30_000 }).toBe(29);
  expect(await corruptAndRepair()).toBe('the tier');
});

test('a source gives a repair the records that it has only in the tier', async () => {
  cluster = await TieredCluster.start({ brokers: 1, properties: { 'remote.fetch.max.wait.ms': 20_000 } });
  await cluster.create('orders', [1], { 'local.retention.ms': 1, 'segment.ms': 1 });
  await write();
  await cluster.untilRemote('orders');
  const { client } = cluster;
  const { topicId } = (await client.metadata('find the topic', ['orders'])).topics[0]!;
  const request = { topicId, partition: 0, offset: 10, maxBytes: 1 };
  const { records } = await client.send(
    'read a replica',
    (await client.brokers()).get(1)!,
    READ_REPLICA,
    request,
  );
  expect(Array.from(batchesOf(records!), ({ baseOffset }) => baseOffset)).toEqual([10]);
});

test('the only replica is repaired from the backup', async () => {
  const keyFile = join(folder.path, 'backup.key');
  writeFileSync(keyFile, BACKUP_KEY, { mode: 0o600 });
  const properties = { ...SCRUB, 'backup.key.file': keyFile, 'backup.interval.ms': 100 };
  cluster = await TieredCluster.start({ brokers: 1, properties });
  await cluster.create('orders', [1], { 'remote.storage.enable': false });
  await write();
  await awaitBackup(cluster.nodes.tierDirectory!, [1]);
  expect(await corruptAndRepair()).toBe('the backup');
});

test.each([-2, 0])(
  'the only replica loses its .log files from slot %i, and keeps its remote records',
  async slot => {
    cluster = await TieredCluster.start({ brokers: 1 });
    await cluster.create('orders', [1], { 'local.retention.ms': -2, 'segment.ms': 1 });
    const broker = cluster.nodes.brokers[0]!;
    const untilCopied = (offset: number) =>
      expect.poll(() => cluster.offsetAt('orders', -5), { timeout: 30_000 }).toBe(offset);
    await write();
    await broker.stop();
    await broker.restart();
    await cluster.write('orders', numbers(30, 40));
    await untilCopied(39);
    await cluster.configure('orders', { 'segment.ms': 3_600_000 });
    await cluster.write('orders', ['only local']);
    await broker.stop();
    const directory = join(broker.directory, 'orders-0');
    for (const name of readdirSync(directory)
      .filter(each => each.endsWith('.log'))
      .slice(slot))
      rmSync(join(directory, name));
    await broker.restart();
    await cluster.write('orders', ['new']);
    expect(await cluster.offsetAt('orders', -1)).toBe(42);
    await cluster.configure('orders', { 'segment.ms': 1 });
    await untilCopied(41);
    expect(await cluster.read('orders')).toEqual([...numbers(0, 40), 'new']);
    await cluster.configure('orders', { 'local.retention.ms': 1 });
    await cluster.untilRemote('orders');
    expect(await cluster.read('orders')).toEqual([...numbers(0, 40), 'new']);
  },
);

test('compacted replicas that have lost segments skip only the records that none of them has', async () => {
  cluster = await TieredCluster.start({ brokers: 2, tiered: false });
  await cluster.create('orders', [1, 2], { 'remote.storage.enable': false, 'segment.ms': 1 });
  for (let first = 0; first < 50; first += 10) {
    await cluster.write('orders', numbers(first, first + 10));
    await sleep(20);
  }
  await cluster.configure('orders', { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': 3_600_000 });
  const { brokers } = cluster.nodes;
  await Promise.all(brokers.map(broker => broker.stop()));
  const folders = brokers.map(({ directory }) => join(directory, 'orders-0'));
  const segmentsOf = (path: string) =>
    readdirSync(path)
      .filter(name => name.endsWith('.log'))
      .map(name => join(path, name));
  const bytesOf = (files: string[]) => Buffer.concat(files.map(file => readFileSync(file)));
  const left = bytesOf(segmentsOf(folders[0]!).filter((_, slot) => slot !== 2));
  for (const [index, path] of folders.entries())
    for (const file of segmentsOf(path).slice(index + 1, index + 3)) rmSync(file);
  await Promise.all(brokers.map(broker => broker.restart()));
  for (const path of folders)
    await expect.poll(() => bytesOf(segmentsOf(path)).equals(left), { timeout: 40_000 }).toBe(true);
  expect(await cluster.read('orders')).toEqual([...numbers(0, 20), ...numbers(30, 50)]);
});
