import { Condition } from '../../../common/protocol/broker-health.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { drainedNodes, isDrained } from '../../metadata/drain-marks.ts';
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
import type { PartitionRegistration } from '../../metadata/image/partition-registration.ts';

/** The reason for the handovers of a broker that is healthy. */
export const DRAINED: Finding = { condition: Condition.FAILING, reason: 'it is drained' };

/** The change of one partition's leader. */
export interface Handover {
  readonly topic: string;
  readonly partition: number;
  readonly from: number;
  readonly to: number;
  readonly finding: Finding;
}

/**
 * Moves the leadership of failing, unfit and drained replicas to other members of their ISRs. These are ordinary clean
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
    const brokers = [...health.failing(image), ...health.withUnfitReplicas(), ...drainedNodes(image)];
    for (const from of new Set(brokers)) {
      for (const [topic, id] of this.ledBy(image, from)) {
        if (handovers.length === PARTITIONS_PER_STEP) return splittableResult(changes.records, handovers);
        const { finding, successors } = this.moveOf(image, topic, id);
        if (finding === undefined) continue;
        if (successors.length === 0) {
          if (finding !== DRAINED && finding.condition === Condition.FAILING)
            this.stuck.set(from, (this.stuck.get(from) ?? 0) + 1);
          continue;
        }
        const to = changes.change(topic, id, topic.partitions[id]!, builder =>
          builder.withSuccessors(successors),
        )?.leader;
        if (to !== undefined && to >= 0)
          handovers.push({ topic: topic.name, partition: id, from, to, finding });
      }
    }
    return splittableResult(changes.records, handovers);
  }

  /** Whether one of the brokers leads a partition that {@link handOver} would move. */
  hasMovable(image: MetadataImage, brokerIds: readonly number[]): boolean {
    for (const brokerId of brokerIds) {
      for (const [topic, id] of this.ledBy(image, brokerId))
        if (this.moveOf(image, topic, id).successors.length > 0) return true;
    }
    return false;
  }

  /**
   * Why the partition's leader should hand over, and the replicas that may succeed it, the best first. A failing leader
   * needs a successor that is known to be healthy, even a drained one. A drained leader is about to stop, so any
   * replica succeeds it that would not hand over at once.
   */
  private moveOf(
    image: MetadataImage,
    topic: TopicImage,
    id: number,
  ): { readonly finding?: Finding; readonly successors: readonly number[] } {
    const { health } = this;
    const { cluster, configs } = image;
    const { leader, replicas, directories } = topic.partitions[id]!;
    const findingOf = (brokerId: number): Finding | undefined => {
      const directory = directories[replicas.indexOf(brokerId)];
      return health.findingOf(image, { brokerId, topicId: topic.id, partition: id, directory });
    };
    const conditionOf = (brokerId: number): number => findingOf(brokerId)?.condition ?? Condition.HEALTHY;
    const inSync = this.successorsOf(image, topic.partitions[id]!).filter(each => each !== leader);
    const finding = findingOf(leader);
    if (finding !== undefined && finding.condition >= Condition.FAILING) {
      // The health of a broker that sends no reports is not known.
      const successors = inSync
        .filter(each => health.hasReported(cluster, each) && findingOf(each) === undefined)
        .sort((a, b) => Number(isDrained(configs, a)) - Number(isDrained(configs, b)));
      return { finding, successors };
    }
    if (!isDrained(configs, leader)) return { successors: [] };
    const successors = inSync
      .filter(each => !isDrained(configs, each) && conditionOf(each) < Condition.FAILING)
      .sort((a, b) => conditionOf(a) - conditionOf(b));
    return { finding: DRAINED, successors };
  }

  private successorsOf({ cluster }: MetadataImage, { replicas, isr }: PartitionRegistration): number[] {
    return replicas.filter(id => isr.includes(id) && cluster.isActive(id));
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
