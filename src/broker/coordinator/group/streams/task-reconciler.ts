import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import { NO_PARTITIONS } from '../assignor/assignment.ts';
import { MemberState } from '../modern/modern-member.ts';
import type { StreamsGroup } from './streams-group.ts';
import type { StreamsMember } from './streams-member.ts';
import {
  hasTasks,
  type MemberTasks,
  memberTasksOf,
  NO_TASKS,
  TASK_ROLES,
  taskKeysOf,
  type TaskRole,
  type Tasks,
  type TaskSets,
  taskSetsOf,
  type TasksWithEpochs,
} from './tasks.ts';

/** The input for a member's next step towards the target assignment. */
export interface TaskReconcileInput {
  /** The epoch of the target assignment, and the member's part of it. */
  readonly targetEpoch: number;
  readonly target: MemberTasks;
  /** The tasks that the member reports as owned; null if the request does not report them. */
  readonly owned: MemberTasks | null;
}

/**
 * Returns the member after its next step towards the target assignment, or the same object if nothing changes. The
 * states are those of consumers, and a task moves by these rules:
 *
 * - An active task is assigned only when no other member owns it.
 * - No member gets a task that another member of its process still has in any role: a process's state directory
 *   holds each task only once.
 * - A member that has the state of a task keeps it when only the role changes. A standby task that becomes active stays
 *   a standby task until the former owner has given the active one up.
 */
export function reconcileTasks(
  group: StreamsGroup,
  member: StreamsMember,
  input: TaskReconcileInput,
): StreamsMember {
  const { targetEpoch, owned } = input;
  const { memberEpoch } = member;
  switch (member.state) {
    case MemberState.STABLE:
      return memberEpoch === targetEpoch ? member : nextTasks(group, member, memberEpoch, input);
    case MemberState.UNREVOKED:
      return hasNotReleased(owned, taskSetsOf(member.pendingRevocation))
        ? member
        : nextTasks(group, member, memberEpoch + 1, input);
    case MemberState.UNRELEASED:
      return nextTasks(group, member, memberEpoch, input);
    case MemberState.UNKNOWN:
      if (owned === null || hasTasks(owned)) {
        throw new KafkaError(
          Errors.FENCED_MEMBER_EPOCH,
          'The streams group member is in a unknown state. The member must abandon all its tasks and rejoin.',
        );
      }
      return nextTasks(group, member, targetEpoch, input);
  }
}

/** Whether the member still owns one of `revoked`. True if it has not reported its tasks. */
function hasNotReleased(owned: MemberTasks | null, revoked: TaskSets): boolean {
  if (owned === null) return true;
  return TASK_ROLES.some(role => [...taskKeysOf(owned[role])].some(task => revoked[role].has(task)));
}

/** `revokingEpoch` is the member's epoch while it has tasks to revoke. */
function nextTasks(
  group: StreamsGroup,
  member: StreamsMember,
  revokingEpoch: number,
  { targetEpoch, target, owned }: TaskReconcileInput,
): StreamsMember {
  const had = taskSetsOf(member.assigned);
  const wanted = taskSetsOf(target);
  const { added, waits } = freeTasks(group, member, had, wanted);
  const kept: TaskSets = {
    active: common(had.active, wanted.active),
    standby: common(had.standby, wanted.standby),
    warmup: common(had.warmup, wanted.warmup),
  };
  const revoked: TaskSets = {
    active: without(had.active, wanted.active),
    standby: without(had.standby, wanted.standby),
    warmup: without(had.warmup, wanted.warmup),
  };
  for (const task of had.active) if (added.standby.delete(task)) kept.standby.add(task);
  for (const [from, to] of [
    ['standby', 'warmup'],
    ['warmup', 'standby'],
  ] as const) {
    for (const task of had[from]) {
      if (!added[to].delete(task)) continue;
      kept[to].add(task);
      revoked[from].delete(task);
    }
  }
  const promoted = { standby: common(had.standby, wanted.active), warmup: common(had.warmup, wanted.active) };
  for (const role of ['standby', 'warmup'] as const)
    for (const task of promoted[role]) revoked[role].delete(task);
  const mustRevoke = TASK_ROLES.some(role => revoked[role].size > 0) && hasNotReleased(owned, revoked);
  for (const role of ['standby', 'warmup'] as const) {
    for (const task of promoted[role]) if (mustRevoke || !added.active.has(task)) kept[role].add(task);
  }
  const next = { ...member, previousMemberEpoch: member.memberEpoch };
  if (mustRevoke) {
    const assigned = memberTasksOf(kept);
    const pendingRevocation = memberTasksOf(revoked);
    return {
      ...next,
      state: MemberState.UNREVOKED,
      memberEpoch: revokingEpoch,
      assigned,
      activeEpochs: epochsOf(assigned.active, member.activeEpochs, targetEpoch),
      pendingRevocation,
      revokedEpochs: epochsOf(pendingRevocation.active, member.activeEpochs, targetEpoch),
    };
  }
  const assigned = memberTasksOf({
    active: new Set([...kept.active, ...added.active]),
    standby: new Set([...kept.standby, ...added.standby]),
    warmup: new Set([...kept.warmup, ...added.warmup]),
  });
  return {
    ...next,
    state: waits ? MemberState.UNRELEASED : MemberState.STABLE,
    memberEpoch: targetEpoch,
    assigned,
    activeEpochs: epochsOf(assigned.active, member.activeEpochs, targetEpoch),
    pendingRevocation: NO_TASKS,
    revokedEpochs: NO_PARTITIONS,
  };
}

/** Returns the missing tasks that the member can get now, and whether it must wait for others. */
function freeTasks(
  group: StreamsGroup,
  { processId }: StreamsMember,
  had: TaskSets,
  wanted: TaskSets,
): { readonly added: TaskSets; readonly waits: boolean } {
  const isInProcess = (role: TaskRole, task: string): boolean => group.isInProcess(role, task, processId);
  const isWithOther = (role: TaskRole, task: string): boolean =>
    isInProcess(role, task) && !had[role].has(task);
  const isTaken: Readonly<Record<TaskRole, (task: string) => boolean>> = {
    active: task =>
      group.ownerOf(task) !== undefined || isWithOther('standby', task) || isWithOther('warmup', task),
    standby: task =>
      isWithOther('active', task) || isInProcess('standby', task) || isWithOther('warmup', task),
    warmup: task =>
      isInProcess('active', task) || isWithOther('standby', task) || isInProcess('warmup', task),
  };
  let waits = false;
  const free = (role: TaskRole): Set<string> => {
    const missing = without(wanted[role], had[role]);
    const added = new Set([...missing].filter(task => !isTaken[role](task)));
    waits ||= added.size < missing.size;
    return added;
  };
  const added = { active: free('active'), standby: free('standby'), warmup: free('warmup') };
  return { added, waits };
}

function common(a: ReadonlySet<string>, b: ReadonlySet<string>): Set<string> {
  return new Set([...a].filter(task => b.has(task)));
}

function without(a: ReadonlySet<string>, b: ReadonlySet<string>): Set<string> {
  return new Set([...a].filter(task => !b.has(task)));
}

/** Each of `tasks` with the epoch that `known` has for it, or with `epoch` if it is new. */
function epochsOf(tasks: Tasks, known: TasksWithEpochs, epoch: number): TasksWithEpochs {
  if (tasks.size === 0) return NO_PARTITIONS;
  return new Map(
    Array.from(tasks, ([subtopologyId, partitions]) => {
      const since = known.get(subtopologyId);
      return [subtopologyId, new Map(partitions.map(id => [id, since?.get(id) ?? epoch]))];
    }),
  );
}
