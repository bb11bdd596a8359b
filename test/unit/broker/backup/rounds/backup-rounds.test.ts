import { beforeEach, describe, expect, test } from 'vitest';
import { CleanerHolds } from '../../../../../src/broker/backup/upload/cleaner-holds.ts';
import { PartitionUploader } from '../../../../../src/broker/backup/upload/partition-uploader.ts';
import { UnpublishedPieces } from '../../../../../src/broker/backup/upload/unpublished-pieces.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import type { StoreRequest } from '../../../../support/tier/memory-store.ts';
import { ledBy } from '../backup-samples.ts';
import { BackupSite, numbered } from '../writer-fixture.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';

let site: BackupSite;

beforeEach(() => {
  site = new BackupSite();
});

const NEVER = new Promise(() => {});
const isManifestRead = ({ operation, key }: StoreRequest) =>
  operation === 'get' && key.includes('/manifests/');

describe('a complete backup', () => {
  test('is not claimed before the first manifest', async () => {
    const release = site.store.hold(({ operation }) => operation === 'put');
    const { writer } = site.start(1, [(await site.replica()).lead(0).write(['a'])]);
    await site.pass(10);
    expect(writer.status.problem).toBe('the broker has not completed a backup since its start');
    expect(writer.status.ageMs).toBe(Infinity);
    await site.pass(60);
    expect(writer.status.problem).toMatch(/^the backup has been running for .* uploaded 0 bytes$/);
    release();
    await site.pass(5);
    expect(writer.status.problem).toBeUndefined();
  });

  test.each([
    ['a restart', 1],
    ['a change of the leader', 2],
  ])('keeps its age over %s', async (_, brokerId) => {
    const replica = (await site.replica()).lead(0).write(['a']);
    const first = site.start(1, [replica]);
    await site.pass(5);
    first.writer.close();
    site.start(3, []);
    await site.pass(300);
    site.store.hold(({ operation }) => operation === 'put');
    const { writer } = site.start(brokerId, [replica.lead(1).write(['b'])]);
    await site.pass(10);
    expect(writer.status.ageMs).toBeGreaterThan(300_000);
    expect(writer.status.ageMs).toBeLessThan(320_000);
  });

  test('is not claimed from the end of a restore until its topic is uploaded', async () => {
    const mark = {
      resourceType: 2,
      resourceName: 'orders',
      name: 'backup.restore.in.progress',
      value: 'mine',
    };
    site.setMetadata(ledBy(1), metadataRecord('ConfigRecord', mark));
    const replica = await site.replica();
    const { writer } = site.start(1, [replica]);
    await site.pass(40);
    expect(writer.status.ageMs).toBeLessThan(31_000);
    replica.lead(3).write(['a']);
    site.setMetadata(ledBy(1));
    expect(writer.status.ageMs).toBe(Infinity);
    await site.pass(40);
    expect(writer.status.ageMs).toBeLessThan(31_000);
  });

  test('is not claimed while a led partition has no open log', async () => {
    site.setMetadata(ledBy(1));
    const { writer } = site.start(1, []);
    await site.pass(100);
    expect(writer.status).toMatchObject({
      ageMs: Infinity,
      problem: 'orders-0 is not covered: its log is not open',
    });
  });

  test('is not claimed if the leader epoch changes during the copy', async () => {
    site.setMetadata(ledBy(1));
    const replica = (await site.replica()).lead(0).write(['a']);
    const read = replica.log.read.bind(replica.log);
    replica.log.read = (...args) => {
      replica.leaderEpoch++;
      return read(...args);
    };
    const { writer } = site.start(1, [replica]);
    await site.pass(100);
    expect(writer.status).toMatchObject({
      ageMs: Infinity,
      problem: expect.stringMatching(/^orders-0 is not covered/),
    });
  });

  test('is not claimed without a session, although the records are copied', async () => {
    const replica = (await site.replica()).lead(0);
    const broker = site.start(1, [replica]);
    await site.pass(5);
    const cutOffMs = site.runtime.clock.wallMs();
    broker.hasSession = false;
    replica.write(['a']);
    await site.pass(100);
    expect(broker.writer.status.problem).toMatch(/no session/);
    expect(await site.restored()).toEqual(['a']);
    expect((await site.entry())!.capturedMs).toBeLessThanOrEqual(cutOffMs);
  });

  test('is not claimed by a new leader whose high watermark is below the start of its epoch', async () => {
    const before = site.start(1, [(await site.replica()).lead(0).write(['a'])]);
    await site.pass(5);
    before.writer.close();
    const { capturedMs } = (await site.entry())!;
    const replica = (await site.replica()).lead(0).write(['a', 'b', 'c']).lead(1);
    replica.log.updateHighWatermark(2);
    const { writer } = site.start(2, [replica]);
    await site.pass(35);
    expect([await site.restored(), (await site.entry())!.capturedMs]).toEqual([['a', 'b'], capturedMs]);
    expect(writer.status.problem).toMatch(/^orders-0 may lack records/);
    replica.log.updateHighWatermark(3);
    await site.pass(30);
    expect([await site.restored(), writer.status.problem]).toEqual([['a', 'b', 'c'], undefined]);
  });

  test('is not claimed by such a leader if no leader before it has made a backup', async () => {
    const replica = (await site.replica()).lead(0).write(['a', 'b', 'c']).lead(1);
    replica.log.updateHighWatermark(2);
    site.start(2, [replica]);
    await site.pass(35);
    expect((await site.entry())!.capturedMs).toBe(0);
    replica.log.updateHighWatermark(3);
    await site.pass(30);
    expect(await site.restored()).toEqual(['a', 'b', 'c']);
  });

  test('has the leader epochs from its log start on, even if records are deleted during the copy', async () => {
    const replica = (await site.replica()).lead(0).write(['a', 'b', 'c']);
    const read = replica.log.read.bind(replica.log);
    replica.log.read = (...args) => {
      const result = read(...args);
      replica.log.maybeIncrementLogStartOffset(2, 'DeleteRecords', 'request');
      return result;
    };
    site.start(1, [replica]);
    await site.pass(5);
    expect(await site.entry()).toMatchObject({ logStartOffset: 0, epochs: [{ epoch: 0, startOffset: 0 }] });
  });

  test('has the log start of its time for a tiered log whose records are deleted before its copy', async () => {
    const { log } = (await site.replica()).lead(0).write(['a', 'b', 'c']);
    Object.defineProperty(log, 'isTiered', { value: true });
    const holds = new CleanerHolds(site.runtime.clock, 30_000);
    holds.beginRound([log]);
    log.maybeIncrementLogStartOffset(2, 'DeleteRecords', 'request');
    const uploader = new PartitionUploader({
      level: 0,
      capturedMs: 1,
      missing: new Set(),
      unpublished: new UnpublishedPieces(),
      stale: new Set(),
      load: async () => undefined,
      nextName: () => '1-1-1',
      put: async () => {},
      pause: async () => {},
      lineageOf: () => undefined,
      holds,
    });
    const led = {
      topicId: log.topicId!,
      partition: 0,
      leaderEpoch: 0,
      log,
      highWatermark: 3,
      epochStartOffset: 0,
      isStillLed: () => true,
    };
    expect(await uploader.upload(led, undefined)).toMatchObject({
      logStartOffset: 0,
      baseOffset: 2,
      endOffset: 3,
    });
  });

  test('is not claimed while a restore would take the entry of a later leader', async () => {
    site.start(2, [(await site.replica()).lead(5).write(['a'])]);
    await site.pass(5);
    const { writer } = site.start(1, [(await site.replica()).lead(4).write(['b'])]);
    await site.pass(35);
    expect(writer.status.problem).toMatch(/^orders-0 is not covered: .*later leader epoch/);
  });
});

