import { type MetricPage, metricLabels } from '../../../common/base/metrics/metric-page.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { SocketServer } from '../network/socket-server.ts';
import { CatchUpWatch } from './catch-up-watch.ts';
import type { Readiness } from './metrics-listener.ts';
import { configMetrics } from './config-metrics.ts';
import { corruptionMetrics } from './corruption-metrics.ts';
import { diskMetrics } from './disk-metrics.ts';
import { fetchMetrics } from './fetch-metrics.ts';
import { GroupLag } from './group-lag.ts';
import { groupMetrics } from './group-metrics.ts';
import { mirrorMetrics } from './mirror-metrics.ts';
import type { NodeMetrics } from './node-metrics.ts';
import { quotaMetrics } from './quota-metrics.ts';
import { replicaMetrics } from './replica-metrics.ts';
import { deadLetterMetrics, shareGroupMetrics } from './share-group-metrics.ts';
import { tierMetrics } from './tier-metrics.ts';
import { topicStateMetrics } from './topic-state-metrics.ts';
import { transactionMetrics } from './transaction-metrics.ts';
import { volumeQueueMetrics } from './volume-queue-metrics.ts';

/** Apache Kafka's numbers for the states of a broker. */
const BrokerState = { STARTING: 1, RUNNING: 3, PENDING_CONTROLLED_SHUTDOWN: 6 } as const;

/** The broker's part of the node's metrics. */
export class BrokerMetrics {
  private readonly broker: BrokerServices;
  private readonly catchUp: CatchUpWatch;
  private readonly groupLag: GroupLag;
  private isServing = false;

  constructor(metrics: NodeMetrics, broker: BrokerServices, socketServer: SocketServer) {
    const { runtime, nodeId, replicaManager, logManager, quotas } = broker;
    const { groupCoordinator, shareCoordinator, transactionCoordinator } = broker;
    this.broker = broker;
    this.catchUp = new CatchUpWatch(runtime.timers, nodeId, replicaManager);
    this.groupLag = new GroupLag(broker);
    const { registry } = metrics;
    metrics.addSocketServer(socketServer);
    registry.add(page => this.writeState(page));
    registry.add(replicaMetrics(replicaManager));
    registry.add(fetchMetrics(runtime.clock, replicaManager));
    registry.add(topicStateMetrics(nodeId, broker.metadata));
    registry.add(groupMetrics(groupCoordinator, this.groupLag, broker.metadata));
    registry.add(shareGroupMetrics(shareCoordinator, this.groupLag, broker.metadata));
    registry.add(page => deadLetterMetrics(broker.sharePartitions)(page));
    registry.add(transactionMetrics(runtime.clock, transactionCoordinator));
    registry.add(quotaMetrics(quotas));
    registry.add(configMetrics(broker));
    registry.add(tierMetrics(broker));
    registry.add(mirrorMetrics(broker));
    registry.add(diskMetrics(broker));
    registry.add(volumeQueueMetrics(broker.logManager));
    registry.add(corruptionMetrics(runtime.clock, logManager));
    registry.add(page => broker.recordChecks.write(page));
    registry.add(page => broker.clientTelemetry.write(page));
  }

  /** Call it when the broker serves requests. */
  start(): void {
    this.isServing = true;
    this.catchUp.start();
    this.groupLag.start();
  }

  close(): void {
    this.catchUp.close();
    this.groupLag.close();
  }

  private *writeState(page: MetricPage): Iterable<void> {
    const { metadata, nodeId, config } = this.broker;
    const registration = metadata().cluster.brokers.get(nodeId);
    let state: number = this.isServing ? BrokerState.RUNNING : BrokerState.STARTING;
    if (this.isServing && registration?.inControlledShutdown === true)
      state = BrokerState.PENDING_CONTROLLED_SHUTDOWN;
    const help = 'The state of the broker: 1 starting, 3 running, 6 shutting down.';
    page.gauge('kafka_server_kafkaserver_brokerstate', help, state);
    page.open('kafka_broker_info', 'gauge', 'The id of this broker, and its address for other brokers.');
    const endpoint = registration?.listeners.get(config.interBrokerListenerName);
    if (endpoint !== undefined)
      page.add(1, metricLabels({ id: nodeId, address: formatHostAndPort(endpoint) }));
    yield;
  }

  /** The reasons why a broker that serves requests is not ready; empty if it is ready. */
  readinessProblems(kind: Readiness): string[] {
    const { metadata, nodeId } = this.broker;
    const problems: string[] = [];
    if (!metadata().cluster.isActive(nodeId)) {
      problems.push('the controller has fenced this broker, or it is not registered');
    }
    const lacking = this.catchUp.lacking(kind);
    if (lacking > 0)
      problems.push(`${lacking} replicas are not in sync${kind === 'strict' ? '' : ' yet since the start'}`);
    // A catalog or a store that fails does so on all brokers, and local records are still served.
    if (kind !== 'clients' && this.broker.tier?.catalog.isStarting === true)
      problems.push('the catalog of remote segments is being read');
    return problems;
  }
}
