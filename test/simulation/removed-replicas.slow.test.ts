import { describe, expect, test } from 'vitest';
import { crc32c } from '../../src/common/base/bytes/crc32c.ts';
import {
  ATTRIBUTES_POSITION,
  batchesOf,
  CRC_POSITION,
  RecordBatch,
} from '../../src/common/record/record-batch.ts';
import { HandoverTrial } from './handover-trial.ts';
import type { ClusterNode } from './sim-node.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const PROPERTIES = { 'log.segment.delete.delay.ms': '1000', 'min.insync.replicas': '1' };

const logOf = ({ server }: ClusterNode) => server!.services!.replicaManager.partition('watched', 0)!.log!;

/** The suffixes of the directories that have segments of partition 0. */
function foldersOf({ disk }: ClusterNode): string[] {
  const suffixOf = (path: string) =>
    /watched-0\.\w+?(waiting-stray|-stray|-delete)\/.*\.log$/.exec(path)?.[1] ?? [];
  return [...new Set(disk.paths().flatMap(suffixOf))];
}

/** Partition 0 has four segments on `stays`. Neither node is the active controller. */
async function start() {
  const trial = await HandoverTrial.start(SEED, PROPERTIES);
  const { world } = trial;
  const [leaves, stays] = world.nodes.filter(node => node !== world.activeController()) as [
    ClusterNode,
    ClusterNode,
  ];
  for (let rolls = 0; rolls < 3; rolls++) {
    logOf(stays).roll();
    await trial.run(1_000);
  }
  const files = logOf(stays).segments.all.map(({ log }) => log.path);
  const reassign = (replicas: number[]): void => {
    const topics = [{ name: 'watched', partitions: [{ partitionIndex: 0, replicas }] }];
    void trial.controller.alterPartitionReassignments({
      timeoutMs: 1_000,
      allowReplicationFactorChange: true,
      topics,
    });
  };
  const shrink = async (replicas = [stays.id]): Promise<void> => {
    reassign(replicas);
    await trial.timeUntil(() => foldersOf(leaves).length > 0);
  };
  const fate = async (): Promise<string[]> => {
    await trial.timeUntil(() => !foldersOf(leaves).includes('waiting-stray'));
    await trial.run(2_000);
    return foldersOf(leaves);
  };
  return { trial, world, leaves, stays, files, reassign, shrink, fate };
}

type Scene = Awaited<ReturnType<typeof start>>;

function remove({ stays: { disk }, files }: Scene, slot: number, others = /^$/): void {
  for (const path of disk.paths())
    if (path === files[slot] || others.test(path)) disk.storage.removeFileSync(path);
}

const corrupt = ({ world, stays, files }: Scene) => world.damage(stays, files[1]!, 65, Buffer.from('wrong'));

const HARMS = Object.entries<(scene: Scene) => void>({
  'wrong bytes': corrupt,
  'no first segment': scene => remove(scene, 0),
  'no second segment': scene => remove(scene, 1),
  'no first segment, manifest or epochs': scene => remove(scene, 0, /watched-0\/.*(manifest|epoch)/),
  'no second segment or manifest': scene => remove(scene, 1, /watched-0\/.*manifest/),
});

