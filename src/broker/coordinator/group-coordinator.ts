import { groupBy } from '../../common/base/collections/lists.ts';
import type { Offset } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import { Errors, errorCodeOf, KafkaError } from '../../common/protocol/errors.ts';
import type { OffsetCommitRequest } from '../../common/protocol/messages/08-offset-commit.ts';
import type { JoinGroupRequest } from '../../common/protocol/messages/11-join-group.ts';
import type { HeartbeatRequest } from '../../common/protocol/messages/12-heartbeat.ts';
import type { LeaveGroupRequest } from '../../common/protocol/messages/13-leave-group.ts';
import type { SyncGroupRequest } from '../../common/protocol/messages/14-sync-group.ts';
import type { ListGroupsResponse } from '../../common/protocol/messages/16-list-groups.ts';
import type { TxnOffsetCommitRequest } from '../../common/protocol/messages/28-txn-offset-commit.ts';
import type { OffsetDeleteRequest } from '../../common/protocol/messages/47-offset-delete.ts';
import type { ConsumerGroupHeartbeatRequest } from '../../common/protocol/messages/68-consumer-group-heartbeat.ts';
import type { StreamsGroupHeartbeatRequest } from '../../common/protocol/messages/88-streams-group-heartbeat.ts';
import type { StreamsGroupTopologyDescriptionUpdateRequest } from '../../common/protocol/messages/93-streams-group-topology-description-update.ts';
import type { Input } from '../../common/protocol/schema.ts';
import { transactionOperationOf } from '../../common/protocol/transaction-operation.ts';
import type { TransactionMarker } from '../../common/record/transaction-marker.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import type { HeartbeatAnswer, LeaveGroupAnswer } from './group/classic/classic-group-manager.ts';
import type { JoinGroupAnswer, SyncGroupAnswer } from './group/classic/classic-group-member.ts';
import type { ConsumerGroupConfig } from './group/consumer/consumer-group-config.ts';
import type {
  ConsumerGroupHeartbeatAnswer,
  ConsumerRequestContext,
} from './group/consumer/consumer-group-manager.ts';
import type { DescribedConsumerGroup } from './group/consumer/describe-consumer-group.ts';
import { validateHeartbeat } from './group/consumer/consumer-heartbeat-validation.ts';
import { forceChange, type ForcedChange } from './group/forced-changes.ts';
import type { GroupCoordinatorConfig } from './group/common/group-coordinator-config.ts';
import type { GroupRequestContext } from './group/common/group-request-context.ts';
import {
  type DeletedGroupResult,
  GroupCoordinatorShard,
  type GroupOffsets,
} from './group/group-coordinator-shard.ts';
import type { DescribedGroup, ListedGroup } from './group/registry/group-manager.ts';
import { type GroupRecord, groupRecordSerde } from './group/records/group-records.ts';
import type {
  CopiedOffset,
  DeletedTopic,
  OffsetCommitAnswer,
  OffsetDeleteAnswer,
  OffsetFetchGroup,
  OffsetFetchGroupAnswer,
  TxnOffsetCommitAnswer,
} from './group/offsets/offset-manager.ts';
import { type IdleGroup, OffsetSweep, type ReadLogStarts } from './group/offsets/offset-sweep.ts';
import type { DescribedShareGroup } from './group/share/describe-share-group.ts';
import type { ShareGroupConfig } from './group/share/share-group-config.ts';
import { ShareGroupService, type ShareGroupServiceOptions } from './group/share/share-group-service.ts';
import type { DescribedStreamsGroup } from './group/streams/describe-streams-group.ts';
import type { StreamsGroupConfig } from './group/streams/streams-group-config.ts';
import type { StreamsHeartbeatResult } from './group/streams/streams-group-manager.ts';
import { validateStreamsHeartbeat } from './group/streams/streams-heartbeat-validation.ts';
import { validateDescription } from './group/streams/topology-description.ts';
import { type GrownTopic, TopicArrivals } from './group/classic/topic-arrivals.ts';
import { coordinatorErrorOf } from './runtime/coordinator-errors.ts';
import { CoordinatorRuntime } from './runtime/coordinator-runtime.ts';
import type { OperationOutcome } from './runtime/coordinator-shard.ts';
import { Coordinator } from './runtime/coordinator.ts';
import type { PartitionReader, PartitionWriter } from './runtime/partition-writer.ts';
import type { ShareStatePersister } from './share-state/share-state-persister.ts';

