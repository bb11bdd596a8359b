import type { Offset, ProducerId } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { errorCodeOf, Errors } from '../../../common/protocol/errors.ts';
import type { JoinGroupRequest } from '../../../common/protocol/messages/11-join-group.ts';
import type { HeartbeatRequest } from '../../../common/protocol/messages/12-heartbeat.ts';
import type { LeaveGroupRequest } from '../../../common/protocol/messages/13-leave-group.ts';
import type { SyncGroupRequest } from '../../../common/protocol/messages/14-sync-group.ts';
import type {
  CoordinatorResult,
  CoordinatorShard,
  CoordinatorShardContext,
  OperationOutcome,
  RecordPosition,
} from '../runtime/coordinator-shard.ts';
import {
  ClassicGroupManager,
  type HeartbeatAnswer,
  type LeaveGroupAnswer,
} from './classic/classic-group-manager.ts';
import type { JoinGroupAnswer, Respond, SyncGroupAnswer } from './classic/classic-group-member.ts';
import type { GroupCoordinatorConfig } from './common/group-coordinator-config.ts';
import type { GroupRequestContext } from './common/group-request-context.ts';
import { ClassicMembers } from './consumer/classic-members.ts';
import type { ConsumerGroup } from './consumer/consumer-group.ts';
import { ConsumerGroupManager, type ConsumerGroupSurroundings } from './consumer/consumer-group-manager.ts';
import { describeConsumerGroup, type DescribedConsumerGroup } from './consumer/describe-consumer-group.ts';
import {
  type CommittedOffset,
  type DeletedTopic,
  hasHadMembers,
  OffsetManager,
} from './offsets/offset-manager.ts';
import type { IdleGroup } from './offsets/offset-sweep.ts';
import type { GroupRecord } from './records/group-records.ts';
import { GroupManager } from './registry/group-manager.ts';
import { subscribedTopicsOf } from './registry/subscribed-topics.ts';
import { type DescribedShareGroup, describeShareGroup } from './share/describe-share-group.ts';
import { ShareGroupManager, type ShareGroupSurroundings } from './share/share-group-manager.ts';
import type { ShareGroupShard } from './share/share-group-service.ts';
import { ShareOffsetsManager } from './share/share-offsets-manager.ts';
import { StreamsGroupManager, type StreamsGroupSurroundings } from './streams/streams-group-manager.ts';

type Result<T = void> = CoordinatorResult<T, GroupRecord>;
type Outcome<T = void> = OperationOutcome<T, GroupRecord>;

export interface DeletedGroupResult {
  readonly groupId: string;
  readonly errorCode: number;
}

/** The committed offsets of a group. */
export interface GroupOffsets {
  readonly groupId: string;
  /** `undefined` if the group is gone. */
  readonly state: string | undefined;
  readonly hadMembers: boolean;
  readonly offsets: readonly CommittedOffset[];
}

/** The metadata and configuration that the groups of all shards read. */
export type GroupSurroundings = ConsumerGroupSurroundings & ShareGroupSurroundings & StreamsGroupSurroundings;

/** The groups and offsets of one partition of `__consumer_offsets`. */
export class GroupCoordinatorShard implements CoordinatorShard<GroupRecord>, ShareGroupShard {
  readonly groups: GroupManager;
  readonly classic: ClassicGroupManager;
  readonly consumer: ConsumerGroupManager;
  readonly streams: StreamsGroupManager;
  readonly offsets: OffsetManager;
  readonly shareGroups: ShareGroupManager;
  readonly shareOffsets: ShareOffsetsManager;
  private readonly classicMembers: ClassicMembers;
  private readonly surroundings: GroupSurroundings;

  constructor(
    context: CoordinatorShardContext<GroupRecord>,
    config: GroupCoordinatorConfig,
    surroundings: GroupSurroundings,
  ) {
    this.surroundings = surroundings;
    this.groups = new GroupManager(context);
    this.classic = new ClassicGroupManager(context, config, this.groups.classic);
    this.consumer = new ConsumerGroupManager(context, this.groups, surroundings, this.classic);
    this.classicMembers = new ClassicMembers(context, this.consumer, surroundings);
    this.streams = new StreamsGroupManager(context, this.groups.streams, surroundings);
    this.offsets = new OffsetManager(context, config, this.groups, this.classic, surroundings);
    this.shareGroups = new ShareGroupManager(context, this.groups.share, surroundings);
    this.shareOffsets = new ShareOffsetsManager(this.groups.share, surroundings);
  }

  // Members

  join(context: GroupRequestContext, request: JoinGroupRequest, respond: Respond<JoinGroupAnswer>): Outcome {
    const group = this.consumerGroup(request.groupId);
    return group === undefined
      ? this.classic.join(context, request, respond)
      : this.classicMembers.join(group, context, request, respond);
  }

