import type { Offset } from '../../../common/base/int64.ts';
import { MAGIC_V2, RECORD_BATCH_OVERHEAD, RecordBatch } from '../../../common/record/record-batch.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { listDirectory } from '../../log/disk/list-directory.ts';
import { LOG_SUFFIX, offsetFromFileName } from '../../log/format/log-file-names.ts';
import { readUpToAsync } from '../../log/segment/disk-bytes.ts';

/** The .log files in the directory of a log that is not open, in order. Rejects with `DiskError`. */
export async function segmentFiles(
  disk: Disk,
  directory: string,
): Promise<{ baseOffset: Offset; path: string }[]> {
  const names = (await listDirectory(disk, directory)).map(({ name }) => name).sort();
  return names.flatMap(name => {
    const baseOffset = name.endsWith(LOG_SUFFIX) ? offsetFromFileName(name) : undefined;
    return baseOffset === undefined ? [] : { baseOffset, path: `${directory}/${name}` };
  });
}

/** The header of the first batch of a .log, if it has one of the format v2. Rejects with `DiskError`. */
export async function batchSample(disk: Disk, path: string): Promise<RecordBatch | undefined> {
  const file = await disk.open(path, 'read');
  try {
    const header = Buffer.alloc(RECORD_BATCH_OVERHEAD);
    const length = await readUpToAsync(file, header, header.length, 0);
    const sample = new RecordBatch(header);
    return length === header.length && sample.magic === MAGIC_V2 ? sample : undefined;
  } finally {
    await file.close();
  }
}
