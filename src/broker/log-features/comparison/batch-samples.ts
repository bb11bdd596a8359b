import { INT64_MAX, type Offset } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { listDirectory } from '../../log/disk/list-directory.ts';
import { LOG_SUFFIX, offsetFromFileName, offsetPrefix } from '../../log/format/log-file-names.ts';
import { type BatchRead, readBatches } from '../../log/segment/batch-reader.ts';
import { runInTurns } from '../../log/segment/read-steps.ts';

type Sample = Pick<RecordBatch, 'baseOffset' | 'crc'> | 'corrupt' | undefined;

/** A .log of a log that is not open. */
export interface SegmentFile {
  readonly path: string;
  readonly baseOffset: Offset;
  /** The base offset of the next one. */
  readonly endOffset: Offset | undefined;
  /** The end of the log's records that count. */
  readonly logEnd: Offset;
}

/** The files in `directory` that may have offsets in [`start`, `logEnd`), in order. Rejects with `DiskError`. */
export async function segmentFiles(
  disk: Disk,
  directory: string,
  start: Offset,
  logEnd: Offset,
): Promise<SegmentFile[]> {
  const names = (await listDirectory(disk, directory)).map(({ name }) => name).sort();
  return names
    .flatMap(name => {
      const baseOffset = offsetFromFileName(name);
      const isSegment = baseOffset !== undefined && name === offsetPrefix(baseOffset) + LOG_SUFFIX;
      return isSegment ? { baseOffset, path: `${directory}/${name}` } : [];
    })
    .map((file, slot, all) => ({ ...file, endOffset: all[slot + 1]?.baseOffset, logEnd }))
    .filter(({ baseOffset, endOffset = INT64_MAX }) => endOffset > start && baseOffset < logEnd);
}

/** No checksum covers a base offset, and a wrong one must not move a batch out of the records that count. */
export function boundsOf({ endOffset, logEnd }: SegmentFile): Pick<BatchRead, 'endOffset' | 'refutesGap'> {
  return { endOffset, refutesGap: batch => batch.baseOffset >= logEnd };
}

/**
 * The first verified batch that reaches `start`. Without one that counts: `corrupt` if a bad range may have such a
 * batch, and otherwise `undefined`. Rejects with `DiskError`.
 */
export async function batchSample(disk: Disk, segment: SegmentFile, start: Offset): Promise<Sample> {
  const { path, baseOffset: offset, logEnd } = segment;
  const file = await disk.open(path, 'read');
  let sample: Sample;
  try {
    const steps = readBatches(file, {
      ...boundsOf(segment),
      from: { position: 0, offset },
      to: file.sizeSync(),
      take({ baseOffset, lastOffset, crc }) {
        if (lastOffset < start) return true;
        if (baseOffset < logEnd) sample = { baseOffset, crc };
        return false;
      },
      passes({ firstOffset, endOffset }) {
        if (endOffset > start && firstOffset < logEnd) sample = 'corrupt';
        return true;
      },
    });
    await runInTurns(steps, 0);
    return sample;
  } finally {
    await file.close();
  }
}
