import type {
  StreamsGroupCurrentMemberAssignmentValue,
  StreamsGroupMemberMetadataValue,
} from '../../../../common/protocol/records/group-records.ts';
import { NO_PARTITIONS, partitionsOf, sameWithEpochs } from '../assignor/assignment.ts';
import { MemberState, type RevokingMember } from '../modern/modern-member.ts';
import type { StreamsGroupRecord } from '../records/group-records.ts';
import {
  type MemberTasks,
  NO_TASKS,
  sameTasks,
  type TaskIds,
  taskIdsOf,
  tasksOf,
  type TasksWithEpochs,
} from './tasks.ts';

/** Where a Kafka Streams application answers interactive queries. */
export interface UserEndpoint {
  readonly host: string;
  readonly port: number;
}

/** A member of a streams group: one thread of an application. Immutable. */
export interface StreamsMember extends RevokingMember {
  readonly topologyEpoch: number;
  /** The process that the thread belongs to: all its threads share one state directory. */
  readonly processId: string;
  readonly userEndpoint: UserEndpoint | null;
  readonly clientTags: ReadonlyMap<string, string>;
  readonly assigned: MemberTasks;
  /** The active tasks of {@link assigned}, each with the member epoch in which it was assigned. */
  readonly activeEpochs: TasksWithEpochs;
  /** The tasks that the member has been told to revoke and still reports as owned. */
  readonly pendingRevocation: MemberTasks;
  /** The active tasks of {@link pendingRevocation}, with their epochs. */
  readonly revokedEpochs: TasksWithEpochs;
}

export function newStreamsMember(memberId: string): StreamsMember {
  return {
    memberId,
    instanceId: null,
    rackId: null,
    clientId: '',
    clientHost: '',
    rebalanceTimeoutMs: -1,
    topologyEpoch: -1,
    processId: '',
    userEndpoint: null,
    clientTags: new Map(),
    memberEpoch: 0,
    previousMemberEpoch: 0,
    state: MemberState.STABLE,
    assigned: NO_TASKS,
    activeEpochs: NO_PARTITIONS,
    pendingRevocation: NO_TASKS,
    revokedEpochs: NO_PARTITIONS,
  };
}

/** Whether both would give the same {@link streamsMemberRecord}. */
export function sameStreamsMetadata(a: StreamsMember, b: StreamsMember): boolean {
  return (
    a.instanceId === b.instanceId &&
    a.rackId === b.rackId &&
    a.clientId === b.clientId &&
    a.clientHost === b.clientHost &&
    a.rebalanceTimeoutMs === b.rebalanceTimeoutMs &&
    a.topologyEpoch === b.topologyEpoch &&
    a.processId === b.processId &&
    a.userEndpoint?.host === b.userEndpoint?.host &&
    a.userEndpoint?.port === b.userEndpoint?.port &&
    a.clientTags.size === b.clientTags.size &&
    [...a.clientTags].every(([key, value]) => b.clientTags.get(key) === value)
  );
}

/** Whether both would give the same {@link streamsProgressRecord}. */
export function sameStreamsProgress(a: StreamsMember, b: StreamsMember): boolean {
  return (
    a.memberEpoch === b.memberEpoch &&
    a.previousMemberEpoch === b.previousMemberEpoch &&
    a.state === b.state &&
    sameTasks(a.assigned, b.assigned) &&
    sameTasks(a.pendingRevocation, b.pendingRevocation) &&
    sameWithEpochs(a.activeEpochs, b.activeEpochs) &&
    sameWithEpochs(a.revokedEpochs, b.revokedEpochs)
  );
}

// Records

export function streamsMemberRecord(groupId: string, member: StreamsMember): StreamsGroupRecord {
  return {
    type: 'streams-member',
    key: { groupId, memberId: member.memberId },
    value: {
      instanceId: member.instanceId,
      rackId: member.rackId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeoutMs: member.rebalanceTimeoutMs,
      topologyEpoch: member.topologyEpoch,
      processId: member.processId,
      userEndpoint: member.userEndpoint,
      clientTags: Array.from(member.clientTags, ([key, value]) => ({ key, value })),
    },
  };
}

/** Applies a record's value to `member`: the inverse of {@link streamsMemberRecord}. */
export function withStreamsMetadata(
  member: StreamsMember,
  value: StreamsGroupMemberMetadataValue,
): StreamsMember {
  const { clientTags, ...rest } = value;
  return { ...member, ...rest, clientTags: new Map(clientTags.map(({ key, value }) => [key, value])) };
}

