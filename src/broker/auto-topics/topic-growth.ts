import type { Logger } from '../../common/base/logger.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import {
  GROWTH_DELAY_MS,
  internalReplicationFactor,
  MIN_ISR_KEYS,
} from '../controller/topics/internal-topics.ts';
import { DEFAULT_REPLICAS } from '../../common/config/keys/topic-and-replication-keys.ts';
import { placesFor, refusalOf, type Site, sitesOf } from '../../common/client/reassignment/placement-rule.ts';
import { isReassigning } from '../controller/partitions/partition-index.ts';
import { brokerStateIn } from '../controller/partitions/placement-states.ts';
import { MIN_ISR } from '../controller/configs/default-min-isr.ts';
import { awaitsBrokers } from '../metadata/growing-topics.ts';
import { ConfigResourceType } from '../metadata/config-resource.ts';
import type { MetadataDelta } from '../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { MetadataPublisher } from '../metadata/loader/metadata-publisher.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import type { TopicImage } from '../metadata/image/topics-image.ts';
import { Errors, errorName } from '../../common/protocol/errors.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../common/protocol/messages/44-incremental-alter-configs.ts';
import { ALTER_PARTITION_REASSIGNMENTS } from '../../common/protocol/messages/45-alter-partition-reassignments.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import type { BrokerToControllerChannel } from '../channels/controller/broker-to-controller-channel.ts';

const SET = 0;
const SEND_TIMEOUT_MS = 30_000;
/** The delay after a failed attempt, in ms. */
const RETRY_MS = 60_000;

/** A topic, with the partitions that need more replicas. */
interface GrowingTopic {
  readonly name: string;
  readonly partitions: { partitionIndex: number; replicas: number[]; plannedFrom: number[] }[];
}

/**
 * Adds replicas to topics when brokers join. If a client connects while only one broker of a cluster has started, a
 * topic gets a single replica, and would keep it. Each broker does this for the partitions that it leads, and only
 * where nobody has chosen the replication factor.
 */
export class TopicGrowth implements MetadataPublisher {
  readonly name = 'topic-growth';
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly channel: BrokerToControllerChannel;
  private readonly config: KafkaConfig;
  private readonly nodeId: number;
  private image: MetadataImage | undefined;
  /** Brokers that could take a replica at some time since this one started, unless they are cordoned or gone now. */
  private joined: ReadonlySet<number> = new Set();
  /** Internal topics have no record of a chosen factor, so they grow only after a broker has joined. */
  private owesInternal = false;
  private timer: Timer | undefined;
  private closed = false;

  constructor(
    runtime: Runtime,
    logger: Logger,
    channel: BrokerToControllerChannel,
    config: KafkaConfig,
    nodeId: number,
  ) {
    this.runtime = runtime;
    this.logger = logger.child('internal-topics');
    this.channel = channel;
    this.config = config;
    this.nodeId = nodeId;
  }

  onMetadataUpdate(delta: MetadataDelta, image: MetadataImage): void {
    const before = this.image;
    this.image = image;
    const hasJoined = (delta.cluster ?? delta.configs) !== undefined && this.noteBrokers(image);
    const isCreated = (name: string): boolean =>
      image.topics.topic(name)?.id !== before?.topics.topic(name)?.id;
    const isNew = delta.topics !== undefined && Object.values(InternalTopic).some(isCreated);
    this.owesInternal ||= hasJoined || isNew;
    if (image.cluster.brokers.size > 1 && (delta.cluster ?? delta.configs ?? delta.topics) !== undefined)
      this.schedule(GROWTH_DELAY_MS);
  }

  /** Updates the known brokers. Returns whether one of them can take replicas for the first time. */
  private noteBrokers(image: MetadataImage): boolean {
    const before = this.joined;
    const hasJoined = (id: number): boolean => {
      const state = brokerStateIn(image, id);
      return state.isCordoned !== true && (before.has(id) || refusalOf(state) === undefined);
    };
    this.joined = new Set([...image.cluster.brokers.keys()].filter(hasJoined));
    return [...this.joined].some(id => !before.has(id));
  }

  close(): void {
    this.closed = true;
    this.timer?.cancel();
  }

  private schedule(delayMs: number): void {
    if (this.closed || this.timer !== undefined) return;
    this.timer = this.runtime.timers.after(delayMs, () => {
      this.timer = undefined;
      void this.grow(this.image!);
    });
  }

  /** The topics that follow the number of brokers, each with the most replicas that it gets. */
  private *targets(image: MetadataImage): Iterable<[TopicImage, number]> {
    for (const topic of image.topics.topics()) {
      const internal = internalReplicationFactor(topic.name, this.config, Number.POSITIVE_INFINITY);
      const factor = internal?.factor ?? DEFAULT_REPLICAS;
      if (topic.partitions.every(({ replicas }) => replicas.length >= factor)) continue;
      if (internal === undefined ? awaitsBrokers(image, topic) : this.owesInternal && !internal.isSet)
        yield [topic, factor];
    }
  }

