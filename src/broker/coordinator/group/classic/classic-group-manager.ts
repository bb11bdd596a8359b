import { ownCopy } from '../../../../common/base/bytes/own-copy.ts';
import type { LogFields } from '../../../../common/base/logger.ts';
import { randomUuidString } from '../../../../common/base/uuid.ts';
import { errorCodeOf, Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { JoinGroupRequest } from '../../../../common/protocol/messages/11-join-group.ts';
import type {
  HeartbeatRequest,
  HeartbeatResponse,
} from '../../../../common/protocol/messages/12-heartbeat.ts';
import type {
  LeaveGroupRequest,
  LeaveGroupResponse,
} from '../../../../common/protocol/messages/13-leave-group.ts';
import type { SyncGroupRequest } from '../../../../common/protocol/messages/14-sync-group.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import {
  type CoordinatorResult,
  type CoordinatorShardContext,
  emptyResult,
} from '../../runtime/coordinator-shard.ts';
import { logGroupCause, memberFields } from '../common/group-causes.ts';
import type { GroupCoordinatorConfig } from '../common/group-coordinator-config.ts';
import type { GroupRequestContext } from '../common/group-request-context.ts';
import type { GroupRecord } from '../records/group-records.ts';
import type { ClassicGroup } from './classic-group.ts';
import {
  ClassicGroupMember,
  EMPTY_BYTES,
  type JoinGroupAnswer,
  type Respond,
  type SyncGroupAnswer,
} from './classic-group-member.ts';
import type { ClassicGroups } from './classic-groups.ts';
import { ClassicRebalancer, generationAnswer } from './classic-rebalancer.ts';
import type { PartitionCounts } from './topic-arrivals.ts';
import { TopicRebalancer } from './topic-rebalancer.ts';
import { heapBytesOf } from '../../../../common/base/heap-bytes.ts';

type Result<T = void> = CoordinatorResult<T, GroupRecord>;
export type LeaveGroupAnswer = Input<typeof LeaveGroupResponse>;
export type HeartbeatAnswer = Input<typeof HeartbeatResponse>;

/** Since JoinGroup v4 a new dynamic member first gets its id, and joins with it in a second request. */
const KNOWN_MEMBER_ID_MIN_VERSION = 4;
/** From JoinGroup v9 on, a returning static leader can be told to skip the assignment. */
const SKIP_ASSIGNMENT_MIN_VERSION = 9;

/** An assignment of this size for each member is never refused. */
const SMALL_ASSIGNMENT_BYTES = 1024;

/** A JoinGroup request with its group. */
interface Join {
  readonly context: GroupRequestContext;
  readonly request: JoinGroupRequest;
  readonly group: ClassicGroup;
  readonly respond: Respond<JoinGroupAnswer>;
}

/**
 * The classic group protocol: JoinGroup, SyncGroup, Heartbeat and LeaveGroup of members, static or not. Answers to
 * JoinGroup and SyncGroup are sent through `respond`, at once or later in the rebalance. The result of the operation
 * has the records to write.
 */
export class ClassicGroupManager {
  readonly rebalancer: ClassicRebalancer;
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly config: GroupCoordinatorConfig;
  private readonly groups: ClassicGroups;
  private readonly topics: TopicRebalancer;

  constructor(
    context: CoordinatorShardContext<GroupRecord>,
    config: GroupCoordinatorConfig,
    groups: ClassicGroups,
  ) {
    this.context = context;
    this.config = config;
    this.groups = groups;
    this.rebalancer = new ClassicRebalancer(context, config, groups);
    this.topics = new TopicRebalancer(context, groups, this.rebalancer);
  }

  /** Gives all members a full session timeout, because the former coordinator's timers are lost. */
  onLoaded(): void {
    for (const group of this.groups.all()) {
      for (const member of group.members) this.rebalancer.rescheduleHeartbeat(group, member);
      if (group.size > this.config.groupMaxSize) this.rebalancer.prepareRebalance(group);
    }
  }

  /** The most members that a group may have. */
  get maxSize(): number {
    return this.config.groupMaxSize;
  }

