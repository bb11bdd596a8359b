import { describe, expect, test } from 'vitest';
import { alterConfigs, ConfigType, describeConfigs } from '../../../../src/common/client/admin/configs.ts';
import { deleteRecords } from '../../../../src/common/client/admin/delete-records.ts';
import { commitOffsets } from '../../../../src/common/client/cluster/group-offsets.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import {
  PATIENCE,
  type ClusterWithClients,
  startEastAndWest,
} from '../../../support/in-process/mirrored-clusters.ts';

const messages = (...values: string[]) => values.map(value => ({ value, partition: 0 }));

/** The records of a topic with their offsets and timestamps, in the order of each partition. */
async function recordsOf(
  site: ClusterWithClients,
  topic: string,
  more = '',
): Promise<Record<string, unknown>[]> {
  const lines = (await site.must(`consume ${topic} --from beginning -e --json${more}`)).split('\n');
  const records = lines.filter(line => line !== '').map(line => JSON.parse(line));
  return records.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
}

const valuesOf = async (site: ClusterWithClients, topic: string) =>
  (await recordsOf(site, topic, ' --committed')).map(({ value }) => value);

const commit = (site: ClusterWithClients, group: string, offset: number, topic = 'orders') =>
  commitOffsets(site.client, group, [{ topic, partition: 0, offset }]);

async function settingOf(site: ClusterWithClients, topic: string, key: string) {
  const entries = (await describeConfigs(site.client, ConfigType.topic, [topic], { keys: [key] })).get(topic);
  return entries?.[0]?.value;
}

const untilStatusHas = (site: ClusterWithClients, text: string) =>
  expect.poll(() => site.must('mirror status east'), PATIENCE).toContain(text);

