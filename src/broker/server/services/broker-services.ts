import type { ConnectionUse } from '../network/connection-limits.ts';
import type { CauseJournal } from '../../../common/base/cause-journal.ts';
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts';
import type { RetryingStatePersister } from '../../coordinator/share-state/share-state-persister.ts';
import type { ShareCoordinator } from '../../coordinator/share-coordinator.ts';
import type { TransactionCoordinator } from '../../coordinator/transaction-coordinator.ts';
import type { BrokerLogManager } from './broker-log-manager.ts';
import type { BatchOffloader } from '../../log/append/batch-offloader.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { CreateTopics } from '../../auto-topics/auto-topic-creator.ts';
import type { SharePartitionManager } from '../../share-delivery/share-partition-manager.ts';
import type { BrokerToControllerChannel } from '../../channels/controller/broker-to-controller-channel.ts';
import type { ForwardingManager } from './forwarding-manager.ts';
import type { OpenLeaderChannel } from '../../channels/leader/leader-channel.ts';
import type { LeadershipConfirmer } from '../../channels/controller/leadership-confirmer.ts';
import type { RequestContext } from '../network/request-context.ts';
import type { NodeServices } from './node-services.ts';
import type { BrokerMirrors } from '../../mirror/broker-mirrors.ts';
import type { RecordChecks } from '../../record-checks/record-checks.ts';
import type { ClientTelemetry } from '../../telemetry/client-telemetry.ts';
import type { RecentTraffic } from '../quotas/recent-traffic.ts';
import type { RefusedWrites } from './refused-writes.ts';
import type { BrokerTier } from './broker-tier.ts';

/** The parts of a running broker that request handlers use. */
export interface BrokerServices extends NodeServices {
  /** Sends this broker's own requests to the active controller. */
  readonly controllerChannel: BrokerToControllerChannel;
  /** Asks controllers on behalf of clients. It has its own connections, so that a slow answer delays nothing else. */
  readonly controllerQueries: BrokerToControllerChannel;
  /** Opens a channel for requests to the leaders of partitions. The caller closes it. */
  readonly openLeaderChannel: OpenLeaderChannel;
  /** Forwards requests of clients to the active controller. */
  readonly forwarding: ForwardingManager;
  /** This broker's recent decisions and their causes. */
  readonly causes: CauseJournal;
  /**
   * Asks the controller in the background to create topics that `client`, or this broker itself, needs. Ignores topics
   * whose creation is in progress. `create` replaces the default creation, which uses the default settings and the
   * rights of this broker.
   */
  autoCreateTopics(names: readonly string[], client?: RequestContext, create?: CreateTopics): void;
  /** The reason why the last {@link autoCreateTopics} of a topic failed; `undefined` if it did not fail. */
  topicCreationFailure(name: string): string | undefined;
  readonly replicaManager: ReplicaManager;
  /** The traffic of clients, users and topics, for `odradek top`. */
  readonly traffic: RecentTraffic;
  readonly refusedWrites: RefusedWrites;
  readonly logManager: BrokerLogManager;
  /** Checks produced batches in worker threads while they would keep the event loop busy. */
  readonly batchOffloader: BatchOffloader;
  /** Checks the produced records of topics that demand valid ones. */
  readonly recordChecks: RecordChecks;
  readonly leadership: Pick<LeadershipConfirmer, 'confirm'>;
  readonly groupCoordinator: GroupCoordinator;
  readonly transactionCoordinator: TransactionCoordinator;
  /** Keeps the state of share groups for the partitions of `__share_group_state` that this broker leads. */
  readonly shareCoordinator: ShareCoordinator;
  /** Sends requests to the share coordinators of the cluster, including this broker's. */
  readonly shareStatePersister: RetryingStatePersister;
  /** The metrics that clients push. */
  readonly clientTelemetry: ClientTelemetry;
  /** Share groups on the partitions that this broker leads. */
  readonly sharePartitions: SharePartitionManager;
  readonly mirrors: BrokerMirrors;
  readonly connectionUses: () => readonly ConnectionUse[];
  /** `undefined` if the broker has no tiered storage. */
  readonly tier?: BrokerTier | undefined;
}
