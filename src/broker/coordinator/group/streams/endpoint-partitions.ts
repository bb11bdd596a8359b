import type { TopicsImage } from '../../../metadata/image/topics-image.ts';
import type { StreamsGroupHeartbeatResponse } from '../../../../common/protocol/messages/88-streams-group-heartbeat.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import type { ConfiguredTopology } from './configured-topology.ts';
import type { StreamsMember } from './streams-member.ts';
import { joinTasks, type MemberTasks, type Tasks } from './tasks.ts';

type EndpointPartitions = NonNullable<
  NonNullable<Input<typeof StreamsGroupHeartbeatResponse>['partitionsByUserEndpoint']>[number]
>;

type MemberPartitions = Required<Omit<EndpointPartitions, 'userEndpoint'>>;

/**
 * For interactive queries: which partitions of which topics each member with an endpoint has. Every member asks for the
 * whole list after each change, so the part of a member is computed once for its tasks.
 */
export class EndpointLists {
  private readonly known = new WeakMap<ConfiguredTopology, WeakMap<MemberTasks, MemberPartitions>>();

  /** The cache is kept per `configured`, which is a new object whenever its topics change. */
  of(
    members: Iterable<StreamsMember>,
    configured: ConfiguredTopology,
    topics: TopicsImage,
  ): EndpointPartitions[] {
    const known = this.known.get(configured) ?? new WeakMap<MemberTasks, MemberPartitions>();
    this.known.set(configured, known);
    const list: EndpointPartitions[] = [];
    for (const { userEndpoint, assigned } of members) {
      if (userEndpoint === null) continue;
      let partitions = known.get(assigned);
      if (partitions === undefined) {
        partitions = {
          activePartitions: partitionsOf(assigned.active, configured, topics),
          standbyPartitions: partitionsOf(joinTasks(assigned.standby, assigned.warmup), configured, topics),
        };
        known.set(assigned, partitions);
      }
      list.push({ userEndpoint, ...partitions });
    }
    return list;
  }
}

function partitionsOf(
  tasks: Tasks,
  { subtopologies }: ConfiguredTopology,
  topics: TopicsImage,
): { topic: string; partitions: number[] }[] {
  return Array.from(tasks).flatMap(([subtopologyId, partitions]) => {
    const configured = subtopologies?.get(subtopologyId);
    if (configured === undefined) return [];
    const { sourceTopics } = configured.subtopology;
    const read = new Set([...sourceTopics, ...configured.repartitionSourceTopics.map(({ name }) => name)]);
    return Array.from(read, topic => {
      const count = topics.topic(topic)?.partitions.length ?? 0;
      return { topic, partitions: partitions.filter(partition => partition < count) };
    }).filter(each => each.partitions.length > 0);
  });
}
