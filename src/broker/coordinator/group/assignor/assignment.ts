import type { Uuid } from '../../../../common/base/uuid.ts';

/** Partitions by topic id, ascending. Every topic has at least one partition. */
export type Assignment = ReadonlyMap<Uuid, readonly number[]>;

/**
 * A member's partitions, each with the member epoch in which it was assigned. Commits from earlier epochs are stale.
 */
export type AssignmentWithEpochs = ReadonlyMap<Uuid, ReadonlyMap<number, number>>;

export const NO_ASSIGNMENT: Assignment = new Map();
export const NO_PARTITIONS: AssignmentWithEpochs = new Map();

/** An assignment in the form of requests, responses and records. */
export type TopicPartitions = readonly {
  readonly topicId: Uuid;
  readonly partitions: readonly number[];
}[];

export function sameAssignment(a: Assignment, b: Assignment): boolean {
  if (a === b) return true;
  if (a.size !== b.size) return false;
  for (const [topicId, partitions] of a) {
    const others = b.get(topicId);
    if (others?.length !== partitions.length) return false;
    if (partitions.some((partition, i) => partition !== others[i])) return false;
  }
  return true;
}

export function sameWithEpochs(a: AssignmentWithEpochs, b: AssignmentWithEpochs): boolean {
  if (a === b) return true;
  if (a.size !== b.size) return false;
  for (const [topicId, partitions] of a) {
    const others = b.get(topicId);
    if (others?.size !== partitions.size) return false;
    for (const [partition, epoch] of partitions) if (others.get(partition) !== epoch) return false;
  }
  return true;
}

export function ascending(partitions: Iterable<number>): number[] {
  return [...partitions].sort((a, b) => a - b);
}

export function assignmentOf(topics: TopicPartitions): Assignment {
  const assignment = new Map<Uuid, readonly number[]>();
  for (const { topicId, partitions } of topics) {
    if (partitions.length > 0) assignment.set(topicId, ascending(partitions));
  }
  return assignment;
}

export function topicPartitionsOf(assignment: Assignment): { topicId: Uuid; partitions: number[] }[] {
  return Array.from(assignment, ([topicId, partitions]) => ({ topicId, partitions: [...partitions] }));
}

/** Without the epochs. */
export function partitionsOf(assigned: AssignmentWithEpochs): Assignment {
  return new Map(Array.from(assigned, ([topicId, partitions]) => [topicId, ascending(partitions.keys())]));
}

/** Gives all partitions the same epoch. */
export function withEpoch(assignment: Assignment, epoch: number): AssignmentWithEpochs {
  const assigned = new Map<Uuid, ReadonlyMap<number, number>>();
  for (const [topicId, partitions] of assignment) {
    assigned.set(topicId, new Map(partitions.map(partition => [partition, epoch])));
  }
  return assigned;
}

/** Returns `assigned` with epoch 0 for each partition, for a static member that has left and may return. */
export function withoutEpochs(assigned: AssignmentWithEpochs): AssignmentWithEpochs {
  return new Map(
    Array.from(assigned, ([id, partitions]) => [
      id,
      new Map(Array.from(partitions.keys(), partition => [partition, 0])),
    ]),
  );
}
