import type { Int64 } from '../../../../common/base/int64.ts';
import { PersistentMap } from '../../../../common/base/collections/persistent-map.ts';
import type { Uuid } from '../../../../common/base/uuid.ts';
import { type Assignment, assignmentOf, NO_ASSIGNMENT, NO_PARTITIONS } from '../assignor/assignment.ts';
import {
  ModernGroup,
  type ModernGroupFields,
  newGroupFields,
  reconciliationState,
} from '../modern/modern-group.ts';
import { LEFT } from '../modern/modern-member.ts';
import { Subscriptions } from '../modern/subscriptions.ts';
import type { ConsumerGroupRecord } from '../records/group-records.ts';
import { type ConsumerMember, newMember, withMetadata, withProgress } from './consumer-member.ts';
import { PartitionOwners } from './partition-owners.ts';

/**
 * The states of a consumer group. They follow from its epochs:
 *
 * | state       | when                                                                            |
 * |-------------|---------------------------------------------------------------------------------|
 * | Empty       | it has no members                                                               |
 * | Assigning   | the target assignment is of an earlier epoch than the group                     |
 * | Reconciling | a member is not yet in the epoch of the target, or waits for partitions         |
 * | Stable      | every member has what the target gives it                                       |
 */
export type ConsumerGroupState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable';

/** The topics that a pattern matched when it was last resolved. */
export interface ResolvedPattern {
  readonly topics: readonly string[];
  /** The metadata offset at which it was resolved. */
  readonly version: Int64;
  /** Wall clock, ms. */
  readonly timestampMs: Int64;
}

interface Fields extends ModernGroupFields<ConsumerMember, Assignment> {
  readonly metadataHash: Int64;
  readonly owners: PartitionOwners;
  readonly patterns: PersistentMap<string, ResolvedPattern>;
  readonly hasPartitionMetadata: boolean;
  readonly subscriptions: Subscriptions;
}

/** A group of the consumer protocol (KIP-848). */
export class ConsumerGroup extends ModernGroup<ConsumerMember, Assignment, Fields> {
  readonly type = 'consumer';
  readonly protocolType = 'consumer';
  private knownState: ConsumerGroupState | undefined;

  static create(groupId: string): ConsumerGroup {
    return new ConsumerGroup(groupId, {
      ...newGroupFields(),
      metadataHash: 0,
      owners: PartitionOwners.NONE,
      patterns: PersistentMap.empty(),
      hasPartitionMetadata: false,
      subscriptions: Subscriptions.empty(),
    });
  }

  /** The hash of the subscribed topics with their partitions and racks, as of {@link epoch}. */
  get metadataHash(): Int64 {
    return this.fields.metadataHash;
  }

  /** Whether the group has a `consumer-partitions` record of Kafka 4.0, which later versions remove. */
  get hasPartitionMetadata(): boolean {
    return this.fields.hasPartitionMetadata;
  }

  /** The member that owns the partition or is still revoking it (G2). */
  ownerOf(topicId: Uuid, partition: number): string | undefined {
    return this.fields.owners.of(topicId, partition);
  }

  resolvedPattern(pattern: string): ResolvedPattern | undefined {
    return this.fields.patterns.get(pattern);
  }

  get resolvedPatterns(): PersistentMap<string, ResolvedPattern> {
    return this.fields.patterns;
  }

  get state(): ConsumerGroupState {
    return (this.knownState ??= this.isEmpty ? 'Empty' : reconciliationState(this));
  }

  /** The topics that the member names or that its pattern matches, sorted. */
  topicsOf(member: ConsumerMember): readonly string[] {
    const matched = this.fields.patterns.get(member.subscribedPattern)?.topics ?? [];
    if (matched.length === 0) return member.subscribedTopics;
    if (member.subscribedTopics.length === 0) return matched;
    return [...new Set([...member.subscribedTopics, ...matched])].sort();
  }

  override get heapBytes(): number {
    return super.heapBytes + this.subscriptions.heapBytes;
  }

  get subscriptions(): Subscriptions {
    return this.fields.subscriptions;
  }

  isSubscribedToTopic(topic: string): boolean {
    return this.subscriptions.has(topic);
  }

  /** Whether the member waits for a partition that another member has not revoked yet. */
  waitsForOthers(member: ConsumerMember): boolean {
    for (const [topicId, partitions] of this.target(member.memberId) ?? NO_ASSIGNMENT) {
      const assigned = member.assigned.get(topicId);
      for (const partition of partitions) {
        if (assigned?.has(partition) !== true && this.ownerOf(topicId, partition) !== undefined) return true;
      }
    }
    return false;
  }

  // Records

  /** Returns the group after `record`, which must have this group's id. */
  with(record: ConsumerGroupRecord): ConsumerGroup {
    switch (record.type) {
      case 'consumer-group':
        return record.value === null
          ? ConsumerGroup.create(this.groupId)
          : this.change({ epoch: record.value.epoch, metadataHash: record.value.metadataHash });
      case 'consumer-partitions':
        return this.change({ hasPartitionMetadata: record.value !== null });
      case 'consumer-target':
        return this.withTargetEpoch(record.value);
      case 'consumer-member-target':
        return this.withTarget(
          record.key.memberId,
          record.value && assignmentOf(record.value.topicPartitions),
        );
      case 'consumer-member': {
        const old = this.member(record.key.memberId);
        if (record.value === null) return old === undefined ? this : this.withMember(old, undefined);
        return this.withMember(old, withMetadata(old ?? newMember(record.key.memberId), record.value));
      }
      case 'consumer-member-assignment': {
        const old = this.member(record.key.memberId);
        if (record.value !== null)
          return this.withMember(old, withProgress(old ?? newMember(record.key.memberId), record.value));
        return old === undefined ? this : this.withMember(old, { ...old, ...GONE });
      }
      case 'consumer-pattern': {
        const { patterns } = this.fields;
        const { regularExpression } = record.key;
        const { value } = record;
        return this.change({
          bytes: this.bytesAfter(
            patterns.has(regularExpression) && [regularExpression],
            value && [regularExpression],
          ),
          subscriptions: this.subscriptions
            .withTopics(patterns.get(regularExpression)?.topics ?? [], -1)
            .withTopics(value?.topics ?? [], 1),
          patterns:
            value === null
              ? patterns.delete(regularExpression)
              : patterns.set(regularExpression, {
                  topics: [...value.topics].sort(),
                  version: value.version,
                  timestampMs: value.timestamp,
                }),
        });
      }
    }
  }

  private withMember(old: ConsumerMember | undefined, changed: ConsumerMember | undefined): ConsumerGroup {
    const subscriptions = this.subscriptions.after(old, changed);
    const member = changed && subscriptions.withSharedTopics(changed);
    return this.change({
      ...this.membersAfter(old, member),
      owners: this.fields.owners.after(old, member),
      subscriptions,
    });
  }

  protected ownTombstones(): ConsumerGroupRecord[] {
    const { groupId } = this;
    return [
      ...Array.from(this.fields.patterns.keys(), pattern => patternTombstone(groupId, pattern)),
      { type: 'consumer-partitions', key: { groupId }, value: null },
    ];
  }
}

/** A member's fields after the tombstone of its assignment, and before the tombstone of the member. */
const GONE = {
  memberEpoch: LEFT,
  previousMemberEpoch: LEFT,
  assigned: NO_PARTITIONS,
  pendingRevocation: NO_PARTITIONS,
} as const;

export function patternTombstone(groupId: string, regularExpression: string): ConsumerGroupRecord {
  return { type: 'consumer-pattern', key: { groupId, regularExpression }, value: null };
}