  /** Takes over a consumer group that has been downgraded, with its members. */
  takeOver(groupId: string, rebalances: boolean): Result {
    const group = this.groups.find(groupId);
    if (group?.isInState('Stable') !== true) return emptyResult();
    for (const member of group.members) this.rebalancer.rescheduleHeartbeat(group, member);
    return rebalances ? this.rebalancer.prepareRebalance(group) : emptyResult();
  }

  /** Rebalances groups that miss `topics`, which are new or have grown, after the grace period. */
  onTopicsDue(topics: PartitionCounts): Result {
    this.topics.onTopicsDue(topics);
    return emptyResult();
  }

  /** A commit shows that the member is alive. */
  rescheduleHeartbeat(group: ClassicGroup, memberId: string): void {
    const member = group.member(memberId);
    if (member !== undefined && group.isInState('Stable', 'PreparingRebalance')) {
      this.rebalancer.rescheduleHeartbeat(group, member);
    }
  }

  // JoinGroup

  join(context: GroupRequestContext, request: JoinGroupRequest, respond: Respond<JoinGroupAnswer>): Result {
    const isUnknownMember = request.memberId === '';
    const existing = this.groups.find(request.groupId);
    const other = existing === undefined ? this.groups.findAny(request.groupId) : undefined;
    if (other !== undefined && (other.type === 'share' || !other.isEmpty)) {
      respond({ memberId: '', errorCode: Errors.INCONSISTENT_GROUP_PROTOCOL });
      return emptyResult();
    }
    // The new group replaces an empty consumer or streams group.
    const replaced = other?.tombstones() ?? [];
    if (existing === undefined && !isUnknownMember) {
      respond({ memberId: request.memberId, errorCode: Errors.UNKNOWN_MEMBER_ID });
      return emptyResult();
    }
    this.admit(existing, request);
    const group = existing ?? this.groups.create(request.groupId);
    if (!this.acceptsMember(group, request.memberId)) {
      group.remove(request.memberId);
      respond({ memberId: '', errorCode: Errors.GROUP_MAX_SIZE_REACHED });
      return emptyResult();
    }
    const join = { context, request, group, respond };
    const result = isUnknownMember ? this.joinNewMember(join) : this.joinExistingMember(join);
    if (existing !== undefined || result.records.length > 0) return result;
    // Write the new group as an empty record, so that the log has its creation in the right order.
    return {
      records: [...replaced, group.toEmptyRecord()],
      response: undefined,
      replay: false,
      onCompleted: code => {
        if (code === undefined) return;
        // The failed append has removed the group, so all members that have joined since get the error.
        respond({ memberId: request.memberId, errorCode: code });
        group.completeAllJoins(code);
      },
    };
  }

  /** A member that joins again with no more metadata is never refused for a lack of memory. */
  private admit(
    group: ClassicGroup | undefined,
    { groupId, memberId, groupInstanceId, protocols }: JoinGroupRequest,
  ): void {
    const { memory } = this.context;
    const known = group?.member(
      (groupInstanceId !== null && group.staticMemberId(groupInstanceId)) || memberId,
    );
    const bytes = heapBytesOf(protocols) - heapBytesOf(known?.protocols);
    if (this.groups.findAny(groupId) === undefined) memory.admitNew('a new group', bytes);
    else if (bytes > 0) memory.admitGrowth('a new member', bytes);
  }

  private acceptsMember(group: ClassicGroup, memberId: string): boolean {
    const { groupMaxSize } = this.config;
    switch (group.state) {
      case 'Empty':
      case 'Dead':
        return true;
      case 'PreparingRebalance':
        // Members that have not rejoined may never do so. Only members with a waiting JoinGroup count.
        return group.member(memberId)?.awaitingJoin !== undefined || group.numAwaitingJoin < groupMaxSize;
      case 'CompletingRebalance':
      case 'Stable':
        return group.hasMember(memberId) || group.size < groupMaxSize;
    }
  }

