import { compareText } from '../../../../common/base/collections/lists.ts';
import type { Int64 } from '../../../../common/base/int64.ts';
import { javaHashCode } from '../../runtime/coordinator-partition.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import { hashOrder } from '../assignor/hash-order.ts';
import { JavaQueue } from './java-queue.ts';
import { type MemberTasks, NO_TASKS, taskKey, tasksOfKeys } from './tasks.ts';

/** A member as an assignor sees it. */
export interface TaskAssignorMember {
  readonly memberId: string;
  readonly processId: string;
  /** The member's current tasks. */
  readonly assigned: MemberTasks;
  /** The member's reported progress with each task's state: the sum of its changelog offsets, by task key. */
  readonly taskOffsets: ReadonlyMap<string, Int64>;
}

export interface TaskAssignorSubtopology {
  readonly id: string;
  readonly tasks: number;
  /** Whether its tasks have state. Only such tasks get standby replicas. */
  readonly isStateful: boolean;
}

export interface TaskAssignorInput {
  readonly members: readonly TaskAssignorMember[];
  /** By id, ascending. */
  readonly subtopologies: readonly TaskAssignorSubtopology[];
  /** The number of standby replicas for each stateful task. */
  readonly standbyReplicas: number;
}

interface Task {
  readonly key: string;
  readonly subtopologyId: string;
  readonly partition: number;
}

/** The threads of one process, and the tasks assigned to them so far. */
class Process {
  readonly id: string;
  /** Member id -> how many tasks it has. */
  readonly counts = new Map<string, number>();
  private readonly tasks = new Set<string>();
  private taskCount = 0;
  private byLoad: JavaQueue<{ readonly memberId: string; count: number }> | undefined;

  constructor(id: string) {
    this.id = id;
  }

  /** The average number of tasks per member. */
  get load(): number {
    return this.taskCount / this.counts.size;
  }

  has({ key }: Task): boolean {
    return this.tasks.has(key);
  }

  /** Returns the member's new number of tasks. */
  give(memberId: string, task: Task): number {
    this.byLoad = undefined;
    return this.put(memberId, task);
  }

  /** Gives the task to the member with the fewest tasks. Returns that member and its new number of tasks. */
  giveToLeastLoaded(task: Task): { readonly memberId: string; readonly count: number } {
    if (this.counts.size === 1) {
      const [memberId] = this.counts.keys();
      return { memberId: memberId!, count: this.put(memberId!, task) };
    }
    if (this.byLoad === undefined) {
      this.byLoad = new JavaQueue(({ count }) => count);
      const memberIds = hashOrder([...this.counts.keys()], javaHashCode);
      for (const memberId of memberIds) this.byLoad.add({ memberId, count: this.counts.get(memberId)! });
    }
    const least = this.byLoad.poll()!;
    least.count = this.put(least.memberId, task);
    this.byLoad.add(least);
    return { memberId: least.memberId, count: least.count };
  }

  private put(memberId: string, { key }: Task): number {
    this.tasks.add(key);
    this.taskCount++;
    const count = this.counts.get(memberId)! + 1;
    this.counts.set(memberId, count);
    return count;
  }
}

/** The maximum number of tasks per member. It is computed again for the others whenever a member reaches it. */
class Quota {
  perMember: number;
  private tasks: number;
  private members: number;

  constructor(tasks: number, members: number) {
    this.tasks = tasks;
    this.members = members;
    this.perMember = perMemberOf(tasks, members);
  }

  /** A member has `count` tasks now. */
  onGiven(count: number): void {
    if (count !== this.perMember) return;
    this.members--;
    this.tasks -= count;
    this.perMember = perMemberOf(this.tasks, this.members);
  }
}

function perMemberOf(tasks: number, members: number): number {
  return members === 0 ? 0 : Math.ceil(tasks / members);
}

interface Holder {
  readonly memberId: string;
  readonly process: Process;
}

/**
 * Assigns every task of a topology to one member, and the standby tasks to members of other processes: evenly, and
 * where possible to members that have them, or their state, already. It goes through the steps of Apache Kafka's
 * `sticky` assignor in their order, so that the same members get the same tasks.
 */
export function assignSticky(input: TaskAssignorInput): Steps<Map<string, MemberTasks>> {
  return new StickyAssignment(input).assign();
}