export interface GroupCoordinatorOptions {
  readonly config: GroupCoordinatorConfig;
  /** The current values of the keys `group.consumer.*`. */
  readonly consumerConfig: () => ConsumerGroupConfig;
  /** The current values of the keys `group.share.*`. */
  readonly shareConfig: () => ShareGroupConfig;
  /** Keeps the state of the partitions of share groups. */
  readonly sharePersister: ShareStatePersister;
  readonly endOffsets: ShareGroupServiceOptions['endOffsets'];
  readonly logStarts: ReadLogStarts;
  /** The current values of the keys `group.streams.*`. */
  readonly streamsConfig: () => StreamsGroupConfig;
  readonly metadata: () => MetadataImage;
  readonly writer: PartitionWriter;
  readonly reader: PartitionReader;
  /** The number of partitions of `__consumer_offsets`; `undefined` until the topic exists. */
  readonly partitionCount: () => number | undefined;
}

/** The members that one operation removes. The records of an operation are replayed without a pause. */
const LEAVING_MEMBERS_MAX = 25;

export type ListGroupsAnswer = Input<typeof ListGroupsResponse>;

/**
 * The group coordinator of a broker: every group belongs to one partition of `__consumer_offsets`, and is served by the
 * leader of that partition.
 *
 * Requests that write to one partition take effect in the order of their calls. Methods reject with `KafkaError` if the
 * whole request fails. Besides the codes listed for a method, it can reject with `NOT_COORDINATOR`,
 * `COORDINATOR_LOAD_IN_PROGRESS` or `COORDINATOR_NOT_AVAILABLE`, after which the client looks for the coordinator
 * again.
 */
export class GroupCoordinator extends Coordinator<GroupCoordinatorShard, GroupRecord> {
  /** The requests about share groups. */
  readonly shareGroups: ShareGroupService;
  private readonly config: GroupCoordinatorConfig;
  protected readonly shards: CoordinatorRuntime<GroupCoordinatorShard, GroupRecord>;
  private readonly runtime: Runtime;
  private readonly arrivals: TopicArrivals;
  private readonly sweep: OffsetSweep;
  private readonly consumerConfig: () => ConsumerGroupConfig;
  private readonly streamsConfig: () => StreamsGroupConfig;
  private newestTopicVersion: Offset | undefined;

  constructor(runtime: Runtime, logger: Logger, options: GroupCoordinatorOptions) {
    super(() => options.partitionCount() ?? options.config.offsetsTopicPartitions);
    const { config, consumerConfig, shareConfig, streamsConfig, metadata, writer, reader } = options;
    this.config = config;
    this.consumerConfig = consumerConfig;
    this.streamsConfig = streamsConfig;
    const surroundings = {
      metadata,
      config: consumerConfig,
      shareConfig,
      streamsConfig,
      // The broker does not know when the topics that it found at its start were created, so it assumes the latest
      // time.
      newestTopicVersion: () => (this.newestTopicVersion ??= metadata().highestOffset),
    };
    this.runtime = runtime;
    this.shards = new CoordinatorRuntime(runtime, logger.child('group-coordinator'), {
      topic: InternalTopic.CONSUMER_OFFSETS,
      budget: runtime.memory.groups,
      serde: groupRecordSerde(() => metadata().features.metadataVersion),
      shardFactory: context => new GroupCoordinatorShard(context, config, surroundings),
      writer,
      reader,
      appendLingerMs: config.appendLingerMs,
      writeTimeoutMs: config.offsetCommitTimeoutMs,
      compression: config.offsetsTopicCompression,
    });
    this.shareGroups = new ShareGroupService(logger.child('share-groups'), {
      metadata,
      persister: options.sharePersister,
      endOffsets: options.endOffsets,
      write: (groupId, operation) => this.write(groupId, operation),
      writeUnconfirmed: (groupId, operation) => this.writeUnconfirmed(groupId, operation),
      read: groupId =>
        this.shards.read(this.activePartition(groupId), (shard, offset) =>
          shard.groups.share.find(groupId, offset),
        ),
    });
    this.sweep = new OffsetSweep(runtime, logger.child('group-coordinator'), {
      config,
      metadata,
      logStarts: options.logStarts,
      groups: () => this.idleGroups(),
      expire: (groupId, offsets) =>
        this.writeUnconfirmed(groupId, shard => shard.offsets.expire(groupId, offsets)),
    });
    this.arrivals = new TopicArrivals(runtime, topics => {
      for (const partition of this.shards.activePartitions()) {
        this.shards
          .write(partition, shard => shard.classic.onTopicsDue(topics))
          .catch(() => {
            // The shard has stopped. The next coordinator reacts only to later topics.
          });
      }
    });
  }

