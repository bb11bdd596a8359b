import type { Offset } from '../../../common/base/int64.ts';
import { MAGIC_V2, RECORD_BATCH_OVERHEAD, RecordBatch } from '../../../common/record/record-batch.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { listDirectory } from '../disk/list-directory.ts';
import { LOG_SUFFIX, offsetFromFileName } from '../format/log-file-names.ts';

/**
 * The header of the first batch of each segment that begins at `from` or later, in order, unless compaction has changed
 * that batch. Rejects with `DiskError`.
 */
export async function* batchSamples(
  disk: Disk,
  directory: string,
  from: Offset,
): AsyncGenerator<[baseOffset: Offset, sample: RecordBatch]> {
  for (const name of (await listDirectory(disk, directory)).map(entry => entry.name).sort()) {
    const baseOffset = offsetFromFileName(name);
    if (baseOffset === undefined || baseOffset < from || !name.endsWith(LOG_SUFFIX)) continue;
    const header = await readHeader(disk, `${directory}/${name}`);
    if (header !== undefined && isAsWritten(header)) yield [baseOffset, header];
  }
}

/** Whether `batch`, which another replica returns for the first offset of `sample`, shows that it lacks those records. */
export function contradicts(batch: RecordBatch, sample: RecordBatch, mayBeCompacted: boolean): boolean {
  if (!isAsWritten(batch) || batch.baseOffset > sample.baseOffset) return !mayBeCompacted;
  return batch.baseOffset !== sample.baseOffset || batch.crc !== sample.crc;
}

function isAsWritten(batch: RecordBatch): boolean {
  return batch.magic === MAGIC_V2 && batch.count > batch.lastOffsetDelta && !batch.hasDeleteHorizon;
}

async function readHeader(disk: Disk, path: string): Promise<RecordBatch | undefined> {
  const file = await disk.open(path, 'read');
  try {
    const header = Buffer.alloc(RECORD_BATCH_OVERHEAD);
    const length = await file.read(header, 0, header.length, 0);
    return length === header.length ? new RecordBatch(header) : undefined;
  } finally {
    await file.close();
  }
}
