import { MetricPage, metricLabels, partitionLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { NO_LEADER, type PartitionRegistration } from '../../metadata/image/partition-registration.ts';
import type { TopicsImage } from '../../metadata/image/topics-image.ts';

const PARTITION_GAUGES: readonly [
  name: string,
  help: string,
  value: (state: PartitionRegistration) => number | boolean,
][] = [
  ['leader', 'The id of the leader of a partition; -1 if it has none.', ({ leader }) => leader],
  [
    'leader_is_preferred',
    'Whether the first replica leads.',
    ({ leader, replicas }) => leader === replicas[0],
  ],
  ['replicas', 'Replicas of a partition.', ({ replicas }) => replicas.length],
  ['in_sync_replica', 'Replicas in the ISR.', ({ isr }) => isr.length],
  [
    'under_replicated_partition',
    'Whether replicas are missing in the ISR.',
    ({ isr, replicas }) => isr.length < replicas.length,
  ],
];

/**
 * The topics of the cluster, with the names of kafka_exporter. Each sample comes from one broker: the leader of the
 * partition, or for a partition without a leader the active broker with the lowest id. The number of a topic's
 * partitions comes from the broker that publishes its partition 0.
 */
export function topicStateMetrics(nodeId: number, metadata: () => MetadataImage): MetricSource {
  // The text changes only with the metadata, and is long on a broker with many partitions.
  let written:
    | { readonly topics: TopicsImage; readonly isFirst: boolean; readonly parts: string[] }
    | undefined;
  return function* write(page) {
    const { topics, cluster } = metadata();
    const isFirst = nodeId === Math.min(...[...cluster.brokers.keys()].filter(id => cluster.isActive(id)));
    if (written?.topics !== topics || written.isFirst !== isFirst) {
      const own = new MetricPage();
      const parts: string[] = [];
      for (const _ of writeTopics(
        own,
        topics,
        ({ leader }) => leader === nodeId || (isFirst && leader === NO_LEADER),
      )) {
        parts.push(own.take());
        yield;
      }
      written = { topics, isFirst, parts: [...parts, own.take()] };
    }
    for (const part of written.parts) {
      page.addText(part);
      yield;
    }
  };
}

function* writeTopics(
  page: MetricPage,
  topics: TopicsImage,
  isOwn: (state: PartitionRegistration) => boolean,
): Iterable<void> {
  const own: [labels: string, state: PartitionRegistration][] = [];
  page.open('kafka_topic_partitions', 'gauge', 'Partitions of a topic.');
  for (const { name: topic, partitions } of topics.topics()) {
    for (const [partition, state] of partitions.entries()) {
      if (isOwn(state)) {
        if (partition === 0) page.add(partitions.length, metricLabels({ topic }));
        own.push([partitionLabels(topic, partition), state]);
      }
      yield;
    }
  }
  for (const [name, help, value] of PARTITION_GAUGES) {
    page.open(`kafka_topic_partition_${name}`, 'gauge', help);
    for (const [labels, state] of own) {
      page.add(value(state), labels);
      yield;
    }
  }
}
