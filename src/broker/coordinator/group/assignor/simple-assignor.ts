import type { Uuid } from '../../../../common/base/uuid.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import type { Assignment } from './assignment.ts';
import type { AssignorMember } from './assignor.ts';
import { hashOrder, uuidHashCode } from './hash-order.ts';
import { HashTable } from './hash-table.ts';

export interface ShareAssignorInput {
  /** In the order of `hashOrder`. */
  readonly members: readonly Omit<AssignorMember, 'instanceId'>[];
  /** Whether all members subscribe to the same topics. */
  readonly isHomogeneous: boolean;
  /** For each subscribed topic, the partitions that may be assigned. A topic may have none. */
  readonly partitions: Assignment;
}

interface SharePartition {
  readonly topicId: Uuid;
  readonly partition: number;
}

/**
 * The assignor `simple` of share groups, as in Apache Kafka 4.4. A partition may have several members. The members'
 * partition counts differ by at most one, and within that, members keep their partitions. With different subscriptions,
 * this holds for each topic separately.
 */
export function* assignSimply(input: ShareAssignorInput): Steps<ReadonlyMap<string, Assignment>> {
  const { members, isHomogeneous, partitions } = input;
  const [first] = members;
  if (first === undefined) return new Map();
  const numbers = members.map((_, index) => index);
  if (isHomogeneous) {
    const topics = [...first.topicIds];
    if (topics.length === 0) return new Map();
    const assignments = yield* share(input, numbers, topics, partitionHashCode);
    return new Map(members.map(({ memberId }, index) => [memberId, assignments[index]!]));
  }
  // A topic without subscribers stays in the target. Reconciliation does not give it to members.
  const results = members.map(({ assignment }) => new Map(assignment));
  for (const topicId of partitions.keys()) {
    const subscribers = numbers.filter(index => members[index]!.topicIds.has(topicId));
    for (const [index, assignment] of (yield* share(input, subscribers, [topicId], numberOf)).entries()) {
      const assigned = assignment.get(topicId);
      if (assigned === undefined) results[index]!.delete(topicId);
      else results[index]!.set(topicId, assigned);
    }
  }
  return new Map(members.map(({ memberId }, index) => [memberId, results[index]!]));
}

const numberOf = ({ partition }: SharePartition): number => partition;

/** `org.apache.kafka.server.common.TopicIdPartition.hashCode`. */
function partitionHashCode({ topicId, partition }: SharePartition): number {
  return (Math.imul(31, uuidHashCode(topicId)) + partition) | 0;
}

const identity = (value: number): number => value;

/**
 * Divides the partitions of `topics` among `subscribers`, which are indexes into the list of members. Returns an
 * assignment for each member of the group.
 */
function* share(
  { members, partitions }: ShareAssignorInput,
  subscribers: readonly number[],
  topics: readonly Uuid[],
  hashOf: (partition: SharePartition) => number,
): Steps<Assignment[]> {
  const known = new Map<string, SharePartition>();
  const partitionOf = (topicId: Uuid, partition: number): SharePartition => {
    const key = `${topicId}:${partition}`;
    const found = known.get(key) ?? { topicId, partition };
    known.set(key, found);
    return found;
  };
  const targets = topics.flatMap(topicId =>
    (partitions.get(topicId) ?? []).map(partition => partitionOf(topicId, partition)),
  );
  /** How many members each partition should have. */
  const sharing = targets.length === 0 ? 0 : Math.ceil(subscribers.length / targets.length);
  const quotas = quotasOf(members.length, subscribers, sharing * targets.length);
  const owners = HashTable.forCount<SharePartition, HashTable<number, true>>(hashOf, targets.length);
  const owned = members.map(() => new HashTable<SharePartition, true>(hashOf));
  const inScope = new Set(topics);

  for (const [index, { assignment }] of members.entries()) {
    // A single topic needs no order. To sort all topics of a member for each of them would take quadratic time.
    const former = topics.length === 1 ? topics : hashOrder([...assignment.keys()], uuidHashCode);
    for (const topicId of former) {
      if (!inScope.has(topicId)) continue;
      for (const number of assignment.get(topicId) ?? []) {
        const partition = partitionOf(topicId, number);
        owners.getOrAdd(partition, () => new HashTable(identity)).add(index, true);
        owned[index]!.add(partition, true);
      }
    }
    if (topics.length > 1) yield;
  }
  const revoke = (index: number, partition: SharePartition): void => {
    owners.get(partition)!.delete(index);
    owned[index]!.delete(partition);
  };
  for (const [index, own] of owned.entries()) {
    for (const partition of own.keys().slice(0, Math.max(0, own.size - quotas[index]!)))
      revoke(index, partition);
  }
  for (const partition of owners.keys()) {
    const those = owners.get(partition)!;
    for (const index of those.keys().slice(0, Math.max(0, those.size - sharing))) revoke(index, partition);
  }
  for (const partition of targets) owners.getOrAdd(partition, () => new HashTable(identity));
  yield;
  assignRemaining(owners, owned, quotas, sharing);
  yield;
  return owned.map(own => assignmentOf(own.keys()));
}

/** How many partitions each member should have: the same number, or one more. */
function quotasOf(memberCount: number, subscribers: readonly number[], total: number): number[] {
  const quotas = new Array<number>(memberCount).fill(0);
  const precise = total / subscribers.length;
  for (const [place, index] of subscribers.entries())
    quotas[index] = Math.ceil(precise * (place + 1)) - Math.ceil(precise * place);
  return quotas;
}

/**
 * Goes through the partitions once, and assigns them round-robin to the members below their quota. If all these members
 * already have a partition, it stays with fewer members than it should have.
 */
function assignRemaining(
  owners: HashTable<SharePartition, HashTable<number, true>>,
  owned: readonly HashTable<SharePartition, true>[],
  quotas: readonly number[],
  sharing: number,
): void {
  const lacking = [...owned.keys()].filter(index => owned[index]!.size < quotas[index]!);
  let next = 0;
  let hasAssigned = false;
  for (const partition of owners.keys()) {
    const former = owners.get(partition)!;
    for (let missing = sharing - former.size; missing > 0 && lacking.length > 0;) {
      if (next === lacking.length) {
        if (!hasAssigned) break;
        next = 0;
        hasAssigned = false;
      }
      const index = lacking[next++]!;
      if (former.has(index)) continue;
      owned[index]!.add(partition, true);
      hasAssigned = true;
      missing--;
      if (owned[index]!.size >= quotas[index]!) lacking.splice(--next, 1);
    }
  }
}

/** Partitions ascend. */
function assignmentOf(partitions: readonly SharePartition[]): Assignment {
  const assignment = new Map<Uuid, number[]>();
  for (const { topicId, partition } of partitions) {
    const numbers = assignment.get(topicId);
    if (numbers === undefined) assignment.set(topicId, [partition]);
    else numbers.push(partition);
  }
  for (const numbers of assignment.values()) numbers.sort((a, b) => a - b);
  return assignment;
}
