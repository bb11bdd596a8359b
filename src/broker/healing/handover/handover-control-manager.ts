import { Condition } from '../../../common/protocol/broker-health.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { PartitionRegistration } from '../../metadata/image/partition-registration.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import {
  type ControllerResult,
  PARTITIONS_PER_STEP,
  splittableResult,
} from '../../controller/controller-result.ts';
import {
  PartitionChanges,
  type TopicElectionConfigs,
} from '../../controller/partitions/partition-changes.ts';
import type { PartitionIndex } from '../../controller/partitions/partition-index.ts';
import type { BrokerHealth } from './broker-health.ts';
import type { Finding } from './diagnosis.ts';

/** The change of one partition's leader. */
export interface Handover {
  readonly topic: string;
  readonly partition: number;
  readonly from: number;
  readonly to: number;
  readonly finding: Finding;
}

/**
 * Moves the leadership of failing and unfit replicas to healthy members of their ISRs. These are ordinary clean
 * elections, so a false report costs an election and never a record.
 */
export class HandoverControlManager {
  /** By broker, the partitions that it kept in the last round in spite of a failing link or disk. */
  readonly stuck = new Map<number, number>();
  private readonly configs: TopicElectionConfigs;
  private readonly index: PartitionIndex;
  private readonly health: BrokerHealth;

  constructor(configs: TopicElectionConfigs, index: PartitionIndex, health: BrokerHealth) {
    this.configs = configs;
    this.index = index;
    this.health = health;
  }

  /** Hands over at most {@link PARTITIONS_PER_STEP} partitions. */
  handOver(image: MetadataImage): ControllerResult<Handover[]> {
    const { health } = this;
    const changes = new PartitionChanges(image, this.configs, { election: 'ONLINE' });
    const handovers: Handover[] = [];
    this.stuck.clear();
    for (const from of new Set([...health.failing(image), ...health.withUnfitReplicas()])) {
      for (const [topic, id] of this.ledBy(image, from)) {
        if (handovers.length === PARTITIONS_PER_STEP) return splittableResult(changes.records, handovers);
        const partition = topic.partitions[id]!;
        const findingOf = (brokerId: number): Finding | undefined => {
          const directory = partition.directories[partition.replicas.indexOf(brokerId)];
          return health.findingOf(image, { brokerId, topicId: topic.id, partition: id, directory });
        };
        const finding = findingOf(from);
        if (finding === undefined || finding.condition < Condition.FAILING) continue;
        const successors = this.successorsOf(image, partition).filter(each => findingOf(each) === undefined);
        if (successors.length === 0) {
          if (finding.condition === Condition.FAILING) this.stuck.set(from, (this.stuck.get(from) ?? 0) + 1);
          continue;
        }
        const to = changes.change(topic, id, partition, builder =>
          builder.withSuccessors(successors),
        )?.leader;
        if (to !== undefined && to >= 0)
          handovers.push({ topic: topic.name, partition: id, from, to, finding });
      }
    }
    return splittableResult(changes.records, handovers);
  }

  /** The health of a broker that sends no reports is not known. */
  private successorsOf({ cluster }: MetadataImage, { replicas, isr }: PartitionRegistration): number[] {
    return replicas.filter(id => isr.includes(id) && this.health.hasReported(cluster, id));
  }

  private *ledBy({ topics }: MetadataImage, brokerId: number): Iterable<[TopicImage, number]> {
    const index = this.index.at(topics);
    if (index.leaderships(brokerId) === 0) return;
    for (const [topicId, ids] of index.partitionsOnBroker(brokerId)) {
      const topic = topics.topicById(topicId)!;
      for (const id of ids) if (topic.partitions[id]!.leader === brokerId) yield [topic, id];
    }
  }
}
