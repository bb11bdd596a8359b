import {
  STREAMS_GROUP_DESCRIBE,
  type StreamsGroupDescribeResponse,
} from '../../protocol/messages/89-streams-group-describe.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { askCoordinator } from '../cluster/coordinator.ts';
import type { TopicPartition } from '../cluster/topic-partition.ts';

type Described = StreamsGroupDescribeResponse['groups'][number];
export type StreamsTasks = Described['members'][number]['assignment'];
export type StreamsTopologyDescription = NonNullable<Described['topologyDescription']>;

export interface StreamsGroupMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly host: string;
  readonly processId: string;
  readonly memberEpoch: number;
  readonly assignment: StreamsTasks;
  readonly targetAssignment: StreamsTasks;
  /** The partitions that the member's active tasks read. */
  readonly partitions: readonly TopicPartition[];
}

/** A group of a Kafka Streams application. */
export interface StreamsGroup {
  readonly id: string;
  readonly state: string;
  readonly assignor: string;
  readonly epoch: number;
  readonly assignmentEpoch: number;
  readonly topologyEpoch: number;
  readonly members: readonly StreamsGroupMember[];
  /** The source topics, without the application's internal topics. */
  readonly inputTopics: ReadonlySet<string>;
  /** The internal topics that carry records between subtopologies. */
  readonly repartitionTopics: ReadonlySet<string>;
  readonly changelogTopics: ReadonlySet<string>;
  /** `undefined` if it was not asked for, or the cluster has none. */
  readonly description: StreamsTopologyDescription | undefined;
}

/** Rejects with GROUP_ID_NOT_FOUND if there is no such group, or it is of another type. */
export async function describeStreamsGroup(
  client: ClusterClient,
  id: string,
  withDescription = false,
): Promise<StreamsGroup> {
  const { groups } = await askCoordinator(
    client,
    id,
    `describe group ${id}`,
    STREAMS_GROUP_DESCRIBE,
    version => ({
      groupIds: [id],
      includeAuthorizedOperations: false,
      ...(version >= 1 ? { includeTopologyDescription: withDescription } : {}),
    }),
    response => response.groups[0],
  );
  const group = groups[0]!;
  const subtopologies = group.topology?.subtopologies ?? [];
  const names = (topics: readonly { readonly name: string }[]): string[] => topics.map(({ name }) => name);
  const read = new Map(
    subtopologies.map(each => [
      each.subtopologyId,
      [...each.sourceTopics, ...names(each.repartitionSourceTopics)],
    ]),
  );
  return {
    id,
    state: group.groupState,
    assignor: group.assignorName ?? '',
    epoch: group.groupEpoch,
    assignmentEpoch: group.assignmentEpoch,
    topologyEpoch: group.topology?.epoch ?? -1,
    members: group.members.map(member => ({
      ...member,
      host: member.clientHost,
      partitions: member.assignment.activeTasks.flatMap(({ subtopologyId, partitions }) =>
        (read.get(subtopologyId) ?? []).flatMap(topic => partitions.map(partition => ({ topic, partition }))),
      ),
    })),
    inputTopics: new Set(subtopologies.flatMap(({ sourceTopics }) => sourceTopics)),
    repartitionTopics: new Set(subtopologies.flatMap(each => names(each.repartitionSourceTopics))),
    changelogTopics: new Set(subtopologies.flatMap(each => names(each.stateChangelogTopics))),
    description: group.topologyDescription ?? undefined,
  };
}
