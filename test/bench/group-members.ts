import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  decodeAssignment,
  encodeAssignment,
} from '../../src/broker/coordinator/group/classic/consumer-protocol.ts';
import { Errors } from '../../src/common/protocol/errors.ts';
import { JoinGroupRequest, JoinGroupResponse } from '../../src/common/protocol/messages/11-join-group.ts';
import { HeartbeatRequest, HeartbeatResponse } from '../../src/common/protocol/messages/12-heartbeat.ts';
import { LeaveGroupRequest, LeaveGroupResponse } from '../../src/common/protocol/messages/13-leave-group.ts';
import { SyncGroupRequest, SyncGroupResponse } from '../../src/common/protocol/messages/14-sync-group.ts';
import {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
} from '../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { subscriptionTo } from '../support/consumer-subscription.ts';
import { type BenchConnection, check } from './bench-connection.ts';

/** Between heartbeats of a group that is not stable yet. The brokers, not the members, must take the time. */
const HEARTBEAT_MS = 10;
const SESSION_MS = 45_000;
const REBALANCE_MS = 60_000;
const PROTOCOL = 'range';

export interface GroupShape {
  readonly groupId: string;
  readonly topic: string;
  readonly partitions: number;
  /** Of a classic member. Default 45 s. */
  readonly sessionMs?: number;
  readonly members: number;
}

/** What the members of a group have, and whether all of them have their part of one assignment. */
class Assignments {
  readonly stable: Promise<void>;
  private readonly shape: GroupShape;
  private readonly parts = new Map<
    string,
    { readonly epoch: number; readonly partitions: readonly number[] }
  >();
  private resolve: () => void = () => {};
  isStable = false;

  constructor(shape: GroupShape) {
    this.shape = shape;
    this.stable = new Promise(resolve => {
      this.resolve = resolve;
    });
  }

  set(memberId: string, epoch: number, partitions: readonly number[]): void {
    this.parts.set(memberId, { epoch, partitions });
    const { members, partitions: count } = this.shape;
    if (this.parts.size < members) return;
    const owned = new Set<number>();
    for (const part of this.parts.values()) {
      if (part.epoch !== epoch || part.partitions.length !== count / members) return;
      for (const partition of part.partitions) owned.add(partition);
    }
    if (owned.size < count) return;
    this.isStable = true;
    this.resolve();
  }
}

/** Members that join at the same time. Returns when the group is stable, and a function that has them leave. */
export type GroupKind = (
  connections: readonly BenchConnection[],
  shape: GroupShape,
) => Promise<() => Promise<void>>;

async function joinAll(
  connections: readonly BenchConnection[],
  shape: GroupShape,
  live: (connection: BenchConnection, group: Assignments) => Promise<void>,
): Promise<void> {
  const group = new Assignments(shape);
  const lives = connections.map(connection => live(connection, group));
  // A member that fails ends the wait.
  await Promise.race([group.stable, Promise.all(lives)]);
  await Promise.all(lives);
}

export const classicGroup: GroupKind = async (connections, shape) => {
  const memberIds: string[] = [];
  await joinAll(connections, shape, async (connection, group) => {
    const memberId = await classicMember(connection, shape, group);
    memberIds.push(memberId);
  });
  return async () => {
    const members = memberIds.map(memberId => ({ memberId }));
    const body = { groupId: shape.groupId, members };
    const answer = await connections[0]!.send(LeaveGroupRequest, LeaveGroupResponse, 5, body);
    check('LeaveGroup', answer.errorCode);
    for (const { errorCode } of answer.members) check('LeaveGroup', errorCode);
  };
};

/** Returns the id of the member when its group is stable. */
async function classicMember(
  connection: BenchConnection,
  shape: GroupShape,
  group: Assignments,
): Promise<string> {
  let memberId = '';
  while (!group.isStable) {
    const joined = await joinClassic(connection, shape, memberId);
    memberId = joined.memberId;
    const generation = joined.generationId;
    const partitions = await syncClassic(connection, shape, joined);
    if (partitions === undefined) continue;
    group.set(memberId, generation, partitions);
    while (!group.isStable) {
      await sleep(HEARTBEAT_MS);
      const body = { groupId: shape.groupId, generationId: generation, memberId };
      const { errorCode } = await connection.send(HeartbeatRequest, HeartbeatResponse, 4, body);
      if (errorCode === Errors.REBALANCE_IN_PROGRESS) break;
      check('Heartbeat', errorCode);
    }
  }
  return memberId;
}

