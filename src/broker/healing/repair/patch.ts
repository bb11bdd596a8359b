import type { Offset } from '../../../common/base/int64.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import type { Corruption } from '../../log/segment/log-segment.ts';
import { mayHaveValidBatch } from '../../log/recovery/set-aside-tail.ts';
import { checkedSteps, runInTurns } from '../../log/segment/read-steps.ts';
import { type CheckedSource, isWholeFrom, leading } from './checked-source.ts';
import { CorruptSourceError, UnfitSourceError, RepairRefusedError } from './repair-source.ts';
import { compactedEnd, hasRecords, type RepairAttempt, startOf, THIS_BROKER } from './repair-attempt.ts';

/** Verified batches in the new file of a segment, which take the place of corrupt bytes. */
export interface Patch {
  readonly corruption: Corruption;
  /** The position of each run of whole batches in the new file, and then the end of the last one. */
  readonly borders: number[];
  readonly sources: Set<string>;
  /** The batches replace the old bytes from `corruption.position` up to here. */
  endPosition: number;
  /** The offset up to which the range is repaired. */
  endOffset: Offset;
  /** The segment has reached `segment.bytes`, and the rest of the range belongs into another one. */
  isFull: boolean;
}

/**
 * Writes the records of `corruption` to `file` at `position`, as far as the sources have every one of them. Resolves
 * with `undefined` if no patch fits.
 */
export async function writePatch(
  attempt: RepairAttempt,
  corruption: Corruption,
  file: DiskFile,
  position: number,
): Promise<Patch | undefined> {
  const { log, sources } = attempt;
  const { segment, firstOffset, endOffset, endPosition } = corruption;
  const emptyPatch = (end: Offset): Patch => {
    return {
      corruption,
      borders: [position],
      sources: new Set(),
      endPosition,
      endOffset: end,
      isFull: false,
    };
  };
  if (!hasRecords(log, corruption)) {
    const isDeleted = firstOffset < endOffset;
    // No source can judge a range without offsets. So it is removed only if no batch in it has a valid checksum.
    const search = checkedSteps(mayHaveValidBatch(corruption), () => attempt.check());
    if (isDeleted || !(await runInTurns(search, 0))) return emptyPatch(endOffset);
    const reason = `${segment.log.path} may have a valid batch out of order at position ${corruption.position}`;
    attempt.refusalsOf(corruption).set(THIS_BROKER, new RepairRefusedError(reason));
    return undefined;
  }
  const oldBytes = endPosition - corruption.position;
  // A copy with more records than the range had could bring back a key whose tombstone is gone here.
  const isCompacted = firstOffset < compactedEnd(log) || (log.mayBeCompacted && !corruption.isUnsynced);
  // The size proves nothing if the file has lost bytes, or if the copy lacks the batches below the log start.
  const hasSize = oldBytes > 0 && endPosition < segment.writtenBytes && firstOffset >= log.logStartOffset;
  for (let left = sources; left.length > 0;) {
    const patch = emptyPatch(startOf(log, corruption));
    await fill(attempt, left, patch, file, isCompacted || hasSize ? oldBytes : Infinity);
    const bytes = patch.borders.at(-1)! - position;
    if (patch.isFull) return patch;
    if (bytes === 0) return undefined;
    if (patch.endOffset === endOffset) {
      if (bytes === oldBytes || !(isCompacted || hasSize)) return patch;
    } else if (!isCompacted && (bytes < oldBytes || !hasSize)) {
      // Some corrupt bytes stay, because they show that records are still missing.
      return { ...patch, endPosition: corruption.position + (bytes < oldBytes ? bytes : 0) };
    }
    const [first] = patch.sources;
    attempt
      .refusalsOf(corruption)
      .set(first!, new UnfitSourceError('its batches are not those that were corrupt'));
    left = left.filter(({ name }) => name !== first);
  }
  return undefined;
}

/** Extends `patch` until it has the range or `bytesMax`, fills the segment, or no source has the next record. */
async function fill(
  attempt: RepairAttempt,
  sources: readonly CheckedSource[],
  patch: Patch,
  file: DiskFile,
  bytesMax: number,
): Promise<void> {
  const { log } = attempt;
  const { corruption, borders } = patch;
  const { segment, endOffset } = corruption;
  // The manifest records a lost end, so a gap between the new segments is found again after a crash.
  const maySplit = bytesMax === Infinity && corruption === segment.corruption.at(-1) && segment.hasLostEnd;
  const sizeMax = maySplit ? Math.max(log.config.segmentBytes, segment.writtenBytes) : Infinity;
  while (patch.endOffset < endOffset && borders.at(-1)! - borders[0]! < bytesMax && !patch.isFull) {
    const offset = patch.endOffset;
    const read = await attempt.read(sources, offset, corruption, ({ batches }) => {
      const whole = leading(
        batches,
        (batch, from = offset) =>
          isWholeFrom(from, batch) &&
          batch.baseOffset >= corruption.firstOffset &&
          batch.lastOffset < endOffset,
      );
      if (whole.length > 0) return whole;
      throw new CorruptSourceError('its batches are not those that were corrupt');
    });
    if (read === undefined) return;
    let end = borders.at(-1)!;
    const taken = leading(read.batches, ({ sizeInBytes, nextOffset }) => {
      patch.isFull = end > 0 && end + sizeInBytes > sizeMax && patch.endOffset > log.logStartOffset;
      if (patch.isFull) return false;
      end += sizeInBytes;
      patch.endOffset = nextOffset;
      return true;
    });
    if (taken.length === 0) return;
    if (attempt.lacksRoom) throw new RepairRefusedError('the disk is full');
    await file.write([Buffer.concat(taken.map(batch => batch.bytes))], borders.at(-1)!);
    borders.push(end);
    patch.sources.add(read.source.name);
  }
}