  // The partitions

  /**
   * Reports new topics and topics with new partitions, as of the metadata offset `version`. Classic groups that miss
   * them are rebalanced after a grace period. Consumer groups resolve their patterns again.
   */
  onTopicsGrown(topics: readonly GrownTopic[], version: Offset): void {
    if (topics.some(({ isNew }) => isNew)) this.newestTopicVersion = version;
    if (!this.stopped) this.arrivals.add(topics);
  }

  /** Removes the offsets that groups have committed for topics that are deleted. */
  async onTopicsDeleted(topics: readonly DeletedTopic[]): Promise<void> {
    if (topics.length === 0) return;
    const writes = this.shards
      .activePartitions()
      .map(partition => this.shards.writeUnconfirmed(partition, shard => shard.onTopicsDeleted(topics)));
    // If a shard is unloaded meanwhile, the offsets stay until they expire.
    await Promise.allSettled(writes);
  }

  override shutdown(): void {
    this.arrivals.close();
    this.sweep.close();
    super.shutdown();
  }

  // Members

  /** Waits for the rebalance. Errors are in the answer. */
  async joinGroup(context: GroupRequestContext, request: JoinGroupRequest): Promise<JoinGroupAnswer> {
    const { memberId, sessionTimeoutMs } = request;
    if (request.groupId === '') return { memberId, errorCode: Errors.INVALID_GROUP_ID };
    if (
      sessionTimeoutMs < this.config.minSessionTimeoutMs ||
      sessionTimeoutMs > this.config.maxSessionTimeoutMs
    ) {
      return { memberId, errorCode: Errors.INVALID_SESSION_TIMEOUT };
    }
    return new Promise(resolve => {
      this.writeUnconfirmed(request.groupId, shard => shard.join(context, request, resolve)).catch(error =>
        resolve({ memberId, errorCode: errorCodeOf(error) }),
      );
    });
  }

  /** Waits for the assignment. Errors are in the answer. */
  async syncGroup(request: SyncGroupRequest): Promise<SyncGroupAnswer> {
    if (request.groupId === '') return { errorCode: Errors.INVALID_GROUP_ID };
    return new Promise(resolve => {
      this.writeUnconfirmed(request.groupId, shard => shard.sync(request, resolve)).catch(error =>
        resolve({ errorCode: errorCodeOf(error) }),
      );
    });
  }

  /** Errors are in the answer. */
  async heartbeat(request: HeartbeatRequest): Promise<HeartbeatAnswer> {
    if (request.groupId === '') return { errorCode: Errors.INVALID_GROUP_ID };
    try {
      return await this.writeUnconfirmed(request.groupId, shard => shard.heartbeat(request));
    } catch (error) {
      const errorCode = errorCodeOf(error);
      // A loading coordinator has no session timers yet, so the member cannot expire.
      return { errorCode: errorCode === Errors.COORDINATOR_LOAD_IN_PROGRESS ? Errors.NONE : errorCode };
    }
  }

  /** Errors are in the answer. If the group does not exist, each member gets its own error. */
  async leaveGroup(request: LeaveGroupRequest): Promise<LeaveGroupAnswer> {
    if (request.groupId === '') return { errorCode: Errors.INVALID_GROUP_ID };
    if (request.members.length <= LEAVING_MEMBERS_MAX) return this.removeMembers(request);
    const members: NonNullable<LeaveGroupAnswer['members']>[number][] = [];
    for (let at = 0; at < request.members.length; at += LEAVING_MEMBERS_MAX) {
      const part = await this.removeMembers({
        ...request,
        members: request.members.slice(at, at + LEAVING_MEMBERS_MAX),
      });
      if (part.members === undefined) return part;
      members.push(...part.members);
    }
    return { members };
  }

  private async removeMembers(request: LeaveGroupRequest): Promise<LeaveGroupAnswer> {
    try {
      return await this.write(request.groupId, shard => shard.leave(request));
    } catch (error) {
      const errorCode = errorCodeOf(error);
      if (errorCode !== Errors.UNKNOWN_MEMBER_ID) return { errorCode };
      return {
        members: request.members.map(({ memberId, groupInstanceId }) => ({
          memberId,
          groupInstanceId,
          errorCode,
        })),
      };
    }
  }

