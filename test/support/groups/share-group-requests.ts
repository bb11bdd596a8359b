import { errorName } from '../../../src/common/protocol/errors.ts';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import { DESCRIBE_GROUPS } from '../../../src/common/protocol/messages/15-describe-groups.ts';
import { LIST_GROUPS } from '../../../src/common/protocol/messages/16-list-groups.ts';
import { DELETE_GROUPS } from '../../../src/common/protocol/messages/42-delete-groups.ts';
import {
  SHARE_GROUP_HEARTBEAT,
  type ShareGroupHeartbeatRequest,
} from '../../../src/common/protocol/messages/76-share-group-heartbeat.ts';
import { SHARE_GROUP_DESCRIBE } from '../../../src/common/protocol/messages/77-share-group-describe.ts';
import {
  DESCRIBE_SHARE_GROUP_OFFSETS,
  type DescribeShareGroupOffsetsRequest,
} from '../../../src/common/protocol/messages/90-describe-share-group-offsets.ts';
import { ALTER_SHARE_GROUP_OFFSETS } from '../../../src/common/protocol/messages/91-alter-share-group-offsets.ts';
import { DELETE_SHARE_GROUP_OFFSETS } from '../../../src/common/protocol/messages/92-delete-share-group-offsets.ts';
import type { Input } from '../../../src/common/protocol/schema.ts';
import type { WireClient } from '../wire/wire-client.ts';

/** The partitions of the topics; `t` has fewer than the group has members. */
export const TOPICS = { t: 3, u: 4 };

/** The requests of one share group over one connection. */
export class ShareGroup {
  private readonly client: WireClient;
  private readonly groupId: string;

  constructor(client: WireClient, groupId: string) {
    this.client = client;
    this.groupId = groupId;
  }

  /** Error, epoch and the numbers of the assigned partitions by topic. Epoch 0 joins with the topic `t`. */
  async beat(
    memberId: string,
    memberEpoch: number,
    more: Partial<Input<typeof ShareGroupHeartbeatRequest>> = {},
  ): Promise<readonly unknown[]> {
    const body = {
      groupId: this.groupId,
      memberId,
      memberEpoch,
      ...(memberEpoch === 0 ? { subscribedTopicNames: ['t'] } : {}),
      ...more,
    };
    const {
      errorCode,
      memberEpoch: epoch,
      assignment,
    } = await this.client.send(SHARE_GROUP_HEARTBEAT, 1, body);
    const partitions = assignment?.topicPartitions
      .filter(each => each.partitions.length > 0)
      .map(each => [each.topicId, ...each.partitions.toSorted((a, b) => a - b)])
      .sort();
    return [memberId, memberEpoch, errorName(errorCode), epoch, partitions];
  }

