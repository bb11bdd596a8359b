import { type Assignment, topicPartitionsOf } from '../assignor/assignment.ts';
import type { GroupType } from '../common/group-type.ts';
import type { RecordOfType } from '../records/group-records.ts';

/** Kafka calls the groups that the coordinator assigns "modern", as opposed to classic groups. */
export type ModernGroupType = Exclude<GroupType, 'classic'>;

/** The records that remove a member, in the order in which Kafka expects them. */
export function memberTombstones<Type extends ModernGroupType>(
  type: Type,
  groupId: string,
  memberId: string,
): RecordOfType<Type>[] {
  return ['member-assignment', 'member-target', 'member'].map(kind =>
    tombstone(type, kind, { groupId, memberId }),
  );
}

/** The record that removes the record `<type>-<kind>` with `key`. */
export function tombstone<Type extends ModernGroupType>(
  type: Type,
  kind: string,
  key: { readonly groupId: string; readonly memberId?: string },
): RecordOfType<Type> {
  return { type: `${type}-${kind}`, key, value: null } as RecordOfType<Type>;
}

/**
 * The last record of a target assignment: its epoch and time. With `timestampMs` 0, the next assignment does not wait
 * for the assignment interval.
 */
export function targetRecord<Type extends ModernGroupType>(
  type: Type,
  groupId: string,
  assignmentEpoch: number,
  timestampMs: number,
): RecordOfType<Type> {
  const value = { assignmentEpoch, assignmentTimestamp: timestampMs };
  return { type: `${type}-target`, key: { groupId }, value } as RecordOfType<Type>;
}

/** The record with one member's partitions in the target assignment. */
export function memberTargetRecord<Type extends 'consumer' | 'share'>(
  type: Type,
  groupId: string,
  memberId: string,
  assignment: Assignment,
) {
  const value = { topicPartitions: topicPartitionsOf(assignment) };
  return { type: `${type}-member-target` as const, key: { groupId, memberId }, value };
}
