import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { ShareCoordinator } from '../../coordinator/share-coordinator.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { SharePartitionManager } from '../../share-delivery/share-partition-manager.ts';
import type { GroupLag } from './group-lag.ts';

/** The most group and topic pairs to report. Clients choose the group ids. */
const SUMS_MAX = 10_000;

interface Backlog {
  readonly labels: string;
  records: number;
  seconds: number;
}

/** The backlog of the share groups with state on this broker, by group and topic. */
export function shareGroupMetrics(
  coordinator: ShareCoordinator,
  groupLag: GroupLag,
  metadata: () => MetadataImage,
): MetricSource {
  return function* write(page) {
    /** By topic, then by group. */
    const backlogs = new Map<string, Map<string, Backlog>>();
    let count = 0;
    for (const { groupId, topicId, partition, startOffset } of coordinator.startOffsets()) {
      yield;
      const topic = metadata().topics.byId.get(topicId)?.name;
      const lag = topic === undefined ? undefined : groupLag.lagOf({ topic, partition }, startOffset);
      if (topic === undefined || lag === undefined) continue;
      const ofTopic = backlogs.get(topic) ?? new Map<string, Backlog>();
      let backlog = ofTopic.get(groupId);
      if (backlog === undefined) {
        if (count >= SUMS_MAX) continue;
        count++;
        backlog = { labels: metricLabels({ sharegroup: groupId, topic }), records: 0, seconds: 0 };
        backlogs.set(topic, ofTopic.set(groupId, backlog));
      }
      backlog.records += lag.records;
      backlog.seconds = Math.max(backlog.seconds, lag.seconds);
    }
    yield;
    const all = [...backlogs.values()].flatMap(ofTopic => [...ofTopic.values()]);
    page.open(
      'odradek_sharegroup_backlog',
      'gauge',
      'Records of a topic from the first that a share group has not done with.',
    );
    for (const { labels, records } of all) page.add(records, labels);
    yield;
    page.open(
      'odradek_sharegroup_backlog_seconds',
      'gauge',
      'For how long the first record that a share group has not done with has been there.',
    );
    for (const { labels, seconds } of all) page.add(seconds, labels);
  };
}

/** The dead letters that this broker has not written yet, and those that it has lost, by group and source topic. */
export function deadLetterMetrics(partitions: SharePartitionManager): MetricSource {
  return function* write(page) {
    const counts = new Map<string, number>();
    for (const { groupId, topic, count } of partitions.waitingDeadLetters()) {
      const labels = metricLabels({ sharegroup: groupId, topic });
      if (counts.has(labels) || counts.size < SUMS_MAX) counts.set(labels, (counts.get(labels) ?? 0) + count);
    }
    yield;
    page.open(
      'odradek_sharegroup_dead_letters_waiting',
      'gauge',
      'Records of a topic that a share group has given up and that are not in its dead-letter topic yet.',
    );
    for (const [labels, count] of counts) page.add(count, labels);
    yield;
    page.open(
      'odradek_sharegroup_dead_letters_lost_total',
      'counter',
      'Records of a topic that were deleted or corrupt before a share group wrote their dead letters.',
    );
    for (const { groupId, topic, count } of partitions.lostDeadLetters())
      page.add(count, metricLabels({ sharegroup: groupId, topic }));
  };
}