  private joinNewMember(join: Join): Result {
    const { context, request, group, respond } = join;
    const refusal = this.refuseJoin(group, request);
    if (refusal !== undefined) {
      respond({ memberId: '', errorCode: refusal });
      return emptyResult();
    }
    const { groupInstanceId } = request;
    const newMemberId = `${groupInstanceId ?? context.clientId}-${randomUuidString(size => this.context.runtime.random.bytes(size))}`;
    if (groupInstanceId !== null) {
      const oldMemberId = group.staticMemberId(groupInstanceId);
      return oldMemberId === undefined
        ? this.addMember(join, newMemberId)
        : this.rejoinStaticMember(join, oldMemberId, newMemberId);
    }
    if (context.apiVersion < KNOWN_MEMBER_ID_MIN_VERSION) {
      return this.addMember(join, newMemberId);
    }
    group.addPendingMember(newMemberId);
    this.rebalancer.scheduleHeartbeat(group, newMemberId, request.sessionTimeoutMs);
    respond({ memberId: newMemberId, errorCode: Errors.MEMBER_ID_REQUIRED });
    return emptyResult();
  }

  private joinExistingMember(join: Join): Result {
    const { request, group, respond } = join;
    const { memberId, groupInstanceId } = request;
    const refuse = (errorCode: number): Result => {
      respond({ memberId, errorCode });
      return emptyResult();
    };
    const refusal = this.refuseJoin(group, request);
    if (refusal !== undefined) return refuse(refusal);
    if (group.isPendingMember(memberId) && groupInstanceId === null) {
      return this.addMember(join, memberId);
    }
    try {
      group.validateMember(memberId, groupInstanceId);
    } catch (error) {
      return refuse(errorCodeOf(error));
    }
    const member = group.member(memberId)!;
    const unchanged = member.matches(request.protocols);
    const isLeader = group.isLeader(memberId);
    // A member that joins again unchanged has missed its answer. But the leader of a stable group joins to start a
    // rebalance, because something that it assigns has changed.
    if (group.isInState('CompletingRebalance') && unchanged) {
      respond(generationAnswer(group, memberId, isLeader));
      return emptyResult();
    }
    if (group.isInState('Stable') && unchanged && !isLeader) {
      respond(generationAnswer(group, memberId, false));
      return emptyResult();
    }
    if (!group.isInState('PreparingRebalance', 'CompletingRebalance', 'Stable'))
      return refuse(Errors.UNKNOWN_MEMBER_ID);
    group.updateMember(member, request, respond);
    return this.rebalancer.maybePrepareRebalanceOrCompleteJoin(group);
  }

  private refuseJoin(group: ClassicGroup, request: JoinGroupRequest): number | undefined {
    if (group.isInState('Dead')) return Errors.COORDINATOR_NOT_AVAILABLE;
    if (!group.supportsProtocols(request.protocolType, request.protocols))
      return Errors.INCONSISTENT_GROUP_PROTOCOL;
    return undefined;
  }

  private addMember({ context, request, group, respond }: Join, memberId: string): Result {
    const member = new ClassicGroupMember({ ...request, ...context, memberId });
    member.isNew = true;
    logGroupCause(
      this.context.logger,
      group.groupId,
      'a member joins its group',
      memberFields(member),
      'debug',
    );
    if (group.isInState('PreparingRebalance') && group.previousState === 'Empty') group.newMemberAdded = true;
    group.add(member, respond);
    // A new member cannot send heartbeats before it knows its id. This timer removes it if its client is gone.
    this.rebalancer.scheduleHeartbeat(group, memberId, this.config.newMemberJoinTimeoutMs);
    return this.rebalancer.maybePrepareRebalanceOrCompleteJoin(group);
  }

