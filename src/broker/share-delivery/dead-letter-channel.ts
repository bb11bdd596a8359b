import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { LogConfig } from '../../common/config/topic/log-config.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { CREATE_TOPICS } from '../../common/protocol/messages/19-create-topics.ts';
import type { ReplicaManager } from '../replication/replica-manager.ts';
import type { DeadLetterTopic, DeadLetterTopics } from './dead-letter-queue.ts';
import { appendToLeader } from '../channels/leader/append-to-leader.ts';
import type { BrokerToControllerChannel } from '../channels/controller/broker-to-controller-channel.ts';
import type { LeaderChannel } from '../channels/leader/leader-channel.ts';
import { onDemandCounts } from '../channels/controller/controller-requests.ts';

const ENABLED = 'errors.deadletterqueue.group.enable';
const CREATES = 'errors.deadletterqueue.auto.create.topics.enable';

export interface DeadLetterChannelOptions {
  readonly channel: LeaderChannel;
  readonly config: () => KafkaConfig;
  readonly metadata: () => MetadataImage;
  readonly topicConfig: (topic: string) => LogConfig;
  readonly replicaManager: ReplicaManager;
  readonly controllerChannel: BrokerToControllerChannel;
}

/** Finds, creates and writes dead-letter topics, on this broker or on the leaders of their partitions. */
export class DeadLetterChannel implements DeadLetterTopics {
  private readonly options: DeadLetterChannelOptions;

  constructor(options: DeadLetterChannelOptions) {
    this.options = options;
  }

  get namePrefix(): string {
    return this.options.config().string('errors.deadletterqueue.topic.name.prefix');
  }

  get createsTopics(): boolean | undefined {
    const config = this.options.config();
    return config.isSet(CREATES) ? config.boolean(CREATES) : undefined;
  }

  close(): void {
    this.options.channel.close();
  }

  find(name: string): DeadLetterTopic | undefined {
    const { topics, configs } = this.options.metadata();
    const topic = topics.topic(name);
    if (topic === undefined) return undefined;
    return {
      partitionCount: topic.partitions.length,
      isEnabled: configs.topic(name).get(ENABLED) === 'true',
      maxMessageBytes: this.options.topicConfig(name).maxMessageBytes,
    };
  }

  async create(name: string, isEnabled: boolean): Promise<void> {
    const timeoutMs = this.options.config().int('request.timeout.ms');
    // Dead letters carry the time at which they are written, and compaction would refuse those without a key.
    const configs = [
      ...(isEnabled ? [{ name: ENABLED, value: 'true' }] : []),
      { name: 'cleanup.policy', value: 'delete' },
      { name: 'message.timestamp.type', value: 'CreateTime' },
    ];
    const topics = [{ name, ...onDemandCounts(this.options.config()), configs }];
    const answer = await this.options.controllerChannel.send(
      CREATE_TOPICS,
      { topics, timeoutMs },
      { timeoutMs },
    );
    const { errorCode = Errors.UNKNOWN_SERVER_ERROR, errorMessage } = answer.topics[0] ?? {};
    if (errorCode === Errors.NONE || errorCode === Errors.TOPIC_ALREADY_EXISTS) return;
    throw new KafkaError(errorCode, errorMessage ?? undefined);
  }

  async append(topic: string, partition: number, batch: Buffer): Promise<void> {
    const { channel, metadata, replicaManager } = this.options;
    const topicId = metadata().topics.topic(topic)?.id;
    if (topicId === undefined) throw new KafkaError(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    const leader = channel.leaderOf({ topic, partition });
    await appendToLeader(channel, replicaManager, {
      leader,
      topic,
      topicId,
      partition,
      batch,
      ifLate: 'harmless',
    });
  }
}
