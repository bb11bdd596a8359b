import { appendFileSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test, vi } from 'vitest';
import { createTopics, deleteTopics } from '../../../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets, committedOffsets } from '../../../../../src/common/client/cluster/group-offsets.ts';
import { RecordProducer } from '../../../../../src/common/client/producer/record-producer.ts';
import { ALTER_CONFIGS } from '../../../../../src/common/protocol/messages/33-alter-configs.ts';
import { NodeClock } from '../../../../../src/common/runtime/node/node-clock.ts';
import { atBroker, snippetWith } from '../../../../support/manual/document-snippets.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  filesIn,
  RestoreSite,
  readCommitted,
} from '../../../../support/tier/restore-site.ts';
import { until } from '../../../../support/runner/until.ts';

/* A tiered topic is deleted by mistake, and the cluster is restored a month later. Each test builds on the ones before. */

const MONTH_MS = 30 * 86_400_000;
const site = new RestoreSite();
const store = join(site.root, 'store');
const SETTINGS = [
  'remote.log.storage.system.enable=true',
  `remote.log.storage.url=${store}`,
  `backup.key=${BACKUP_KEY}`,
  'backup.history.ms=1000',
  'log.retention.check.interval.ms=50',
  'log.initial.task.delay.ms=0',
  'offsets.retention.minutes=10080',
  'offsets.retention.check.interval.ms=50',
];
let address: string;
let client: ClusterClient;
let pinnedTime: string;

const segments = (): string[] => filesIn(store).filter(path => path.endsWith('.rsm-manifest'));
const backups = (): string[] => readdirSync(join(store, 'odradek/backup'));
const counts = async (): Promise<number[]> => [
  (await readCommitted(client, 'orders')).length,
  (await readCommitted(client, 'plain')).length,
  (await committedOffsets(client, 'readers')).size,
];

async function succeed(line: string): Promise<string> {
  const { exitCode, stdout, stderr } = await site.run(atBroker(line, address));
  expect(exitCode, stdout + stderr).toBe(0);
  return stdout;
}

async function start(): Promise<void> {
  await site.start('server.properties');
  client = site.connect(address);
}

const points = async () =>
  JSON.parse(await succeed('odradek cluster points server.properties --json')).backups[0];

afterAll(async () => {
  vi.restoreAllMocks();
  await site.close();
});

test('the segments of a deleted topic stay for a pinned point, long after the history', async () => {
  mkdirSync(store);
  address = await site.configure(['server.properties'], 'data', SETTINGS);
  site.format('server.properties');
  await start();
  const configs = { 'remote.storage.enable': 'true', 'segment.bytes': '1048576', 'local.retention.ms': '1' };
  await createTopics(client, [
    { name: 'orders', configs: new Map(Object.entries(configs)) },
    { name: 'plain' },
  ]);
  for (const topic of ['orders', 'orders', 'plain'])
    await new RecordProducer(client, topic).send([
      { key: null, value: Buffer.alloc(600_000), timestamp: Date.now() },
    ]);
  await commitOffsets(client, 'readers', [{ topic: 'plain', partition: 0, offset: 1 }]);
  await until(
    'two segments in the tier, and one on the disk',
    () =>
      segments().length === 2 &&
      filesIn(join(site.root, 'data/1/orders-0')).filter(path => path.endsWith('.log')).length === 1,
    { timeout: 60_000 },
  );
  await awaitBackup(store, [1]);
  pinnedTime = /The point of (\S+) stays/.exec(
    await succeed(snippetWith('server.properties --pin before-upgrade')),
  )![1]!;

  await deleteTopics(client, ['orders']);
  await until(
    'the deletion is noted in the store',
    () => filesIn(join(store, 'odradek/deleted')).length > 0,
    { timeout: 60_000 },
  );
  const deletedMs = Date.now();
  await until(
    'the points after the deletion',
    async () => Date.parse((await points()).everyTimeFrom) > deletedMs + 500,
    { timeout: 60_000 },
  );
  expect(segments()).toHaveLength(2);
  expect(await points()).toMatchObject({ broken: [] });
  expect(await succeed(snippetWith('cluster points server.properties\n'))).toContain(
    `${pinnedTime}  pinned as before-upgrade`,
  );
  await site.stop();
});

test('after a restore, records and offsets stay beyond their retention, also after a restart and a legacy AlterConfigs', async () => {
  appendFileSync(join(site.root, 'server.properties'), 'log.dirs=restored\n');
  const report = await succeed(
    `odradek cluster restore server.properties --until ${pinnedTime} --take-over --force`,
  );
  expect(report).toContain('odradek cluster resume-retention');
  vi.spyOn(NodeClock.prototype, 'wallMs').mockImplementation(() => Date.now() + MONTH_MS);
  await start();
  const resources = [
    { resourceType: 4, resourceName: '', configs: [{ name: 'min.insync.replicas', value: '1' }] },
  ];
  const { responses } = await client.askAt(undefined, 'alter', ALTER_CONFIGS, { resources }, () => undefined);
  expect(responses).toMatchObject([{ errorCode: 0 }]);
  await site.stop();
  await start();
  await counts();
  // Several checks of each retention.
  await client.pause(500);
  expect(await counts()).toEqual([2, 1, 1]);
  expect(await succeed('odradek why tier -b localhost:9092')).toMatch(
    /Retention is paused[\s\S]*cluster resume-retention/,
  );
});

test('retention goes on when the operator says so', async () => {
  expect(await succeed(snippetWith('cluster resume-retention -b'))).toContain('Retention goes on');
  await expect.poll(counts).toEqual([0, 0, 0]);
  expect(await succeed('odradek why tier -b localhost:9092')).not.toContain('Retention is paused');
});

test('when the pin is released, the replaced backup and all deleted segments go', async () => {
  expect([backups().length, segments().length]).toEqual([2, 2]);
  await succeed(snippetWith('server.properties --release before-upgrade'));
  await expect
    .poll(() => [backups().length, segments(), filesIn(join(store, 'odradek/deleted'))])
    .toEqual([1, [], []]);
});