  async describe() {
    const { groups } = await this.client.send(SHARE_GROUP_DESCRIBE, 1, { groupIds: [this.groupId] });
    const { errorMessage: _, members, ...group } = groups[0]!;
    const described = members.map(({ assignment, ...member }) => ({
      ...member,
      subscribedTopicNames: member.subscribedTopicNames.toSorted(),
      assignment: assignment.topicPartitions
        .filter(({ partitions }) => partitions.length > 0)
        .map(({ topicName, partitions }) => [topicName, ...partitions.toSorted((a, b) => a - b)])
        .sort(),
    }));
    return { ...group, members: described.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1)) };
  }

  /** Brings all members to the assignment of the newest epoch, in which all partitions have a state. */
  async settle(partitionCount: number): Promise<unknown> {
    for (;;) {
      const { members, assignmentEpoch, groupEpoch } = await this.describe();
      const assigned = new Set(
        members.flatMap(({ assignment }) =>
          assignment.flatMap(([topic, ...partitions]) =>
            partitions.map(partition => `${topic}-${partition}`),
          ),
        ),
      );
      const areThere = members.every(({ memberEpoch }) => memberEpoch === assignmentEpoch);
      if (areThere && assignmentEpoch === groupEpoch && assigned.size === partitionCount)
        return this.describe();
      for (const { memberId, memberEpoch } of members) await this.beat(memberId, memberEpoch);
      await new Promise(resolve => setTimeout(resolve, 20));
    }
  }

  async offsets(topics: Input<typeof DescribeShareGroupOffsetsRequest>['groups']) {
    const { groups } = await this.client.send(DESCRIBE_SHARE_GROUP_OFFSETS, 1, { groups: topics });
    return groups.map(group => ({
      ...group,
      errorMessage: null,
      topics: group.topics.toSorted((a, b) => (a.topicName < b.topicName ? -1 : 1)),
    }));
  }

  async alter(offsets: Record<string, Record<number, number>>) {
    const topics = Object.entries(offsets).map(([topicName, partitions]) => ({
      topicName,
      partitions: Object.entries(partitions).map(([index, startOffset]) => ({
        partitionIndex: Number(index),
        startOffset,
      })),
    }));
    const answer = await this.client.send(ALTER_SHARE_GROUP_OFFSETS, 0, { groupId: this.groupId, topics });
    const results = answer.responses.flatMap(({ topicName, partitions }) =>
      partitions.map(({ partitionIndex, errorCode }) => [topicName, partitionIndex, errorName(errorCode)]),
    );
    return [errorName(answer.errorCode), results.sort()];
  }

  async deleteOffsets(...topics: string[]) {
    const body = { groupId: this.groupId, topics: topics.map(topicName => ({ topicName })) };
    const answer = await this.client.send(DELETE_SHARE_GROUP_OFFSETS, 0, body);
    const results = answer.responses.map(({ topicName, errorCode }) => [topicName, errorName(errorCode)]);
    return [errorName(answer.errorCode), results.sort()];
  }

  async delete() {
    const { results } = await this.client.send(DELETE_GROUPS, 2, { groupsNames: [this.groupId] });
    return results.map(({ errorCode }) => errorName(errorCode));
  }

  /** The answers of APIs that are meant for groups of other types. */
  async asOtherTypes(): Promise<unknown[]> {
    const { client, groupId } = this;
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 1 }] }];
    const commit = await client.send(OFFSET_COMMIT, 9, {
      groupId,
      generationIdOrMemberEpoch: -1,
      topics,
    });
    const fetch = await client.send(OFFSET_FETCH, 9, {
      groups: [
        { groupId, topics: null },
        { groupId, topics: [{ name: 't', partitionIndexes: [0] }] },
      ],
    });
    const described = await client.send(DESCRIBE_GROUPS, 6, {
      groups: [groupId],
    });
    const listed = await client.send(LIST_GROUPS, 5, { typesFilter: ['share'] });
    return [
      commit.topics[0]!.partitions.map(({ errorCode }) => errorName(errorCode)),
      fetch.groups,
      described.groups.map(({ groupState, errorCode }) => [groupState, errorName(errorCode)]),
      listed.groups.find(group => group.groupId === groupId),
    ];
  }

  /** Members that join, leave and do what they may not; offsets that are set, read and deleted. */
  async life(said: unknown[] = []): Promise<unknown[]> {
    const beat = async (...args: Parameters<ShareGroup['beat']>) => void said.push(await this.beat(...args));
    await beat('a', 1);
    await beat('a', -1);
    await beat('a', -2);
    await beat('', 0);
    await beat('a', 0, { subscribedTopicNames: null });
    await beat('a', 0, { subscribedTopicNames: [] });
    await beat('a', 0, { rackId: '' });
    said.push(await this.deleteOffsets('t'), await this.delete());
    said.push(await this.alter({ none: { 0: 1 } }), await this.describe());
    said.push(await this.alter({ t: { 0: 0, 7: 1 }, none: { 0: 1 } }), await this.describe());
    await beat('a', 0);
    said.push(await this.settle(TOPICS.t));
    await beat('a', 9);
    await beat('a', 1);
    await beat('x', 3);
    await beat('x', -1);
    for (const memberId of ['b', 'c', 'd', 'e']) {
      await beat(memberId, 0);
      said.push(await this.settle(TOPICS.t));
    }
    await beat('b', -1);
    said.push(await this.settle(TOPICS.t));
    const all = TOPICS.t + TOPICS.u;
    await beat('f', 0, { subscribedTopicNames: ['u', 't', 'none'] });
    said.push(await this.settle(all));
    await beat('g', 0, { subscribedTopicNames: ['u'] });
    said.push(await this.settle(all));
    said.push(await this.alter({ t: { 0: 0 } }), await this.deleteOffsets('t'), await this.delete());
    said.push(await this.asOtherTypes());
    for (const memberId of ['a', 'c', 'd', 'e', 'f', 'g']) await beat(memberId, -1);
    said.push(await this.describe());
    said.push(await this.alter({ u: { 1: 0 } }));
    const { groupId } = this;
    // Apache Kafka 4.4.0 never answers if one of them does not exist.
    const topics = [{ topicName: 'u', partitions: [1] }];
    const afterReset = await this.offsets([{ groupId, topics }]);
    // On purpose, our reset stores the partition's leader epoch, and that of Apache Kafka stores 0.
    for (const partition of afterReset[0]!.topics[0]!.partitions) partition.leaderEpoch = 0;
    said.push(afterReset);
    said.push(await this.offsets([{ groupId: 'none', topics: null }]));
    said.push(await this.deleteOffsets('t', 'none'), await this.deleteOffsets('t'));
    return said;
  }
}
