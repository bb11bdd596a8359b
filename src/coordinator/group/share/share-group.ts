import type { Int64 } from '../../../base/int64.ts';
import { PersistentMap } from '../../../base/persistent-map.ts';
import { Errors, KafkaError } from '../../../protocol/errors.ts';
import { type Assignment, assignmentOf, NO_ASSIGNMENT } from '../assignor/assignment.ts';
import { LEFT } from '../consumer/consumer-member.ts';
import type { ShareGroupRecord } from '../records/share-group-records.ts';
import { newShareMember, type ShareMember, withShareMetadata, withShareProgress } from './share-member.ts';
import { ShareStateTopics } from './share-state-topics.ts';

/**
 * | a share group goes from | to     | when                                                   |
 * |-------------------------|--------|--------------------------------------------------------|
 * | Empty                   | Stable | a member joins                                         |
 * | Stable                  | Empty  | the last member leaves, or its session expires         |
 * | Empty                   | gone   | it is deleted: share groups and their offsets never expire |
 */
export type ShareGroupState = 'Empty' | 'Stable';

interface Subscriptions {
  /** Every topic that a member subscribes to, ascending. */
  readonly topics: readonly string[];
  /** Whether all members subscribe to the same topics. */
  readonly isHomogeneous: boolean;
}

interface Fields {
  readonly epoch: number;
  readonly metadataHash: Int64;
  readonly assignmentEpoch: number;
  readonly assignmentTimestampMs: Int64;
  readonly members: PersistentMap<string, ShareMember>;
  readonly targets: PersistentMap<string, Assignment>;
  readonly stateTopics: ShareStateTopics;
  /** Computed when it is first asked for, and shared by all versions of the group that subscribe to the same. */
  readonly subscriptions: { value?: Subscriptions };
}

/** A new group begins so in Kafka 4.3 and later. */
const NEW_GROUP: Omit<Fields, 'subscriptions'> = {
  epoch: 1,
  metadataHash: 0,
  assignmentEpoch: 1,
  assignmentTimestampMs: 0,
  members: PersistentMap.empty(),
  targets: PersistentMap.empty(),
  stateTopics: ShareStateTopics.EMPTY,
};

/**
 * A share group (KIP-932): several members may consume a partition at the same time, and acknowledge its records one by
 * one. Like a `ConsumerGroup` it is a value that changes by records only, see {@link with}.
 */
export class ShareGroup {
  readonly type = 'share';
  readonly protocolType = 'share';
  readonly groupId: string;
  private readonly fields: Fields;

  private constructor(groupId: string, fields: Fields) {
    this.groupId = groupId;
    this.fields = fields;
  }

  static create(groupId: string): ShareGroup {
    return new ShareGroup(groupId, { ...NEW_GROUP, subscriptions: {} });
  }

  get epoch(): number {
    return this.fields.epoch;
  }

  /** The hash of the topics that the group subscribes to, with their partitions, as of {@link epoch}. */
  get metadataHash(): Int64 {
    return this.fields.metadataHash;
  }

  /** The group epoch that the target assignment is for. */
  get assignmentEpoch(): number {
    return this.fields.assignmentEpoch;
  }

  /** When the target assignment was computed, wall clock, ms; 0 if the next one need not wait. */
  get assignmentTimestampMs(): Int64 {
    return this.fields.assignmentTimestampMs;
  }

  get stateTopics(): ShareStateTopics {
    return this.fields.stateTopics;
  }

  get size(): number {
    return this.fields.members.size;
  }

  get isEmpty(): boolean {
    return this.fields.members.size === 0;
  }

  get state(): ShareGroupState {
    return this.isEmpty ? 'Empty' : 'Stable';
  }

  get members(): IterableIterator<ShareMember> {
    return this.fields.members.values();
  }

  member(memberId: string): ShareMember | undefined {
    return this.fields.members.get(memberId);
  }

  /** The part of a member in the target assignment. */
  target(memberId: string): Assignment {
    return this.fields.targets.get(memberId) ?? NO_ASSIGNMENT;
  }

  /** Whether the target assignment has a part for the member: not if it came after that was computed. */
  hasTarget(memberId: string): boolean {
    return this.fields.targets.has(memberId);
  }

  get targets(): IterableIterator<Assignment> {
    return this.fields.targets.values();
  }

