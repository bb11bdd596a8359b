import type { MetadataImage } from '../../../broker/metadata/image/metadata-image.ts';
import { type MetadataRecord, metadataRecord } from '../../../broker/metadata/records/metadata-record.ts';
import { emptyPartitionChange } from '../../../broker/metadata/image/partition-registration.ts';
import { recordVersionAt } from '../../../broker/metadata/records/record-levels.ts';

/** A partition of which no surviving broker is known to have all committed records. */
export interface PartitionAtRisk {
  /** As `topic-0`. */
  readonly name: string;
  /** The lost brokers that had all committed records. */
  readonly completeOn: readonly number[];
  /** The survivor that will lead with the records that it has; `null` if no replica has survived. */
  readonly leader: number | null;
}

/**
 * Returns the records that take lost brokers out of each ISR, and make a survivor the leader. Without them the
 * controller could be left with the empty replacement of a lost broker as the last in-sync replica, and the survivors
 * would truncate their logs to match it.
 */
export function giveSurvivorsTheLead(
  image: MetadataImage,
  survivors: ReadonlySet<number>,
): { records: MetadataRecord[]; partitionsAtRisk: PartitionAtRisk[] } {
  const version = recordVersionAt('PartitionChangeRecord', image.features.metadataVersion);
  const records: MetadataRecord[] = [];
  const partitionsAtRisk: PartitionAtRisk[] = [];
  const surviving = (ids: readonly number[]) => ids.filter(id => survivors.has(id));
  for (const topic of [...image.topics.topics()].sort((a, b) => (a.name < b.name ? -1 : 1))) {
    for (const [index, partition] of topic.partitions.entries()) {
      const completeOn = [...partition.isr, ...partition.elr];
      const [best] = surviving([...completeOn, ...partition.lastKnownElr, ...partition.replicas]);
      if (surviving(completeOn).length === 0) {
        partitionsAtRisk.push({ name: `${topic.name}-${index}`, completeOn, leader: best ?? null });
      }
      const isUntouched = completeOn.length > 0 && completeOn.every(id => survivors.has(id));
      if (best === undefined || isUntouched) continue;
      const isr = partition.isr.includes(best) ? surviving(partition.isr) : [best];
      const change = {
        ...emptyPartitionChange(topic.id, index),
        isr,
        leader: isr.includes(partition.leader) ? partition.leader : best,
        eligibleLeaderReplicas:
          partition.elr.length === 0 ? null : surviving(partition.elr).filter(id => id !== best),
        lastKnownElr: partition.lastKnownElr.length === 0 ? null : [],
      };
      records.push(metadataRecord('PartitionChangeRecord', change, version));
    }
  }
  return { records, partitionsAtRisk };
}
