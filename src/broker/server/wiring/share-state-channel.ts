import type {
  RetryingStatePersister,
  ShareStatePersister,
} from '../../coordinator/share-state/share-state-persister.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { DefaultStatePersister } from '../../channels/coordinators/default-state-persister.ts';
import type { BrokerContext } from './broker-context.ts';

/** The longest time that one request to another broker takes, in ms. */
const REQUEST_TIMEOUT_MS = 10_000;
/** The largest answer of a share coordinator: of 1,000 partitions with thousands of state batches each. */
const FRAME_MAX_BYTES = 0x1000_0000;

/** Connects the two users of share state on a broker to the share coordinators. */
export class ShareStateChannel {
  readonly ofGroupCoordinator: ShareStatePersister;
  readonly ofPartitionLeader: RetryingStatePersister;
  private readonly persister: DefaultStatePersister;

  constructor({ runtime, logger, metadata, openLeaderChannel: open, parts }: BrokerContext) {
    const broker = () => parts().services;
    const channel = open('share-state-persister', {
      timeoutMs: REQUEST_TIMEOUT_MS,
      maxFrameBytes: FRAME_MAX_BYTES,
    });
    this.persister = new DefaultStatePersister(runtime, logger, {
      channel,
      statePartitionOf: key => {
        const topic = InternalTopic.SHARE_GROUP_STATE;
        const exists = metadata().topics.topic(topic) !== undefined;
        if (!exists) broker().autoCreateTopics([topic]);
        return { topic, partition: exists ? broker().shareCoordinator.partitionFor(key) : -1 };
      },
      hasPartition: (topicId, partition) => metadata().topics.partitionById(topicId, partition) !== undefined,
      coordinator: () => broker().shareCoordinator,
    });
    this.ofGroupCoordinator = this.persister.onBehalfOf(groupId =>
      channel.leadershipOf({
        topic: InternalTopic.CONSUMER_OFFSETS,
        partition: broker().groupCoordinator.partitionFor(groupId),
      }),
    );
    this.ofPartitionLeader = this.persister.onBehalfOf((_, topicId, partition) => {
      const topic = metadata().topics.topicById(topicId);
      return topic && channel.leadershipOf({ topic: topic.name, partition });
    });
  }

  close(): void {
    this.persister.close();
  }
}
