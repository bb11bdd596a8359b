import type { TopicsImage } from '../../../metadata/topics-image.ts';
import type { StreamsGroupHeartbeatResponse } from '../../../protocol/messages/88-streams-group-heartbeat.ts';
import type { Input } from '../../../protocol/schema.ts';
import type { ConfiguredTopology } from './configured-topology.ts';
import type { StreamsMember } from './streams-member.ts';
import { joinTasks, type Tasks } from './tasks.ts';

type EndpointPartitions = NonNullable<
  NonNullable<Input<typeof StreamsGroupHeartbeatResponse>['partitionsByUserEndpoint']>[number]
>;

/** For interactive queries: which partitions of which topics each member with an endpoint has. */
export function partitionsByEndpoint(
  members: Iterable<StreamsMember>,
  { subtopologies }: ConfiguredTopology,
  topics: TopicsImage,
): EndpointPartitions[] {
  const partitionsOf = (tasks: Tasks): { topic: string; partitions: number[] }[] =>
    Array.from(tasks).flatMap(([subtopologyId, partitions]) => {
      const configured = subtopologies?.get(subtopologyId);
      if (configured === undefined) return [];
      const { sourceTopics } = configured.subtopology;
      const read = new Set([...sourceTopics, ...configured.repartitionSourceTopics.map(({ name }) => name)]);
      return Array.from(read, topic => {
        const count = topics.topic(topic)?.partitions.length ?? 0;
        return { topic, partitions: partitions.filter(partition => partition < count) };
      }).filter(each => each.partitions.length > 0);
    });
  return Array.from(members).flatMap(({ userEndpoint, assigned }) => {
    if (userEndpoint === null) return [];
    return [
      {
        userEndpoint: { ...userEndpoint },
        activePartitions: partitionsOf(assigned.active),
        standbyPartitions: partitionsOf(joinTasks(assigned.standby, assigned.warmup)),
      },
    ];
  });
}
