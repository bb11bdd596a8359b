import type { Steps } from '../../runtime/coordinator-shard.ts';
import { assignSticky, type TaskAssignorInput, type TaskAssignorMember } from './sticky-task-assignor.ts';
import {
  type MemberTasks,
  memberTasksOf,
  taskKey,
  taskKeysOf,
  type TaskSets,
  taskSetsOf,
  tasksOfKeys,
} from './tasks.ts';

export interface WarmupInput extends TaskAssignorInput {
  /** How many tasks of the group may have their state copied at a time. 0: tasks move at once. */
  readonly warmupReplicas: number;
  /** Whether the member can take over the task without a warm-up. `task` is a `taskKey`. */
  isReady(memberId: string, task: string): boolean;
}

interface Member extends TaskAssignorMember {
  readonly has: TaskSets;
  readonly gets: TaskSets;
}

/** A stateful task that must move to a process that does not have its state yet. */
interface Move {
  readonly task: string;
  readonly from: Member;
  readonly to: Member;
}

/**
 * The next step towards the sticky assignment. A task with state stays with its owner until the next owner has copied
 * that state as a warm-up task. As long as any task is held back there is a warm-up task, and the caller asks for the
 * next step when one is ready.
 */
export function* assignWithWarmups(input: WarmupInput): Steps<Map<string, MemberTasks>> {
  if (input.warmupReplicas === 0) return yield* assignSticky(input);
  const goal = yield* assignSticky({ ...input, members: yield* afterWarmups(input.members) });
  const members: Member[] = [];
  for (const member of input.members) {
    members.push({
      has: taskSetsOf(member.assigned),
      gets: taskSetsOf(goal.get(member.memberId)!),
      ...member,
    });
    yield;
  }
  const moves = movesOf(members, input);
  let free = input.warmupReplicas - moves.filter(isCopying).length;
  for (const move of moves) {
    const { task, from, to } = move;
    to.gets.active.delete(task);
    from.gets.active.add(task);
    if (isCopying(move) || free-- > 0) to.gets.warmup.add(task);
    keepStandby(move, members);
    yield;
  }
  const assignments = new Map<string, MemberTasks>();
  for (const { memberId, gets } of members) {
    assignments.set(memberId, memberTasksOf(gets));
    yield;
  }
  return assignments;
}

/** The members as if their warm-up tasks were active already, so that a later step does not choose another member. */
function* afterWarmups(members: readonly TaskAssignorMember[]): Steps<TaskAssignorMember[]> {
  const warming = new Set(members.flatMap(({ assigned }) => [...taskKeysOf(assigned.warmup)]));
  const after: TaskAssignorMember[] = [];
  for (const member of members) {
    const { active, standby, warmup } = taskSetsOf(member.assigned);
    const leaving = [...active].filter(task => warming.has(task));
    const staying = [...active].filter(task => !warming.has(task));
    const assigned = {
      ...member.assigned,
      active: tasksOfKeys([...staying, ...warmup]),
      standby: tasksOfKeys([...standby, ...leaving]),
    };
    after.push({ ...member, assigned });
    yield;
  }
  return after;
}

function movesOf(members: readonly Member[], { subtopologies, isReady }: WarmupInput): Move[] {
  const ownersBy = (side: 'has' | 'gets'): Map<string, Member> =>
    new Map(members.flatMap(member => Array.from(member[side].active, task => [task, member] as const)));
  const owners = ownersBy('has');
  const nextOwners = ownersBy('gets');
  const moves: Move[] = [];
  for (const { id, tasks } of subtopologies.filter(({ isStateful }) => isStateful)) {
    for (let partition = 0; partition < tasks; partition++) {
      const task = taskKey(id, partition);
      const from = owners.get(task);
      const to = nextOwners.get(task)!;
      if (from !== undefined && from.processId !== to.processId && !isReady(to.memberId, task))
        moves.push({ task, from, to });
    }
  }
  return moves;
}

/** Whether the next owner already reads the changelogs. It then continues, regardless of the warm-up limit. */
function isCopying({ task, to }: Move): boolean {
  return to.has.warmup.has(task) || to.has.standby.has(task);
}

/**
 * While the owner keeps the active task, its process cannot get the standby task. That stays with its current holder.
 */
function keepStandby({ task, from }: Move, members: readonly Member[]): void {
  const early = members.find(({ processId, gets }) => processId === from.processId && gets.standby.has(task));
  if (early === undefined) return;
  early.gets.standby.delete(task);
  const holders = members.filter(({ gets }) => Object.values(gets).some(tasks => tasks.has(task)));
  const taken = new Set(holders.map(({ processId }) => processId));
  members
    .find(({ processId, has }) => has.standby.has(task) && !taken.has(processId))
    ?.gets.standby.add(task);
}