describe('a request that is never answered', () => {
  test('holds up no round if it belongs to an inspection or a sweep', async () => {
    const replica = (await site.replica()).lead(0);
    const { writer } = site.start(1, [replica]);
    await site.pass(5);
    site.store.fault = ({ operation }) => (operation === 'put' ? undefined : { until: NEVER });
    await site.pass(400);
    replica.write(['a']);
    await site.pass(30);
    expect(await site.restored()).toEqual(['a']);
    expect(writer.status.ageMs).toBeLessThanOrEqual(30_000);
  });

  test('holds up only a newly led partition, and only for one round', async () => {
    const replicas = [(await site.replica(0)).lead(0)];
    const { writer } = site.start(1, replicas);
    await site.pass(35);
    site.store.fault = request => (isManifestRead(request) ? { until: NEVER } : undefined);
    replicas[0]!.write(['a']);
    replicas.push((await site.replica(1)).lead(0).write(['b']));
    await site.pass(35);
    expect([await site.restored(0), await site.restored(1)]).toEqual([['a'], []]);
    expect(writer.status.problem).toBe('orders-1 is not covered: the store is slow to list the backup');
    site.store.fault = () => undefined;
    await site.pass(30);
    expect([await site.restored(1), writer.status.problem]).toEqual([['b'], undefined]);
  });

  test('delays the first round by one interval', async () => {
    site.store.fault = () => ({ until: NEVER });
    site.start(1, [(await site.replica()).lead(0).write(['a'])]);
    await site.pass(5);
    site.store.fault = () => undefined;
    await site.pass(30);
    expect(await site.restored()).toEqual(['a']);
  });
});

