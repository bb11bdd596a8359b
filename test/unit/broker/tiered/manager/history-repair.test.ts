import { describe, expect, test } from 'vitest';
import { tierOf } from '../../../../../src/broker/tiered/local/log-tier.ts';
import { SegmentState } from '../../../../../src/broker/tiered/remote-segment.ts';
import { PARTITION, TieredCluster, texts } from './manager-fixture.ts';

const EPOCHS = '/data/t-0/leader-epoch-checkpoint';
const STARTS = '/data/log-start-offset-checkpoint';

/** One broker with the offsets 10 to 39 in the tier, in three leader epochs, and five newer records on its disk. */
async function threeEpochs(): Promise<TieredCluster> {
  const cluster = await TieredCluster.open([1], { localRetentionBytes: 1 });
  await cluster.writeSegments(1);
  for (let i = 0; i < 3; i++) {
    await cluster.writeSegments(1);
    await cluster.elect(1);
  }
  await cluster.write(1, 5);
  cluster.broker(1).partition().deleteRecordsOnLeader(10);
  await cluster.rounds(3);
  expect(cluster.finished).toEqual(['10-19', '20-29', '30-39']);
  expect(cluster.broker(1).log.localLogStartOffset).toBe(40);
  return cluster;
}

async function restartAfter(
  cluster: TieredCluster,
  id: number,
  corruption: Record<string, string | undefined>,
) {
  await cluster.kill(id);
  const { disk } = cluster.broker(id);
  for (const [path, content] of Object.entries(corruption)) {
    if (content === undefined) disk.removeFileSync(path);
    else disk.replaceFileSync(path, Buffer.from(content));
  }
  await cluster.elect(cluster.partitions[0]!.leader);
  await cluster.restart(id);
}

describe('the history is read back from the tier, and nothing is deleted before', () => {
  test.each<[string, Record<string, string | undefined>]>([
    ['the epoch file is lost', { [EPOCHS]: undefined }],
    ['the epoch file is cut', { [EPOCHS]: '0\n1\n3 40\n' }],
    ['the epoch file is corrupt', { [EPOCHS]: '0\n4\n0 1' }],
    ['the log start is lost too', { [EPOCHS]: undefined, [STARTS]: undefined }],
  ])('%s', async (_name, corruption) => {
    const cluster = await threeEpochs();
    cluster.bucket.fault = ({ operation }) => (operation === 'remove' ? undefined : { fail: 'unavailable' });
    await restartAfter(cluster, 1, corruption);
    await cluster.rounds(3);
    const { log } = cluster.broker(1);
    expect(tierOf(log).hasAllEpochs).toBe(false);
    expect(cluster.status(1).problem).toContain('leader epochs');
    cluster.bucket.fault = () => undefined;
    await cluster.run(1_500);
    expect(log.epochEntries.slice(0, 4).map(each => `${each.epoch} ${each.startOffset}`)).toEqual([
      ...['0 10', '1 20', '2 30', '3 40'],
    ]);
    expect(cluster.finished).toEqual(['10-19', '20-29', '30-39']);
    expect(await cluster.consume(1)).toEqual(texts(10, 45));
    expect(cluster.status(1).problem).toBeUndefined();
  });

  test('after the removal of a wrong epoch file without a checksum, as the message advises', async () => {
    const cluster = await threeEpochs();
    await restartAfter(cluster, 1, { [EPOCHS]: '0\n3\n1 10\n2 20\n3 40\n' });
    await cluster.rounds(3);
    expect(cluster.status(1).problem).toContain('remove that file');
    await restartAfter(cluster, 1, { [EPOCHS]: undefined });
    await cluster.rounds(3);
    expect(await cluster.consume(1)).toEqual(texts(10, 45));
  });

  test('on a follower too', async () => {
    const cluster = await TieredCluster.open([1, 2], { localRetentionMs: 0 });
    await cluster.writeSegments(2, [1, 2]);
    await cluster.rounds(2);
    await restartAfter(cluster, 2, { [EPOCHS]: undefined });
    await cluster.rounds(2);
    expect(cluster.broker(2).log.epochEntries[0]).toEqual({ epoch: 0, startOffset: 0 });
  });

  test('not from one of two lineages that both could be right, and deleting the records ends the problem', async () => {
    const cluster = await threeEpochs();
    const other = {
      ...cluster.segments.at(-1)!,
      id: 'b3RoZXItbGluZWFnZS1pZA',
      epochs: [{ epoch: 1, startOffset: 30 }],
    };
    cluster.catalog.addFinished(other);
    await restartAfter(cluster, 1, { [EPOCHS]: undefined });
    cluster.configure({ retentionBytes: 0 });
    await cluster.rounds(3);
    expect(cluster.status(1).problem).toContain('segments below offset 40 that cannot be matched');
    expect(cluster.finished).toHaveLength(4);
    expect(cluster.lines.messages('error')).toHaveLength(1);
    cluster.configure({ retentionBytes: -1 });
    cluster.broker(1).partition().deleteRecordsOnLeader(40);
    await cluster.rounds(3);
    expect(cluster.status(1).problem).toBeUndefined();
    expect(cluster.bucket.keys()).toEqual([]);
  });

  test('and if that is not possible, another replica that leads serves all records', async () => {
    const cluster = await TieredCluster.open([1, 2], { localRetentionBytes: 1 });
    await cluster.writeSegments(1, [1, 2]);
    await cluster.rounds(1);
    await cluster.elect(1);
    await cluster.elect(1);
    await cluster.write(1, 5);
    await cluster.rounds(2);
    const epochs = [{ epoch: 1, startOffset: 0 }];
    cluster.catalog.addFinished({ ...cluster.segments[0]!, id: 'b3RoZXItbGluZWFnZS1pZA', epochs });
    await restartAfter(cluster, 1, { [EPOCHS]: undefined });
    await cluster.rounds(3);
    expect(cluster.status(1).problem).toContain('Let another replica lead');
    await cluster.elect(2);
    await cluster.rounds(1);
    expect(await cluster.consume(2)).toEqual(texts(0, 15));
  });
});

