import { invariant } from '../../../common/base/assert.ts';
import { add64, compare64, type LeaderEpoch, min64, type Offset } from '../../../common/base/int64.ts';
import type { ControlRecord } from '../control-record.ts';
import type { OffsetAndEpoch } from '../raft-client.ts';
import type { ReplicaKey, VoterSet } from '../voter-set.ts';

/** A batch of the log, as the core sees it: the core does not look into the data records. */
export interface LogEntry {
  readonly baseOffset: Offset;
  /** Inclusive. */
  readonly lastOffset: Offset;
  readonly epoch: LeaderEpoch;
  /** The records of a control batch; empty for a data batch. */
  readonly controls: readonly ControlRecord[];
  /** The content of the batch for the driver. The core passes it on and never reads it. */
  readonly payload?: unknown;
}

export interface EpochStart {
  readonly epoch: LeaderEpoch;
  readonly startOffset: Offset;
}

/**
 * The voter set that the record at `offset` defines. Offset -1: it comes from the configuration, or from the snapshot
 * that formatting wrote.
 */
export interface VoterSetAtOffset {
  readonly offset: Offset;
  readonly voters: VoterSet;
  readonly kraftVersion: number;
}

export interface LogSummaryInit {
  readonly startOffset: Offset;
  /** The epoch of the record before `startOffset`, which only a snapshot holds; 0 if the log starts at 0. */
  readonly startEpoch: LeaderEpoch;
  readonly endOffset: Offset;
  /** Ascending. */
  readonly epochs: readonly EpochStart[];
  readonly latestSnapshotId: OffsetAndEpoch | undefined;
  /** The size of the file of that snapshot. Default 0. */
  readonly latestSnapshotBytes?: number;
  /** Ascending by offset. The first one counts for all records before the second one. */
  readonly voterSets: readonly VoterSetAtOffset[];
}

/** Orders log positions as elections do: by epoch, then by offset. */
export function compareOffsetAndEpoch(a: OffsetAndEpoch, b: OffsetAndEpoch): number {
  return a.epoch - b.epoch || compare64(a.offset, b.offset);
}

/**
 * The part of the log that the core has to know: its bounds, the start of each epoch, and the voter sets. The step that
 * orders a change of the log changes the summary at once. {@link durableEndOffset} follows when the driver reports a
 * finished flush.
 */
export class LogSummary {
  startOffset: Offset;
  /** The epoch of the record before {@link startOffset}. */
  startEpoch: LeaderEpoch;
  endOffset: Offset;
  /** Everything below it has been fsynced. */
  durableEndOffset: Offset;
  /**
   * How often records were removed from the end of the log. A flush that began before the last removal does not cover
   * records that were appended after it.
   */
  truncations = 0;
  latestSnapshotId: OffsetAndEpoch | undefined;
  latestSnapshotBytes: number;
  /** The end of a snapshot whose file is corrupt. */
  corruptSnapshotOffset: Offset | undefined;
  private epochs: EpochStart[];
  private voterSets: VoterSetAtOffset[];

  constructor(init: LogSummaryInit) {
    this.startOffset = init.startOffset;
    this.startEpoch = init.startEpoch;
    this.endOffset = init.endOffset;
    this.durableEndOffset = init.endOffset;
    this.epochs = [...init.epochs];
    this.latestSnapshotId = init.latestSnapshotId;
    this.latestSnapshotBytes = init.latestSnapshotBytes ?? 0;
    this.voterSets = [...init.voterSets];
    invariant(this.voterSets.length > 0, 'voters', 'there is no first voter set');
  }

  /** The epoch of the last record, or of the snapshot if no record follows it; 0 for an empty log. */
  get lastEpoch(): LeaderEpoch {
    return this.epochs.at(-1)?.epoch ?? this.startEpoch;
  }

  get end(): OffsetAndEpoch {
    return { offset: this.endOffset, epoch: this.lastEpoch };
  }

  /** The newest voter set, committed or not. */
  get voters(): VoterSetAtOffset {
    return this.voterSets.at(-1)!;
  }

  /** Whether a record below `offset` names the replica as a voter. Those before the log's start are forgotten. */
  hadVoterBelow(replica: ReplicaKey, offset: Offset): boolean {
    return this.voterSets.some(set => set.offset >= 0 && set.offset < offset && set.voters.has(replica));
  }

