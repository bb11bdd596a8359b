import { invariant } from '../../base/assert.ts';
import type { Offset } from '../../base/int64.ts';
import { TimelineMap } from '../../base/timeline-map.ts';
import type { DescribeGroupsResponse } from '../../protocol/messages/15-describe-groups.ts';
import type { ListGroupsResponse } from '../../protocol/messages/16-list-groups.ts';
import { Errors } from '../../protocol/errors.ts';
import type { Input } from '../../protocol/schema.ts';
import type { CoordinatorShardContext } from '../runtime/coordinator-shard.ts';
import { ClassicGroup } from './classic/classic-group.ts';
import { type ClassicGroupMember, EMPTY_BYTES } from './classic/classic-group-member.ts';
import { ConsumerGroup } from './consumer/consumer-group.ts';
import type { GroupMetadataRecord, GroupRecord, ValueGroupRecord } from './records/group-records.ts';
import { groupNotFound, groupOfOtherType } from './common/group-type.ts';
import { ShareGroup } from './share/share-group.ts';
import type { ShareGroupRecord } from './records/share-group-records.ts';
import { StreamsGroup } from './streams/streams-group.ts';
import type { StreamsGroupRecord } from './records/streams-group-records.ts';

export type DescribedGroup = NonNullable<Input<typeof DescribeGroupsResponse>['groups']>[number];
export type ListedGroup = NonNullable<Input<typeof ListGroupsResponse>['groups']>[number];

/** A group of any type. */
export type Group = ClassicGroup | ConsumerGroup | ShareGroup | StreamsGroup;

/**
 * The groups of a shard by id: finding, creating, describing, listing and deleting them, whatever their kind. What
 * happens inside a group is the matter of its kind's manager.
 *
 * A classic group changes in place: only its being there belongs to the timeline. The other groups are values, which
 * belong there as a whole.
 */
export class GroupManager {
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly groups: TimelineMap<string, Group>;
  private readonly nowMs: () => number;

  constructor(context: CoordinatorShardContext<GroupRecord>) {
    this.context = context;
    this.groups = new TimelineMap(context.registry);
    this.nowMs = () => context.runtime.clock.wallMs();
  }

  find(groupId: string, epoch?: Offset): Group | undefined {
    return this.groups.get(groupId, epoch);
  }

  /** `undefined` for a group of another type, too. */
  findClassic(groupId: string, epoch?: Offset): ClassicGroup | undefined {
    const group = this.groups.get(groupId, epoch);
    return group?.type === 'classic' ? group : undefined;
  }

  /** Throws `GROUP_ID_NOT_FOUND`. */
  group(groupId: string, epoch?: Offset): Group {
    const group = this.groups.get(groupId, epoch);
    if (group === undefined) throw groupNotFound(groupId);
    return group;
  }

  all(): IterableIterator<Group> {
    return this.groups.values();
  }

  ids(): IterableIterator<string> {
    return this.groups.keys();
  }

  *allClassic(): IterableIterator<ClassicGroup> {
    for (const group of this.groups.values()) if (group.type === 'classic') yield group;
  }

  /** Makes a classic group, in the place of an empty group of another type if there is one. */
  create(groupId: string): ClassicGroup {
    const former = this.groups.get(groupId);
    invariant(
      former === undefined || (former.type !== 'classic' && former.isEmpty),
      'group-new',
      'a group is created twice',
    );
    const group = new ClassicGroup(groupId, this.nowMs);
    this.groups.set(groupId, group);
    return group;
  }

  getOrCreate(groupId: string): Group {
    return this.groups.get(groupId) ?? this.create(groupId);
  }

  replay(record: GroupMetadataRecord | ValueGroupRecord): void {
    if (record.type !== 'group-metadata') {
      this.replayValue(record);
      return;
    }
    const { key, value } = record;
    if (value !== null) this.groups.set(key.group, ClassicGroup.fromRecord(key.group, value, this.nowMs));
    else if (this.findClassic(key.group) !== undefined) this.groups.delete(key.group);
  }

