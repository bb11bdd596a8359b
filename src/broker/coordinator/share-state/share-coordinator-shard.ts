import { INT64_MAX, max64, type Offset } from '../../../common/base/int64.ts';
import { TimelineMap } from '../../../common/base/collections/timeline-map.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import type { InitializeShareGroupStateRequest } from '../../../common/protocol/messages/83-initialize-share-group-state.ts';
import type { ReadShareGroupStateRequest } from '../../../common/protocol/messages/84-read-share-group-state.ts';
import type { WriteShareGroupStateRequest } from '../../../common/protocol/messages/85-write-share-group-state.ts';
import type { ShareSnapshotKey } from '../../../common/protocol/records/share-records.ts';
import type {
  CoordinatorResult,
  CoordinatorShard,
  CoordinatorShardContext,
  RecordPosition,
} from '../runtime/coordinator-shard.ts';
import type { ShareCoordinatorConfig } from './share-coordinator-config.ts';
import { replaySnapshot, replayUpdate, type SharePartitionState } from './share-partition-state.ts';
import type { ShareRecord } from './share-records.ts';
import { sharePartitionKey } from './share-state-apis.ts';
import { ShareStateUpkeep } from './share-state-upkeep.ts';
import { combineStateBatches, firstUnfinished, NO_START_OFFSET, type StateBatch } from './state-batches.ts';
import { textBytesOf } from '../../../common/base/heap-bytes.ts';

/** A partition's entry in an answer, without its number: an error, or fields of its state. */
export interface StateAnswer {
  readonly errorCode?: number;
  readonly errorMessage?: string;
  readonly stateEpoch?: number;
  readonly leaderEpoch?: number;
  readonly startOffset?: Offset;
  readonly deliveryCompleteCount?: number;
  readonly stateBatches?: readonly StateBatch[];
}

/** A share partition with the offset of its first incomplete record. */
export interface SharePartitionStart extends ShareSnapshotKey {
  readonly startOffset: Offset;
}

type Result = CoordinatorResult<StateAnswer, ShareRecord>;
type PartitionOf<Request extends { topics: readonly { partitions: readonly unknown[] }[] }> =
  Request['topics'][number]['partitions'][number];

export interface ShareShardOptions {
  readonly config: ShareCoordinatorConfig;
  readonly metadata: () => MetadataImage;
  /** Removes the records of a partition of `__share_group_state` below an offset. Throws `KafkaError`. */
  readonly deleteRecords: (partition: number, offset: Offset) => void;
}

/**
 * The delivery states in one partition of `__share_group_state`.
 *
 * | operation    | the record that it writes                                                                      |
 * |--------------|------------------------------------------------------------------------------------------------|
 * | initialize   | a snapshot without batches                                                                     |
 * | read         | an update with the leader epoch, if the leader is a new one                                    |
 * | write        | an update; a snapshot instead if there have been `updatesPerSnapshot` of them                  |
 * | delete       | a snapshot without a value                                                                     |
 */
export class ShareCoordinatorShard implements CoordinatorShard<ShareRecord> {
  private readonly context: CoordinatorShardContext<ShareRecord>;
  private readonly options: ShareShardOptions;
  private readonly states: TimelineMap<string, SharePartitionState>;
  private readonly upkeep: ShareStateUpkeep;
  /** The states that this coordinator has initialized, and that no leader has read since. */
  private readonly unread = new Set<string>();

  constructor(context: CoordinatorShardContext<ShareRecord>, options: ShareShardOptions) {
    this.context = context;
    this.options = options;
    this.states = new TimelineMap(context.registry, bytesOf);
    const deleteRecords = (offset: Offset): void => options.deleteRecords(context.partition, offset);
    this.upkeep = new ShareStateUpkeep(context, this.states, { ...options, deleteRecords });
  }

