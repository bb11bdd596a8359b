import { diff64, type Offset } from '../../../common/base/int64.ts';
import { type MetricPage, metricLabels, partitionLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { TopicTraffic } from '../../replication/topic-traffic.ts';

type TrafficField = [field: keyof TopicTraffic, name: string, help: string];

/** The names of Apache Kafka's BrokerTopicMetrics, which it has for each topic and for all. */
const TOPIC_TRAFFIC: readonly TrafficField[] = [
  ['messagesIn', 'messagesin', 'Records that producers have appended.'],
  ['bytesIn', 'bytesin', 'Bytes that producers have appended.'],
  ['bytesOut', 'bytesout', 'Bytes that consumers have fetched.'],
  ['bytesRejected', 'bytesrejected', 'Bytes of batches that were refused because they are too large.'],
  ['produceRequests', 'totalproducerequests', 'Appends to a partition by producers.'],
  ['failedProduceRequests', 'failedproducerequests', 'Appends to a partition that failed.'],
  ['fetchRequests', 'totalfetchrequests', 'Answers to a fetch for a partition.'],
  ['failedFetchRequests', 'failedfetchrequests', 'Answers to a fetch for a partition with an error.'],
];
/** Traffic metrics that are counted only for all topics together. */
const BROKER_TRAFFIC: readonly TrafficField[] = [
  ['produceConversions', 'producemessageconversions', 'Appends to a partition in an old message format.'],
  ['fetchConversions', 'fetchmessageconversions', 'Answers for a partition in an old message format.'],
  ['replicationBytesIn', 'replicationbytesin', 'Bytes that this broker has fetched as a follower.'],
  ['replicationBytesOut', 'replicationbytesout', 'Bytes that followers have fetched.'],
];

/** A partition without a value has no sample. */
type PartitionGauge = [
  name: string,
  help: string,
  value: (partition: Partition) => Offset | boolean | undefined,
];

/** Gauges of each local replica. The partition state gauges are 0 on followers, as in Apache Kafka. */
const REPLICA_GAUGES: readonly PartitionGauge[] = [
  ['kafka_log_log_size', 'Bytes of a log.', ({ log }) => log?.sizeInBytes ?? 0],
  ['kafka_log_log_numlogsegments', 'Segments of a log.', ({ log }) => log?.segments.all.length ?? 0],
  ['kafka_log_log_logstartoffset', 'The first offset of a log.', ({ log }) => log?.logStartOffset ?? 0],
  ['kafka_log_log_logendoffset', 'The offset after the last one.', ({ log }) => log?.logEndOffset ?? 0],
  [
    'kafka_cluster_partition_underreplicated',
    'Whether followers are missing in the ISR.',
    partition => partition.isUnderReplicated,
  ],
  [
    'kafka_cluster_partition_underminisr',
    'Whether the ISR is smaller than min.insync.replicas: acks=all fails.',
    partition => partition.isLeader && partition.isUnderMinIsr,
  ],
  [
    'kafka_cluster_partition_atminisr',
    'Whether the ISR is as small as min.insync.replicas allows.',
    isAtMinIsr,
  ],
  [
    'kafka_cluster_partition_insyncreplicascount',
    'Replicas in the ISR.',
    partition => (partition.isLeader ? partition.partitionState.isr.length : 0),
  ],
  [
    'kafka_cluster_partition_replicascount',
    'Replicas.',
    partition => (partition.isLeader ? partition.registration.replicas.length : 0),
  ],
  [
    'kafka_cluster_partition_laststableoffsetlag',
    'Committed records behind the first open transaction.',
    ({ log }) => (log === undefined ? 0 : diff64(log.highWatermark, log.lastStableOffset)),
  ],
];

/** Gauges that only the leader of a partition has, with the names of the exporters that ask a cluster for them. */
const LEADER_GAUGES: readonly PartitionGauge[] = [
  [
    'kafka_topic_partition_current_offset',
    'The high watermark of a partition, without the records that a delay holds back.',
    ({ isLeader, log }) => (isLeader ? log?.knownVisibleEnd : undefined),
  ],
  [
    'kafka_topic_partition_oldest_offset',
    'The first offset of a partition.',
    ({ isLeader, log }) => (isLeader ? (log?.logStartOffset ?? 0) : undefined),
  ],
];

function isAtMinIsr(partition: Partition): boolean {
  return partition.isLeader && partition.partitionState.isr.length === partition.effectiveMinIsr;
}

/** The traffic, the logs and the replicas of a broker. */
export function replicaMetrics(replicaManager: ReplicaManager): MetricSource {
  return function* write(page) {
    yield* writeTraffic(page, replicaManager);
    const partitions: Partition[] = [];
    const labels: string[] = [];
    for (const partition of replicaManager.partitions()) {
      const { topic, partition: index } = partition.topicPartition;
      partitions.push(partition);
      labels.push(partitionLabels(topic, index));
      yield;
    }
    yield* writeSummary(page, replicaManager, partitions);
    for (const [name, help, value] of [...REPLICA_GAUGES, ...LEADER_GAUGES]) {
      page.open(name, 'gauge', help);
      for (let index = 0; index < partitions.length; index++) {
        const sample = value(partitions[index]!);
        if (sample !== undefined) page.add(sample, labels[index]);
        yield;
      }
    }
  };
}

function* writeTraffic(page: MetricPage, replicaManager: ReplicaManager): Iterable<void> {
  const { traffic } = replicaManager;
  const topics = Array.from(
    replicaManager.trafficByTopic(),
    ([topic, ofTopic]) => [metricLabels({ topic }), ofTopic] as const,
  );
  for (const [field, name, help] of TOPIC_TRAFFIC) {
    page.open(`kafka_server_brokertopicmetrics_${name}_total`, 'counter', `${help} Without topic: of all.`);
    page.add(traffic[field]);
    for (const [labels, ofTopic] of topics) {
      page.add(ofTopic[field], labels);
      yield;
    }
  }
  for (const [field, name, help] of BROKER_TRAFFIC) {
    page.counter(`kafka_server_brokertopicmetrics_${name}_total`, help, traffic[field]);
  }
}

function* writeSummary(
  page: MetricPage,
  replicaManager: ReplicaManager,
  partitions: readonly Partition[],
): Iterable<void> {
  function* count(isCounted: (partition: Partition) => boolean): Generator<void, number> {
    let counted = 0;
    for (const partition of partitions) {
      if (isCounted(partition)) counted++;
      yield;
    }
    return counted;
  }
  const gauge = (name: string, help: string, value: number): void =>
    page.gauge(`kafka_server_replicamanager_${name}`, help, value);
  gauge('partitioncount', 'Replicas on this broker.', partitions.length);
  gauge('leadercount', 'Partitions that this broker leads.', yield* count(({ isLeader }) => isLeader));
  gauge(
    'offlinereplicacount',
    'Replicas whose log directory has failed.',
    yield* count(({ isOffline }) => isOffline),
  );
  gauge(
    'underreplicatedpartitions',
    'Partitions led here whose followers are not all in sync.',
    yield* count(({ isUnderReplicated }) => isUnderReplicated),
  );
  gauge(
    'underminisrpartitioncount',
    'Partitions led here with fewer replicas in sync than min.insync.replicas: acks=all fails.',
    yield* count(partition => partition.isLeader && partition.isUnderMinIsr),
  );
  gauge(
    'atminisrpartitioncount',
    'Partitions led here that cannot lose another replica.',
    yield* count(isAtMinIsr),
  );
  gauge(
    'reassigningpartitions',
    'Partitions led here whose replicas are being moved.',
    yield* count(({ isLeader, registration }) => {
      const { addingReplicas, removingReplicas } = registration;
      return isLeader && (addingReplicas.length > 0 || removingReplicas.length > 0);
    }),
  );
  const { expands, shrinks, failures } = replicaManager.isrChanges;
  const counter = (name: string, help: string, value: number): void =>
    page.counter(`kafka_server_replicamanager_${name}_total`, help, value);
  counter('isrexpands', 'Followers that joined the ISR of a partition led here.', expands);
  counter('isrshrinks', 'Changes of an ISR led here that dropped followers.', shrinks);
  counter('failedisrupdates', 'Changes of an ISR that the controller did not take.', failures);
}
