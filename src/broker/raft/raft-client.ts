import type { LeaderEpoch, Offset, Timestamp } from '../../common/base/int64.ts';
import type { ControlRecord } from './control-record.ts';

/**
 * The end of a log or of a snapshot, and the id of the snapshot: `offset` is the end, `epoch` that of the last record
 * before it.
 */
export interface OffsetAndEpoch {
  /** Exclusive. */
  readonly offset: Offset;
  readonly epoch: LeaderEpoch;
}

export interface LeaderAndEpoch {
  /** `undefined` while the leader is not known. */
  readonly leaderId: number | undefined;
  readonly epoch: LeaderEpoch;
}

/**
 * A committed batch of the metadata log, or a batch of a snapshot. It has either data records or control records; the
 * other list is empty.
 */
export interface CommittedBatch {
  readonly baseOffset: Offset;
  /** Inclusive. */
  readonly lastOffset: Offset;
  readonly epoch: LeaderEpoch;
  /** When the leader appended it, ms since the epoch. */
  readonly appendTimestamp: Timestamp;
  readonly sizeInBytes: number;
  /** The values of the data records, in offset order. The record at index i has the offset `baseOffset` + i. */
  readonly records: readonly Buffer[];
  /** The decoded control records. The record at index i has the offset `baseOffset` + i. */
  readonly controlRecords: readonly ControlRecord[];
}

/** A snapshot to read from its start to its end. */
export interface SnapshotReader {
  readonly snapshotId: OffsetAndEpoch;
  /** The append time of the last batch of the log whose content is in the snapshot. */
  readonly lastContainedLogTimestamp: Timestamp;
  /** The data and control batches without header and footer. Throws `MalformedError` for a corrupt file. */
  batches(): Iterable<CommittedBatch>;
}

/** A snapshot that is being written. It can be read when {@link freeze} is done, not before. */
export interface SnapshotWriter {
  readonly snapshotId: OffsetAndEpoch;
  /** Appends one batch with these values of data records. */
  append(records: readonly Buffer[]): void;
  /**
   * Ends the snapshot and makes it durable under its final name. Then deletes the older snapshots and the records that
   * retention no longer keeps.
   */
  freeze(): Promise<void>;
  /** Deletes the unfinished snapshot. No effect after {@link freeze}. */
  abort(): void;
}

/**
 * Receives the committed records. Only {@link beginShutdown} is called while a {@link RaftClient} method runs; the
 * driver makes all other calls in a turn of the event loop of their own.
 */
export interface RaftListener {
  /** The next committed batches, in offset order and without a gap. */
  handleCommit(batches: readonly CommittedBatch[]): void;
  /** The snapshot replaces all records received so far. The next committed batch begins at its end offset. */
  handleLoadSnapshot(reader: SnapshotReader): void;
  /**
   * The leader or the epoch has changed. If this node is the new leader, its listeners have received all batches of
   * earlier epochs before this call, so that their state is complete when they start to serve.
   */
  handleLeaderChange(leaderAndEpoch: LeaderAndEpoch): void;
  /** The driver is stopping. This node will not get another record committed. */
  beginShutdown?(): void;
}

/** The metadata quorum, as the rest of a node uses it. */
export interface RaftClient {
  readonly nodeId: number;
  leaderAndEpoch(): LeaderAndEpoch;
  /** All records below this offset are committed. `undefined` after a start, until this node learns it. */
  highWatermark(): Offset | undefined;
  /** The end of the log, without scheduled appends; exclusive. */
  logEndOffset(): Offset;
  /** The listener gets the newest snapshot first, or else all records from the start of the log. */
  register(listener: RaftListener): void;
  unregister(listener: RaftListener): void;
  /**
   * Appends one atomic batch of record values at the end of the turn; listeners hear of it when it is
   * committed. Returns the offset of its last record. Throws `KafkaError` NOT_LEADER_OR_FOLLOWER unless this
   * node leads in `epoch`, and RECORD_LIST_TOO_LARGE above the size that a batch may have.
   */
  scheduleAppend(epoch: LeaderEpoch, records: readonly Buffer[]): Offset;
  /**
   * Starts a snapshot of the committed prefix below `id.offset`. `undefined` if there is an intact one with that
   * id, or a newer one. Throws `RangeError` for an id that is not below the high watermark or not one of this log.
   */
  createSnapshot(id: OffsetAndEpoch, lastContainedLogTimestamp: Timestamp): SnapshotWriter | undefined;
  latestSnapshotId(): OffsetAndEpoch | undefined;
  /** Gives up leadership of `epoch`; no effect if this node does not lead in it. */
  resign(epoch: LeaderEpoch): void;
  /** Writes the scheduled appends, hands over leadership and closes the log. */
  shutdown(): Promise<void>;
}