test('the rate limit slows the upload, is named, and can be raised meanwhile', async () => {
  const replica = (await site.replica()).lead(0).write(['first'], 4_000);
  const broker = site.start(1, [replica], { properties: 'backup.max.bytes.per.second=10' });
  await site.pass(5);
  replica.write(['second']);
  await site.pass(100);
  expect(await site.restored()).toEqual(['first']);
  expect(broker.writer.status.problem).toMatch(/It waits for backup.max.bytes.per.second$/);
  broker.config = brokerConfig('backup.max.bytes.per.second=1000000');
  await site.pass(5, 1);
  expect([await site.restored(), broker.writer.status.problem]).toEqual([['first', 'second'], undefined]);
});

describe('a stop', () => {
  async function stopMs(stopped: Promise<void>): Promise<number> {
    const startMs = site.runtime.nowMs;
    let hasEnded = false;
    void stopped.then(() => (hasEnded = true));
    await site.runtime.settle();
    while (!hasEnded && site.runtime.nowMs - startMs < 60_000) await site.pass(1, 1);
    return site.runtime.nowMs - startMs;
  }

  test('backs up the partitions that the controlled shutdown has moved away, also one that came during it', async () => {
    const replicas = [(await site.replica(0)).lead(0).write(['a']), await site.replica(1)];
    const { writer } = site.start(1, replicas);
    await site.pass(5);
    writer.beginStop();
    replicas[1]!.lead(1);
    writer.onMetadataUpdate(undefined);
    for (const replica of replicas) replica.write(['last']).isLeader = false;
    writer.onMetadataUpdate(undefined);
    replicas[0]!.log.updateHighWatermark(1);
    expect(await stopMs(writer.stop())).toBe(0);
    expect([await site.restored(0), await site.restored(1)]).toEqual([['a', 'last'], ['last']]);
    expect(site.logged).toEqual([]);
  });

  test('of a leader that has only just taken over does not hide the last round of its predecessor', async () => {
    const [leading, following] = [(await site.replica()).lead(0), (await site.replica()).lead(0)];
    following.isLeader = false;
    const [first, second] = [site.start(1, [leading]), site.start(2, [following])];
    await site.pass(5);
    for (const replica of [leading, following]) replica.write(['a', 'b']);
    following.lead(1).log.updateHighWatermark(1);
    await stopMs(second.writer.stop());
    await stopMs(first.writer.stop());
    expect(await site.restored()).toEqual(['a', 'b']);
  });

  test('lets a running round end before the last one', async () => {
    const replica = (await site.replica()).lead(0).write(numbered(2));
    const release = site.store.hold(({ operation }) => operation === 'put');
    const { writer } = site.start(1, [replica]);
    await site.pass(5);
    replica.write(['last']);
    const stopped = writer.stop();
    release();
    await stopMs(stopped);
    expect(await site.restored()).toEqual(['0', '1', 'last']);
  });

  test.each([
    ['has just gone silent', 0, 5_000],
    ['has failed before', 40, 1_000],
  ])('is short if the store %s, and writes nothing afterwards', async (_, failingSeconds, expectedMs) => {
    const replica = (await site.replica()).lead(0);
    const { writer } = site.start(1, [replica]);
    await site.pass(5);
    site.store.fault = () => ({ fail: 'unavailable' });
    await site.pass(failingSeconds, 1);
    site.store.fault = () => undefined;
    const release = site.store.hold();
    replica.write(['a']);
    expect(await stopMs(writer.stop())).toBe(expectedMs);
    expect(site.logged.at(-1)).toMatch(/stops without a complete last backup/);
    const puts = site.store.count('put');
    release();
    await site.pass(60);
    expect(site.store.count('put')).toBe(puts);
  });
});
