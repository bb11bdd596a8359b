import { expect, test } from 'vitest';
import {
  assignSticky,
  type TaskAssignorInput,
} from '../../../../../../src/broker/coordinator/group/streams/sticky-task-assignor.ts';
import {
  type MemberTasks,
  NO_TASKS,
  taskKeysOf,
} from '../../../../../../src/broker/coordinator/group/streams/tasks.ts';
import { resultOf } from '../../steps.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const GROUPS = 150;
const STEPS = 6;

/** mulberry32 */
function randomOf(seed: number): (below: number) => number {
  let state = seed;
  return below => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) % below;
  };
}

const countOf = (tasks: MemberTasks): number => taskKeysOf(tasks.active).size;

/** What must hold of every assignment, as sentences about what does not. */
function problemsOf(
  { members, subtopologies, standbyReplicas }: TaskAssignorInput,
  assigned: ReadonlyMap<string, MemberTasks>,
): string[] {
  const problems: string[] = [];
  const processes = new Map<string, string[]>();
  const standbys = new Map<string, number>();
  const actives = new Map<string, number>();
  for (const { memberId, processId } of members) {
    const { active, standby } = assigned.get(memberId)!;
    for (const task of taskKeysOf(active)) actives.set(task, (actives.get(task) ?? 0) + 1);
    for (const task of taskKeysOf(standby)) standbys.set(task, (standbys.get(task) ?? 0) + 1);
    const held = [...taskKeysOf(active), ...taskKeysOf(standby)];
    processes.set(processId, [...(processes.get(processId) ?? []), ...held]);
  }
  for (const [processId, held] of processes)
    if (new Set(held).size < held.length) problems.push(`process ${processId} has a task twice`);
  const replicas = Math.min(standbyReplicas, processes.size - 1);
  for (const { id, tasks, isStateful } of subtopologies) {
    for (let partition = 0; partition < tasks; partition++) {
      const task = `${id}\0${partition}`;
      if (actives.get(task) !== 1)
        problems.push(`task ${id}_${partition} is active ${actives.get(task)} times`);
      const wanted = isStateful ? replicas : 0;
      if ((standbys.get(task) ?? 0) !== wanted)
        problems.push(`task ${id}_${partition} has ${standbys.get(task)} standby tasks, not ${wanted}`);
    }
  }
  return problems;
}

test('every task is active once and has its standby tasks in other processes; nothing moves without a reason', () => {
  const random = randomOf(SEED);
  for (let group = 0; group < GROUPS; group++) {
    const subtopologies = Array.from({ length: 1 + random(3) }, (_, index) => ({
      id: `${index}`,
      tasks: 1 + random(12),
      isStateful: random(2) === 0,
    }));
    const standbyReplicas = random(3);
    const processCount = 1 + random(5);
    let next = 0;
    const join = () => ({
      memberId: `member-${group}-${next++}`,
      processId: `process-${random(processCount)}`,
      assigned: NO_TASKS,
      taskOffsets: new Map(),
    });
    let members: TaskAssignorInput['members'] = Array.from({ length: 1 + random(8) }, join);
    for (let step = 0; step < STEPS; step++) {
      const input = { members, subtopologies, standbyReplicas };
      const label = `seed ${SEED}, group ${group}, step ${step}`;
      const assigned = resultOf(assignSticky(input));
      expect(problemsOf(input, assigned), label).toEqual([]);
      const settled = members.map(member => ({ ...member, assigned: assigned.get(member.memberId)! }));
      const isAlone = new Set(members.map(({ processId }) => processId)).size === members.length;
      if (isAlone && standbyReplicas === 0) {
        const again = resultOf(assignSticky({ ...input, members: settled }));
        for (const { memberId, assigned: had } of settled) expect(again.get(memberId), label).toEqual(had);
        const counts = [...assigned.values()].map(countOf);
        expect(Math.max(...counts) - Math.min(...counts), label).toBeLessThanOrEqual(1);
      }
      members = random(2) === 0 && settled.length > 1 ? settled.slice(1) : [...settled, join()];
    }
  }
});
