import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { deleteRecords } from '../../../../src/common/client/admin/delete-records.ts';
import { describeMirror } from '../../../../src/common/client/admin/mirrors.ts';
import { commitOffsets, committedOffsets } from '../../../../src/common/client/cluster/group-offsets.ts';
import { freePort } from '../../../support/processes/free-ports.ts';
import {
  PATIENCE,
  ClusterWithClients,
  startEastAndWest,
} from '../../../support/in-process/mirrored-clusters.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  filesIn,
  manifestsIn,
  RestoreSite,
  readCommitted,
} from '../../../support/tier/restore-site.ts';

const TEST_MS = 180_000;
const messages = (...values: string[]) => values.map(value => ({ value }));

/** The files and commands of a cluster with a backup that can mirror `east`. Each generation has new directories. */
function targetOf(east: ClusterWithClients, properties: readonly string[] = []) {
  const site = new RestoreSite();
  onTestFinished(() => site.close());
  const store = join(site.root, 'store');
  mkdirSync(store);
  writeFileSync(join(site.root, 'east.properties'), `bootstrap.servers=${east.cluster.bootstrapServers}`);
  const must = async (line: string): Promise<string> => {
    const { exitCode, stdout, stderr } = await site.run(`odradek ${line}`);
    expect(exitCode, `${line}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  };
  const configure = async (generation: string) => {
    const address = await site.configure([`${generation}/1.properties`], `${generation}-data`, [
      'remote.log.storage.system.enable=true',
      `remote.log.storage.url=${store}`,
      `backup.key=${BACKUP_KEY}`,
      'backup.interval.ms=300',
      `odradek.mirror.directory=${site.root}`,
      'odradek.mirror.interval.ms=200',
      ...['offsets.topic', 'rlmm.config.remote.log.metadata.topic'].map(key => `${key}.replication.factor=1`),
      ...properties,
    ]);
    const client = site.connect(address);
    const status = () => describeMirror(client, 'east');
    return {
      client,
      status,
      must: (line: string) => must(`${line} -b ${address}`),
      valuesOf: async (topic: string) =>
        (await readCommitted(client, topic)).map(({ value }) => String(value)),
      async checkpoint() {
        const nowMs = Date.now();
        await expect.poll(async () => (await status()).checkpointMs, PATIENCE).toBeGreaterThan(nowMs);
      },
    };
  };
  return { site, store, must, configure };
}

test(
  'a restored mirror is paused, and goes on inside a transaction that was open in the backup',
  async () => {
    const east = await ClusterWithClients.start({ topics: { orders: 1, clicks: 1 } });
    const { site, store, must, configure } = targetOf(east, ['backup.exclude.topics=clicks']);
    const old = await configure('old');
    site.format('old');
    await site.start('old');
    await east.must('produce clicks x y z');
    await deleteRecords(east.client, [{ topic: 'clicks', partition: 0, offset: 1 }]);
    await old.must('mirror create east');
    const producer = await east.producer('writer');
    const first = await producer.transaction();
    await first.send({ topic: 'orders', messages: messages('a') });
    await first.commit();
    await commitOffsets(east.client, 'billing', [{ topic: 'orders', partition: 0, offset: 1 }]);
    await old.checkpoint();
    await old.checkpoint();
    const open = await producer.transaction();
    await open.send({ topic: 'orders', messages: messages('b') });
    const ordersAt = async ({ status }: typeof old) =>
      (await status()).partitions.find(({ topic }) => topic === 'orders');
    await expect.poll(() => ordersAt(old), PATIENCE).toMatchObject({ endOffset: 3 });
    await awaitBackup(store, [1]);

    await old.must('cluster restore old --rehearse --start');
    await old.must('topic restore orders old/1.properties --as saved');
    await old.must('produce saved local');
    expect(await old.valuesOf('saved')).toEqual(['a', 'local']);
    await site.stop();
    await open.send({ topic: 'orders', messages: messages('c') });
    await open.commit();

    const restored = await configure('new');
    expect(await must('cluster restore new')).toContain("Mirrors are paused until 'odradek mirror resume'");
    await site.start('new');
    await expect.poll(restored.status, PATIENCE).toMatchObject({
      state: 'paused',
      partitions: [
        { topic: 'clicks', state: 'paused', endOffset: 0, isFirstCopy: true },
        { topic: 'orders', state: 'paused', endOffset: 3, stableOffset: 2, isFirstCopy: false },
      ],
    });
    expect((await committedOffsets(restored.client, 'billing')).get('orders-0')?.offset).toBe(1);
    await restored.must('mirror resume east');
    await restored.checkpoint();
    expect(await ordersAt(restored)).toMatchObject({ state: 'copying', isUnverified: false });
    expect(await restored.valuesOf('orders')).toEqual(['a', 'b', 'c']);
    expect(await restored.valuesOf('clicks')).toEqual(['y', 'z']);
  },
  TEST_MS,
);

test(
  'a restored mirror claims no checkpoint and no offset that the oldest backup lacks',
  async () => {
    const east = await ClusterWithClients.start({ topics: { orders: 2 } });
    const { site, store, must, configure } = targetOf(east);
    const old = await configure('old');
    const second = [
      'node.id=2',
      'process.roles=broker',
      `listeners=PLAINTEXT://127.0.0.1:${await freePort()}`,
      'log.dirs=old-data/2',
    ];
    const first = readFileSync(join(site.root, 'old/1.properties'), 'utf8');
    writeFileSync(join(site.root, 'old/2.properties'), first + second.join('\n'));
    site.format('old');
    await site.start('old');
    await expect.poll(async () => (await old.client.brokers()).size).toBe(2);
    await old.must('mirror create east --replication-factor 1');
    await old.checkpoint();
    await old.checkpoint();
    await awaitBackup(store, [1, 2]);
    const cutMs = Date.now();
    const partitions = [0, 1].map(partition => ({ topic: 'orders', partition, offset: 1 }));
    const producer = await east.producer();
    await producer.send({ topic: 'orders', messages: partitions.map(each => ({ ...each, value: 'late' })) });
    await commitOffsets(east.client, 'billing', partitions);
    await old.checkpoint();
    // Any other change of the metadata takes the newest checkpoint into the backup.
    await old.must('topic create other');
    await awaitBackup(store, [1, 2]);
    const { coordinatorId } = await old.status();
    await site.stop();
    for (const { path, brokerId, capturedMs } of manifestsIn(store))
      if (brokerId !== coordinatorId && capturedMs > cutMs) rmSync(path);

    const restored = await configure('new');
    await must('cluster restore new');
    await site.start('new');
    const endsOf = async () => (await restored.status()).partitions.map(({ endOffset }) => endOffset);
    await expect.poll(async () => (await endsOf()).sort(), PATIENCE).toEqual([0, 1]);
    const { checkpointMs } = await restored.status();
    expect(checkpointMs).toBeGreaterThan(0);
    expect(checkpointMs).toBeLessThan(cutMs);
    const offsets = await committedOffsets(restored.client, 'billing');
    expect(offsets.get(`orders-${(await endsOf()).indexOf(0)}`)?.offset).toBe(0);

    await restored.must('mirror resume east');
    await restored.checkpoint();
    expect(await restored.valuesOf('orders')).toEqual(['late', 'late']);
  },
  TEST_MS,
);

