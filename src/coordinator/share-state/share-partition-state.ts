import type { Offset } from '../../base/int64.ts';
import type {
  ShareSnapshotKey,
  ShareSnapshotValue,
  ShareUpdateValue,
} from '../../protocol/records/share-records.ts';
import { combineStateBatches, NO_START_OFFSET } from './state-batches.ts';

/** Stands for a leader epoch that nobody has named yet. */
export const NO_LEADER_EPOCH = -1;

/** What a share group has done with a partition. */
export interface SharePartitionState {
  readonly key: ShareSnapshotKey;
  /** As a snapshot of the present state would say it; epoch and times are those of the last snapshot. */
  readonly value: ShareSnapshotValue;
  /** The highest one that any record has had: older leaders are fenced. */
  readonly highestLeaderEpoch: number;
  /** The highest one that any snapshot has had: what is older than that beginning of the group is fenced. */
  readonly highestStateEpoch: number;
  /** The updates since the last snapshot that was due by their number. */
  readonly updates: number;
  /** Of the last snapshot: the records of the state before it are not needed any more. */
  readonly snapshotOffset: Offset;
}

/** The state after a snapshot, which stands at `offset`. */
export function replaySnapshot(
  previous: SharePartitionState | undefined,
  key: ShareSnapshotKey,
  value: ShareSnapshotValue,
  offset: Offset,
  updatesPerSnapshot: number,
): SharePartitionState {
  const updates = previous?.updates ?? 0;
  return {
    key,
    value,
    highestLeaderEpoch: Math.max(previous?.highestLeaderEpoch ?? NO_LEADER_EPOCH, value.leaderEpoch),
    highestStateEpoch: Math.max(previous?.highestStateEpoch ?? 0, value.stateEpoch),
    updates: updates >= updatesPerSnapshot ? 0 : updates,
    snapshotOffset: offset,
  };
}

/**
 * The state after an update, which stands at `offset`. There may be no state before it: the snapshot that it belongs to
 * has been deleted, and a later one follows.
 */
export function replayUpdate(
  previous: SharePartitionState | undefined,
  key: ShareSnapshotKey,
  update: ShareUpdateValue,
  offset: Offset,
): SharePartitionState {
  const { leaderEpoch, deliveryCompleteCount } = update;
  if (previous === undefined) {
    const value = { ...update, stateEpoch: 0, createTimestamp: 0, writeTimestamp: 0 };
    return {
      key,
      value,
      highestLeaderEpoch: leaderEpoch,
      highestStateEpoch: 0,
      updates: 1,
      snapshotOffset: offset,
    };
  }
  const { value } = previous;
  const startOffset = update.startOffset === NO_START_OFFSET ? value.startOffset : update.startOffset;
  return {
    ...previous,
    value: {
      ...value,
      startOffset,
      leaderEpoch: leaderEpoch === NO_LEADER_EPOCH ? value.leaderEpoch : leaderEpoch,
      deliveryCompleteCount,
      stateBatches: combineStateBatches([...value.stateBatches, ...update.stateBatches], startOffset),
    },
    highestLeaderEpoch: Math.max(previous.highestLeaderEpoch, leaderEpoch),
    updates: previous.updates + 1,
  };
}
