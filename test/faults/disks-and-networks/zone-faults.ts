import type { ClusterNode } from '../../support/processes/cluster-process.ts';
import type { Fault } from './faults.ts';
import { THREE_ZONES } from './layouts.ts';
import { addressSet, Cut } from './network.ts';

const { nodes, zoneOf } = THREE_ZONES;
const zoneAround = (victim: ClusterNode) => nodes.filter(id => zoneOf(id) === zoneOf(victim.id));

/** Faults that strike both brokers of the victim's zone at once. */
export const ZONE_FAULTS: readonly Fault[] = [
  {
    name: 'zone-killed',
    layout: THREE_ZONES,
    async strike({ cluster }, victim) {
      const processes = zoneAround(victim).map(id => cluster.node(id).process);
      await Promise.all(processes.map(each => each.kill()));
      return async () => void (await Promise.all(processes.map(each => each.start())));
    },
  },
  {
    // The two brokers still reach each other, and clients reach both.
    name: 'zone-cut-off',
    layout: THREE_ZONES,
    async strike(_, victim) {
      const inside = zoneAround(victim);
      const outside = addressSet(nodes.filter(id => !inside.includes(id)));
      const match = { incoming: `ip saddr ${outside}`, outgoing: `ip daddr ${outside}` };
      const cuts = await Promise.all(inside.map(id => Cut.make(id, match)));
      return async () => void (await Promise.all(cuts.map(cut => cut.remove())));
    },
  },
];
