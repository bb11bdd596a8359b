import { describe, expect, test } from 'vitest';
import { tierOf } from '../../../../../src/broker/tiered/local/log-tier.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { TieredCluster, texts } from './manager-fixture.ts';

/** Two segments that are in the tier and on the disks of all `ids`. */
async function copied(ids: readonly number[]): Promise<TieredCluster> {
  const cluster = await TieredCluster.open(ids);
  await cluster.writeSegments(2, ids);
  await cluster.rounds(2);
  expect(cluster.finished).toEqual(['0-9', '10-19']);
  return cluster;
}

const localStart = (cluster: TieredCluster, id: number) => cluster.broker(id).log.localLogStartOffset;
const firstKey = (cluster: TieredCluster, ending: string) =>
  cluster.bucket.keys().find(key => key.endsWith(ending))!;

describe('a segment that the store has lost', () => {
  test.each(
    ['.log', '.indexes', '.rsm-manifest'].flatMap(ending => [
      [ending, 'missing'],
      [ending, 'short'],
    ]),
  )('is copied again before it leaves a disk, if its %s is %s', async (ending, corruption) => {
    const cluster = await copied([1, 2]);
    const { objects } = cluster.bucket;
    const key = firstKey(cluster, ending);
    if (corruption === 'missing') objects.delete(key);
    else objects.set(key, objects.get(key)!.subarray(0, -1));
    cluster.configure({ localRetentionMs: 0 });
    await cluster.rounds(4);
    expect([localStart(cluster, 1), localStart(cluster, 2)]).toEqual([20, 20]);
    expect(await cluster.consume(1)).toEqual(texts(0, 20));
    expect([cluster.finished, cluster.orphans]).toEqual([['0-9', '10-19'], []]);
    expect(cluster.status(1).problem).toMatch(
      /lacks objects that it had, and their records were copied again/,
    );
  });

  test('is noticed without any deletion or write, and does not count for the backup until it is copied again', async () => {
    const cluster = await copied([1]);
    const remote = cluster.managers.get(1)!.remoteOf(cluster.broker(1).log)!;
    cluster.bucket.objects.clear();
    cluster.bucket.fault = ({ operation }) => (operation === 'put' ? { fail: 'denied' } : undefined);
    await cluster.rounds(21);
    expect(remote.soundLineage!.chain).toEqual([]);
    expect(cluster.status(1)).toMatchObject({ remoteSegments: 0, copyLagSegments: 2 });
    expect(cluster.status(1).problem).toMatch(/lacks the offsets 0 to 19.*stay on the disk/);
    expect(cluster.status(1).problem).not.toMatch(/delet/);
    cluster.bucket.fault = () => undefined;
    await cluster.run(2_500);
    expect(remote.soundLineage!.firstMissingFrom(0)).toBe(20);
    await cluster.rounds(120);
    expect(cluster.status(1).problem).toBeUndefined();
  });

  test('stays on the disk of a follower, which copies it again when it leads', async () => {
    const cluster = await copied([1, 2]);
    cluster.configure({ localRetentionMs: 0 }, [1]);
    await cluster.rounds(2);
    cluster.bucket.objects.clear();
    cluster.configure({ localRetentionMs: 0 });
    await cluster.rounds(3);
    expect([localStart(cluster, 1), localStart(cluster, 2)]).toEqual([20, 0]);
    const kept = () => tierOf(cluster.broker(2).log).remote!.keptCopy;
    expect(kept()).toEqual({ firstOffset: 0, lastOffset: 19, isHeldBack: false });
    await cluster.elect(2);
    await cluster.rounds(4);
    expect([kept(), localStart(cluster, 2)]).toEqual([undefined, 20]);
    await cluster.elect(1);
    expect(await cluster.consume(1)).toEqual(texts(0, 20));
  });

  test('is not dropped by a follower that is too far behind to catch up otherwise', async () => {
    const cluster = await copied([1, 2]);
    await cluster.kill(2);
    await cluster.elect(1, [1]);
    cluster.configure({ localRetentionMs: 0 }, [1]);
    await cluster.writeSegments(1);
    await cluster.rounds(3);
    const key = firstKey(cluster, '.log');
    const bytes = cluster.bucket.objects.get(key)!;
    cluster.bucket.objects.delete(key);
    await cluster.restart(2);
    await cluster.run(2_000);
    const { log } = cluster.broker(2);
    expect(tierOf(cluster.broker(2).log).remote!.keptCopy).toEqual({
      firstOffset: 0,
      lastOffset: 9,
      isHeldBack: true,
    });
    expect([log.localLogStartOffset, log.logEndOffset]).toEqual([0, 20]);
    cluster.bucket.objects.set(key, bytes);
    await cluster.run(10_000);
    expect(log.logEndOffset).toBe(30);
  });

  test('and that no disk has is named after a read, stops no copy, and counts again when it is put back', async () => {
    const cluster = await copied([1]);
    cluster.configure({ localRetentionMs: 0 });
    await cluster.run(1_100);
    const before = new Map(cluster.bucket.objects);
    cluster.bucket.objects.clear();
    expect((await cluster.fetchAt(1, 0)).errorCode).toBe(Errors.KAFKA_STORAGE_ERROR);
    await cluster.writeSegments(1);
    await cluster.rounds(3);
    expect(cluster.status(1).problem).toMatch(
      /lacks the offsets 0 to 19, and this broker has no copy.*continue at offset 20/,
    );
    expect((await cluster.fetchAt(1, 20)).texts).toEqual(texts(20, 30));
    expect([cluster.broker(1).log.logStartOffset, cluster.finished.length]).toEqual([0, 3]);
    for (const [key, bytes] of before) cluster.bucket.objects.set(key, bytes);
    await cluster.rounds(6);
    expect(cluster.status(1).problem).toBeUndefined();
    expect(await cluster.consume(1)).toEqual(texts(0, 30));
  });
});

test('a new replica whose first segment in the tier is lost starts after the next one', async () => {
  const cluster = await TieredCluster.open([1, 2], { localRetentionMs: 0 });
  await cluster.kill(2);
  await cluster.writeSegments(1);
  await cluster.elect(1, [1]);
  await cluster.rounds(3);
  expect(localStart(cluster, 1)).toBe(10);
  cluster.bucket.objects.clear();
  await cluster.restart(2);
  await cluster.rounds(2);
  expect(cluster.broker(2).log.logEndOffset).toBe(0);
  await cluster.writeSegments(1);
  await cluster.run(3_000);
  expect(cluster.broker(2).log.logEndOffset).toBe(20);
});

test('no local segment goes while the store does not answer, and each replica then needs one list for all', async () => {
  const cluster = await copied([1, 2]);
  cluster.bucket.fault = () => ({ fail: 'unavailable' });
  cluster.configure({ localRetentionMs: 0 });
  await cluster.rounds(5);
  expect([localStart(cluster, 1), localStart(cluster, 2)]).toEqual([0, 0]);
  expect(cluster.status(1).problem).toContain('their local copies stay');
  cluster.bucket.fault = () => undefined;
  const lists = cluster.bucket.count('list');
  await cluster.rounds(50);
  expect([localStart(cluster, 1), localStart(cluster, 2)]).toEqual([20, 20]);
  expect(cluster.bucket.count('list') - lists).toBeLessThanOrEqual(3);
});
