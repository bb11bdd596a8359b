import { describe, expect, test } from 'vitest';
import { HandoverTrial } from './handover-trial.ts';
import type { ClusterNode } from './sim-node.ts';
import { reassignmentRequest } from '../support/wire/reassignment-request.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const KEEP_MS = 20_000;
const PROPERTIES = { 'log.segment.delete.delay.ms': '1000', 'healing.keep.ms': String(KEEP_MS) };
/** The others replace their metadata log by snapshots within seconds. */
const SHORT_LOG = {
  'metadata.log.max.snapshot.interval.ms': '1000',
  'metadata.log.segment.ms': '1000',
  'metadata.max.retention.ms': '1000',
};

/** The directories of partition 0, without their random part. */
function foldersOf({ disk }: ClusterNode): string[] {
  const folderOf = (path: string) =>
    /\/(watched-0[^/]*)\//.exec(path)?.[1]?.replace(/[0-9a-f]{32}/, '') ?? [];
  return [...new Set(disk.paths().flatMap(folderOf))];
}

/** Neither `leaves` nor `stays` is the active controller. */
async function start(properties = {}) {
  const trial = await HandoverTrial.start(SEED, { ...PROPERTIES, ...properties });
  const { world } = trial;
  const third = world.activeController()!;
  const [leaves, stays] = world.nodes.filter(node => node !== third) as [ClusterNode, ClusterNode];
  const moveAway = async (): Promise<void> => {
    const request = reassignmentRequest('watched', 0, [third.id, stays.id]);
    void trial.controller.alterPartitionReassignments(request);
    await trial.timeUntil(() => trial.partitions[0]!.replicas.length === 2);
  };
  const deleteTopic = async (): Promise<void> => {
    const topics = [{ name: null, topicId: world.metadata()!.topics.topic('watched')!.id }];
    void trial.controller.deleteTopics({ topics, topicNames: [], timeoutMs: 1_000 });
    await trial.timeUntil(() => trial.partitions.length === 0);
  };
  return { trial, world, leaves, stays, moveAway, deleteTopic };
}

describe('a replica that a reassignment removes', { timeout: 120_000 }, () => {
  test('is deleted after file.delete.delay.ms', async () => {
    const { trial, leaves, moveAway } = await start();
    await moveAway();
    await trial.run(500);
    expect(foldersOf(leaves)).toEqual(['watched-0.-delete']);
    await trial.run(1_000);
    expect(foldersOf(leaves)).toEqual([]);
  });

  test('while its broker is down expires, but only while its partition is in sync', async () => {
    const { trial, world, leaves, stays, moveAway } = await start();
    world.kill(leaves);
    await moveAway();
    world.start(leaves);
    await trial.timeUntil(() => foldersOf(leaves)[0] === 'watched-0.spare-stray');
    await trial.timeUntil(() => world.lack() === undefined);
    world.kill(stays);
    await trial.run(KEEP_MS + 5_000);
    expect([trial.partitions[0]!.isr.length, foldersOf(leaves)]).toEqual([1, ['watched-0.spare-stray']]);
    world.start(stays);
    await trial.timeUntil(() => foldersOf(leaves).length === 0);
    expect(trial.partitions[0]!.isr).toHaveLength(2);
  });
});

describe('a topic that is deleted while a broker is down', { timeout: 300_000 }, () => {
  test.each([
    ['the log', {}, 0],
    ['a snapshot', SHORT_LOG, 70_000],
  ])(
    'leaves its disk when it learns that from %s, also if it is killed again and again',
    async (source, properties, awayMs) => {
      const { trial, world, leaves, deleteTopic } = await start(properties);
      world.kill(leaves);
      await deleteTopic();
      await trial.run(awayMs);
      const leaderFiles = world.activeController()!.disk.paths();
      expect(leaderFiles.some(path => /metadata-0\/0{20}\.log$/.test(path))).toBe(source === 'the log');
      let kills = 0;
      for (
        let lifeMs = 5;
        foldersOf(leaves).length > 0 && lifeMs < 30_000;
        lifeMs = Math.ceil(lifeMs * 1.3), kills++
      ) {
        world.start(leaves);
        await trial.run(lifeMs);
        world.kill(leaves);
      }
      expect([foldersOf(leaves), kills > 5]).toEqual([[], true]);
    },
  );

  test('stays if the metadata log of the broker is new, and only lacks the topic', async () => {
    const { trial, world, leaves, deleteTopic } = await start(SHORT_LOG);
    world.kill(leaves);
    await deleteTopic();
    await trial.run(70_000);
    for (const path of leaves.disk.paths())
      if (/metadata-0\/(\d{20}|leader-epoch|\.manifest)/.test(path)) leaves.disk.storage.removeFileSync(path);
    world.start(leaves);
    await trial.timeUntil(() => foldersOf(leaves)[0] !== 'watched-0');
    await trial.run(KEEP_MS + 2_000);
    expect(foldersOf(leaves)).toEqual(['watched-0.held-stray']);
  });
});
