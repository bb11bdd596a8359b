import { type Int64, min64, type Offset, max64, sub64 } from '../../../../common/base/int64.ts';
import type { Logger } from '../../../../common/base/logger.ts';
import { type Uuid, ZERO_UUID } from '../../../../common/base/uuid.ts';
import type { TopicPartition } from '../../../log/format/topic-partition.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import { errorCodeOf, Errors, invalidRequest, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ShareGroupHeartbeatRequest } from '../../../../common/protocol/messages/76-share-group-heartbeat.ts';
import type { InitializeShareGroupStateRequest } from '../../../../common/protocol/messages/83-initialize-share-group-state.ts';
import type { ReadShareGroupStateSummaryResponse } from '../../../../common/protocol/messages/87-read-share-group-state-summary.ts';
import type {
  DescribeShareGroupOffsetsRequest,
  DescribeShareGroupOffsetsResponse,
} from '../../../../common/protocol/messages/90-describe-share-group-offsets.ts';
import type { AlterShareGroupOffsetsRequest } from '../../../../common/protocol/messages/91-alter-share-group-offsets.ts';
import type { DeleteShareGroupOffsetsRequest } from '../../../../common/protocol/messages/92-delete-share-group-offsets.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import type { OperationOutcome } from '../../runtime/coordinator-shard.ts';
import type { ShareStateResponse } from '../../share-state/share-state-apis.ts';
import type { ShareStatePersister } from '../../share-state/share-state-persister.ts';
import type { GroupRequestContext } from '../common/group-request-context.ts';
import { refuseEmpty, refuseEmptyIds } from '../modern/heartbeat-validation.ts';
import { LEFT } from '../modern/modern-member.ts';
import type { GroupRecord } from '../records/group-records.ts';
import type { ShareGroup } from './share-group.ts';
import type { ShareGroupHeartbeatAnswer, ShareGroupManager } from './share-group-manager.ts';
import type { AlteredTopic, DeletedOffsetsTopic, ShareOffsetsManager } from './share-offsets-manager.ts';

type OffsetsGroup = DescribeShareGroupOffsetsRequest['groups'][number];
export type DescribedOffsetsGroup = NonNullable<
  Input<typeof DescribeShareGroupOffsetsResponse>['groups']
>[number];
type DescribedTopic = NonNullable<DescribedOffsetsGroup['topics']>[number];
type DescribedPartition = NonNullable<DescribedTopic['partitions']>[number];
type PartitionSummary = ReadShareGroupStateSummaryResponse['results'][number]['partitions'][number];

/** The end of a partition, or the error of its leader. */
export interface EndOffset {
  readonly errorCode: number;
  /** The offset of the next record that consumers will see. */
  readonly offset: Offset;
}

/** The part of a shard that serves share groups. */
export interface ShareGroupShard {
  readonly shareGroups: ShareGroupManager;
  readonly shareOffsets: ShareOffsetsManager;
}

export interface ShareGroupServiceOptions {
  readonly metadata: () => MetadataImage;
  readonly persister: ShareStatePersister;
  /** Returns the end offsets from the partitions' leaders, in the order of `partitions`. Never rejects. */
  readonly endOffsets: (partitions: readonly TopicPartition[]) => Promise<readonly EndOffset[]>;
  /** Runs an operation in the shard of a group. */
  readonly write: <T>(
    groupId: string,
    operation: (shard: ShareGroupShard) => OperationOutcome<T, GroupRecord>,
  ) => Promise<T>;
  /** As {@link write}, without the proof that this broker is still the coordinator. */
  readonly writeUnconfirmed: ShareGroupServiceOptions['write'];
  /** The group as of the last committed offset. */
  readonly read: (groupId: string) => ShareGroup | undefined;
}

/** The start offset of a partition that the group has not consumed yet. */
const NO_OFFSET = -1;
const NO_LAG = -1;

/**
 * Serves the requests about share groups. The group coordinator decides on them. The persister creates, reads and
 * deletes the partitions' state in the share coordinator.
 */
export class ShareGroupService {
  private readonly logger: Logger;
  private readonly options: ShareGroupServiceOptions;

  constructor(logger: Logger, options: ShareGroupServiceOptions) {
    this.logger = logger;
    this.options = options;
  }

  /**
   * ShareGroupHeartbeat, which also joins and leaves the group. Rejects with `INVALID_REQUEST`, `GROUP_ID_NOT_FOUND`,
   * `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`, `GROUP_MAX_SIZE_REACHED`.
   */
  async heartbeat(
    context: GroupRequestContext,
    request: ShareGroupHeartbeatRequest,
  ): Promise<ShareGroupHeartbeatAnswer> {
    validateHeartbeat(request);
    const { answer, initialization } = await this.options.writeUnconfirmed(request.groupId, shard =>
      shard.shareGroups.heartbeat(context, request),
    );
    // The member does not wait: it is assigned the partitions in a later heartbeat.
    if (initialization !== undefined) void this.initialize(initialization);
    return answer;
  }

