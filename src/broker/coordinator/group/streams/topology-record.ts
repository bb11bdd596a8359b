import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { StreamsGroupHeartbeatRequest } from '../../../../common/protocol/messages/88-streams-group-heartbeat.ts';
import type { StreamsGroupTopologyValue } from '../../../../common/protocol/records/group-records.ts';

type Subtopology = StreamsGroupTopologyValue['subtopologies'][number];
type TopicInfo = Subtopology['stateChangelogTopics'][number];

/** The topology that a member sends, as the record of the group keeps it. Throws `STREAMS_INVALID_TOPOLOGY`. */
export function topologyOf({
  epoch,
  subtopologies,
}: NonNullable<StreamsGroupHeartbeatRequest['topology']>): StreamsGroupTopologyValue {
  const ids = new Set<string>();
  for (const { subtopologyId, sourceTopics, repartitionSourceTopics, copartitionGroups } of subtopologies) {
    if (ids.has(subtopologyId)) throw invalidTopology(`Subtopology ${subtopologyId} is there twice.`);
    ids.add(subtopologyId);
    const areKnown = copartitionGroups.every(
      group =>
        group.sourceTopics.every(index => sourceTopics[index] !== undefined) &&
        group.repartitionSourceTopics.every(index => repartitionSourceTopics[index] !== undefined),
    );
    if (!areKnown)
      throw invalidTopology(
        `A copartition group of subtopology ${subtopologyId} has a topic that is not there.`,
      );
  }
  return { epoch, subtopologies: subtopologies.map(subtopology => ({ ...subtopology })) };
}

export function invalidTopology(message: string): KafkaError {
  return new KafkaError(Errors.STREAMS_INVALID_TOPOLOGY, message);
}

/** Whether both topologies are equal, ignoring the order of their subtopologies. */
export function sameTopology(a: StreamsGroupTopologyValue, b: StreamsGroupTopologyValue): boolean {
  if (a.epoch !== b.epoch || a.subtopologies.length !== b.subtopologies.length) return false;
  const others = new Map(b.subtopologies.map(subtopology => [subtopology.subtopologyId, subtopology]));
  return a.subtopologies.every(subtopology => {
    const other = others.get(subtopology.subtopologyId);
    return other !== undefined && textOf(subtopology) === textOf(other);
  });
}

function textOf(subtopology: Subtopology): string {
  const topics = (infos: readonly TopicInfo[]): unknown =>
    infos.map(({ name, partitions, replicationFactor, topicConfigs }) => [
      name,
      partitions,
      replicationFactor,
      topicConfigs.map(({ key, value }) => [key, value]),
    ]);
  return JSON.stringify([
    subtopology.sourceTopics,
    subtopology.sourceTopicRegex,
    subtopology.repartitionSinkTopics,
    topics(subtopology.repartitionSourceTopics),
    topics(subtopology.stateChangelogTopics),
    subtopology.copartitionGroups.map(group => [
      group.sourceTopics,
      group.sourceTopicRegex,
      group.repartitionSourceTopics,
    ]),
  ]);
}
