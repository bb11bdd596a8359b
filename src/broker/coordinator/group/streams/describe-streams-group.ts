import type { TopicsImage } from '../../../metadata/image/topics-image.ts';
import type { StreamsGroupDescribeResponse } from '../../../../common/protocol/messages/89-streams-group-describe.ts';
import type { StreamsGroupTopologyValue } from '../../../../common/protocol/records/group-records.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import { describedEpochs } from '../modern/modern-group.ts';
import { configureTopology, type InternalTopic, type InternalTopicInfo } from './configured-topology.ts';
import type { StreamsGroup } from './streams-group.ts';
import type { StreamsMember } from './streams-member.ts';
import type { GroupNotes } from './streams-notes.ts';
import { type MemberTasks, NO_TASKS, taskIdsOf, type Tasks } from './tasks.ts';

export type DescribedStreamsGroup = NonNullable<Input<typeof StreamsGroupDescribeResponse>['groups']>[number];
type DescribedTopology = NonNullable<DescribedStreamsGroup['topology']>;
type DescribedMember = NonNullable<DescribedStreamsGroup['members']>[number];

/** The only assignor of tasks. */
const ASSIGNOR = 'sticky';

/** The answer of StreamsGroupDescribe for one group. `notes` has the task offsets that its members have reported. */
export function describeStreamsGroup(
  group: StreamsGroup,
  notes: GroupNotes | undefined,
  topics: TopicsImage,
): DescribedStreamsGroup {
  return {
    ...describedEpochs(group),
    assignorName: ASSIGNOR,
    topology: group.topology === undefined ? null : describeTopology(group.topology, topics),
    members: Array.from(group.members, member =>
      describeMember(member, group.target(member.memberId) ?? NO_TASKS, notes),
    ),
  };
}

function describeMember(
  member: StreamsMember,
  target: MemberTasks,
  notes: GroupNotes | undefined,
): DescribedMember {
  const { memberId } = member;
  return {
    memberId,
    memberEpoch: member.memberEpoch,
    instanceId: member.instanceId,
    rackId: member.rackId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    topologyEpoch: member.topologyEpoch,
    processId: member.processId,
    userEndpoint: member.userEndpoint && { ...member.userEndpoint },
    clientTags: Array.from(member.clientTags, ([key, value]) => ({ key, value })),
    taskOffsets: offsetsOf(notes?.taskOffsets.get(memberId)),
    taskEndOffsets: offsetsOf(notes?.taskEndOffsets.get(memberId)),
    assignment: describeTasks(member.assigned),
    targetAssignment: describeTasks(target),
  };
}

function offsetsOf(offsets: ReturnType<GroupNotes['taskOffsets']['get']>): DescribedMember['taskOffsets'] {
  return Array.from(offsets ?? [], ([task, offset]) => {
    const end = task.lastIndexOf('\0');
    return { subtopologyId: task.slice(0, end), partition: Number(task.slice(end + 1)), offset };
  });
}

function describeTasks({ active, standby, warmup }: MemberTasks): NonNullable<DescribedMember['assignment']> {
  const sorted = (tasks: Tasks) =>
    taskIdsOf(tasks).sort((a, b) => (a.subtopologyId < b.subtopologyId ? -1 : 1));
  return { activeTasks: sorted(active), standbyTasks: sorted(standby), warmupTasks: sorted(warmup) };
}

/** Includes the partition counts of the internal topics, once all topics are valid. */
function describeTopology(topology: StreamsGroupTopologyValue, topics: TopicsImage): DescribedTopology {
  const { problem, subtopologies } = configureTopology(topology, 0, topics);
  const described = [...topology.subtopologies]
    .sort((a, b) => (a.subtopologyId < b.subtopologyId ? -1 : 1))
    .map(subtopology => {
      const configured = problem === undefined ? subtopologies?.get(subtopology.subtopologyId) : undefined;
      return {
        subtopologyId: subtopology.subtopologyId,
        sourceTopics: [...subtopology.sourceTopics].sort(),
        repartitionSinkTopics: [...subtopology.repartitionSinkTopics].sort(),
        stateChangelogTopics: describeTopics(
          configured?.stateChangelogTopics ?? subtopology.stateChangelogTopics.map(asWritten),
        ),
        repartitionSourceTopics: describeTopics(
          configured?.repartitionSourceTopics ?? subtopology.repartitionSourceTopics.map(asWritten),
        ),
      };
    });
  return { epoch: topology.epoch, subtopologies: described };
}

function asWritten({ name, partitions, replicationFactor, topicConfigs }: InternalTopicInfo): InternalTopic {
  return {
    name,
    partitions,
    replicationFactor,
    configs: new Map(topicConfigs.map(({ key, value }) => [key, value])),
  };
}

function describeTopics(topics: readonly InternalTopic[]) {
  return topics
    .map(({ name, partitions, replicationFactor, configs }) => ({
      name,
      partitions,
      replicationFactor,
      topicConfigs: Array.from(configs, ([key, value]) => ({ key, value })),
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}
