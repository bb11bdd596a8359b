import { Errors, type KafkaError } from '../../protocol/errors.ts';
import { JOIN_GROUP, type JoinGroupResponse } from '../../protocol/messages/11-join-group.ts';
import { HEARTBEAT } from '../../protocol/messages/12-heartbeat.ts';
import { LEAVE_GROUP } from '../../protocol/messages/13-leave-group.ts';
import { SYNC_GROUP, type SyncGroupRequest } from '../../protocol/messages/14-sync-group.ts';
import type { Input } from '../../protocol/schema.ts';
import { type ClusterClient, hasCode, topLevel } from '../cluster/cluster-client.ts';
import { TopicLeaders } from '../cluster/topic-leaders.ts';
import { askCoordinator } from '../cluster/coordinator.ts';
import { byTopic, type TopicPartition } from '../cluster/topic-partition.ts';
import type { MemberIdentity } from '../cluster/group-offsets.ts';
import {
  assignedPartitions,
  encodeAssignment,
  encodeSubscription,
  subscribedTopics,
} from '../cluster/consumer-protocol.ts';

const SESSION_MS = 30_000;
const REBALANCE_MS = 30_000;
const HEARTBEAT_MS = 3_000;
/** The timeout of JoinGroup. The response waits for all members, and others may have a long rebalance timeout. */
const JOIN_MS = 6 * 60_000;
const PROTOCOL_TYPE = 'consumer';
/** Every Kafka consumer supports this assignor, so this member can share a group with them. */
const ASSIGNOR = 'range';

/** Errors after which a member joins again, with its id or as a new one. */
const REJOIN: ReadonlySet<number> = new Set([
  Errors.REBALANCE_IN_PROGRESS,
  Errors.ILLEGAL_GENERATION,
  Errors.UNKNOWN_MEMBER_ID,
  Errors.MEMBER_ID_REQUIRED,
]);

/** Whether the error means that the member must join the group again. */
export function isRebalance(error: unknown): boolean {
  return hasCode(error, REJOIN);
}

export interface MemberOptions {
  readonly sessionTimeoutMs?: number | undefined;
  /** Makes this a static member (KIP-345), which does not leave the group when it stops. */
  readonly instanceId?: string | undefined;
}

/**
 * A member of a consumer group, in the classic protocol.
 *
 * ```text
 *  join ──► assigned ── heartbeat: the group changes ──► join
 *                └──── leave
 * ```
 */
export class GroupMember {
  private readonly client: ClusterClient;
  private readonly group: string;
  private readonly sessionTimeoutMs: number;
  private readonly groupInstanceId: string | null;
  private member: MemberIdentity = { memberId: '', generation: -1 };
  private nextHeartbeatMs = 0;

  constructor(client: ClusterClient, group: string, { sessionTimeoutMs, instanceId }: MemberOptions = {}) {
    this.client = client;
    this.group = group;
    this.sessionTimeoutMs = sessionTimeoutMs ?? SESSION_MS;
    this.groupInstanceId = instanceId ?? null;
  }

  /** The member id and generation to commit offsets with. */
  get identity(): MemberIdentity {
    return this.member;
  }

  /** Takes part in a rebalance, and resolves to the partitions that this member gets. */
  async join(topics: readonly string[]): Promise<readonly TopicPartition[]> {
    for (;;) {
      try {
        const partitions = await this.tryToJoin(topics);
        this.nextHeartbeatMs = this.client.runtime.clock.monotonicMs() + HEARTBEAT_MS;
        return partitions;
      } catch (error) {
        if (!isRebalance(error)) throw error;
        if ((error as KafkaError).code === Errors.UNKNOWN_MEMBER_ID) {
          this.member = { memberId: '', generation: -1 };
        }
      }
    }
  }