  private async initialize(request: InitializeShareGroupStateRequest): Promise<void> {
    const { groupId } = request;
    const answer = await this.options.persister.initialize(request);
    const failed = answer.results.flatMap(({ partitions }) =>
      partitions.filter(({ errorCode }) => errorCode !== Errors.NONE),
    );
    if (failed.length > 0) {
      const [{ errorCode, errorMessage }] = failed as [(typeof failed)[number]];
      const failure = { groupId, partitions: failed.length, errorCode, errorMessage };
      this.logger.warn('could not initialize partitions of a share group', failure);
    }
    await this.options
      .write(groupId, shard => shard.shareGroups.completeInitialization(groupId, answer))
      .catch(error => {
        // The next heartbeat starts the initialization again.
        this.logger.warn('could not keep that partitions of a share group are initialized', {
          groupId,
          errorCode: errorCodeOf(error),
        });
      });
  }

  /** Rejects with `INVALID_GROUP_ID`, `GROUP_ID_NOT_FOUND`, `NON_EMPTY_GROUP`. */
  async alterOffsets(request: AlterShareGroupOffsetsRequest): Promise<readonly AlteredTopic[]> {
    const { groupId } = request;
    if (groupId === '') throw new KafkaError(Errors.INVALID_GROUP_ID);
    const bounded = await this.withinLogs(request);
    const { topics, initialization } = await this.options.write(groupId, shard =>
      shard.shareOffsets.alter(bounded),
    );
    if (initialization.topics.length === 0) return topics;
    const answer = await this.options.persister.initialize(initialization);
    await this.options.write(groupId, shard => shard.shareGroups.initialized(groupId, answer));
    const refusals = refusalsOf(answer.results);
    return topics.map(topic => ({
      ...topic,
      partitions: (topic.partitions ?? []).map(partition => ({
        ...partition,
        ...refusals.get(`${topic.topicId}:${partition.partitionIndex}`),
      })),
    }));
  }

  /**
   * Lowers start offsets that lie beyond the end of their partition to that end, so that the group gets every record
   * that is written after the reset. An offset stays as it is if the leader does not answer.
   */
  private async withinLogs(request: AlterShareGroupOffsetsRequest): Promise<AlterShareGroupOffsetsRequest> {
    const ends = await this.options.endOffsets(
      request.topics.flatMap(({ topicName, partitions }) =>
        partitions.map(({ partitionIndex }) => ({ topic: topicName, partition: partitionIndex })),
      ),
    );
    let at = 0;
    const topics = request.topics.map(topic => ({
      ...topic,
      partitions: topic.partitions.map(each => {
        const { errorCode, offset } = ends[at++]!;
        return errorCode === Errors.NONE ? { ...each, startOffset: min64(each.startOffset, offset) } : each;
      }),
    }));
    return { ...request, topics };
  }

  /** Rejects with `INVALID_GROUP_ID`, `GROUP_ID_NOT_FOUND`, `NON_EMPTY_GROUP`. */
  async deleteOffsets(request: DeleteShareGroupOffsetsRequest): Promise<readonly DeletedOffsetsTopic[]> {
    const { groupId } = request;
    if (groupId === '') throw new KafkaError(Errors.INVALID_GROUP_ID);
    const { topics, deletion } = await this.options.write(groupId, shard =>
      shard.shareOffsets.delete(request),
    );
    if (deletion.topics.length === 0) return topics;
    const answer = await this.options.persister.delete(deletion);
    await this.options.write(groupId, shard => shard.shareOffsets.completeDeletion(groupId, answer));
    const refused = new Map(
      answer.results.flatMap(({ topicId, partitions }) => {
        const failure = partitions.find(({ errorCode }) => errorCode !== Errors.NONE);
        if (failure === undefined) return [];
        const { errorCode, errorMessage } = failure;
        return [[topicId, { errorCode, errorMessage }] as const];
      }),
    );
    return topics.map(topic => ({ ...topic, ...refused.get(topic.topicId ?? ZERO_UUID) }));
  }

  /**
   * Deletes the state of the share groups among `groupIds`, which are all in one shard, before the groups themselves
   * are deleted. `begin` runs an operation in that shard. Returns an error code for each group that must stay.
   */
  async deleteStates(
    begin: (
      operation: (shard: ShareGroupShard) => ReturnType<ShareOffsetsManager['beginGroupDeletion']>,
    ) => Promise<ReturnType<ShareOffsetsManager['beginGroupDeletion']>['response']>,
    groupIds: readonly string[],
  ): Promise<ReadonlyMap<string, number>> {
    const deletions = await begin(shard => shard.shareOffsets.beginGroupDeletion(groupIds));
    const failures = new Map<string, number>();
    await Promise.all(
      Array.from(deletions, async ([groupId, deletion]) => {
        if (typeof deletion === 'number') {
          failures.set(groupId, deletion);
          return;
        }
        if (deletion.topics.length === 0) return;
        const { results } = await this.options.persister.delete(deletion);
        const [failure] = refusalsOf(results).values();
        if (failure !== undefined) failures.set(groupId, failure.errorCode);
      }),
    );
    return failures;
  }

