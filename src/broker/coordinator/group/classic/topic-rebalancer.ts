import { Backoff } from '../../../../common/base/backoff.ts';
import type { CoordinatorShardContext } from '../../runtime/coordinator-shard.ts';
import { logGroupCause } from '../common/group-causes.ts';
import type { GroupRecord } from '../records/group-records.ts';
import type { ClassicGroup } from './classic-group.ts';
import type { ClassicGroups } from './classic-groups.ts';
import type { ClassicRebalancer } from './classic-rebalancer.ts';
import { assignedPartitionsOf } from './consumer-protocol.ts';
import type { PartitionCounts } from './topic-arrivals.ts';

/** The minimum pause between two rebalances that new topics cause in a group. It doubles each time. */
const PAUSES = new Backoff(10_000, 300_000);
/** A static member that has been silent for this long, ms, is probably being restarted. */
const SILENCE_MS = 10_000;

/** The back-off between such rebalances of one group. */
interface Pacing {
  readonly group: ClassicGroup;
  /** The rebalances since the back-off was reset. */
  rebalances: number;
  /** Monotonic, ms. */
  allowedAtMs: number;
  /** Topics that wait for the next rebalance. */
  readonly waiting: Map<string, number>;
}

/**
 * Rebalances classic consumer groups whose clients do not notice that a subscribed topic has appeared or grown. Each
 * such change causes one rebalance. If the leader then leaves the topic out again, that is taken as intended.
 *
 * If no member names any topic, the members subscribe by a pattern that matches nothing yet, and any new topic may
 * match.
 */
export class TopicRebalancer {
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly groups: ClassicGroups;
  private readonly rebalancer: ClassicRebalancer;
  private readonly pacings = new Map<string, Pacing>();

  constructor(
    context: CoordinatorShardContext<GroupRecord>,
    groups: ClassicGroups,
    rebalancer: ClassicRebalancer,
  ) {
    this.context = context;
    this.groups = groups;
    this.rebalancer = rebalancer;
  }

  /** Checks all groups, after the grace period for `topics`. */
  onTopicsDue(topics: PartitionCounts): void {
    this.forgetQuietGroups();
    for (const group of this.groups.all()) {
      const missed = missedTopics(group, topics);
      if (missed.length > 0) this.rebalance(group, missed);
    }
  }

  private rebalance(group: ClassicGroup, missed: readonly (readonly [string, number])[]): void {
    const { groupId } = group;
    const now = this.context.runtime.clock.monotonicMs();
    let pacing = this.pacings.get(groupId);
    if (pacing === undefined || pacing.group !== group) {
      pacing = { group, rebalances: 0, allowedAtMs: now, waiting: new Map() };
      this.pacings.set(groupId, pacing);
    }
    // A rebalance would stop all other members until the static member is back.
    const waitMs = hasSilentStaticMember(group, now) ? SILENCE_MS : pacing.allowedAtMs - now;
    if (waitMs > 0) {
      for (const [topic, partitions] of missed) pacing.waiting.set(topic, partitions);
      this.scheduleWaiting(pacing, waitMs);
      return;
    }
    pacing.waiting.clear();
    pacing.allowedAtMs = now + PAUSES.delayMs(pacing.rebalances++);
    const message = 'a group is rebalanced because topics have appeared that its members miss';
    const topics = missed.slice(0, 10).map(([topic]) => topic);
    logGroupCause(this.context.logger, groupId, message, { topics });
    this.rebalancer.prepareRebalance(group);
  }

  private scheduleWaiting(pacing: Pacing, delayMs: number): void {
    const { group, waiting } = pacing;
    this.context.timer.schedule(`topics-${group.groupId}`, delayMs, () => {
      if (this.groups.find(group.groupId) === group) {
        const missed = missedTopics(group, waiting);
        waiting.clear();
        if (missed.length > 0) this.rebalance(group, missed);
      }
      return { records: [], response: undefined };
    });
  }

  /** Resets the back-off of groups that have had no such rebalance for a long time. */
  private forgetQuietGroups(): void {
    const now = this.context.runtime.clock.monotonicMs();
    for (const [groupId, { group, allowedAtMs, waiting }] of this.pacings) {
      const isQuiet = waiting.size === 0 && now > allowedAtMs + PAUSES.maxMs;
      if (isQuiet || this.groups.find(groupId) !== group) this.pacings.delete(groupId);
    }
  }
}

/** The entries of `topics` that a stable group subscribes to, or may subscribe to, and has not fully assigned. */
function missedTopics(group: ClassicGroup, topics: PartitionCounts): (readonly [string, number])[] {
  const { subscribedTopics } = group;
  if (!group.isInState('Stable') || !group.usesConsumerProtocol || subscribedTopics === undefined) return [];
  const wanted = [...topics].filter(([topic]) => subscribedTopics.size === 0 || subscribedTopics.has(topic));
  if (wanted.length === 0) return [];
  const assigned = assignedPartitionsOf(Array.from(group.members, member => member.assignment));
  if (assigned === undefined) return [];
  return wanted.filter(([topic, partitions]) => (assigned.get(topic)?.size ?? 0) < partitions);
}

function hasSilentStaticMember(group: ClassicGroup, nowMs: number): boolean {
  for (const member of group.members) {
    if (member.isStatic && nowMs - member.heardAtMs > SILENCE_MS) return true;
  }
  return false;
}