  private async tryToJoin(topics: readonly string[]): Promise<readonly TopicPartition[]> {
    const metadata = encodeSubscription(topics);
    const joined: JoinGroupResponse = await askCoordinator(
      this.client,
      this.group,
      `join group ${this.group}`,
      JOIN_GROUP,
      {
        groupId: this.group,
        sessionTimeoutMs: this.sessionTimeoutMs,
        groupInstanceId: this.groupInstanceId,
        rebalanceTimeoutMs: REBALANCE_MS,
        memberId: this.member.memberId,
        protocolType: PROTOCOL_TYPE,
        protocols: [{ name: ASSIGNOR, metadata }],
      },
      response => {
        // The first response is MEMBER_ID_REQUIRED, and carries the id for the next attempt.
        if (response.memberId !== '') this.member = { memberId: response.memberId, generation: -1 };
        return response;
      },
      { minVersion: 1, timeoutMs: JOIN_MS },
    );
    this.member = { memberId: joined.memberId, generation: joined.generationId };
    const isLeader = joined.leader === joined.memberId && !joined.skipAssignment;
    const synced = await askCoordinator(
      this.client,
      this.group,
      `get partitions from group ${this.group}`,
      SYNC_GROUP,
      {
        groupId: this.group,
        generationId: joined.generationId,
        memberId: joined.memberId,
        groupInstanceId: this.groupInstanceId,
        protocolType: PROTOCOL_TYPE,
        protocolName: ASSIGNOR,
        assignments: isLeader ? await this.assign(joined.members) : [],
      },
      topLevel,
      { timeoutMs: JOIN_MS },
    );
    return assignedPartitions(synced.assignment);
  }

  private async assign(
    members: JoinGroupResponse['members'],
  ): Promise<Input<typeof SyncGroupRequest>['assignments']> {
    const subscriptions = new Map(
      members.map(({ memberId, metadata }) => [memberId, subscribedTopics(metadata)]),
    );
    const leaders = new TopicLeaders(this.client, [...new Set([...subscriptions.values()].flat())], {
      mayCreate: true,
    });
    await leaders.refresh();
    return Array.from(rangeAssignment(subscriptions, leaders.partitions), ([memberId, partitions]) => ({
      memberId,
      assignment: encodeAssignment(partitions),
    }));
  }

  /** Sends a heartbeat if one is due. If the member must join again, {@link isRebalance} is true of the error. */
  async heartbeat(): Promise<void> {
    const nowMs = this.client.runtime.clock.monotonicMs();
    if (nowMs < this.nextHeartbeatMs) return;
    this.nextHeartbeatMs = nowMs + HEARTBEAT_MS;
    const { memberId, generation } = this.member;
    await askCoordinator(
      this.client,
      this.group,
      `stay in group ${this.group}`,
      HEARTBEAT,
      { groupId: this.group, generationId: generation, memberId, groupInstanceId: this.groupInstanceId },
      topLevel,
    );
  }

  async leave(): Promise<void> {
    if (this.groupInstanceId !== null) return;
    const { memberId } = this.member;
    await askCoordinator(
      this.client,
      this.group,
      `leave group ${this.group}`,
      LEAVE_GROUP,
      version =>
        version >= 3 ? { groupId: this.group, members: [{ memberId }] } : { groupId: this.group, memberId },
      topLevel,
    );
  }
}

/** The range assignor: for each topic, gives consecutive partitions to its subscribers in the order of their ids. */
export function rangeAssignment(
  subscriptions: ReadonlyMap<string, readonly string[]>,
  partitions: readonly TopicPartition[],
): Map<string, TopicPartition[]> {
  const assignment = new Map<string, TopicPartition[]>([...subscriptions.keys()].map(id => [id, []]));
  for (const [topic, own] of byTopic(partitions)) {
    const members = [...subscriptions.keys()].filter(id => subscriptions.get(id)!.includes(topic)).sort();
    let at = 0;
    for (const [index, id] of members.entries()) {
      const count = Math.floor(own.length / members.length) + (index < own.length % members.length ? 1 : 0);
      assignment.get(id)!.push(...own.slice(at, at + count));
      at += count;
    }
  }
  return assignment;
}