  /** Returns start offset and lag of the requested partitions, or of all that the group has initialized. */
  async describeOffsets({ groupId, topics }: OffsetsGroup): Promise<DescribedOffsetsGroup> {
    const image = this.options.metadata().topics;
    const wanted = new Map<Uuid, { name: string; partitions: readonly number[] }>();
    const unknown: DescribedTopic[] = [];
    if (topics === null) {
      for (const [topicId, { partitions }] of this.options.read(groupId)?.stateTopics.initialized ?? []) {
        const topic = image.topicById(topicId);
        if (topic !== undefined) wanted.set(topicId, { name: topic.name, partitions });
      }
    }
    for (const { topicName, partitions } of topics ?? []) {
      const topic = image.topic(topicName);
      if (topic !== undefined) wanted.set(topic.id, { name: topicName, partitions });
      else
        unknown.push({
          topicName,
          topicId: ZERO_UUID,
          partitions: partitions.map(partitionIndex => ({ partitionIndex, startOffset: NO_OFFSET })),
        });
    }
    if (wanted.size === 0) return { groupId, topics: unknown };
    const { results } = await this.options.persister.readSummary({
      groupId,
      topics: Array.from(wanted, ([topicId, { partitions }]) => ({
        topicId,
        partitions: partitions.map(partition => ({ partition, leaderEpoch: 0 })),
      })),
    });
    const lags = await this.lagsOf(results, topicId => wanted.get(topicId)?.name ?? '');
    const described = results.map(({ topicId, partitions }) => ({
      topicId,
      topicName: wanted.get(topicId)?.name ?? '',
      partitions: partitions.map(partition => describedPartition(partition, lags.get(partition))),
    }));
    return { groupId, topics: [...described, ...unknown] };
  }

  /** Returns the end offset, or the leader's error, for each partition whose start offset is known. */
  private async lagsOf(
    results: ReadShareGroupStateSummaryResponse['results'],
    nameOf: (topicId: Uuid) => string,
  ): Promise<ReadonlyMap<PartitionSummary, EndOffset>> {
    const known = results.flatMap(({ topicId, partitions }) =>
      partitions
        .filter(({ errorCode, startOffset, deliveryCompleteCount }) =>
          [errorCode === Errors.NONE, startOffset !== NO_OFFSET, deliveryCompleteCount !== NO_OFFSET].every(
            Boolean,
          ),
        )
        .map(partition => ({ partition, topic: nameOf(topicId) })),
    );
    if (known.length === 0) return new Map();
    const ends = await this.options.endOffsets(
      known.map(({ topic, partition }) => ({ topic, partition: partition.partition })),
    );
    return new Map(known.map(({ partition }, index) => [partition, ends[index]!]));
  }
}

function describedPartition(partition: PartitionSummary, end: EndOffset | undefined): DescribedPartition {
  const { partition: partitionIndex, errorCode, startOffset, leaderEpoch, deliveryCompleteCount } = partition;
  // A missing state is not an error, just as a missing offset is not one in OffsetFetch.
  if (errorCode !== Errors.NONE)
    return { partitionIndex, startOffset: NO_OFFSET, leaderEpoch: 0, lag: NO_LAG };
  if (end === undefined) return { partitionIndex, startOffset, leaderEpoch, lag: NO_LAG };
  if (end.errorCode !== Errors.NONE) return { partitionIndex, errorCode: end.errorCode };
  // A group can be ahead of the end, after the topic's delay was raised.
  const lag = max64<Int64>(0, sub64(sub64(end.offset, startOffset), deliveryCompleteCount));
  return { partitionIndex, startOffset, leaderEpoch, lag };
}

/** The errors in an answer of the persister, by `topicId:partition`. */
function refusalsOf(
  results: ShareStateResponse['results'],
): Map<string, { readonly errorCode: number; readonly errorMessage: string | null }> {
  return new Map(
    results.flatMap(({ topicId, partitions }) =>
      partitions
        .filter(({ errorCode }) => errorCode !== Errors.NONE)
        .map(({ partition, errorCode, errorMessage }) => [
          `${topicId}:${partition}`,
          { errorCode, errorMessage },
        ]),
    ),
  );
}

/** Throws `INVALID_REQUEST` for a heartbeat that no member may send. */
function validateHeartbeat(request: ShareGroupHeartbeatRequest): void {
  const { memberEpoch, subscribedTopicNames } = request;
  refuseEmpty(request.memberId, 'MemberId');
  refuseEmptyIds(request);
  if (memberEpoch === 0 && (subscribedTopicNames === null || subscribedTopicNames.length === 0))
    throw invalidRequest('SubscribedTopicNames must be set in first request.');
  if (memberEpoch < LEFT) throw invalidRequest('MemberEpoch is invalid.');
}