  get subscriptions(): Subscriptions {
    return (this.fields.subscriptions.value ??= this.computeSubscriptions());
  }

  private computeSubscriptions(): Subscriptions {
    const counts = new Map<string, number>();
    for (const { subscribedTopics } of this.members)
      for (const topic of subscribedTopics) counts.set(topic, (counts.get(topic) ?? 0) + 1);
    const isHomogeneous = [...counts.values()].every(count => count === this.size);
    return { topics: [...counts.keys()].sort(), isHomogeneous };
  }

  /** Throws `NON_EMPTY_GROUP`. */
  validateDeleteGroup(): void {
    if (!this.isEmpty) throw new KafkaError(Errors.NON_EMPTY_GROUP, 'The group is not empty.');
  }

  // Records

  /** The group after `record`, which is one of its own. */
  with(record: ShareGroupRecord): ShareGroup {
    switch (record.type) {
      case 'share-group':
        return record.value === null
          ? ShareGroup.create(this.groupId)
          : this.change({ epoch: record.value.epoch, metadataHash: record.value.metadataHash });
      case 'share-target':
        return this.change({
          assignmentEpoch: record.value?.assignmentEpoch ?? -1,
          assignmentTimestampMs: record.value?.assignmentTimestamp ?? 0,
        });
      case 'share-member-target': {
        const { targets } = this.fields;
        const { memberId } = record.key;
        return this.change({
          targets:
            record.value === null
              ? targets.delete(memberId)
              : targets.set(memberId, assignmentOf(record.value.topicPartitions)),
        });
      }
      case 'share-state-topics':
        return this.change({
          stateTopics:
            record.value === null ? ShareStateTopics.EMPTY : ShareStateTopics.fromRecord(record.value),
        });
      case 'share-member': {
        const { members } = this.fields;
        const { memberId } = record.key;
        if (record.value === null)
          return this.change({ members: members.delete(memberId), subscriptions: {} });
        const old = members.get(memberId);
        const member = withShareMetadata(old ?? newShareMember(memberId), record.value);
        const subscribesToSame = old?.subscribedTopics === member.subscribedTopics;
        return this.change({
          members: members.set(memberId, member),
          ...(subscribesToSame ? {} : { subscriptions: {} }),
        });
      }
      case 'share-member-assignment': {
        const { members } = this.fields;
        const { memberId } = record.key;
        const old = members.get(memberId);
        if (record.value === null && old === undefined) return this;
        const member = old ?? newShareMember(memberId);
        return this.change({
          members: members.set(
            memberId,
            record.value === null ? { ...member, ...GONE } : withShareProgress(member, record.value),
          ),
          ...(old === undefined ? { subscriptions: {} } : {}),
        });
      }
    }
  }

  private change(fields: Partial<Fields>): ShareGroup {
    return new ShareGroup(this.groupId, { ...this.fields, ...fields });
  }

  /** The records that remove the group, in the order in which Kafka expects them. */
  tombstones(): ShareGroupRecord[] {
    const { groupId } = this;
    const memberIds = [...this.fields.members.keys()];
    const targetIds = new Set([...memberIds, ...this.fields.targets.keys()]);
    return [
      ...memberIds.map(memberId => tombstone('share-member-assignment', groupId, memberId)),
      ...Array.from(targetIds, memberId => tombstone('share-member-target', groupId, memberId)),
      { type: 'share-target', key: { groupId }, value: null },
      ...memberIds.map(memberId => tombstone('share-member', groupId, memberId)),
      { type: 'share-state-topics', key: { groupId }, value: null },
      { type: 'share-group', key: { groupId }, value: null },
    ];
  }
}

/** A member between the record that takes its partitions and the one that removes it. */
const GONE = { memberEpoch: LEFT, previousMemberEpoch: LEFT, assigned: NO_ASSIGNMENT } as const;

type OfMember = 'share-member' | 'share-member-target' | 'share-member-assignment';

function tombstone(type: OfMember, groupId: string, memberId: string): ShareGroupRecord {
  return { type, key: { groupId, memberId }, value: null };
}

/** The records that remove a member, in the order in which Kafka expects them. */
export function memberTombstones(groupId: string, memberId: string): ShareGroupRecord[] {
  return [
    tombstone('share-member-assignment', groupId, memberId),
    tombstone('share-member-target', groupId, memberId),
    tombstone('share-member', groupId, memberId),
  ];
}
