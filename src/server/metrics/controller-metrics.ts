import { metricLabels } from '../../base/metric-page.ts';
import type { MetricSource } from '../../base/metrics-registry.ts';
import type { QuorumController } from '../../controller/quorum-controller.ts';
import type { MetadataImage } from '../../metadata/metadata-image.ts';
import { NO_LEADER } from '../../metadata/partition-registration.ts';
import type { TopicsImage } from '../../metadata/topics-image.ts';
import type { QuorumAccess } from '../quorum/quorum-access.ts';

/** The topics that are looked at before others have their turn. */
const TOPICS_PER_TURN = 50;

/** The cluster as a controller sees it. */
export function controllerMetrics(controller: QuorumController, metadata: () => MetadataImage): MetricSource {
  let counted:
    | { readonly topics: TopicsImage; readonly offline: number; readonly imbalanced: number }
    | undefined;
  return function* write(page) {
    const { cluster, topics, provenance } = metadata();
    if (counted?.topics !== topics) {
      let offline = 0;
      let imbalanced = 0;
      let looked = 0;
      for (const { partitions } of topics.topics()) {
        for (const { leader, replicas } of partitions) {
          if (leader === NO_LEADER) offline++;
          if (leader !== replicas[0]) imbalanced++;
        }
        if (++looked % TOPICS_PER_TURN === 0) yield;
      }
      counted = { topics, offline, imbalanced };
    }
    const gauge = (name: string, help: string, value: number | bigint): void =>
      page.single(`kafka_controller_kafkacontroller_${name}`, 'gauge', help, value);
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
    page.single(
      'kafka_controller_controllerstats_uncleanleaderelections_total',
      'counter',
      'Elections by this controller of a leader that may lack records.',
      controller.uncleanElections,
    );
  };
}

/** The metadata quorum as this node sees it. */
export function quorumMetrics(quorum: QuorumAccess, metadata: () => MetadataImage): MetricSource {
  return function* write(page) {
    const { state, leaderId = -1, epoch, highWatermark = -1 } = quorum.status();
    const gauge = (name: string, help: string, value: number | bigint): void =>
      page.single(`kafka_server_raft_metrics_${name}`, 'gauge', help, value);
    gauge('current_leader', 'The id of the active controller; -1 if none is known.', leaderId);
    gauge('current_epoch', 'The epoch of the quorum.', epoch);
    gauge('high_watermark', 'The committed end of the metadata log.', highWatermark);
    page.open('kafka_server_raft_metrics_current_state_info', 'gauge', 'What this node is in the quorum.');
    page.add(1, metricLabels({ state }));
    yield;
    page.single(
      'kafka_server_broker_metadata_metrics_last_applied_record_offset',
      'gauge',
      'The offset of the last metadata record that this node acts on.',
      metadata().provenance.lastContainedOffset,
    );
  };
}