  /**
   * ConsumerGroupHeartbeat, which also joins and leaves the group. Rejects with `INVALID_REQUEST`,
   * `UNSUPPORTED_ASSIGNOR`, `GROUP_ID_NOT_FOUND`, `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`, `FENCED_INSTANCE_ID`,
   * `UNRELEASED_INSTANCE_ID`, `GROUP_MAX_SIZE_REACHED`, `INVALID_REGULAR_EXPRESSION`.
   */
  async consumerGroupHeartbeat(
    context: ConsumerRequestContext,
    request: ConsumerGroupHeartbeatRequest,
  ): Promise<ConsumerGroupHeartbeatAnswer> {
    validateHeartbeat(request, context.apiVersion, this.consumerConfig().assignors);
    return this.writeUnconfirmed(request.groupId, shard => shard.consumer.heartbeat(context, request));
  }

  /**
   * StreamsGroupHeartbeat, which also joins and leaves the group. Rejects with `INVALID_REQUEST`,
   * `STREAMS_INVALID_TOPOLOGY`, `GROUP_ID_NOT_FOUND`, `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`, `FENCED_INSTANCE_ID`,
   * `UNRELEASED_INSTANCE_ID`, `GROUP_MAX_SIZE_REACHED`.
   */
  async streamsGroupHeartbeat(
    context: GroupRequestContext,
    request: StreamsGroupHeartbeatRequest,
  ): Promise<StreamsHeartbeatResult> {
    validateStreamsHeartbeat(request);
    const result = await this.writeUnconfirmed(request.groupId, shard =>
      shard.streams.heartbeat(context, request),
    );
    // The large answers of all members become ready at one moment, and encoding them takes long.
    if (result.answer.partitionsByUserEndpoint) await this.runtime.turns.answers.next();
    return result;
  }

  /** Forces a change on a group, for a test. Resolves with the ids of the affected members: see `forceChange`. */
  force(groupId: string, change: ForcedChange): Promise<string[]> {
    return this.write(groupId, shard => forceChange(shard, groupId, change));
  }

  // Groups

  /** A group that cannot be described has an error code in its entry. */
  describeConsumerGroups(groupIds: readonly string[]): DescribedConsumerGroup[] {
    return this.describe(groupIds, (groupId, shard, offset) => shard.describeConsumerGroup(groupId, offset));
  }

  /** A group that cannot be described has an error code in its entry. */
  describeShareGroups(groupIds: readonly string[]): DescribedShareGroup[] {
    return this.describe(groupIds, (groupId, shard, offset) => shard.describeShareGroup(groupId, offset));
  }

  /** A group that cannot be described has an error code in its entry. */
  describeStreamsGroups(groupIds: readonly string[], withDescription: boolean): DescribedStreamsGroup[] {
    return this.describe(groupIds, (groupId, shard, offset) =>
      shard.streams.describe(groupId, withDescription, offset),
    );
  }

  /**
   * Keeps a streams member's description of its topology in memory. Throws `UNSUPPORTED_VERSION` if descriptions are
   * not kept, `GROUP_ID_NOT_FOUND`, `UNKNOWN_MEMBER_ID`, `INVALID_REQUEST`,
   * `STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED`.
   */
  updateTopologyDescription(request: StreamsGroupTopologyDescriptionUpdateRequest): void {
    if (!this.streamsConfig().keepsDescriptions) {
      throw new KafkaError(
        Errors.UNSUPPORTED_VERSION,
        'The broker has no streams group topology description plugin configured.',
      );
    }
    validateDescription(request);
    this.shards.read(this.activePartition(request.groupId), shard =>
      shard.streams.updateDescription(request),
    );
  }

  /**
   * Confirms that this broker still coordinates the groups, before they are described to a client. Returns the error of
   * each group for which that fails.
   */
  confirm(groupIds: readonly string[], arrivedMs?: number): Promise<ReadonlyMap<string, KafkaError>> {
    return this.shards.confirmEach(groupIds, groupId => this.activePartition(groupId), arrivedMs);
  }

  private describe<T>(
    groupIds: readonly string[],
    operation: (groupId: string, shard: GroupCoordinatorShard, committedOffset: Offset) => T,
  ): (T | { groupId: string; errorCode: number; errorMessage?: string | null })[] {
    return groupIds.map(groupId => {
      if (groupId === '') return { groupId, errorCode: Errors.INVALID_GROUP_ID };
      try {
        return this.shards.read(this.activePartition(groupId), (shard, committedOffset) =>
          operation(groupId, shard, committedOffset),
        );
      } catch (error) {
        const errorMessage = error instanceof KafkaError ? error.message : null;
        return { groupId, errorCode: coordinatorErrorOf(error), errorMessage };
      }
    });
  }

