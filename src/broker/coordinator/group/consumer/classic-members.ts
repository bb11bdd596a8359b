import { randomUuidString } from '../../../../common/base/uuid.ts';
import { errorCodeOf, Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { JoinGroupRequest } from '../../../../common/protocol/messages/11-join-group.ts';
import type { HeartbeatRequest } from '../../../../common/protocol/messages/12-heartbeat.ts';
import type { LeaveGroupRequest } from '../../../../common/protocol/messages/13-leave-group.ts';
import type { SyncGroupRequest } from '../../../../common/protocol/messages/14-sync-group.ts';
import {
  type CoordinatorResult,
  type CoordinatorShardContext,
  emptyResult,
  type Steps,
} from '../../runtime/coordinator-shard.ts';
import { partitionsOf, topicPartitionsOf } from '../assignor/assignment.ts';
import type { HeartbeatAnswer, LeaveGroupAnswer } from '../classic/classic-group-manager.ts';
import {
  copyProtocols,
  type JoinGroupAnswer,
  type Respond,
  type SyncGroupAnswer,
} from '../classic/classic-group-member.ts';
import { decodeSubscription } from '../classic/consumer-protocol.ts';
import type { GroupRequestContext } from '../common/group-request-context.ts';
import { GroupEdit } from '../modern/group-edit.ts';
import { knownMember, knownStaticMember, namedMember } from '../modern/member-identity.ts';
import { MemberState } from '../modern/modern-member.ts';
import type { GroupRecord } from '../records/group-records.ts';
import type { ConsumerGroup } from './consumer-group.ts';
import type { ConsumerGroupManager, ConsumerGroupSurroundings } from './consumer-group-manager.ts';
import { type ConsumerMember, newMember } from './consumer-member.ts';
import { replaceMember } from './consumer-member-identity.ts';
import { assignmentByIds, classicAssignment } from './group-migration.ts';

type Result<T = void> = CoordinatorResult<T, GroupRecord>;

/** Since JoinGroup v4 a new dynamic member first gets its id, and joins with it in a second request. */
const KNOWN_MEMBER_ID_MIN_VERSION = 4;

/**
 * Serves members of the classic protocol in a consumer group, while the group migrates member by member. Their
 * generation is their member epoch. There is no leader: the coordinator assigns, and each member gets its partitions
 * from SyncGroup. A member whose assignment must change is told to join again.
 *
 * | timer | runs                                                  | then            |
 * |-------|-------------------------------------------------------|-----------------|
 * | join  | its rebalance timeout, from when it was told to join  | it is removed   |
 * | sync  | its rebalance timeout, from the answer to its join    | it is removed   |
 */
export class ClassicMembers {
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly manager: ConsumerGroupManager;
  private readonly surroundings: ConsumerGroupSurroundings;

  constructor(
    context: CoordinatorShardContext<GroupRecord>,
    manager: ConsumerGroupManager,
    surroundings: ConsumerGroupSurroundings,
  ) {
    this.context = context;
    this.manager = manager;
    this.surroundings = surroundings;
  }

  /** Throws `KafkaError`: `INCONSISTENT_GROUP_PROTOCOL`, `GROUP_MAX_SIZE_REACHED`, `FENCED_INSTANCE_ID`, `UNKNOWN_MEMBER_ID`. */
  *join(
    group: ConsumerGroup,
    context: GroupRequestContext,
    request: JoinGroupRequest,
    respond: Respond<JoinGroupAnswer>,
  ): Steps<Result> {
    const { groupId } = group;
    const { groupInstanceId, protocols, sessionTimeoutMs, rebalanceTimeoutMs } = request;
    if (this.surroundings.config().migrationPolicy === 'disabled') {
      throw new KafkaError(Errors.INCONSISTENT_GROUP_PROTOCOL, 'the migration of groups is disabled');
    }
    const isUnknown = request.memberId === '';
    const memberId = isUnknown
      ? randomUuidString(size => this.context.runtime.random.bytes(size))
      : request.memberId;
    this.manager.membership.refuseIfFull(group, memberId, groupInstanceId);
    if (!supportsProtocols(group, request)) throw new KafkaError(Errors.INCONSISTENT_GROUP_PROTOCOL);
    if (isUnknown && groupInstanceId === null && context.apiVersion >= KNOWN_MEMBER_ID_MIN_VERSION) {
      respond({ memberId, errorCode: Errors.MEMBER_ID_REQUIRED });
      return emptyResult();
    }
    const edit = new GroupEdit(group);
    const former = memberThatJoins(edit, memberId, groupInstanceId, isUnknown);
    const subscription = subscriptionOf(protocols);
    const member: ConsumerMember = {
      ...former,
      instanceId: groupInstanceId ?? former.instanceId,
      rackId: subscription.rackId ?? former.rackId,
      rebalanceTimeoutMs,
      subscribedTopics: [...new Set(subscription.topics)].sort(),
      subscribedPattern: '',
      clientId: context.clientId,
      clientHost: context.clientHost,
      classic: { sessionTimeoutMs, supportedProtocols: copyProtocols(protocols) },
    };
    const owned = assignmentByIds(subscription.ownedPartitions, this.surroundings.metadata().topics);
    const next = yield* this.manager.update(edit, context, {
      former,
      member,
      owned: topicPartitionsOf(owned),
    });
    const downgrade = this.manager.downgrade(edit.group, new Set());
    return {
      records: [...edit.records, ...(downgrade ?? [])],
      atomic: downgrade !== undefined,
      response: undefined,
      onCompleted: code => {
        // On an error, the caller answers with the error of the write.
        if (code !== undefined) return;
        this.context.timer.cancel(joinKey(groupId, memberId));
        if (downgrade === undefined) {
          this.manager.membership.scheduleSession(groupId, next);
          this.expireLater(syncKey(groupId, memberId), groupId, next, 'it has not synced in time');
        }
        respond({
          errorCode: Errors.NONE,
          memberId,
          generationId: next.memberEpoch,
          protocolType: group.protocolType,
          protocolName: protocols[0]!.name,
        });
      },
    };
  }

  /** Throws a `KafkaError` whose code tells the member what to do. */
  sync(group: ConsumerGroup, request: SyncGroupRequest, respond: Respond<SyncGroupAnswer>): Result {
    const { groupId } = group;
    const { protocolType, protocolName } = request;
    const member = classicMember(group, request);
    const protocol = member.classic!.supportedProtocols[0]!;
    const differs =
      (protocolType !== null && protocolType !== group.protocolType) ||
      (protocolName !== null && protocolName !== protocol.name);
    if (differs) throw new KafkaError(Errors.INCONSISTENT_GROUP_PROTOCOL);
    // A member that is revoking partitions has joined already, and joins again after the revocation.
    if (group.assignmentEpoch > member.memberEpoch && member.state !== MemberState.UNREVOKED) {
      this.awaitJoin(groupId, member);
      throw new KafkaError(Errors.REBALANCE_IN_PROGRESS);
    }
    const { topics } = this.surroundings.metadata();
    const assignment = classicAssignment(partitionsOf(member.assigned), protocol.metadata, topics);
    return {
      records: [],
      response: undefined,
      onCompleted: code => {
        if (code !== undefined) return;
        this.context.timer.cancel(syncKey(groupId, member.memberId));
        this.manager.membership.scheduleSession(groupId, member);
        respond({ errorCode: Errors.NONE, protocolType, protocolName, assignment });
      },
    };
  }

  /**
   * Computes the target assignment if one is due: the group may have no member of the consumer protocol whose heartbeat
   * does that. Throws a `KafkaError` whose code tells the member what to do.
   */
  *heartbeat(before: ConsumerGroup, request: HeartbeatRequest): Steps<Result<HeartbeatAnswer>> {
    const member = classicMember(before, request);
    const edit = new GroupEdit(before);
    yield* this.manager.updateTarget(edit, false);
    const { group, records } = edit;
    this.manager.membership.scheduleSession(group.groupId, member);
    const hasNextStep =
      member.memberEpoch < group.assignmentEpoch ||
      member.state === MemberState.UNREVOKED ||
      (member.state === MemberState.UNRELEASED && !group.waitsForOthers(member));
    if (hasNextStep) this.awaitJoin(group.groupId, member);
    return {
      records,
      atomic: false,
      response: { errorCode: hasNextStep ? Errors.REBALANCE_IN_PROGRESS : Errors.NONE },
    };
  }

  /** LeaveGroup can remove members of either protocol. */
  *leave(group: ConsumerGroup, request: LeaveGroupRequest): Steps<Result<LeaveGroupAnswer>> {
    const leaving = new Map<string, ConsumerMember>();
    const members = request.members.map(({ memberId, groupInstanceId }) => {
      let errorCode: number = Errors.NONE;
      try {
        const member =
          groupInstanceId === null
            ? knownMember(group, memberId)
            : // An administrator removes a static member by its instance id alone.
              knownStaticMember(group, memberId === '' ? undefined : memberId, groupInstanceId);
        leaving.set(member.memberId, member);
      } catch (error) {
        errorCode = errorCodeOf(error);
      }
      return { memberId, groupInstanceId, errorCode };
    });
    const departure =
      leaving.size === 0
        ? emptyResult<GroupRecord>()
        : yield* this.manager.remove(group, [...leaving.values()]);
    return { ...departure, response: { members } };
  }

  /** A member that has been told to join again must do so in its rebalance timeout. */
  private awaitJoin(groupId: string, member: ConsumerMember): void {
    const key = joinKey(groupId, member.memberId);
    if (!this.context.timer.isScheduled(key))
      this.expireLater(key, groupId, member, 'it has not joined again in time');
  }

  private expireLater(key: string, groupId: string, member: ConsumerMember, reason: string): void {
    this.context.timer.schedule(key, member.rebalanceTimeoutMs, () =>
      this.manager.membership.expire(groupId, member.memberId, reason),
    );
  }
}

function memberThatJoins(
  edit: GroupEdit<ConsumerGroup>,
  memberId: string,
  instanceId: string | null,
  isUnknown: boolean,
): ConsumerMember {
  const { group } = edit;
  if (instanceId === null) return group.member(memberId) ?? newMember(memberId);
  if (!isUnknown) return knownStaticMember(group, memberId, instanceId);
  const former = group.staticMember(instanceId);
  return former === undefined ? newMember(memberId) : replaceMember(edit, former, memberId);
}

/** Throws `UNKNOWN_MEMBER_ID`, `FENCED_INSTANCE_ID`, `ILLEGAL_GENERATION`. */
function classicMember(
  group: ConsumerGroup,
  {
    memberId,
    groupInstanceId,
    generationId,
  }: { readonly memberId: string; readonly groupInstanceId: string | null; readonly generationId: number },
): ConsumerMember {
  const member = namedMember(group, memberId, groupInstanceId);
  if (member.classic === null) throw new KafkaError(Errors.UNKNOWN_MEMBER_ID);
  if (member.memberEpoch !== generationId) throw new KafkaError(Errors.ILLEGAL_GENERATION);
  return member;
}

/** Whether the joining member has a protocol that all classic members support. */
function supportsProtocols(group: ConsumerGroup, { protocolType, protocols }: JoinGroupRequest): boolean {
  if (protocolType !== group.protocolType) return false;
  const others = Array.from(group.members).flatMap(({ classic }) => (classic === null ? [] : [classic]));
  return protocols.some(({ name }) =>
    others.every(({ supportedProtocols }) => supportedProtocols.some(protocol => protocol.name === name)),
  );
}

/** Decodes the subscription of the first protocol. Consumers send the same subscription for all protocols. */
function subscriptionOf(protocols: JoinGroupRequest['protocols']) {
  try {
    return decodeSubscription(protocols[0]!.metadata);
  } catch {
    throw new KafkaError(Errors.INCONSISTENT_GROUP_PROTOCOL, 'the subscription of the member cannot be read');
  }
}

const joinKey = (groupId: string, memberId: string): string => `consumer-join\0${groupId}\0${memberId}`;
const syncKey = (groupId: string, memberId: string): string => `consumer-sync\0${groupId}\0${memberId}`;
