import { type LeaderEpoch, max64, min64, type Offset, parseInt64 } from '../../../common/base/int64.ts';
import { CheckpointFile, CorruptCheckpointError } from '../disk/checkpoint-file.ts';
import { ReplacedFile } from '../disk/replaced-file.ts';
import { REMOVAL_CHECKPOINT } from '../format/log-file-names.ts';
import type { LogState } from './log-state.ts';

/** The effect of compaction on a log, when its records were read for another replica. */
export interface Removals {
  /** All removed tombstones and transaction markers were below this offset. */
  readonly endOffset: Offset;
  /** The log has no record that a later one below this offset replaces. */
  readonly cleanOffset: Offset;
  /** Changes with every removal. It can be compared within one leader epoch. */
  readonly count: number;
}

export function removalsOf(log: {
  removals: RemovalHistory;
  cleanerCheckpoint: Offset | undefined;
}): Removals {
  const { endOffset, count } = log.removals;
  return { endOffset, cleanOffset: log.cleanerCheckpoint ?? 0, count };
}

/**
 * Records the tombstones and transaction markers that compaction has removed from a log, or from a log that it was
 * copied from. Nothing in the log shows that they existed, and a replica that has older records still needs them (R14).
 *
 * The file `removal-checkpoint` in the partition's directory has one entry: `endOffset cleanOffset`. A log that never
 * had it has 0 for both. The file may have a higher `endOffset` than necessary, which only causes needless copies.
 */
export class RemovalHistory {
  /** How often this process has removed tombstones or markers from the log. */
  count = 0;
  /** For a follower: the leader's {@link count} at which this log was last known to lack nothing. */
  confirmed: { readonly leaderEpoch: LeaderEpoch; readonly count: number } | undefined;
  private readonly log: LogState;
  private readonly file: ReplacedFile;
  private removedEnd: Offset = 0;
  private cleanEnd: Offset = 0;
  /** The offsets for the next write of the file. */
  private next = { endOffset: 0 as Offset, cleanOffset: 0 as Offset };

  constructor(log: LogState) {
    this.log = log;
    this.file = new ReplacedFile(log.environment.disk, `${log.directory}/${REMOVAL_CHECKPOINT}`);
  }

  /** All removed tombstones and markers were below this offset. */
  get endOffset(): Offset {
    return this.removedEnd;
  }

  /**
   * For a log that was copied from its start: its sources were compacted up to this offset. So the log has no record
   * that a tombstone below this offset deletes.
   */
  get cleanOffset(): Offset {
    return this.cleanEnd;
  }

  /** Reads the file. If it is corrupt, the removals count as reaching the log's end. Throws `DiskError`. */
  load(): void {
    const { disk, logger } = this.log.environment;
    const { path } = this.file;
    const { logEndOffset } = this.log;
    try {
      const entries = CheckpointFile.read(disk, path);
      const [endOffset, cleanOffset] = entries?.[0]?.split(' ').map(text => parseInt64(text)) ?? [];
      if (endOffset === undefined || cleanOffset === undefined || endOffset < 0)
        throw new CorruptCheckpointError(path, 'it has no valid entry');
      this.removedEnd = endOffset;
      this.cleanEnd = cleanOffset;
    } catch (error) {
      if (!(error instanceof CorruptCheckpointError)) throw error;
      this.removedEnd = logEndOffset;
      logger.warn('the removal checkpoint is corrupt; followers that are behind may be copied anew', {
        reason: error.message,
        endOffset: this.removedEnd,
      });
    }
    this.next = { endOffset: this.removedEnd, cleanOffset: this.cleanEnd };
  }

  /** The cleaner must wait for this before it removes tombstones or markers below `endOffset`. See {@link store}. */
  async announce(endOffset: Offset): Promise<void> {
    if (endOffset <= this.removedEnd) return;
    this.next = { ...this.next, endOffset: max64(this.next.endOffset, endOffset) };
    await this.write();
  }

  /** Call it in the turn in which announced tombstones or markers leave the log. */
  onRemoved(endOffset: Offset): void {
    this.removedEnd = max64(this.removedEnd, endOffset);
    this.count++;
  }

  /**
   * Raises {@link endOffset} and sets {@link cleanOffset}, once they are on disk. Rejects with KAFKA_STORAGE_ERROR; a
   * full disk stays online.
   */
  async store(endOffset: Offset, cleanOffset: Offset): Promise<void> {
    const next = { endOffset: max64(this.next.endOffset, endOffset), cleanOffset };
    this.next = next;
    await this.write();
    // A truncation may have lowered the offsets meanwhile.
    this.removedEnd = max64(this.removedEnd, min64(endOffset, this.next.endOffset));
    this.cleanEnd = this.next.cleanOffset;
  }

  /** Forgets the offsets from `offset` on, because other records will get them. */
  truncateTo(offset: Offset): void {
    const { endOffset, cleanOffset } = this.next;
    if (endOffset <= offset && cleanOffset <= offset) return;
    this.next = { endOffset: min64(endOffset, offset), cleanOffset: min64(cleanOffset, offset) };
    this.removedEnd = min64(this.removedEnd, offset);
    this.cleanEnd = min64(this.cleanEnd, offset);
    this.write().catch(() => {
      // The disk is full, or the log directory is offline now.
    });
  }

  /** Writes the offsets of `other`, whose log has the same records, on the event loop. Throws `DiskError`. */
  copyNow(other: RemovalHistory): void {
    const { endOffset, cleanOffset } = other;
    if (endOffset === this.next.endOffset && cleanOffset === this.next.cleanOffset) return;
    this.next = { endOffset, cleanOffset };
    this.file.replaceNow(this.content());
  }

  /** Takes the state that is only in memory from `other`, whose log has the same records. */
  takeOver(other: RemovalHistory): void {
    this.count = other.count;
    this.confirmed = other.confirmed;
  }

  private content(): Buffer {
    return CheckpointFile.format([`${this.next.endOffset} ${this.next.cleanOffset}`]);
  }

  private async write(): Promise<void> {
    const { log } = this;
    const isDirectoryGone = (): boolean => log.isClosed;
    try {
      await this.file.replace(() =>
        log.isClosed ? undefined : { content: this.content(), onReplaced() {}, isDirectoryGone },
      );
    } catch (error) {
      // The directory of a closed log may have been renamed or removed.
      if (!log.isClosed) throw log.dir.roomError(error);
    }
  }
}