  sync(request: SyncGroupRequest, respond: Respond<SyncGroupAnswer>): Result {
    const group = this.consumerGroup(request.groupId);
    return group === undefined
      ? this.classic.sync(request, respond)
      : this.classicMembers.sync(group, request, respond);
  }

  heartbeat(request: HeartbeatRequest): Outcome<HeartbeatAnswer> {
    const group = this.consumerGroup(request.groupId);
    return group === undefined
      ? this.classic.heartbeat(request)
      : this.classicMembers.heartbeat(group, request);
  }

  leave(request: LeaveGroupRequest): Outcome<LeaveGroupAnswer> {
    const group = this.consumerGroup(request.groupId);
    return group === undefined ? this.classic.leave(request) : this.classicMembers.leave(group, request);
  }

  /** Returns the group if it is a consumer group with members. */
  private consumerGroup(groupId: string): ConsumerGroup | undefined {
    const group = this.groups.consumer.find(groupId);
    return group?.isEmpty === false ? group : undefined;
  }

  // Groups

  /** Throws `GROUP_ID_NOT_FOUND`. */
  describeConsumerGroup(groupId: string, committedOffset: Offset): DescribedConsumerGroup {
    const { assignors } = this.surroundings.config();
    const { topics } = this.surroundings.metadata();
    return describeConsumerGroup(this.groups.consumer.get(groupId, committedOffset), assignors[0]!, topics);
  }

  /** Throws `GROUP_ID_NOT_FOUND`. */
  describeShareGroup(groupId: string, committedOffset: Offset): DescribedShareGroup {
    const { topics } = this.surroundings.metadata();
    return describeShareGroup(this.groups.share.get(groupId, committedOffset), topics);
  }

  deleteGroups(groupIds: readonly string[]): Result<DeletedGroupResult[]> {
    const records: GroupRecord[] = [];
    const results = groupIds.map(groupId => {
      let deletion: readonly GroupRecord[];
      try {
        deletion = this.groups.deletion(groupId);
      } catch (error) {
        return { groupId, errorCode: errorCodeOf(error) };
      }
      this.offsets.deleteAll(groupId, records);
      records.push(...deletion);
      return { groupId, errorCode: Errors.NONE };
    });
    return { records, response: results, atomic: false };
  }

  // Offsets

  /** A deleted group has no state. */
  groupOffsets(groupId: string, committedOffset: Offset): GroupOffsets {
    const group = this.groups.find(groupId, committedOffset);
    const offsets = [...this.offsets.committed(groupId, committedOffset)];
    return { groupId, state: group?.state, hadMembers: hasHadMembers(group), offsets };
  }

  /** Tells the last commits of the groups, and the topics that their members subscribe to. Each step has one group. */
  *surveyTopics(
    onCommit: (topicId: Uuid, atMs: number) => void,
    onSubscription: (topicId: Uuid) => void,
  ): Iterable<void> {
    for (const groupId of this.groups.ids()) {
      for (const { topicId, atMs } of this.offsets.lastCommits(groupId)) onCommit(topicId, atMs);
      const group = this.groups.find(groupId);
      for (const name of group === undefined ? [] : subscribedTopicsOf(group)) {
        const topic = this.surroundings.metadata().topics.topic(name);
        if (topic !== undefined) onSubscription(topic.id);
      }
      yield;
    }
  }

  /** `undefined` if expiry has nothing to do in the group. */
  idleGroup(groupId: string): IdleGroup | undefined {
    const overdue = this.offsets.overdue(groupId);
    return overdue.length > 0 || this.offsets.isUnusedWithout(groupId, 0) ? { groupId, overdue } : undefined;
  }

  onTopicsDeleted(topics: readonly DeletedTopic[]): Result {
    const topicIds = new Set(topics.map(({ topicId }) => topicId));
    const records = [...this.offsets.deleteTopics(topics), ...this.shareOffsets.onTopicsDeleted(topicIds)];
    return { records, response: undefined, atomic: false };
  }

  // CoordinatorShard

  replay(record: GroupRecord, position: RecordPosition): void {
    if (record.type === 'offset-commit') this.offsets.replay(record, position);
    else this.groups.replay(record);
  }

  replayEndTransactionMarker(producerId: ProducerId, _producerEpoch: number, committed: boolean): void {
    this.offsets.replayEndTransactionMarker(producerId, committed);
  }

  onLoaded(): void {
    this.classic.onLoaded();
    this.consumer.onLoaded();
    this.shareGroups.onLoaded();
    this.streams.onLoaded();
  }

  onUnloaded(): void {
    this.groups.onUnloaded();
    this.consumer.onUnloaded();
  }
}
