import type { Int64 } from '../../../../common/base/int64.ts';
import type { TopicsImage } from '../../../metadata/image/topics-image.ts';
import type { StreamsGroupTopologyValue } from '../../../../common/protocol/records/group-records.ts';
import { invalidTopology } from './topology-record.ts';

export type Subtopology = StreamsGroupTopologyValue['subtopologies'][number];
export type InternalTopicInfo = Subtopology['stateChangelogTopics'][number];

/** The codes of the `status` entries in the answer to a heartbeat. */
export const HeartbeatStatus = {
  STALE_TOPOLOGY: 0,
  MISSING_SOURCE_TOPICS: 1,
  INCORRECTLY_PARTITIONED_TOPICS: 2,
  MISSING_INTERNAL_TOPICS: 3,
  SHUTDOWN_APPLICATION: 4,
  ASSIGNMENT_DELAYED: 5,
  MISSING_CLIENT_TAGS: 6,
} as const;
export type HeartbeatStatus = (typeof HeartbeatStatus)[keyof typeof HeartbeatStatus];

/** A status entry in the answer to a heartbeat. */
export interface StatusEntry {
  readonly statusCode: HeartbeatStatus;
  readonly statusDetail: string;
}

/** A topic that the application needs and that the coordinator creates for it. */
export interface InternalTopic {
  readonly name: string;
  readonly partitions: number;
  /** 0 means the broker's default. */
  readonly replicationFactor: number;
  readonly configs: ReadonlyMap<string, string>;
}

/** A subtopology whose topics all have a known number of partitions. */
export interface ConfiguredSubtopology {
  readonly subtopology: Subtopology;
  /** The number of tasks: the partition count of the largest topic that the subtopology reads. */
  readonly tasks: number;
  readonly isStateful: boolean;
  readonly repartitionSourceTopics: readonly InternalTopic[];
  readonly stateChangelogTopics: readonly InternalTopic[];
}

/** A topology, checked against the topics of the cluster. */
export interface ConfiguredTopology {
  readonly epoch: number;
  /** The hash of the required topics with their partitions and racks. */
  readonly metadataHash: Int64;
  /** Sorted by id; `undefined` while source topics are missing or partition counts are wrong. */
  readonly subtopologies: ReadonlyMap<string, ConfiguredSubtopology> | undefined;
  readonly topicsToCreate: readonly InternalTopic[];
  /** The reason why no tasks can be assigned. */
  readonly problem: StatusEntry | undefined;
}

class TopologyProblem extends Error {
  readonly status: StatusEntry;

  constructor(statusCode: HeartbeatStatus, statusDetail: string) {
    super(statusDetail);
    this.status = { statusCode, statusDetail };
  }
}

/** Every topic that the topology reads, or keeps its state in. */
export function requiredTopics({ subtopologies }: StreamsGroupTopologyValue): Set<string> {
  const names = new Set<string>();
  for (const { sourceTopics, repartitionSourceTopics, stateChangelogTopics } of subtopologies) {
    for (const name of sourceTopics) names.add(name);
    for (const { name } of repartitionSourceTopics) names.add(name);
    for (const { name } of stateChangelogTopics) names.add(name);
  }
  return names;
}

/**
 * Checks the topics of a topology, and decides the partition counts of its internal topics, in this order. Source
 * topics must exist. A repartition topic gets the count of the largest topic that its writers read. Copartitioned
 * topics must have equal counts. A changelog topic gets one partition for each task of its subtopology.
 *
 * Throws `STREAMS_INVALID_TOPOLOGY` for a topology that no topics can satisfy.
 */
