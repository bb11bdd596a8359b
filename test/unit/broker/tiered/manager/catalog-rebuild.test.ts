import { describe, expect, test } from 'vitest';
import { backupName } from '../../../../../src/broker/backup/format/backup-folder.ts';
import {
  encodeManifest,
  type PartitionEntry,
} from '../../../../../src/broker/backup/format/backup-format.ts';
import { REPLACES_KEY } from '../../../../../src/common/config/dynamic/dynamic-broker-keys.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { writeNote } from '../../../../../src/broker/tiered/layout/deletion-notes.ts';
import { OwnerRecords } from '../../../../../src/broker/tiered/owner/owner-records.ts';
import { SegmentState } from '../../../../../src/broker/tiered/remote-segment.ts';
import { entry, imageOf, manifest, noPause } from '../../backup/backup-samples.ts';
import { BATCH_BYTES, PARTITION, TieredCluster, texts } from './manager-fixture.ts';

const LOCAL_TIERED = `remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage
rsm.config.dir=/tier`;

/** The offsets 0 to 29 are only in the tier, in three leader epochs. Five newer records are on the disks. */
async function remoteOnly(ids = [1], { lines = '', mark = 'r' } = {}): Promise<TieredCluster> {
  const cluster = await TieredCluster.open(ids, { localRetentionBytes: 5 * BATCH_BYTES }, { lines });
  for (let i = 0; i < 3; i++) {
    await cluster.write(1, 10, { mark: i === 0 ? 'r' : mark, timestamp: 1_000 });
    for (const id of ids) cluster.broker(id).log.roll();
    await cluster.elect(1);
  }
  await cluster.write(1, 5);
  await cluster.rounds(3);
  expect(cluster.broker(1).log.localLogStartOffset).toBe(30);
  return cluster;
}

const ALL = ['0-9', '10-19', '20-29'];

describe('a catalog that has lost segments is rebuilt from the store', () => {
  test.each([
    ["Aiven's layout", ''],
    ["LocalTieredStorage's layout", LOCAL_TIERED],
  ])('in %s', async (_, lines) => {
    const cluster = await remoteOnly([1, 2], { lines });
    cluster.catalog.lose();
    await cluster.rounds(2);
    expect(cluster.finished).toEqual(ALL);
    expect(cluster.status(1).problem).toBeUndefined();
    await cluster.elect(2);
    expect(await cluster.consume(2)).toEqual(texts(0, 35));
  });

  test.each([0, 1, 2])('if only COPY_FINISHED of segment %i is lost', async slot => {
    const cluster = await remoteOnly();
    const { id } = cluster.segments[slot]!;
    cluster.catalog.lose(record => record.type === 'update' && record.id === id);
    await cluster.rounds(8);
    expect(cluster.finished).toEqual(ALL);
    expect(await cluster.consume(1)).toEqual(texts(0, 35));
  });

  test('if the leader epochs are lost too', async () => {
    const cluster = await remoteOnly();
    await cluster.kill(1);
    cluster.catalog.lose();
    cluster.broker(1).disk.removeFileSync('/data/t-0/leader-epoch-checkpoint');
    await cluster.elect(1);
    await cluster.restart(1);
    await cluster.rounds(3);
    expect(await cluster.consume(1)).toEqual(texts(0, 35));
  });

  test('and until then neither retention nor anything else moves the log start', async () => {
    const cluster = await remoteOnly();
    const { id } = cluster.segments[0]!;
    cluster.catalog.lose(record => record.type !== 'deletion' && record.id === id);
    cluster.bucket.fault = ({ operation }) => (operation === 'list' ? { fail: 'unavailable' } : undefined);
    cluster.configure({ retentionBytes: 15 * BATCH_BYTES });
    await cluster.rounds(8);
    expect([cluster.broker(1).log.logStartOffset, cluster.bucket.count('remove')]).toEqual([0, 0]);
    cluster.bucket.fault = () => undefined;
    await cluster.run(2_500);
    expect([cluster.finished, cluster.orphans]).toEqual([['20-29'], []]);
  });

  test('when the tier is switched on again, after old metadata has switched it off', async () => {
    const cluster = await remoteOnly();
    cluster.configure({ remoteStorageEnable: false });
    cluster.catalog.lose();
    await cluster.rounds(3);
    expect(cluster.lines.messages('warn').join()).toContain('set remote.storage.enable=true');
    cluster.configure({ remoteStorageEnable: true });
    await cluster.rounds(2);
    expect(await cluster.consume(1)).toEqual(texts(0, 35));
  });
});

