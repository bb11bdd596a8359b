import type { Uuid } from '../../../src/common/base/uuid.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { CONSUMER_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { GROUPED_TOPICS, SESSION_MS } from '../checkers/consumer-groups.ts';
import { partitionKey } from '../checkers/history.ts';
import { FORGOTTEN, JOIN, LEAVE } from './group-requests.ts';
import { SimGroupMember } from './sim-group-member.ts';

const LEAVE_FOR_A_WHILE = -2;

/** A member that speaks the consumer protocol (KIP-848). */
export class SimConsumerMember extends SimGroupMember {
  protected override memberId = `${this.name}-0`;
  private life = 0;
  private assigned: { topicId: Uuid; partitions: number[] }[] = [];

  protected override async heartbeat(coordinator: number): Promise<number | undefined> {
    const { errorCode, memberEpoch, assignment, heartbeatIntervalMs } = await this.send(
      coordinator,
      this.epoch,
    );
    if (FORGOTTEN.has(errorCode)) this.take(JOIN, []);
    if (errorCode !== Errors.NONE) return undefined;
    this.assigned = assignment?.topicPartitions ?? this.assigned;
    const keys = this.assigned.flatMap(each =>
      each.partitions.map(index => partitionKey(each.topicId, index)),
    );
    this.take(memberEpoch, keys);
    return heartbeatIntervalMs;
  }

  protected override async leave(coordinator: number): Promise<void> {
    await this.send(coordinator, this.settings.isStatic ? LEAVE_FOR_A_WHILE : LEAVE);
  }

  protected override beginLife(): void {
    this.memberId = `${this.name}-${++this.life}`;
  }

  private send(coordinator: number, memberEpoch: number) {
    const { hasPattern, isStatic, assignor } = this.settings;
    if (memberEpoch <= JOIN) this.assigned = [];
    return this.cluster.ask(coordinator, CONSUMER_GROUP_HEARTBEAT, () => ({
      ...this.identity,
      memberEpoch,
      instanceId: isStatic ? this.name : null,
      rebalanceTimeoutMs: 2 * SESSION_MS,
      subscribedTopicNames: hasPattern ? [] : [...GROUPED_TOPICS],
      subscribedTopicRegex: hasPattern ? 'grouped.*' : null,
      serverAssignor: assignor,
      topicPartitions: this.assigned,
    }));
  }
}