  private async grow(image: MetadataImage): Promise<void> {
    const targets = [...this.targets(image)];
    const growing = targets.flatMap(([topic, factor]): GrowingTopic[] => {
      const partitions = growthOf(image, topic, this.nodeId, factor);
      return partitions.length === 0 ? [] : [{ name: topic.name, partitions }];
    });
    const { owesInternal } = this;
    // The growth for an earlier broker may still be running. Its end leads here again.
    this.owesInternal &&= targets.some(([{ partitions }]) =>
      partitions.some(each => each.addingReplicas.length > each.removingReplicas.length),
    );
    if (!(await this.reassign(image, growing))) this.owesInternal ||= owesInternal;
  }

  /** Resolves with whether the controller has taken all changes. */
  private async reassign(image: MetadataImage, growing: readonly GrowingTopic[]): Promise<boolean> {
    if (growing.length === 0) return true;
    try {
      for (const { name } of growing) await this.lowerMinIsr(image, name);
      const answer = await this.channel.send(
        ALTER_PARTITION_REASSIGNMENTS,
        { topics: growing.map(({ name, partitions }) => ({ name, partitions })), timeoutMs: SEND_TIMEOUT_MS },
        { timeoutMs: SEND_TIMEOUT_MS },
      );
      failOnRefusal([answer, ...answer.responses.flatMap(({ partitions }) => partitions)]);
      for (const { name: topic, partitions } of growing) {
        const fields = { topic, partitions: partitions.length, replicas: partitions[0]!.replicas.length };
        this.logger.info('a topic gets more replicas because brokers have joined', fields);
      }
      return true;
    } catch (error) {
      if (this.closed) return false;
      this.logger.warn('topics could not get more replicas', { reason: String(error) });
      this.schedule(RETRY_MS);
      return false;
    }
  }

  /**
   * The `min.insync.replicas` of a topic takes effect only when it has as many replicas. If the configuration now sets
   * a lower one than the topic was created with, the topic gets that first.
   */
  private async lowerMinIsr({ configs }: MetadataImage, topic: string): Promise<void> {
    const key = MIN_ISR_KEYS.get(topic);
    if (key === undefined || !this.config.isSet(key)) return;
    const value = this.config.int(key);
    if (value >= Number(configs.topic(topic).get(MIN_ISR) ?? 0)) return;
    const change = { name: MIN_ISR, configOperation: SET, value: String(value) };
    const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName: topic, configs: [change] }];
    const request = { resources, validateOnly: false };
    failOnRefusal(
      (await this.channel.send(INCREMENTAL_ALTER_CONFIGS, request, { timeoutMs: SEND_TIMEOUT_MS })).responses,
    );
    this.logger.info('an internal topic gets the min.insync.replicas of the configuration', {
      topic,
      key,
      value,
    });
  }
}

function failOnRefusal(results: readonly { errorCode: number; errorMessage: string | null }[]): void {
  const refused = results.find(({ errorCode }) => errorCode !== Errors.NONE);
  if (refused !== undefined) throw new Error(refused.errorMessage ?? errorName(refused.errorCode));
}

/** Returns the partitions led by `nodeId` that have fewer than `factor` replicas and can get more, with the new replicas. */
function growthOf(
  image: MetadataImage,
  topic: TopicImage,
  nodeId: number,
  factor: number,
): GrowingTopic['partitions'] {
  const ids = new Set([
    ...image.cluster.brokers.keys(),
    ...topic.partitions.flatMap(({ replicas }) => replicas),
  ]);
  const sites = sitesOf([...ids].sort((a, b) => a - b).map(id => brokerStateIn(image, id)));
  return topic.partitions.flatMap((partition, partitionIndex) => {
    const { leader, replicas: present } = partition;
    if (leader !== nodeId || isReassigning(partition)) return [];
    const replicas = moreReplicas(present, partitionIndex, sites, factor);
    return replicas.length > present.length ? [{ partitionIndex, replicas, plannedFrom: [...present] }] : [];
  });
}

/**
 * Adds the best brokers of the placement rule to `present`. The partitions of a topic get different first replicas,
 * because the first replica is the preferred leader.
 */
function moreReplicas(
  present: readonly number[],
  partition: number,
  sites: readonly Site[],
  factor: number,
): number[] {
  const replicas = present.map(id => sites.find(({ broker }) => broker.id === id)!);
  while (replicas.length < factor) {
    const { best } = placesFor(sites, replicas, undefined, () => true);
    if (best.length === 0) break;
    replicas.push(best[partition % best.length]!);
  }
  const first = partition % replicas.length;
  return [...replicas.slice(first), ...replicas.slice(0, first)].map(({ broker }) => broker.id);
}
