import { cpSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createTopics, deleteTopics } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets, committedOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { positionsAt } from '../../../src/common/client/cluster/list-offsets.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { readCatalogSnapshot } from '../../../src/broker/tiered/catalog/catalog-snapshot.ts';
import { WireProducer } from '../../support/wire/wire-producer.ts';
import { onSameDirectory } from '../../support/stored-data/same-directory.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { LAST_RELEASE, RELEASES } from '../../support/checkout/released-odradek.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  filesIn,
  QUICK_PROPERTIES,
  RestoreSite,
  readCommitted,
} from '../../support/tier/restore-site.ts';

/* The remote segments, the tier's checkpoint files and the backup of a release open whole with this version. */

/** The first test of a release also builds it. */
const TEST_MS = 600_000;
/** Two such records do not fit into one segment. */
const LARGE = 'x'.repeat(600_000);
const TIERED = new Map([
  ['remote.storage.enable', 'true'],
  ['segment.bytes', '1048576'],
  ['local.retention.bytes', '1'],
]);
const EVENTS = { topic: 'events', partition: 0 };
const START_MS = Date.now();

function send(client: ClusterClient, topic: string, key: string): Promise<unknown> {
  const record = { key: Buffer.from(key), value: Buffer.from(LARGE), timestamp: Date.now() };
  return new RecordProducer(client, topic).send([record]);
}

/** Writes three transactions to `events`, of which the second is aborted. Only the last record stays on the disk. */
async function fill({ port, dataDirectory }: BrokerProcess, client: ClusterClient): Promise<void> {
  await createTopics(client, [
    { name: 'events', configs: TIERED },
    { name: 'doomed', configs: TIERED },
    { name: 'state', configs: new Map([['cleanup.policy', 'compact']]) },
  ]);
  const producer = await WireProducer.open(port, 'writer', { transactionVersion: 2 });
  for (const number of [0, 1, 2]) {
    for (const key of [`${number}a`, `${number}b`])
      await producer.produce('events', 0, {
        baseTimestamp: START_MS + number,
        records: [{ key, value: LARGE }],
      });
    await producer.end(number !== 1);
  }
  producer.close();
  for (const topic of ['doomed', 'doomed', 'state']) await send(client, topic, topic);
  await commitOffsets(client, 'readers', [{ ...EVENTS, offset: 3 }]);
  const localSegments = () =>
    ['events-0', 'doomed-0']
      .flatMap(name => filesIn(join(dataDirectory, name)))
      .filter(path => path.endsWith('.log'));
  await expect.poll(localSegments).toHaveLength(2);
}

async function expectWhole(client: ClusterClient): Promise<void> {
  const recordsIn = async (topic: string) =>
    (await readCommitted(client, topic)).map(({ offset, key, value }) => [
      offset,
      String(key),
      String(value) === LARGE,
    ]);
  expect(await recordsIn('events')).toEqual([
    [0, '0a', true],
    [1, '0b', true],
    [6, '2a', true],
    [7, '2b', true],
  ]);
  expect(await recordsIn('state')).toEqual([[0, 'state', true]]);
  expect(await positionsAt(client, [EVENTS], START_MS + 1)).toMatchObject([
    { offset: expect.toBeOneOf([2, 3]) },
  ]);
  expect((await committedOffsets(client, 'readers')).get('events-0')!.offset).toBe(3);
}

describe.each(RELEASES.filter(({ format }) => format >= 3))(
  'release $commit',
  { timeout: TEST_MS },
  ({ commit }) => {
    test('leaves directories on which this version goes on, and a store from which it restores', async () => {
      const site = new RestoreSite();
      onTestFinished(() => site.close());
      const [store, away, saved] = ['store', 'away', 'saved'].map(name => join(site.root, name)) as [
        string,
        string,
        string,
      ];
      mkdirSync(store);
      const properties = {
        ...QUICK_PROPERTIES,
        'remote.log.storage.system.enable': 'true',
        'remote.log.storage.url': store,
        'backup.key': BACKUP_KEY,
        'log.retention.check.interval.ms': '200',
        'log.initial.task.delay.ms': '200',
      };
      const { released, current } = await onSameDirectory(commit, { properties });
      const { dataDirectory, bootstrap, configFile } = current;
      const doomedObjects = () => filesIn(store).filter(path => path.includes('/doomed-'));
      await released.start();
      let client = site.connect(bootstrap);
      await fill(released, client);
      await expectWhole(client);
      await awaitBackup(store, [1]);
      // The release cannot remove the segments of this topic. Only tiered-topics-checkpoint proves its deletion later.
      renameSync(store, away);
      await deleteTopics(client, ['doomed']);
      await site.stop();
      await released.stop();
      cpSync(away, saved, { recursive: true });
      renameSync(away, store);
      expect(doomedObjects()).not.toEqual([]);

      // A broker would replace a file that it cannot read, so the file is read here.
      const snapshot = await readCatalogSnapshot(
        new NodeRuntime().disk,
        join(dataDirectory, 'remote-segments.checkpoint'),
      );
      expect(snapshot!.basis.positions).toHaveLength(2);
      await current.start();
      client = site.connect(bootstrap);
      await expectWhole(client);
      // An early release has not noted its place, so this broker might be a copy, and would delete nothing for a week.
      if (commit !== LAST_RELEASE)
        expect(await site.run(`odradek cluster take-over ${configFile} -b ${bootstrap}`)).toMatchObject({
          exitCode: 0,
        });
      // The release's backup has the topic, so its deletion leaves a note, and the segments stay.
      const doomedId = /\/doomed-([\w-]{22})\//.exec(doomedObjects()[0]!)![1];
      await expect
        .poll(() =>
          filesIn(store).filter(path => path.includes('/deleted/') && path.endsWith(`.${doomedId}.0`)),
        )
        .not.toEqual([]);
      await send(client, 'state', 'later');
      await awaitBackup(store, [1]);
      const rehearsal = await site.run(
        `odradek cluster restore ${configFile} --rehearse --json -b ${bootstrap}`,
      );
      expect(JSON.parse(rehearsal.stdout)).toMatchObject({ isGood: true, live: { offsetsBehind: 0 } });
      await site.stop();
      await current.stop();
      expect(readFileSync(current.logFile, 'utf8')).not.toMatch(/cannot be read|corrupt/);

      for (const path of [dataDirectory, store]) rmSync(path, { recursive: true });
      renameSync(saved, store);
      const restoreWhole = async (options: string): Promise<string> => {
        const { stdout, stderr } = await site.run(`odradek cluster restore ${configFile} --json ${options}`);
        expect(stdout, stderr).not.toBe('');
        const report = JSON.parse(stdout);
        expect(report).toMatchObject({ lost: [], damaged: [], doubtfulTransactions: [] });
        expect(report.remoteSegments).toBeGreaterThan(0);
        await current.start();
        client = site.connect(bootstrap);
        await expectWhole(client);
        expect(await readCommitted(client, 'doomed')).toHaveLength(2);
        return report.backup;
      };
      const backup = await restoreWhole('--take-over --force');

      // The release's backup does not name its remote segments. It must not get those of the cluster that has taken over.
      const segmentCount = () => doomedObjects().filter(path => path.endsWith('.rsm-manifest')).length;
      const before = segmentCount();
      for (const key of ['later 1', 'later 2', 'later 3']) await send(client, 'doomed', key);
      await expect.poll(segmentCount).toBeGreaterThanOrEqual(before + 3);
      await site.stop();
      await current.stop();
      rmSync(dataDirectory, { recursive: true });
      await restoreWhole(`--from=${backup}`);
    });
  },
);
