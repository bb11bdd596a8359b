import { InternalTopic } from '../../src/broker/metadata/topic-name.ts';
import { PIPELINING_GROUP } from './clients/sim-pipeliner.ts';
import { leads, moveLeader, successorOf } from './move-leader.ts';
import type { ScenarioSteps } from './scenario-steps.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

const UNHEARD_MS = 6_000;

/**
 * The coordinator of the pipelining client's group is replaced, and does not hear of it: it is cut off from the other
 * nodes, and may be frozen at first. The client commits at the successor and then asks the former coordinator. Returns the time that this
 * takes, in ms.
 */
export function beginUnheardCoordinator(
  world: World,
  random: SimRandom,
  steps: ScenarioSteps,
): number | undefined {
  const controller = world.activeController();
  const partition = world.nodes
    .find(node => node.isUp && node.isBroker)
    ?.server?.services?.groupCoordinator.partitionFor(PIPELINING_GROUP);
  if (controller === undefined || partition === undefined) return undefined;
  const where = { topic: InternalTopic.CONSUMER_OFFSETS, partition };
  const node = world.nodes.find(each => each.isUp && leads(each, where));
  const successor = node && successorOf(world, node, where);
  if (node === undefined || successor === undefined) return undefined;
  world.note(`${node.process.name} will not hear that ${successor.process.name} coordinates in its place`);
  steps.node = node;
  for (const other of world.nodes) steps.blockBoth(node.host, other.host);
  if (random.chance(0.5)) {
    steps.pause(node);
    steps.later(random.scaled(500, 3_000), () => steps.resume());
  }
  moveLeader(world, steps, where, successor);
  steps.when(() => {
    if (!leads(successor, where)) return false;
    world.sometimes('a coordinator was replaced without its knowledge');
    return true;
  });
  return UNHEARD_MS;
}
