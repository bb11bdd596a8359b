import { PATIENCE_MS, type ScenarioSteps } from './scenario-steps.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

/**
 * A broker ends, and starts again while it cannot reach the quorum: it has only the metadata of its disk. Returns
 * the time that this takes at most, ms; `undefined` if no broker needs another node for a quorum.
 */
export function beginStartWithoutQuorum(
  world: World,
  random: SimRandom,
  steps: ScenarioSteps,
): number | undefined {
  const voters = world.nodes.filter(node => node.isController);
  const brokers = world.nodes.filter(
    node => node.isBroker && node.isUp && voters.some(voter => voter !== node) && world.mayDie(node),
  );
  if (brokers.length === 0) return undefined;
  const broker = random.pick(brokers);
  const downMs = random.scaled(10, 500);
  const cutOffMs = downMs + random.scaled(500, 3_000);
  world.note(`${broker.process.name} will start again without its quorum`);
  steps.node = broker;
  steps.onEnd(() => world.start(broker));
  // After a stop its high watermarks are on disk, so retention has more to delete than after a kill.
  if (random.chance(0.5)) broker.stop();
  else world.kill(broker);
  steps.soon(() => {
    if (broker.process.isAlive) return false;
    for (const voter of voters) steps.blockBoth(broker.host, voter.host);
    steps.later(downMs, () => {
      world.sometimes('a broker started without its quorum');
      world.start(broker);
    });
    steps.later(cutOffMs, () => steps.finish());
    return true;
  });
  return PATIENCE_MS + cutOffMs;
}
