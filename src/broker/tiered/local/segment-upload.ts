import type { Offset, Timestamp } from '../../../common/base/int64.ts';
import type { EpochEntry } from '../../log/state/leader-epoch-file-cache.ts';

/** A segment that takes no more appends. */
export interface ClosedSegment {
  readonly baseOffset: Offset;
  /** The base offset of the next segment. */
  readonly nextOffset: Offset;
  readonly sizeInBytes: number;
  /** The highest timestamp, or the time of the last write if the records have none. */
  readonly maxTimestamp: Timestamp;
}

/** The files that go with a segment, each with the bytes that Apache Kafka would write. */
export interface SegmentIndexFiles {
  readonly offsets: Buffer;
  readonly times: Buffer;
  /** The producer snapshot at the next base offset. */
  readonly producerSnapshot: Buffer;
  /** A `leader-epoch-checkpoint` with all epochs below the next base offset. */
  readonly leaderEpochs: Buffer;
  /** `undefined` if no transaction was aborted in the segment. */
  readonly transactions: Buffer | undefined;
}

/** A closed segment that is held open for an upload. */
export interface SegmentUpload extends ClosedSegment {
  /** The leader epochs of the segment. The first starts at `baseOffset`, or at the log start if that is higher. */
  readonly epochs: readonly EpochEntry[];
  readonly indexes: SegmentIndexFiles;
  /**
   * Fills `target` with the bytes of the `.log` file from `position` on. Rejects with `KafkaError` if the disk fails,
   * or if the log was truncated or closed since the upload was opened.
   */
  read(target: Buffer, position: number): Promise<void>;
  close(): void;
}
