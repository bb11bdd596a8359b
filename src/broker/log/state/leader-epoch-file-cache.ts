import { countWhile } from '../../../common/base/collections/count-while.ts';
import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import type { LeaderEpoch, Offset } from '../../../common/base/int64.ts';
import { INT64_MAX, max64, min64, parseInt64 } from '../../../common/base/int64.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { CheckpointFile, CorruptCheckpointError } from '../disk/checkpoint-file.ts';
import { type NextContent, ReplacedFile } from '../disk/replaced-file.ts';

/** Shows that a file had a checksum, even if that is corrupt. See {@link withChecksum}. */
const CHECKSUM_TRACE = /[ \t]{2}/;
const ENTRY = /^\s*(\d{1,10})\s+(\S+)\s*$/;

export interface EpochEntry {
  readonly epoch: LeaderEpoch;
  readonly startOffset: Offset;
}

/** Offsets whose batches have one leader epoch. */
interface EpochRun extends EpochEntry {
  /** Exclusive. */
  readonly endOffset: Offset;
}

export interface OffsetAndEpoch {
  /** The end offset of the epoch, exclusive. */
  readonly offset: Offset;
  readonly leaderEpoch: LeaderEpoch;
}

/**
 * The start offset of each leader epoch, kept in `leader-epoch-checkpoint` with one `epoch startOffset` per line.
 * Epochs and start offsets both strictly increase (S11).
 *
 * Changes are written by {@link persist}, not immediately. Entries that are lost in a crash are restored by recovery,
 * because each batch above the recovery point carries its epoch.
 */
export class LeaderEpochFileCache {
  readonly path: string;
  private readonly disk: Disk;
  private epochs: EpochEntry[] = [];
  /** See {@link announce}. */
  private announced: readonly EpochEntry[] = [];
  private readonly file: ReplacedFile;
  private changed = false;
  /** An asynchronous write of the file is in progress. */
  private isReplacing = false;
  private fileExists: boolean;

  constructor(disk: Disk, path: string, fileExists: boolean) {
    this.disk = disk;
    this.path = path;
    this.file = new ReplacedFile(disk, path);
    this.fileExists = fileExists;
  }

  /** Reads the file. If it is corrupt, throws {@link CorruptCheckpointError} and leaves the cache empty. */
  load(): void {
    this.epochs = [];
    if (!this.fileExists) return;
    if (this.disk.statSync(this.path) === undefined) return;
    const content = this.disk.readFileSync(this.path);
    const entries = parseEpochs(content, this.path);
    const text = content.toString('latin1');
    if (
      CHECKSUM_TRACE.test(text) &&
      !content.equals(addChecksum(Buffer.from(`${text.trimEnd()}\n`, 'latin1')))
    )
      throw new CorruptCheckpointError(this.path, 'its checksum is wrong');
    this.epochs = entries;
  }

  get entries(): readonly EpochEntry[] {
    return this.epochs;
  }

  /** Whether epochs and start offsets both strictly increase (S11). */
  get isOrdered(): boolean {
    return areOrdered(this.epochs);
  }

  get isDirty(): boolean {
    return this.changed;
  }

  get latest(): EpochEntry | undefined {
    return this.epochs[this.epochs.length - 1];
  }

  get latestEpoch(): LeaderEpoch | undefined {
    return this.latest?.epoch;
  }

  get earliest(): EpochEntry | undefined {
    return this.epochs[0];
  }

  /**
   * Records that `epoch` starts at `startOffset`. Removes later entries that contradict it, with a higher epoch or with
   * a start offset at or above `startOffset`. An epoch that is already known keeps its start offset.
   */
  assign(epoch: LeaderEpoch, startOffset: Offset): void {
    const { latest } = this;
    if (latest !== undefined && latest.epoch === epoch && latest.startOffset <= startOffset) return;
    this.changed = true;
    this.epochs.length =
      this.epochs.findLastIndex(each => each.epoch < epoch && each.startOffset < startOffset) + 1;
    this.epochs.push({ epoch, startOffset });
  }

