import type { ShareGroupConfig } from '../../../../../../src/broker/coordinator/group/share/share-group-config.ts';
import { errorName, KafkaError } from '../../../../../../src/common/protocol/errors.ts';
import type { ShareGroupHeartbeatRequest } from '../../../../../../src/common/protocol/messages/76-share-group-heartbeat.ts';
import { ConsumerMembers } from '../consumer/consumer-members.ts';
import type { GroupHarness } from '../group-harness.ts';

export interface ShareBeat {
  readonly epoch?: number;
  readonly group?: string;
  readonly topics?: readonly string[] | null;
  readonly rack?: string;
}

/** `error`, or `epoch` with the partitions by the names of their topics. */
export type ShareBeaten = string | readonly [epoch: number, assignment: string | undefined];

/** A coordinator whose members send ShareGroupHeartbeat, with the topics that they may subscribe to. */
export class ShareMembers {
  /** Makes topics, and consumers beside the members of share groups. */
  readonly consumers: ConsumerMembers;

  private constructor(consumers: ConsumerMembers) {
    this.consumers = consumers;
  }

  /** Assignments are computed at once, unless `config` says otherwise. */
  static async started(config: Partial<ShareGroupConfig> = {}): Promise<ShareMembers> {
    const consumers = await ConsumerMembers.started();
    const assignmentIntervalMs = { value: 0, min: 0, max: 15_000 };
    consumers.h.shareConfig = { ...consumers.h.shareConfig, assignmentIntervalMs, ...config };
    return new ShareMembers(consumers);
  }

  get h(): GroupHarness {
    return this.consumers.h;
  }

  /** Waits for an answer of the coordinator; an error becomes its name. */
  async answer<T>(promise: Promise<T>): Promise<T | string> {
    const answer = promise.catch((error: unknown) => {
      if (error instanceof KafkaError) return errorName(error.code);
      throw error;
    });
    await this.h.clock.settle();
    return answer;
  }

  /** A heartbeat; epoch 0 joins with topic `t`. */
  async beat(memberId: string, beat: ShareBeat = {}): Promise<ShareBeaten> {
    const memberEpoch = beat.epoch ?? 0;
    const topics = beat.topics === undefined ? (memberEpoch === 0 ? ['t'] : null) : beat.topics;
    const request: ShareGroupHeartbeatRequest = {
      groupId: beat.group ?? 'g',
      memberId,
      memberEpoch,
      rackId: beat.rack ?? null,
      subscribedTopicNames: topics && [...topics],
    };
    const context = { apiVersion: 1, clientId: 'c', clientHost: '/127.0.0.1' };
    const answer = await this.answer(this.h.coordinator.shareGroups.heartbeat(context, request));
    if (typeof answer === 'string') return answer;
    const assignment = answer.assignment?.topicPartitions?.map(
      ({ topicId, partitions }) =>
        `${this.h.metadata.topics.topicById(topicId!)?.name ?? 'gone'}:${partitions!.join(',')}`,
    );
    return [answer.memberEpoch!, assignment?.join(' ')];
  }

  /** What ShareGroupDescribe says, in short: the state, and the epoch and partitions of each member. */
  describe(group = 'g') {
    const [described] = this.h.coordinator.describeShareGroups([group]);
    const { errorCode, errorMessage, groupState, groupEpoch, assignmentEpoch, members } = described!;
    if (errorCode) return `${errorName(errorCode)} ${errorMessage}`;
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

  /** The start offset and the lag of each partition that the group has initialized. */
  async offsets(group = 'g'): Promise<Record<string, string>> {
    const described = await this.answer(
      this.h.coordinator.shareGroups.describeOffsets({ groupId: group, topics: null }),
    );
    if (typeof described === 'string') throw new Error(described);
    return Object.fromEntries(
      (described.topics ?? []).flatMap(({ topicName, partitions }) =>
        partitions!.map(({ partitionIndex, startOffset, lag }) => [
          `${topicName}-${partitionIndex}`,
          `${startOffset} ${lag}`,
        ]),
      ),
    );
  }

  /** Sets the start offset of partitions of `t`; the error of each, or that of the request. */
  async alter(offsets: Readonly<Record<number, number>>, topicName = 't', groupId = 'g') {
    const partitions = Object.entries(offsets).map(([partition, startOffset]) => ({
      partitionIndex: Number(partition),
      startOffset,
    }));
    const topics = [{ topicName, partitions }];
    const answer = await this.answer(
      this.h.coordinator.shareGroups.alterOffsets({ groupId, topics, restoreMark: '' }),
    );
    if (typeof answer === 'string') return answer;
    return answer[0]!.partitions!.map(({ errorCode }) => errorName(errorCode ?? 0));
  }

  /** Deletes the offsets of topics; the error of each, or that of the request. */
  async deleteOffsets(topics: readonly string[], groupId = 'g') {
    const request = { groupId, topics: topics.map(topicName => ({ topicName })) };
    const answer = await this.answer(this.h.coordinator.shareGroups.deleteOffsets(request));
    return typeof answer === 'string' ? answer : answer.map(({ errorCode }) => errorName(errorCode ?? 0));
  }
}
