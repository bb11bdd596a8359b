import { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import { min64, type Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { LogDamage } from '../damage/log-damage.ts';
import type { LogDirectoryState, LogEnvironment } from '../log-environment.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogSegments } from '../segment/log-segments.ts';
import { cutAt, skipBelow } from './batch-cuts.ts';
import { DiskReader } from './disk-reader.ts';
import {
  type FetchIsolation,
  type FetchSlice,
  LoadedSlice,
  type LogOffsetMetadata,
} from './fetch-data-info.ts';
import type { TailCacheOfLog } from './tail-cache.ts';

export interface ReadPlan {
  readonly fetchOffset: LogOffsetMetadata;
  readonly slices: readonly FetchSlice[];
  readonly sizeInBytes: number;
  /** An offset above all records of the slices. Except with `txnCommitted` it may simply be the `maxOffset` of the plan. */
  readonly upperBound: Offset;
}

/** Plans the reads of one log: from the tail cache if it holds the start offset, else one read from disk. */
export class LogReader {
  private readonly directory: LogDirectoryState;
  private readonly segments: LogSegments;
  private readonly tail: TailCacheOfLog;
  private readonly disk: DiskReader;
  private readonly damage: LogDamage;

  constructor(
    environment: LogEnvironment,
    directory: LogDirectoryState,
    segments: LogSegments,
    tail: TailCacheOfLog,
    logEndOffset: () => Offset,
    damage: LogDamage,
  ) {
    this.directory = directory;
    this.segments = segments;
    this.tail = tail;
    this.damage = damage;
    this.disk = new DiskReader(environment, directory, segments, logEndOffset, damage);
  }

  /** Forgets where earlier reads ended. To be called when the log was changed other than by an append. */
  forgetPlaces(): void {
    this.disk.forgetHints();
  }

  /**
   * Plans to read the batches from the one that holds `startOffset` up to the first that ends at `maxOffset` or above
   * (not included). With the isolation `txnCommitted`, no slice reads past `upperBound`.
   */
  plan(
    startOffset: Offset,
    maxBytes: number,
    maxOffset: Offset,
    minOneMessage: boolean,
    isolation: FetchIsolation,
  ): ReadPlan {
    return (
      this.planCached(startOffset, maxBytes, maxOffset, minOneMessage) ??
      this.planCold(startOffset, maxBytes, maxOffset, minOneMessage, isolation)
    );
  }

  /** The position of `offset` in its segment: exact if the tail cache holds the batch, else that of an index entry. */
  offsetMetadata(offset: Offset, logEndOffset: Offset): LogOffsetMetadata {
    const { active } = this.segments;
    if (offset >= logEndOffset) {
      return { offset, segmentBaseOffset: active.baseOffset, relativePositionInSegment: active.writtenBytes };
    }
    const entry = this.tail.at(this.tail.find(offset));
    if (entry !== undefined) {
      return {
        offset,
        segmentBaseOffset: entry.segment.baseOffset,
        relativePositionInSegment: entry.position,
      };
    }
    const segment = this.segments.floor(offset) ?? active;
    const position = segment.writtenBytes === 0 ? 0 : this.floorPosition(segment, offset);
    return { offset, segmentBaseOffset: segment.baseOffset, relativePositionInSegment: position };
  }

  private planCached(
    startOffset: Offset,
    maxBytes: number,
    maxOffset: Offset,
    minOneMessage: boolean,
  ): ReadPlan | undefined {
    const { tail } = this;
    let slot = tail.find(startOffset);
    if (slot < 0) return undefined;
    let entry = tail.at(slot)!;
    const skipped = skipBelow(entry.records, startOffset);
    const fetchOffset = {
      offset: startOffset,
      segmentBaseOffset: entry.segment.baseOffset,
      relativePositionInSegment: entry.position + skipped,
    };
    const slices: FetchSlice[] = [];
    let from = skipped;
    let taken = 0;
    let upperBound = startOffset;
    for (;;) {
      const { records } = entry;
      let end = records.length;
      if (entry.nextOffset > maxOffset || taken + end - from > maxBytes) {
        end = cutAt(records, from, maxBytes - taken, maxOffset, minOneMessage && taken === 0);
      }
      if (end > from) {
        slices.push(
          new LoadedSlice(from === 0 && end === records.length ? records : records.subarray(from, end)),
        );
        taken += end - from;
        upperBound = end === records.length ? entry.nextOffset : min64(entry.nextOffset, maxOffset);
      }
      if (end < records.length) break;
      const next = tail.at(++slot);
      if (next === undefined) break;
      entry = next;
      from = 0;
    }
    return { fetchOffset, slices, sizeInBytes: taken, upperBound };
  }

  private planCold(
    startOffset: Offset,
    maxBytes: number,
    maxOffset: Offset,
    minOneMessage: boolean,
    isolation: FetchIsolation,
  ): ReadPlan {
    const isBounded = isolation === 'txnCommitted';
    const hinted = this.disk.hintFor(startOffset);
    let segment = hinted?.segment ?? this.segments.floor(startOffset);
    if (segment === undefined)
      throw new KafkaError(Errors.OFFSET_OUT_OF_RANGE, `no segment holds offset ${startOffset}`);
    let position =
      hinted?.position ?? (segment.writtenBytes === 0 ? 0 : this.floorPosition(segment, startOffset));
    // On a slow disk, waiting for the index takes less time than reading the segment from its start.
    const awaitsIndex =
      hinted === undefined && segment.indexes.preparing !== undefined && segment.log.diskState.defers;
    if (awaitsIndex)
      return this.planAfterIndex(segment, startOffset, maxBytes, maxOffset, minOneMessage, isolation);
    // If no batch at the end of the segment holds the offset (after compaction, for example), start in the next one.
    while (
      position >= segment.writtenBytes ||
      (hinted === undefined && this.endsBelow(segment, startOffset))
    ) {
      const next = this.segments.higher(segment.baseOffset);
      if (next === undefined) break;
      this.damage.checkGap(segment, startOffset);
      segment = next;
      position = 0;
    }
    const fetchOffset = {
      offset: startOffset,
      segmentBaseOffset: segment.baseOffset,
      relativePositionInSegment: position,
    };
    const sizeInBytes = Math.min(maxBytes, segment.writtenBytes - position);
    if (sizeInBytes <= 0 && !minOneMessage)
      return { fetchOffset, slices: [], sizeInBytes: 0, upperBound: startOffset };
    // With a hint, `position` is exact. Without one it comes from an index entry, somewhat before the batch.
    let upperBound = maxOffset;
    if (isBounded) {
      upperBound =
        hinted !== undefined
          ? this.upperBound(segment, position + sizeInBytes, maxOffset)
          : this.upperBoundFrom(segment, startOffset, maxBytes, maxOffset);
    }
    const staysInSegment = isBounded && hinted !== undefined;
    const slice = new ColdSlice(
      sizeInBytes,
      () =>
        this.disk.load(
          segment,
          position,
          { startOffset, maxBytes, maxOffset, minOneMessage, isolation },
          staysInSegment,
        ),
      () => this.disk.leaveInFile(segment, position, startOffset, maxBytes, maxOffset, isolation),
    );
    return { fetchOffset, slices: [slice], sizeInBytes, upperBound };
  }

  /** Plans a read that begins when the indexes of `segment` are in memory. A bounded read must be planned again then. */
  private planAfterIndex(
    segment: LogSegment,
    startOffset: Offset,
    maxBytes: number,
    maxOffset: Offset,
    minOneMessage: boolean,
    isolation: FetchIsolation,
  ): ReadPlan {
    const fetchOffset = {
      offset: startOffset,
      segmentBaseOffset: segment.baseOffset,
      relativePositionInSegment: 0,
    };
    const sizeInBytes = Math.min(maxBytes, segment.writtenBytes);
    if (isolation === 'txnCommitted') {
      const slices = [this.emptyAfterIndexes(segment, sizeInBytes)];
      return { fetchOffset, slices, sizeInBytes, upperBound: startOffset };
    }
    const slice = new ColdSlice(sizeInBytes, async () => {
      await this.indexesRead(segment);
      const position = segment.deleted ? 0 : this.floorPosition(segment, startOffset);
      return this.disk.load(
        segment,
        position,
        { startOffset, maxBytes, maxOffset, minOneMessage, isolation },
        false,
      );
    });
    return { fetchOffset, slices: [slice], sizeInBytes, upperBound: maxOffset };
  }

  /** A slice that waits for the indexes of `segment` and then has no batches, so that its reader plans a new read. */
  emptyAfterIndexes(segment: LogSegment, sizeInBytes: number): FetchSlice {
    return new ColdSlice(sizeInBytes, async () => {
      await this.indexesRead(segment);
      return new MemoryReference(Buffer.alloc(0));
    });
  }

  /** Resolves when no read of the indexes of `segment` is running. Rejects with KAFKA_STORAGE_ERROR. */
  async indexesRead(segment: LogSegment): Promise<void> {
    try {
      await segment.indexes.preparing;
    } catch (error) {
      if (!segment.deleted) throw this.directory.storageError(error);
    }
  }

  private floorPosition(segment: LogSegment, offset: Offset): number {
    try {
      return segment.floorPosition(offset);
    } catch (error) {
      throw this.directory.storageError(error);
    }
  }

  /** An offset above all records of the batches that start before `position`; at most `maxOffset`. */
  private upperBound(segment: LogSegment, position: number, maxOffset: Offset): Offset {
    const next = this.segments.higher(segment.baseOffset)?.baseOffset ?? maxOffset;
    const { offsets } = segment.indexes;
    const entry = offsets.index.isLoaded ? offsets.firstAtOrAfter(position) : undefined;
    return min64(maxOffset, entry?.offset ?? next);
  }

  /** Whether `segment` is closed and all its records are below `offset`. */
  private endsBelow(segment: LogSegment, offset: Offset): boolean {
    if (segment === this.segments.active || segment.baseOffset > offset) return false;
    if (segment.indexes.offsets.firstAbove(offset) !== undefined) return false;
    // The end offset is unknown if the end is damaged. The read itself then finds out whether the offset is there.
    const end = this.endOffset(segment);
    return end !== undefined && end <= offset;
  }

  private endOffset(segment: LogSegment): Offset | undefined {
    try {
      return segment.endOffset();
    } catch (error) {
      throw this.directory.storageError(error);
    }
  }

  /** An offset above all records that a read of `maxBytes` (at least one batch) from `startOffset` on can return. */
  private upperBoundFrom(
    segment: LogSegment,
    startOffset: Offset,
    maxBytes: number,
    maxOffset: Offset,
  ): Offset {
    const { offsets } = segment.indexes;
    const start = offsets.index.isLoaded ? offsets.firstAbove(startOffset) : undefined;
    if (start !== undefined)
      return this.upperBound(segment, start.position + Math.max(maxBytes, 1), maxOffset);
    // If the end of a closed segment is damaged, the read may continue in the next segments.
    const mayGoOn = segment !== this.segments.active && this.endOffset(segment) === undefined;
    return mayGoOn ? maxOffset : this.upperBound(segment, segment.writtenBytes, maxOffset);
  }
}

/** Batches that are still on disk. */
class ColdSlice implements FetchSlice {
  readonly sizeInBytes: number;
  readonly leaveInFile: FetchSlice['leaveInFile'];
  private readonly read: () => Promise<MemoryReference>;
  private loaded: MemoryReference | undefined;

  constructor(
    sizeInBytes: number,
    read: () => Promise<MemoryReference>,
    leaveInFile?: FetchSlice['leaveInFile'],
  ) {
    this.sizeInBytes = sizeInBytes;
    this.leaveInFile = leaveInFile;
    this.read = read;
  }

  get isLoaded(): boolean {
    return false;
  }

  async load(): Promise<Buffer> {
    this.loaded = await this.read();
    return this.loaded.bytes;
  }

  release(): void {
    this.loaded?.release();
  }
}
