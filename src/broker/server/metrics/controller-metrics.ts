import { diff64 } from '../../../common/base/int64.ts';
import { metricLabels } from '../../../common/base/metrics/metric-page.ts';
import type { MetricSource } from '../../../common/base/metrics/metrics-registry.ts';
import type { QuorumController } from '../../controller/quorum-controller.ts';
import { drainedNodes, drainedSinceMs } from '../../metadata/drain-marks.ts';
import { NO_LEADER } from '../../metadata/image/partition-registration.ts';
import type { TopicsImage } from '../../metadata/image/topics-image.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { QuorumStatus } from '../../raft/core/ready.ts';
import type { NodeServices } from '../services/node-services.ts';
import { writeQuantiles } from './quantiles.ts';

/** A running voter fetches several times within this period. */
const SILENT_MS = 5_000;

/** The cluster as a controller sees it. */
export function controllerMetrics(
  clock: Clock,
  controller: QuorumController,
  node: Pick<NodeServices, 'metadata' | 'quorum'>,
): MetricSource {
  let counted:
    | {
        readonly topics: TopicsImage;
        readonly offline: number;
        readonly imbalanced: number;
        readonly holders: ReadonlySet<number>;
      }
    | undefined;
  return function* write(page) {
    const image = node.metadata();
    const { cluster, topics, provenance } = image;
    if (counted?.topics !== topics) {
      let offline = 0;
      let imbalanced = 0;
      const holders = new Set<number>();
      for (const { partitions } of topics.topics()) {
        for (const { leader, replicas } of partitions) {
          if (leader === NO_LEADER) offline++;
          if (leader !== replicas[0]) imbalanced++;
          for (const id of replicas) holders.add(id);
        }
        yield;
      }
      counted = { topics, offline, imbalanced, holders };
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
    page.open(
      'odradek_node_missing',
      'gauge',
      'On the active controller, 1 for each fenced broker with replicas, and each silent voter if one more would end the majority.',
    );
    if (controller.isActive()) {
      const away = [...counted.holders].filter(id => cluster.broker(id)?.fenced !== false);
      for (const id of new Set([...away, ...missedVoters(node.quorum.status())]))
        page.add(1, metricLabels({ node_id: id }));
    }
    page.open(
      'odradek_node_drained_seconds',
      'gauge',
      'On the active controller, the time for which each drained node has been drained.',
    );
    for (const id of controller.isActive() ? drainedNodes(image, node.quorum.status().voters.ids) : []) {
      const nowMs = clock.wallMs();
      const ageMs = Math.max(0, nowMs - (drainedSinceMs(image.configs, id) ?? nowMs));
      page.add(Math.floor(ageMs / 1_000), metricLabels({ node_id: id }));
    }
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

/** The ids of the silent voters, if the quorum would lose its majority with one more. */
function missedVoters({ leaderId, voters, replicas }: QuorumStatus): number[] {
  const fetchedMs = (id: number | undefined): number =>
    replicas.find(each => each.isVoter && each.id === id)?.lastFetchMs ?? -1;
  const silent = voters.ids.filter(
    id => fetchedMs(id) < 0 || fetchedMs(leaderId) - fetchedMs(id) > SILENT_MS,
  );
  return 2 * (voters.ids.length - silent.length - 1) > voters.ids.length ? [] : silent;
}
