import {
  decodeAssignment,
  encodeAssignment,
} from '../../../src/broker/coordinator/group/classic/consumer-protocol.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { JOIN_GROUP, type JoinGroupResponse } from '../../../src/common/protocol/messages/11-join-group.ts';
import { HEARTBEAT } from '../../../src/common/protocol/messages/12-heartbeat.ts';
import { LEAVE_GROUP } from '../../../src/common/protocol/messages/13-leave-group.ts';
import { SYNC_GROUP } from '../../../src/common/protocol/messages/14-sync-group.ts';
import { subscriptionTo } from '../../support/groups/consumer-subscription.ts';
import { GROUPED_TOPICS, SESSION_MS } from '../checkers/consumer-groups.ts';
import type { KnownPartition } from './cluster-client.ts';
import { FORGOTTEN, JOIN } from './group-requests.ts';
import { SimGroupMember } from './sim-group-member.ts';

const HEARTBEAT_MS = 300;
const REBALANCE_MS = 2 * SESSION_MS;
/** JoinGroup and SyncGroup wait for the other members. */
const PATIENT = { timeoutMs: REBALANCE_MS + 1_000 };
const PROTOCOL_TYPE = 'consumer';
const PROTOCOL = 'roundrobin';
const REJOIN: ReadonlySet<number> = new Set([Errors.REBALANCE_IN_PROGRESS, Errors.ILLEGAL_GENERATION]);

/** A member that speaks the classic protocol. It gives up all its partitions before it joins again. */
export class SimClassicMember extends SimGroupMember {
  protected override memberId = '';
  /** How many partitions it knew when it joined. With another number it joins again. */
  private knownAtJoin: number | undefined;

  private get member() {
    return { ...this.identity, groupInstanceId: this.settings.isStatic ? this.name : null };
  }

  protected override async heartbeat(coordinator: number): Promise<number | undefined> {
    const mustJoin = this.epoch === JOIN || this.knownAtJoin !== this.partitions.length;
    const { errorCode } = mustJoin
      ? await this.join(coordinator)
      : await this.cluster.ask(coordinator, HEARTBEAT, () => ({ ...this.member, generationId: this.epoch }));
    if (FORGOTTEN.has(errorCode)) this.beginLife();
    if (FORGOTTEN.has(errorCode) || REJOIN.has(errorCode)) this.take(JOIN, []);
    return errorCode === Errors.NONE ? HEARTBEAT_MS : undefined;
  }

  protected override async leave(coordinator: number): Promise<void> {
    // As in Kafka's clients, a static member keeps its place.
    if (this.settings.isStatic) return;
    const { groupId, memberId } = this.identity;
    await this.cluster.ask(coordinator, LEAVE_GROUP, () => ({ groupId, members: [{ memberId }] }));
  }

  protected override beginLife(): void {
    this.memberId = '';
  }

  private async join(coordinator: number): Promise<{ errorCode: number }> {
    this.take(JOIN, []);
    const body = {
      ...this.member,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: REBALANCE_MS,
      protocolType: PROTOCOL_TYPE,
      protocols: [{ name: PROTOCOL, metadata: subscriptionTo(...GROUPED_TOPICS) }],
    };
    const joined = await this.cluster.ask(coordinator, JOIN_GROUP, () => body, PATIENT);
    if (joined.errorCode !== Errors.NONE && joined.errorCode !== Errors.MEMBER_ID_REQUIRED) return joined;
    this.memberId = joined.memberId;
    return joined.errorCode === Errors.NONE ? this.sync(coordinator, joined) : joined;
  }

  private async sync(coordinator: number, joined: JoinGroupResponse): Promise<{ errorCode: number }> {
    const { generationId, skipAssignment } = joined;
    const known = this.partitions;
    // A static leader that has come back does not know which partitions were shared out.
    this.knownAtJoin = skipAssignment ? undefined : known.length;
    const body = {
      ...this.member,
      generationId,
      protocolType: PROTOCOL_TYPE,
      protocolName: PROTOCOL,
      assignments: skipAssignment ? [] : shareOut(known, joined),
    };
    const synced = await this.cluster.ask(coordinator, SYNC_GROUP, () => body, PATIENT);
    if (synced.errorCode !== Errors.NONE) return synced;
    const { assignedPartitions } = decodeAssignment(synced.assignment);
    const own = known.filter(({ topic, index }) =>
      assignedPartitions.some(each => each.topic === topic && each.partitions.includes(index)),
    );
    this.take(
      generationId,
      own.map(({ key }) => key),
    );
    return synced;
  }
}

/** Only the leader is told the members. Each generation moves all partitions, so that a stale owner shows. */
function shareOut(partitions: readonly KnownPartition[], { members, generationId }: JoinGroupResponse) {
  return members.map(({ memberId, metadata }, place) => {
    const own = partitions.filter((_, at) => (at + generationId) % members.length === place);
    const topics = [...new Set(own.map(({ topic }) => topic))].map(topic => ({
      topic,
      partitions: own.filter(each => each.topic === topic).map(({ index }) => index),
    }));
    return { memberId, assignment: encodeAssignment(topics, metadata) };
  });
}