  initialize(
    key: ShareSnapshotKey,
    data: PartitionOf<InitializeShareGroupStateRequest>,
    storesEpoch: boolean,
  ): Result {
    const { stateEpoch, startOffset } = data;
    if (key.partition < 0) return NEGATIVE_PARTITION;
    if (stateEpoch < 0) return NEGATIVE_EPOCH;
    const state = this.stateOf(key);
    if (state !== undefined && stateEpoch < state.highestStateEpoch) return refuse(Errors.FENCED_STATE_EPOCH);
    const partition = this.options.metadata().topics.partitionById(key.topicId, key.partition);
    if (partition === undefined) return refuse(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    if (state === undefined) this.context.memory.admitNew('the state of a new share partition');
    const nowMs = this.context.runtime.clock.wallMs();
    const value = {
      snapshotEpoch: state === undefined ? 0 : state.value.snapshotEpoch + 1,
      stateEpoch,
      // The epoch tells a leader whether the offset was chosen before or after a loss of records.
      leaderEpoch: storesEpoch && startOffset !== NO_START_OFFSET ? partition.leaderEpoch : 0,
      startOffset,
      deliveryCompleteCount: startOffset === NO_START_OFFSET ? -1 : 0,
      progressTimestamp: -1,
      createTimestamp: nowMs,
      writeTimestamp: nowMs,
      stateBatches: [],
    };
    this.unread.add(nameOf(key));
    return { records: [{ type: 'snapshot', key, value }], response: {} };
  }

  read(key: ShareSnapshotKey, { leaderEpoch }: PartitionOf<ReadShareGroupStateRequest>): Result {
    if (key.partition < 0) return NEGATIVE_PARTITION;
    if (leaderEpoch < 0) return NEGATIVE_EPOCH;
    const state = this.stateOf(key);
    if (state === undefined) return NOT_INITIALIZED;
    if (leaderEpoch < state.highestLeaderEpoch) return refuse(Errors.FENCED_LEADER_EPOCH);
    if (!this.isKnown(key)) return refuse(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    const { stateEpoch, startOffset, stateBatches, deliveryCompleteCount } = state.value;
    const response = { stateEpoch, startOffset, stateBatches };
    this.unread.delete(nameOf(key));
    if (leaderEpoch === state.highestLeaderEpoch) return { records: [], response };
    const change = { leaderEpoch, startOffset, deliveryCompleteCount, stateBatches: [] };
    return { records: [this.recordOf(state, change)], response };
  }

  /**
   * `readsFirst` says that the sender reads a new state before it writes. Its write to an unread state is then from
   * before the initialization, which the state epoch does not show: a reset keeps it, and a new group begins it anew.
   */
  write(key: ShareSnapshotKey, data: PartitionOf<WriteShareGroupStateRequest>, readsFirst = false): Result {
    const { leaderEpoch, stateEpoch, startOffset, stateBatches } = data;
    if (key.partition < 0) return NEGATIVE_PARTITION;
    if (leaderEpoch < 0 || stateEpoch < 0) return NEGATIVE_EPOCH;
    const state = this.stateOf(key);
    if (state === undefined) return NOT_INITIALIZED;
    if (leaderEpoch < state.highestLeaderEpoch) return refuse(Errors.FENCED_LEADER_EPOCH);
    const isStale = stateEpoch < state.highestStateEpoch || (readsFirst && this.unread.has(nameOf(key)));
    if (isStale) return refuse(Errors.FENCED_STATE_EPOCH);
    if (!this.isKnown(key)) return refuse(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    if (stateBatches.length > STATE_BATCHES_MAX || !stateBatches.every(isSound)) return UNSOUND_BATCHES;
    const deliveryCompleteCount = data.deliveryCompleteCount ?? NO_COUNT;
    const change = {
      leaderEpoch: state.value.leaderEpoch,
      startOffset,
      deliveryCompleteCount,
      stateBatches,
    };
    return { records: [this.recordOf(state, change)], response: {} };
  }

  delete(key: ShareSnapshotKey): Result {
    if (key.partition < 0) return NEGATIVE_PARTITION;
    if (!this.isKnown(key)) return refuse(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    const isThere = this.stateOf(key) !== undefined;
    return { records: isThere ? [{ type: 'snapshot', key, value: null }] : [], response: {} };
  }

  readSummary(key: ShareSnapshotKey): Result {
    if (key.partition < 0) return NEGATIVE_PARTITION;
    if (!this.isKnown(key)) return refuse(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    const state = this.stateOf(key);
    if (state === undefined) return { records: [], response: { startOffset: NO_START_OFFSET } };
    const { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount } = state.value;
    return { records: [], response: { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount } };
  }

  /** Removes the states of deleted topics. */
  onTopicsDeleted(): void {
    this.upkeep.onTopicsDeleted();
  }

  /**
   * Returns the record for a change: an update, or a snapshot if one is due. Writes can overtake each other, so the
   * start offset never decreases, and the count of completed deliveries is taken from the write with the higher start
   * offset.
   */
  private recordOf({ key, value, updates }: SharePartitionState, change: StateChange): ShareRecord {
    const { leaderEpoch } = change;
    const startOffset = max64(change.startOffset, value.startOffset);
    const stateBatches = combineStateBatches(change.stateBatches, startOffset);
    const counts: number[] = [];
    if (change.startOffset >= value.startOffset) counts.push(change.deliveryCompleteCount);
    if (change.startOffset <= value.startOffset) counts.push(value.deliveryCompleteCount ?? NO_COUNT);
    const deliveryCompleteCount = Math.max(...counts);
    const { snapshotEpoch, stateEpoch } = value;
    const common = { leaderEpoch, startOffset, deliveryCompleteCount };
    if (updates < this.options.config.updatesPerSnapshot)
      return { type: 'update', key, value: { snapshotEpoch, stateBatches, ...common } };
    const nowMs = this.context.runtime.clock.wallMs();
    const snapshot = {
      ...common,
      snapshotEpoch: snapshotEpoch + 1,
      stateEpoch,
      progressTimestamp: -1,
      createTimestamp: nowMs,
      writeTimestamp: nowMs,
      stateBatches: combineStateBatches([...value.stateBatches, ...stateBatches], startOffset),
    };
    return { type: 'snapshot', key, value: snapshot };
  }

  /** The start offsets as of `committedOffset`. Partitions that their group has not read yet are left out. */
  startOffsets(committedOffset: Offset): SharePartitionStart[] {
    const starts: SharePartitionStart[] = [];
    for (const { key, value } of this.states.values(committedOffset)) {
      const { groupId, topicId, partition } = key;
      if (value.startOffset === NO_START_OFFSET) continue;
      const startOffset = firstUnfinished(value.stateBatches, value.startOffset);
      starts.push({ groupId, topicId, partition, startOffset });
    }
    return starts;
  }

  /** Tells the last progress in each share partition, one in each step. */
  *surveyTopics(onCommit: (topicId: Uuid, atMs: number) => void): Iterable<void> {
    for (const { key, progressMs } of this.states.values()) {
      onCommit(key.topicId, Number(progressMs));
      yield;
    }
  }

  private stateOf(key: ShareSnapshotKey): SharePartitionState | undefined {
    return this.states.get(nameOf(key));
  }

  private isKnown({ topicId, partition }: ShareSnapshotKey): boolean {
    return this.options.metadata().topics.partitionById(topicId, partition) !== undefined;
  }

  // CoordinatorShard

  replay(record: ShareRecord, { offset, timestamp }: RecordPosition): void {
    const name = nameOf(record.key);
    const { updatesPerSnapshot } = this.options.config;
    const state = this.states.get(name);
    if (record.type === 'update')
      this.states.set(name, replayUpdate(state, record.key, record.value, offset, timestamp));
    else if (record.value === null) {
      this.states.delete(name);
      this.unread.delete(name);
    } else
      this.states.set(
        name,
        replaySnapshot(state, record.key, record.value, offset, updatesPerSnapshot, timestamp),
      );
  }

  /** `__share_group_state` has no transactional records. */
  replayEndTransactionMarker(): void {}

  onLoaded(): void {
    this.upkeep.onLoaded();
  }

  onUnloaded(): void {}
}

/** The change that a write, or a new leader's read, makes to a state. */
interface StateChange {
  readonly leaderEpoch: number;
  readonly startOffset: Offset;
  readonly deliveryCompleteCount: number;
  readonly stateBatches: readonly StateBatch[];
}

/** The `deliveryCompleteCount` of requests and records that do not have the field. */
const NO_COUNT = -1;
/** The most state batches in a write. A partition has fewer records in flight, and a record batch holds fewer. */
const STATE_BATCHES_MAX = 50_000;

const NEGATIVE_PARTITION = refuse(Errors.INVALID_REQUEST, 'the partition is below 0');
const NEGATIVE_EPOCH = refuse(Errors.INVALID_REQUEST, 'the leader epoch or the state epoch is below 0');
const NOT_INITIALIZED = refuse(Errors.INVALID_REQUEST, 'the group has not begun with the partition');
const UNSOUND_BATCHES = refuse(
  Errors.INVALID_REQUEST,
  'a state batch ends before it begins, or they are too many',
);

/** The memory of a state without its texts, and of one of its batches. */
const STATE_BYTES = 550;
const BATCH_BYTES = 70;

function bytesOf(name: string, { value }: SharePartitionState): number {
  return STATE_BYTES + 2 * textBytesOf(name) + value.stateBatches.length * BATCH_BYTES;
}

function nameOf({ groupId, topicId, partition }: ShareSnapshotKey): string {
  return sharePartitionKey(groupId, topicId, partition);
}

function isSound({ firstOffset, lastOffset }: StateBatch): boolean {
  return firstOffset >= 0 && firstOffset <= lastOffset && lastOffset < INT64_MAX;
}

function refuse(errorCode: number, errorMessage: string = errorName(errorCode)): Result {
  return { records: [], response: { errorCode, errorMessage } };
}
