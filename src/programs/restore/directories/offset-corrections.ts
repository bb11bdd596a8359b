import { add64, min64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import {
  groupRecordSerde,
  type OffsetCommitRecord,
} from '../../../broker/coordinator/group/records/group-records.ts';
import type { SerializedRecord } from '../../../broker/coordinator/runtime/coordinator-shard.ts';
import {
  replaySnapshot,
  replayUpdate,
  type SharePartitionState,
} from '../../../broker/coordinator/share-state/share-partition-state.ts';
import { shareRecordSerde } from '../../../broker/coordinator/share-state/share-records.ts';
import type { MetadataImage } from '../../../broker/metadata/image/metadata-image.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { outcomeOf } from '../cut/transaction-history.ts';

/** Follows a restored log of a coordinator, and gives the records that make its offsets fit the restored topics. */
export interface OffsetCorrections {
  take(batch: RecordBatch): void;
  records(): SerializedRecord[];
}

/** A committed offset of a consumer group in one topic. */
export interface GroupPosition {
  readonly group: string;
  readonly partition: number;
  readonly offset: Offset;
  readonly metadata: string;
}

export interface GroupCorrections extends OffsetCorrections {
  /** The offsets after the corrections. They may lie beyond the log ends. */
  positionsIn(topic: string): GroupPosition[];
}

/** The progress of a share group in one partition. */
export type ShareState = Pick<SharePartitionState, 'key' | 'value'>;

export interface ShareCorrections extends OffsetCorrections {
  /** The states after the corrections. */
  statesIn(topic: string): ShareState[];
}

export interface RestoredEnds {
  readonly image: MetadataImage;
  /** The time of the oldest backup of a partition that is not stale. */
  readonly oldestMs: number;
  endOf(topic: string, partition: number): Offset | undefined;
}

/** Returns `undefined` for a topic that holds no offsets. */
export function correctionsOf(topic: string, ends: RestoredEnds): OffsetCorrections | undefined {
  if (topic === InternalTopic.CONSUMER_OFFSETS) return groupCorrections(ends);
  return topic === InternalTopic.SHARE_GROUP_STATE ? shareCorrections(ends) : undefined;
}

interface Commit extends OffsetCommitRecord {
  readonly name: string;
  /** The offset of the record in `__consumer_offsets`. Of two commits the one with the higher position counts. */
  readonly position: Offset;
}

/**
 * Lowers committed offsets to the log ends. It also takes back plain commits from after `oldestMs`: the results of that
 * work may be in a partition whose backup is older, so the group has to do it again.
 */
export function groupCorrections({ image, oldestMs, endOf }: RestoredEnds): GroupCorrections {
  const serde = groupRecordSerde(() => image.features.metadataVersion);
  const offsets = new Map<string, { readonly last: Commit; readonly wanted: Commit }>();
  const pending = new Map<ProducerId, Commit[]>();
  const apply = (commit: Commit, isTooLate: boolean): void => {
    const before = offsets.get(commit.name);
    if (commit.value === null) offsets.delete(commit.name);
    else if (before === undefined || before.last.position < commit.position)
      offsets.set(commit.name, { last: commit, wanted: isTooLate ? (before?.wanted ?? commit) : commit });
  };
  return {
    take(batch) {
      const { producerId } = batch;
      if (batch.isControlBatch) {
        const outcome = outcomeOf(batch);
        if (outcome === 'commit') for (const commit of pending.get(producerId) ?? []) apply(commit, false);
        if (outcome !== undefined) pending.delete(producerId);
        return;
      }
      for (const { key, value, offset } of batch.records()) {
        const record = key === null ? undefined : serde.deserialize(key, value);
        if (record?.type !== 'offset-commit') continue;
        const { group, topic, partition } = record.key;
        const commit = { ...record, name: `${partition} ${topic} ${group}`, position: offset };
        if (!batch.isTransactional) apply(commit, batch.maxTimestamp > oldestMs);
        else if (pending.get(producerId)?.push(commit) === undefined) pending.set(producerId, [commit]);
      }
    },
    records: () =>
      [...offsets.values()].flatMap(({ last, wanted }) => {
        const end = endOf(wanted.key.topic, wanted.key.partition);
        const value = wanted.value!;
        if (end !== undefined && value.offset > end)
          return [serde.serialize({ ...wanted, value: { ...value, offset: end, leaderEpoch: -1 } })];
        return wanted === last ? [] : [serde.serialize(wanted)];
      }),
    positionsIn: topic =>
      [...offsets.values()].flatMap(({ wanted: { key, value } }) =>
        key.topic === topic
          ? [{ group: key.group, partition: key.partition, offset: value!.offset, metadata: value!.metadata }]
          : [],
      ),
  };
}

/** Forgets what share groups have done with records beyond the log ends: new records will get those offsets. */
export function shareCorrections({ image, endOf }: RestoredEnds): ShareCorrections {
  const states = new Map<string, SharePartitionState>();
  const lowered = ({ key, value }: ShareState): ShareState | undefined => {
    const topic = image.topics.topicById(key.topicId);
    const end = topic && endOf(topic.name, key.partition);
    if (end === undefined) return undefined;
    if (value.startOffset <= end && value.stateBatches.every(({ lastOffset }) => lastOffset < end))
      return undefined;
    const stateBatches = value.stateBatches
      .filter(({ firstOffset }) => firstOffset < end)
      .map(batch => ({ ...batch, lastOffset: min64(batch.lastOffset, add64(end, -1)) }));
    const changes = {
      snapshotEpoch: value.snapshotEpoch + 1,
      startOffset: min64(value.startOffset, end),
      deliveryCompleteCount: stateBatches.length === 0 ? 0 : -1,
      stateBatches,
    };
    return { key, value: { ...value, ...changes } };
  };
  return {
    take(batch) {
      for (const { key, value, offset } of batch.records()) {
        const record = key === null ? undefined : shareRecordSerde.deserialize(key, value);
        if (record === undefined) continue;
        const name = `${record.key.partition} ${record.key.topicId} ${record.key.groupId}`;
        const state = states.get(name);
        if (record.type === 'update') states.set(name, replayUpdate(state, record.key, record.value, offset));
        else if (record.value === null) states.delete(name);
        else states.set(name, replaySnapshot(state, record.key, record.value, offset, Infinity));
      }
    },
    records: () =>
      [...states.values()]
        .flatMap(state => lowered(state) ?? [])
        .map(state => shareRecordSerde.serialize({ type: 'snapshot', ...state })),
    statesIn: topic =>
      [...states.values()]
        .filter(({ key }) => key.topicId === image.topics.topic(topic)?.id)
        .map(state => lowered(state) ?? state),
  };
}
