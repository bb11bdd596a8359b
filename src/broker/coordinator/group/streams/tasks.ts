import {
  ascending,
  type Assignment,
  type AssignmentWithEpochs,
  NO_ASSIGNMENT,
  sameAssignment,
} from '../assignor/assignment.ts';

/** The partitions of tasks by subtopology, ascending. Every subtopology has at least one partition. */
export type Tasks = Assignment;
/** Active tasks, each with the member epoch in which the member got it. */
export type TasksWithEpochs = AssignmentWithEpochs;

export const TASK_ROLES = ['active', 'standby', 'warmup'] as const;
export type TaskRole = (typeof TASK_ROLES)[number];

/** A member's tasks by role. It runs the active ones, and keeps the state of standby and warm-up tasks. */
export type MemberTasks = Readonly<Record<TaskRole, Tasks>>;

export const NO_TASKS: MemberTasks = { active: NO_ASSIGNMENT, standby: NO_ASSIGNMENT, warmup: NO_ASSIGNMENT };

/** Tasks in the form of requests, responses and records. */
export type TaskIds = readonly { readonly subtopologyId: string; readonly partitions: readonly number[] }[];

export function tasksOf(taskIds: TaskIds): Tasks {
  if (taskIds.length === 0) return NO_ASSIGNMENT;
  const tasks = new Map<string, readonly number[]>();
  for (const { subtopologyId, partitions } of taskIds) {
    if (partitions.length === 0) continue;
    const all = new Set([...(tasks.get(subtopologyId) ?? []), ...partitions]);
    tasks.set(subtopologyId, ascending(all));
  }
  return tasks;
}

export function taskIdsOf(tasks: Tasks): { subtopologyId: string; partitions: number[] }[] {
  return Array.from(tasks, ([subtopologyId, partitions]) => ({ subtopologyId, partitions: [...partitions] }));
}

export function sameTasks(a: MemberTasks, b: MemberTasks): boolean {
  return a === b || TASK_ROLES.every(role => sameAssignment(a[role], b[role]));
}

/** A task as a key of sets and maps. */
export function taskKey(subtopologyId: string, partition: number): string {
  return `${subtopologyId}\0${partition}`;
}

export function taskKeysOf(tasks: Tasks): Set<string> {
  const keys = new Set<string>();
  for (const [subtopologyId, partitions] of tasks)
    for (const partition of partitions) keys.add(taskKey(subtopologyId, partition));
  return keys;
}

/** The inverse of {@link taskKeysOf}. */
export function tasksOfKeys(keys: Iterable<string>): Tasks {
  const bySubtopology = new Map<string, number[]>();
  for (const key of keys) {
    const end = key.lastIndexOf('\0');
    const subtopologyId = key.slice(0, end);
    if (!bySubtopology.has(subtopologyId)) bySubtopology.set(subtopologyId, []);
    bySubtopology.get(subtopologyId)!.push(Number(key.slice(end + 1)));
  }
  return tasksOf(Array.from(bySubtopology, ([subtopologyId, partitions]) => ({ subtopologyId, partitions })));
}

/** The keys of tasks by role. */
export type TaskSets = Readonly<Record<TaskRole, Set<string>>>;

export function taskSetsOf({ active, standby, warmup }: MemberTasks): TaskSets {
  return { active: taskKeysOf(active), standby: taskKeysOf(standby), warmup: taskKeysOf(warmup) };
}

export function memberTasksOf({ active, standby, warmup }: TaskSets): MemberTasks {
  return { active: tasksOfKeys(active), standby: tasksOfKeys(standby), warmup: tasksOfKeys(warmup) };
}

export function hasTasks(tasks: MemberTasks): boolean {
  return TASK_ROLES.some(role => tasks[role].size > 0);
}

/** The union of `a` and `b`. */
export function joinTasks(a: Tasks, b: Tasks): Tasks {
  if (b.size === 0) return a;
  return a.size === 0 ? b : tasksOf([...taskIdsOf(a), ...taskIdsOf(b)]);
}