export function streamsProgressRecord(groupId: string, member: StreamsMember): StreamsGroupRecord {
  const { assigned, pendingRevocation } = member;
  return {
    type: 'streams-member-assignment',
    key: { groupId, memberId: member.memberId },
    value: {
      memberEpoch: member.memberEpoch,
      previousMemberEpoch: member.previousMemberEpoch,
      state: STORED_STATES[member.state],
      activeTasks: withEpochsToRecord(member.activeEpochs),
      standbyTasks: toRecord(taskIdsOf(assigned.standby)),
      warmupTasks: toRecord(taskIdsOf(assigned.warmup)),
      activeTasksPendingRevocation: withEpochsToRecord(member.revokedEpochs),
      standbyTasksPendingRevocation: toRecord(taskIdsOf(pendingRevocation.standby)),
      warmupTasksPendingRevocation: toRecord(taskIdsOf(pendingRevocation.warmup)),
    },
  };
}

/** The inverse of {@link streamsProgressRecord}. */
export function withStreamsProgress(
  member: StreamsMember,
  value: StreamsGroupCurrentMemberAssignmentValue,
): StreamsMember {
  const { memberEpoch, previousMemberEpoch } = value;
  const activeEpochs = withEpochsFromRecord(value.activeTasks, memberEpoch);
  const revokedEpochs = withEpochsFromRecord(value.activeTasksPendingRevocation, memberEpoch);
  return {
    ...member,
    memberEpoch,
    previousMemberEpoch,
    state: stateOf(value),
    assigned: {
      active: partitionsOf(activeEpochs),
      standby: tasksOf(value.standbyTasks),
      warmup: tasksOf(value.warmupTasks),
    },
    activeEpochs,
    pendingRevocation: {
      active: partitionsOf(revokedEpochs),
      standby: tasksOf(value.standbyTasksPendingRevocation),
      warmup: tasksOf(value.warmupTasksPendingRevocation),
    },
    revokedEpochs,
  };
}

/** Apache Kafka numbers the states of streams members from 1, and those of other members from 0. */
const STORED_STATES = {
  [MemberState.STABLE]: 1,
  [MemberState.UNREVOKED]: 2,
  [MemberState.UNRELEASED]: 3,
  [MemberState.UNKNOWN]: 127,
} as const;

/**
 * Reads {@link STORED_STATES}, and also the numbers from 0 that earlier versions of Odradek have stored. The numbers 1
 * and 2 are told apart by the tasks: only an UNREVOKED member has tasks to give up.
 */
function stateOf(value: StreamsGroupCurrentMemberAssignmentValue): MemberState {
  const { state, activeTasksPendingRevocation: active } = value;
  if (state < 0 || state > STORED_STATES[MemberState.UNRELEASED]) return MemberState.UNKNOWN;
  const pending = [active, value.standbyTasksPendingRevocation, value.warmupTasksPendingRevocation].flat();
  if (pending.some(({ partitions }) => partitions.length > 0)) return MemberState.UNREVOKED;
  return state <= STORED_STATES[MemberState.STABLE] ? MemberState.STABLE : MemberState.UNRELEASED;
}

type RecordedTasks = StreamsGroupCurrentMemberAssignmentValue['activeTasks'];

function toRecord(taskIds: TaskIds): RecordedTasks {
  return taskIds.map(({ subtopologyId, partitions }) => ({
    subtopologyId,
    partitions: [...partitions],
    assignmentEpochs: null,
  }));
}

function withEpochsToRecord(tasks: TasksWithEpochs): RecordedTasks {
  return Array.from(tasks, ([subtopologyId, partitions]) => ({
    subtopologyId,
    partitions: [...partitions.keys()],
    assignmentEpochs: [...partitions.values()],
  }));
}

/** Older versions of Kafka write no epoch for each task. The member epoch is used instead. */
function withEpochsFromRecord(taskIds: RecordedTasks, memberEpoch: number): TasksWithEpochs {
  if (taskIds.length === 0) return NO_PARTITIONS;
  return new Map(
    taskIds.map(({ subtopologyId, partitions, assignmentEpochs }) => {
      const epochs = assignmentEpochs?.length === partitions.length ? assignmentEpochs : undefined;
      return [subtopologyId, new Map(partitions.map((id, i) => [id, epochs?.[i] ?? memberEpoch]))];
    }),
  );
}
