import type { Logger } from '../../base/logger.ts';
import type { NetworkClient } from '../../client/connection/network-client.ts';
import type { KafkaConfig } from '../../config/kafka-config.ts';
import type { ShareStatePersister } from '../../coordinator/share-state/share-state-persister.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { brokerEndPoint } from '../../replication/replication-options.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { leadershipOf } from '../broker/leader-requests.ts';
import type { BrokerServices } from '../broker-services.ts';
import { DefaultStatePersister } from './default-state-persister.ts';

/** Connects the two users of share state on a broker to the share coordinators. */
export class ShareStateChannel {
  readonly ofGroupCoordinator: ShareStatePersister;
  readonly ofPartitionLeader: ShareStatePersister;
  private readonly persister: DefaultStatePersister;

  /** `broker` returns the services of the broker. It is not called before they exist. */
  constructor(
    runtime: Runtime,
    logger: Logger,
    { nodeId, interBrokerListenerName }: KafkaConfig,
    client: NetworkClient,
    broker: () => BrokerServices,
  ) {
    const metadata = () => broker().metadata();
    const ledBy = (brokerId: number, topic: string, partition: number) =>
      leadershipOf(metadata(), { topic, partition }, brokerId);
    const statePartitionOf = (key: string) => broker().shareCoordinator.partitionFor(key);
    this.persister = new DefaultStatePersister(runtime, logger, {
      nodeId,
      coordinatorOf: key => {
        const topic = metadata().topics.topic(InternalTopic.SHARE_GROUP_STATE);
        if (topic === undefined) broker().autoCreateTopics([InternalTopic.SHARE_GROUP_STATE]);
        return topic?.partitions[statePartitionOf(key)]?.leader;
      },
      leadershipOf: (key, brokerId) =>
        ledBy(brokerId, InternalTopic.SHARE_GROUP_STATE, statePartitionOf(key)),
      addressOf: id => brokerEndPoint(metadata(), id, interBrokerListenerName),
      hasPartition: (topicId, partition) => metadata().topics.partitionById(topicId, partition) !== undefined,
      client,
      coordinator: () => broker().shareCoordinator,
    });
    this.ofGroupCoordinator = this.persister.onBehalfOf(groupId =>
      ledBy(nodeId, InternalTopic.CONSUMER_OFFSETS, broker().groupCoordinator.partitionFor(groupId)),
    );
    this.ofPartitionLeader = this.persister.onBehalfOf((_, topicId, partition) => {
      const topic = metadata().topics.topicById(topicId);
      return topic && ledBy(nodeId, topic.name, partition);
    });
  }

  close(): void {
    this.persister.close();
  }
}
