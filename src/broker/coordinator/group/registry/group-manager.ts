import type { Offset } from '../../../../common/base/int64.ts';
import { TimelineMap } from '../../../../common/base/collections/timeline-map.ts';
import { Errors } from '../../../../common/protocol/errors.ts';
import type { DescribeGroupsResponse } from '../../../../common/protocol/messages/15-describe-groups.ts';
import type { ListGroupsResponse } from '../../../../common/protocol/messages/16-list-groups.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import type { CoordinatorShardContext } from '../../runtime/coordinator-shard.ts';
import type { ClassicGroup } from '../classic/classic-group.ts';
import { type ClassicGroupMember, EMPTY_BYTES } from '../classic/classic-group-member.ts';
import { ClassicGroups } from '../classic/classic-groups.ts';
import { groupNotFound, groupOfOtherType } from '../common/group-type.ts';
import { GroupsOfType } from '../common/groups-of-type.ts';
import { ConsumerGroup } from '../consumer/consumer-group.ts';
import type {
  GroupMetadataRecord,
  GroupRecord,
  ShareGroupRecord,
  StreamsGroupRecord,
  ValueGroupRecord,
} from '../records/group-records.ts';
import { ShareGroup } from '../share/share-group.ts';
import { StreamsGroup } from '../streams/streams-group.ts';
import { textBytesOf } from '../../../../common/base/heap-bytes.ts';

export type DescribedGroup = NonNullable<Input<typeof DescribeGroupsResponse>['groups']>[number];
export type ListedGroup = NonNullable<Input<typeof ListGroupsResponse>['groups']>[number];

/** A group of any type. */
export type AnyGroup = ClassicGroup | ConsumerGroup | ShareGroup | StreamsGroup;

/**
 * All groups of a shard: finds, describes, lists and deletes them, and replays their records. The manager of each group
 * type handles the requests of members.
 */
export class GroupManager {
  readonly classic: ClassicGroups;
  readonly consumer: GroupsOfType<ConsumerGroup>;
  readonly share: GroupsOfType<ShareGroup>;
  readonly streams: GroupsOfType<StreamsGroup>;
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly groups: TimelineMap<string, AnyGroup>;

  constructor(context: CoordinatorShardContext<GroupRecord>) {
    this.context = context;
    this.groups = new TimelineMap(
      context.registry,
      (groupId, group) => textBytesOf(groupId) + group.heapBytes,
    );
    this.classic = new ClassicGroups(context.registry, this.groups, () => context.runtime.clock.wallMs());
    this.consumer = new GroupsOfType('consumer', this.groups);
    this.share = new GroupsOfType('share', this.groups);
    this.streams = new GroupsOfType('streams', this.groups);
  }

  find(groupId: string, epoch?: Offset): AnyGroup | undefined {
    return this.groups.get(groupId, epoch);
  }

  /** Throws `GROUP_ID_NOT_FOUND`. */
  group(groupId: string, epoch?: Offset): AnyGroup {
    const group = this.groups.get(groupId, epoch);
    if (group === undefined) throw groupNotFound(groupId);
    return group;
  }

  ids(): IterableIterator<string> {
    return this.groups.keys();
  }

  getOrCreate(groupId: string): AnyGroup {
    return this.groups.get(groupId) ?? this.classic.create(groupId);
  }

  replay(record: GroupMetadataRecord | ValueGroupRecord): void {
    if (record.type === 'group-metadata') this.classic.replay(record);
    else this.replayValue(record);
  }

  private replayValue(record: ValueGroupRecord): void {
    const { groupId } = record.key;
    const known = this.groups.get(groupId);
    // A record's type starts with the group type, as in `consumer-group` and `consumer-member`.
    const [type] = record.type.split('-');
    // Ignore a tombstone for a group that no longer exists.
    if (record.value === null && known?.type !== type) return;
    if (record.value === null && record.type === `${type}-group`) {
      this.groups.delete(groupId);
      return;
    }
    // An earlier offset record may have created a classic group with this id. It is replaced.
    const group = isOfStreams(record)
      ? (known?.type === 'streams' ? known : StreamsGroup.create(groupId)).with(record)
      : isOfShare(record)
        ? (known?.type === 'share' ? known : ShareGroup.create(groupId)).with(record)
        : (known?.type === 'consumer' ? known : ConsumerGroup.create(groupId)).with(record);
    this.groups.set(groupId, group);
  }

  /** Returns the tombstones of a group. Throws `GROUP_ID_NOT_FOUND`, `NON_EMPTY_GROUP`. */
  deletion(groupId: string): readonly GroupRecord[] {
    const group = this.group(groupId);
    group.validateDeleteGroup();
    return group.tombstones();
  }

  /** A missing group, or one that is not classic, is described as Dead. From v6 on, an error gives the reason. */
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

  /** `states` and `types` are names in lower case. An empty set matches all. */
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

  /** Answers the waiting JoinGroup and SyncGroup requests with `NOT_COORDINATOR`. */
  onUnloaded(): void {
    for (const group of this.classic.all()) {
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
function filterNameOf(state: AnyGroup['state']): string {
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
