import type { Uuid } from '../../common/base/uuid.ts';
import { FILL_KEY, INCOMING_KEY } from '../../common/config/dynamic/dynamic-broker-keys.ts';
import { ConfigResourceType } from './config-resource.ts';
import type { ConfigurationsImage } from './image/configurations-image.ts';
import { type MetadataRecord, metadataRecord } from './records/metadata-record.ts';

/*
 * The stored state of automatic replacement: two dynamic values of each broker. They tell the controller's own moves
 * from an operator's reassignments, also after a change of the controller. Apache Kafka ignores them.
 */

/** A reassignment of one replica that the controller has started by itself. */
export interface ReplacementMove {
  readonly topicId: Uuid;
  readonly partition: number;
  /** Broker ids. */
  readonly from: number;
  readonly to: number;
  /** `away`: broker `from` is away. `fill`: broker `to` is new, or has returned. */
  readonly reason: 'away' | 'fill';
}

/** One entry of {@link INCOMING_KEY}: `topic id:partition:from:reason`. */
const ENTRY = /^([\w-]{22}):(\d{1,9}):(\d{1,10}):(away|fill)$/;

/** The moves to broker `to`. An entry that cannot be read is left out, so its reassignment counts as an operator's. */
export function incomingMoves(configs: ConfigurationsImage, to: number): ReplacementMove[] {
  return (configs.broker(to).get(INCOMING_KEY)?.split(',') ?? []).flatMap(entry => {
    const [, topicId, partition, from, reason] = ENTRY.exec(entry) ?? [];
    if (reason === undefined) return [];
    return [{ topicId, partition: Number(partition), from: Number(from), to, reason } as ReplacementMove];
  });
}

/** Whether the controller has started a move of this partition to broker `to`, and has not seen its end yet. */
export function isIncoming(
  configs: ConfigurationsImage,
  to: number,
  topicId: Uuid,
  partition: number,
): boolean {
  return incomingMoves(configs, to).some(move => move.topicId === topicId && move.partition === partition);
}

/** The record that makes `moves` the moves to broker `to`. */
export function incomingRecord(to: number, moves: readonly ReplacementMove[]): MetadataRecord {
  const entries = moves.map(
    ({ topicId, partition, from, reason }) => `${topicId}:${partition}:${from}:${reason}`,
  );
  return markRecord(to, INCOMING_KEY, entries.length === 0 ? null : entries.join(','));
}

export function isToBeFilled(configs: ConfigurationsImage, brokerId: number): boolean {
  return configs.broker(brokerId).get(FILL_KEY)?.trim().toLowerCase() === 'true';
}

export function fillRecord(brokerId: number, isWanted: boolean): MetadataRecord {
  return markRecord(brokerId, FILL_KEY, isWanted ? 'true' : null);
}

/** The record that sets a dynamic value of one node, or deletes it. */
export function markRecord(brokerId: number, name: string, value: string | null): MetadataRecord {
  const resource = { resourceType: ConfigResourceType.BROKER, resourceName: String(brokerId) };
  return metadataRecord('ConfigRecord', { ...resource, name, value });
}
