import type { Int64 } from '../../../../common/base/int64.ts';
import { PersistentMap } from '../../../../common/base/collections/persistent-map.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { Group } from '../common/groups-of-type.ts';
import type { ValueGroupRecord } from '../records/group-records.ts';
import { MemberState, type ModernMember, type RevokingMember } from './modern-member.ts';
import { type ModernGroupType, tombstone } from './modern-records.ts';
import { heapBytesOf, textBytesOf } from '../../../../common/base/heap-bytes.ts';

/** The memory of an empty group, and of a member's timers and entries, without their data. */
const GROUP_BYTES = 900;
const MEMBER_BYTES = 700;

/** `Target` is one member's part of the target assignment: partitions or tasks. */
export interface ModernGroupFields<Member, Target> {
  readonly epoch: number;
  readonly assignmentEpoch: number;
  readonly assignmentTimestampMs: Int64;
  readonly members: PersistentMap<string, Member>;
  /** Group instance id -> member id. */
  readonly staticMembers: PersistentMap<string, string>;
  readonly targets: PersistentMap<string, Target>;
  /** The memory of the members, of the targets, and of all that {@link ModernGroup.bytesAfter} has counted. */
  readonly bytes: number;
}

/** The fields of a new group. Its epochs start at 1, as in Kafka 4.3 and later. */
export function newGroupFields<Member, Target>(): ModernGroupFields<Member, Target> {
  return {
    epoch: 1,
    assignmentEpoch: 1,
    assignmentTimestampMs: 0,
    members: PersistentMap.empty(),
    staticMembers: PersistentMap.empty(),
    targets: PersistentMap.empty(),
    bytes: 0,
  };
}

/**
 * The base of consumer, share and streams groups. A group is immutable: its method `with` returns the group after a
 * record. So an operation sees the effect of its records before they are written, and a coordinator that loads them
 * gets the same group.
 *
 * The coordinator raises the *group epoch* when members, subscriptions or topics change, and computes a *target
 * assignment* for that epoch. Each member then moves towards the target in its own heartbeats.
 */
export abstract class ModernGroup<
  Member extends ModernMember,
  Target,
  Fields extends ModernGroupFields<Member, Target> = ModernGroupFields<Member, Target>,
