import type { Int64 } from '../../../base/int64.ts';
import { PersistentMap } from '../../../base/persistent-map.ts';
import type { Uuid } from '../../../base/uuid.ts';
import { Errors, KafkaError } from '../../../protocol/errors.ts';
import type { ConsumerGroupRecord } from '../records/group-records.ts';
import { type Assignment, assignmentOf, NO_ASSIGNMENT, NO_PARTITIONS } from '../assignor/assignment.ts';
import {
  type ConsumerMember,
  LEFT,
  MemberState,
  newMember,
  withMetadata,
  withProgress,
} from './consumer-member.ts';
import { PartitionOwners } from './partition-owners.ts';
import { Subscriptions } from '../modern/subscriptions.ts';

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

/** The topics that a pattern matched when it was last looked for. */
export interface ResolvedPattern {
  readonly topics: readonly string[];
  /** The offset of the metadata log. */
  readonly version: Int64;
  /** Wall clock, ms. */
  readonly timestampMs: Int64;
}

interface Fields {
  readonly epoch: number;
  readonly metadataHash: Int64;
  readonly assignmentEpoch: number;
  readonly assignmentTimestampMs: Int64;
  readonly members: PersistentMap<string, ConsumerMember>;
  /** Group instance id -> member id. */
  readonly staticMembers: PersistentMap<string, string>;
  readonly targets: PersistentMap<string, Assignment>;
  readonly owners: PartitionOwners;
  readonly patterns: PersistentMap<string, ResolvedPattern>;
  readonly hasPartitionMetadata: boolean;
  readonly subscriptions: Subscriptions;
}

/** Kafka 4.3 and later begin so. */
const NEW_GROUP: Omit<Fields, 'subscriptions'> = {
  epoch: 1,
  metadataHash: 0,
  assignmentEpoch: 1,
  assignmentTimestampMs: 0,
  members: PersistentMap.empty(),
  staticMembers: PersistentMap.empty(),
  targets: PersistentMap.empty(),
  owners: PartitionOwners.NONE,
  patterns: PersistentMap.empty(),
  hasPartitionMetadata: false,
};

/**
 * A group of the consumer protocol (KIP-848): a value. It changes by records only: {@link with} gives the group as it
 * is after a record. So an operation sees what its records will do before they are written, and a coordinator that
 * loads them has the same group.
 *
 * The coordinator raises the *group epoch* when members, subscriptions or topics change, computes the *target
 * assignment* for it, and brings each member there by itself, in its own heartbeats.
 */
export class ConsumerGroup {
  readonly type = 'consumer';
  readonly protocolType = 'consumer';
  readonly groupId: string;
  private readonly fields: Fields;
  private knownState: ConsumerGroupState | undefined;

  private constructor(groupId: string, fields: Fields) {
    this.groupId = groupId;
    this.fields = fields;
  }

  static create(groupId: string): ConsumerGroup {
    return new ConsumerGroup(groupId, { ...NEW_GROUP, subscriptions: Subscriptions.empty() });
  }

  get epoch(): number {
    return this.fields.epoch;
  }

  /** Of the topics that the group subscribes to, their partitions and racks, as of {@link epoch}. */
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

  /** Whether Kafka 4.0 has written a record that later versions remove. */
  get hasPartitionMetadata(): boolean {
    return this.fields.hasPartitionMetadata;
  }

  get size(): number {
    return this.fields.members.size;
  }

  get isEmpty(): boolean {
    return this.fields.members.size === 0;
  }

  get members(): IterableIterator<ConsumerMember> {
    return this.fields.members.values();
  }

  member(memberId: string): ConsumerMember | undefined {
    return this.fields.members.get(memberId);
  }

  staticMember(instanceId: string): ConsumerMember | undefined {
    const memberId = this.fields.staticMembers.get(instanceId);
    return memberId === undefined ? undefined : this.fields.members.get(memberId);
  }

  /** The part of a member in the target assignment; `undefined` for one that came after it was computed. */
  target(memberId: string): Assignment | undefined {
    return this.fields.targets.get(memberId);
  }

