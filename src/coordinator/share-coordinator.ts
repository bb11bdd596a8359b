import type { LeaderEpoch, Offset } from '../base/int64.ts';
import type { Logger } from '../base/logger.ts';
import type { Uuid } from '../base/uuid.ts';
import type { MetadataImage } from '../metadata/metadata-image.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import { Errors, errorCodeOf, errorName, KafkaError } from '../protocol/errors.ts';
import type { InitializeShareGroupStateRequest } from '../protocol/messages/83-initialize-share-group-state.ts';
import type { ReadShareGroupStateRequest } from '../protocol/messages/84-read-share-group-state.ts';
import type { WriteShareGroupStateRequest } from '../protocol/messages/85-write-share-group-state.ts';
import type { DeleteShareGroupStateRequest } from '../protocol/messages/86-delete-share-group-state.ts';
import type { ReadShareGroupStateSummaryRequest } from '../protocol/messages/87-read-share-group-state-summary.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { coordinatorPartitionOf } from './runtime/coordinator-partition.ts';
import { CoordinatorRuntime } from './runtime/coordinator-runtime.ts';
import type { CoordinatorResult } from './runtime/coordinator-shard.ts';
import type { PartitionReader, PartitionWriter } from './runtime/partition-writer.ts';
import type { ShareCoordinatorConfig } from './share-state/share-coordinator-config.ts';
import {
  ShareCoordinatorShard,
  type SharePartitionStart,
  type StateAnswer,
} from './share-state/share-coordinator-shard.ts';
import { type ShareRecord, shareRecordSerde } from './share-state/share-records.ts';
import {
  failedPartition,
  type SharePartitionResult,
  sharePartitionKey,
  type ShareStateAnswer,
  type ShareStateApi,
  type ShareStateRequest,
  type ShareStateResponse,
} from './share-state/share-state-apis.ts';
import type { ShareStatePersister } from './share-state/share-state-persister.ts';

export interface ShareCoordinatorOptions {
  readonly config: ShareCoordinatorConfig;
  readonly metadata: () => MetadataImage;
  readonly writer: PartitionWriter;
  readonly reader: PartitionReader;
  /** How many partitions `__share_group_state` has; `undefined` while it is not there. */
  readonly partitionCount: () => number | undefined;
}

/** The partitions of a request whose operations run before other work gets its turn: a few ms. */
const PARTITIONS_PER_TURN = 500;

type Operation<P> = (
  shard: ShareCoordinatorShard,
  key: { readonly groupId: string; readonly topicId: Uuid; readonly partition: number },
  data: P,
) => CoordinatorResult<StateAnswer, ShareRecord>;

/**
 * The share coordinator of a broker (KIP-932): what a share group has done with a partition belongs to one partition of
 * `__share_group_state`, and is kept by the leader of that.
 *
 * Requests are answered with a result for each partition, and never reject. Besides the codes given with each,
 * `NOT_COORDINATOR`, `COORDINATOR_LOAD_IN_PROGRESS` and `COORDINATOR_NOT_AVAILABLE` send the caller to look for the
 * coordinator again; all have `INVALID_REQUEST` for a negative partition and `UNKNOWN_TOPIC_OR_PARTITION`. As in Apache
 * Kafka the answer is empty where the group id is, or where a topic has no partitions.
 */
export class ShareCoordinator implements ShareStatePersister {
  private readonly runtime: Runtime;
  private readonly config: ShareCoordinatorConfig;
  private readonly partitionCount: () => number | undefined;
  private readonly shards: CoordinatorRuntime<ShareCoordinatorShard, ShareRecord>;
  private stopped = false;

  constructor(runtime: Runtime, logger: Logger, options: ShareCoordinatorOptions) {
    const { config, metadata, writer, reader, partitionCount } = options;
    this.runtime = runtime;
    this.config = config;
    this.partitionCount = partitionCount;
    const topic = InternalTopic.SHARE_GROUP_STATE;
    const deleteRecords = (partition: number, offset: Offset): void =>
      writer.deleteRecords({ topic, partition }, offset);
    this.shards = new CoordinatorRuntime(runtime, logger.child('share-coordinator'), {
      topic,
      serde: shareRecordSerde,
      shardFactory: context => new ShareCoordinatorShard(context, { config, metadata, deleteRecords }),
      writer,
      reader,
      appendLingerMs: config.appendLingerMs,
      writeTimeoutMs: config.writeTimeoutMs,
      compression: config.topicCompression,
    });
  }

  // The partitions

  /** The partition of `__share_group_state` that a share partition belongs to, by its {@link sharePartitionKey}. */
  partitionFor(key: string): number {
    return coordinatorPartitionOf(key, this.partitionCount() ?? this.config.topicPartitions);
  }

