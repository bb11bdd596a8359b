import { ConfigResourceType } from '../../../metadata/config-resource.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import {
  type CoordinatorShardContext,
  emptyResult,
  type OperationOutcome,
} from '../../runtime/coordinator-shard.ts';
import { logGroupCause, memberFields } from '../common/group-causes.ts';
import type { GroupsOfType } from '../common/groups-of-type.ts';
import type { GroupRecord } from '../records/group-records.ts';
import type { ModernGroup } from './modern-group.ts';
import { GROUP_TIMING_KEYS, type ModernGroupConfig, timingOf } from './modern-group-config.ts';
import { MemberState, type ModernMember, type RevokingMember } from './modern-member.ts';

type Outcome = OperationOutcome<void, GroupRecord>;

export interface MembershipOptions<G, Member> {
  readonly metadata: () => MetadataImage;
  readonly config: () => ModernGroupConfig;
  /** Removes a member whose time is up. */
  readonly remove: (group: G, member: Member) => Outcome;
  /** The session timeout that the member has chosen, ms. Only members of the classic protocol have one. */
  readonly ownSessionTimeoutMs?: (member: Member) => number | undefined;
}

/**
 * The limits on the members of consumer, share and streams groups: the size of the group, and two timers per member.
 *
 * | timer     | duration                                                      | the member is removed  |
 * |-----------|---------------------------------------------------------------|------------------------|
 * | session   | the session timeout of the group, from the last heartbeat     | always                 |
 * | rebalance | the member's rebalance timeout, from when it is told to revoke | if its epoch is the same |
 */
export class Membership<G extends ModernGroup<Member, unknown>, Member extends ModernMember> {
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly groups: GroupsOfType<G>;
  private readonly options: MembershipOptions<G, Member>;

  constructor(
    context: CoordinatorShardContext<GroupRecord>,
    groups: GroupsOfType<G>,
    options: MembershipOptions<G, Member>,
  ) {
    this.context = context;
    this.groups = groups;
    this.options = options;
  }

  /** A timing of the group in ms: its own value if it has one, else the broker's. */
  timing(groupId: string, name: keyof typeof GROUP_TIMING_KEYS): number {
    const own = this.options.metadata().configs.values(ConfigResourceType.GROUP, groupId);
    // Most groups have no configuration: heartbeats then need not build the key.
    const value = own.size === 0 ? undefined : own.get(`${this.groups.type}.${GROUP_TIMING_KEYS[name]}`);
    return timingOf(this.options.config()[name], value);
  }

  /** Throws `GROUP_MAX_SIZE_REACHED`. A known member, or a static member that returns, is never refused. */
  refuseIfFull(group: G, memberId: string, instanceId: string | null): void {
    const { maxSize } = this.options.config();
    if (group.size < maxSize || group.member(memberId) !== undefined) return;
    if (instanceId !== null && group.staticMember(instanceId) !== undefined) return;
    throw new KafkaError(
      Errors.GROUP_MAX_SIZE_REACHED,
      `The ${group.type} group has reached its maximum capacity of ${maxSize} members.`,
    );
  }

  /**
   * Throws `COORDINATOR_NOT_AVAILABLE` if there is no memory for the changes of a member's heartbeat. A member that is
   * in the group stays in it, and keeps its assignment.
   */
  admit({ before, group }: { readonly before: G; readonly group: G }, memberId: string): void {
    if (group === before) return;
    const { memory } = this.context;
    const present = this.groups.findAny(group.groupId);
    const bytes = group.heapBytes - (present?.heapBytes ?? 0);
    if (present === undefined) memory.admitNew('a new group', bytes);
    else if (bytes > 0 && !memory.hasRoomToGrow(bytes)) {
      const member = before.member(memberId);
      if (member !== undefined) this.scheduleSession(group.groupId, member);
      memory.admitGrowth('a new member or assignment', bytes);
    }
  }

  /**
   * Starts the member's session timeout again. The timer is not cancelled when the member leaves: if the removal cannot
   * be written, the timer removes the member later.
   */
  scheduleSession(groupId: string, member: Member): void {
    const { memberId } = member;
    this.context.timer.schedule(
      this.timerKey('session', groupId, memberId),
      this.sessionTimeoutMs(groupId, member),
      () => this.expire(groupId, memberId, 'its session has expired'),
    );
  }

  /** Starts the rebalance timer if the member has something to revoke, and stops it otherwise. */
  watchRevocation(
    groupId: string,
    { memberId, memberEpoch, state, rebalanceTimeoutMs }: RevokingMember,
  ): void {
    if (state !== MemberState.UNREVOKED) {
      this.cancelRevocation(groupId, memberId);
      return;
    }
    this.context.timer.schedule(
      this.timerKey('rebalance', groupId, memberId),
      Math.max(0, rebalanceTimeoutMs),
      () => {
        if (this.groups.find(groupId)?.member(memberId)?.memberEpoch !== memberEpoch) return emptyResult();
        const revoked = this.groups.type === 'streams' ? 'tasks' : 'partitions';
        return this.expire(groupId, memberId, `it has not given up its ${revoked} in time`);
      },
    );
  }

  cancelRevocation(groupId: string, memberId: string): void {
    this.context.timer.cancel(this.timerKey('rebalance', groupId, memberId));
  }

  /** Logs `reason` and removes the member, if it is still in the group. */
  expire(groupId: string, memberId: string, reason: string): Outcome {
    const group = this.groups.find(groupId);
    const member = group?.member(memberId);
    if (group === undefined || member === undefined) return emptyResult();
    logGroupCause(this.context.logger, groupId, `a member is removed from its ${group.type} group`, {
      ...memberFields(member),
      reason,
      sessionTimeoutMs: this.sessionTimeoutMs(groupId, member),
    });
    return this.options.remove(group, member);
  }

  private sessionTimeoutMs(groupId: string, member: Member): number {
    return this.options.ownSessionTimeoutMs?.(member) ?? this.timing(groupId, 'sessionTimeoutMs');
  }

  private timerKey(timer: 'session' | 'rebalance', groupId: string, memberId: string): string {
    return `${this.groups.type}-${timer}\0${groupId}\0${memberId}`;
  }
}
