import { diff64 } from '../../../common/base/int64.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { QuorumController } from '../../controller/quorum-controller.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { NO_LEADER } from '../../metadata/image/partition-registration.ts';
import type { TopicsImage } from '../../metadata/image/topics-image.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { writeQuantiles } from './quantiles.ts';

/** The cluster as a controller sees it. */
export function controllerMetrics(
  clock: Clock,
  controller: QuorumController,
  metadata: () => MetadataImage,
): MetricSource {
  let counted:
    | { readonly topics: TopicsImage; readonly offline: number; readonly imbalanced: number }
    | undefined;
  return function* write(page) {
    const { cluster, topics, provenance } = metadata();
    if (counted?.topics !== topics) {
      let offline = 0;
      let imbalanced = 0;
      for (const { partitions } of topics.topics()) {
        for (const { leader, replicas } of partitions) {
          if (leader === NO_LEADER) offline++;
          if (leader !== replicas[0]) imbalanced++;
        }
        yield;
      }
      counted = { topics, offline, imbalanced };
    }
    const gauge = (name: string, help: string, value: number | bigint): void =>
      page.gauge(`kafka_controller_kafkacontroller_${name}`, help, value);
    const fenced = [...cluster.brokers.values()].filter(broker => broker.fenced).length;
    const isActive = controller.isActive() ? 1 : 0;
    gauge('activecontrollercount', '1 on the active controller: the sum over all must be 1.', isActive);
    gauge('activebrokercount', 'Brokers that may lead.', cluster.brokers.size - fenced);
    gauge('fencedbrokercount', 'Registered brokers that are down.', fenced);
    gauge('globaltopiccount', 'Topics of the cluster.', topics.size);
    gauge('globalpartitioncount', 'Partitions of the cluster.', topics.partitionCount);
    gauge('offlinepartitionscount', 'Partitions without a leader.', counted.offline);
    gauge('preferredreplicaimbalancecount', 'Partitions not led by their first replica.', counted.imbalanced);
    gauge(
      'lastappliedrecordoffset',
      'The offset of the last metadata record here.',
      provenance.lastContainedOffset,
    );
    const { activity } = controller;
    const lagMs = isActive === 1 ? 0 : Math.max(0, diff64(clock.wallMs(), provenance.lastContainedLogTimeMs));
    gauge('lastappliedrecordlagms', 'The age of that record, ms; 0 on the active controller.', lagMs);
    gauge(
      'metadataerrorcount',
      'Operations of this controller that have failed unexpectedly.',
      activity.errors,
    );
    const events = 'kafka_controller_controllereventmanager';
    page.open(`${events}_eventqueuetimems`, 'gauge', 'Time that an operation of the controller waited, ms.');
    writeQuantiles(page, activity.queueTimes, clock.monotonicMs());
    page.open(
      `${events}_eventqueueprocessingtimems`,
      'gauge',
      'Time that an operation of the controller ran, ms.',
    );
    writeQuantiles(page, activity.processingTimes, clock.monotonicMs());
    page.counter(
      'kafka_controller_controllerstats_uncleanleaderelections_total',
      'Elections by this controller of a leader that may lack records.',
      activity.uncleanElections,
    );
  };
}
