import { History } from '../checkers/history.ts';
import { ClusterClient } from '../clients/cluster-client.ts';
import type { Workload } from '../simulation-types.ts';
import type { World } from '../world.ts';
import { alertingActs, blockedHealing, deletedBytesIn, topicIdsIn, unusedPathsIn } from './end-state.ts';
import { HOUSEKEEPER_TOPICS, SimHousekeeper } from './sim-housekeeper.ts';

/** A node that ends forgets its acts, so they are looked at often. */
const LOOK_MS = 20;

/**
 * Adds the housekeeper to a workload, and demands the end state of routine. The last restart is a crash of all
 * replicas, which is no routine, so the demands end before it.
 */
export function withRoutineEnd(world: World, workload: Workload): Workload {
  const name = 'housekeeper';
  const cluster = new ClusterClient(
    {
      name,
      runtime: world.runtimeFor(name),
      random: world.randomFor(name),
      bootstrap: world.bootstrap(),
      requestTimeoutMs: 1_000,
      metadataMaxAgeMs: 500,
      onProtocolError: message => world.violation({ invariant: 'protocol', message }),
    },
    HOUSEKEEPER_TOPICS,
  );
  const brokers = world.nodes.filter(({ isBroker }) => isBroker).map(({ id }) => id);
  const housekeeper = new SimHousekeeper(cluster, { thinkMs: 60, brokers }, new History(() => world.nowMs));
  const deleted = (): Set<string> => {
    const tracers = housekeeper.deletedTracers(topicIdsIn(world));
    if (tracers.values().some(each => each.includes('topic')))
      world.sometimes('a topic with records was deleted');
    return tracers;
  };
  let isRoutine = true;
  world.onPeriod(LOOK_MS, () => {
    const [message] = isRoutine ? world.nodes.flatMap(alertingActs) : [];
    if (message !== undefined) world.violation({ invariant: 'needless-alert', message });
  });
  return {
    ...workload,
    clients: [...workload.clients, housekeeper],
    leftover: () =>
      [...deletedBytesIn(world, deleted()), ...unusedPathsIn(world), ...blockedHealing(world)][0],
    beforeLastRestart() {
      isRoutine = false;
      workload.beforeLastRestart?.();
    },
  };
}
