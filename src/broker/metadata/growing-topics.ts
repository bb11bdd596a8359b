import { FACTOR_CHOSEN_KEY } from '../../common/config/dynamic/dynamic-broker-keys.ts';
import { DEFAULT_REPLICAS } from '../../common/config/keys/topic-and-replication-keys.ts';
import { ConfigResourceType } from './config-resource.ts';
import type { MetadataImage } from './image/metadata-image.ts';
import type { PartitionRegistration } from './image/partition-registration.ts';
import type { TopicImage } from './image/topics-image.ts';
import { hasMark } from './marked-ids.ts';
import { type MetadataRecord, metadataRecord } from './records/metadata-record.ts';

/** In a topic's id: it got the default replication factor while the cluster had too few brokers for that. */
export const AWAITS_BROKERS = 'awaits brokers';

/** Whether `topic` should get replicas on further brokers, up to the default number. */
export function awaitsBrokers({ configs }: MetadataImage, { id, name }: TopicImage): boolean {
  return (
    configs.topic(name).get(FACTOR_CHOSEN_KEY)?.trim().toLowerCase() !== 'true' && hasMark(AWAITS_BROKERS, id)
  );
}

/** The records that end the growth of the topics from which the reassignments in `changes` take replicas away. */
export function factorChosenRecords(
  image: MetadataImage,
  changes: readonly MetadataRecord[],
): MetadataRecord[] {
  const lowered = new Set<TopicImage>();
  for (const { type, data } of changes) {
    if (type !== 'PartitionChangeRecord') continue;
    const topic = image.topics.topicById(data.topicId)!;
    const old = topic.partitions[data.partitionId]!;
    const replicas = data.replicas ?? old.replicas;
    const count = targetCount({ replicas, removingReplicas: data.removingReplicas ?? old.removingReplicas });
    if (count < Math.min(targetCount(old), DEFAULT_REPLICAS)) lowered.add(topic);
  }
  return [...lowered]
    .filter(topic => awaitsBrokers(image, topic))
    .map(({ name }) =>
      metadataRecord('ConfigRecord', {
        resourceType: ConfigResourceType.TOPIC,
        resourceName: name,
        name: FACTOR_CHOSEN_KEY,
        value: 'true',
      }),
    );
}

function targetCount({
  replicas,
  removingReplicas,
}: Pick<PartitionRegistration, 'replicas' | 'removingReplicas'>): number {
  return replicas.length - removingReplicas.length;
}