  /**
   * Returns the highest known epoch that is not above `epoch`, with its end offset: the start of the next epoch, or
   * `logEndOffset` for the latest one. `undefined` if `epoch` is above all known epochs, or if none is known.
   */
  endOffsetFor(epoch: LeaderEpoch, logEndOffset: Offset): OffsetAndEpoch | undefined {
    const { latest } = this;
    if (epoch < 0 || latest === undefined || epoch > latest.epoch) return undefined;
    if (epoch === latest.epoch) return { leaderEpoch: epoch, offset: logEndOffset };
    const higher = this.countUpTo('epoch', epoch);
    const floor = this.epochs[higher - 1];
    return { leaderEpoch: floor?.epoch ?? epoch, offset: this.epochs[higher]!.startOffset };
  }

  /** The leader epoch of the record at `offset`. */
  epochForOffset(offset: Offset): LeaderEpoch | undefined {
    const count = this.countUpTo('startOffset', offset);
    return count === 0 ? undefined : this.epochs[count - 1]!.epoch;
  }

  /** The number of entries whose `field` is at most `limit`. */
  private countUpTo(field: keyof EpochEntry, limit: LeaderEpoch | Offset): number {
    const { epochs } = this;
    return countWhile(epochs.length, slot => epochs[slot]![field] <= limit);
  }

  /**
   * Gives the offsets of `run` its epoch. Earlier offsets then have at most that epoch, and later ones at least.
   * Returns whether that is a change. It refuses an epoch beyond those of the neighbouring entries, or above the latest
   * one: one wrong entry does not explain that.
   */
  correct({ epoch, startOffset, endOffset }: EpochRun): boolean {
    const { epochs } = this;
    const lowest = epochs.filter(each => each.startOffset < endOffset).at(-2)?.epoch ?? 0;
    const highest = epochs.find(each => each.startOffset > startOffset) ?? this.latest;
    if (highest === undefined || epoch < lowest || epoch > highest.epoch) return false;
    const higher = epochs.filter(each => each.epoch > epoch);
    const corrected = [
      ...epochs.filter(each => each.epoch < epoch && each.startOffset < startOffset),
      { epoch, startOffset: min64(startOffset, epochs.find(each => each.epoch >= epoch)!.startOffset) },
      ...epochsBetween(higher, endOffset, INT64_MAX),
    ];
    if (formatEpochs(corrected).equals(formatEpochs(epochs))) return false;
    this.epochs = corrected;
    this.changed = true;
    return true;
  }

  /** Removes the epochs that start at `endOffset` or above, after the log was truncated there. */
  truncateFromEnd(endOffset: Offset): void {
    const length = this.epochs.findLastIndex(each => each.startOffset < endOffset) + 1;
    if (length === this.epochs.length) return;
    this.epochs.length = length;
    this.changed = true;
  }

  /**
   * Removes the epochs that end at or below `startOffset`, the new start of the log. The epoch of that offset then
   * starts there.
   */
  truncateFromStart(startOffset: Offset): void {
    let removed = 0;
    while (removed < this.epochs.length && this.epochs[removed]!.startOffset <= startOffset) removed++;
    if (removed === 0) return;
    const inForce = this.epochs[removed - 1]!;
    if (removed === 1 && inForce.startOffset === startOffset) return;
    this.epochs.splice(0, removed, { epoch: inForce.epoch, startOffset });
    this.changed = true;
  }

  /**
   * Puts the entries of `history` that start below the known ones in front of them. Returns `false` and changes nothing
   * if `history` is out of order or contradicts a known entry.
   */
  prepend(history: readonly EpochEntry[]): boolean {
    const { earliest } = this;
    // Apache Kafka may list an epoch without records, with the start offset of the next one.
    const entries = history.filter(({ startOffset }, slot) => history[slot + 1]?.startOffset !== startOffset);
    const older = entries.filter(
      ({ startOffset }) => earliest === undefined || startOffset < earliest.startOffset,
    );
    const agrees = entries
      .slice(older.length)
      .every(each => this.epochForOffset(each.startOffset) === each.epoch);
    const last = older.at(-1);
    if (
      !areOrdered(entries) ||
      !agrees ||
      (last?.epoch ?? -1) > (earliest?.epoch ?? Number.POSITIVE_INFINITY)
    )
      return false;
    if (last === undefined) return true;
    this.epochs = [...older, ...this.epochs.slice(last.epoch === earliest?.epoch ? 1 : 0)];
    this.changed = true;
    return true;
  }

