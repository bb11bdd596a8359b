import { MAGIC_V2, RECORD_BATCH_OVERHEAD, RecordBatch } from '../../../common/record/record-batch.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { LOG_SUFFIX } from '../format/log-file-names.ts';

/**
 * The header of the first batch of each segment in a directory, unless compaction has changed that batch. Files that
 * cannot be read are left out.
 */
export async function* batchSamples(disk: Disk, directory: string): AsyncGenerator<RecordBatch> {
  const list = async () => disk.readDirectory?.(directory) ?? disk.readDirectorySync(directory);
  for (const { name } of await list().catch(() => [])) {
    if (!name.endsWith(LOG_SUFFIX)) continue;
    const header = await readHeader(disk, `${directory}/${name}`).catch(() => undefined);
    if (header !== undefined && isAsWritten(header)) yield header;
  }
}

/** Whether `batch` has other records than `sample` at its first offset. Offsets and leader epochs do not show that. */
export function contradicts(batch: RecordBatch, sample: RecordBatch): boolean {
  if (!isAsWritten(batch) || batch.baseOffset > sample.baseOffset) return false;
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