export function configureTopology(
  topology: StreamsGroupTopologyValue,
  metadataHash: Int64,
  topics: TopicsImage,
): ConfiguredTopology {
  const { epoch } = topology;
  try {
    const counts = new PartitionCounts(topology.subtopologies, topics);
    const subtopologies = new Map(
      [...topology.subtopologies]
        .sort((a, b) => (a.subtopologyId < b.subtopologyId ? -1 : 1))
        .map(subtopology => [subtopology.subtopologyId, counts.configure(subtopology)]),
    );
    const topicsToCreate = missingTopics(subtopologies, topics);
    const problem: StatusEntry | undefined =
      topicsToCreate.length === 0
        ? undefined
        : {
            statusCode: HeartbeatStatus.MISSING_INTERNAL_TOPICS,
            statusDetail: `Internal topics are missing: ${summary(topicsToCreate.map(({ name }) => name))}`,
          };
    return { epoch, metadataHash, subtopologies, topicsToCreate, problem };
  } catch (error) {
    if (!(error instanceof TopologyProblem)) throw error;
    return { epoch, metadataHash, subtopologies: undefined, topicsToCreate: [], problem: error.status };
  }
}

/** The numbers of partitions of all topics of a topology. */
class PartitionCounts {
  private readonly subtopologies: readonly Subtopology[];
  private readonly topics: TopicsImage;
  /** The partition counts that the topology requires for its internal topics. */
  private readonly decided = new Map<string, number>();

  constructor(subtopologies: readonly Subtopology[], topics: TopicsImage) {
    this.subtopologies = subtopologies;
    this.topics = topics;
    this.requireSourceTopics();
    this.decideRepartitionTopics();
    this.enforceCopartitioning();
    this.decideChangelogTopics();
  }

  configure(subtopology: Subtopology): ConfiguredSubtopology {
    const internal = ({ name, partitions, replicationFactor, topicConfigs }: InternalTopicInfo) => ({
      name,
      partitions: partitions === 0 ? this.decided.get(name)! : partitions,
      replicationFactor,
      configs: new Map(topicConfigs.map(({ key, value }) => [key, value])),
    });
    return {
      subtopology,
      tasks: this.tasksOf(subtopology),
      isStateful: subtopology.stateChangelogTopics.length > 0,
      repartitionSourceTopics: subtopology.repartitionSourceTopics.map(internal),
      stateChangelogTopics: subtopology.stateChangelogTopics.map(internal),
    };
  }

  /** The actual partition count of an existing topic, or else the decided one. */
  private of(topic: string): number | undefined {
    return this.topics.topic(topic)?.partitions.length ?? this.decided.get(topic);
  }

