import { BULK_BATCHES, BULKY_TOPIC } from './clients/sim-bulk-client.ts';
import { leads, successorOf } from './move-leader.ts';
import type { ScenarioSteps } from './scenario-steps.ts';
import type { ClusterNode } from './sim-node.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

const WHERE = { topic: BULKY_TOPIC, partition: 0 };
const LONGEST_MS = 14_000;

/**
 * A leader commits records alone and is then replaced in an unclean election. Its process lives on, so it cuts and
 * rewrites its segment while an answer from it is unread (`sim-bulk-client.ts`). Returns the time that this takes at
 * most, in ms.
 */
export function beginRewrittenLog(world: World, random: SimRandom, steps: ScenarioSteps): number | undefined {
  const logOn = ({ server }: ClusterNode) => server?.services?.replicaManager.partition(BULKY_TOPIC, 0)?.log;
  const leader = world.nodes.find(node => node.isUp && leads(node, WHERE));
  const follower = leader && successorOf(world, leader, WHERE);
  if (leader === undefined || follower === undefined) return undefined;
  const voters = world.nodes.filter(node => node.isController);
  if (leader.isController && voters.length < 3) return undefined;
  if ((logOn(follower)?.logEndOffset ?? 0) < BULK_BATCHES) return undefined;
  world.note(`${leader.process.name} will lead ${BULKY_TOPIC}-0 alone, and then lose what it has committed`);
  steps.node = leader;
  steps.onEnd(leader.limitTailCache(0));
  steps.blockBoth(leader.host, follower.host);
  const lead = (): number =>
    Number(logOn(leader)?.highWatermark ?? 0) - Number(logOn(follower)?.logEndOffset ?? 0);
  const depose = (): void => {
    for (const voter of voters) steps.blockBoth(leader.host, voter.host);
    steps.when(() => {
      if (!leads(follower, WHERE)) return false;
      world.sometimes('a running leader lost committed records');
      steps.finish();
      return true;
    });
  };
  steps.when(() => {
    if (!leader.isUp) steps.finish();
    if (lead() < BULK_BATCHES) return false;
    steps.later(random.scaled(200, 500), depose);
    return true;
  });
  return LONGEST_MS;
}