export async function joinClassic(
  connection: BenchConnection,
  { groupId, topic, sessionMs = SESSION_MS }: Pick<GroupShape, 'groupId' | 'topic' | 'sessionMs'>,
  memberId = '',
): Promise<JoinGroupResponse> {
  const body = {
    groupId,
    sessionTimeoutMs: sessionMs,
    rebalanceTimeoutMs: REBALANCE_MS,
    memberId,
    protocolType: 'consumer',
    protocols: [{ name: PROTOCOL, metadata: subscriptionTo(topic) }],
  };
  const joined = await connection.send(JoinGroupRequest, JoinGroupResponse, 9, body);
  if (joined.errorCode === Errors.MEMBER_ID_REQUIRED)
    return joinClassic(connection, { groupId, topic, sessionMs }, joined.memberId);
  check('JoinGroup', joined.errorCode);
  return joined;
}

/** The partitions of the member; `undefined` if it has to join again. The leader shares them out. */
export async function syncClassic(
  connection: BenchConnection,
  { groupId, topic, partitions }: Pick<GroupShape, 'groupId' | 'topic' | 'partitions'>,
  { memberId, generationId, leader, members }: JoinGroupResponse,
): Promise<readonly number[] | undefined> {
  const assignments =
    leader !== memberId
      ? []
      : members.map((member, index) => {
          const part = Array.from({ length: partitions }, (_, i) => i).filter(
            i => i % members.length === index,
          );
          return {
            memberId: member.memberId,
            assignment: encodeAssignment([{ topic, partitions: part }], member.metadata),
          };
        });
  const body = {
    groupId,
    generationId,
    memberId,
    protocolType: 'consumer',
    protocolName: PROTOCOL,
    assignments,
  };
  const { errorCode, assignment } = await connection.send(SyncGroupRequest, SyncGroupResponse, 5, body);
  if (errorCode === Errors.REBALANCE_IN_PROGRESS) return undefined;
  check('SyncGroup', errorCode);
  return decodeAssignment(assignment).assignedPartitions.flatMap(each => each.partitions);
}

export const consumerGroup: GroupKind = async (connections, shape) => {
  const memberIds = connections.map(() => randomUUID());
  await joinAll(connections, shape, (connection, group) =>
    consumerMember(connection, shape, memberIds[connections.indexOf(connection)]!, group),
  );
  return async () => {
    for (const [index, memberId] of memberIds.entries())
      await beat(connections[index]!, { groupId: shape.groupId, memberId, memberEpoch: -1 });
  };
};

async function consumerMember(
  connection: BenchConnection,
  { groupId, topic }: GroupShape,
  memberId: string,
  group: Assignments,
): Promise<void> {
  let owned: ConsumerPartitions = [];
  let answer = await beat(connection, {
    groupId,
    memberId,
    memberEpoch: 0,
    rebalanceTimeoutMs: REBALANCE_MS,
    subscribedTopicNames: [topic],
    topicPartitions: owned,
  });
  for (;;) {
    const { memberEpoch, assignment } = answer;
    if (assignment !== null) owned = assignment.topicPartitions;
    group.set(
      memberId,
      memberEpoch,
      owned.flatMap(({ partitions }) => partitions),
    );
    if (group.isStable) return;
    // What has been revoked or assigned is confirmed at once.
    if (assignment === null) await sleep(HEARTBEAT_MS);
    const body = { groupId, memberId, memberEpoch };
    answer = await beat(connection, assignment === null ? body : { ...body, topicPartitions: owned });
  }
}

type ConsumerPartitions = NonNullable<ConsumerGroupHeartbeatResponse['assignment']>['topicPartitions'];

async function beat(
  connection: BenchConnection,
  body: Partial<ConsumerGroupHeartbeatRequest> & { readonly groupId: string; readonly memberId: string },
): Promise<ConsumerGroupHeartbeatResponse> {
  const types = [ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse] as const;
  const answer = await connection.send(...types, 1, { memberEpoch: 0, ...body });
  check('ConsumerGroupHeartbeat', answer.errorCode);
  return answer;
}
