import { invariant } from '../../../common/base/assert.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { DiskError, DiskFile } from '../../../common/runtime/runtime.ts';
import { isDiskError } from '../../log/disk/log-directory-state.ts';
import { PARTITION_METADATA } from '../../log/format/log-file-names.ts';
import { type CorruptRange, isSameRange, lostEnd } from '../../log/segment/corrupt-range.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { CorruptionWatch } from './corruption-watch.ts';
import type { OffsetCheck } from './offset-check.ts';
import { type CheckPlace, type Judgement, judgeSteps } from './segment-check.ts';

/** The most reads of the same bytes, until two in a row give the same result. */
const READS_MAX = 4;
const REREAD_DELAY_MS = 50;
const WRITE_POLL_MS = 10;

/**
 * Reads one segment from the disk, past the page cache, up to its end at the time of the constructor. It gives up as
 * soon as the segment is cut, replaced or deleted, because the bytes then mean nothing.
 */
export class SegmentInspection {
  readonly end: number;
  readonly endOffset: Offset;
  readonly segment: LogSegment;
  private readonly watch: CorruptionWatch;
  private readonly log: UnifiedLog;
  private readonly offsets: OffsetCheck | undefined;
  private readonly hasChanged: () => boolean;

  constructor(watch: CorruptionWatch, log: UnifiedLog, segment: LogSegment, offsets?: OffsetCheck) {
    this.watch = watch;
    this.log = log;
    this.segment = segment;
    this.offsets = offsets;
    // Only the staged end is known both as a position and as an offset.
    this.end = segment.stagedBytes;
    this.endOffset = log.segments.endOf(segment, log.stagedEndOffset);
    this.hasChanged = log.repairs.watchSegment(segment);
  }

  get isOutdated(): boolean {
    return this.watch.isStopped || this.hasChanged();
  }

  /**
   * As `judgeSteps`. Corruption counts only if the next read finds it too. `undefined` if the inspection is outdated, or if
   * the reads do not agree. A disk that fails as a whole takes its log directory offline.
   */
  async judge(from: CheckPlace, until: number): Promise<Judgement | undefined> {
    try {
      while (!this.isOutdated && this.segment.writtenBytes < this.end)
        await this.watch.sleepers.sleep(WRITE_POLL_MS);
      return await this.judgeUntilAgreed(from, until);
    } catch (error) {
      if (this.isOutdated) return undefined;
      if (!isDiskError(error)) throw error;
      // A check must not stop a broker because of a file that no client needs, such as one that was removed by hand.
      const { dir, environment } = this.log;
      if ((error as DiskError).code === 'EIO') dir.storageError(error);
      else environment.logger.error('a segment cannot be checked', { path: this.segment.log.path, error });
      return undefined;
    }
  }

  /** The corruption without bytes, for a judgement that has reached the end. */
  faultAtEnd({ ranges, next }: Judgement): CorruptRange | undefined {
    const { end, endOffset, segment } = this;
    if (ranges.at(-1)?.endPosition === end) return undefined;
    if (segment.hasLostEnd && next.offset < endOffset) return lostEnd(next, endOffset);
    const { path, isOpen, diskState } = segment.log;
    if (end === 0 || !isOpen || diskState.defers) return undefined;
    try {
      if (this.log.environment.disk.statSync(path) !== undefined) return undefined;
    } catch {
      return undefined;
    }
    return {
      ...lostEnd(next, endOffset),
      firstOffset: endOffset,
      evidence: 'the file was removed while it is open',
    };
  }

  private async judgeUntilAgreed(from: CheckPlace, until: number): Promise<Judgement | undefined> {
    let earlier: Judgement | undefined;
    for (let reads = 0; reads < READS_MAX; reads++) {
      const judgement = await this.judgeOnce(from, until);
      if (judgement === undefined) return undefined;
      const { ranges } = judgement;
      if (ranges.some(({ kind }) => kind === 'unreadable')) await probeDisk(this.log);
      if (ranges.length === 0 && earlier !== undefined) {
        const { position, evidence } = earlier.ranges[0]!;
        const message = 'a read from the disk was wrong, and the next read of the same bytes was right';
        this.log.environment.logger.warn(message, { path: this.segment.log.path, position, evidence });
      }
      const before = earlier?.ranges ?? [];
      const agrees =
        before.length === ranges.length && ranges.every((each, at) => isSameRange(each, before[at]!));
      if (ranges.length === 0 || agrees) return this.isOutdated ? undefined : judgement;
      earlier = judgement;
      if (!this.isOutdated) await this.watch.sleepers.sleep(REREAD_DELAY_MS);
    }
    return undefined;
  }

  private async judgeOnce(from: CheckPlace, until: number): Promise<Judgement | undefined> {
    if (this.isOutdated) return undefined;
    const { end, endOffset, log, offsets } = this;
    // An empty segment may have no file, and must not get one.
    if (end === 0) return { ranges: [], next: from, hasOddEpochs: false, peaks: [] };
    const { log: logFile, movedRange } = this.segment;
    const epochAt = (offset: Offset) => log.epochs.epochForOffset(offset);
    const isOnlyCopy = !this.log.environment.corruption!.hasCopies(log.topicPartition);
    const checked = { file: logFile.pin(), end, endOffset, epochAt, isOnlyCopy, movedRange, offsets };
    const steps = judgeSteps(checked, from, until);
    try {
      let step = steps.next();
      while (step.done !== true) {
        invariant(typeof step.value !== 'function', 'inspection', 'a check uses no index');
        const { file, target, length, position } = step.value;
        const result = await readFromDisk(file, target, length, position).catch((error: Error) => error);
        await this.log.environment.runtime.turns.background.pause();
        if (this.isOutdated) return undefined;
        step = typeof result === 'number' ? steps.next(result) : steps.throw(result);
      }
      this.watch.checkedBytes += step.value.next.position - from.position;
      return step.value;
    } finally {
      logFile.unpin();
    }
  }
}

async function readFromDisk(
  file: DiskFile,
  target: Buffer,
  length: number,
  position: number,
): Promise<number> {
  return file.readUncached?.(target, length, position) ?? file.read(target, 0, length, position);
}

/** Tells a bad block from a failed disk: rejects with a `DiskError` if another file of the log is unreadable too. */
export async function probeDisk(log: UnifiedLog): Promise<void> {
  const file = await log.environment.disk.open(`${log.directory}/${PARTITION_METADATA}`, 'read');
  try {
    await readFromDisk(file, Buffer.alloc(1), 1, 0);
  } finally {
    file.closeSync();
  }
}
