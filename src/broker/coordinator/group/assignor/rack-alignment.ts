import { groupBy } from '../../../../common/base/collections/lists.ts';
import type { Uuid } from '../../../../common/base/uuid.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import type { Assignment } from './assignment.ts';
import type { AssignorInput, Racks } from './assignor.ts';
import { type Lot, tradeLots } from './rack-trade.ts';

type Assignments = ReadonlyMap<string, Assignment>;
/** For each topic, the member id of the owner of each partition. */
type Owners = ReadonlyMap<Uuid, readonly string[]>;

/** The partitions with the same number in each of the topics. */
interface PartitionLot extends Lot {
  readonly topicIds: readonly Uuid[];
  readonly partition: number;
}

/** For `uniform`: members trade single partitions. They trade across topics only if all have the same subscription. */
export function* alignPartitions(
  assignments: Assignments,
  { racks, isHomogeneous }: AssignorInput,
): Steps<Assignments> {
  if (racks === undefined) return assignments;
  const owners = ownersOf(assignments);
  const byTopic: PartitionLot[][] = [];
  for (const topicId of owners.keys()) byTopic.push(yield* lotsOf([topicId], owners, racks));
  return yield* traded(isHomogeneous ? [byTopic.flat()] : byTopic, racks);
}

/** For `range`: topics with equal assignments keep them equal, because partitions of one number are traded together. */
export function* alignRanges(assignments: Assignments, { racks }: AssignorInput): Steps<Assignments> {
  if (racks === undefined) return assignments;
  const owners = ownersOf(assignments);
  const alike = groupBy(owners.keys(), topicId => JSON.stringify(owners.get(topicId)));
  const lists: PartitionLot[][] = [];
  for (const topicIds of alike.values()) lists.push(yield* lotsOf(topicIds, owners, racks));
  return yield* traded(lists, racks);
}

function ownersOf(assignments: Assignments): Owners {
  const owners = new Map<Uuid, string[]>();
  for (const [memberId, assignment] of assignments) {
    for (const [topicId, partitions] of assignment) {
      const members = owners.get(topicId) ?? [];
      for (const partition of partitions) members[partition] = memberId;
      owners.set(topicId, members);
    }
  }
  return owners;
}

function* lotsOf(topicIds: readonly Uuid[], owners: Owners, racks: Racks): Steps<PartitionLot[]> {
  const lots: PartitionLot[] = [];
  for (const [partition, owner] of owners.get(topicIds[0]!)!.entries()) {
    const near = topicIds
      .map(topicId => racks.ofReplicas(topicId, partition))
      .reduce((common, next) => common.filter(rack => next.includes(rack)));
    lots.push({ topicIds, partition, owner, racks: near });
    yield;
  }
  return lots;
}

/** The assignments after the lots of each list have been traded among their owners. */
function* traded(lists: readonly PartitionLot[][], racks: Racks): Steps<Assignments> {
  const assignments = new Map<string, Map<Uuid, number[]>>();
  for (const lots of lists) {
    tradeLots(lots, racks.ofMembers);
    yield;
    for (const { owner, topicIds, partition } of lots) {
      const assignment = assignments.get(owner) ?? new Map<Uuid, number[]>();
      assignments.set(owner, assignment);
      for (const topicId of topicIds) {
        if (!assignment.has(topicId)) assignment.set(topicId, []);
        assignment.get(topicId)!.push(partition);
      }
    }
  }
  return assignments;
}