describe('a mirror', { timeout: 120_000 }, () => {
  test('copies records, transactions, settings and offsets, and a planned promotion continues them', async () => {
    const { east, west } = await startEastAndWest(
      { topics: { orders: { partitions: 2, configs: { 'retention.ms': 3_600_000 } } } },
      { brokers: 3 },
    );
    const producer = await east.producer('writer');
    for (const [value, end] of [
      ['kept', 'commit'],
      ['dropped', 'abort'],
    ] as const) {
      const transaction = await producer.transaction();
      await transaction.send({ topic: 'orders', messages: messages(value) });
      await transaction[end]();
    }
    await (await east.producer()).send({ topic: 'orders', messages: messages('a', 'b') });
    await commit(east, 'billing', 5);

    expect(await west.must('mirror check east')).toContain(
      '1 topic to copy, with 2 partitions and up to 6 records, and 1 group',
    );
    await west.must('mirror create east');
    await west.checkpoint();
    expect(await recordsOf(west, 'orders')).toEqual(await recordsOf(east, 'orders'));
    expect(await valuesOf(west, 'orders')).toEqual(['kept', 'a', 'b']);
    expect(await west.offsetsOf('billing')).toEqual({ 'orders-0': 5 });
    expect(await settingOf(west, 'orders', 'retention.ms')).toBe('3600000');
    await expect
      .poll(() => west.must('mirror status'), PATIENCE)
      .toMatch(/orders +2 +copying +100 % +\d\.\d s/);

    await east.must('topic alter orders --partitions 3 --config retention.ms=7200000');
    await commit(east, 'billing', 6);
    expect(await west.must('mirror promote east')).toContain('Promoted 1 topic');
    expect((await west.status()).topics).toMatchObject([
      { name: 'orders', state: 'promoted', partitionCount: 3 },
    ]);
    expect(await west.offsetsOf('billing')).toEqual({ 'orders-0': 6 });
    expect(await settingOf(west, 'orders', 'retention.ms')).toBe('7200000');
    // Both clusters count producer ids from 0, and neither of these writes is a duplicate.
    for (const value of ['c', 'd'])
      await (await west.producer()).send({ topic: 'orders', messages: messages(value) });
    expect(await valuesOf(west, 'orders')).toEqual(['kept', 'a', 'b', 'c', 'd']);

    await east.must('produce orders late');
    await untilStatusHas(west, 'the source has 1 offsets beyond the promoted copy');
    await east.must('topic create missed');
    await untilStatusHas(
      west,
      'topic missed: the source has this topic, but the promoted mirror has no copy',
    );
    await west.must('mirror delete east');
    expect(await west.must('mirror status')).toContain('There is no mirror');
    expect(await valuesOf(west, 'orders')).toHaveLength(5);
    expect(west.log.entries.filter(({ level }) => level === 'error')).toEqual([]);
  });

  test('refuses changes to a copy, except those of its local settings', async () => {
    const { west } = await startEastAndWest({ topics: { orders: 1 } });
    expect((await west.run('mirror check east --acls')).stdout).toContain('ACLs have no effect here');
    await west.must('mirror create east');
    await west.checkpoint();
    const refusal = "read-only copy of the mirror 'east'";
    for (const line of [
      'produce orders x',
      'topic alter orders --partitions 2',
      'topic alter orders --config retention.ms=5',
    ])
      expect((await west.run(line)).stderr).toContain(refusal);
    expect((await west.run('topic alter orders --delete-config odradek.mirror.state')).stderr).toContain(
      "only 'odradek mirror'",
    );
    expect((await west.run('topic create other --config odradek.mirror.state={}')).stderr).toContain(
      "only 'odradek mirror'",
    );
    const deletion = await deleteRecords(west.client, [{ topic: 'orders', partition: 0, offset: 0 }]);
    expect([...deletion.values()]).toMatchObject([{ code: Errors.POLICY_VIOLATION }]);
    await west.must('topic alter orders --config flush.messages=10');

    const transaction = await (await west.producer('local')).transaction();
    await expect(transaction.send({ topic: 'orders', messages: messages('x') })).rejects.toMatchObject({
      type: 'POLICY_VIOLATION',
    });
    await transaction.abort();
    await expect.poll(() => west.must('txn list'), PATIENCE).toContain('CompleteAbort');
    expect((await west.status()).partitions).toMatchObject([{ endOffset: 0 }]);

    expect((await west.run('mirror delete east')).stderr).toContain('--discard-copies');
    await west.must('mirror delete east --discard-copies');
    expect(await west.must('topic list')).not.toContain('orders');
  });

  test('fails over without its source, aborts open transactions, and prints where the copy ends', async () => {
    const { east, west } = await startEastAndWest({ topics: { orders: 1 } }, { brokers: 3 });
    await east.must('produce orders a b');
    await commit(east, 'billing', 1);
    await west.must('mirror create east');
    await west.checkpoint();
    const transaction = await (await east.producer('writer')).transaction();
    await transaction.send({ topic: 'orders', messages: messages('open') });
    await untilStatusHas(west, 'delays the copying of group offsets: a transaction is open from offset 2 on');
    await commit(east, 'billing', 2);
    const planned = await west.run('mirror promote east --timeout 0');
    expect(planned).toMatchObject({
      exitCode: 1,
      stdout: expect.stringContaining('a transaction is open at the source'),
    });

    await east.cluster.brokers[0]!.kill();
    expect(await west.lossy('mirror promote east --force')).toMatch(/orders +0 +3 +3 +2 +\d{4}-\S+ +\d{4}-/);
    await west.must('produce orders c');
    expect(await valuesOf(west, 'orders')).toEqual(['a', 'b', 'c']);
    expect(await west.offsetsOf('billing')).toEqual({ 'orders-0': 1 });
  });

  test('names a partition that its checkpoints go on without, also in a failover', async () => {
    const { east, west } = await startEastAndWest({ topics: { orders: 1, legacy: 1 } });
    await east.must('produce orders a b');
    await commit(east, 'billing', 2);
    const transaction = await (await east.producer('writer')).transaction();
    await transaction.send({ topic: 'legacy', messages: messages('open') });
    await west.must('mirror create east');
    await expect.poll(async () => (await west.status()).topics[1]?.checkpointMs, PATIENCE).toBeGreaterThan(0);
    const warning = 'warning: topic legacy: partition 0 was skipped by all checkpoints';
    const status = await west.must('mirror status east');
    expect(status).toMatch(/Consumer group offsets: copied in part .* ago, in full not yet/);
    expect(status).toContain(warning);

    await east.cluster.brokers[0]!.kill();
    const report = await west.lossy('mirror promote east --force');
    expect(report).toMatch(/legacy +0 +1 +1 +0 +\d{4}-\S+ +never\norders +0 +2 +2 +- +\d{4}-\S+ +\d{4}-/);
    expect(report).toContain(warning);
    expect(await west.offsetsOf('billing')).toEqual({ 'orders-0': 2 });
  });

  test('follows the start of its source, stops when that passes its end, and copies again on request', async () => {
    const { east, west } = await startEastAndWest({ topics: { orders: 1, other: 1, 'app-repartition': 1 } });
    const producer = await east.producer();
    const purge = (topic: string, offset: number) =>
      deleteRecords(east.client, [{ topic, partition: 0, offset }]);
    const partitionOf = async (name: string) =>
      (await west.status()).partitions.find(({ topic }) => topic === name);
    await producer.send({ topic: 'orders', messages: messages('a', 'b', 'c', 'd') });
    await purge('orders', 1);
    await west.must('mirror create east');
    await expect
      .poll(() => partitionOf('orders'), PATIENCE)
      .toMatchObject({ startOffset: 1, endOffset: 4, isFirstCopy: false });
    await purge('orders', 3);
    await expect.poll(() => partitionOf('orders'), PATIENCE).toMatchObject({ startOffset: 3 });

    await west.checkpoint();
    await west.must('mirror pause east');
    for (const topic of ['orders', 'app-repartition']) {
      await producer.send({ topic, messages: messages('1', '2', '3', '4', '5', '6', '7') });
      await purge(topic, 6);
    }
    await producer.send({ topic: 'other', messages: messages('x') });
    await commit(east, 'billing', 1, 'other');
    await west.must('mirror resume east');
    await untilStatusHas(west, 'the source has deleted the offsets 4 to 5 before they were copied');
    await west.checkpoint();
    expect(await west.offsetsOf('billing')).toEqual({ 'other-0': 1 });
    expect(await valuesOf(west, 'app-repartition')).toEqual(['7']);

    await west.cluster.brokers[0]!.restart();
    await expect
      .poll(() => partitionOf('orders'), PATIENCE)
      .toMatchObject({ state: 'stopped', endOffset: 4 });
    expect(await valuesOf(west, 'orders')).toEqual(['d']);
    await west.must('mirror recopy east --topic orders');
    await west.checkpoint();
    await west.checkpoint();
    expect(await recordsOf(west, 'orders')).toEqual(await recordsOf(east, 'orders'));
  });

  test('leaves a group alone that was used here, and the offsets of a promoted topic', async () => {
    const { east, west } = await startEastAndWest({ topics: { orders: 1, other: 1 } });
    for (const topic of ['orders', 'other']) await east.must(`produce ${topic} a b c d`);
    await commit(east, 'moved', 1);
    await commit(east, 'ahead', 99, 'other');
    await west.must('mirror create east');
    await west.checkpoint();
    expect(await west.offsetsOf('ahead')).toEqual({ 'other-0': 4 });
    expect(await west.must('consume orders -g moved -n 1')).toBe('b\n');
    await commit(east, 'moved', 3);
    await untilStatusHas(west, 'group moved: topic orders: the group was used in this cluster');
    expect(await west.offsetsOf('moved')).toEqual({ 'orders-0': 2 });
    expect((await west.run('mirror promote east --topic orders --timeout 0')).exitCode).toBe(1);

    await west.must('group delete moved');
    const promotion = west.run('mirror promote east --topic orders --timeout 0');
    for (let count = 0, isOver = false; !isOver; count++) {
      await commit(east, 'standalone', count);
      isOver = await Promise.race([promotion.then(() => true), east.client.pause(100).then(() => false)]);
    }
    expect((await promotion).stdout).toContain(
      'group standalone: the group still has members at the source, or commits',
    );
    await west.must('mirror promote east --topic orders');
    expect(await west.offsetsOf('moved')).toEqual({ 'orders-0': 3 });
    await commit(east, 'moved', 4);
    await commit(east, 'ahead', 2, 'other');
    await west.checkpoint();
    expect(await west.offsetsOf('moved')).toEqual({ 'orders-0': 3 });
    expect(await west.offsetsOf('ahead')).toEqual({ 'other-0': 2 });
  });

  test('compacts a copy, but not the records that follow a change of the policy at the source', async () => {
    const configs = { 'cleanup.policy': 'compact', 'segment.ms': 1, 'min.cleanable.dirty.ratio': 0 };
    const { east, west } = await startEastAndWest(
      { topics: { orders: { configs } }, properties: { 'log.cleaner.backoff.ms': 3_600_000 } },
      { properties: { 'log.cleaner.backoff.ms': 10 } },
    );
    const producer = await east.producer();
    const write = async (key: string, count: number) => {
      for (let index = 0; index < count; index++) {
        await producer.send({ topic: 'orders', messages: [{ key, value: key }] });
        await east.client.pause(50);
      }
    };
    const countOf = async (key: string) =>
      (await valuesOf(west, 'orders')).filter(each => each === key).length;
    await west.must('mirror create east');
    await write('before', 10);
    await west.checkpoint();
    await expect.poll(() => countOf('before'), PATIENCE).toBeLessThan(10);

    // The next readings of the settings fail, so the copy keeps its policy for some seconds.
    east.cluster.failNext('DescribeConfigs', 'TOPIC_AUTHORIZATION_FAILED', { times: 4 });
    await alterConfigs(east.client, ConfigType.topic, 'orders', new Map([['cleanup.policy', 'delete']]));
    await write('after', 30);
    await expect.poll(() => settingOf(west, 'orders', 'cleanup.policy'), PATIENCE).toBe('delete');
    await west.checkpoint();
    expect(await countOf('after')).toBe(30);
  });

  test('keeps the copy of a topic that the source creates again', async () => {
    const { east, west } = await startEastAndWest({ topics: { orders: 1 } });
    await east.must('produce orders a');
    await west.must('mirror create east');
    await west.checkpoint();
    await east.must('topic delete orders');
    await east.must('topic create orders');
    await east.must('produce orders x y z');
    await untilStatusHas(west, 'the source has deleted the topic, and created another one');
    expect(await valuesOf(west, 'orders')).toEqual(['a']);
    const stoppedMs = Date.now();
    await west.checkpoint();
    await west.lossy('mirror promote east --topic orders --force');
    // Checkpoints have gone on without the partition, so they do not date its copy.
    expect((await west.status()).topics[0]!.ends[0]!.completeMs).toBeLessThan(stoppedMs);
    await west.must('produce orders b');
    expect(await valuesOf(west, 'orders')).toEqual(['a', 'b']);
  });
});
