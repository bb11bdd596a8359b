import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { max64, min64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { unlessFull } from '../disk/log-dir-space.ts';
import { type NextContent, ReplacedFile } from '../disk/replaced-file.ts';
import { MANIFEST } from '../format/log-file-names.ts';
import type { CorruptionFinder } from '../segment/corrupt-range.ts';
import type { Corruption, LogSegment } from '../segment/log-segment.ts';
import type { OffsetSum } from '../segment/offset-sum.ts';
import type { IndexFacts } from '../segment/segment-indexes.ts';
import type { LogState } from './log-state.ts';

type ManifestOwner = LogState & {
  untilStored(write: () => Promise<boolean>): Promise<void>;
};

export interface SegmentFacts extends IndexFacts {
  readonly baseOffset: Offset;
  /** The size of the .log, if all of it was synced. */
  readonly bytes?: number | undefined;
  /** See {@link LogSegment.recordsWrittenMs}. It holds for the size `bytes`. */
  readonly writtenMs?: number | undefined;
  /** Only in a log that may have gaps. It may include unsynced batches. */
  readonly offsetSum?: OffsetSum | undefined;
  /** Set if the segment has corruption, or waits for a check. */
  readonly foundBy?: CorruptionFinder | undefined;
  /** See {@link LogSegment.undecidedOffset}. */
  readonly undecidedOffset?: Offset | undefined;
  /** See {@link LogSegment.hasLostEnd}. */
  readonly hasLostEnd?: boolean | undefined;
  /** Whether that end is an unknown range, and not corruption. Earlier releases do not record it. */
  readonly isEndUnknown?: boolean | undefined;
}

export interface LogFacts {
  /** All records below this offset were synced. If the last segment has `bytes`, it ends here. */
  readonly syncedOffset: Offset;
  /** Each append waits for an fsync, so the records below the high watermark were synced too. */
  readonly syncsAppends?: boolean | undefined;
  /** The log was compacted, has copied a gap from its leader, or has given up lost records. */
  readonly hasGaps?: boolean | undefined;
  /** See {@link LogManifest.replacing}. Earlier releases do not record it. */
  readonly replacing?: readonly Offset[] | undefined;
  /** See {@link LogManifest.dueOffset}. */
  readonly dueOffset?: Offset | undefined;
  /** See {@link LogManifest.tombstonesDueMs}. */
  readonly tombstonesDueMs?: number | undefined;
  /** See {@link LogCorruption.unsyncedFrom}. */
  readonly unsyncedFrom?: Offset | undefined;
  /** Up to this offset, a startup has read the starts of leader epochs from a log with corruption. */
  readonly learnedUpTo?: Offset | undefined;
  /** See {@link LogManifest.recordStart}. */
  readonly startOffset?: Offset | undefined;
  /** Records that an earlier release protects: see `earlier-protection.ts`. */
  readonly keptStart?: Offset | undefined;
  readonly keptEnd?: Offset | undefined;
  readonly doubtful?: readonly { readonly endOffset: Offset }[] | undefined;
  readonly segments: readonly SegmentFacts[];
}

/** `stored` is the CRC-32C of the file. `isOwed`: see {@link LogManifest.isOwed}. */
export type LoadedFacts = Omit<LogFacts, 'segments'> & {
  readonly stored: number | undefined;
  readonly isOwed: boolean;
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
  /** The base offsets of the segments that the cleaner may have replaced, so that their recorded sizes show no loss. */
  replacing: readonly Offset[] = [];
  /** See `UnifiedLog.requestCompaction`. It is met when the cleaner's checkpoint has reached it. */
  dueOffset: Offset;
  /** When the log is compacted again for the sake of the tombstones that the last cleaning has kept. Wall clock, ms. */
  tombstonesDueMs: number | undefined;
  /** Whether the file must be written soon: the last write has failed, or the file is missing or outdated. */
  isOwed: boolean;
  private readonly log: ManifestOwner;
  private file: ReplacedFile | undefined;
  private lowering: Promise<void> | undefined;
  private syncedOffset: Offset;
  private syncsAppends: boolean;
  private startOffset: Offset | undefined;
  readonly learnedUpTo: Offset | undefined;
  hasGaps: boolean;
  /** See `protectedStart`. It is recorded until the checkpoint of the log start offsets is as low. */
  private readonly keptStart: Offset | undefined;
  /** The checksum of the content of the file. */
  private stored: number | undefined;

  constructor(log: ManifestOwner, facts: LoadedFacts) {
    this.log = log;
    this.syncedOffset = facts.syncedOffset;
    this.syncsAppends = facts.syncsAppends === true;
    this.startOffset = facts.startOffset;
    this.hasGaps = facts.hasGaps === true;
    this.learnedUpTo = facts.learnedUpTo;
    this.dueOffset = facts.dueOffset ?? 0;
    this.tombstonesDueMs = facts.tombstonesDueMs;
    this.keptStart = facts.keptStart;
    this.stored = facts.stored;
    this.isOwed = facts.isOwed;
  }

  get mayHaveGaps(): boolean {
    return this.hasGaps || this.log.mayBeCompacted;
  }

  /** Whether the leader epoch that seems to end at `endOffset` may end below `offset`, inside a corrupt range. */
  mayHideEpochStart(endOffset: Offset, offset: Offset): boolean {
    if (endOffset > (this.learnedUpTo ?? 0)) return false;
    return this.log.corruption
      .overlapping(sub64(endOffset, 1), endOffset)
      .some(each => each.firstOffset < offset);
  }

  /** Whether only the tier or the backup can tell which leader epochs begin in a range. */
  hasLostEpochsOf({ endOffset, kind, isUnsynced }: Corruption): boolean {
    const { environment, topicPartition } = this.log;
    if (endOffset > (this.learnedUpTo ?? 0) || kind === 'epoch' || isUnsynced) return false;
    return environment.corruption?.isOnlyReplica(topicPartition) === true;
  }

  onGapCopied(): void {
    if (this.hasGaps) return;
    this.hasGaps = true;
    void this.write();
  }

  /** A journal shows more than this fact does, so with `isJournaled` it can wait for the next write of the file. */
  onAppended(syncsAppends: boolean, isJournaled = false): void {
    if (syncsAppends === this.syncsAppends) return;
    this.syncsAppends = syncsAppends;
    if (!isJournaled) void this.write();
  }

  /** Call it at the start of a log whose appends will not be synced. They must wait for the result. */
  endSyncedAppends(): Promise<void> | undefined {
    if (!this.syncsAppends) return undefined;
    this.syncsAppends = false;
    return this.log.untilStored(() => this.write());
  }

  /** Stores the log start offset in the partition's folder, because its checkpoint stays behind if the folder moves. */
  async recordStart(): Promise<boolean> {
    const { logStartOffset, segments } = this.log;
    this.startOffset = logStartOffset;
    return logStartOffset <= (segments.first?.baseOffset ?? 0) || this.write();
  }

  /** Call it before a truncation. New records must not be written at `offset` until the result has resolved. */
  truncateTo(offset: Offset): Promise<void> | undefined {
    if (max64(this.syncedOffset, this.startOffset ?? 0) <= offset) return this.lowering;
    this.syncedOffset = min64(this.syncedOffset, offset);
    this.startOffset &&= min64(this.startOffset, offset);
    this.log.lowerRecoveryPoint(offset);
    if (this.stored !== undefined || this.file !== undefined)
      this.lowering = this.log.untilStored(() => this.write());
    return this.lowering;
  }

  /** Resolves with whether the current facts are on disk. They are not if the disk is full or has failed. */
  async write(): Promise<boolean> {
    const { log } = this;
    const { disk, runtime } = log.environment;
    const file = this.file ?? new ReplacedFile(disk, `${log.directory}/${MANIFEST}`);
    this.file = file;
    const isOver = runtime.turns.background.begin();
    try {
      await log.dir.manifestWrites.run(async () => {
        if (isOver()) await runtime.turns.background.next();
        await file.replace(() => this.nextContent());
      });
      this.isOwed = false;
      return !log.dir.isOffline;
    } catch (error) {
      this.isOwed = true;
      if (!log.isClosed) log.dir.roomError(error);
      return false;
    }
  }

  /** Writes any last change on the event loop, in the turn in which the synced log is closed. Throws `DiskError`. */
  writeAtClose(): void {
    const { log } = this;
    const { environment, corruption } = log;
    this.syncedOffset = log.logEndOffset;
    this.replacing = [];
    const content = this.changedContent();
    if (content === undefined) return;
    const write = (): void => environment.disk.replaceFileSync(`${log.directory}/${MANIFEST}`, content);
    // After a clean stop, only the manifest shows that an unknown range was not synced.
    if (corruption.unsyncedFrom === undefined) unlessFull(write);
    else write();
  }

  private nextContent(): NextContent | undefined {
    const isDirectoryGone = (): boolean => this.log.isClosed || this.log.dir.isOffline;
    const content = isDirectoryGone() ? undefined : this.changedContent();
    const onReplaced = (): void => {
      this.stored = crc32c(content!);
    };
    return content && { content, onReplaced, isDirectoryGone };
  }

  private changedContent(): Buffer | undefined {
    const { log, stored, syncsAppends, hasGaps, learnedUpTo, replacing } = this;
    const { environment, corruption } = log;
    const isNew = log.stagedEndOffset === 0 && stored === undefined;
    if (environment.corruption === undefined || isNew) return undefined;
    const syncedOffset = min64(max64(this.syncedOffset, log.recoveryPoint), log.stagedEndOffset);
    this.syncedOffset = syncedOffset;
    const segments = log.segments.all.map((segment, slot, all) =>
      this.factsOf(segment, (all[slot + 1]?.baseOffset ?? log.stagedEndOffset) <= syncedOffset),
    );
    const { unsyncedFrom } = corruption;
    const startOffset = min64(this.startOffset ?? 0, log.logStartOffset);
    const content = formatFacts({
      syncedOffset,
      syncsAppends,
      hasGaps,
      replacing,
      dueOffset: this.dueOffset || undefined,
      tombstonesDueMs: this.tombstonesDueMs,
      unsyncedFrom,
      learnedUpTo,
      startOffset: startOffset > log.segments.first!.baseOffset ? startOffset : undefined,
      keptStart: (log.checkpointedStartOffset ?? 0) > log.logStartOffset ? this.keptStart : undefined,
      segments,
    });
    return crc32c(content) === stored ? undefined : content;
  }

  private factsOf(segment: LogSegment, isSynced: boolean): SegmentFacts {
    const foundBy = this.log.corruption.finderOf(segment);
    return {
      baseOffset: segment.baseOffset,
      ...(isSynced && {
        bytes: segment.writtenBytes,
        writtenMs: segment.recordsWrittenMs,
        ...segment.indexes.facts,
      }),
      ...(this.mayHaveGaps && segment.offsetSum.bytes > 0 && { offsetSum: segment.offsetSum }),
      ...(foundBy && { foundBy, undecidedOffset: segment.undecidedOffset, hasLostEnd: segment.hasLostEnd }),
      ...(segment.hasLostEnd && { isEndUnknown: segment.corruption.at(-1)!.isUnsynced === true }),
    };
  }
}