class StickyAssignment {
  private readonly input: TaskAssignorInput;
  private readonly processes = new Map<string, Process>();
  private readonly active = new Map<string, string[]>();
  private readonly standby = new Map<string, string[]>();
  private readonly formerActive = new Map<string, Holder>();
  private readonly formerStandby = new Map<string, readonly Holder[]>();
  private readonly activeQuota: Quota;
  private readonly totalQuota: Quota;

  constructor(input: TaskAssignorInput) {
    const { subtopologies, standbyReplicas } = input;
    const members = hashOrder(input.members, ({ memberId }) => javaHashCode(memberId));
    this.input = { ...input, members };
    const activeCount = subtopologies.reduce((sum, { tasks }) => sum + tasks, 0);
    const standbyCount = subtopologies.reduce(
      (sum, { tasks, isStateful }) => sum + (isStateful ? tasks * standbyReplicas : 0),
      0,
    );
    this.activeQuota = new Quota(activeCount, members.length);
    this.totalQuota = new Quota(activeCount + standbyCount, members.length);
    for (const { memberId, processId } of members) {
      let process = this.processes.get(processId);
      if (process === undefined) this.processes.set(processId, (process = new Process(processId)));
      process.counts.set(memberId, 0);
    }
  }

  *assign(): Steps<Map<string, MemberTasks>> {
    const { members, standbyReplicas } = this.input;
    for (const member of members) {
      for (const key of keysOf(member.assigned, 'active')) this.formerActive.set(key, this.holder(member));
    }
    yield* this.rankStandbyHolders();
    yield* this.assignActive();
    if (standbyReplicas > 0) yield* this.assignStandby();
    const assignments = new Map<string, MemberTasks>();
    for (const { memberId } of members) {
      assignments.set(memberId, {
        ...NO_TASKS,
        active: tasksOfKeys(this.active.get(memberId) ?? []),
        standby: tasksOfKeys(this.standby.get(memberId) ?? []),
      });
      yield;
    }
    return assignments;
  }

  private holder({ memberId, processId }: TaskAssignorMember): Holder {
    return { memberId, process: this.processes.get(processId)! };
  }

  /** Ranks the members that have each task's state: standby replicas before leftover state, then by highest offset. */
  private *rankStandbyHolders(): Steps<void> {
    const candidates = new Map<string, { holder: Holder; isStandby: boolean; offset: Int64 }[]>();
    for (const member of this.input.members) {
      const holder = this.holder(member);
      const standby = new Set(keysOf(member.assigned, 'standby'));
      const add = (key: string, isStandby: boolean, offset: Int64): void => {
        const known = candidates.get(key);
        if (known === undefined) candidates.set(key, [{ holder, isStandby, offset }]);
        else known.push({ holder, isStandby, offset });
      };
      for (const key of standby) add(key, true, member.taskOffsets.get(key) ?? 0);
      for (const [key, offset] of member.taskOffsets) if (!standby.has(key)) add(key, false, offset);
      yield;
    }
    for (const [key, ranked] of candidates) {
      ranked.sort(
        (a, b) =>
          Number(b.isStandby) - Number(a.isStandby) ||
          (a.offset === b.offset ? 0 : a.offset > b.offset ? -1 : 1),
      );
      this.formerStandby.set(
        key,
        ranked.map(({ holder }) => holder),
      );
      yield;
    }
  }

  private tasks(statefulOnly: boolean): Task[] {
    return this.input.subtopologies
      .filter(({ isStateful }) => isStateful || !statefulOnly)
      .flatMap(({ id, tasks }) =>
        Array.from({ length: tasks }, (_, partition) => ({
          key: taskKey(id, partition),
          subtopologyId: id,
          partition,
        })),
      );
  }

  private onGiven(role: Map<string, string[]>, memberId: string, { key }: Task, count: number): void {
    const keys = role.get(memberId);
    if (keys === undefined) role.set(memberId, [key]);
    else keys.push(key);
    if (role === this.active) this.activeQuota.onGiven(count);
    this.totalQuota.onGiven(count);
  }

  // Active tasks

