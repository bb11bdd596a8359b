import type { KafkaConfig } from '../../../common/config/kafka-config.ts';

/* The racks, or zones, of a new cluster. */

/** The indexes of the `count` machines that get a controller: one in each rack, before any rack gets a second. */
export function controllerIndexes(machines: number, racks: readonly string[], count: number): number[] {
  const placeInRack = (index: number): number =>
    racks.slice(0, index).filter(rack => rack === racks[index]).length;
  return Array.from({ length: machines }, (_, index) => index)
    .sort((a, b) => placeInRack(a) - placeInRack(b))
    .slice(0, count)
    .sort((a, b) => a - b);
}

/** Says what a cluster in exactly two racks cannot survive. It is empty for any other cluster. */
export function twoRackNotes(nodes: readonly KafkaConfig[]): string[] {
  const rackOf = (config: KafkaConfig): string | null => config.optionalString('broker.rack');
  const racks = [...new Set(nodes.flatMap(config => rackOf(config) ?? []))];
  if (racks.length !== 2) return [];
  const voters = nodes.filter(({ processRoles }) => processRoles.has('controller')).map(rackOf);
  const vital = racks.filter(rack => 2 * voters.filter(each => each === rack).length >= voters.length);
  return [
    'With two zones, the cluster cannot survive the loss of whichever zone fails. That takes a third zone.',
    `Without ${vital.join(' or ')}, the controllers have no majority, so no leader can be elected.`,
    'A partition with three replicas has two of them in one zone. Without that zone it is below ' +
      'min.insync.replicas=2, and refuses writes with acks=all.',
  ];
}