  /**
   * This broker has become the leader of a partition of `__share_group_state`: its states are served when it has
   * loaded. Resolves then.
   */
  onElection(partition: number, leaderEpoch: LeaderEpoch): Promise<void> {
    return this.stopped ? Promise.resolve() : this.shards.load(partition, leaderEpoch);
  }

  /** Another broker leads the partition as of `leaderEpoch`, or (without an epoch) the partition is gone. */
  onResignation(partition: number, leaderEpoch?: LeaderEpoch): void {
    this.shards.unload(partition, leaderEpoch);
  }

  /** There are topics less: what share groups have done with them is forgotten. */
  onTopicsDeleted(): void {
    for (const partition of this.shards.activePartitions())
      this.shards.read(partition, shard => shard.onTopicsDeleted());
  }

  /** Where the groups are whose state this broker keeps. Other work may have its turn while they are walked. */
  *startOffsets(): Iterable<SharePartitionStart> {
    for (const partition of this.shards.activePartitions()) {
      try {
        yield* this.shards.read(partition, (shard, offset) => shard.startOffsets(offset));
      } catch (error) {
        // Another broker has taken over, and knows the rest.
        if (!(error instanceof KafkaError)) throw error;
      }
    }
  }

  /** Unloads all partitions; nothing is served afterwards. */
  shutdown(): void {
    this.stopped = true;
    this.shards.close();
  }

  // Requests

  /** A group begins with partitions, or begins anew with them. Errors: `FENCED_STATE_EPOCH`. */
  initialize(request: InitializeShareGroupStateRequest) {
    return this.each('initialize', request, (shard, key, data) => shard.initialize(key, data));
  }

  /**
   * What a group has done with partitions, for their leaders: an older leader is fenced from now on. Errors:
   * `FENCED_LEADER_EPOCH`, `INVALID_REQUEST` where the group has not begun with the partition.
   */
  read(request: ReadShareGroupStateRequest) {
    return this.each('read', request, (shard, key, data) => shard.read(key, data));
  }

  /**
   * Adds to what a group has done with partitions. Errors: `FENCED_LEADER_EPOCH`, `FENCED_STATE_EPOCH`,
   * `INVALID_REQUEST` where the group has not begun with the partition.
   */
  write(request: WriteShareGroupStateRequest) {
    return this.each('write', request, (shard, key, data) => shard.write(key, data));
  }

  /** A group gives partitions up. There is no error where it has not begun with them. */
  delete(request: DeleteShareGroupStateRequest) {
    return this.each('delete', request, (shard, key) => shard.delete(key));
  }

  /** Where a group is in partitions. */
  readSummary(request: ReadShareGroupStateSummaryRequest) {
    return this.each('readSummary', request, (shard, key) => shard.readSummary(key));
  }

  /** The synchronous half of the first {@link PARTITIONS_PER_TURN} partitions runs in the call. */
  private async each<Api extends ShareStateApi, P extends { readonly partition: number }>(
    api: Api,
    { groupId, topics }: ShareStateRequest<P>,
    operation: Operation<P>,
  ): Promise<ShareStateAnswer<Api>> {
    const answers = new Map<Uuid, Map<number, Promise<SharePartitionResult>>>();
    const isServed = groupId !== '' && topics.every(({ partitions }) => partitions.length > 0);
    let left = PARTITIONS_PER_TURN;
    for (const { topicId, partitions } of isServed ? topics : []) {
      let ofTopic = answers.get(topicId);
      if (ofTopic === undefined) answers.set(topicId, (ofTopic = new Map()));
      for (const data of partitions) {
        const key = { groupId, topicId, partition: data.partition };
        ofTopic.set(
          data.partition,
          this.one(api, key, shard => operation(shard, key, data)),
        );
        if (--left > 0) continue;
        await new Promise<void>(resolve => this.runtime.timers.soon(resolve));
        left = PARTITIONS_PER_TURN;
      }
    }
    const results: ShareStateResponse['results'] = [];
    for (const [topicId, ofTopic] of answers)
      results.push({ topicId, partitions: await Promise.all(ofTopic.values()) });
    return { results } as ShareStateAnswer<Api>;
  }

  private async one(
    api: ShareStateApi,
    { groupId, topicId, partition }: Parameters<Operation<unknown>>[1],
    operation: (shard: ShareCoordinatorShard) => CoordinatorResult<StateAnswer, ShareRecord>,
  ): Promise<SharePartitionResult> {
    try {
      if (this.stopped) throw new KafkaError(Errors.COORDINATOR_NOT_AVAILABLE);
      const statePartition = this.partitionFor(sharePartitionKey(groupId, topicId, partition));
      const answer = await this.shards.write(statePartition, operation);
      return { ...failedPartition(api, partition, Errors.NONE, null), ...answer };
    } catch (error) {
      const code = errorCodeOf(error);
      return failedPartition(api, partition, code, errorName(code));
    }
  }
}
