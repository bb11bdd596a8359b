import type { Offset } from '../../../common/base/int64.ts';
import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import { MIRROR_STATE_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { GroupLag, Lag } from './group-lag.ts';

/** Limits, because clients choose group ids: on the sums per group and topic, and on the partitions with details. */
const SUMS_MAX = 10_000;
const PARTITIONS_MAX = 20_000;

/** The states that Apache Kafka counts. */
const CLASSIC_STATES = ['PreparingRebalance', 'CompletingRebalance', 'Stable', 'Empty', 'Dead'];

interface Row {
  readonly labels: string;
  readonly offset: Offset;
  readonly lag: Lag | undefined;
}

interface Sum {
  readonly labels: string;
  records: number;
  seconds: number;
}

/** The groups of this broker and their lag, under the metric names of kafka_exporter. */
export function groupMetrics(
  coordinator: GroupCoordinator,
  groupLag: GroupLag,
  metadata: () => MetadataImage,
): MetricSource {
  return function* write(page) {
    const states = new Map<string, number>();
    const rows: Row[] = [];
    const sums: Sum[] = [];
    let groups = 0;
    let offsetCount = 0;
    for (const { groupId, state, hadMembers, offsets } of coordinator.groupOffsets()) {
      groups++;
      if (state !== undefined) states.set(state, (states.get(state) ?? 0) + 1);
      offsetCount += offsets.length;
      let sum: Sum | undefined;
      let sumOf: string | undefined;
      for (const { topic, partition, committedOffset, isOverdue } of offsets) {
        // An abandoned group must raise no alert, and must not use up the limits.
        if (isOverdue) continue;
        if (topic !== sumOf) {
          sumOf = topic;
          sum = { labels: metricLabels({ consumergroup: groupId, topic }), records: 0, seconds: 0 };
          if (sums.length < SUMS_MAX) sums.push(sum);
        }
        // Offsets that a mirror has copied show the age of its checkpoint, and no consumer here is behind.
        const isCopied = !hadMembers && metadata().configs.topic(topic).has(MIRROR_STATE_KEY);
        const lag = isCopied ? undefined : groupLag.lagOf({ topic, partition }, committedOffset);
        sum!.records += lag?.records ?? 0;
        sum!.seconds = Math.max(sum!.seconds, lag?.seconds ?? 0);
        if (rows.length >= PARTITIONS_MAX) continue;
        const labels = metricLabels({ consumergroup: groupId, topic, partition });
        rows.push({ labels, offset: committedOffset, lag });
      }
      yield;
    }
    const manager = 'kafka_coordinator_group_groupmetadatamanager';
    page.gauge(`${manager}_numgroups`, 'Groups of this broker.', groups);
    page.gauge(`${manager}_numoffsets`, 'Partitions for which they have committed.', offsetCount);
    for (const state of CLASSIC_STATES) {
      const name = `${manager}_numgroups${state.toLowerCase()}`;
      page.gauge(name, `Groups in the state ${state}.`, states.get(state) ?? 0);
    }
    yield;
    page.open('kafka_consumergroup_current_offset', 'gauge', 'What a group has committed.');
    for (const { labels, offset } of rows) page.add(offset, labels);
    yield;
    page.open('kafka_consumergroup_lag', 'gauge', 'Records that a group has not committed.');
    for (const { labels, lag } of rows) if (lag !== undefined) page.add(lag.records, labels);
    yield;
    page.open(
      'kafka_consumergroup_lag_seconds',
      'gauge',
      'For how long the first record that a group has not committed has been there.',
    );
    for (const { labels, lag } of rows) if (lag !== undefined) page.add(lag.seconds, labels);
    yield;
    page.open('kafka_consumergroup_lag_sum', 'gauge', 'Records of a topic that a group has not committed.');
    for (const { labels, records } of sums) page.add(records, labels);
    page.open('kafka_consumergroup_lag_seconds_max', 'gauge', 'The longest lag of a group in a topic.');
    for (const { labels, seconds } of sums) page.add(seconds, labels);
  };
}
