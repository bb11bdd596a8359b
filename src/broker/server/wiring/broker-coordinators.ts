import { currentConsumerGroupConfig } from '../../coordinator/group/consumer/consumer-group-config.ts';
import { groupCoordinatorConfigOf } from '../../coordinator/group/common/group-coordinator-config.ts';
import { currentShareGroupConfig } from '../../coordinator/group/share/share-group-config.ts';
import { currentStreamsGroupConfig } from '../../coordinator/group/streams/streams-group-config.ts';
import { GroupCoordinator } from '../../coordinator/group-coordinator.ts';
import { shareCoordinatorConfigOf } from '../../coordinator/share-state/share-coordinator-config.ts';
import { ShareCoordinator } from '../../coordinator/share-coordinator.ts';
import { ProducerIdManager } from '../../coordinator/transaction/producer-id-manager.ts';
import { transactionCoordinatorConfigOf } from '../../coordinator/transaction/transaction-coordinator-config.ts';
import { TransactionCoordinator } from '../../coordinator/transaction-coordinator.ts';
import { FeatureName } from '../../metadata/features.ts';
import { isRetentionPaused } from '../../metadata/retention-pause.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { allocateProducerIds } from '../../channels/controller/controller-requests.ts';
import { fixedPartitionCount } from '../../coordinator/runtime/fixed-partition-count.ts';
import { EndOffsetReader } from '../../channels/coordinators/end-offset-reader.ts';
import { LeadershipConfirmer } from '../../channels/controller/leadership-confirmer.ts';
import { ReplicaPartitionWriter } from '../../channels/coordinators/replica-partition-writer.ts';
import { ShareStateChannel } from './share-state-channel.ts';
import type { SharedServer } from './shared-server.ts';
import type { TransactionChannels } from './transaction-channels.ts';
import type { BrokerContext } from './broker-context.ts';

/** Creates the coordinators of a broker and their channels. `close` also closes `transactionChannels`. */
export function createCoordinators(
  context: BrokerContext,
  shared: SharedServer,
  { replicaManager, controllerChannel }: Pick<BrokerServices, 'replicaManager' | 'controllerChannel'>,
  transactionChannels: TransactionChannels,
) {
  const { runtime, logger, nodeId, staticConfig, config, metadata, brokerEpoch, requestTimeoutMs } = context;
  const leadership = new LeadershipConfirmer(runtime.timers, {
    ...context,
    voters: () => shared.quorum.voterEndpoints(),
    client: context.connect('leadership'),
    controller: shared.controllerChannel(`broker-${nodeId}-leadership`),
  });
  const writer = new ReplicaPartitionWriter(replicaManager, transactionChannels.verifier, leadership, () =>
    config().boolean('healing.coordinator.skip.enable'),
  );
  const storedIn = (topic: string) => ({
    writer,
    reader: writer,
    partitionCount: fixedPartitionCount(() => metadata().topics.topic(topic)),
  });
  const shareState = new ShareStateChannel(context);
  const endOffsets = new EndOffsetReader(context.openLeaderChannel('end-offsets'), replicaManager);
  const isExpiryPaused = () => isRetentionPaused(metadata());
  const groupCoordinator = new GroupCoordinator(runtime, logger, {
    config: { ...groupCoordinatorConfigOf(staticConfig), isExpiryPaused },
    consumerConfig: currentConsumerGroupConfig(config),
    shareConfig: currentShareGroupConfig(config),
    sharePersister: shareState.ofGroupCoordinator,
    endOffsets: partitions => endOffsets.read(partitions),
    logStarts: partitions => endOffsets.readStarts(partitions),
    streamsConfig: currentStreamsGroupConfig(config),
    metadata,
    ...storedIn(InternalTopic.CONSUMER_OFFSETS),
  });
  const transactionCoordinator = new TransactionCoordinator(runtime, logger, {
    config: transactionCoordinatorConfigOf(staticConfig),
    markerWriter: transactionChannels.markers,
    producerIds: new ProducerIdManager(
      () => allocateProducerIds(controllerChannel, nodeId, brokerEpoch(), requestTimeoutMs),
      () => metadata().producerIds.hasJumped,
    ),
    ...storedIn(InternalTopic.TRANSACTION_STATE),
    transactionVersion: () => metadata().features.level(FeatureName.TRANSACTION_VERSION),
  });
  const shareCoordinator = new ShareCoordinator(runtime, logger, {
    config: shareCoordinatorConfigOf(staticConfig),
    metadata,
    ...storedIn(InternalTopic.SHARE_GROUP_STATE),
  });
  const shareStatePersister = shareState.ofPartitionLeader;
  return {
    services: { leadership, groupCoordinator, transactionCoordinator, shareCoordinator, shareStatePersister },
    close(): void {
      transactionCoordinator.shutdown();
      transactionChannels.close();
      shareState.close();
      endOffsets.close();
      leadership.close();
      shareCoordinator.shutdown();
      groupCoordinator.shutdown();
    },
  };
}
