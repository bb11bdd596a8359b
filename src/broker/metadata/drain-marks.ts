import {
  DRAIN_KEYS,
  DRAINED_KEY,
  DRAINED_SINCE_KEY,
} from '../../common/config/dynamic/dynamic-broker-keys.ts';
import type { ConfigurationsImage } from './image/configurations-image.ts';
import type { MetadataImage } from './image/metadata-image.ts';
import type { MetadataRecord } from './records/metadata-record.ts';
import { markRecord } from './replacement-marks.ts';

/*
 * The stored state of drains: two dynamic values of each drained node, the mark and its start time. Apache Kafka
 * ignores both, but its controllers can delete them. A drain that 0.2.0 has stored has no start time.
 */

export function isDrained(configs: ConfigurationsImage, nodeId: number): boolean {
  return configs.broker(nodeId).has(DRAINED_KEY);
}

/** The start of a node's drain, in ms since the epoch; `undefined` if it is not drained, or the time is not stored. */
export function drainedSinceMs(configs: ConfigurationsImage, nodeId: number): number | undefined {
  const sinceMs = Number(configs.broker(nodeId).get(DRAINED_SINCE_KEY));
  return isDrained(configs, nodeId) && Number.isSafeInteger(sinceMs) && sinceMs > 0 ? sinceMs : undefined;
}

/** The ids of all nodes, ascending. `voterIds` are needed where controllers do not register. */
export function nodeIdsOf({ cluster }: MetadataImage, voterIds: Iterable<number>): number[] {
  const ids = new Set([...cluster.brokers.keys(), ...cluster.controllers.keys(), ...voterIds]);
  return [...ids].sort((a, b) => a - b);
}

/** The ids of the drained nodes, ascending. */
export function drainedNodes(image: MetadataImage, voterIds: Iterable<number> = []): number[] {
  return nodeIdsOf(image, voterIds).filter(id => isDrained(image.configs, id));
}

/** The records that drain the nodes. A node that is drained already keeps its start time. */
export function drainRecords(
  configs: ConfigurationsImage,
  nodeIds: readonly number[],
  nowMs: number,
): MetadataRecord[] {
  return nodeIds
    .filter(id => !isDrained(configs, id))
    .flatMap(id => [
      markRecord(id, DRAINED_KEY, 'true'),
      markRecord(id, DRAINED_SINCE_KEY, String(Math.floor(nowMs))),
    ]);
}

export function undrainRecords(configs: ConfigurationsImage, nodeIds: readonly number[]): MetadataRecord[] {
  return nodeIds.flatMap(id =>
    DRAIN_KEYS.filter(name => configs.broker(id).has(name)).map(name => markRecord(id, name, null)),
  );
}
