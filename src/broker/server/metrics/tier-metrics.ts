import { type MetricPage, metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import { tierOf } from '../../tiered/local/log-tier.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { PartitionTierStatus } from '../../tiered/manager/tier-status.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { BrokerTier } from '../services/broker-tier.ts';

const TOPIC_METRICS = 'kafka_server_brokertopicmetrics_';

/** Apache Kafka's gauges of the partitions that a broker leads, for each topic and for all. */
const TOPIC_GAUGES: readonly [name: string, help: string, value: (status: PartitionTierStatus) => number][] =
  [
    ['remotelogsizebytes', 'Bytes in the tier.', each => each.remoteBytes],
    ['remotelogmetadatacount', 'Segments in the tier.', each => each.remoteSegments],
    ['remotecopylagbytes', 'Bytes of closed segments that are not copied yet.', each => each.copyLagBytes],
    ['remotecopylagsegments', 'Closed segments that are not copied yet.', each => each.copyLagSegments],
    ['remotedeletelagbytes', 'Bytes in the tier that are due for deletion.', each => each.deleteLagBytes],
    [
      'remotedeletelagsegments',
      'Segments in the tier that are due for deletion.',
      each => each.deleteLagSegments,
    ],
  ];

/** Apache Kafka's counters, for all topics together. */
const COUNTERS: readonly [name: string, help: string, value: (tier: BrokerTier) => number][] = [
  ['remotecopybytes', 'Bytes copied to the tier.', ({ totals }) => totals.copiedBytes],
  [
    'remotecopyrequests',
    'Attempts to copy a segment.',
    ({ totals }) => totals.copiedSegments + totals.copyErrors,
  ],
  ['remotecopyerrors', 'Attempts to copy a segment that failed.', ({ totals }) => totals.copyErrors],
  ['remotefetchbytes', 'Bytes that clients have read from the tier.', ({ readerStats }) => readerStats.bytes],
  [
    'remotefetchrequests',
    'Reads from the tier.',
    ({ readerStats }) => readerStats.requests + readerStats.errors,
  ],
  ['remotefetcherrors', 'Reads from the tier that failed.', ({ readerStats }) => readerStats.errors],
  [
    'remotedeleterequests',
    'Attempts to delete a segment.',
    ({ totals }) => totals.deletedSegments + totals.deleteErrors,
  ],
  ['remotedeleteerrors', 'Attempts to delete a segment that failed.', ({ totals }) => totals.deleteErrors],
];

/** Tiered storage and the backup. A broker without a tier has none of these metrics. */
export function tierMetrics(broker: BrokerServices): MetricSource {
  return function* write(page) {
    const { tier } = broker;
    if (tier === undefined) return;
    for (const [name, help, value] of COUNTERS)
      page.counter(`${TOPIC_METRICS}${name}_total`, help, value(tier));
    writeHealth(page, tier);
    yield* writeTopics(page, tier, broker.replicaManager);
  };
}

function writeHealth(page: MetricPage, tier: BrokerTier): void {
  const { backup, readerStats, unknownTopics } = tier;
  page.gauge(
    'odradek_tier_store_failing',
    'Whether the check of the store fails.',
    tier.storeProblem !== undefined,
  );
  page.gauge(
    'odradek_tier_catalog_late',
    'Whether __remote_log_metadata is not read to its end.',
    tier.catalog.problem !== undefined,
  );
  page.gauge(
    'odradek_tier_read_only',
    'Whether a restored cluster has not taken the store over.',
    tier.isReadOnly,
  );
  page.gauge(
    'odradek_tier_fenced',
    'Whether the store names another owner, or its owner is corrupt.',
    tier.ownership.problem !== undefined,
  );
  page.gauge('odradek_tier_cache_bytes', 'Remote records and indexes in memory.', readerStats.cacheBytes);
  page.gauge('odradek_tier_running_reads', 'Reads that wait for the store.', readerStats.running);
  page.gauge(
    'odradek_tier_unknown_topics_bytes',
    'Bytes in the tier of topic ids that the cluster does not know. They are kept.',
    unknownTopics.reduce((sum, { remoteBytes }) => sum + remoteBytes, 0),
  );
  page.counter(
    'odradek_tier_copy_throttled_seconds_total',
    'Time for which uploads have waited for the quota.',
    tier.totals.copyThrottledMs / 1000,
  );
  if (backup.state !== 'on') return;
  page.gauge(
    'odradek_backup_age_seconds',
    "The time that a restore would lose of this broker's partitions.",
    backup.ageMs / 1000,
  );
  page.gauge(
    'odradek_backup_size_bytes',
    'Bytes of records in the newest backup of this broker.',
    backup.sizeInBytes,
  );
  page.gauge(
    'odradek_backup_kept_states',
    'States that the backup keeps for the operator, because the cluster has lost their records.',
    backup.keptStates,
  );
}

function* writeTopics(page: MetricPage, tier: BrokerTier, replicaManager: ReplicaManager): Iterable<void> {
  const all = TOPIC_GAUGES.map(() => 0);
  const byTopic = new Map<string, number[]>();
  let failing = 0;
  for (const { log, isLeader, topicPartition } of replicaManager.partitions()) {
    if (!isLeader && log?.isTiered && tierOf(log).remote?.keptCopy !== undefined) failing++;
    const status = log !== undefined && isLeader ? tier.statusOf(log) : undefined;
    if (status !== undefined) {
      const sums = byTopic.get(topicPartition.topic) ?? TOPIC_GAUGES.map(() => 0);
      byTopic.set(topicPartition.topic, sums);
      for (const [slot, [, , value]] of TOPIC_GAUGES.entries()) {
        sums[slot]! += value(status);
        all[slot]! += value(status);
      }
      if (status.problem !== undefined) failing++;
    }
    yield;
  }
  page.gauge(
    'odradek_tier_failing_partitions',
    'Partitions whose copying or deleting does not go on.',
    failing,
  );
  for (const [slot, [name, help]] of TOPIC_GAUGES.entries()) {
    page.open(`${TOPIC_METRICS}${name}`, 'gauge', `${help} Without topic: of all.`);
    page.add(all[slot]!);
    for (const [topic, sums] of byTopic) {
      page.add(sums[slot]!, metricLabels({ topic }));
      yield;
    }
  }
}