  private *assignActive(): Steps<void> {
    let left = this.tasks(false).sort(byPartition);
    yield;
    left = left.filter(task => !this.giveActive(task, this.formerActive.get(task.key)));
    yield;
    left = left.filter(task => !this.giveActive(task, leastLoaded(this.formerStandby.get(task.key) ?? [])));
    const byLoad = this.processesByLoad();
    for (const task of left.sort(bySubtopology)) {
      const process = byLoad.poll()!;
      const { memberId, count } = process.giveToLeastLoaded(task);
      this.onGiven(this.active, memberId, task, count);
      byLoad.add(process);
      yield;
    }
  }

  private giveActive(task: Task, holder: Holder | undefined): boolean {
    if (holder === undefined) return false;
    const { memberId, process } = holder;
    if (process.counts.get(memberId)! >= this.activeQuota.perMember) return false;
    this.onGiven(this.active, memberId, task, process.give(memberId, task));
    return true;
  }

  private processesByLoad(): JavaQueue<Process> {
    const queue = new JavaQueue<Process>(({ load }) => load);
    const capacityMin = 2 ** Math.ceil(Math.log2(Math.max(1, this.input.members.length)));
    const processes = [...this.processes.values()];
    for (const process of hashOrder(processes, ({ id }) => javaHashCode(id), false, capacityMin))
      queue.add(process);
    return queue;
  }

  // Standby tasks

  private *assignStandby(): Steps<void> {
    const { standbyReplicas } = this.input;
    const left: { readonly task: Task; readonly replicas: number }[] = [];
    for (const task of this.tasks(true).sort((a, b) => byPartition(b, a))) {
      let replicas = standbyReplicas;
      while (
        replicas > 0 &&
        (this.giveStandby(task, this.formerActive.get(task.key)) ||
          this.giveStandby(task, leastLoaded(this.formerStandby.get(task.key) ?? [], task)))
      ) {
        replicas--;
      }
      if (replicas > 0) left.push({ task, replicas });
      yield;
    }
    const byLoad = this.processesByLoad();
    for (const { task, replicas } of left.sort((a, b) => bySubtopology(b.task, a.task))) {
      for (let i = 0; i < replicas; i++) {
        // If every process already has the task, it gets fewer replicas than configured.
        if (!this.giveToLeastLoadedProcess(byLoad, task)) break;
      }
      yield;
    }
  }

  private giveStandby(task: Task, holder: Holder | undefined): boolean {
    if (holder === undefined) return false;
    const { memberId, process } = holder;
    if (process.has(task) || process.counts.get(memberId)! >= this.totalQuota.perMember) return false;
    this.onGiven(this.standby, memberId, task, process.give(memberId, task));
    return true;
  }

  private giveToLeastLoadedProcess(byLoad: JavaQueue<Process>, task: Task): boolean {
    const passed: Process[] = [];
    let process = byLoad.poll();
    while (process?.has(task) === true) {
      passed.push(process);
      process = byLoad.poll();
    }
    if (process !== undefined) {
      const { memberId, count } = process.giveToLeastLoaded(task);
      this.onGiven(this.standby, memberId, task, count);
      byLoad.add(process);
    }
    for (const each of passed.reverse()) byLoad.add(each);
    return process !== undefined;
  }
}

function keysOf(tasks: MemberTasks, role: 'active' | 'standby'): string[] {
  return Array.from(tasks[role]).flatMap(([subtopologyId, partitions]) =>
    partitions.map(partition => taskKey(subtopologyId, partition)),
  );
}

/**
 * Picks the least loaded holder as Kafka does: a later one wins only if both its process and its member have less load.
 * With `task`, processes that already have that task are skipped.
 */
function leastLoaded(holders: readonly Holder[], task?: Task): Holder | undefined {
  let found: Holder | undefined;
  let processLoad = Infinity;
  let memberLoad = Infinity;
  for (const holder of holders) {
    const { memberId, process } = holder;
    if (task !== undefined && process.has(task)) continue;
    const count = process.counts.get(memberId)!;
    if (found !== undefined && !(process.load < processLoad && count < memberLoad)) continue;
    found = holder;
    processLoad = process.load;
    memberLoad = count;
  }
  return found;
}

function byPartition(a: Task, b: Task): number {
  return a.partition - b.partition || compareText(a.subtopologyId, b.subtopologyId);
}

function bySubtopology(a: Task, b: Task): number {
  return compareText(a.subtopologyId, b.subtopologyId) || a.partition - b.partition;
}
