import { DRAINED_KEY } from '../../common/config/dynamic/dynamic-broker-keys.ts';
import { ConfigResourceType } from './config-resource.ts';
import type { ConfigurationsImage } from './image/configurations-image.ts';
import type { MetadataImage } from './image/metadata-image.ts';
import { type MetadataRecord, metadataRecord } from './records/metadata-record.ts';

/*
 * The stored state of drains: one dynamic value of each drained node. Apache Kafka and earlier releases ignore it, but
 * their controllers can delete it, so a rollback need not leave it behind.
 */

export function isDrained(configs: ConfigurationsImage, nodeId: number): boolean {
  return configs.broker(nodeId).has(DRAINED_KEY);
}

/** The ids of the drained nodes, ascending. `voterIds` are needed where controllers do not register. */
export function drainedNodes({ cluster, configs }: MetadataImage, voterIds: Iterable<number> = []): number[] {
  const ids = new Set([...cluster.brokers.keys(), ...cluster.controllers.keys(), ...voterIds]);
  return [...ids].filter(id => isDrained(configs, id)).sort((a, b) => a - b);
}

/** The records that give the nodes the wanted state. A node that has it already gets none. */
export function drainRecords(
  configs: ConfigurationsImage,
  nodeIds: readonly number[],
  isWanted: boolean,
): MetadataRecord[] {
  return nodeIds
    .filter(id => isDrained(configs, id) !== isWanted)
    .map(id =>
      metadataRecord('ConfigRecord', {
        resourceType: ConfigResourceType.BROKER,
        resourceName: String(id),
        name: DRAINED_KEY,
        value: isWanted ? 'true' : null,
      }),
    );
}
