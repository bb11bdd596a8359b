import { machineOf } from '../../../common/client/admin/broker-machines.ts';
import { groupBy } from '../../../common/base/collections/lists.ts';
import type { QuorumHealth } from '../../../common/client/admin/quorum-health.ts';
import type { BrokerDescription } from '../../../common/client/cluster/cluster-nodes.ts';
import type { VoterReport } from '../../../common/protocol/messages/30005-describe-health.ts';
import { keepsMajority } from '../../../broker/metadata/stop-rule.ts';
import type { Suggest } from '../suggest.ts';
import { type Problem, problem } from './problem.ts';

/** With fewer zones or hosts, one of them always has half of the voters. */
const PLACES_MIN = 3;

/** The place of a node; `undefined` where it is not known. */
interface Place {
  readonly id: number;
  readonly zone: string | undefined;
  readonly host: string | undefined;
}

/**
 * A quorum that cannot lose a zone or a host, although the cluster has nodes in three. The advice lists the steps
 * towards an odd number of voters that are evenly spread, with the command of the first. `probed` has
 * the voters as the brokers see them.
 */
export function* quorumSpreadProblems(
  quorum: QuorumHealth,
  brokers: readonly BrokerDescription[],
  probed: readonly VoterReport[],
  suggest: Suggest,
): Iterable<Problem> {
  const count = quorum.voters.length;
  if (count < PLACES_MIN) return;
  const ofBrokers = brokers.map(broker => ({
    id: broker.id,
    zone: broker.rack ?? undefined,
    host: machineOf(broker),
  }));
  const voters = quorum.voters.map(({ id, addresses }): Place => {
    const probe = probed.find(({ nodeId }) => nodeId === id);
    const host = (probe ?? addresses[0])?.host.toLowerCase();
    // A controller without `broker.rack` is in the zone of the brokers on its host.
    const zones = new Set(ofBrokers.filter(each => each.host === host).map(({ zone }) => zone));
    const zone = probe?.rack ?? (zones.size === 1 ? [...zones][0] : undefined);
    return ofBrokers.find(each => each.id === id) ?? { id, zone, host };
  });
  const running = ofBrokers.filter((_, index) => !brokers[index]!.fenced);
  for (const noun of ['zone', 'host'] as const) {
    const votersAt = groupBy(
      voters,
      voter => voter[noun],
      ({ id }) => id,
    );
    const sizeOf = (place: string): number => votersAt.get(place)?.length ?? 0;
    const places = [...new Set([...voters, ...running].flatMap(node => node[noun] ?? []))];
    if (places.length < PLACES_MIN) continue;
    const [emptiest, fullest] = [places.sort((a, b) => sizeOf(a) - sizeOf(b))[0]!, places.at(-1)!];
    if (keepsMajority(count, sizeOf(fullest))) continue;
    const crowd = votersAt.get(fullest)!;
    const surplus = crowd.findLast(id => id !== quorum.leaderId)!;
    const steps = [`remove controller ${surplus}`];
    let first = `This is the last step: ${suggest('odradek quorum remove', [surplus])}`;
    if (count % 2 === 1) {
      steps.unshift(`add a controller ${noun === 'zone' ? 'in' : 'on'} ${noun} ${emptiest}`);
      const add = suggest('odradek quorum add', [], { config: 'FILE' });
      first = `Start the new controller, and run this on its machine, with its configuration file as FILE: ${add}`;
    }
    if (!quorum.isDynamic) {
      steps.unshift('make the voters dynamic');
      first = `Begin with this command, which cannot be undone: ${suggest('odradek feature set', ['kraft.version=1'])}`;
    }
    yield problem(
      'no-redundancy',
      `The quorum cannot lose ${noun} ${fullest}, which has ${crowd.length} of its ${count} controllers: ${crowd.join(', ')}`,
      `Clients are served, but the quorum is lost whenever that ${noun} stops.`,
      `As ZONES.md describes, ${steps.join(', then ')}. ${first}`,
    );
    return;
  }
}
