import type { Offset, Timestamp } from '../../../common/base/int64.ts';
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
  /** When the group last began with the partition, or acknowledged or released records. Wall clock, ms. */
  readonly progressMs: Timestamp;
}

/** Returns the state after the snapshot at `offset`, which was written at `writtenMs`. */
export function replaySnapshot(
  previous: SharePartitionState | undefined,
  key: ShareSnapshotKey,
  value: ShareSnapshotValue,
  offset: Offset,
  updatesPerSnapshot: number,
  writtenMs: Timestamp = value.writeTimestamp,
): SharePartitionState {
  const updates = previous?.updates ?? 0;
  const { progressTimestamp } = value;
  return {
    key,
    // Updates outdate the field, so no later snapshot may inherit it.
    value: progressTimestamp < 0 ? value : { ...value, progressTimestamp: -1 },
    highestLeaderEpoch: Math.max(previous?.highestLeaderEpoch ?? NO_LEADER_EPOCH, value.leaderEpoch),
    highestStateEpoch: Math.max(previous?.highestStateEpoch ?? 0, value.stateEpoch),
    updates: updates >= updatesPerSnapshot ? 0 : updates,
    snapshotOffset: offset,
    progressMs: progressTimestamp < 0 ? writtenMs : progressTimestamp,
  };
}

/**
 * Returns the state after the update at `offset`, which was written at `writtenMs`. There is no previous state if the
 * update's snapshot has been pruned. A later snapshot then follows.
 */
export function replayUpdate(
  previous: SharePartitionState | undefined,
  key: ShareSnapshotKey,
  update: ShareUpdateValue,
  offset: Offset,
  writtenMs?: Timestamp,
): SharePartitionState {
  const { leaderEpoch, deliveryCompleteCount } = update;
  if (previous === undefined) {
    const value = { ...update, stateEpoch: 0, progressTimestamp: -1, createTimestamp: 0, writeTimestamp: 0 };
    return {
      key,
      value,
      highestLeaderEpoch: leaderEpoch,
      highestStateEpoch: 0,
      updates: 1,
      snapshotOffset: offset,
      progressMs: writtenMs ?? 0,
    };
  }
  const { value } = previous;
  const startOffset = update.startOffset === NO_START_OFFSET ? value.startOffset : update.startOffset;
  // A new leader's read writes an update too.
  const isProgress = startOffset !== value.startOffset || update.stateBatches.length > 0;
  return {
    ...previous,
    progressMs: (isProgress ? writtenMs : undefined) ?? previous.progressMs,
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
