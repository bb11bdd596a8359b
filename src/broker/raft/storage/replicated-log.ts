import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import type { EpochStart } from '../core/log-summary.ts';
import type { OffsetAndEpoch } from '../raft-client.ts';

/**
 * The metadata log, as the driver uses it: batches of record format v2, and snapshots. Appended batches can be read at
 * once and are durable after {@link flush}. Every method may throw an error of the disk; the driver then no longer uses
 * the log, unless {@link isOutOfRoom} says that it may.
 */
export interface ReplicatedLog {
  readonly startOffset: Offset;
  /** Exclusive. */
  readonly endOffset: Offset;
  /** The epoch of the last record, or of the snapshot if no record follows it; 0 for an empty log. */
  readonly lastFetchedEpoch: LeaderEpoch;
  /** Ascending. */
  epochStarts(): readonly EpochStart[];
  /** The largest epoch in the log that is not above `epoch`, and its end offset (exclusive). */
  endOffsetForEpoch(epoch: LeaderEpoch): OffsetAndEpoch;

  /** Notes that `epoch` begins at the end of the log. Called before the leader's first append. */
  initializeLeaderEpoch(epoch: LeaderEpoch): void;
  /** Appends complete batches and sets their offsets to follow the end of the log. The log may keep the buffer. */
  appendAsLeader(records: Buffer, epoch: LeaderEpoch): LogAppendRange;
  /** Appends complete batches of the leader unchanged. `epoch`: the leader's epoch. */
  appendAsFollower(records: Buffer, epoch: LeaderEpoch): LogAppendRange;
  /** Makes all records that the log has now durable. */
  flush(): Promise<void>;
  /**
   * Reads complete batches, beginning with the one that has `startOffset`: about `maxBytes`, and at least one batch.
   * The buffer is empty at the end of the log. It ends before a corrupt batch; the read of that one is CORRUPT_MESSAGE.
   */
  read(startOffset: Offset, maxBytes: number): Buffer | Promise<Buffer>;
  /** Removes the records from `offset` on. `offset` is never below the high watermark. */
  truncateToEndOffset(offset: Offset): void;
  /**
   * Removes all records if the newest snapshot is ahead of the log, which then begins at the end of the snapshot.
   * Returns whether it did.
   */
  truncateToLatestSnapshot(): boolean;
  updateHighWatermark(offset: Offset): void;

  /** Ascending. */
  snapshotIds(): readonly OffsetAndEpoch[];
  latestSnapshotId(): OffsetAndEpoch | undefined;
  /** Returns `undefined` if the snapshot exists already, unless the new one `replaces` it. */
  createSnapshot(id: OffsetAndEpoch, replaces?: boolean): RawSnapshotWriter | undefined;
  readSnapshot(id: OffsetAndEpoch): RawSnapshotReader | undefined;
  /** Deletes the records and the snapshots before the snapshot `id`. Returns whether there were any. */
  deleteBeforeSnapshot(id: OffsetAndEpoch): boolean;
  /**
   * Deletes the snapshots and records that retention no longer keeps, but not the newest snapshot. Returns whether
   * there were any.
   */
  maybeClean(): boolean;
  /**
   * Whether `error` says only that the disk is full. The log is then intact, and ends after the last batch that it
   * could write.
   */
  isOutOfRoom(error: unknown): boolean;
  /** Asks a disk that was full whether it has room again. Appends are refused until this has returned true. */
  checkRoom(): boolean;
  close(): Promise<void>;
}

/** The offsets of the appended records; both are inclusive. */
export interface LogAppendRange {
  readonly firstOffset: Offset;
  readonly lastOffset: Offset;
}

/** The file of a snapshot that is being written. */
export interface RawSnapshotWriter {
  readonly id: OffsetAndEpoch;
  readonly sizeInBytes: number;
  append(bytes: Buffer): void;
  /** Reads up to `length` of the appended bytes. Not allowed after the snapshot was frozen or closed. */
  read(position: number, length: number): Buffer;
  /**
   * Ends the snapshot. It is durable and has its final name when the promise resolves. If the log begins after the end
   * of the snapshot by then, the snapshot is dropped.
   */
  freeze(): Promise<void>;
  /** The synchronous form of {@link freeze}. */
  freezeSync(): void;
  /** Deletes the file, unless the snapshot is frozen. */
  close(): void;
}

export interface RawSnapshotReader {
  readonly id: OffsetAndEpoch;
  readonly sizeInBytes: number;
  /** Reads up to `length` bytes. */
  read(position: number, length: number): Buffer;
  close(): void;
}