describe('a replica that a reassignment removes', { timeout: 120_000 }, () => {
  test.each(HARMS)('is kept if the remaining one has %s, unnoticed', async (_, harm) => {
    const scene = await start();
    // A repair would restore a removed file that is still open.
    for (const { log } of logOf(scene.stays).segments.all) log.close();
    harm(scene);
    await scene.shrink();
    expect(await scene.fate()).toEqual(['-stray']);
  });

  test.each([...HARMS, ['no fault', () => {}] as const])(
    'waits through a kill of both, until the remaining one returns with %s',
    async (name, harm) => {
      const scene = await start();
      const { trial, world, leaves, stays } = scene;
      await scene.shrink();
      for (const node of [leaves, stays]) world.kill(node);
      world.start(leaves);
      await trial.run(25_000);
      expect(foldersOf(leaves)).toEqual(['waiting-stray']);
      harm(scene);
      world.start(stays);
      expect(await scene.fate()).toEqual(name === 'no fault' ? [] : ['-stray']);
    },
  );

  test('is kept if the remaining one has other valid batches at the same offsets', async () => {
    const scene = await start();
    const { world, stays, files } = scene;
    const batch = new RecordBatch(Buffer.from(stays.disk.contentOf(files[0]!))).bytes;
    batch.write('other', batch.indexOf('value'));
    batch.writeUInt32BE(crc32c(batch.subarray(ATTRIBUTES_POSITION)), CRC_POSITION);
    world.damage(stays, files[0]!, 0, batch);
    await scene.shrink();
    expect(await scene.fate()).toEqual(['-stray']);
    expect(logOf(stays).damage.all).toEqual([]);
  });

  test('is kept if the remaining one was copied from a replica that has lost records', async () => {
    const scene = await start();
    const { trial, leaves, stays } = scene;
    await scene.shrink();
    await scene.fate();
    logOf(stays).local.manifest.addLoss(10);
    scene.reassign([leaves.id]);
    await trial.run(5_000);
    expect([foldersOf(stays), logOf(leaves).local.manifest.lostUpTo]).toEqual([['-stray'], 10]);
  });

  test.each([
    ['is deleted if the new leader lacks only records that were never committed', false, []],
    ['is kept if the new leader has lost records above its high watermark in a crash', true, ['-stray']],
  ])('together with its leader %s', async (_, isCommitted, folders) => {
    const { trial, world, leaves, stays, reassign, shrink, fate } = await start();
    const leader = world.activeController()!;
    reassign([leader.id, leaves.id, stays.id]);
    await trial.timeUntil(() => trial.partitions[0]!.leader === leader.id);
    await trial.run(1_000);
    const [follower, { logEndOffset, segments }] = [logOf(leaves), logOf(stays)];
    const { log: file, writtenBytes } = segments.active;
    // The follower hears of no further commit.
    const update = follower.updateHighWatermark.bind(follower);
    follower.updateHighWatermark = () => update(follower.highWatermark);
    const { replicaManager } = stays.server!.services!;
    if (!isCommitted) replicaManager['fetchers'].remove(replicaManager.partition('watched', 0)!);
    await trial.run(500);
    expect(follower.logEndOffset).toBeGreaterThan(logEndOffset);
    expect(logOf(leader).highWatermark > logEndOffset).toBe(isCommitted);
    await shrink();
    if (isCommitted) {
      world.kill(stays);
      stays.disk.storage.setContent(file.path, stays.disk.contentOf(file.path).subarray(0, writtenBytes));
      world.start(stays);
    }
    expect(await fate()).toEqual(folders);
  });

  test.each([
    ['has lost a segment with its manifest', ['-stray']],
    ['is intact', []],
  ])(
    'is compared by its records if it was once compacted, and the remaining one %s',
    async (state, folders) => {
      const scene = await start();
      logOf(scene.leaves).local.cleanerCheckpoint = 1;
      await scene.shrink();
      scene.world.kill(scene.stays);
      if (state !== 'is intact') remove(scene, 1, /watched-0\/.*manifest/);
      scene.world.start(scene.stays);
      expect(await scene.fate()).toEqual(folders);
    },
  );

  test.each([
    ['is kept if only the remaining one has', false, ['-stray']],
    ['is deleted if both have', true, []],
  ])('%s an unrecorded gap inside a segment', async (_, isInBoth, folders) => {
    const { world, leaves, stays, files, shrink, fate } = await start();
    const lost = [...batchesOf(stays.disk.contentOf(files[1]!))][2]!.baseOffset;
    await shrink();
    world.kill(stays);
    for (const { disk } of isInBoth ? [leaves, stays] : [stays])
      for (const path of disk.paths().filter(each => /watched-0.*(\.log|index|manifest.*)$/.test(each))) {
        if (path.endsWith('.log')) {
          const rest = [...batchesOf(disk.contentOf(path))].filter(each => each.baseOffset !== lost);
          disk.storage.setContent(path, Buffer.concat(rest.map(each => each.bytes)));
        } else disk.storage.removeFileSync(path);
      }
    world.start(stays);
    expect(await fate()).toEqual(folders);
  });

  test('is deleted if one of two remaining ones is intact', async () => {
    const scene = await start();
    corrupt(scene);
    await scene.shrink([scene.world.activeController()!.id, scene.stays.id]);
    expect(await scene.fate()).toEqual([]);
  });

  test('is deleted if the remaining one has deleted records on purpose', async () => {
    const { stays, shrink, fate } = await start();
    await shrink();
    logOf(stays).maybeIncrementLogStartOffset(10, 'DeleteRecords', 'request');
    expect(await fate()).toEqual([]);
  });

  test('is deleted with its topic while it waits', async () => {
    const { trial, world, stays, shrink, fate } = await start();
    await shrink();
    world.kill(stays);
    const topics = [{ name: null, topicId: world.metadata()!.topics.topic('watched')!.id }];
    void trial.controller.deleteTopics({ topics, topicNames: [], timeoutMs: 1_000 });
    expect(await fate()).toEqual([]);
  });
});