describe('a leader whose log starts below the first remote segment', () => {
  async function forgetFirst(cluster: TieredCluster): Promise<string> {
    cluster.stopManager(1);
    const { id } = cluster.segments[0]!;
    for (const state of [SegmentState.DELETE_STARTED, SegmentState.DELETE_FINISHED]) {
      await cluster.catalog.update(PARTITION, [id], state);
    }
    return id;
  }

  test('raises the start if the store has nothing there either', async () => {
    const cluster = await threeEpochs();
    const id = await forgetFirst(cluster);
    await cluster.bucket.remove(cluster.bucket.keys().filter(key => key.includes(id)));
    cluster.startManager(1);
    await cluster.rounds(2);
    expect(await cluster.consume(1)).toEqual(texts(20, 45));
  });
});

describe('an only replica', () => {
  /** The tier has three segments, each of another leader epoch. */
  async function without(files: RegExp): Promise<TieredCluster> {
    const cluster = await TieredCluster.open([1], { retentionMs: 20_000 });
    cluster.repairPolicy = { isOnlyReplica: () => true, hasCopies: () => true };
    for (let i = 0; i < 3; i++) {
      await cluster.writeSegments(1);
      await cluster.elect(1);
    }
    await cluster.rounds(3);
    const { log, disk } = cluster.broker(1);
    await log.flush();
    await log.manifest.write();
    const paths = disk.paths().filter(path => files.test(path));
    await restartAfter(cluster, 1, Object.fromEntries(paths.map(path => [path, undefined])));
    await cluster.rounds(3);
    return cluster;
  }

  test('that has lost its newest segments with their epochs finds them in the tier for its repair', async () => {
    const cluster = await without(/0[123]0\.|leader-epoch/);
    const remote = cluster.managers.get(1)!.remoteOf(cluster.broker(1).log)!;
    expect([remote.lineage!.chain.length, remote.repairLineage!.chain.length]).toEqual([1, 3]);
  });

  test('that has lost all its files reports its remote segments, and keeps them for retention.ms', async () => {
    const cluster = await without(/t-0\/./);
    const keys = cluster.bucket.keys();
    await cluster.run(5_000);
    await cluster.write(1, 35, { mark: 'new' });
    cluster.broker(1).log.roll();
    await cluster.run(12_000);
    expect(cluster.finished.toSorted()).toEqual(['0-34', '0-9', '10-19', '20-29']);
    expect(cluster.bucket.keys()).toEqual(expect.arrayContaining(keys));
    await cluster.run(4_000);
    expect(cluster.finished).toEqual(['0-34']);
    expect(cluster.lines.messages('warn')).toEqual([
      expect.stringContaining('the tier has records that the log has lost'),
    ]);
  });
});