  private rejoinStaticMember(join: Join, oldMemberId: string, newMemberId: string): Result {
    const { context, request, group, respond } = join;
    const groupInstanceId = request.groupInstanceId!;
    const formerLeader = group.leaderId;
    const member = group.replaceStaticMember(groupInstanceId, oldMemberId, newMemberId);
    this.rebalancer.cancelHeartbeat(group, oldMemberId);
    this.rebalancer.rescheduleHeartbeat(group, member);
    const { protocols, rebalanceTimeoutMs, sessionTimeoutMs } = member;
    group.updateMember(member, request, respond);
    if (group.isInState('CompletingRebalance')) {
      // The leader may be assigning to the old member id at this moment.
      return this.rebalancer.prepareRebalance(group);
    }
    if (!group.isInState('Stable')) return this.rebalancer.maybeCompleteJoinPhase(group);
    if (group.protocolName !== group.selectProtocol()) {
      return this.rebalancer.maybePrepareRebalanceOrCompleteJoin(group);
    }
    // The member keeps its assignment without a rebalance. Only the new member id is written.
    return {
      records: [group.toRecord()],
      response: undefined,
      replay: false,
      onCompleted: code => {
        if (group.member(newMemberId) !== member) return;
        if (code === undefined) {
          const skips = context.apiVersion >= SKIP_ASSIGNMENT_MIN_VERSION;
          const leads = skips && group.isLeader(newMemberId);
          group.completeJoin(member, {
            ...generationAnswer(group, newMemberId, leads),
            // An older client would assign if it saw itself as the leader, so it gets its former member id as the
            // leader.
            leader: (skips ? group.leaderId : formerLeader) ?? '',
            skipAssignment: leads,
          });
          return;
        }
        group.completeJoin(member, { memberId: '', errorCode: code });
        group.updateMember(member, { protocols, rebalanceTimeoutMs, sessionTimeoutMs }, undefined);
        const old = group.replaceStaticMember(groupInstanceId, newMemberId, oldMemberId);
        this.rebalancer.cancelHeartbeat(group, newMemberId);
        this.rebalancer.rescheduleHeartbeat(group, old);
      },
    };
  }

  // SyncGroup

  sync(request: SyncGroupRequest, respond: Respond<SyncGroupAnswer>): Result {
    const { memberId } = request;
    const refuse = (errorCode: number): Result => {
      respond({ errorCode });
      return emptyResult();
    };
    const group = this.groups.find(request.groupId);
    if (group === undefined) return refuse(Errors.UNKNOWN_MEMBER_ID);
    try {
      validateSync(group, request);
    } catch (error) {
      return refuse(errorCodeOf(error));
    }
    const member = group.member(memberId)!;
    switch (group.state) {
      case 'PreparingRebalance':
        return refuse(Errors.REBALANCE_IN_PROGRESS);
      case 'Stable':
        this.rebalancer.removePendingSync(group, memberId);
        respond(assignmentAnswer(group, member.assignment));
        return emptyResult();
      case 'CompletingRebalance':
        this.admitAssignments(group, request);
        group.setAwaitingSync(member, respond);
        this.rebalancer.removePendingSync(group, memberId);
        return group.isLeader(memberId) ? this.assign(group, request) : emptyResult();
      default:
        return refuse(Errors.UNKNOWN_MEMBER_ID);
    }
  }

  private admitAssignments(group: ClassicGroup, { assignments }: SyncGroupRequest): void {
    let bytes = 0;
    for (const { assignment } of assignments) bytes += assignment.length;
    if (bytes > SMALL_ASSIGNMENT_BYTES * group.size) this.context.memory.admitGrowth('an assignment', bytes);
  }

  /** Writes the leader's assignment. When that is committed, all members get their parts. */
  private assign(group: ClassicGroup, request: SyncGroupRequest): Result {
    const given = new Map(request.assignments.map(({ memberId, assignment }) => [memberId, assignment]));
    const assignments = new Map<string, Buffer>();
    for (const { memberId } of group.members) {
      assignments.set(memberId, ownCopy(given.get(memberId) ?? EMPTY_BYTES));
    }
    const { generationId } = group;
    return {
      records: [group.toRecord(assignments)],
      response: undefined,
      replay: false,
      onCompleted: code => {
        // If members have joined or left meanwhile, another rebalance has started and this assignment is void (G2).
        if (!group.isInState('CompletingRebalance') || group.generationId !== generationId) return;
        if (code !== undefined) {
          for (const member of group.members) group.setAssignment(member, EMPTY_BYTES);
          this.answerSyncs(group, code);
          this.rebalancer.maybePrepareRebalanceOrCompleteJoin(group);
          return;
        }
        for (const member of group.members)
          group.setAssignment(member, assignments.get(member.memberId) ?? EMPTY_BYTES);
        this.answerSyncs(group, Errors.NONE);
        group.transitionTo('Stable');
      },
    };
  }

