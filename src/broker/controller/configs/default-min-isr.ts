import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { PartitionRegistration } from '../../metadata/image/partition-registration.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import { type MetadataRecord, metadataRecord } from '../../metadata/records/metadata-record.ts';

/*
 * Where nobody has set `min.insync.replicas`, it is 2 for a topic with three or more replicas, and else 1. The controller
 * stores both as ordinary values, so that Apache Kafka and earlier releases apply them too. A leading zero shows that
 * nobody has set them.
 */

export const MIN_ISR = 'min.insync.replicas';
/** The value of a new cluster. Any other one is an operator's, or an earlier release's, and holds for all topics. */
export const UNSET_FOR_CLUSTER = '01';
export const UNSET_FOR_TOPIC = '02';
const REPLICAS_FOR_TWO = 3;
/** Further topics follow in later batches. */
const RECORDS_MAX = 2_000;

/** The cluster's value while no request has set one. `config` is the controller's file. */
export function firstMinIsr(config: KafkaConfig): string {
  return config.isSet(MIN_ISR) ? String(config.int(MIN_ISR)) : UNSET_FOR_CLUSTER;
}

/** Whether a topic whose largest partition has `factor` replicas gets {@link UNSET_FOR_TOPIC}, if it has no value of its own. */
export function needsTwo({ configs }: MetadataImage, factor: number): boolean {
  const cluster = configs.values(ConfigResourceType.BROKER, '');
  return factor >= REPLICAS_FOR_TWO && cluster.get(MIN_ISR) === UNSET_FOR_CLUSTER;
}

export function minIsrRecord(topic: string, value: string | null): MetadataRecord {
  const resource = { resourceType: ConfigResourceType.TOPIC, resourceName: topic };
  return metadataRecord('ConfigRecord', { ...resource, name: MIN_ISR, value });
}

/** The records that give `topics` the default for the replicas that they have in `image`. */
export function defaultMinIsrRecords(image: MetadataImage, topics: Iterable<TopicImage>): MetadataRecord[] {
  const records: MetadataRecord[] = [];
  for (const { name, partitions } of topics) {
    const stored = image.configs.topic(name).get(MIN_ISR) ?? null;
    if (stored !== null && stored !== UNSET_FOR_TOPIC) continue;
    const factor = partitions.reduce((most, each) => Math.max(most, lastingReplicas(each)), 0);
    const wanted = needsTwo(image, factor) ? UNSET_FOR_TOPIC : null;
    if (wanted !== stored && records.push(minIsrRecord(name, wanted)) === RECORDS_MAX) break;
  }
  return records;
}

/** The lower of the counts before and after a reassignment. */
function lastingReplicas({ replicas, addingReplicas, removingReplicas }: PartitionRegistration): number {
  return replicas.length - Math.max(addingReplicas.length, removingReplicas.length);
}
