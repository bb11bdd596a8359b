import type { Uuid } from '../../../common/base/uuid.ts';
import { Condition } from '../../../common/protocol/broker-health.ts';
import { isDirectoryOnline } from '../../metadata/image/broker-registration.ts';
import { DirectoryId } from '../../metadata/directory-id.ts';
import { FeatureName } from '../../metadata/features.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { MetadataRecord, MetadataRecordData } from '../../metadata/records/metadata-record.ts';
import { mergePartition, type PartitionRegistration } from '../../metadata/image/partition-registration.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import { isIncoming } from '../../metadata/replacement-marks.ts';
import {
  type Election,
  type LastResort,
  PartitionChangeBuilder,
  type PartitionChangeOptions,
} from './partition-change-builder.ts';
import { defaultDirectory } from './replica-placer.ts';

/** One replica of a partition. `directory` is undefined for a broker that is getting its replica. */
export interface ReplicaId {
  readonly brokerId: number;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly directory: Uuid | undefined;
}

/** The topic configs that an election depends on, and the health of the replicas. */
export interface TopicElectionConfigs {
  /** `topic` is a name. The result takes the cluster's defaults into account. */
  minInsyncReplicas(image: MetadataImage, topic: string): number;
  uncleanLeaderElection(image: MetadataImage, topic: string): boolean;
  /** The replica's `Condition`. Default: healthy. */
  conditionOf?(image: MetadataImage, replica: ReplicaId): number;
  /** See {@link PartitionChangeOptions.chooseLastResort}. */
  readonly chooseLastResort?: (
    image: MetadataImage,
    topic: TopicImage,
    resort: LastResort,
  ) => number | undefined;
}

export interface ChangeOptions {
  /** Default: `UNCLEAN` if the topic's configuration allows it, else `ONLINE`. */
  readonly election?: Election;
  /** Whether a broker is up. Default: its state in the image. The replica's directory is checked in any case. */
  readonly isActive?: (brokerId: number) => boolean;
}

type Change = MetadataRecordData<'PartitionChangeRecord'>;

interface TopicChanges {
  readonly options: PartitionChangeOptions;
  readonly allowsUncleanElection: boolean;
  /** The last change of each partition, with the state that it applies to. */
  readonly changes: Map<number, readonly [PartitionRegistration, Change]>;
}

/**
 * The changes of partitions that one operation makes on top of an image. A second change of a partition builds on the
 * first.
 */
export class PartitionChanges {
  readonly image: MetadataImage;
  /** One for each change, in order. */
  readonly records: MetadataRecord[] = [];
  private readonly configs: TopicElectionConfigs;
  private readonly election: Election | undefined;
  private readonly isActive: (brokerId: number) => boolean;
  private readonly topics = new Map<Uuid, TopicChanges>();

  constructor(image: MetadataImage, configs: TopicElectionConfigs, options: ChangeOptions = {}) {
    this.image = image;
    this.configs = configs;
    this.election = options.election;
    this.isActive = options.isActive ?? (brokerId => image.cluster.isActive(brokerId));
  }

  /** The partition with the changes so far; `undefined` if the topic has no such partition. */
  partition(topic: TopicImage, id: number): PartitionRegistration | undefined {
    const change = this.topics.get(topic.id)?.changes.get(id);
    return change === undefined ? topic.partitions[id] : mergePartition(...change);
  }

  /** Whether the topic's configuration allows unclean leader election. */
  allowsUncleanElection(topic: TopicImage): boolean {
    return this.of(topic).allowsUncleanElection;
  }

  /** Makes one change, and gives its record; `undefined` if it changes nothing. */
  change(
    topic: TopicImage,
    id: number,
    partition: PartitionRegistration,
    edit: (builder: PartitionChangeBuilder) => void = () => undefined,
  ): Change | undefined {
    const { options, changes } = this.of(topic);
    const builder = new PartitionChangeBuilder(topic.id, id, partition, options);
    edit(builder);
    const record = builder.build();
    if (record === undefined) return undefined;
    this.records.push(record);
    changes.set(id, [partition, record.data]);
    return record.data;
  }

  private of(topic: TopicImage): TopicChanges {
    let changes = this.topics.get(topic.id);
    if (changes === undefined) {
      const { image, configs } = this;
      const allowsUncleanElection = configs.uncleanLeaderElection(image, topic.name);
      const { chooseLastResort } = configs;
      const options: PartitionChangeOptions = {
        metadataVersion: image.features.metadataVersion,
        eligibleLeaderReplicas: usesEligibleLeaderReplicas(image),
        minInsyncReplicas: configs.minInsyncReplicas(image, topic.name),
        election: this.election ?? (allowsUncleanElection ? 'UNCLEAN' : 'ONLINE'),
        isAcceptableLeader: (brokerId, directory) =>
          this.isActive(brokerId) && directoryIsOnline(image, brokerId, directory),
        conditionOf: (brokerId, partition, directory) =>
          configs.conditionOf?.(image, { brokerId, topicId: topic.id, partition, directory }) ??
          Condition.HEALTHY,
        isReplacement: (brokerId, topicId, id) => isIncoming(image.configs, brokerId, topicId, id),
        chooseLastResort: chooseLastResort && (resort => chooseLastResort(image, topic, resort)),
        defaultDirectory: brokerId => defaultDirectoryOf(image, brokerId),
      };
      changes = { options, allowsUncleanElection, changes: new Map() };
      this.topics.set(topic.id, changes);
    }
    return changes;
  }
}

/** Whether the controller keeps eligible leader replicas (KIP-966). */
export function usesEligibleLeaderReplicas(image: MetadataImage): boolean {
  return image.features.level(FeatureName.ELIGIBLE_LEADER_REPLICAS_VERSION) > 0;
}

function defaultDirectoryOf(image: MetadataImage, brokerId: number): Uuid {
  const broker = image.cluster.broker(brokerId);
  return broker === undefined ? DirectoryId.UNASSIGNED : defaultDirectory(broker);
}

/** Whether the replica of a broker can be read, as far as the controller knows. */
function directoryIsOnline(image: MetadataImage, brokerId: number, directory: Uuid | undefined): boolean {
  if (directory === undefined) return true;
  const broker = image.cluster.broker(brokerId);
  return broker !== undefined && isDirectoryOnline(broker, directory);
}
