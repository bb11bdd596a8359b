import { expect, test } from 'vitest';
import { ClusterLife } from './backup/cluster-life.ts';
import { BackupStage } from './backup/backup-stage.ts';
import type { World } from './world.ts';

const SEEDS = Number(process.env['SEEDS'] ?? 2);

/** Returns the next stage with a fast pace, and a cluster whose partitions can change their leaders. */
function drawStage(index: number): { stage: BackupStage; world: World } {
  for (let seed = 1_000 * index; ; seed++) {
    const stage = new BackupStage(seed);
    if (stage.options.pace > 1) continue;
    const world = stage.addCluster('A', 3);
    if (world.options.replicationFactor > 1) return { stage, world };
  }
}

test.each(Array.from({ length: SEEDS }, (_, index) => index + 1))(
  'restarts, kills and the faults of seed %i pin no loss, and leave the backup young',
  { timeout: 300_000 },
  async index => {
    const { stage, world } = drawStage(index);
    const life = new ClusterLife(stage, 'A', world);
    const brokers = world.nodes.filter(node => node.isBroker);
    const settle = async (): Promise<void> => {
      await stage.untilWhole(world);
      await stage.pass(2 * stage.options.intervalMs);
    };
    life.start();
    await settle();
    for (const isClean of [true, true, false]) {
      for (const node of brokers) {
        if (isClean) node.process.schedule(node.process.incarnation, 0, 'stop', () => node.stop());
        else world.kill(node);
        await stage.pass(60_000, () => !node.process.isAlive);
        world.start(node);
        await settle();
      }
    }
    await stage.pass(5_000);
    for (const { server } of brokers)
      expect(server!.services!.tier!.backup.ageMs).toBeLessThan(3 * stage.options.intervalMs);
    life.disturb();
    await stage.pass(world.options.safetyMs);
    await life.end('in calm');
    expect(stage.store.keys().filter(key => /\/pins\/.*lost-/.test(key))).toEqual([]);
  },
);
