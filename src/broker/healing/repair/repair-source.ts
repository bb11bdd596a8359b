import { INT64_MAX, type Offset } from '../../../common/base/int64.ts';
import type { Removals } from '../../log/state/removal-history.ts';

/** The result of one read from a {@link RepairSource}. */
export interface SourceRead {
  /** Unchecked batches. The last one may be incomplete. Empty if the source ends below the offset. */
  readonly records: Buffer;
  /** The records from this offset on may be uncommitted. Left out if all are committed. */
  readonly highWatermark?: Offset;
  /** Left out if the source does not report how it is compacted. */
  readonly removals?: Removals | undefined;
}

/** A place that may have a good copy of a log's records. It holds only records of the same topic id and cluster. */
export interface RepairSource {
  /** For messages: `broker 2`, `the tier`, `the backup`. */
  readonly name: string;
  /**
   * Reads from the batch that holds or follows `offset`. Rejects with {@link UnfitSourceError} if the source lacks it.
   * Any other error means that the source is unavailable.
   */
  read(offset: Offset): Promise<SourceRead>;
}

/** A repair cannot be done now. The log is unchanged, and the message tells the operator why. */
export class RepairRefusedError extends Error {}

/** A source has responded, and has no records that fit. */
export class UnfitSourceError extends RepairRefusedError {
  /** The source is known to have no byte from the wanted offset up to this one. */
  readonly endOffset: Offset;

  constructor(message: string, endOffset: Offset = -1) {
    super(message);
    this.endOffset = endOffset;
  }
}

/** The wanted offset is outside the records of a source. */
export class AbsentError extends UnfitSourceError {
  constructor(offset: Offset, endOffset: Offset = INT64_MAX) {
    super(`it does not have offset ${offset}`, endOffset);
  }
}

/** The source's own log has a corrupt or lost range there, which it may still fill. */
export class CorruptSourceError extends UnfitSourceError {}
