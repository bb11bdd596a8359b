import type { Uuid } from '../../../src/common/base/uuid.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { SHARE_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/76-share-group-heartbeat.ts';
import { SHARED_TOPIC } from '../checkers/share-groups.ts';
import type { ClusterClient, KnownPartition } from './cluster-client.ts';
import { FORGOTTEN, findCoordinator, JOIN, LEAVE } from './group-requests.ts';
import { Unanswered } from './protocol-connection.ts';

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
      const coordinator = (this.coordinator ??= await findCoordinator(cluster, groupId));
      if (coordinator === undefined) return undefined;
      return await cluster.ask(coordinator, SHARE_GROUP_HEARTBEAT, () => ({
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
}
