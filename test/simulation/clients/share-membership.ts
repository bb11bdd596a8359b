import type { Uuid } from '../../../src/base/uuid.ts';
import { Errors } from '../../../src/protocol/errors.ts';
import {
  FindCoordinatorRequest,
  FindCoordinatorResponse,
} from '../../../src/protocol/messages/10-find-coordinator.ts';
import {
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
} from '../../../src/protocol/messages/76-share-group-heartbeat.ts';
import { SHARED_TOPIC } from '../checkers/share-groups.ts';
import { type ClusterClient, type KnownPartition, NO_BROKER } from './cluster-client.ts';
import { Unanswered } from './protocol-connection.ts';

const FIND_COORDINATOR = { request: FindCoordinatorRequest, response: FindCoordinatorResponse };
const HEARTBEAT = { request: ShareGroupHeartbeatRequest, response: ShareGroupHeartbeatResponse };
const GROUP_COORDINATOR = 0;
const JOIN = 0;
const LEAVE = -1;
/** The group does not know the member any more, which joins again. */
const FORGOTTEN: ReadonlySet<number> = new Set([
  Errors.UNKNOWN_MEMBER_ID,
  Errors.FENCED_MEMBER_EPOCH,
  Errors.GROUP_ID_NOT_FOUND,
]);

/** The place of a member in its share group: it lasts as long as there are heartbeats. */
export class ShareMembership {
  readonly memberId: string;
  private readonly cluster: ClusterClient;
  private readonly groupId: string;
  private coordinator: number | undefined;
  private epoch = JOIN;
  private dueMs = 0;
  /** The next heartbeat says everything, and is told the whole assignment: the answer of the last one may be lost. */
  private isFull = true;
  private assigned: ReadonlyMap<Uuid, readonly number[]> = new Map();

  constructor(cluster: ClusterClient, groupId: string, memberId: string) {
    this.cluster = cluster;
    this.groupId = groupId;
    this.memberId = memberId;
  }

  /** Whether the member may fetch from the partition. */
  has({ topicId, index }: KnownPartition): boolean {
    return this.assigned.get(topicId)?.includes(index) === true;
  }

  /** Sends a heartbeat if one is due. */
  async beat(): Promise<void> {
    if (this.cluster.nowMs() < this.dueMs) return;
    const answer = await this.send(this.epoch);
    if (answer === undefined) return;
    const { errorCode, memberEpoch, heartbeatIntervalMs, assignment } = answer;
    if (errorCode === Errors.NONE) {
      this.epoch = memberEpoch;
      this.isFull = false;
      this.dueMs = this.cluster.nowMs() + heartbeatIntervalMs;
      if (assignment !== null)
        this.assigned = new Map(assignment.topicPartitions.map(each => [each.topicId, each.partitions]));
    } else if (FORGOTTEN.has(errorCode)) {
      this.epoch = JOIN;
      this.assigned = new Map();
    } else {
      this.coordinator = undefined;
      this.isFull = true;
    }
  }

  /** Tells the group that the member leaves, once. */
  async leave(): Promise<void> {
    if (this.epoch !== JOIN) await this.send(LEAVE);
  }

  private async send(memberEpoch: number) {
    const { cluster, groupId, memberId } = this;
    try {
      const coordinator = (this.coordinator ??= await this.findCoordinator());
      if (coordinator === undefined) return undefined;
      return await cluster.ask(coordinator, HEARTBEAT, () => ({
        groupId,
        memberId,
        memberEpoch,
        subscribedTopicNames: this.isFull || memberEpoch === JOIN ? [SHARED_TOPIC] : null,
      }));
    } catch (error) {
      if (!(error instanceof Unanswered)) throw error;
      this.coordinator = undefined;
      this.isFull = true;
      return undefined;
    }
  }

  private async findCoordinator(): Promise<number | undefined> {
    const { coordinators } = await this.cluster.ask(NO_BROKER, FIND_COORDINATOR, () => ({
      keyType: GROUP_COORDINATOR,
      coordinatorKeys: [this.groupId],
    }));
    const found = coordinators[0];
    return found?.errorCode === Errors.NONE ? found.nodeId : undefined;
  }
}
