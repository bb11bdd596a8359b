import type { Uuid } from '../../../../../../src/common/base/uuid.ts';
import type { ConsumerGroupConfig } from '../../../../../../src/broker/coordinator/group/consumer/consumer-group-config.ts';
import { MetadataDelta } from '../../../../../../src/broker/metadata/image/metadata-delta.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../../../src/broker/metadata/records/metadata-record.ts';
import { errorName, KafkaError } from '../../../../../../src/common/protocol/errors.ts';
import type { ConsumerGroupHeartbeatRequest } from '../../../../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { GroupHarness } from '../group-harness.ts';

export interface Beat {
  readonly epoch?: number;
  readonly group?: string;
  readonly version?: number;
  readonly instance?: string;
  readonly topics?: readonly string[] | null;
  readonly pattern?: string;
  readonly assignor?: string;
  readonly rebalanceTimeoutMs?: number;
  /** As {@link Beaten.assignment}; null does not say. */
  readonly owned?: Readonly<Record<string, readonly number[]>> | null;
  readonly mayDescribe?: (topic: string) => boolean;
}

export interface Beaten {
  readonly error: string;
  readonly memberId: string | undefined;
  readonly epoch: number | undefined;
  /** Partitions by the names of their topics; `undefined` if the answer has none. */
  readonly assignment: Record<string, number[]> | undefined;
}

/** What partitions have in common. */
const PARTITION = {
  replicas: [1],
  isr: [1],
  removingReplicas: [],
  addingReplicas: [],
  leader: 1,
  leaderRecoveryState: 0,
  leaderEpoch: 0,
  partitionEpoch: 0,
  directories: [],
  eligibleLeaderReplicas: null,
  lastKnownElr: null,
};

/** A coordinator whose members send ConsumerGroupHeartbeat, with the topics that they may subscribe to. */
export class ConsumerMembers {
  readonly h: GroupHarness;
  private offset = 0;

  private constructor(harness: GroupHarness) {
    this.h = harness;
  }

  /** Assignments are computed at once, unless `config` says otherwise. */
  static async started(config: Partial<ConsumerGroupConfig> = {}): Promise<ConsumerMembers> {
    const harness = new GroupHarness();
    const assignmentIntervalMs = { value: 0, min: 0, max: 15_000 };
    harness.consumerConfig = { ...harness.consumerConfig, assignmentIntervalMs, ...config };
    await harness.elect();
    return new ConsumerMembers(harness);
  }

  idOf(topic: string): Uuid {
    return Buffer.from(`id-of-${topic}`.padEnd(16, '.')).toString('base64url');
  }

  /** Creates a topic, or adds partitions to it up to `partitions`. */
  topic(name: string, partitions: number): void {
    const topicId = this.idOf(name);
    const known = this.h.metadata.topics.topic(name)?.partitions.length;
    const records: MetadataRecord[] =
      known === undefined ? [metadataRecord('TopicRecord', { name, topicId })] : [];
    for (let partitionId = known ?? 0; partitionId < partitions; partitionId++) {
      records.push(metadataRecord('PartitionRecord', { ...PARTITION, topicId, partitionId }));
    }
    this.apply(records);
    this.h.coordinator.onTopicsGrown([{ name, partitions, isNew: known === undefined }], this.offset);
  }

  deleteTopic(name: string): void {
    this.apply([metadataRecord('RemoveTopicRecord', { topicId: this.idOf(name) })]);
  }

  apply(records: readonly MetadataRecord[]): void {
    const delta = new MetadataDelta(this.h.metadata);
    for (const record of records) delta.replay(record);
    this.h.metadata = delta.apply({
      lastContainedOffset: ++this.offset,
      lastContainedEpoch: 1,
      lastContainedLogTimeMs: 0,
    });
  }

  /** A heartbeat; epoch 0 joins with topic `t`. */
  async beat(memberId: string, beat: Beat = {}): Promise<Beaten> {
    const epoch = beat.epoch ?? 0;
    const isJoin = epoch === 0;
    const owned = beat.owned === undefined ? (isJoin ? {} : null) : beat.owned;
    const request: ConsumerGroupHeartbeatRequest = {
      groupId: beat.group ?? 'g',
      memberId,
      memberEpoch: epoch,
      instanceId: beat.instance ?? null,
      rackId: null,
      rebalanceTimeoutMs: beat.rebalanceTimeoutMs ?? (isJoin ? 60_000 : -1),
      subscribedTopicNames:
        beat.topics === undefined ? (isJoin ? ['t'] : null) : beat.topics && [...beat.topics],
      subscribedTopicRegex: beat.pattern ?? null,
      serverAssignor: beat.assignor ?? null,
      topicPartitions:
        owned &&
        Object.entries(owned).map(([name, partitions]) => ({
          topicId: this.idOf(name),
          partitions: [...partitions],
        })),
    };
    const { mayDescribe } = beat;
    const context = { apiVersion: beat.version ?? 1, clientId: 'c', clientHost: '/127.0.0.1', mayDescribe };
    const beating = this.h.coordinator.consumerGroupHeartbeat(context, request).then(
      answer => ({
        error: 'NONE',
        memberId: answer.memberId ?? undefined,
        epoch: answer.memberEpoch,
        assignment: answer.assignment
          ? Object.fromEntries(
              (answer.assignment.topicPartitions ?? []).map(({ topicId, partitions }) => [
                this.h.metadata.topics.topicById(topicId!)?.name ?? 'gone',
                [...(partitions ?? [])],
              ]),
            )
          : undefined,
      }),
      error => ({
        error: errorName(error instanceof KafkaError ? error.code : -1),
        memberId: undefined,
        epoch: undefined,
        assignment: undefined,
      }),
    );
    await this.h.clock.settle();
    return beating;
  }

  /** What ConsumerGroupDescribe says, in short: the state, and the epoch and partitions of each member. */
  describe(group = 'g') {
    const [described] = this.h.coordinator.describeConsumerGroups([group]);
    const { errorCode, groupState, groupEpoch, assignmentEpoch, members } = described!;
    if (errorCode) return errorName(errorCode);
    return {
      state: groupState,
      epoch: groupEpoch,
      assignmentEpoch,
      members: Object.fromEntries(
        (members ?? []).map(({ memberId, memberEpoch, assignment }) => [
          memberId,
          [
            memberEpoch,
            ...(assignment?.topicPartitions ?? []).map(
              ({ topicName, partitions }) => `${topicName}:${partitions!.join(',')}`,
            ),
          ].join(' '),
        ]),
      ),
    };
  }
}