  private answerSyncs(group: ClassicGroup, errorCode: number): void {
    for (const member of group.members) {
      const answer = errorCode === Errors.NONE ? assignmentAnswer(group, member.assignment) : { errorCode };
      // The session timer was not enforced while the member waited, so it starts again.
      if (group.completeSync(member, answer)) this.rebalancer.rescheduleHeartbeat(group, member);
    }
  }

  // Heartbeat

  /** Throws a `KafkaError` whose code tells the member what to do. */
  heartbeat(request: HeartbeatRequest): Result<HeartbeatAnswer> {
    const group = this.groups.find(request.groupId);
    if (group === undefined) throw new KafkaError(Errors.UNKNOWN_MEMBER_ID);
    if (group.isInState('Dead')) throw new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE);
    group.validateMember(request.memberId, request.groupInstanceId);
    if (request.generationId !== group.generationId) throw new KafkaError(Errors.ILLEGAL_GENERATION);
    this.rebalancer.rescheduleHeartbeat(group, group.member(request.memberId)!);
    const errorCode = group.isInState('PreparingRebalance') ? Errors.REBALANCE_IN_PROGRESS : Errors.NONE;
    return { records: [], response: { errorCode } };
  }

  // LeaveGroup

  /** Throws `UNKNOWN_MEMBER_ID` if there is no such group. */
  leave(request: LeaveGroupRequest): Result<LeaveGroupAnswer> {
    const group = this.groups.find(request.groupId);
    if (group === undefined) throw new KafkaError(Errors.UNKNOWN_MEMBER_ID);
    if (group.isInState('Dead'))
      return { records: [], response: { errorCode: Errors.COORDINATOR_NOT_AVAILABLE } };
    const members = request.members.map(({ memberId, groupInstanceId, reason }) => {
      const leaving = group.member(memberId);
      const errorCode = this.removeLeaving(group, memberId, groupInstanceId);
      const known = leaving === undefined ? { memberId } : memberFields(leaving);
      if (errorCode === Errors.NONE) this.logLeaving(group, { ...known, groupInstanceId, reason });
      return { memberId, groupInstanceId, errorCode };
    });
    let result: Result = emptyResult();
    if (members.some(member => member.errorCode === Errors.NONE)) {
      if (group.isInState('Stable', 'CompletingRebalance')) {
        result = this.rebalancer.maybePrepareRebalanceOrCompleteJoin(group);
      } else if (group.isInState('PreparingRebalance')) {
        result = this.rebalancer.maybeCompleteJoinPhase(group);
      }
    }
    return { ...result, response: { members } };
  }

  private logLeaving({ groupId }: ClassicGroup, fields: LogFields): void {
    logGroupCause(this.context.logger, groupId, 'a member leaves its group', fields, 'debug');
  }

  private removeLeaving(group: ClassicGroup, memberId: string, groupInstanceId: string | null): number {
    let leaving = memberId;
    if (memberId === '') {
      // An administrator removes a static member by its instance id alone.
      const current = groupInstanceId === null ? undefined : group.staticMemberId(groupInstanceId);
      if (current === undefined) return Errors.UNKNOWN_MEMBER_ID;
      leaving = current;
    } else if (!group.isPendingMember(memberId)) {
      try {
        group.validateMember(memberId, groupInstanceId);
      } catch (error) {
        return errorCodeOf(error);
      }
    }
    this.rebalancer.cancelHeartbeat(group, leaving);
    group.remove(leaving);
    return Errors.NONE;
  }
}

function assignmentAnswer(group: ClassicGroup, assignment: Buffer): SyncGroupAnswer {
  return {
    errorCode: Errors.NONE,
    protocolType: group.protocolType ?? null,
    protocolName: group.protocolName ?? null,
    assignment,
  };
}

function validateSync(group: ClassicGroup, request: SyncGroupRequest): void {
  if (group.isInState('Dead')) throw new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE);
  group.validateMember(request.memberId, request.groupInstanceId);
  if (request.generationId !== group.generationId) throw new KafkaError(Errors.ILLEGAL_GENERATION);
  const { protocolType, protocolName } = request;
  const typeDiffers = protocolType !== null && protocolType !== group.protocolType;
  const nameDiffers = protocolName !== null && protocolName !== group.protocolName;
  if (typeDiffers || nameDiffers) throw new KafkaError(Errors.INCONSISTENT_GROUP_PROTOCOL);
}
