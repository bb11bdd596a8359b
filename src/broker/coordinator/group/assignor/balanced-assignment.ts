import type { Uuid } from '../../../../common/base/uuid.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import type { Assignment } from './assignment.ts';
import type { AssignorInput } from './assignor.ts';
import { compareUuids } from './hash-order.ts';
import { LoadBalancer } from './load-balancer.ts';

/** The most passes over the topics to even out the load. Two are usually enough. */
const ROUNDS_MAX = 16;

const NOBODY = -1;

/**
 * The uniform assignment for members with different subscriptions. Members keep the partitions that they still
 * subscribe to. Unassigned partitions go to the subscribers with the fewest partitions. Then, topic by topic,
 * partitions move from the most loaded to the least loaded subscribers, until their loads differ by at most one.
 */
export class BalancedAssignment {
  private readonly input: AssignorInput;
  /** Topic -> its subscribers, as indexes into the list of members. */
  private readonly subscribers = new Map<Uuid, number[]>();
  /** Topic -> the member that has each partition. */
  private readonly owners = new Map<Uuid, number[]>();
  /** How many partitions each member has. */
  private readonly loads: number[];

  constructor(input: AssignorInput) {
    this.input = input;
    this.loads = input.members.map(() => 0);
  }

  *assign(): Steps<Map<string, Assignment>> {
    yield* this.keepFormer();
    yield* this.assignFree();
    yield* this.balance();
    const result = this.input.members.map(() => new Map<Uuid, number[]>());
    for (const [topicId, owners] of this.owners) {
      owners.forEach((owner, partition) => {
        const partitions = result[owner]!.get(topicId);
        if (partitions === undefined) result[owner]!.set(topicId, [partition]);
        else partitions.push(partition);
      });
      yield;
    }
    return new Map(this.input.members.map(({ memberId }, index) => [memberId, result[index]!]));
  }

  /** Finds the subscribers of each topic, and gives them the partitions that they had. */
  private *keepFormer(): Steps<void> {
    const { members, partitionCounts } = this.input;
    for (const [index, { topicIds, assignment }] of members.entries()) {
      for (const topicId of topicIds) {
        const subscribers = this.subscribers.get(topicId);
        if (subscribers !== undefined) {
          subscribers.push(index);
        } else {
          this.subscribers.set(topicId, [index]);
          this.owners.set(topicId, new Array<number>(partitionCounts.get(topicId)!).fill(NOBODY));
        }
      }
      for (const [topicId, partitions] of assignment) {
        if (!topicIds.has(topicId)) continue;
        for (const partition of partitions) this.give(topicId, partition, index);
      }
      yield;
    }
  }

  private give(topicId: Uuid, partition: number, member: number): void {
    const owners = this.owners.get(topicId)!;
    const former = owners[partition]!;
    if (former !== NOBODY) this.loads[former]!--;
    owners[partition] = member;
    this.loads[member]!++;
  }

  private *assignFree(): Steps<void> {
    const withFree = [...this.owners.keys()].filter(topicId => this.owners.get(topicId)!.includes(NOBODY));
    for (const topicId of withFree.sort((a, b) => this.compareTopics(a, b))) {
      const balancer = new LoadBalancer(this.subscribers.get(topicId)!, this.loads);
      this.owners.get(topicId)!.forEach((owner, partition) => {
        if (owner === NOBODY) this.give(topicId, partition, balancer.nextLeastLoaded());
      });
      yield;
    }
  }

  private *balance(): Steps<void> {
    const topicIds = [...this.owners.keys()]
      .filter(topicId => this.subscribers.get(topicId)!.length > 1)
      .sort((a, b) => this.compareTopics(a, b));
    /** The last topic in which partitions moved. Balancing ends after a full round without another move. */
    let last = -1;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      for (let i = 0; i < topicIds.length; i++) {
        if (i === last) return;
        if (this.balanceTopic(topicIds[i]!) || last === -1) last = i;
        yield;
      }
    }
  }

  /** Returns whether partitions have moved. */
  private balanceTopic(topicId: Uuid): boolean {
    const balancer = new LoadBalancer(this.subscribers.get(topicId)!, this.loads);
    if (balancer.imbalance <= 1) return false;
    /** Member -> its partitions of the topic; the last one is given away first. */
    const partitions = new Map<number, number[]>();
    this.owners.get(topicId)!.forEach((owner, partition) => {
      const owned = partitions.get(owner);
      if (owned === undefined) partitions.set(owner, [partition]);
      else owned.push(partition);
    });
    let hasMoved = false;
    while (!balancer.isBalanced) {
      let from = balancer.nextMostLoaded();
      while (from !== undefined && (partitions.get(from)?.length ?? 0) === 0) {
        balancer.excludeMostLoaded();
        from = balancer.nextMostLoaded();
      }
      if (from === undefined) break;
      const partition = partitions.get(from)!.pop()!;
      const to = balancer.nextLeastLoaded();
      // The two loads have met, so the move would not improve the balance.
      if (balancer.isBalanced) break;
      this.give(topicId, partition, to);
      hasMoved = true;
    }
    return hasMoved;
  }

  /** Topics with many partitions for each subscriber first, then those with few subscribers, then by id. */
  private compareTopics(a: Uuid, b: Uuid): number {
    const { partitionCounts } = this.input;
    const [countA, countB] = [this.subscribers.get(a)!.length, this.subscribers.get(b)!.length];
    const [shareA, shareB] = [partitionCounts.get(a)! / countA, partitionCounts.get(b)! / countB];
    return shareB - shareA || countA - countB || compareUuids(a, b);
  }
}