  /**
   * Lets the file have `entries` for as long as the cache is empty, until {@link clear}. A log that is about to
   * continue after a remote segment needs its epochs on disk first.
   */
  announce(entries: readonly EpochEntry[]): void {
    this.announced = entries;
    this.changed = true;
  }

  clear(): void {
    if (this.stored.length === 0) return;
    this.epochs = [];
    this.announced = [];
    this.changed = true;
  }

  /** Writes the file on the event loop, if there are changes. */
  persist(): void {
    if (!this.changed && !this.isReplacing) return;
    if (this.stored.length > 0 || this.fileExists) {
      this.file.replaceNow(withChecksum(this.stored));
      this.fileExists = true;
    }
    this.isReplacing = false;
    this.changed = false;
  }

  /**
   * As {@link persist}, off the event loop. Stops as soon as `isLogThere` returns false, because
   * another partition may have a directory of the same name by then. Resolves when the file is on disk; rejects with a
   * `DiskError`.
   */
  async persistAside(isLogThere: () => boolean): Promise<void> {
    try {
      await this.file.replace(() => (isLogThere() ? this.nextContent(isLogThere) : undefined));
    } catch (error) {
      this.changed = true;
      throw error;
    }
  }

  private nextContent(isLogThere: () => boolean): NextContent | undefined {
    if (!this.changed) return undefined;
    this.changed = false;
    if (this.stored.length === 0 && !this.fileExists) return undefined;
    this.fileExists = true;
    this.isReplacing = true;
    const onReplaced = (): void => {
      this.isReplacing = false;
    };
    return { content: withChecksum(this.stored), onReplaced, isDirectoryGone: () => !isLogThere() };
  }

  /** The entries for the file. */
  private get stored(): readonly EpochEntry[] {
    return this.epochs.length > 0 ? this.epochs : this.announced;
  }
}

function areOrdered(entries: readonly EpochEntry[]): boolean {
  return entries.every((entry, slot) => {
    const before = entries[slot - 1];
    return before === undefined || (entry.epoch > before.epoch && entry.startOffset > before.startOffset);
  });
}

/** The epochs that have records in [`from`, `to`). None of them starts below `from`. */
export function epochsBetween(entries: readonly EpochEntry[], from: Offset, to: Offset): EpochEntry[] {
  return entries
    .map(({ epoch, startOffset }) => ({ epoch, startOffset: max64(startOffset, from) }))
    .filter(({ startOffset }, slot, all) => startOffset < to && startOffset !== all[slot + 1]?.startOffset);
}

/** The content of a `leader-epoch-checkpoint` with `entries`. */
export function formatEpochs(entries: readonly EpochEntry[]): Buffer {
  return CheckpointFile.format(entries.map(({ epoch, startOffset }) => `${epoch} ${startOffset}`));
}

/**
 * As {@link formatEpochs}, with the CRC-32C of that content at the end of the last entry: a space for each 0, and a tab
 * for each 1. Apache Kafka and earlier releases ignore white space there, and would refuse or misread anything else.
 */
export function withChecksum(entries: readonly EpochEntry[]): Buffer {
  return entries.length === 0 ? formatEpochs(entries) : addChecksum(formatEpochs(entries));
}

function addChecksum(content: Buffer): Buffer {
  const bits = crc32c(content).toString(2).padStart(32, '0');
  const blanks = Buffer.from(`${bits.replaceAll('0', ' ').replaceAll('1', '\t')}\n`);
  return Buffer.concat([content.subarray(0, -1), blanks]);
}

/** Reads the content of a `leader-epoch-checkpoint`. Throws {@link CorruptCheckpointError}, which names it `name`. */
export function parseEpochs(content: Buffer, name: string): EpochEntry[] {
  const read: EpochEntry[] = [];
  for (const line of CheckpointFile.parse(content, name)) {
    const fields = ENTRY.exec(line);
    const epoch = Number(fields?.[1]);
    const startOffset = (fields && parseInt64(fields[2]!)) ?? -1;
    const last = read[read.length - 1];
    if (startOffset < 0 || (last !== undefined && (epoch <= last.epoch || startOffset <= last.startOffset)))
      throw new CorruptCheckpointError(name, `'${line}' is not an entry in order`);
    read.push({ epoch, startOffset });
  }
  return read;
}
