import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ConfigType } from '../../../../../../src/common/client/admin/configs.ts';
import { listReassignments, reassign } from '../../../../../../src/common/client/admin/reassignments.ts';
import { describeTier } from '../../../../../../src/common/client/admin/tier.ts';
import { deleteTopics } from '../../../../../../src/common/client/admin/topics.ts';
import { EARLIEST } from '../../../../../../src/common/client/cluster/list-offsets.ts';
import { RecordReader } from '../../../../../../src/common/client/consumer/record-reader.ts';
import {
  AcknowledgeType,
  ShareConsumer,
} from '../../../../../../src/common/client/consumer/share-consumer.ts';
import { createCluster } from '../../../../../../src/cluster/create-cluster.ts';
import { NodeRuntime } from '../../../../../../src/common/runtime/node/node-runtime.ts';
import { MemoryStore } from '../../../../../support/tier/memory-store.ts';
import { TestBroker } from '../../../../../support/in-process/test-broker.ts';
import { numbers, TieredCluster } from '../../../../../support/tier/tiered-cluster.ts';

describe('a cluster with a tier', () => {
  let cluster: TieredCluster;

  beforeAll(async () => {
    cluster = await TieredCluster.start({
      properties: { 'share.coordinator.state.topic.num.partitions': 1 },
    });
  });
  afterAll(() => cluster.close());

  test('serves records from the tier by offset and by time, also on the next leader and after a kill', async () => {
    await cluster.create('history', [1, 2, 3]);
    const firstMs = Date.now() - 60_000;
    for (let i = 0; i < 3; i++) {
      await cluster.write('history', numbers(i * 10, i * 10 + 10), { timestamp: firstMs + i * 1_000 });
      await cluster.untilRemote('history');
    }
    const check = async (): Promise<void> => {
      expect(await cluster.read('history')).toEqual(numbers(0, 30));
      expect(await cluster.read('history', { from: 17 })).toEqual(numbers(17, 30));
      expect(await cluster.offsetAt('history', firstMs + 1)).toBe(10);
    };
    await check();
    expect(await cluster.tierOf('history')).toMatchObject({
      lastCopiedOffset: 29,
      remoteSegments: 3,
      problem: null,
    });
    const leader = await cluster.nodes.leaderOf('history');
    await leader.kill();
    await cluster.nodes.leaderOf('history');
    await check();
    await leader.restart();
    await cluster.nodes.inSync();
    await reassign(cluster.client, [{ topic: 'history', partition: 0, replicas: [leader.id] }]);
    await expect.poll(async () => (await cluster.nodes.leaderOf('history')).id).toBe(leader.id);
    await check();
  });

  test('hides aborted records whose marker is in a later remote or in a local segment', async () => {
    const topic = 'payments';
    await cluster.create(topic, [1, 2, 3], { 'internal.segment.bytes': 1_000 });
    const kafka = new Kafka({ ...cluster.nodes.clientSettings().kafkajs, logLevel: logLevel.NOTHING });
    const producer = kafka.producer({
      transactionalId: 'bank',
      createPartitioner: Partitioners.DefaultPartitioner,
    });
    await producer.connect();
    const transact = async (texts: string[], end: 'commit' | 'abort', beforeEnd?: () => Promise<void>) => {
      const transaction = await producer.transaction();
      // Each batch fills a segment, so that the marker begins the next one.
      for (const text of texts) await transaction.send({ topic, messages: [{ value: text.padEnd(900) }] });
      await beforeEnd?.();
      await transaction[end]();
    };
    await transact(['a', 'b'], 'commit');
    await transact(['x', 'y'], 'abort');
    await transact(['c'], 'commit');
    await expect.poll(() => cluster.offsetAt(topic, -4)).toBe(8);
    await transact(['z'], 'abort', () =>
      cluster.configure(topic, { 'local.retention.ms': -1, 'local.retention.bytes': 50 }),
    );
    await producer.disconnect();
    await expect.poll(() => cluster.offsetAt(topic, -4)).toBe(9);
    expect(await cluster.tierOf(topic)).toMatchObject({ lastCopiedOffset: 8 });
    expect(await cluster.read(topic)).toEqual(['a', 'b', 'x', 'y', 'c', 'z']);
    expect(await cluster.read(topic, { onlyCommitted: true })).toEqual(['a', 'b', 'c']);
    expect(await cluster.read(topic, { onlyCommitted: true, from: 4 })).toEqual(['c']);
  });

  test('delivers remote records to a share group', async () => {
    await cluster.create('jobs', [2, 3, 1]);
    await cluster.write('jobs', numbers(0, 20));
    await cluster.untilRemote('jobs');
    await cluster.configure('workers', { 'share.auto.offset.reset': 'earliest' }, ConfigType.group);
    const consumer = new ShareConsumer(cluster.client, 'workers', 'jobs');
    const texts: string[] = [];
    const poll = async (): Promise<string[]> => {
      const records = await consumer.poll(100);
      await consumer.acknowledge(records, AcknowledgeType.ACCEPT);
      texts.push(...records.map(({ value }) => String(value)));
      return texts;
    };
    await expect.poll(poll).toEqual(numbers(0, 20));
    await consumer.close();
  });

  test('starts a new follower from the tier, without fetching the remote records', async () => {
    await cluster.create('moved', [1]);
    await cluster.write('moved', numbers(0, 20));
    await cluster.untilRemote('moved');
    await cluster.configure('moved', { 'local.retention.ms': -1 });
    await cluster.write('moved', numbers(20, 25));
    await reassign(cluster.client, [{ topic: 'moved', partition: 0, replicas: [2] }]);
    await expect.poll(() => listReassignments(cluster.client)).toEqual([]);
    await expect.poll(async () => (await cluster.nodes.leaderOf('moved')).id).toBe(2);
    expect(await cluster.tierOf('moved')).toMatchObject({ logStartOffset: 0, localStartOffset: 20 });
    expect(await cluster.read('moved')).toEqual(numbers(0, 25));
  });

  test('gives up the tier of a topic that is switched off, and uses it again when it is switched on', async () => {
    await cluster.create('switched', [3, 1, 2]);
    await cluster.write('switched', numbers(0, 10));
    await cluster.untilRemote('switched');
    await cluster.configure('switched', {
      'remote.storage.enable': false,
      'remote.log.delete.on.disable': true,
    });
    await cluster.write('switched', numbers(10, 20));
    await expect.poll(() => cluster.objectsOf('switched')).toEqual([]);
    expect(await cluster.read('switched')).toEqual(numbers(10, 20));
    await cluster.configure('switched', { 'remote.storage.enable': true });
    await cluster.untilRemote('switched');
    expect(await cluster.read('switched')).toEqual(numbers(10, 20));
  });

  test('with copying disabled serves and expires the tier, and adds nothing to it', async () => {
    await cluster.create('frozen', [1, 2, 3], { 'internal.segment.bytes': 1_000 });
    await cluster.write('frozen', ['0'], { timestamp: Date.now() - 7_200_000 });
    await cluster.untilRemote('frozen');
    await cluster.configure('frozen', { 'remote.log.copy.disable': true, 'local.retention.ms': -2 });
    for (const text of numbers(1, 4)) await cluster.write('frozen', [text], { bytes: 900 });
    expect(await cluster.read('frozen')).toEqual(numbers(0, 4));
    await cluster.configure('frozen', { 'retention.ms': 3_600_000 });
    await expect.poll(() => cluster.objectsOf('frozen')).toEqual([]);
    expect(await cluster.read('frozen')).toEqual(numbers(1, 4));
    expect(await cluster.tierOf('frozen')).toMatchObject({ remoteSegments: 0, copyLagSegments: 0 });
  });

  test('removes a topic that was deleted while leader and store were away, and keeps its successor', async () => {
    await cluster.create('again', [3]);
    await cluster.write('again', numbers(0, 10));
    await cluster.untilRemote('again');
    const old = cluster.objectsOf('again');
    const leader = await cluster.nodes.leaderOf('again');
    const bringBack = cluster.takeStoreAway();
    await leader.stop();
    await deleteTopics(cluster.client, ['again']);
    await cluster.create('again', [1]);
    await cluster.write('again', ['new']);
    await expect
      .poll(async () => (await cluster.tierOf('again')).problem)
      .toContain(cluster.nodes.tierDirectory);
    expect(await cluster.read('again')).toEqual(['new']);
    bringBack();
    await cluster.untilRemote('again');
    await expect.poll(() => cluster.objectsOf('again').filter(path => old.includes(path))).toEqual([]);
    const checks = () =>
      cluster.logger.entries.filter(({ message }) => message === 'the store of the tier works').length;
    const checksBefore = checks();
    await leader.restart();
    // The next test takes the store away, which must not fail the check of this start.
    await expect.poll(checks).toBeGreaterThan(checksBefore);
    expect(cluster.objectsOf('again')).toHaveLength(old.length);
    expect(await cluster.read('again')).toEqual(['new']);
  });

  test('names a store that goes away, also after the start of a broker, until it is back', async () => {
    await cluster.create('local', [2], { 'local.retention.ms': -1 });
    await cluster.write('local', numbers(0, 5));
    const problem = async () => (await describeTier(cluster.client))[1]?.state?.storeProblem;
    const errors = () =>
      cluster.logger.entries.filter(
        ({ message, fields }) => message.includes('check of the store') && fields.node === 2,
      );
    const bringBack = cluster.takeStoreAway();
    await expect.poll(problem).toContain(cluster.nodes.tierDirectory);
    // A check that was under way fails in another way than the next one, which is then logged too.
    await cluster.nodes.brokers[1]!.stop();
    const errorsBefore = errors().length;
    await cluster.nodes.brokers[1]!.restart();
    await expect.poll(problem).toContain(cluster.nodes.tierDirectory);
    expect(await cluster.offsetAt('local', EARLIEST)).toBe(0);
    expect(await cluster.read('local')).toEqual(numbers(0, 5));
    expect(errors().slice(errorsBefore)).toMatchObject([{ level: 'error' }]);
    bringBack();
    await expect.poll(problem).toBeNull();
  });

  test('copies nothing into an empty mount point, and goes on in a new store when its advice is followed', async () => {
    const directory = cluster.nodes.tierDirectory!;
    await cluster.create('lost', [1]);
    await cluster.write('lost', numbers(0, 5));
    await cluster.untilRemote('lost');
    await cluster.create('fresh', [1]);
    cluster.takeStoreAway();
    mkdirSync(directory);
    for (const topic of ['fresh', 'lost']) await cluster.write(topic, ['new']);
    const problemOf = (topic: string) => async () => (await cluster.tierOf(topic)).problem ?? '';
    await expect.poll(problemOf('fresh')).toContain('Mount its disk. If the store is lost');
    // A check of the store or a token that was being written when the disk went away may have got there.
    const written = readdirSync(directory, { recursive: true, encoding: 'utf8' });
    expect(written.filter(path => /fresh-|lost-|mounted/.test(path))).toEqual([]);
    expect(await cluster.offsetAt('fresh', -4)).toBe(0);

    rmSync(`${directory}.away`, { recursive: true });
    const marker = /create the empty file (.*)\.$/.exec(await problemOf('fresh')())![1]!;
    mkdirSync(dirname(marker), { recursive: true });
    writeFileSync(marker, '');
    await cluster.untilRemote('fresh');
    await cluster.untilRemote('lost');
    const reader = new RecordReader(cluster.client, [{ topic: 'lost', partition: 0, offset: 0 }]);
    await expect
      .poll(() => reader.poll(50).then(problemOf('lost'), problemOf('lost')))
      .toMatch(/lacks the offsets 0 to 4.*continue at offset 5/);
    expect(await cluster.read('fresh')).toEqual(['new']);
    expect(await cluster.read('lost', { from: 5 })).toEqual(['new']);
  });
});

test('a store that never answers holds up neither the start nor the stop of a broker', async () => {
  const bucket = new MemoryStore();
  bucket.hold();
  const runtime = Object.assign(new NodeRuntime(), { objectStore: () => bucket.connect() });
  const properties = { 'remote.log.storage.system.enable': 'true', 'remote.log.storage.url': '/tier' };
  const broker = await TestBroker.start({ runtime, properties });
  await broker.close();
  expect(bucket.requests).toMatchObject([{ operation: 'list' }]);
});

test('createCluster refuses another store beside the option tiered', async () => {
  const properties = { 'remote.log.storage.url': '/elsewhere' };
  await expect(createCluster({ tiered: true, properties })).rejects.toThrow('is chosen by createCluster');
  await expect(createCluster({ tiered: 'yes' as never })).rejects.toThrow('it is true or false');
});