  private tasksOf({ sourceTopics, repartitionSourceTopics }: Subtopology): number {
    const read = [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)];
    return Math.max(0, ...read.map(topic => this.of(topic) ?? 0));
  }

  private requireSourceTopics(): void {
    const missing = new Set(
      this.subtopologies.flatMap(({ sourceTopics }) =>
        sourceTopics.filter(topic => this.topics.topic(topic) === undefined),
      ),
    );
    if (missing.size === 0) return;
    throw new TopologyProblem(
      HeartbeatStatus.MISSING_SOURCE_TOPICS,
      `Source topics ${summary([...missing].sort())} are missing.`,
    );
  }

  private decideRepartitionTopics(): void {
    const counts = this.decided;
    for (const { repartitionSourceTopics } of this.subtopologies) {
      for (const { name, partitions } of repartitionSourceTopics)
        if (partitions !== 0) counts.set(name, partitions);
    }
    // Repartition topics can form chains. Each round decides the topics whose sources have known counts.
    for (let isDone = false; !isDone;) {
      isDone = true;
      let hasDecided = false;
      for (const { sourceTopics, repartitionSourceTopics, repartitionSinkTopics } of this.subtopologies) {
        const known = [
          ...sourceTopics.map(topic => this.topics.topic(topic)?.partitions.length),
          ...repartitionSourceTopics.map(({ name }) => counts.get(name)),
        ].filter(count => count !== undefined);
        for (const topic of repartitionSinkTopics) {
          if (counts.has(topic)) continue;
          if (known.length === 0) {
            isDone = false;
            continue;
          }
          counts.set(topic, Math.max(...known));
          hasDecided = true;
        }
      }
      if (!isDone && !hasDecided) {
        throw invalidTopology(
          'Failed to compute number of partitions for all repartition topics. There may be loops in the topology that cannot be resolved.',
        );
      }
    }
    const hasAll = this.subtopologies.every(({ repartitionSourceTopics }) =>
      repartitionSourceTopics.every(({ name }) => counts.has(name)),
    );
    if (!hasAll) {
      throw invalidTopology(
        'Failed to compute number of partitions for all repartition topics, because a repartition source topic is never used as a sink topic.',
      );
    }
  }

  /** Joined topics need equal partition counts, so that equal keys meet in one task. */
  private enforceCopartitioning(): void {
    const repartition = new Map(
      this.subtopologies.flatMap(({ repartitionSourceTopics }) =>
        repartitionSourceTopics.map(({ name, partitions }) => [name, partitions] as const),
      ),
    );
    for (const { copartitionGroups, sourceTopics, repartitionSourceTopics } of this.subtopologies) {
      for (const group of copartitionGroups) {
        const counts = new Map(
          [
            ...group.sourceTopics.map(index => sourceTopics[index]!),
            ...group.repartitionSourceTopics.map(index => repartitionSourceTopics[index]!.name),
          ].map(topic => [topic, this.of(topic) ?? 0]),
        );
        this.enforceEqualCounts(counts, repartition);
      }
    }
  }

  /** `repartition`: the repartition topics of the whole topology, each with its fixed number of partitions or 0. */
  private enforceEqualCounts(
    counts: ReadonlyMap<string, number>,
    repartition: ReadonlyMap<string, number>,
  ): void {
    if (counts.size === 0) return;
    const external = [...counts].filter(([topic]) => !repartition.has(topic));
    const fixed = [...counts].filter(([topic]) => (repartition.get(topic) ?? 0) !== 0);
    const leading = external.length > 0 ? external : fixed;
    const count = leading[0]?.[1] ?? Math.max(...counts.values());
    if (leading.some(([, other]) => other !== count)) {
      const text = leading.sort().map(([topic, partitions]) => `${topic}=${partitions}`);
      throw new TopologyProblem(
        HeartbeatStatus.INCORRECTLY_PARTITIONED_TOPICS,
        `Following topics do not have the same number of partitions: [{${text.join(', ')}}]`,
      );
    }
    const differing = fixed.find(([, other]) => other !== count);
    if (differing !== undefined) {
      throw new TopologyProblem(
        HeartbeatStatus.INCORRECTLY_PARTITIONED_TOPICS,
        `Number of partitions [${differing[1]}] of repartition topic [${differing[0]}] doesn't match number of partitions [${count}] of the source topic.`,
      );
    }
    for (const topic of counts.keys()) if (repartition.has(topic)) this.decided.set(topic, count);
  }

  private decideChangelogTopics(): void {
    for (const subtopology of this.subtopologies) {
      const tasks = this.tasksOf(subtopology);
      if (tasks === 0) {
        throw invalidTopology(`No source topics found for subtopology ${subtopology.subtopologyId}`);
      }
      for (const { name } of subtopology.stateChangelogTopics) this.decided.set(name, tasks);
    }
  }
}

/** Returns the missing internal topics. Throws `TopologyProblem` if an existing one has a wrong partition count. */
function missingTopics(
  subtopologies: ReadonlyMap<string, ConfiguredSubtopology>,
  topics: TopicsImage,
): InternalTopic[] {
  const missing = new Map<string, InternalTopic>();
  for (const { repartitionSourceTopics, stateChangelogTopics } of subtopologies.values()) {
    for (const topic of [...repartitionSourceTopics, ...stateChangelogTopics]) {
      const found = topics.topic(topic.name)?.partitions.length;
      if (found === undefined) missing.set(topic.name, topic);
      else if (found !== topic.partitions) {
        throw new TopologyProblem(
          HeartbeatStatus.INCORRECTLY_PARTITIONED_TOPICS,
          `Existing topic ${topic.name} has different number of partitions: expected ${topic.partitions}, found ${found}`,
        );
      }
    }
  }
  return [...missing.values()];
}

const NAMES_MAX = 3;

function summary(names: readonly string[]): string {
  const more = names.length - NAMES_MAX;
  const first = names.slice(0, NAMES_MAX).join(', ');
  return more > 0 ? `${first} and ${more} additional topics` : first;
}
