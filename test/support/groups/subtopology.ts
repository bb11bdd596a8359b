import type { StreamsGroupHeartbeatRequest } from '../../../src/common/protocol/messages/88-streams-group-heartbeat.ts';

export type Topology = NonNullable<StreamsGroupHeartbeatRequest['topology']>;

type Subtopology = Topology['subtopologies'][number];

const topicInfo = (name: string, partitions = 0) => ({
  name,
  partitions,
  replicationFactor: 0,
  topicConfigs: [],
});

/** A subtopology that reads `sources`. */
export function subtopology(
  subtopologyId: string,
  sources: readonly string[],
  more: {
    readonly changelogs?: readonly string[];
    readonly sinks?: readonly string[];
    /** With a fixed number of partitions, or 0. */
    readonly repartition?: Readonly<Record<string, number>>;
    readonly copartitioned?: boolean;
  } = {},
): Subtopology {
  const repartition = Object.entries(more.repartition ?? {});
  const all = (items: readonly unknown[]): number[] => items.map((_, index) => index);
  return {
    subtopologyId,
    sourceTopics: [...sources],
    sourceTopicRegex: [],
    stateChangelogTopics: (more.changelogs ?? []).map(name => topicInfo(name)),
    repartitionSinkTopics: [...(more.sinks ?? [])],
    repartitionSourceTopics: repartition.map(([name, partitions]) => topicInfo(name, partitions)),
    copartitionGroups:
      more.copartitioned === true
        ? [{ sourceTopics: all(sources), sourceTopicRegex: [], repartitionSourceTopics: all(repartition) }]
        : [],
  };
}