  /** The member that has the partition, or has not yet given it up (G2). */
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
    return (this.knownState ??= this.computeState());
  }

  private computeState(): ConsumerGroupState {
    if (this.isEmpty) return 'Empty';
    if (this.epoch > this.assignmentEpoch) return 'Assigning';
    for (const { state, memberEpoch } of this.members) {
      if (state !== MemberState.STABLE || memberEpoch !== this.assignmentEpoch) return 'Reconciling';
    }
    return 'Stable';
  }

  /** The names that the member has given, and what its pattern matches; ascending. */
  topicsOf(member: ConsumerMember): readonly string[] {
    const matched = this.fields.patterns.get(member.subscribedPattern)?.topics ?? [];
    if (matched.length === 0) return member.subscribedTopics;
    if (member.subscribedTopics.length === 0) return matched;
    return [...new Set([...member.subscribedTopics, ...matched])].sort();
  }

  get subscriptions(): Subscriptions {
    return this.fields.subscriptions;
  }

  isSubscribedToTopic(topic: string): boolean {
    return this.subscriptions.has(topic);
  }

  /** Whether a member waits for a partition that somebody else has not given up. */
  waitsForOthers(member: ConsumerMember): boolean {
    for (const [topicId, partitions] of this.target(member.memberId) ?? NO_ASSIGNMENT) {
      const assigned = member.assigned.get(topicId);
      for (const partition of partitions) {
        if (assigned?.has(partition) !== true && this.ownerOf(topicId, partition) !== undefined) return true;
      }
    }
    return false;
  }

  // What others may do

  /** Throws `NON_EMPTY_GROUP`. */
  validateDeleteGroup(): void {
    if (!this.isEmpty) throw new KafkaError(Errors.NON_EMPTY_GROUP);
  }

  /** Which offsets may be deleted is decided for each topic. */
  validateOffsetDelete(): void {}

  // Records

  /** The group after `record`, which is one of its own. */
  with(record: ConsumerGroupRecord): ConsumerGroup {
    switch (record.type) {
      case 'consumer-group':
        return record.value === null
          ? ConsumerGroup.create(this.groupId)
          : this.change({ epoch: record.value.epoch, metadataHash: record.value.metadataHash });
      case 'consumer-partitions':
        return this.change({ hasPartitionMetadata: record.value !== null });
      case 'consumer-target':
        return this.change({
          assignmentEpoch: record.value?.assignmentEpoch ?? -1,
          assignmentTimestampMs: record.value?.assignmentTimestamp ?? 0,
        });
      case 'consumer-member-target': {
        const { targets } = this.fields;
        const { memberId } = record.key;
        return this.change({
          targets:
            record.value === null
              ? targets.delete(memberId)
              : targets.set(memberId, assignmentOf(record.value.topicPartitions)),
        });
      }
      case 'consumer-member': {
        const old = this.member(record.key.memberId);
        if (record.value === null) return old === undefined ? this : this.withoutMember(old);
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

  private change(fields: Partial<Fields>): ConsumerGroup {
    return new ConsumerGroup(this.groupId, { ...this.fields, ...fields });
  }

  private withMember(old: ConsumerMember | undefined, changed: ConsumerMember): ConsumerGroup {
    const { memberId, instanceId, subscribedTopics, subscribedPattern } = changed;
    let { subscriptions } = this;
    let member = changed;
    if (old?.subscribedTopics !== subscribedTopics || old.subscribedPattern !== subscribedPattern) {
      subscriptions = subscriptions.withMember(changed, 1);
      if (old !== undefined) subscriptions = subscriptions.withMember(old, -1);
      member = { ...changed, subscribedTopics: subscriptions.shared(subscribedTopics) };
    }
    return this.change({
      members: this.fields.members.set(memberId, member),
      owners: this.fields.owners.after(old, member),
      staticMembers:
        instanceId === null ? this.fields.staticMembers : this.fields.staticMembers.set(instanceId, memberId),
      subscriptions,
    });
  }

  private withoutMember(old: ConsumerMember): ConsumerGroup {
    const { memberId, instanceId } = old;
    const { staticMembers } = this.fields;
    const isReplaced = instanceId === null || staticMembers.get(instanceId) !== memberId;
    return this.change({
      members: this.fields.members.delete(memberId),
      owners: this.fields.owners.after(old, undefined),
      staticMembers: isReplaced ? staticMembers : staticMembers.delete(instanceId),
      subscriptions: this.subscriptions.withMember(old, -1),
    });
  }

  /** What removes the group, in the order in which Kafka expects it. */
  tombstones(): ConsumerGroupRecord[] {
    const { groupId } = this;
    const memberIds = [...this.fields.members.keys()];
    const targetIds = new Set([...memberIds, ...this.fields.targets.keys()]);
    return [
      ...memberIds.map(memberId => assignmentTombstone(groupId, memberId)),
      ...Array.from(targetIds, memberId => targetTombstone(groupId, memberId)),
      { type: 'consumer-target', key: { groupId }, value: null },
      ...memberIds.map(memberId => memberTombstone(groupId, memberId)),
      ...Array.from(this.fields.patterns.keys(), pattern => patternTombstone(groupId, pattern)),
      { type: 'consumer-partitions', key: { groupId }, value: null },
      { type: 'consumer-group', key: { groupId }, value: null },
    ];
  }
}

/** A member between the record that takes its partitions and the one that removes it. */
const GONE = {
  memberEpoch: LEFT,
  previousMemberEpoch: LEFT,
  assigned: NO_PARTITIONS,
  pendingRevocation: NO_PARTITIONS,
} as const;

export function assignmentTombstone(groupId: string, memberId: string): ConsumerGroupRecord {
  return { type: 'consumer-member-assignment', key: { groupId, memberId }, value: null };
}

export function targetTombstone(groupId: string, memberId: string): ConsumerGroupRecord {
  return { type: 'consumer-member-target', key: { groupId, memberId }, value: null };
}

export function memberTombstone(groupId: string, memberId: string): ConsumerGroupRecord {
  return { type: 'consumer-member', key: { groupId, memberId }, value: null };
}

export function patternTombstone(groupId: string, regularExpression: string): ConsumerGroupRecord {
  return { type: 'consumer-pattern', key: { groupId, regularExpression }, value: null };
}
