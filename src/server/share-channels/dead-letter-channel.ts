import type { HostAndPort, NetworkClient } from '../../client/connection/network-client.ts';
import type { KafkaConfig } from '../../config/kafka-config.ts';
import type { LogConfig } from '../../config/log-config.ts';
import type { MetadataImage } from '../../metadata/metadata-image.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { ProduceRequest, ProduceResponse } from '../../protocol/messages/00-produce.ts';
import { CreateTopicsRequest, CreateTopicsResponse } from '../../protocol/messages/19-create-topics.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { Timers } from '../../runtime/runtime.ts';
import type { DeadLetterTopic, DeadLetterTopics } from '../../share-delivery/dead-letter-queue.ts';
import type { BrokerToControllerChannel } from '../broker/broker-to-controller-channel.ts';
import { onDemandCounts } from '../controller-requests.ts';
import { whileLeader } from '../broker/while-leader.ts';

const PRODUCE = { request: ProduceRequest, response: ProduceResponse };
const CREATE_TOPICS = { request: CreateTopicsRequest, response: CreateTopicsResponse };
const ALL_REPLICAS = -1;
const ENABLED = 'errors.deadletterqueue.group.enable';

export interface DeadLetterChannelOptions {
  readonly nodeId: number;
  readonly timers: Timers;
  readonly config: () => KafkaConfig;
  readonly metadata: () => MetadataImage;
  readonly topicConfig: (topic: string) => LogConfig;
  readonly replicaManager: ReplicaManager;
  readonly controllerChannel: BrokerToControllerChannel;
  /** Returns the address of another broker's inter-broker listener; `undefined` if it is unknown. */
  readonly addressOf: (brokerId: number) => HostAndPort | undefined;
  /** The connections to other brokers. They must not be used for anything else. */
  readonly client: NetworkClient;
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

  get createsTopics(): boolean {
    return this.options.config().boolean('errors.deadletterqueue.auto.create.topics.enable');
  }

  close(): void {
    this.options.client.close();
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

  async create(name: string): Promise<void> {
    const timeoutMs = this.timeoutMs();
    // Dead letters carry the time at which they are written.
    const configs = [
      { name: ENABLED, value: 'true' },
      { name: 'message.timestamp.type', value: 'CreateTime' },
    ];
    const topics = [{ name, ...onDemandCounts(this.options.config()), configs }];
    const answer = await this.options.controllerChannel.send(
      CREATE_TOPICS,
      { topics, timeoutMs },
      { timeoutMs },
    );
    const { errorCode, errorMessage } = answer.topics[0] ?? {
      errorCode: Errors.UNKNOWN_SERVER_ERROR,
      errorMessage: null,
    };
    if (errorCode === Errors.NONE || errorCode === Errors.TOPIC_ALREADY_EXISTS) return;
    throw new KafkaError(errorCode, errorMessage ?? undefined);
  }

  async append(topic: string, partition: number, records: Buffer): Promise<void> {
    const { nodeId, timers, metadata, addressOf, client } = this.options;
    const image = metadata().topics.topic(topic);
    const leader = image?.partitions[partition]?.leader ?? -1;
    if (image === undefined) throw new KafkaError(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    if (leader === nodeId) return this.appendHere(topic, partition, records);
    const address = addressOf(leader);
    if (address === undefined) throw new KafkaError(Errors.LEADER_NOT_AVAILABLE);
    const timeoutMs = this.timeoutMs();
    const answer = client.send(
      address,
      PRODUCE,
      {
        acks: ALL_REPLICAS,
        timeoutMs,
        topicData: [
          { name: topic, topicId: image.id, partitionData: [{ index: partition, records: [records] }] },
        ],
      },
      { timeoutMs },
    );
    const isLeader = () => metadata().topics.partition(topic, partition)?.leader === leader;
    const result = (await whileLeader(timers, answer, isLeader)).responses[0]?.partitionResponses[0];
    const errorCode = result?.errorCode ?? Errors.UNKNOWN_SERVER_ERROR;
    if (errorCode !== Errors.NONE) throw new KafkaError(errorCode, result?.errorMessage ?? undefined);
  }

  private appendHere(topic: string, partition: number, records: Buffer): Promise<void> {
    return new Promise((resolve, reject) => {
      this.options.replicaManager.appendRecords(
        [{ topicPartition: { topic, partition }, records: Buffer.from(records) }],
        ALL_REPLICAS,
        this.timeoutMs(),
        { origin: 'client' },
        ([result]) => {
          if (result === undefined || result.errorCode === Errors.NONE) resolve();
          else reject(new KafkaError(result.errorCode, result.errorMessage ?? undefined));
        },
      );
    });
  }

  private timeoutMs(): number {
    return this.options.config().int('request.timeout.ms');
  }
}
