import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { max64, min64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { unlessFull } from '../disk/log-dir-space.ts';
import { ReplacedFile } from '../disk/replaced-file.ts';
import { MANIFEST } from '../format/log-file-names.ts';
import type { DoubtfulTxn } from '../producers/doubtful-transactions.ts';
import type { DamageFinder } from '../segment/damaged-range.ts';
import type { Damage, LogSegment } from '../segment/log-segment.ts';
import type { IndexFacts } from '../segment/segment-indexes.ts';
import type { LogState } from './log-state.ts';
import { type Kept, type KeptFacts, KeptRange } from './kept-range.ts';

type ManifestOwner = LogState & {
  readonly removals: { readonly announcedEnd: Offset };
  untilStored(write: () => Promise<boolean>): Promise<void>;
};

export interface SegmentFacts extends IndexFacts {
  readonly baseOffset: Offset;
  /** The size of the .log, if all of it was synced. */
  readonly bytes?: number | undefined;
  /** Set if the segment has corruption, or waits for a check. */
  readonly foundBy?: DamageFinder | undefined;
  /** See {@link LogSegment.undecidedOffset}. */
  readonly undecidedOffset?: Offset | undefined;
  /** See {@link LogSegment.hasLostEnd}. */
  readonly hasLostEnd?: boolean | undefined;
  /** Whether that end is an unknown range, and not corruption. Earlier releases do not record it. */
  readonly isEndUnknown?: boolean | undefined;
}

export interface LogFacts extends KeptFacts {
  /** All records below this offset were synced. If the last segment has `bytes`, it ends here. */
  readonly syncedOffset: Offset;
  /** Each append waits for an fsync, so the records below the high watermark were synced too. */
  readonly syncsAppends?: boolean | undefined;
  /** The log has copied a gap from its leader. */
  readonly hasGaps?: boolean | undefined;
  /** See {@link LogManifest.replacing}. Earlier releases do not record it. */
  readonly replacing?: readonly Offset[] | undefined;
  /** See {@link LogDamage.unsyncedFrom}. */
  readonly unsyncedFrom?: Offset | undefined;
  /** See {@link LogManifest.lostUpTo}. */
  readonly lostUpTo?: Offset | undefined;
  /** See {@link LogManifest.offloadedUpTo}. */
  readonly offloadedUpTo?: Offset | undefined;
  /** Up to this offset, a startup has read the starts of leader epochs from a log with corruption. */
  readonly learnedUpTo?: Offset | undefined;
  readonly doubtful?: readonly DoubtfulTxn[] | undefined;
  /** These files are compacted at most up to here. The cleaner checkpoint is outside, and may be about other files. */
  readonly cleanedUpTo?: Offset | undefined;
  /** See {@link LogManifest.unrecordedRemovalsEnd}. */
  readonly unrecordedRemovalsEnd?: Offset | undefined;
  /** A second record of `RemovalHistory.announcedEnd`, in case its own file is corrupt or gone. */
  readonly removedUpTo?: Offset | undefined;
  readonly segments: readonly SegmentFacts[];
}

/** `stored` is the CRC-32C of the file. `isAdopted`: the file is missing or corrupt. */
export type LoadedFacts = Omit<LogFacts, 'segments'> & {
  readonly stored: number | undefined;
  readonly isAdopted: boolean;
};

/** The file has the CRC-32C of the JSON on its first line. An offset beyond 53 bits is a string. */
function formatFacts(facts: LogFacts): Buffer {
  const json = JSON.stringify(facts, (_, value) => (typeof value === 'bigint' ? `${value}` : value));
  return Buffer.from(`${crc32c(Buffer.from(json))}\n${json}`);
}

/** Replaces the manifest of a log that is not open yet. Throws `DiskError`. */
export function writeFactsNow(disk: Disk, directory: string, facts: LogFacts): void {
  disk.replaceFileSync(`${directory}/${MANIFEST}`, formatFacts(facts));
}

/** Returns `undefined` if the checksum is wrong. */
export function parseFacts(content: Buffer): LogFacts | undefined {
  const [checksum, json] = content.toString().split('\n');
  if (!json || checksum !== `${crc32c(Buffer.from(json))}`) return undefined;
  return JSON.parse(json, (_, value) =>
    typeof value === 'string' && /^\d+$/.test(value) ? BigInt(value) : value,
  );
}

/**
 * Records the facts about one log that Kafka's files do not show, in the partition's directory. A log without the file
 * is opened as Kafka would open it. The metadata log has none.
 */
export class LogManifest {
  readonly kept: KeptRange;
  /** The end of the last records that are lost here or in the source of this log, and that no repair awaits. */
  lostUpTo: Offset;
  /** Local retention may have deleted the segments below this offset, even if they are still listed. */
  private offloadedUpTo: Offset;
  /** The base offsets of the segments that the cleaner may have replaced, so that their recorded sizes show no loss. */
  replacing: readonly Offset[] = [];
  /** Compaction draws no conclusion from the outcome of these. Every copy of the log inherits them. */
  doubtful: readonly DoubtfulTxn[];
  /**
   * Apache Kafka does not record the tombstones and markers that it removes. They may have been anywhere below this
   * offset. It only restricts the repairs of this log: other replicas must not give up records for a possibility.
   */
  unrecordedRemovalsEnd: Offset;
  /** Whether the last write has failed, or the log has closed segments and no valid file yet. */
  isOwed: boolean;
  private readonly log: ManifestOwner;
  private file: ReplacedFile | undefined;
  private lowering: Promise<void> | undefined;
  private syncedOffset: Offset;
  private syncsAppends: boolean;
  readonly learnedUpTo: Offset | undefined;
  hasGaps: boolean;
  /** The checksum of the content of the file. */
  private stored: number | undefined;

  constructor(log: ManifestOwner, facts: LoadedFacts) {
    this.log = log;
    this.syncedOffset = facts.syncedOffset;
    this.syncsAppends = facts.syncsAppends === true;
    this.hasGaps = facts.hasGaps === true;
    this.kept = new KeptRange(log, facts, () => this.writeUntilStored());
    this.lostUpTo = facts.lostUpTo ?? 0;
    this.offloadedUpTo = facts.offloadedUpTo ?? 0;
    this.learnedUpTo = facts.learnedUpTo;
    this.doubtful = facts.doubtful ?? [];
    this.unrecordedRemovalsEnd = facts.unrecordedRemovalsEnd ?? 0;
    this.stored = facts.stored;
    this.isOwed = facts.isAdopted && log.segments.size > 1;
  }

  /** The range for a follower that is about to empty its log. The tier may lack the records that this log has lost. */
  get keptWhenEmptied(): Kept {
    const { log, kept, lostUpTo } = this;
    if (!log.config.remoteStorageEnable || lostUpTo <= log.logStartOffset) return kept.offsets;
    return { keptStart: kept.deletedBelow, keptEnd: max64(lostUpTo, kept.offsets.keptEnd) };
  }

  /** Takes the facts that the batches do not show from `other`, whose log this one replaces. */
  inherit(other: LogManifest): void {
    this.kept.offsets = other.kept.offsets;
    this.kept.releasedUpTo = other.kept.releasedUpTo;
    this.addLoss(other.lostUpTo);
    this.unrecordedRemovalsEnd = other.unrecordedRemovalsEnd;
    this.addDoubtful(other.doubtful);
  }

  /** Whether the leader epoch that seems to end at `endOffset` may end below `offset`, inside a corrupt range. */
  mayHideEpochStart(endOffset: Offset, offset: Offset): boolean {
    if (endOffset > (this.learnedUpTo ?? 0)) return false;
    return this.log.damage
      .overlapping(sub64(endOffset, 1), endOffset)
      .some(each => each.firstOffset < offset);
  }

  /** Whether only the tier or the backup can tell which leader epochs begin in a range. */
  hasLostEpochsOf({ endOffset, kind, isUnsynced }: Damage): boolean {
    const { environment, topicPartition } = this.log;
    if (endOffset > (this.learnedUpTo ?? 0) || kind === 'epoch' || isUnsynced) return false;
    return environment.damage?.isOnlyReplica(topicPartition) === true;
  }

  /** Returns whether any is new. The next write stores them. */
  addDoubtful(more: readonly DoubtfulTxn[] = []): boolean {
    if (more.length === 0) return false;
    const keyOf = (txn: DoubtfulTxn): string =>
      `${txn.producerId} ${txn.firstOffset} ${txn.endOffset} ${txn.hasEnded}`;
    const known = new Set(this.doubtful.map(keyOf));
    const added = more.filter(txn => txn.endOffset > this.log.logStartOffset && !known.has(keyOf(txn)));
    this.doubtful = [...this.doubtful, ...added];
    return added.length > 0;
  }

  /** Other records will get the offsets from `offset` on, so no transaction is known to have ended there. */
  limitDoubtful(offset: Offset): void {
    if (this.doubtful.every(({ endOffset }) => endOffset <= offset)) return;
    this.doubtful = this.doubtful
      .filter(({ firstOffset }) => firstOffset < offset)
      .map(txn => (txn.endOffset > offset ? { ...txn, endOffset: offset, hasEnded: false } : txn));
    void this.write();
  }

  /** Returns whether it is new. The next write stores it. */
  addLoss(endOffset: Offset = 0): boolean {
    if (endOffset <= this.lostUpTo) return false;
    this.lostUpTo = endOffset;
    return true;
  }

  /** Resolves as {@link write} does. */
  beforeOffload(upTo: Offset): Promise<boolean> {
    this.offloadedUpTo = upTo;
    return this.write();
  }

  onGapCopied(): void {
    if (this.hasGaps) return;
    this.hasGaps = true;
    void this.write();
  }

  onAppended(syncsAppends: boolean): void {
    if (syncsAppends === this.syncsAppends) return;
    this.syncsAppends = syncsAppends;
    void this.write();
  }

  /** Call it before a truncation. New records must not be written at `offset` until the result has resolved. */
  truncateTo(offset: Offset): Promise<void> | undefined {
    this.lostUpTo = min64(this.lostUpTo, offset);
    this.offloadedUpTo = min64(this.offloadedUpTo, offset);
    this.kept.releasedUpTo = min64(this.kept.releasedUpTo, offset);
    if (this.syncedOffset <= offset) return this.lowering;
    this.syncedOffset = offset;
    this.log.lowerRecoveryPoint(offset);
    if (this.stored !== undefined || this.file !== undefined)
      this.lowering = this.log.untilStored(() => this.write());
    return this.lowering;
  }

  /** Resolves with whether the current facts are on disk. They are not if the disk is full or has failed. */
  async write(): Promise<boolean> {
    const { log } = this;
    const isDirectoryGone = (): boolean => log.isClosed || log.dir.isOffline;
    this.file ??= new ReplacedFile(log.environment.disk, `${log.directory}/${MANIFEST}`);
    try {
      await this.file.replace(() => {
        const content = isDirectoryGone() ? undefined : this.changedContent();
        const onReplaced = (): void => {
          this.stored = crc32c(content!);
        };
        return content && { content, onReplaced, isDirectoryGone };
      });
      this.isOwed = false;
      return !log.dir.isOffline;
    } catch (error) {
      this.isOwed = true;
      if (!log.isClosed) log.dir.roomError(error);
      return false;
    }
  }

  /** A log that is closed before the disk has room tries once more in {@link writeAtClose}. */
  private writeUntilStored(): void {
    this.log.untilStored(() => this.write()).catch(() => {});
  }

  /** Writes any last change on the event loop, in the turn in which the synced log is closed. Throws `DiskError`. */
  writeAtClose(): void {
    const { log } = this;
    const { environment, damage } = log;
    this.syncedOffset = log.logEndOffset;
    this.replacing = [];
    const content = this.changedContent();
    if (content === undefined) return;
    const write = (): void => environment.disk.replaceFileSync(`${log.directory}/${MANIFEST}`, content);
    // After a clean stop, only the manifest shows that an unknown range was not synced.
    if (damage.unsyncedFrom === undefined) unlessFull(write);
    else write();
  }

  private changedContent(): Buffer | undefined {
    const { log, kept, stored, syncsAppends, hasGaps, learnedUpTo, replacing, unrecordedRemovalsEnd } = this;
    const { environment, damage } = log;
    const isNew = log.stagedEndOffset === 0 && stored === undefined && this.lostUpTo === 0;
    if (environment.damage === undefined || isNew) return undefined;
    const syncedOffset = min64(max64(this.syncedOffset, log.recoveryPoint), log.stagedEndOffset);
    this.syncedOffset = syncedOffset;
    const segments = log.segments.all.map((segment, slot, all) =>
      this.factsOf(segment, (all[slot + 1]?.baseOffset ?? log.stagedEndOffset) <= syncedOffset),
    );
    const { unsyncedFrom } = damage;
    const doubtful = this.doubtful.filter(({ endOffset }) => endOffset > log.logStartOffset);
    const content = formatFacts({
      syncedOffset,
      syncsAppends,
      hasGaps,
      replacing,
      unsyncedFrom,
      ...(kept.exists && kept.offsets),
      releasedUpTo: kept.releasedUpTo || undefined,
      lostUpTo: this.lostUpTo > log.logStartOffset ? this.lostUpTo : undefined,
      offloadedUpTo: this.offloadedUpTo || undefined,
      learnedUpTo,
      doubtful: doubtful.length > 0 ? doubtful : undefined,
      cleanedUpTo: log.cleanerCheckpoint ?? 0,
      unrecordedRemovalsEnd: unrecordedRemovalsEnd > log.logStartOffset ? unrecordedRemovalsEnd : undefined,
      removedUpTo: log.removals.announcedEnd || undefined,
      segments,
    });
    return crc32c(content) === stored ? undefined : content;
  }

  private factsOf(segment: LogSegment, isSynced: boolean): SegmentFacts {
    const foundBy = this.log.damage.finderOf(segment);
    return {
      baseOffset: segment.baseOffset,
      ...(isSynced && { bytes: segment.writtenBytes, ...segment.indexes.facts }),
      ...(foundBy && { foundBy, undecidedOffset: segment.undecidedOffset, hasLostEnd: segment.hasLostEnd }),
      ...(segment.hasLostEnd && { isEndUnknown: segment.damage.at(-1)!.isUnsynced === true }),
    };
  }
}
