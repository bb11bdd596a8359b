import { describe, expect, test } from 'vitest';
import { ConfigResourceType } from '../../../../../src/broker/metadata/config-resource.ts';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { SegmentState } from '../../../../../src/broker/tiered/remote-segment.ts';
import { BATCH_BYTES, PARTITION, TieredCluster, texts } from './manager-fixture.ts';

const OFF = { remoteStorageEnable: false, remoteDeleteOnDisable: true };

/** Two replicas with three segments in the tier and none on their disks. */
async function allRemote(): Promise<TieredCluster> {
  const cluster = await TieredCluster.open([1, 2], { localRetentionMs: 0 });
  await cluster.writeSegments(3, [1, 2]);
  await cluster.rounds(2);
  expect([1, 2].map(id => cluster.broker(id).log.localLogStartOffset)).toEqual([30, 30]);
  return cluster;
}

describe('retention', () => {
  test('by time moves the start of all replicas, and removes the objects', async () => {
    const cluster = await TieredCluster.open([1, 2], { localRetentionMs: 0, retentionMs: 2_000 });
    await cluster.writeSegments(2, [1, 2]);
    await cluster.run(1_500);
    await cluster.writeSegments(1, [1, 2]);
    await cluster.run(1_200);
    expect([1, 2].map(id => cluster.broker(id).log.logStartOffset)).toEqual([20, 20]);
    expect(cluster.segments).toHaveLength(1);
    expect(cluster.orphans).toEqual([]);
    expect(cluster.managers.get(1)!.totals).toMatchObject({
      deletedSegments: 2,
      deletedBytes: 20 * BATCH_BYTES,
    });
    expect(await cluster.consume(1)).toEqual(texts(20, 30));
  });

  test('by size counts nothing twice on a new leader that has all segments on its disk', async () => {
    const cluster = await TieredCluster.open([1, 2], { retentionBytes: 35 * BATCH_BYTES });
    await cluster.writeSegments(4, [1, 2]);
    await cluster.rounds(1);
    cluster.catalog.isLoaded = false;
    await cluster.elect(2);
    await cluster.rounds(3);
    expect(cluster.status(2)).toMatchObject({ isLoaded: false, problem: 'the catalog is not loaded' });
    cluster.catalog.isLoaded = true;
    await cluster.run(1_500);
    expect(cluster.broker(2).log.logStartOffset).toBe(0);
    expect(cluster.finished).toEqual(['0-9', '10-19', '20-29', '30-39']);
    await cluster.write(2, 5);
    await cluster.rounds(3);
    expect(cluster.broker(2).log.logStartOffset).toBe(10);
    expect(cluster.finished).toEqual(['10-19', '20-29', '30-39']);
  });

  test('expires overlapping segments of two leaders, which are read once, while the start only rises', async () => {
    const cluster = await TieredCluster.open([1, 2]);
    for (let i = 1; i <= 8; i++) {
      await cluster.write(i <= 4 ? 1 : 2, 5);
      cluster.broker(1 + (i % 2)).log.roll();
      await cluster.rounds(1);
      if (i === 4) await cluster.elect(2);
    }
    cluster.configure({ localRetentionMs: 0 });
    await cluster.rounds(3);
    expect(cluster.finished).toEqual(['0-9', '10-19', '15-24', '25-34', '35-39']);
    expect(await cluster.consume(2)).toEqual(texts(0, 40));
    const starts: unknown[] = [];
    for (const [records, leader] of [
      [31, 1],
      [25, 2],
      [15, 1],
      [0, 2],
    ] as const) {
      cluster.configure({ retentionBytes: records * BATCH_BYTES });
      await cluster.rounds(3);
      await cluster.elect(leader);
      const start = Number(cluster.broker(leader).log.logStartOffset);
      starts.push(start);
      expect(await cluster.consume(leader)).toEqual(texts(start, 40));
    }
    expect(starts).toEqual([0, 10, 25, 40]);
    expect(cluster.bucket.keys()).toEqual([]);
  });

  test('after an unclean election serves nothing of the lost lineage, and lets copying resume below it', async () => {
    const cluster = await TieredCluster.open([1, 2]);
    await cluster.writeSegments(1, [1, 2]);
    await cluster.write(1, 5);
    await cluster.kill(2);
    await cluster.elect(1, [1]);
    await cluster.write(1, 5, { mark: 'lost' });
    cluster.broker(1).log.roll();
    await cluster.write(1, 10, { mark: 'lost' });
    cluster.broker(1).log.roll();
    await cluster.rounds(2);
    await cluster.kill(1);
    await cluster.elect(2, [2]);
    await cluster.restart(2);
    await cluster.write(2, 20);
    cluster.configure({ localRetentionMs: 0 });
    await cluster.rounds(4);
    expect(cluster.finished).toEqual(['0-9', '10-19', '10-34', '20-29']);
    expect(cluster.broker(2).log.localLogStartOffset).toBe(35);
    expect(await cluster.consume(2)).toEqual(texts(0, 35));
    expect(cluster.status(2).remoteSegments).toBe(2);
    cluster.broker(2).partition().deleteRecordsOnLeader(20);
    await cluster.rounds(2);
    expect(cluster.finished).toEqual(['10-34', '20-29']);
  });

  test('stores the log start before an object goes, and ends a fetch in flight as out of range', async () => {
    const cluster = await allRemote();
    const release = cluster.bucket.hold(({ operation }) => operation === 'get' || operation === 'readRange');
    expect(await cluster.fetchAt(1, 0)).toMatchObject({ errorCode: Errors.NONE, texts: [] });
    const checkpoints: string[] = [];
    cluster.catalog.beforeWrite = () =>
      void checkpoints.push(
        cluster.broker(1).disk.readFileSync('/data/log-start-offset-checkpoint').toString(),
      );
    const inFlight = cluster.fetchAt(1, 0);
    cluster.configure({ retentionBytes: 20 * BATCH_BYTES });
    await cluster.rounds(2);
    release();
    expect((await inFlight).errorCode).toBe(Errors.OFFSET_OUT_OF_RANGE);
    await cluster.rounds(2);
    expect(checkpoints).toEqual(Array(2).fill(expect.stringMatching(/^0\n2\nt 0 10\n#checksum /)));
    expect(await cluster.consume(1)).toEqual(texts(10, 30));
  });

  test('moves the log start while the store is away, and completes the deletion on the next leader', async () => {
    const cluster = await allRemote();
    cluster.bucket.fault = () => ({ fail: 'denied' });
    cluster.configure({ retentionBytes: 10 * BATCH_BYTES });
    await cluster.rounds(3);
    expect(cluster.status(1)).toMatchObject({ deleteLagSegments: 2, deleteLagBytes: 20 * BATCH_BYTES });
    expect(cluster.status(1).problem).toMatch(/^Segments cannot be deleted.*denied/);
    await cluster.kill(1);
    cluster.bucket.fault = () => undefined;
    await cluster.elect(2, [2]);
    await cluster.rounds(2);
    expect(cluster.segments).toHaveLength(1);
    expect(cluster.orphans).toEqual([]);
  });
});

describe('nothing is deleted', () => {
  test.each<[string, (cluster: TieredCluster, isOn: boolean) => unknown]>([
    ['has not taken it over', (cluster, isOn) => (cluster.isReadOnly = isOn)],
    ['no answer from the controller', (cluster, isOn) => (cluster.hasSession = !isOn)],
    [
      'segment.ms of the topic',
      (cluster, isOn) => cluster.configure({ unreadableKeys: isOn ? ['segment.ms'] : [] }),
    ],
  ])('with the problem: %s', async (problem, set) => {
    const cluster = await allRemote();
    set(cluster, true);
    cluster.configure({ retentionBytes: 0 });
    cluster.broker(1).partition().deleteRecordsOnLeader(10);
    await cluster.rounds(3);
    expect(cluster.finished).toHaveLength(3);
    expect(cluster.broker(1).log.logStartOffset).toBe(10);
    expect(cluster.status(1).problem).toContain(problem);
    set(cluster, false);
    await cluster.rounds(3);
    expect(cluster.bucket.keys()).toEqual([]);
  });

  test('during a probation, in which retention goes on without a problem', async () => {
    const cluster = await allRemote();
    cluster.isOnProbation = true;
    cluster.configure({ retentionBytes: 0 });
    await cluster.rounds(3);
    expect(cluster.finished).toHaveLength(3);
    expect([cluster.broker(1).log.logStartOffset, cluster.status(1).problem]).toEqual([30, undefined]);
    cluster.isOnProbation = false;
    await cluster.rounds(3);
    expect(cluster.bucket.keys()).toEqual([]);
  });

  test('by a leader that was replaced without knowing it, and has an old configuration', async () => {
    const cluster = await allRemote();
    cluster.reachable = id => id === 2;
    await cluster.elect(2, [2]);
    cluster.configure({ retentionMs: 1 }, [1]);
    await cluster.rounds(4);
    expect(cluster.broker(1).log.logStartOffset).toBe(30);
    expect(await cluster.consume(2)).toEqual(texts(0, 30));
  });

  test('for a topic whose cleanup.policy is empty', async () => {
    const cluster = await allRemote();
    cluster.configure({ retentionMs: 1, retentionBytes: 0, cleanupPolicy: new Set() });
    await cluster.rounds(3);
    expect(await cluster.consume(1)).toEqual(texts(0, 30));
  });
});

describe('switching the tier off', () => {
  test('deletes all remote segments with one write, also those that are local too', async () => {
    const cluster = await allRemote();
    cluster.configure({ localRetentionMs: -1 });
    await cluster.writeSegments(1, [1, 2]);
    await cluster.rounds(1);
    const writes: string[] = [];
    cluster.catalog.beforeWrite = records =>
      void writes.push(`${records.length} in state ${records[0]!.state}`);
    cluster.configure(OFF);
    await cluster.rounds(3);
    expect(writes).toEqual([
      `4 in state ${SegmentState.DELETE_STARTED}`,
      `4 in state ${SegmentState.DELETE_FINISHED}`,
    ]);
    expect(cluster.bucket.keys()).toEqual([]);
    expect(cluster.managers.get(1)!.statusOf(cluster.broker(1).log)).toBeUndefined();
    expect(await cluster.consume(1)).toEqual(texts(30, 40));
  });

  test('without remote.log.delete.on.disable, as in old metadata, keeps all segments and serves them', async () => {
    const cluster = await allRemote();
    cluster.configure({ remoteStorageEnable: false });
    await cluster.rounds(3);
    expect(cluster.finished).toEqual(['0-9', '10-19', '20-29']);
    expect(await cluster.consume(1)).toEqual(texts(0, 30));
  });

  test('without that key lets the log start at its first segment once the tier has nothing below it', async () => {
    const cluster = await allRemote();
    cluster.configure({ remoteStorageEnable: false });
    const ids = cluster.segments.map(({ id }) => id);
    await cluster.catalog.update(PARTITION, ids, SegmentState.DELETE_STARTED);
    await cluster.rounds(5);
    expect([1, 2].map(id => cluster.broker(id).log.logStartOffset)).toEqual([30, 30]);
  });

  test('and on before anything is deleted keeps the finished segments above the start', async () => {
    const cluster = await allRemote();
    cluster.configure({ localRetentionMs: -1 });
    await cluster.writeSegments(1, [1, 2]);
    await cluster.rounds(1);
    cluster.configure(OFF);
    cluster.configure({ remoteStorageEnable: true, localRetentionMs: 0 });
    await cluster.rounds(3);
    expect(cluster.finished).toEqual(['30-39']);
    expect(cluster.managers.get(1)!.totals.copiedSegments).toBe(4);
    expect(await cluster.consume(1)).toEqual(texts(30, 40));
  });
});

describe('switching the tier off and on again', () => {
  /** A write can take effect for 700 ms. */
  const lines = 'request.timeout.ms=200\nbroker.session.timeout.ms=300\nbroker.heartbeat.interval.ms=100';
  const localStarts = (cluster: TieredCluster) =>
    [1, 2].map(id => cluster.broker(id).log.localLogStartOffset);

  /** Two replicas with one segment, which is on their disks and in the tier. */
  async function copied(): Promise<TieredCluster> {
    const cluster = await TieredCluster.open([1, 2], {}, { lines });
    await cluster.writeSegments(1, [1, 2]);
    await cluster.rounds(1);
    publish(cluster, { 'remote.storage.enable': 'true' });
    return cluster;
  }

  /** Gives the managers metadata in which the topic has just got these keys. */
  function publish(cluster: TieredCluster, configs: Record<string, string>): void {
    const provenance = { lastContainedOffset: 100, lastContainedEpoch: 1, lastContainedLogTimeMs: 0 };
    const before = new MetadataImage(provenance, { ...MetadataImage.EMPTY, topics: cluster.image.topics });
    const delta = new MetadataDelta(before);
    const resource = { resourceType: ConfigResourceType.TOPIC, resourceName: PARTITION.topic };
    for (const [name, value] of Object.entries(configs))
      delta.replay(metadataRecord('ConfigRecord', { ...resource, name, value }));
    const image = delta.apply(provenance);
    for (const manager of cluster.managers.values()) manager.onMetadataUpdate(delta, image);
  }

  function switchOn(cluster: TieredCluster, configs: Record<string, string> = {}): void {
    cluster.configure({ remoteStorageEnable: true, localRetentionMs: 0 });
    publish(cluster, { 'remote.storage.enable': 'true', ...configs });
  }

  test.each(['has seen the switch', 'has missed the switch', 'has a corrupt file'])(
    'keeps the local segments of a replica that %s and restarts',
    async what => {
      const cluster = await copied();
      let commit = (): void => {};
      const committed = new Promise<void>(resolve => (commit = resolve));
      cluster.catalog.beforeWrite = () => committed;
      const key = { 'remote.log.delete.on.disable': 'true' };
      cluster.configure(OFF);
      if (what === 'has seen the switch') {
        publish(cluster, key);
        await cluster.rounds(2);
        switchOn(cluster);
      }
      await cluster.rounds(2);
      for (const id of [1, 2]) cluster.stopManager(id);
      for (const id of what === 'has a corrupt file' ? [1, 2] : [])
        cluster.broker(id).disk.replaceFileSync('/data/tier-switches-checkpoint', Buffer.from('x'));
      cluster.catalog.isLoaded = false;
      for (const id of [1, 2]) cluster.startManager(id);
      switchOn(cluster, what === 'has missed the switch' ? key : {});
      await cluster.rounds(1);
      cluster.catalog.isLoaded = true;
      await cluster.rounds(6);
      expect(localStarts(cluster)).toEqual([0, 0]);
      commit();
      await cluster.rounds(4);
      expect(await cluster.consume(1)).toEqual(texts(0, 10));
      expect(localStarts(cluster)).toEqual([10, 10]);
      expect(String(cluster.broker(2).disk.readFileSync('/data/tier-switches-checkpoint'))).toBe('0\n0\n');
    },
  );

  test.each([
    ['on its way to the catalog', 2],
    ['uncommitted for longer than its timeout', 6],
  ])('loses no record to a deletion that is %s', async (_, rounds) => {
    const cluster = await copied();
    let commit = (): void => {};
    const committed = new Promise<void>(resolve => (commit = resolve));
    cluster.catalog.beforeWrite = () => committed;
    cluster.configure(OFF);
    await cluster.rounds(2);
    switchOn(cluster);
    await cluster.rounds(rounds);
    commit();
    await cluster.rounds(3);
    expect(await cluster.consume(1)).toEqual(texts(0, 10));
    expect(cluster.managers.get(1)!.totals).toMatchObject({ deletedSegments: 1, copiedSegments: 2 });
    expect([localStarts(cluster), cluster.orphans]).toEqual([[10, 10], []]);
  });

  test('lets the local segments go when no deletion can come any more, also after a failure of the catalog', async () => {
    const cluster = await copied();
    cluster.catalog.beforeWrite = () => Promise.reject(new KafkaError(Errors.REQUEST_TIMED_OUT));
    cluster.configure(OFF);
    switchOn(cluster);
    await cluster.rounds(5);
    expect(localStarts(cluster)).toEqual([0, 0]);
    cluster.catalog.beforeWrite = undefined;
    await cluster.rounds(3);
    expect(localStarts(cluster)).toEqual([10, 10]);
    expect(cluster.managers.get(1)!.totals).toMatchObject({ deletedSegments: 0, copiedSegments: 1 });
  });
});
