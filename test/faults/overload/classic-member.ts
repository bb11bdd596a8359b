import {
  decodeAssignment,
  encodeAssignment,
} from '../../../src/broker/coordinator/group/classic/consumer-protocol.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { JOIN_GROUP, type JoinGroupResponse } from '../../../src/common/protocol/messages/11-join-group.ts';
import { SYNC_GROUP } from '../../../src/common/protocol/messages/14-sync-group.ts';
import { subscriptionTo } from '../../support/groups/consumer-subscription.ts';
import type { WireClient } from '../../support/wire/wire-client.ts';
import { check } from '../../support/wire/pinged-client.ts';

const SESSION_MS = 45_000;
const REBALANCE_MS = 60_000;
const PROTOCOL = 'range';

interface GroupShape {
  readonly groupId: string;
  readonly topic: string;
  readonly partitions: number;
  /** Default 45 s. */
  readonly sessionMs?: number;
}

export async function joinClassic(
  connection: WireClient,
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
  const joined = await connection.send(JOIN_GROUP, 9, body);
  if (joined.errorCode === Errors.MEMBER_ID_REQUIRED)
    return joinClassic(connection, { groupId, topic, sessionMs }, joined.memberId);
  check('JoinGroup', joined.errorCode);
  return joined;
}

/** The partitions of the member; `undefined` if it has to join again. The leader shares them out. */
export async function syncClassic(
  connection: WireClient,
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
  const { errorCode, assignment } = await connection.send(SYNC_GROUP, 5, body);
  if (errorCode === Errors.REBALANCE_IN_PROGRESS) return undefined;
  check('SyncGroup', errorCode);
  return decodeAssignment(assignment).assignedPartitions.flatMap(each => each.partitions);
}