  /** A group that cannot be described has an error code in its entry. */
  describeGroups(groupIds: readonly string[], apiVersion: number): DescribedGroup[] {
    return groupIds.map(groupId => {
      try {
        return this.shards.read(this.activePartition(groupId), (shard, committedOffset) =>
          shard.groups.describe(groupId, apiVersion, committedOffset),
        );
      } catch (error) {
        return { groupId, errorCode: coordinatorErrorOf(error) };
      }
    });
  }

  /** Lists this broker's groups with one of `states` and `types`, ignoring case. An empty list matches all. */
  listGroups(states: readonly string[], types: readonly string[]): ListGroupsAnswer {
    if (this.stopped) return { errorCode: Errors.COORDINATOR_NOT_AVAILABLE };
    const stateSet = new Set(states.map(state => state.toLowerCase()));
    const typeSet = new Set(types.map(type => type.toLowerCase()));
    const groups: ListedGroup[] = [];
    for (const partition of this.shards.partitions()) {
      try {
        const listed = this.shards.read(partition, (shard, offset) =>
          shard.groups.list(stateSet, typeSet, offset),
        );
        for (const group of listed) groups.push(group);
      } catch (error) {
        const errorCode = errorCodeOf(error);
        // The shard has moved, and its new leader lists its groups.
        if (errorCode !== Errors.NOT_COORDINATOR) return { errorCode };
      }
    }
    return { errorCode: Errors.NONE, groups };
  }

  /** One result for each group. */
  async deleteGroups(groupIds: readonly string[]): Promise<DeletedGroupResult[]> {
    const byPartition = groupBy(new Set(groupIds), groupId => this.partitionFor(groupId));
    const results = await Promise.all(
      Array.from(byPartition, async ([partition, ids]) => {
        try {
          return await this.deleteGroupsIn(partition, ids);
        } catch (error) {
          const errorCode = errorCodeOf(error);
          return ids.map(groupId => ({ groupId, errorCode }));
        }
      }),
    );
    return results.flat();
  }

  /** Deletes groups of one partition. A share group's state is deleted first; if that fails, the group stays. */
  private async deleteGroupsIn(
    partition: number,
    groupIds: readonly string[],
  ): Promise<DeletedGroupResult[]> {
    const failures = await this.shareGroups.deleteStates(
      operation => this.shards.write(partition, operation),
      groupIds,
    );
    const deletable = groupIds.filter(groupId => !failures.has(groupId));
    const deleted = await this.shards.write(partition, shard => shard.deleteGroups(deletable));
    return [...deleted, ...Array.from(failures, ([groupId, errorCode]) => ({ groupId, errorCode }))];
  }

  // Offsets

  /**
   * Rejects with `ILLEGAL_GENERATION`, `UNKNOWN_MEMBER_ID`, `FENCED_INSTANCE_ID`, `REBALANCE_IN_PROGRESS`,
   * `GROUP_ID_NOT_FOUND`. Kafka allows the empty group id here and for fetches.
   */
  commitOffsets(request: OffsetCommitRequest, apiVersion: number): Promise<OffsetCommitAnswer> {
    return this.write(request.groupId, shard => shard.offsets.commit(request, apiVersion));
  }

  /** See `OffsetManager.commitCopies`. `copies` is called in the turn of the commit. */
  commitCopies(groupId: string, copies: () => readonly CopiedOffset[]): Promise<string[]> {
    return this.write(groupId, shard => shard.offsets.commitCopies(groupId, copies()));
  }

  /**
   * Commits offsets for `request.groupId` inside a producer's transaction. Rejects with `INVALID_GROUP_ID`,
   * `ILLEGAL_GENERATION`, `UNKNOWN_MEMBER_ID`, `FENCED_INSTANCE_ID`, `GROUP_ID_NOT_FOUND`; `INVALID_PRODUCER_EPOCH`,
   * `INVALID_TXN_STATE`, or the transaction coordinator's error.
   */
  async commitTransactionalOffsets(
    request: TxnOffsetCommitRequest,
    apiVersion: number,
  ): Promise<TxnOffsetCommitAnswer> {
    const { groupId, transactionalId, producerId, producerEpoch } = request;
    const partition = this.activePartition(groupId);
    if (groupId === '') throw new KafkaError(Errors.INVALID_GROUP_ID);
    // Such a producer cannot have a transaction, even if verification is off.
    if (producerId < 0) throw new KafkaError(Errors.INVALID_PRODUCER_ID_MAPPING);
    const operation = transactionOperationOf('TxnOffsetCommit', apiVersion);
    const transaction = { transactionalId, producerId, producerEpoch, operation };
    return this.shards.writeTransactional(partition, transaction, shard =>
      shard.offsets.commitTransactional(request, apiVersion),
    );
  }

