import { BUSY_TOPIC } from './clients/busy-clients.ts';
import { leads } from './move-leader.ts';
import type { ScenarioSteps } from './scenario-steps.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

const BUSY_MS = 6_000;

/**
 * The writes of a leader are slow for long, and no record is in its memory. The clients of `busy-clients.ts` then flood it
 * with writes, and read. Returns the time that this takes, in ms.
 */
export function beginBusyDisk(world: World, random: SimRandom, steps: ScenarioSteps): number | undefined {
  const node = world.nodes.find(each => each.isUp && leads(each, { topic: BUSY_TOPIC, partition: 0 }));
  if (node === undefined || node.disk.faults.slowWrites !== undefined) return undefined;
  const { faults } = node.disk;
  const ms = random.between(55, 70);
  faults.slowWrites = { path: new RegExp(`/${BUSY_TOPIC}-.*\\.log$`), ms };
  world.note(`each write to ${BUSY_TOPIC} takes ${ms} ms on ${node.process.name}`);
  steps.node = node;
  steps.onEnd(node.limitTailCache(0));
  steps.onEnd(() => {
    faults.slowWrites = undefined;
  });
  return BUSY_MS;
}
