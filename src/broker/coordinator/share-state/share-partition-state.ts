import type { Offset } from '../../../common/base/int64.ts';
import type {
  ShareSnapshotKey,
  ShareSnapshotValue,
  ShareUpdateValue,
} from '../../../common/protocol/records/share-records.ts';
import { combineStateBatches, NO_START_OFFSET } from './state-batches.ts';

/** The leader epoch of a state that no leader has read yet. */
export const NO_LEADER_EPOCH = -1;

/** The delivery state of one share group in one partition. */
export interface SharePartitionState {
  readonly key: ShareSnapshotKey;
  /** The current state in the form of a snapshot. Its snapshot epoch and times are those of the last snapshot. */
  readonly value: ShareSnapshotValue;
  /** The highest leader epoch in any record. Older leaders are fenced. */
  readonly highestLeaderEpoch: number;
  /** The highest state epoch in any snapshot. Writes from before that initialization are fenced. */
  readonly highestStateEpoch: number;
  /** The number of updates since the last snapshot that reaching `updatesPerSnapshot` caused. */
  readonly updates: number;
  /** The log offset of the last snapshot. This state's earlier records are no longer needed. */
  readonly snapshotOffset: Offset;
}

/** Returns the state after the snapshot at `offset`. */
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
 * Returns the state after the update at `offset`. There is no previous state if the update's snapshot has been pruned.
 * A later snapshot then follows.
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
