import type { NetworkClient } from '../../../../common/client/connection/network-client.ts';
import { hasBackupKey } from '../../../backup/format/backup-key.ts';
import { isExcluded } from '../../../backup/rounds/excluded-topics.ts';
import type { TopicPartition } from '../../../log/format/topic-partition.ts';
import { HealthMonitor } from '../../../healing/health/health-monitor.ts';
import { logEndsOf } from '../../../healing/health/log-ends.ts';
import { CutOffBroker } from '../../../healing/health/cut-off-broker.ts';
import { BrokerRepairer } from '../../../healing/repair/broker-repairer.ts';
import { declareCorruptUnfit, scrubConfigOf } from '../../../healing/corruption/corrupt-replicas.ts';
import { probeBroker } from '../../../healing/health/probe-broker.ts';
import type { BrokerFeature } from './broker-feature.ts';
import { type BrokerContext, FETCH_FRAME_MAX_BYTES, type LoadedBroker } from '../broker-context.ts';
import type { BrokerLifecycleOptions } from '../../../membership/broker-lifecycle-manager.ts';
import type { HealingRecorder } from '../../../../common/base/healing.ts';

/** The scrubber, the repair of corrupt logs, and the evidence by which the controller moves and elects leaders. */
export class HealingFeature implements BrokerFeature {
  readonly logOptions;
  private readonly context: BrokerContext;
  private monitor: HealthMonitor | undefined;
  /** The connections of the monitor. */
  private probes: NetworkClient | undefined;
  private repairer: BrokerRepairer | undefined;

  constructor(context: BrokerContext, healing: HealingRecorder, hasTier: boolean) {
    const { config, metadata } = context;
    this.context = context;
    const isOnlyReplica = ({ topic, partition }: TopicPartition): boolean =>
      metadata().topics.partition(topic, partition)?.replicas.length === 1;
    this.logOptions = {
      healing,
      scrubConfig: () => scrubConfigOf(config()),
      mayRepair: () => config().boolean('healing.repair.enable'),
      isOnlyReplica,
      isBackedUp: ({ topic }) => hasBackupKey(config()) && !isExcluded(config(), topic),
      hasCopies: partition => hasTier || !isOnlyReplica(partition),
    } satisfies BrokerFeature['logOptions'];
  }

  /** Returns the feature's part in the heartbeats. */
  heartbeatOptions(): Pick<BrokerLifecycleOptions, 'health' | 'logEnds' | 'onSessionLost'> {
    const { runtime, logger, nodeId, staticConfig, config, metadata, parts } = this.context;
    const replicas = () => parts().services.replicaManager;
    const cutOff = new CutOffBroker(runtime.clock, logger, {
      brokerId: nodeId,
      healing: this.logOptions.healing,
      sessionTimeoutMs: staticConfig.int('broker.session.timeout.ms'),
      isEnabled: () => config().boolean('healing.handover.enable'),
      partitions: () => replicas().partitions(),
      connections: () => parts().socketServer.openConnections(),
    });
    return {
      onSessionLost: () => cutOff.onSessionLost(),
      health: {
        report: () => this.monitor?.report() ?? null,
        onAdvice: advice => {
          this.monitor?.onAdvice(advice);
          replicas().onAdvice(advice);
        },
      },
      logEnds: wanted =>
        logEndsOf(
          wanted,
          metadata().topics,
          (topic, index) => {
            const partition = replicas().partition(topic, index);
            return partition?.isOffline === false ? partition.log : undefined;
          },
          parts().services.logManager.hasAllConfirmed,
        ),
    };
  }

  attach({ services: { logManager, replicaManager }, lifecycle }: LoadedBroker): void {
    const { runtime, nodeId, metadata, connect, addressOf } = this.context;
    const probes = connect('probe');
    this.probes = probes;
    this.monitor = new HealthMonitor(runtime, {
      brokerId: nodeId,
      cluster: () => metadata().cluster,
      logs: () => logManager.allLogs,
      directoryIdOf: logDir => logManager.directoryIdOf(logDir),
      unfit: replicaManager.unfit,
      probe: (id, timeoutMs) => probeBroker(probes, nodeId, addressOf(id), timeoutMs),
      onReportDue: () => lifecycle.onHealthChanged(),
    });
    declareCorruptUnfit(logManager, replicaManager.unfit);
  }

  start(): void {
    const { parts, connect } = this.context;
    this.repairer = new BrokerRepairer(parts().services, connect('repair', FETCH_FRAME_MAX_BYTES));
    this.repairer.start();
  }

  stop(): Promise<void> | undefined {
    return this.repairer?.stop();
  }

  close(): void {
    this.probes?.close();
  }
}
