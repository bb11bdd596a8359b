import type { MemoryBudget } from '../../../common/runtime/memory-budget.ts';
import type { MetadataDelta } from '../../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import type { MetadataPublisher } from '../../metadata/loader/metadata-publisher.ts';
import { metadataBytesOf } from '../../metadata/metadata-bytes.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';

/** A broker that has just started leads few shards, which say little about the size of the others. */
const TAKEOVER_FACTOR_MAX = 2;

/** Tells a node's memory budget what the metadata takes, and what the failure of another broker would add. */
export class MemoryPublisher implements MetadataPublisher {
  readonly name = 'memory';
  private readonly memory: MemoryBudget;
  private readonly nodeId: number;
  private replicas = 0;
  private bytes = 0;

  constructor(memory: MemoryBudget, nodeId: number) {
    this.memory = memory;
    this.nodeId = nodeId;
    memory.metadata.usedBytes = () => this.bytes;
  }

  onMetadataUpdate(delta: MetadataDelta, image: MetadataImage): void {
    const { memory, nodeId } = this;
    if (delta.topics !== undefined) {
      for (const id of new Set([...delta.topics.changedTopics.keys(), ...delta.topics.deletedTopics.keys()]))
        this.replicas +=
          this.replicasOf(image.topics.topicById(id)) - this.replicasOf(delta.image.topics.topicById(id));
      const factorOf = (topic: string): number => takeoverFactorOf(image.topics.topic(topic), nodeId);
      memory.groups.takeoverFactor = factorOf(InternalTopic.CONSUMER_OFFSETS);
      memory.transactions.takeoverFactor = factorOf(InternalTopic.TRANSACTION_STATE);
      memory.shareState.takeoverFactor = factorOf(InternalTopic.SHARE_GROUP_STATE);
    }
    this.bytes = metadataBytesOf(image, this.replicas);
  }

  private replicasOf(topic: TopicImage | undefined): number {
    let count = 0;
    for (const { replicas } of topic?.partitions ?? []) if (replicas.includes(this.nodeId)) count++;
    return count;
  }
}

/**
 * The shards that a broker leads while the worst single broker is down, divided by those that it leads now. Keys are
 * spread over the shards by their hashes, so the memory grows by about as much.
 */
export function takeoverFactorOf(topic: TopicImage | undefined, nodeId: number): number {
  let [led, preferred] = [0, 0];
  const inherited = new Map<number, number>();
  for (const { leader, replicas } of topic?.partitions ?? []) {
    if (leader === nodeId) led++;
    if (replicas[0] === nodeId) preferred++;
    else if (replicas[1] === nodeId) inherited.set(replicas[0]!, (inherited.get(replicas[0]!) ?? 0) + 1);
  }
  const most = preferred + Math.max(0, ...inherited.values());
  return led === 0 ? 1 : Math.min(TAKEOVER_FACTOR_MAX, Math.max(1, most / led));
}