> implements Group
{
  abstract readonly type: ModernGroupType;
  readonly groupId: string;
  protected readonly fields: Fields;

  protected constructor(groupId: string, fields: Fields) {
    this.groupId = groupId;
    this.fields = fields;
  }

  get epoch(): number {
    return this.fields.epoch;
  }

  /** The group epoch for which the target assignment was computed. */
  get assignmentEpoch(): number {
    return this.fields.assignmentEpoch;
  }

  /** When the target assignment was computed, wall clock, ms; 0 if the next one need not wait. */
  get assignmentTimestampMs(): Int64 {
    return this.fields.assignmentTimestampMs;
  }

  get heapBytes(): number {
    return GROUP_BYTES + this.fields.bytes;
  }

  get size(): number {
    return this.fields.members.size;
  }

  get isEmpty(): boolean {
    return this.fields.members.size === 0;
  }

  get members(): IterableIterator<Member> {
    return this.fields.members.values();
  }

  member(memberId: string): Member | undefined {
    return this.fields.members.get(memberId);
  }

  staticMember(instanceId: string): Member | undefined {
    const memberId = this.fields.staticMembers.get(instanceId);
    return memberId === undefined ? undefined : this.fields.members.get(memberId);
  }

  /** The member's part of the target assignment; `undefined` if the member joined after that was computed. */
  target(memberId: string): Target | undefined {
    return this.fields.targets.get(memberId);
  }

  /** Throws `NON_EMPTY_GROUP`. */
  validateDeleteGroup(): void {
    if (!this.isEmpty) throw new KafkaError(Errors.NON_EMPTY_GROUP);
  }

  /** The records that remove the group, in the order in which Kafka expects them. */
  tombstones(): ValueGroupRecord[] {
    const { type, groupId } = this;
    const memberIds = [...this.fields.members.keys()];
    const targetIds = new Set([...memberIds, ...this.fields.targets.keys()]);
    return [
      ...memberIds.map(memberId => tombstone(type, 'member-assignment', { groupId, memberId })),
      ...Array.from(targetIds, memberId => tombstone(type, 'member-target', { groupId, memberId })),
      tombstone(type, 'target', { groupId }),
      ...memberIds.map(memberId => tombstone(type, 'member', { groupId, memberId })),
      ...this.ownTombstones(),
      tombstone(type, 'group', { groupId }),
    ];
  }

  /** The tombstones for the records that only this type of group has. */
  protected abstract ownTombstones(): ValueGroupRecord[];

  /** A copy of the group with other fields. */
  protected change(fields: Partial<Fields> | Partial<ModernGroupFields<Member, Target>>): this {
    const Subclass = this.constructor as new (groupId: string, fields: Fields) => this;
    return new Subclass(this.groupId, { ...this.fields, ...fields });
  }

  /** The group after the record with the epoch and time of the target assignment. */
  protected withTargetEpoch(
    value: { readonly assignmentEpoch: number; readonly assignmentTimestamp: Int64 } | null,
  ): this {
    return this.change({
      assignmentEpoch: value?.assignmentEpoch ?? -1,
      assignmentTimestampMs: value?.assignmentTimestamp ?? 0,
    });
  }

  /** The group with another target for one member; null removes the target. */
  protected withTarget(memberId: string, target: Target | null): this {
    const { targets } = this.fields;
    return this.change({
      targets: target === null ? targets.delete(memberId) : targets.set(memberId, target),
      bytes: this.bytesAfter(
        targets.has(memberId) && [memberId, targets.get(memberId)],
        target && [memberId, target],
      ),
    });
  }

  /** The field `bytes` after `old` data has been replaced by `data`. */
  protected bytesAfter(old: unknown, data: unknown): number {
    return this.fields.bytes + heapBytesOf(data) - heapBytesOf(old);
  }

  /** Members share their lists of topics, so those count elsewhere. */
  private memberBytesOf(member: Member | undefined): number {
    if (member === undefined) return 0;
    return MEMBER_BYTES + textBytesOf(this.groupId) + heapBytesOf({ ...member, subscribedTopics: null });
  }

  /** The member maps after a member has changed from `old` to `member`. `undefined`: it joins or leaves. */
  protected membersAfter(old: Member | undefined, member: Member | undefined) {
    const { members, staticMembers } = this.fields;
    const { memberId, instanceId = null } = (member ?? old)!;
    const bytes = this.fields.bytes + this.memberBytesOf(member) - this.memberBytesOf(old);
    if (member !== undefined) {
      return {
        bytes,
        members: members.set(memberId, member),
        staticMembers: instanceId === null ? staticMembers : staticMembers.set(instanceId, memberId),
      };
    }
    // Another member may have taken over the instance id.
    const ownsInstanceId = instanceId !== null && staticMembers.get(instanceId) === memberId;
    return {
      bytes,
      members: members.delete(memberId),
      staticMembers: ownsInstanceId ? staticMembers.delete(instanceId) : staticMembers,
    };
  }
}

/** How far a consumer or streams group with members is from its target assignment. */
export function reconciliationState(
  group: ModernGroup<RevokingMember, unknown>,
): 'Assigning' | 'Reconciling' | 'Stable' {
  if (group.epoch > group.assignmentEpoch) return 'Assigning';
  for (const { state, memberEpoch } of group.members) {
    if (state !== MemberState.STABLE || memberEpoch !== group.assignmentEpoch) return 'Reconciling';
  }
  return 'Stable';
}

/** The fields that ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe all return for a group. */
export function describedEpochs(group: ModernGroup<ModernMember, unknown> & { readonly state: string }) {
  const { groupId, state: groupState, epoch: groupEpoch, assignmentEpoch } = group;
  return { groupId, groupState, groupEpoch, assignmentEpoch };
}
