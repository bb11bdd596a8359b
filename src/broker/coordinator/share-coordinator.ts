import type { Offset } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import { Errors, errorCodeOf, errorName, KafkaError } from '../../common/protocol/errors.ts';
import type { InitializeShareGroupStateRequest } from '../../common/protocol/messages/83-initialize-share-group-state.ts';
import type { ReadShareGroupStateRequest } from '../../common/protocol/messages/84-read-share-group-state.ts';
import type { WriteShareGroupStateRequest } from '../../common/protocol/messages/85-write-share-group-state.ts';
import type { DeleteShareGroupStateRequest } from '../../common/protocol/messages/86-delete-share-group-state.ts';
import type { ReadShareGroupStateSummaryRequest } from '../../common/protocol/messages/87-read-share-group-state-summary.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { CoordinatorRuntime } from './runtime/coordinator-runtime.ts';
import type { CoordinatorResult } from './runtime/coordinator-shard.ts';
import { Coordinator } from './runtime/coordinator.ts';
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
  type PartitionIn,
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
  /** The number of partitions of `__share_group_state`; `undefined` until the topic exists. */
  readonly partitionCount: () => number | undefined;
}

/** The size of a request whose operations are all submitted at once, so that a later request cannot overtake them. */
export const ORDERED_PARTITIONS_MAX = 500;

type Operation<P> = (
  shard: ShareCoordinatorShard,
  key: { readonly groupId: string; readonly topicId: Uuid; readonly partition: number },
  data: P,
) => CoordinatorResult<StateAnswer, ShareRecord>;

/**
 * The share coordinator of a broker (KIP-932). The delivery state of each share partition belongs to one partition of
 * `__share_group_state`, whose leader keeps it.
 *
 * Requests never reject: the answer has a result for each partition. Besides the codes listed for a method, a result
 * can be `INVALID_REQUEST` for a negative partition, `UNKNOWN_TOPIC_OR_PARTITION`, or one of `NOT_COORDINATOR`,
 * `COORDINATOR_LOAD_IN_PROGRESS` and `COORDINATOR_NOT_AVAILABLE`, after which the caller looks for the coordinator
 * again. As in Apache Kafka, the answer is empty if the group id is empty or a topic has no partitions.
 */
export class ShareCoordinator
  extends Coordinator<ShareCoordinatorShard, ShareRecord>
  implements ShareStatePersister
{
  private readonly runtime: Runtime;
  protected readonly shards: CoordinatorRuntime<ShareCoordinatorShard, ShareRecord>;

  constructor(runtime: Runtime, logger: Logger, options: ShareCoordinatorOptions) {
    super(() => options.partitionCount() ?? options.config.topicPartitions);
    const { config, metadata, writer, reader } = options;
    this.runtime = runtime;
    const topic = InternalTopic.SHARE_GROUP_STATE;
    const deleteRecords = (partition: number, offset: Offset): void =>
      writer.deleteRecords({ topic, partition }, offset);
    this.shards = new CoordinatorRuntime(runtime, logger.child('share-coordinator'), {
      topic,
      budget: runtime.memory.shareState,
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

  /** Removes the states of deleted topics. */
  onTopicsDeleted(): void {
    for (const partition of this.shards.activePartitions())
      this.shards.read(partition, shard => shard.onTopicsDeleted());
  }

  /** The start offsets of all share partitions whose state is here. The iterator can be continued in later turns. */
  *startOffsets(): Iterable<SharePartitionStart> {
    for (const partition of this.shards.activePartitions()) {
      try {
        yield* this.shards.read(partition, (shard, offset) => shard.startOffsets(offset));
      } catch (error) {
        // The shard has moved. Its new leader reports the remaining entries.
        if (!(error instanceof KafkaError)) throw error;
      }
    }
  }

  // Requests

  /**
   * Creates or resets the state of partitions. Errors: `FENCED_STATE_EPOCH`. Without `storesEpoch` the state gets
   * leader epoch 0, as a node of Apache Kafka expects.
   */
  initialize(request: InitializeShareGroupStateRequest, storesEpoch = true) {
    return this.each('initialize', request, (shard, key, data) => shard.initialize(key, data, storesEpoch));
  }

  /**
   * Returns the state of partitions to their leader, and fences older leaders. Errors: `FENCED_LEADER_EPOCH`, and
   * `INVALID_REQUEST` for a partition that is not initialized.
   */
  read(request: ReadShareGroupStateRequest) {
    return this.each('read', request, (shard, key, data) => shard.read(key, data));
  }

  /**
   * Adds changes to the state of partitions. Errors: `FENCED_LEADER_EPOCH`, `FENCED_STATE_EPOCH`, and `INVALID_REQUEST`
   * for a partition that is not initialized. For `readsFirst` see {@link ShareCoordinatorShard.write}.
   */
  write(request: WriteShareGroupStateRequest, readsFirst = false) {
    return this.each('write', request, (shard, key, data) => shard.write(key, data, readsFirst));
  }

  /** Deletes the state of partitions. A missing state is not an error. */
  delete(request: DeleteShareGroupStateRequest) {
    return this.each('delete', request, (shard, key) => shard.delete(key));
  }

  /** Returns the start offsets and epochs of partitions, without their state batches. */
  readSummary(request: ReadShareGroupStateSummaryRequest) {
    return this.each('readSummary', request, (shard, key) => shard.readSummary(key));
  }

  /** The operations for the first {@link ORDERED_PARTITIONS_MAX} partitions are submitted before this returns. */
  private async each<Api extends ShareStateApi, Request extends ShareStateRequest>(
    api: Api,
    { groupId, topics }: Request,
    operation: Operation<PartitionIn<Request>>,
  ): Promise<ShareStateAnswer<Api>> {
    const answers = new Map<Uuid, Map<number, Promise<SharePartitionResult>>>();
    const isServed = groupId !== '' && topics.every(({ partitions }) => partitions.length > 0);
    let submitted = 0;
    const isOver = this.runtime.turns.answers.begin();
    for (const { topicId, partitions } of isServed ? topics : []) {
      let ofTopic = answers.get(topicId);
      if (ofTopic === undefined) answers.set(topicId, (ofTopic = new Map()));
      for (const data of partitions) {
        const key = { groupId, topicId, partition: data.partition };
        ofTopic.set(
          data.partition,
          this.one(api, key, shard => operation(shard, key, data)),
        );
        if (++submitted >= ORDERED_PARTITIONS_MAX && isOver()) await this.runtime.turns.answers.next();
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
      const statePartition = this.activePartition(sharePartitionKey(groupId, topicId, partition));
      const answer = await this.shards.write(statePartition, operation);
      return { ...failedPartition(api, partition, Errors.NONE, null), ...answer };
    } catch (error) {
      const code = errorCodeOf(error);
      return failedPartition(
        api,
        partition,
        code,
        error instanceof KafkaError ? error.message : errorName(code),
      );
    }
  }
}