  private replayValue(record: ValueGroupRecord): void {
    const { groupId } = record.key;
    const known = this.groups.get(groupId);
    // `consumer-group` is the record of a group of consumers itself, `consumer-member` that of a member.
    const [type] = record.type.split('-');
    // What removes something of a group that is gone says nothing new.
    if (record.value === null && known?.type !== type) return;
    if (record.value === null && record.type === `${type}-group`) {
      this.groups.delete(groupId);
      return;
    }
    // A classic group that is there was made for an offset that stands before this record.
    const group = isOfStreams(record)
      ? (known?.type === 'streams' ? known : StreamsGroup.create(groupId)).with(record)
      : isOfShare(record)
        ? (known?.type === 'share' ? known : ShareGroup.create(groupId)).with(record)
        : (known?.type === 'consumer' ? known : ConsumerGroup.create(groupId)).with(record);
    this.groups.set(groupId, group);
  }

  /** Adds what deletes `groupId` to `records`, if it is there and empty. */
  maybeDelete(groupId: string, records: GroupRecord[]): void {
    const group = this.groups.get(groupId);
    if (group?.isEmpty === true) records.push(...group.tombstones());
  }

  /** What removes a group. Throws `GROUP_ID_NOT_FOUND`, `NON_EMPTY_GROUP`. */
  removal(groupId: string): readonly GroupRecord[] {
    const group = this.group(groupId);
    group.validateDeleteGroup();
    return group.tombstones();
  }

  /** A group that is not there, or is not classic, counts as dead; v6 and later say why. */
  describe(groupId: string, apiVersion: number, committedOffset: Offset): DescribedGroup {
    const group = this.groups.get(groupId, committedOffset);
    if (group?.type !== 'classic') {
      const dead = { groupId, groupState: 'Dead' };
      if (apiVersion < 6) return dead;
      const { message } = group === undefined ? groupNotFound(groupId) : groupOfOtherType(group, 'classic');
      return { ...dead, errorCode: Errors.GROUP_ID_NOT_FOUND, errorMessage: message };
    }
    const stable = group.isInState('Stable');
    return {
      groupId,
      groupState: group.state,
      protocolType: group.protocolType ?? '',
      protocolData: stable ? (group.protocolName ?? '') : '',
      members: Array.from(group.members, member =>
        describeMember(member, stable ? member.metadata(group.protocolName) : EMPTY_BYTES),
      ),
    };
  }

  /** `states` and `types` are names in any case; an empty set lets all through. */
  list(states: ReadonlySet<string>, types: ReadonlySet<string>, committedOffset: Offset): ListedGroup[] {
    const listed: ListedGroup[] = [];
    for (const group of this.groups.values(committedOffset)) {
      if (types.size > 0 && !types.has(group.type)) continue;
      if (states.size > 0 && !states.has(filterNameOf(group.state))) continue;
      listed.push({
        groupId: group.groupId,
        protocolType: group.protocolType ?? '',
        groupState: group.state,
        groupType: group.type,
      });
    }
    return listed;
  }

  /** The groups go with their coordinator: those who wait in them are sent to look for the next one. */
  onUnloaded(): void {
    for (const group of this.allClassic()) {
      group.transitionTo('Dead');
      group.completeAllJoins(Errors.NOT_COORDINATOR);
      group.completeAllSyncs(Errors.NOT_COORDINATOR);
    }
    this.context.logger.debug('dropped the groups of a shard', { partition: this.context.partition });
  }
}

function isOfShare(record: ValueGroupRecord): record is ShareGroupRecord {
  return record.type.startsWith('share-');
}

function isOfStreams(record: ValueGroupRecord): record is StreamsGroupRecord {
  return record.type.startsWith('streams-');
}

/** The state of a group as a filter of ListGroups names it, in lower case. */
function filterNameOf(state: Group['state']): string {
  return state === 'NotReady' ? 'not_ready' : state.toLowerCase();
}

function describeMember(member: ClassicGroupMember, memberMetadata: Buffer) {
  return {
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    memberMetadata,
    memberAssignment: member.assignment,
  };
}