  /**
   * Writes the marker of a transaction that has committed offsets in `partition`. Its offsets then take effect or are
   * dropped. Resolves when the marker is committed.
   *
   * Also rejects with `INVALID_PRODUCER_EPOCH` or `TRANSACTION_COORDINATOR_FENCED` if the marker comes too late.
   */
  async completeTransaction(partition: number, marker: TransactionMarker): Promise<void> {
    if (this.stopped) throw new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE);
    return this.shards.completeTransaction(partition, marker);
  }

  /**
   * Returns a group's offsets for the requested topics, or for all topics if they are null. With `requireStable`, a
   * partition with an offset in an open transaction gets `UNSTABLE_OFFSET_COMMIT`.
   */
  async fetchOffsets(
    request: OffsetFetchGroup,
    requireStable: boolean,
    arrivedMs?: number,
  ): Promise<OffsetFetchGroupAnswer> {
    const partition = this.activePartition(request.groupId);
    const confirmation = this.shards.confirm(partition, arrivedMs);
    if (confirmation !== undefined) await confirmation;
    if (!requireStable) {
      return this.shards.read(partition, (shard, committedOffset) =>
        shard.offsets.fetch(request, false, committedOffset),
      );
    }
    if (this.shards.lacksReplicas(partition)) {
      return this.shards.readAtHighWatermark(partition, (shard, committedOffset) =>
        shard.offsets.fetchSettled(request, committedOffset),
      );
    }
    // Run as a write operation, so that the answer waits until the state that it has read is committed.
    return this.writeUnconfirmed(request.groupId, shard => ({
      records: [],
      response: shard.offsets.fetch(request, true, 0),
    }));
  }

  /**
   * The groups that this broker serves, with their committed offsets. Each group is read when the iterator reaches it.
   */
  groupOffsets(): Iterable<GroupOffsets> {
    return this.eachGroup((shard, groupId, offset) => shard.groupOffsets(groupId, offset));
  }

  private *idleGroups(): Iterable<IdleGroup | undefined> {
    for (const partition of this.shards.activePartitions())
      this.shards.read(partition, shard => shard.streams.cleanup());
    yield* this.eachGroup((shard, groupId) => shard.idleGroup(groupId));
  }

  private *eachGroup<T>(
    read: (shard: GroupCoordinatorShard, groupId: string, committedOffset: Offset) => T,
  ): Iterable<T> {
    for (const partition of this.shards.activePartitions()) {
      try {
        for (const groupId of this.shards.read(partition, shard => shard.groups.ids()))
          yield this.shards.read(partition, (shard, offset) => read(shard, groupId, offset));
      } catch (error) {
        // The shard has moved. Its new leader reports the remaining entries.
        if (!(error instanceof KafkaError)) throw error;
      }
    }
  }

  /** Rejects with `INVALID_GROUP_ID`, `GROUP_ID_NOT_FOUND`, `NON_EMPTY_GROUP`. */
  async deleteOffsets(request: OffsetDeleteRequest): Promise<OffsetDeleteAnswer> {
    if (request.groupId === '') throw new KafkaError(Errors.INVALID_GROUP_ID);
    return this.write(request.groupId, shard => shard.offsets.delete(request));
  }

  private write<T>(
    groupId: string,
    operation: (shard: GroupCoordinatorShard) => OperationOutcome<T, GroupRecord>,
  ): Promise<T> {
    if (this.stopped) return Promise.reject(new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE));
    return this.shards.write(this.partitionFor(groupId), operation);
  }

  /** A member that a replaced coordinator keeps in its group cannot commit anything, so its requests need no proof. */
  private writeUnconfirmed<T>(
    groupId: string,
    operation: (shard: GroupCoordinatorShard) => OperationOutcome<T, GroupRecord>,
  ): Promise<T> {
    if (this.stopped) return Promise.reject(new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE));
    return this.shards.writeUnconfirmed(this.partitionFor(groupId), operation);
  }
}
