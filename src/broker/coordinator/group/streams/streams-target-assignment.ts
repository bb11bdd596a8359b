import type { Int64 } from '../../../../common/base/int64.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import { targetRecord } from '../modern/modern-records.ts';
import type { StreamsGroupRecord } from '../records/group-records.ts';
import type { ConfiguredTopology } from './configured-topology.ts';
import type { StreamsGroup } from './streams-group.ts';
import type { AssignmentConfigs } from './streams-group-config.ts';
import type { GroupNotes } from './streams-notes.ts';
import { type MemberTasks, NO_TASKS, sameTasks, taskIdsOf } from './tasks.ts';
import { assignWithWarmups } from './warmup-assignor.ts';

/**
 * The records of a new target assignment for the epoch of the group: one for each member that it changes. While topics
 * are missing nobody has a task.
 */
export function* streamsTargetRecords(
  group: StreamsGroup,
  { subtopologies, problem }: ConfiguredTopology,
  { standbyReplicas, warmupReplicas, acceptableRecoveryLag }: AssignmentConfigs,
  notes: GroupNotes,
  nowMs: () => number,
): Steps<StreamsGroupRecord[]> {
  const { groupId, epoch } = group;
  const assignments =
    problem !== undefined || subtopologies === undefined
      ? new Map<string, MemberTasks>()
      : yield* assignWithWarmups({
          members: Array.from(group.members, ({ memberId, processId, assigned }) => ({
            memberId,
            processId,
            assigned,
            taskOffsets: notes.taskOffsets.get(memberId) ?? new Map<string, Int64>(),
          })),
          subtopologies: Array.from(subtopologies, ([id, { tasks, isStateful }]) => ({
            id,
            tasks,
            isStateful,
          })),
          standbyReplicas,
          warmupReplicas,
          isReady: (memberId, task) => notes.isReady(memberId, task, acceptableRecoveryLag),
        });
  const records: StreamsGroupRecord[] = [];
  for (const { memberId } of group.members) {
    const tasks = assignments.get(memberId) ?? NO_TASKS;
    const former = group.target(memberId);
    if (former === undefined || !sameTasks(tasks, former))
      records.push(streamsMemberTargetRecord(groupId, memberId, tasks));
    yield;
  }
  records.push(targetRecord('streams', groupId, epoch, nowMs()));
  return records;
}

export function streamsMemberTargetRecord(
  groupId: string,
  memberId: string,
  { active, standby, warmup }: MemberTasks,
): StreamsGroupRecord {
  return {
    type: 'streams-member-target',
    key: { groupId, memberId },
    value: {
      activeTasks: taskIdsOf(active),
      standbyTasks: taskIdsOf(standby),
      warmupTasks: taskIdsOf(warmup),
    },
  };
}
