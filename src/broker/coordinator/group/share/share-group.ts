import type { Int64 } from '../../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import { type Assignment, assignmentOf, NO_ASSIGNMENT } from '../assignor/assignment.ts';
import { ModernGroup, type ModernGroupFields, newGroupFields } from '../modern/modern-group.ts';
import { LEFT } from '../modern/modern-member.ts';
import { Subscriptions } from '../modern/subscriptions.ts';
import type { ShareGroupRecord } from '../records/group-records.ts';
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

interface Fields extends ModernGroupFields<ShareMember, Assignment> {
  readonly metadataHash: Int64;
  readonly stateTopics: ShareStateTopics;
  readonly subscriptions: Subscriptions;
}

/** A share group (KIP-932). Several members can consume the same partition, and acknowledge records one by one. */
export class ShareGroup extends ModernGroup<ShareMember, Assignment, Fields> {
  readonly type = 'share';
  readonly protocolType = 'share';

  static create(groupId: string): ShareGroup {
    return new ShareGroup(groupId, {
      ...newGroupFields(),
      metadataHash: 0,
      stateTopics: ShareStateTopics.EMPTY,
      subscriptions: Subscriptions.empty(),
    });
  }

  /** The hash of the topics that the group subscribes to, with their partitions, as of {@link epoch}. */
  get metadataHash(): Int64 {
    return this.fields.metadataHash;
  }

  get stateTopics(): ShareStateTopics {
    return this.fields.stateTopics;
  }

  get state(): ShareGroupState {
    return this.isEmpty ? 'Empty' : 'Stable';
  }

  get targets(): IterableIterator<Assignment> {
    return this.fields.targets.values();
  }

  override get heapBytes(): number {
    return super.heapBytes + this.subscriptions.heapBytes;
  }

  get subscriptions(): Subscriptions {
    return this.fields.subscriptions;
  }

  /** Throws `NON_EMPTY_GROUP`. */
  override validateDeleteGroup(): void {
    if (!this.isEmpty) throw new KafkaError(Errors.NON_EMPTY_GROUP, 'The group is not empty.');
  }

  // Records

  /** Returns the group after `record`, which must have this group's id. */
  with(record: ShareGroupRecord): ShareGroup {
    switch (record.type) {
      case 'share-group':
        return record.value === null
          ? ShareGroup.create(this.groupId)
          : this.change({ epoch: record.value.epoch, metadataHash: record.value.metadataHash });
      case 'share-target':
        return this.withTargetEpoch(record.value);
      case 'share-member-target':
        return this.withTarget(
          record.key.memberId,
          record.value && assignmentOf(record.value.topicPartitions),
        );
      case 'share-state-topics': {
        const stateTopics =
          record.value === null ? ShareStateTopics.EMPTY : ShareStateTopics.fromRecord(record.value);
        return this.change({ stateTopics, bytes: this.bytesAfter(this.stateTopics, stateTopics) });
      }
      case 'share-member': {
        const old = this.member(record.key.memberId);
        if (record.value === null) return old === undefined ? this : this.withMember(old, undefined);
        return this.withMember(
          old,
          withShareMetadata(old ?? newShareMember(record.key.memberId), record.value),
        );
      }
      case 'share-member-assignment': {
        const old = this.member(record.key.memberId);
        if (record.value !== null)
          return this.withMember(
            old,
            withShareProgress(old ?? newShareMember(record.key.memberId), record.value),
          );
        return old === undefined ? this : this.withMember(old, { ...old, ...GONE });
      }
    }
  }

  private withMember(old: ShareMember | undefined, member: ShareMember | undefined): ShareGroup {
    const subscriptions = this.subscriptions.after(old, member);
    return this.change({
      ...this.membersAfter(old, member && subscriptions.withSharedTopics(member)),
      subscriptions,
    });
  }

  protected ownTombstones(): ShareGroupRecord[] {
    return [{ type: 'share-state-topics', key: { groupId: this.groupId }, value: null }];
  }
}

/** A member's fields after the tombstone of its assignment, and before the tombstone of the member. */
const GONE = { memberEpoch: LEFT, previousMemberEpoch: LEFT, assigned: NO_ASSIGNMENT } as const;