  /** The voter set that the records below `offset` define. */
  votersBelow(offset: Offset): VoterSetAtOffset {
    return this.voterSets.findLast(set => set.offset < offset) ?? this.voterSets[0]!;
  }

  append(entry: LogEntry): void {
    invariant(
      entry.baseOffset === this.endOffset,
      'M3',
      () => `${entry.baseOffset} appended at ${this.endOffset}`,
    );
    invariant(
      entry.epoch >= this.lastEpoch,
      'M3',
      () => `epoch ${entry.epoch} appended after ${this.lastEpoch}`,
    );
    if (entry.epoch > this.lastEpoch || this.epochs.length === 0) {
      this.epochs.push({ epoch: entry.epoch, startOffset: entry.baseOffset });
    }
    let offset = entry.baseOffset;
    for (const control of entry.controls) {
      if (control.type === 'voters') {
        this.voterSets.push({ offset, voters: control.voters, kraftVersion: this.voters.kraftVersion });
      } else if (control.type === 'kraftVersion') {
        this.voterSets.push({ offset, voters: this.voters.voters, kraftVersion: control.level });
      }
      offset = add64(offset, 1);
    }
    this.endOffset = add64(entry.lastOffset, 1);
  }

  /**
   * Whether a replica needs a snapshot to continue on this log. `offset` is the end of its own log, `epoch` the epoch
   * of its last record.
   */
  isBehindStart(offset: Offset, epoch: LeaderEpoch): boolean {
    if (this.startOffset === 0) return false;
    return (
      offset < this.startOffset ||
      epoch < this.startEpoch ||
      (offset === this.startOffset && epoch !== this.startEpoch)
    );
  }

  flushed(endOffset: Offset, truncations: number): void {
    if (truncations !== this.truncations) return;
    if (endOffset > this.durableEndOffset) this.durableEndOffset = min64(endOffset, this.endOffset);
  }

  /** The largest epoch not above `epoch` that the log knows, and where it ends (exclusive). */
  endOffsetForEpoch(epoch: LeaderEpoch): OffsetAndEpoch {
    const { epochs } = this;
    for (let i = epochs.length - 1; i >= 0; i--) {
      const known = epochs[i]!;
      if (known.epoch <= epoch) {
        return { epoch: known.epoch, offset: epochs[i + 1]?.startOffset ?? this.endOffset };
      }
    }
    return { epoch: Math.min(epoch, this.startEpoch), offset: this.startOffset };
  }

  /** Removes the records from `offset` on. */
  truncateTo(offset: Offset): void {
    if (offset >= this.endOffset) return;
    this.endOffset = offset;
    this.durableEndOffset = min64(this.durableEndOffset, offset);
    this.truncations++;
    this.epochs = this.epochs.filter(known => known.startOffset < offset);
    this.voterSets = this.voterSets.filter((set, i) => i === 0 || set.offset < offset);
  }

  /** The records below `offset` were deleted, because a snapshot holds their content. */
  advanceStart(offset: Offset): void {
    invariant(
      offset >= this.startOffset && offset <= this.endOffset,
      'M8',
      () => `the log cannot start at ${offset}`,
    );
    if (offset === this.startOffset) return;
    this.startEpoch = this.epochs.findLast(known => known.startOffset < offset)?.epoch ?? this.startEpoch;
    this.startOffset = offset;
    const first = this.epochs.findLastIndex(known => known.startOffset <= offset);
    if (first > 0) this.epochs = this.epochs.slice(first);
    const oldest = this.voterSets.findLastIndex(set => set.offset < offset);
    if (oldest > 0) this.voterSets = this.voterSets.slice(oldest);
  }

  /** The snapshot `id` replaces the whole log. */
  replaceBySnapshot(id: OffsetAndEpoch, sizeInBytes: number, voters: VoterSetAtOffset): void {
    this.startOffset = id.offset;
    this.startEpoch = id.epoch;
    this.endOffset = id.offset;
    this.durableEndOffset = id.offset;
    this.truncations++;
    this.epochs = [];
    this.latestSnapshotId = id;
    this.latestSnapshotBytes = sizeInBytes;
    this.voterSets = [voters];
  }
}