test(
  "checkpoints upload no metadata, and the tools read a mirror's records",
  async () => {
    const east = await ClusterWithClients.start({ topics: { orders: 1 } });
    const { site, store, must, configure } = targetOf(east);
    const west = await configure('old');
    site.format('old');
    await site.start('old');
    await west.must('mirror create east');
    await west.checkpoint();
    await west.checkpoint();
    await awaitBackup(store, [1]);
    const objects = () => filesIn(store).filter(path => path.includes('/objects/'));
    const before = objects();
    expect(before).not.toEqual([]);
    await west.checkpoint();
    await awaitBackup(store, [1]);
    expect(objects().filter(path => !before.includes(path))).toEqual([]);

    await west.must('mirror promote east');
    await site.stop();
    const log = join(site.root, 'old-data/1/__cluster_metadata-0');
    const segment = join(log, readdirSync(log).find(name => name.endsWith('.log'))!);
    expect(await must(`kafka-dump-log --cluster-metadata-decoder --files ${segment}`)).toContain(
      '"resourceType":120,"resourceName":"east/orders"',
    );
    expect(
      await must(`kafka-metadata-shell --snapshot ${segment} cat /image/configs/MIRROR:east/definition`),
    ).toContain('"state":"promoting"');
  },
  TEST_MS,
);

test(
  'the tier of a copy keeps records beyond retention.ms, until the source deletes them',
  async () => {
    const { east, west } = await startEastAndWest(
      {
        topics: { orders: { configs: { 'retention.ms': 1_000 } } },
        properties: { 'log.initial.task.delay.ms': 3_600_000 },
      },
      {
        tiered: true,
        properties: { 'log.initial.task.delay.ms': 0, 'log.retention.check.interval.ms': 100 },
      },
    );
    const remoteLogs = () => filesIn(west.cluster.tierDirectory!).filter(path => path.endsWith('.log'));
    await (await east.producer()).send({ topic: 'orders', messages: [{ value: 'old', timestamp: '1000' }] });
    await west.must('mirror create east --config remote.storage.enable=true --config local.retention.ms=1');
    const local = join(west.cluster.brokers[0]!.directory, 'orders-0');
    await expect
      .poll(() => filesIn(local).filter(path => path.endsWith('.log')), PATIENCE)
      .toEqual([join(local, '00000000000000000001.log')]);
    for (let count = 0; count < 3; count++) await west.checkpoint();
    expect(await west.must('consume orders --from beginning -e')).toBe('old\n');
    expect(remoteLogs()).toHaveLength(1);

    await deleteRecords(east.client, [{ topic: 'orders', partition: 0, offset: 1 }]);
    await expect.poll(remoteLogs, PATIENCE).toEqual([]);
  },
  TEST_MS,
);