describe('the rebuild leaves out', () => {
  test('the segments that this cluster has deleted, also on a leader whose log starts too low', async () => {
    const cluster = await remoteOnly();
    for (const [slot, clusterId] of [cluster.clusterId, 'ancestor'].entries()) {
      const deleted = { partition: PARTITION, segment: cluster.segments[slot]! };
      await writeNote(
        cluster.bucket,
        '',
        { backup: backupName(clusterId, PARTITION.topicId), afterPoint: 0 },
        deleted,
      );
    }
    cluster.catalog.lose();
    await cluster.rounds(2);
    expect(cluster.finished).toEqual(ALL.slice(1));
    expect(await cluster.consume(1)).toEqual(texts(10, 35));
  });

  test('segments below the log start', async () => {
    const cluster = await remoteOnly();
    cluster.catalog.lose();
    cluster.broker(1).partition().deleteRecordsOnLeader(15);
    await cluster.rounds(2);
    expect(cluster.finished).toEqual(ALL.slice(1));
  });

  test.each([0, 1])('the incomplete segment %i, until its object is put back', async slot => {
    const cluster = await remoteOnly();
    const { objects } = cluster.bucket;
    const key = cluster.bucket.keys().filter(each => each.endsWith('.log'))[slot]!;
    const bytes = objects.get(key)!;
    objects.set(key, bytes.subarray(1));
    cluster.catalog.lose();
    await cluster.rounds(3);
    expect([cluster.finished, cluster.broker(1).log.logStartOffset]).toEqual([ALL.toSpliced(slot, 1), 0]);
    expect(cluster.status(1).problem).toMatch(
      /lacks the offsets 1?0 to 1?9.*\.log is corrupt.*Put that object back/,
    );
    expect(cluster.status(1).problem).not.toMatch(/delet/);
    objects.set(key, bytes);
    await cluster.rounds(21);
    expect(await cluster.consume(1)).toEqual(texts(0, 35));
    expect(cluster.status(1).problem).toBeUndefined();
  });

  /** Adds the segments of a cluster with the same topic id and epochs, whose records differ from offset 10 on. */
  async function addSibling(cluster: TieredCluster): Promise<string[]> {
    const sibling = await remoteOnly([1], { mark: 's' });
    const keys: string[] = [];
    for (const [slot, segment] of sibling.segments.entries()) {
      const copy = { ...segment, id: `c2libGluZy1zZWdtZW50${slot}A` };
      const from = await sibling.stores.get(1)!.open(segment);
      const kinds = ['offsets', 'times', 'producerSnapshot', 'leaderEpochs'] as const;
      const indexes = Object.fromEntries(
        await Promise.all(kinds.map(async kind => [kind, await from.index(kind)])),
      );
      await cluster.stores.get(1)!.write(copy, { sizeInBytes: copy.sizeInBytes, read: from.read }, indexes);
      if (slot > 0) keys.push(...cluster.bucket.keys().filter(key => key.includes(copy.id)));
    }
    return keys;
  }

  test('segments that another restored cluster contradicts, until those of that cluster are moved away', async () => {
    const cluster = await remoteOnly();
    const foreign = await addSibling(cluster);
    cluster.catalog.lose();
    await cluster.rounds(3);
    expect(cluster.finished).toEqual([]);
    expect(cluster.status(1).problem).toMatch(
      /offsets 0 to 29.*different records at offset 10.*out of the store/,
    );
    await cluster.bucket.remove(foreign);
    await cluster.rounds(21);
    expect(await cluster.consume(1)).toEqual(texts(0, 35));
  });

  test.each([true, false])(
    'the segment of such a cluster where its own is lost (catalog lost: %s)',
    async isLost => {
      const cluster = await remoteOnly();
      await addSibling(cluster);
      const { id } = cluster.segments[1]!;
      await cluster.bucket.remove(cluster.bucket.keys().filter(key => key.includes(id)));
      if (isLost) cluster.catalog.lose(record => record.type !== 'deletion' && record.id === id);
      await cluster.run(1_100);
      await cluster.fetchAt(1, 10);
      await cluster.rounds(3);
      expect((await cluster.fetchAt(1, 10)).texts).toEqual([]);
      expect(cluster.segments.filter(each => each.id.startsWith('c2libG'))).toEqual([]);
    },
  );

  async function backUp(
    cluster: TieredCluster,
    clusterId: string,
    more: Partial<PartitionEntry>,
  ): Promise<string> {
    const name = backupName(clusterId, PARTITION.topicId);
    const content = manifest([entry([], { topicId: PARTITION.topicId, ...more })]);
    await cluster.bucket.put(
      `odradek/backup/${name}/manifests/1-1-1`,
      await encodeManifest(content, noPause),
    );
    return name;
  }

  test.each(['backup', 'claim'])(
    'a segment that nothing contradicts, if the store has the %s of a relative',
    async sign => {
      const cluster = await remoteOnly();
      await addSibling(cluster);
      const segmentIds = cluster.segments.map(({ id }) => id);
      const gone = [segmentIds[1]!, 'c2libGluZy1zZWdtZW500A', 'c2libGluZy1zZWdtZW502A'];
      await cluster.bucket.remove(cluster.bucket.keys().filter(key => gone.some(id => key.includes(id))));
      await backUp(cluster, cluster.clusterId, { segmentIds });
      if (sign === 'backup') await backUp(cluster, 'sibling', {});
      else
        await new OwnerRecords(cluster.bucket, '').putClaim({ number: 1, holder: 'sibling' }, [
          PARTITION.topicId,
        ]);
      cluster.catalog.lose();
      await cluster.rounds(4);
      expect([cluster.finished, cluster.broker(1).log.logStartOffset]).toEqual([['0-9', '20-29'], 0]);
      expect(cluster.status(1).problem).toMatch(/offsets 10 to 19.*may be that of another cluster/);
    },
  );

  test.each([
    ['none of the segments', false, ALL],
    ['the segments with transactions', true, []],
  ])('%s that the source of its restore names', async (_, isTransactional, finished) => {
    const cluster = await remoteOnly();
    const segmentIds = cluster.segments.map(({ id }) => id);
    const value = await backUp(cluster, 'source', { segmentIds, isTransactional });
    const setting = { resourceType: 4, resourceName: '', name: REPLACES_KEY, value };
    cluster.restoredImage = imageOf([metadataRecord('ConfigRecord', setting)]);
    cluster.catalog.lose();
    await cluster.rounds(3);
    expect([cluster.finished, cluster.broker(1).log.logStartOffset]).toEqual([finished, 0]);
  });

  test('nothing because of its own claim, or of a cluster with other topics', async () => {
    const cluster = await remoteOnly();
    const records = new OwnerRecords(cluster.bucket, '');
    await records.putClaim({ number: 1, holder: cluster.clusterId }, [PARTITION.topicId]);
    await records.putClaim({ number: 2, holder: 'stranger' }, ['AAAAAAAAAAAAAAAAAAAAAg']);
    await backUp(cluster, 'stranger', { topicId: 'AAAAAAAAAAAAAAAAAAAAAg' });
    cluster.catalog.lose();
    await cluster.rounds(2);
    expect(cluster.finished).toEqual(ALL);
  });

  test('segments of a history that an unclean election has lost', async () => {
    const cluster = await remoteOnly();
    const segment = cluster.segments[1]!;
    const store = cluster.stores.get(1)!;
    const stranger = { ...segment, id: 'b3RoZXItbGluZWFnZS1pZA', epochs: [{ epoch: 0, startOffset: 10 }] };
    const empty = Buffer.alloc(0);
    const indexes = {
      offsets: empty,
      times: empty,
      producerSnapshot: empty,
      leaderEpochs: empty,
      transactions: undefined,
    };
    await store.write(stranger, { sizeInBytes: segment.sizeInBytes, read: async () => {} }, indexes);
    cluster.catalog.lose();
    await cluster.rounds(2);
    expect(cluster.segments.map(({ state }) => state)).toEqual(ALL.map(() => SegmentState.COPY_FINISHED));
  });
});
